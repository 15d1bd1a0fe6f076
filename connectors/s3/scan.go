// SPDX-License-Identifier: Apache-2.0

package s3conn

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/nervix-go/nervix/connectors/s3/bucket"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// chunkBytes is the size of the buffers into which an object is read.
const chunkBytes = 256 << 10

// record is one record of an object.
type record struct {
	text []byte
	// problem is the reason why text is missing or incomplete.
	problem string
	// start is its offset after decompression, and line the number of its first line.
	start, line int64
	after       bucket.Position
}

// chunk is a run of records. It is not modified once it is sent.
type chunk struct {
	records []record
	layout  []byte
	bytes   int // of the object that the records keep in memory
	blank   int // lines that were skipped
}

// scanner cuts one object into records.
type scanner struct {
	tracker *bucket.Tracker
	object  bucket.Object
	split   framing.Splitter
	resume  bucket.Position

	download *bucket.Download
	from     io.Reader // download, decompressed and converted to UTF-8
	plain    bool      // from has the stored bytes
	pending  []byte    // read but not yet split; records alias the bytes before it
	offset   int64     // of pending
	perChunk int       // the number of records in the last chunk
}

// run sends the records that follow s.resume. It returns nil at the end of the object. Any other
// error is that of the download, or if there is none, describes the content.
func (s *scanner) run(ctx context.Context, out chan<- *chunk) (err error) {
	s.download = s.tracker.Download(ctx, s.object, 0, s.object.Size)
	defer func() { s.download.Close() }()
	stored := bufio.NewReaderSize(s.download, textstream.HeadBytes)
	head, _ := stored.Peek(textstream.HeadBytes) // a short object is fine, and the next read repeats any error
	format, err := textstream.DetectFor(head, s.split.Kind)
	if s.from, s.plain = stored, format == textstream.UTF8; !s.plain {
		s.from = textstream.NewReaderFor(stored, s.split.Kind)
	}
	for err == nil {
		err = s.fill()
		input := framing.More
		if err == io.EOF {
			input = framing.Ended
		} else if err != nil {
			input = framing.Paused
		}
		c, behind := s.cut(input)
		if behind {
			err = s.seek(ctx)
		} else if len(c.records) > 0 || c.blank > 0 {
			select {
			case out <- c:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// fill reads until the buffer is full, so that chunks are large however the network divides the bytes.
func (s *scanner) fill() (err error) {
	size := chunkBytes
	if s.plain {
		size = int(min(chunkBytes, max(s.object.Size-s.offset, 0)+1))
	}
	buffer := append(make([]byte, 0, max(2*len(s.pending), size)), s.pending...)
	for n := 0; err == nil && len(buffer) < cap(buffer); {
		n, err = s.from.Read(buffer[len(buffer):cap(buffer)])
		buffer = buffer[:len(buffer)+n]
	}
	s.pending = buffer
	return err
}

// cut splits the pending bytes. It stops, and reports behind, at the first record that precedes
// s.resume. By then the splitter has the object's CSV header or Avro schema, which a position lacks.
func (s *scanner) cut(input framing.Input) (c *chunk, behind bool) {
	buffered := len(s.pending)
	c = &chunk{records: make([]record, 0, s.perChunk+s.perChunk/16)}
	for {
		size, r := s.split.Next(s.pending, input)
		if r == nil && size == 0 {
			c.layout, c.bytes, s.perChunk = s.split.Layout(), buffered, len(c.records)
			return c, false
		}
		var previous byte
		if size > 0 {
			previous = s.pending[size-1]
		}
		s.pending, s.offset = s.pending[size:], s.offset+int64(size)
		switch {
		case r == nil:
		case s.offset <= s.resume.Offset:
			return nil, true
		case r.Blank:
			c.blank++
		default:
			after := bucket.Position{Offset: s.offset, Line: s.split.Line(), Previous: previous}
			c.records = append(c.records, record{r.Text, s.problem(r), s.offset - r.Size, r.Line, after})
			s.cutLines(c)
		}
	}
}

func (s *scanner) problem(r *framing.Record) string {
	switch {
	case r.TooLong:
		return fmt.Sprintf("the record in line %d is longer than max_line_bytes (%d)", r.Line, s.split.Limit)
	case r.Truncated:
		return fmt.Sprintf("the object ends inside record %d", r.Line)
	}
	return ""
}

// cutLines is a fast path for the ordinary lines that follow a record.
func (s *scanner) cutLines(c *chunk) {
	if !s.split.AtLine() {
		return
	}
	line, ordinary := s.split.Line(), s.split.Ordinary()
	for {
		n := bytes.IndexByte(s.pending, '\n')
		if n <= 0 || n > s.split.Limit || !ordinary(s.pending[:n+1]) {
			s.split.Resume(line, '\n')
			return
		}
		text, start := s.pending[:n], s.offset
		if text[n-1] == '\r' {
			text = text[:n-1]
		}
		s.pending, s.offset, line = s.pending[n+1:], start+int64(n+1), line+1
		after := bucket.Position{Offset: s.offset, Line: line, Previous: '\n'}
		c.records = append(c.records, record{text, "", start, line, after})
	}
}

// seek skips to s.resume. Only an object that is stored as plain text allows a range request.
func (s *scanner) seek(ctx context.Context) (err error) {
	distance := s.resume.Offset - s.offset
	beyond := distance - int64(len(s.pending))
	s.pending, s.offset = s.pending[min(distance, int64(len(s.pending))):], s.resume.Offset
	s.split.Resume(s.resume.Line, s.resume.Previous)
	switch {
	case beyond <= 0:
	case s.plain:
		s.download.Close()
		s.download = s.tracker.Download(ctx, s.object, s.offset, s.object.Size)
		s.from = s.download
	default:
		_, err = io.CopyN(io.Discard, s.from, beyond)
	}
	return err
}
