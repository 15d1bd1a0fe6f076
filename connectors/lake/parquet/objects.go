// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nervix-go/nervix/connectors/s3/bucket"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// objects is the store of an S3 client. The version of an object is its ETag.
type objects struct {
	bucket   *bucket.Bucket
	prefix   string
	every    time.Duration
	archived bucket.ArchivedObjects // those that the last listing left out
	delta    deltaLog               // of the last listing

	// These are used only on the goroutine of the source.
	empty         bucket.EmptyPrefix
	reported      bucket.ArchivedObjects
	reportedDelta deltaLog
}

func openBucket(ctx context.Context, client, options map[string]string, env sdk.Environment, writer string) (store, error) {
	b, err := bucket.Open(client, options["bucket"], env.Lease)
	if err != nil {
		return nil, err
	}
	if writer == "" {
		if err := b.Probe(ctx, options["prefix"]); err != nil {
			b.Close()
			return nil, err
		}
	}
	ms, _ := strconv.Atoi(client["list_interval_ms"]) // validated by the host
	return &objects{bucket: b, prefix: options["prefix"], every: time.Duration(ms) * time.Millisecond}, nil
}

func (s *objects) close() error {
	s.bucket.Close()
	return nil
}

// summarize returns a notice about the last listing, which yielded count objects. It reports the
// archived ones, a deltaLog, and a prefix that has none at all.
func (s *objects) summarize(count int, follow bool) func(*sdk.Batch) {
	archived, delta := s.archived, s.delta
	return func(b *sdk.Batch) {
		delta.report(b, &s.reportedDelta)
		s.empty.Report(b, s.bucket, s.prefix, count+archived.Count)
		s.reported.Update(b, archived, s.bucket, s.prefix, follow)
	}
}

func (s *objects) locate(name string) string { return name }

func (s *objects) readAhead() int64 { return 8 << 20 }

func (s *objects) interval() time.Duration { return s.every }

func (s *objects) list(ctx context.Context, known func(object) bool) (all []object, err error) {
	s.archived, s.delta = bucket.ArchivedObjects{}, ""
	err = s.bucket.List(ctx, s.prefix, 0, func(listed bucket.Object) bool {
		o := object{name: listed.Key, version: listed.ETag, size: listed.Size, archived: listed.Archived}
		o.modified = listed.Modified
		switch {
		case o.size == 0, strings.HasSuffix(o.name, "/"), isAuxiliary(o.name, s.prefix):
			if s.delta == "" && !strings.Contains(s.prefix, deltaLogName) {
				s.delta = deltaLogAround(o.name)
			}
		case o.archived && !known(o):
			s.archived.Add(o.name)
		default:
			all = append(all, o)
		}
		return len(all) <= maxFiles
	})
	return all, err
}

func (s *objects) put(ctx context.Context, suffix string, data []byte) error {
	prefix := s.prefix
	if strings.Contains(suffix, "/") { // in a partition
		prefix = bucket.Directory(prefix)
	}
	return s.bucket.Put(ctx, prefix+suffix, "application/vnd.apache.parquet", data)
}

func (s *objects) open(ctx context.Context, o object) (content, error) {
	return &download{ctx: ctx, bucket: s.bucket, object: bucket.Object{Key: o.name, ETag: o.version, Size: o.size}}, nil
}

// tailBytes at the end of an object are fetched with one request. They usually hold the footer, and
// all of a small object.
const tailBytes = 1 << 20

// download reads ranges of an object.
type download struct {
	ctx    context.Context
	bucket *bucket.Bucket
	object bucket.Object

	mu   sync.Mutex // guards tail
	tail []byte
}

// ReadAt implements io.ReaderAt for ranges within the object.
func (d *download) ReadAt(p []byte, offset int64) (int, error) {
	start := max(d.object.Size-tailBytes, 0)
	if offset < start {
		return d.fetch(p, offset)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.tail == nil {
		tail := make([]byte, d.object.Size-start)
		if _, err := d.fetch(tail, start); err != nil {
			return 0, err
		}
		d.tail = tail
	}
	return copy(p, d.tail[offset-start:]), nil
}

func (d *download) fetch(p []byte, offset int64) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	body, err := d.bucket.Read(d.ctx, d.object, offset, offset+int64(len(p)))
	if err != nil {
		return 0, err
	}
	defer body.Close()
	n, err := io.ReadFull(body, p)
	if err != nil {
		return n, fmt.Errorf("the download was interrupted: %v", err)
	}
	return n, nil
}

// Close implements io.Closer.
func (*download) Close() error { return nil }
