// SPDX-License-Identifier: Apache-2.0

package textstream

import (
	"bufio"
	"io"
	"math"

	"github.com/nervix-go/nervix/host/codec/framing"
)

// Checkpoint is a point from which an Avro container or transcoded text can be decoded without what
// precedes it. Compressed streams have none. The zero value is the start of any stream.
type Checkpoint struct {
	// In and Out are offsets in the stream as stored and as decoded.
	In, Out int64
	format  Format
}

// NewReaderAt is NewReaderFor for the part of a file after a checkpoint, which must be zero or come
// from a Reader of the same content.
func NewReaderAt(file io.ReaderAt, kind framing.Kind, at Checkpoint) *Reader {
	r := &Reader{kind: kind, format: at.format, out: at.Out}
	r.source = counter{io.NewSectionReader(file, at.In, math.MaxInt64-at.In), at.In}
	if r.from = &r.source; at.format == "" {
		return r
	}
	r.err = r.start()
	if container, ok := r.from.(*avroReader); ok {
		blocks := container.in
		container.in, container.resumed = bufio.NewReader(io.NewSectionReader(file, 0, at.In)), true
		r.err = container.readHeader()
		container.in = blocks
	}
	return r
}

// Checkpoint returns the point after the bytes read so far, and reports whether decoding can resume
// there.
func (r *Reader) Checkpoint() (at Checkpoint, ok bool) {
	if r.err != nil || r.in == nil {
		return at, false
	}
	at = Checkpoint{r.source.n - int64(r.head.Len()+r.in.Buffered()), r.out, r.format}
	switch d := r.from.(type) {
	case *avroReader:
		return at, d.schema != nil && len(d.unread) == 0
	case *transcoder:
		return at, d.out.Len() == 0
	case *crLines:
		if d.afterCR { // an LF may follow, so the CR is read again
			at.In, at.Out = at.In-1, at.Out-1
		}
		return at, true
	}
	return at, false
}

// Consumed returns the offset up to which the stream as stored has been read.
func (r *Reader) Consumed() int64 { return r.source.n }

// counter adds the bytes that it reads to n.
type counter struct {
	from io.Reader
	n    int64
}

// Read implements io.Reader.
func (c *counter) Read(p []byte) (int, error) {
	n, err := c.from.Read(p)
	c.n += int64(n)
	return n, err
}
