// SPDX-License-Identifier: Apache-2.0

// Package framing finds record boundaries in byte streams. A codec names its framing, and every
// source that reads a byte stream applies it with a [Splitter].
package framing

import (
	"bytes"
	"cmp"
	"slices"
)

// Kind names a framing. The values are part of the connector protocol; an unknown one means Lines.
type Kind string

const (
	// Lines makes each line a record.
	Lines Kind = ""
	// JSON makes each top-level object or array a record, whether it shares a line with others or
	// spans several. Any other text is split into lines.
	JSON Kind = "json"
	// JSONArrays is JSON for codecs that decode each element of a top-level array independently.
	// An array that exceeds the limit is delivered as several shorter arrays.
	JSONArrays Kind = "json-arrays"
	// JSONObjects is JSONArrays for codecs that decode only objects. [Values] extracts them.
	JSONObjects = JSONArrays + "[]"
	// Text is Lines for a codec that cannot tell a half-written line from a whole one.
	Text Kind = "text"
	// Delimited makes each record follow its length as a varint, as in files of Protobuf messages.
	Delimited Kind = "varint"
	// Avro is the framing of Avro container files. Package textstream converts a container to the
	// form that a Splitter reads: Delimited, with the writer's schema as the first record.
	Avro Kind = "avro"
	// CBOR makes each item of a CBOR sequence (RFC 8742) a record.
	CBOR Kind = "cbor"
)

// Binary reports whether the records of k are not text.
func (k Kind) Binary() bool { return k == Delimited || k == Avro || k == CBOR }

// Unchecked reports whether the start of a record of k can look like a whole record.
func (k Kind) Unchecked() bool { return k == Text || k.IsCSV() }

// IsJSON reports whether k splits JSON values.
func (k Kind) IsJSON() bool { return k == JSON || k.Divides() }

// Input describes what follows the bytes passed to Next.
type Input uint8

const (
	// More means that the caller can read more bytes.
	More Input = iota
	// Paused means that there are no more bytes for now, as at the end of a followed file.
	Paused
	// Ended means that the input is complete.
	Ended
)

const (
	bom = "\ufeff"
	// rs precedes each record of a JSON text sequence (RFC 7464).
	rs = "\x1e"
	// slack is the most that a record has beyond its payload.
	slack = len(bom + "\r\n")
)

// Record is one record found by a Splitter.
type Record struct {
	// Text is the payload without line terminator or byte order mark, or nil if TooLong.
	// It may alias the input.
	Text []byte
	// Size is the length of the record in the input, in bytes.
	Size int64
	// Line is the line on which the record starts, counted from 1.
	Line int64
	// TooLong reports that the payload exceeds the limit.
	TooLong bool
	// Unfinished reports that the input ended inside the record.
	Unfinished bool
	// Truncated reports an Unfinished record that is known to lack bytes. It is no payload: Text has
	// what is there, with its length prefix, unless that prefix exceeds the limit.
	Truncated bool
	// Continued reports, under an Unchecked framing, the rest of a line whose start was consumed as an
	// Unfinished record before Resume. Neither part was a whole record.
	Continued bool
	// Blank reports a line or CSV row without content, which sources count and skip.
	Blank bool
}

// Splitter cuts text into records incrementally. It starts at the beginning of a stream. Between
// records, its state follows from the line number, the previous byte and the layout, so it can
// Resume anywhere.
type Splitter struct {
	Kind Kind
	// Limit is the longest payload in bytes. A longer record is skipped without being buffered.
	Limit int
	// TrustLines speeds up NDJSON: after a line that held exactly one value, a line that satisfies
	// LooksWhole is a record without being scanned. It may hold several values; see Values.
	TrustLines bool

	line     int64 // number of the line that holds the last consumed byte
	previous byte  // the last consumed byte; 0 at the start
	regular  bool  // the last record was one value on a line of its own
	replay   int64 // if positive, the size of the next record

	layout []byte // nil until it is known
	csv    csvStream
	parsed *envelope // see the method envelope
	record Record
	search search
}

// search is the progress within the current record.
type search struct {
	searched  int   // bytes known to hold no newline
	skipped   int64 // bytes of an oversized record that are already consumed
	firstLine int64 // valid if skipped > 0
	left      int64 // bytes of an oversized delimited record that are still to be consumed
	json      jsonSearch
	csv       csvSearch
	cbor      cborSearch
}

// Resume positions s after a record that ended on the given line with the given byte.
func (s *Splitter) Resume(line int64, previous byte) {
	s.line, s.previous, s.replay, s.search, s.csv.quoted = line, previous, 0, search{}, 0
}

// Layout returns what a codec needs to decode the records of this stream: a serialized [CSVLayout],
// or the writer's Avro schema. It is known before the first record is returned, and is never
// modified. Other framings have none.
func (s *Splitter) Layout() []byte { return s.layout }

// NeedsLayout reports whether the framing has a layout that is not known yet.
func (s *Splitter) NeedsLayout() bool { return s.layout == nil && (s.Kind == Avro || s.Kind.IsCSV()) }

// SetLayout accompanies Resume in another stream. It takes that stream's Layout, or nil to read the
// layout from the start of the stream.
func (s *Splitter) SetLayout(layout []byte) {
	if s.layout = layout; !s.Kind.IsCSV() {
		return
	}
	dialect := s.dialect()
	sep, _, _ := bytes.Cut(bytes.TrimPrefix(layout, []byte(bom)), []byte{'\n'})
	s.csv = csvStream{dialect: dialect, delimiter: cmp.Or(SepLine(sep), dialect.Delimiter)}
}

// Replay makes the next size bytes one record, to redeliver a record that was found earlier.
func (s *Splitter) Replay(size int64) { s.replay = size }

// Line returns the number of the line that holds the last consumed byte.
func (s *Splitter) Line() int64 { return s.line }

// Skipping reports whether part of an oversized record has been consumed.
func (s *Splitter) Skipping() bool { return s.search.skipped > 0 }

// AtLine reports whether the caller may consume lines itself and then call Resume. Those lines must
// satisfy Ordinary.
func (s *Splitter) AtLine() bool {
	return s.previous == '\n' && !s.Skipping() && (s.regular || !s.Kind.IsJSON()) && s.csv.quoted == 0 &&
		!s.Kind.Binary() && !s.NeedsLayout()
}

// Ordinary returns a function that reports whether a line, including its LF, is exactly one record
// that is not Blank.
func (s *Splitter) Ordinary() func(line []byte) bool {
	switch {
	case s.Kind.IsJSON():
		return LooksWhole
	case s.Kind.IsCSV():
		return s.ordinaryCSV
	}
	return func(line []byte) bool { return line[0] > ' ' }
}

func (s *Splitter) midLine() bool { return s.previous != '\n' && s.previous != 0 }

// Next examines data, the unconsumed input, and returns the number of bytes to consume and the
// record that ends there, if any. The record is valid until the next call. If both results are
// zero, the caller must append more input to data or stop.
func (s *Splitter) Next(data []byte, input Input) (int, *Record) {
	if len(data) == 0 && !s.Skipping() {
		return 0, nil
	}
	var c cut
	switch {
	case s.Kind == CBOR:
		return s.nextCBOR(data, input)
	case s.Kind.Binary():
		return s.nextDelimited(data, input)
	case s.replay > 0:
		c = s.replayed(data, input)
	case s.Kind.IsJSON():
		c = s.nextJSON(data, input)
	case s.Kind.IsCSV():
		c = s.nextCSV(data, input)
	default:
		c = s.nextLine(data, input)
	}
	if c.found {
		return c.size, s.emit(data[:c.size], c)
	}
	if len(data) == 0 || !s.oversized(data) {
		return 0, nil
	}
	if first := s.consume(data, false); !s.Skipping() {
		s.search.firstLine = first
	}
	s.search.skipped += int64(len(data))
	s.search.searched, s.search.json.at = 0, 0
	return len(data), nil
}

func (s *Splitter) oversized(data []byte) bool { return s.Skipping() || len(data) > s.Limit+slack }

// cut is the end of a record. The zero value asks for more input.
type cut struct {
	size       int
	found      bool
	unfinished bool
	oneLine    bool // known to have no newline before its last byte
	openArray  bool // ends with a comma of the array that is being divided
}

func (s *Splitter) nextLine(data []byte, input Input) cut {
	if i := bytes.IndexByte(data[s.search.searched:], '\n'); i >= 0 {
		return cut{size: s.search.searched + i + 1, found: true, oneLine: true}
	}
	s.search.searched = len(data)
	return rest(data, input)
}

// rest makes all of data an unfinished record if the input has ended.
func rest(data []byte, input Input) cut {
	return cut{size: len(data), found: input == Ended, unfinished: true}
}

func (s *Splitter) replayed(data []byte, input Input) cut {
	size := s.replay - s.search.skipped
	if int64(len(data)) < size || int64(len(data)) == size && input == More {
		return cut{}
	}
	// An array is only ever cut at a comma that more input follows.
	open := s.Kind.Divides() && size > 0 && data[size-1] == ',' && int64(len(data)) > size
	return cut{size: int(size), found: true, openArray: open}
}

// consume counts the lines of raw and returns the number of the first.
func (s *Splitter) consume(raw []byte, oneLine bool) (first int64) {
	if len(raw) == 0 {
		return s.line
	}
	s.csv.quoted = max(0, s.csv.quoted-len(raw))
	if s.previous == '\n' || s.previous == 0 && !s.Skipping() {
		s.line++
	}
	first, s.previous = s.line, raw[len(raw)-1]
	if !oneLine {
		s.line += int64(bytes.Count(raw[:len(raw)-1], []byte{'\n'}))
	}
	return first
}

func (s *Splitter) emit(raw []byte, c cut) *Record {
	text, r := raw, &s.record
	if s.line == 0 || s.previous == 0 || s.Kind.IsJSON() { // concatenated files have a byte order mark each
		text = bytes.TrimPrefix(text, []byte(bom))
		s.csv.marked = len(text) < len(raw)
	}
	if line, ok := bytes.CutSuffix(text, []byte{'\n'}); ok {
		text = bytes.TrimSuffix(line, []byte{'\r'})
	} else if s.Kind.Unchecked() { // the input ends inside a CRLF
		text = bytes.TrimSuffix(text, []byte{'\r'})
	}
	if c.openArray {
		text = slices.Concat(text[:len(text)-1], s.envelope().suffix)
	}
	if s.inArray() {
		text = slices.Concat(s.envelope().prefix, text)
	}
	// The terminator of a line whose record was already delivered is not a blank line.
	terminator := len(text) == 0 && s.midLine() && !s.Skipping()
	if s.Kind.IsJSON() {
		text = bytes.Trim(text, rs)
	}
	*r = Record{Text: text, Size: s.search.skipped + int64(len(raw)), Unfinished: c.unfinished}
	r.Continued = s.midLine() && !s.Skipping() && s.Kind.Unchecked()
	if r.Line = s.consume(raw, c.oneLine); s.Skipping() {
		r.Line = s.search.firstLine
	}
	if s.Skipping() || len(text) > s.Limit {
		r.Text, r.TooLong = nil, true
	}
	if s.search, s.replay = (search{}), 0; terminator || s.NeedsLayout() && s.preambleCSV(r) {
		return nil
	}
	if s.Kind.IsCSV() {
		r.Blank = !r.TooLong && s.blankCSV(r.Text)
	} else {
		r.Blank = !r.TooLong && (len(text) == 0 || text[0] <= ' ' && len(bytes.TrimLeft(text, " \t\r\v\f")) == 0)
	}
	return r
}
