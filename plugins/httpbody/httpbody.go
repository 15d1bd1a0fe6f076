// SPDX-License-Identifier: Apache-2.0

// Package httpbody cuts the body of an HTTP message into the rows of a source. The endpoint source
// and the polling source share it. It is not a public API.
package httpbody

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// MaxBytes is the size limit of a body after decompression.
const MaxBytes = 16 << 20

// ErrTooLarge reports a body of more than MaxBytes.
var ErrTooLarge = fmt.Errorf("the body has more than %d bytes after decompression", MaxBytes)

var errJoinedLines = errors.New("it is one line that starts like a CSV header, and has no rows; " +
	"its line breaks may have been removed, as by curl -d (use --data-binary)")

// The metadata columns of both sources.
const (
	lineColumn    = 0
	headersColumn = 1
)

// batchHeaderBytes bounds the headers in one batch. Every row repeats those of its message, so a
// body of short lines could otherwise exceed the size limit of a frame.
const batchHeaderBytes = 1 << 20

// lineTypes are the media types of JSON bodies that hold one record per line.
var lineTypes = []string{
	"application/x-ndjson", "application/ndjson", "application/jsonl", "application/x-jsonlines",
	"application/jsonlines", "application/json-seq",
}

// Position identifies a row within the lifetime of a source.
type Position struct {
	// Body numbers the bodies of the source, and Row the rows of a body. Both start at 1.
	Body uint64
	Row  uint32
	// Line is the line on which the row starts.
	Line int64
}

// positionBytes is the size of an encoded Position: Body and Line, which messages show, then Row.
const positionBytes = 20

func (p Position) put(b []byte) {
	binary.LittleEndian.PutUint64(b, p.Body)
	binary.LittleEndian.PutUint64(b[8:], uint64(p.Line))
	binary.LittleEndian.PutUint32(b[16:], p.Row)
}

// ParsePosition decodes the position of a row that a Cursor added.
func ParsePosition(b []byte) (Position, error) {
	if len(b) != positionBytes {
		return Position{}, errors.New("the position is not that of an HTTP body")
	}
	e := binary.LittleEndian
	return Position{Body: e.Uint64(b), Line: int64(e.Uint64(b[8:])), Row: e.Uint32(b[16:])}, nil
}

// Message is a request or response whose body has been read completely.
type Message struct {
	Header http.Header
	Body   []byte
}

// Cursor adds the records of one body to batches, in order.
type Cursor struct {
	header http.Header
	packed string // header, once an ingestor has asked for it
	rest   []byte
	whole  bool // rest is one payload, which has not been added yet
	split  framing.Splitter
	last   Position
}

// NewCursor returns a cursor at the start of m, which must not change until the cursor is done.
// number becomes Position.Body. Like a file, the body is decompressed and converted to UTF-8 if its
// content calls for it. After an error, no part of the body can be used.
func NewCursor(m Message, number uint64, r *sdk.SourceRequest) (*Cursor, error) {
	kind := framing.Kind(r.Framing)
	c := &Cursor{header: m.Header, rest: m.Body, last: Position{Body: number}}
	c.split = framing.Splitter{Kind: kind, Limit: MaxBytes, TrustLines: true}
	if kind == framing.Delimited || kind == framing.Avro && !bytes.HasPrefix(m.Body, []byte("Obj\x01")) {
		c.whole = true // a bare binary message may start with any bytes
		return c, nil
	}
	format, err := textstream.DetectFor(m.Body, kind)
	if err == nil && format != textstream.UTF8 {
		c.rest, err = ReadAll(textstream.NewReaderFor(bytes.NewReader(m.Body), kind))
	}
	if err != nil {
		return nil, err
	}
	if kind.IsCSV() && hasJoinedLines(c.rest, kind) {
		return nil, errJoinedLines
	}
	if c.whole = r.Format.Name == "json" && !hasLines(m.Header); c.whole {
		c.rest = bytes.TrimPrefix(c.rest, []byte("\ufeff"))
	}
	return c, nil
}

// hasJoinedLines reports whether a CSV body has no line break and more than the codec's column names.
// All of it would be consumed as a header or a title, so its rows would be lost without an error. A
// header that names no column at all is left to the codec, which reports it.
func hasJoinedLines(body []byte, kind framing.Kind) bool {
	if bytes.IndexByte(body, '\n') >= 0 || len(bytes.TrimSpace(body)) == 0 {
		return false
	}
	dialect := kind.CSV()
	header := dialect.ParseLayout(body)
	return len(header.Names) > header.Matches && (dialect.SkipRows > 0 || dialect.Header && header.Matches > 0)
}

// ReadAll reads r to its end, or fails with ErrTooLarge.
func ReadAll(r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, MaxBytes+1))
	if len(data) > MaxBytes {
		return nil, ErrTooLarge
	}
	return data, err
}

func hasLines(h http.Header) bool {
	media, _, _ := strings.Cut(h.Get("Content-Type"), ";")
	return slices.Contains(lineTypes, strings.ToLower(strings.TrimSpace(media)))
}

// Rows returns the number of rows that have been added or skipped.
func (c *Cursor) Rows() uint32 { return c.last.Row }

// Done reports whether the body has no more records.
func (c *Cursor) Done() bool { return !c.whole && len(c.rest) == 0 }

// Skip passes over the first n rows.
func (c *Cursor) Skip(n uint32) {
	for c.last.Row < n && !c.Done() {
		c.next()
	}
}

// next consumes input and returns the record that it completes, or nil.
func (c *Cursor) next() (record *framing.Record) {
	if c.whole {
		record = &framing.Record{Text: c.rest, Line: 1}
		c.rest, c.whole = nil, false
	} else {
		var size int
		size, record = c.split.Next(c.rest, framing.Ended)
		if c.rest = c.rest[size:]; size == 0 && record == nil {
			c.rest = nil // the splitter has seen all input, so it cannot be waiting for more
		}
	}
	if record != nil && !record.Blank {
		c.last.Row, c.last.Line = c.last.Row+1, record.Line
	}
	return record
}

// Fill adds records to b, and reports whether b has room for those of another body. Unless it has,
// the caller sends b before it calls Fill again.
func (c *Cursor) Fill(b *sdk.Batch) (room bool) {
	if c.packed == "" && b.Wants(headersColumn) {
		c.packed = pack(c.header)
	}
	maxRows := batchHeaderBytes / (len(c.packed) + 1)
	for !c.Done() && !b.Full() && b.Rows() <= maxRows {
		switch record := c.next(); {
		case record == nil:
		case record.Blank:
			b.Skip(1)
		default:
			c.add(b, record)
			c.addLines(b, maxRows-b.Rows())
		}
	}
	return !b.Full() && b.Rows() <= maxRows
}

func (c *Cursor) add(b *sdk.Batch, record *framing.Record) {
	var position [positionBytes]byte
	c.last.put(position[:])
	b.UseLayout(c.split.Layout())
	if record.TooLong || record.Truncated {
		b.AppendInvalid(record.Text, position[:], "the body ends inside this record")
	} else {
		b.Append(record.Text, position[:])
	}
	b.SetInt64(lineColumn, record.Line)
	b.SetText(headersColumn, c.packed)
}

// addLines is the fast path for up to limit ordinary lines that follow a record.
func (c *Cursor) addLines(b *sdk.Batch, limit int) {
	if c.Done() || !c.split.AtLine() {
		return
	}
	ordinary := c.split.Ordinary()
	lines := b.AppendLinesWhile(c.rest, MaxBytes, positionBytes, func(line []byte) bool {
		limit--
		return limit >= 0 && ordinary(line)
	})
	if len(lines.Ends) == 0 {
		return
	}
	first := c.split.Line() + 1
	for i := range lines.Ends {
		c.last.Row, c.last.Line = c.last.Row+1, first+int64(i)
		c.last.put(lines.Positions[i*positionBytes:])
	}
	if b.Wants(lineColumn) {
		for i, numbers := 0, lines.Int64s(lineColumn); i < len(numbers); i++ {
			numbers[i] = first + int64(i)
		}
	}
	lines.SetText(headersColumn, c.packed)
	c.rest = c.rest[lines.Ends[len(lines.Ends)-1]:]
	c.split.Resume(c.last.Line, '\n')
}

// pack returns h in the form of descriptor.Headers, with names in lower case.
func pack(h http.Header) string {
	var packed []byte
	for _, name := range slices.Sorted(maps.Keys(h)) {
		for _, value := range h[name] {
			packed = descriptor.AppendHeader(packed, strings.ToLower(name), strings.ToValidUTF8(value, "\uFFFD"))
		}
	}
	return string(packed)
}
