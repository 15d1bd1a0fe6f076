// SPDX-License-Identifier: Apache-2.0

// Package s3conn is the S3 connector: a source that reads the objects under a prefix, and a sink that
// writes one object per commit. Parquet objects are served by the lake connectors instead.
package s3conn

import (
	"context"

	"github.com/nervix-go/nervix/connectors/s3/bucket"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// Connector returns the connector.
func Connector() sdk.Connector {
	return sdk.Connector{
		Descriptor: bundled.S3(),
		Describe:   describeObjects,
		Source:     func() sdk.Source { return &source{} },
		Sink:       func() sdk.Sink { return &sink{} },
	}
}

// avroBlockBytes is the size at which a block of an Avro container ends.
const avroBlockBytes = 1 << 20

const hasNewline = "the payload contains a newline, so it cannot be one line of an object"

// sink stages payloads in memory, and writes them as one object at each commit.
type sink struct {
	bucket            *bucket.Bucket
	framer            textstream.Framer
	prefix, extension string
	commits           *bucket.CommitLog // nil unless the emitter has MODE EXACTLY ONCE

	// partitions stage the rows under PARTITION BY, by directory; otherwise it is nil. The names of
	// their objects begin with partName.
	partitions map[string]*sink
	partName   string

	staged []byte // the next object
	// key is the name under which staged has been sent without success, or empty.
	key string
	// shared means that the transport may still read staged for a failed request, so it cannot be reused.
	shared bool

	block   []byte // Avro datums that follow staged
	records int    // in block
}

// Open implements sdk.Sink. It sends no request.
func (s *sink) Open(_ context.Context, r sdk.SinkRequest) (err error) {
	s.framer, s.prefix = textstream.NewFramer(framing.Kind(r.Format.Framing), r.Format.Layout), r.Options["prefix"]
	s.extension = descriptor.Extension(r.Format.Name)
	if r.Partitioned() {
		s.prefix = bucket.Directory(s.prefix)
		s.partitions, s.partName = map[string]*sink{}, "part-"+r.Options[descriptor.Subtask]+"-"
	}
	s.bucket, err = bucket.Open(r.Client, r.Options["bucket"], r.Environment.Lease)
	if err == nil && r.ExactlyOnce {
		s.commits, err = s.bucket.CommitLog(r, s.extension)
	}
	return err
}

// Publish implements sdk.Sink.
func (s *sink) Publish(ctx context.Context, p sdk.Payloads, a *sdk.Answers) error {
	if s.partitions != nil {
		s.stagePartitions(ctx, p, a)
		return nil
	}
	// A failed request may still arrive. It must not replace an object that has more rows.
	s.key = ""
	if len(s.staged) == 0 {
		s.staged = append(s.staged, s.framer.Header...)
	}
	if text, ok := p.Lines(); ok && !s.framer.Kind.Binary() {
		s.staged = append(s.staged, text...)
		a.AllDelivered(p)
		return nil
	}
	first := 0
	answerUpTo := func(end int) {
		if end > first {
			a.Delivered(p.ID(first), p.ID(end-1))
		}
		first = end + 1
	}
	for i := range p.Len() {
		switch payload := p.Payload(i); {
		case !s.framer.Fits(payload):
			answerUpTo(i)
			a.Rejected(p.ID(i), p.ID(i), hasNewline)
		case s.framer.Kind == framing.Avro:
			if s.block, s.records = append(s.block, payload...), s.records+1; len(s.block) >= avroBlockBytes {
				s.endBlock()
			}
		default:
			s.staged = s.framer.Append(s.staged, payload)
		}
	}
	answerUpTo(p.Len())
	return nil
}

func (s *sink) endBlock() {
	if s.records > 0 {
		s.staged = textstream.AppendAvroBlock(s.staged, s.framer.Sync(), s.records, s.block)
		s.block, s.records = s.block[:0], 0
	}
}

// Commit implements sdk.Stager. A retry reuses the key, so a lost response causes no duplicate.
func (s *sink) Commit(ctx context.Context) error {
	if s.partitions != nil {
		return s.commitPartitions(ctx)
	}
	s.endBlock()
	if len(s.staged) <= len(s.framer.Header) {
		return nil
	}
	if s.key == "" {
		s.key = bucket.NewKey(s.prefix, s.extension)
	}
	if err := s.bucket.Put(ctx, s.key, "", s.staged); err != nil {
		s.shared = true
		return err
	}
	s.unstage()
	return nil
}

// unstage forgets the stored object, and keeps its buffer if that is safe and not too large.
func (s *sink) unstage() {
	if s.shared || cap(s.staged) > 4*len(s.staged) {
		s.staged = nil
	}
	s.staged, s.key, s.shared = s.staged[:0], "", false
}

// Token implements sdk.Committer.
func (s *sink) Token(ctx context.Context, _ []byte) ([]byte, error) { return s.commits.Token(ctx) }

// CommitToken implements sdk.Committer. Without rows, the object has only the header of its format.
func (s *sink) CommitToken(ctx context.Context, previous, next []byte) error {
	s.endBlock()
	if len(s.staged) == 0 {
		s.staged = append(s.staged, s.framer.Header...)
	}
	empty := len(s.staged) == len(s.framer.Header)
	if err := s.commits.Commit(ctx, previous, next, s.staged, empty); err != nil {
		return err
	}
	s.unstage()
	return nil
}

// Close implements sdk.Sink.
func (s *sink) Close() error {
	if s.bucket != nil {
		s.bucket.Close()
	}
	return nil
}
