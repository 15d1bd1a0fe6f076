// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// shared is what the sources of one connector have in common.
type shared struct {
	now  func() vtime.Mono
	seen endings
	// spare is how many more files patterns may keep open.
	spare atomic.Int64
}

// files is what a PATH names: a single file, or those of a pattern.
type files interface {
	read(ctx context.Context, b *sdk.Batch) error
	// repeat delivers a line once more, with the buffer given.
	repeat(at position, with *lines, b *sdk.Batch) error
	// settled says that every delivery up to this one is durable.
	settled(at position)
	close() error
}

// source checks what the host asks for and hands it to the files of its path.
type source struct {
	*shared
	root     *fileroot.Root
	files    files
	rejected lines
}

// Open implements sdk.Source.
func (s *source) Open(ctx context.Context, r sdk.SourceRequest) (none sdk.SourceOpened, err error) {
	limit, err := strconv.Atoi(r.Client["max_line_bytes"])
	if err != nil || limit < 1 || limit > r.Environment.MaxPayload {
		return none, sdk.Definitive(fmt.Errorf("max_line_bytes must be between 1 and %d", r.Environment.MaxPayload))
	}
	name, err := cleanPath(r.Options["path"])
	if err != nil {
		return none, err
	}
	if s.root, err = openRoot(r.Client, r.Environment); err != nil {
		return none, err
	}
	s.rejected.limit, r.Environment.Log = limit, logOf(r.Environment)
	var opened sdk.SourceOpened
	d := folder{s.root, name, &resuming{}}
	if err := d.resuming.during(ctx, func() { opened, err = s.open(d, limit, r) }); err != nil {
		return none, err
	}
	if err != nil {
		return none, failure(s.root.Path(name), err)
	}
	return opened, nil
}

// open takes a path with a * for a pattern, unless a file has exactly that name, or had it before it was rotated. A file that is compressed
// or one payload is a pattern of one name: that awaits its writer, and takes the time that it needs to find a position.
func (s *source) open(d folder, limit int, r sdk.SourceRequest) (sdk.SourceOpened, error) {
	follow, starred := r.Options["follow"] == "true", strings.Contains(d.name, "*")
	whole, packed := r.Options["whole"] == "true", packedName(d.name)
	if !starred && (whole || packed) {
		f, _, err := d.open(d.name)
		if err == nil {
			packed, err = f.packed(), errors.Join(checkEncoding(f), f.Close())
		}
		if err != nil && !(follow && missing(err)) {
			return sdk.SourceOpened{}, err
		}
	}
	info, err := os.Stat(d.root.Path(d.name))
	if literal := !starred || err == nil && !info.IsDir() || len(r.Identity) > 0; literal && !whole && !packed {
		one := &single{shared: s.shared, lines: lines{limit: limit}, reader: reader{name: d.name, path: d.root.Path(d.name), finite: !follow}}
		s.files = one
		if opened, err := one.open(d, r); !starred || !errors.Is(err, fs.ErrNotExist) {
			return opened, err
		}
	}
	all := &pattern{shared: s.shared, folder: d, follow: follow, whole: whole, log: r.Environment.Log, lines: lines{limit: limit}}
	s.files = all
	return all.begin(r.Partitions)
}

// Read implements sdk.Source.
func (s *source) Read(ctx context.Context, b *sdk.Batch) error { return s.files.read(ctx, b) }

// Reject implements sdk.Source: the line is read again.
func (s *source) Reject(_ context.Context, position []byte, b *sdk.Batch) error {
	at, ok := parsePosition(position)
	if !ok {
		return errors.New("a rejected position that is not one of this connector")
	}
	return s.files.repeat(at, &s.rejected, b)
}

// Acknowledge implements sdk.Acknowledger.
func (s *source) Acknowledge(_ context.Context, position []byte) error {
	if at, ok := parsePosition(position); ok {
		s.files.settled(at)
	}
	return nil
}

// Close implements sdk.Source.
func (s *source) Close() error {
	if s.root == nil {
		return nil
	}
	if s.files == nil {
		return s.root.Close()
	}
	return errors.Join(s.files.close(), s.root.Close())
}
