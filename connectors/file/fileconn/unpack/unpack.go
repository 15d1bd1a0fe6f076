// SPDX-License-Identifier: Apache-2.0

// Package unpack provides random access to the text of a compressed or transcoded file, in bounded
// memory and without a temporary copy. Seeking forward decodes the skipped bytes; seeking back
// beyond a window restarts from a checkpoint or the beginning.
package unpack

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/fileroot/rotation"
	"github.com/nervix-go/nervix/plugins/textstream"
)

const (
	// window is how much a stream keeps at least of what it has unpacked; it keeps twice that at most.
	window = 4 << 20
	// headBytes are kept for good: a file is recognized by them again and again.
	headBytes = 1 << 10
	// A Reader keeps its last maxCheckpoints checkpoints, which are at least checkpointBytes apart.
	checkpointBytes = 64 << 10
	maxCheckpoints  = 64
)

// PlainName is rotation.PlainName.
func PlainName(name string) (plain string, packed bool) { return rotation.PlainName(name) }

// Reader is the content of a compressed file that does not change. It is for one goroutine at a time, and needs no closing.
type Reader struct {
	// Interrupted, unless nil, is asked between steps of at most 4 MiB. Its error ends a read, and is no damage.
	Interrupted func() error
	// Framing affects how the format is detected; see textstream.DetectFor.
	Framing framing.Kind
	// Checkpoints are recent points from which decoding can resume, in ascending order. Before the
	// first read, they may be set to those of an earlier Reader of a file that has only grown since.
	Checkpoints []textstream.Checkpoint

	from io.ReaderAt
	head []byte
	// Lines that are read once more have a stream of their own, so that they do not cost the one in front its place.
	front, back *stream
	size        int64
	damage      error
	consumed    int64
}

// New reads from a file that stays the caller's. Its first bytes tell the format.
func New(from io.ReaderAt) *Reader { return &Reader{from: from, size: math.MaxInt64} }

// Size is the length of the content in bytes. Unless that is below 1 KiB, it is math.MaxInt64 until the end was met.
func (r *Reader) Size() int64 {
	_, _ = r.ReadAt(make([]byte, headBytes), 0) // the error comes again when the content is read
	return r.size
}

// Damage says why the content ends early, once that end was met; else nil.
func (r *Reader) Damage() error { return r.damage }

// Consumed returns the length of the file prefix from which all content so far was decoded.
func (r *Reader) Consumed() int64 { return r.consumed }

// Verified reports whether the end was reached with all checksums correct.
func (r *Reader) Verified() bool { return r.size != math.MaxInt64 && r.damage == nil }

// Rest gives up the memory and the place of the streams.
func (r *Reader) Rest() { r.front, r.back = nil, nil }

// ReadAt implements io.ReaderAt. The content of a damaged file ends at the damage.
func (r *Reader) ReadAt(p []byte, offset int64) (n int, err error) {
	if offset < int64(len(r.head)) {
		n = copy(p, r.head[offset:])
	}
	for n < len(p) {
		at := offset + int64(n)
		if at >= r.size {
			return n, io.EOF
		}
		if s := r.streamBefore(at); at < s.end() {
			n += copy(p[n:], s.kept[at-s.start:])
		} else if err := r.advance(s); err != nil {
			r.Rest()
			return n, err
		}
	}
	return n, nil
}

func (r *Reader) streamBefore(offset int64) *stream {
	at, s := r.checkpointBefore(offset), &r.front
	if r.front != nil && r.front.start > offset {
		s = &r.back
	}
	if *s == nil || (*s).start > offset || (*s).end() < at.Out {
		*s = &stream{decoder: textstream.NewReaderAt(r.from, r.Framing, at), start: at.Out}
	}
	return *s
}

// checkpointBefore returns the last checkpoint at or before an offset, or else the zero one.
func (r *Reader) checkpointBefore(offset int64) textstream.Checkpoint {
	for _, at := range slices.Backward(r.Checkpoints) {
		if at.Out <= offset {
			return at
		}
	}
	return textstream.Checkpoint{}
}

// advance unpacks some more. Its errors are those of the file system and of Interrupted.
func (r *Reader) advance(s *stream) error {
	if r.Interrupted != nil {
		if err := r.Interrupted(); err != nil {
			return err
		}
	}
	err := s.read()
	r.consumed = max(r.consumed, s.decoder.Consumed())
	if at, ok := s.decoder.Checkpoint(); ok && at.Out >= r.checkpointBefore(math.MaxInt64).Out+checkpointBytes {
		r.Checkpoints = append(r.Checkpoints[len(r.Checkpoints)/maxCheckpoints:], at)
	}
	if s.start == 0 && len(r.head) < min(len(s.kept), headBytes) {
		r.head = slices.Clone(s.kept[:min(len(s.kept), headBytes)])
	}
	if _, system := errors.AsType[*fs.PathError](err); err == nil || system || errors.Is(err, textstream.ErrUnsupported) {
		return err
	}
	switch r.size, s.decoder = s.end(), nil; {
	case errors.Is(err, io.ErrUnexpectedEOF):
		r.damage = fmt.Errorf(
			"the file is truncated after byte %d of its content (%w); replace it with a complete copy", r.size, err)
	case err != io.EOF:
		r.damage = fmt.Errorf(
			"the file is corrupt (%w), so any record delivered from its first %d bytes of content may be wrong; "+
				"replace it with an intact copy", err, r.size)
	}
	return nil
}

// stream is one pass over the content.
type stream struct {
	decoder *textstream.Reader // nil after the end
	start   int64              // offset of kept
	kept    []byte
}

func (s *stream) end() int64 { return s.start + int64(len(s.kept)) }

func (s *stream) read() error {
	if len(s.kept) >= 2*window {
		s.start, s.kept = s.start+window, s.kept[:copy(s.kept, s.kept[window:])]
	} else if len(s.kept) == cap(s.kept) {
		s.kept = append(make([]byte, 0, max(2*len(s.kept), 4*headBytes)), s.kept...)
	}
	n, err := s.decoder.Read(s.kept[len(s.kept):cap(s.kept)])
	s.kept = s.kept[:len(s.kept)+n]
	return err
}
