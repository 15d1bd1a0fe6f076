// SPDX-License-Identifier: Apache-2.0

package s3conn

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/connectors/s3/bucket"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/hivepath"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// The metadata columns.
const (
	metaKey = iota
	metaLine
	metaOffset
)

// downloads is how many objects are fetched at once, which hides the latency of small ones.
const downloads = 8

// maxKeptBytes bounds the unacknowledged records. The window alone does not, if records are large.
const maxKeptBytes = 256 << 20

// source delivers one object after another. Requests run in goroutines of the tracker, because every
// acknowledgement interrupts Read.
type source struct {
	tracker *bucket.Tracker
	split   framing.Splitter
	layouts hivepath.Layouts
	streams []*stream // the first is being delivered
	// kept has the chunks with unacknowledged records, in order. Reject redelivers from them.
	kept      []keptChunk
	keptBytes int
	position  [bucket.PositionBytes]byte
}

// stream is an object that is being downloaded.
type stream struct {
	part   *bucket.Part
	chunks chan *chunk
	// failed is the error of the download, and malformed that of the content. They may be read once
	// chunks is closed.
	failed, malformed error

	begun, ended bool
	layout       []byte
	rest         []record // of the current chunk
}

type keptChunk struct {
	*chunk
	part *bucket.Part
}

// Open implements sdk.Source.
func (s *source) Open(ctx context.Context, r sdk.SourceRequest) (opened sdk.SourceOpened, err error) {
	limit, _ := strconv.Atoi(r.Client[descriptor.MaxLineBytes.Name]) // validated by the host
	s.split = framing.Splitter{Kind: framing.Kind(r.Framing), Limit: min(limit, r.Environment.MaxPayload), TrustLines: true}
	s.tracker, opened, err = bucket.Track(ctx, r)
	return opened, err
}

func (s *source) startDownloads() {
	for len(s.streams) < downloads {
		part := s.tracker.Take()
		if part == nil {
			return
		}
		st := &stream{part: part, chunks: make(chan *chunk, 1)}
		s.streams = append(s.streams, st)
		if s.tracker.HasReturned(part) {
			st.ended = true
			continue
		}
		scan := &scanner{tracker: s.tracker, object: part.Object, split: s.split, resume: part.At}
		s.tracker.Go(func(ctx context.Context) {
			defer close(st.chunks)
			err := scan.run(ctx, st.chunks)
			if st.failed = cmp.Or(ctx.Err(), scan.download.Err); st.failed == nil {
				st.malformed = err
			}
		})
	}
}

// Read implements sdk.Source. It waits only while b is empty.
func (s *source) Read(ctx context.Context, b *sdk.Batch) error {
	defer s.tracker.Report(b)
	for !b.Full() {
		if s.startDownloads(); len(s.streams) == 0 {
			if b.Rows() > 0 {
				return nil
			}
			return s.tracker.Await(ctx, b)
		}
		st := s.streams[0]
		if !st.begun {
			st.begun = true
			s.tracker.Begin(st.part)
		}
		switch {
		case len(st.rest) > 0:
			s.deliver(b, st)
		case st.ended && st.failed != nil && !bucket.IsUnreadable(st.failed):
			return st.failed
		case st.ended:
			s.finish(b, st)
		case !s.receive(ctx, b, st):
			return nil
		}
	}
	return nil
}

// finish ends the first stream. If the service refused its object, a message error takes its place.
func (s *source) finish(b *sdk.Batch, st *stream) {
	var errorPart *bucket.Part
	if errors.Is(st.failed, bucket.ErrRefused) {
		errorPart = s.tracker.ErrorPart(b, st.part)
	}
	problem := cmp.Or(st.failed, st.malformed)
	s.tracker.Finish(b, st.part, problem)
	if errorPart == nil {
		s.streams = slices.Delete(s.streams, 0, 1)
		return
	}
	c := &chunk{records: []record{{problem: st.part.Key + ": " + problem.Error(), line: 1, after: bucket.Position{Line: 1}}}}
	s.streams[0] = &stream{part: errorPart, begun: true, ended: true, rest: c.records}
	s.kept = append(s.kept, keptChunk{c, errorPart})
	s.tracker.Begin(errorPart)
}

// receive takes the next chunk of st, or notes its end. It reports whether it did either.
func (s *source) receive(ctx context.Context, b *sdk.Batch, st *stream) bool {
	var c *chunk
	chunks := st.chunks
	if s.keptBytes >= maxKeptBytes {
		chunks = nil // an acknowledgement ends ctx
	}
	select {
	case c = <-chunks:
	default:
		if b.Rows() > 0 {
			return false
		}
		select {
		case c = <-chunks:
		case <-s.tracker.Troubled():
			return false
		case <-ctx.Done():
			return false
		}
	}
	if st.ended = c == nil; st.ended && st.malformed == nil {
		return true
	} else if st.ended {
		// The rest of the object is one malformed record, so ON MESSAGE ERROR decides about it. Its
		// position differs from that of the last record only in the line, so resuming there is harmless.
		at := st.part.At
		at.Line++
		c = &chunk{records: []record{{
			problem: "the rest of the object cannot be read: " + st.malformed.Error(), start: at.Offset, line: at.Line, after: at,
		}}}
	}
	b.Skip(c.blank)
	if st.rest, st.layout = c.records, c.layout; len(c.records) > 0 {
		s.kept, s.keptBytes = append(s.kept, keptChunk{c, st.part}), s.keptBytes+c.bytes
	}
	return true
}

func (s *source) deliver(b *sdk.Batch, st *stream) {
	b.UseLayout(s.layouts.Of(st.part.Key, st.layout))
	n := 0
	for ; n < len(st.rest) && (n == 0 || !b.Full()); n++ {
		s.add(b, st.part, &st.rest[n])
	}
	st.part.At, st.rest = st.rest[n-1].after, st.rest[n:]
}

func (s *source) add(b *sdk.Batch, part *bucket.Part, r *record) {
	if position := part.Encode(s.position[:], r.after); r.problem == "" {
		b.Append(r.text, position)
	} else {
		b.AppendInvalid(r.text, position, r.problem)
	}
	b.SetText(metaKey, part.Key)
	b.SetInt64(metaLine, r.line)
	b.SetInt64(metaOffset, r.start)
}

func comparePositions(a, b bucket.Position) int {
	return cmp.Or(cmp.Compare(a.Offset, b.Offset), cmp.Compare(a.Line, b.Line))
}

// Reject implements sdk.Source.
func (s *source) Reject(_ context.Context, position []byte, b *sdk.Batch) error {
	at := bucket.ParsePosition(position)
	for _, c := range s.kept {
		if !c.part.Has(at) {
			continue
		}
		i, found := slices.BinarySearchFunc(c.records, at, func(r record, at bucket.Position) int {
			return comparePositions(r.after, at)
		})
		if found {
			b.UseLayout(s.layouts.Of(c.part.Key, c.layout))
			s.add(b, c.part, &c.records[i])
			return nil
		}
	}
	return errors.New("the rejected record is no longer in memory")
}

// Acknowledge implements sdk.Acknowledger.
func (s *source) Acknowledge(_ context.Context, position []byte) error {
	at := bucket.ParsePosition(position)
	s.tracker.Acknowledge(at)
	s.kept = slices.DeleteFunc(s.kept, func(c keptChunk) bool {
		if c.part.InFlight() && (!c.part.Has(at) || comparePositions(c.records[len(c.records)-1].after, at) > 0) {
			return false
		}
		s.keptBytes -= c.bytes
		return true
	})
	return nil
}

// Report implements sdk.Reporter.
func (s *source) Report(b *sdk.Batch) error {
	s.tracker.Report(b)
	return nil
}

// Close implements sdk.Source.
func (s *source) Close() error {
	s.tracker.Close()
	return nil
}
