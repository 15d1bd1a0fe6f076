// SPDX-License-Identifier: Apache-2.0

package textstream

import (
	"bytes"
	"io"

	"github.com/nervix-go/nervix/host/codec/framing"
)

// Record is one record of a stream.
type Record struct {
	// Text is the payload. It is nil if TooLong or Truncated, and stays valid indefinitely.
	Text []byte
	// Line is the line on which the record starts, counted from 1. Binary framings count records.
	Line int64
	// TooLong reports that the record exceeds the limit.
	TooLong bool
	// Unfinished reports that the input ended inside the record.
	Unfinished bool
	// Truncated reports an Unfinished record that is known to lack bytes. It is an error, not a payload.
	Truncated bool
	// Blank reports a line or CSV row without content. Sources count it with Batch.Skip.
	Blank bool
}

// Scanner reads the records of a sequential stream.
type Scanner struct {
	from    io.Reader
	split   framing.Splitter
	pending []byte // read but not yet split; earlier records alias the bytes before it
}

// NewScanner returns a Scanner that decodes r as NewReaderFor does and cuts it with split.
func NewScanner(r io.Reader, split framing.Splitter) *Scanner {
	return &Scanner{from: NewReaderFor(r, split.Kind), split: split}
}

// Layout returns the argument of Batch.UseLayout for the records of this stream: its CSV header or
// Avro schema, or nil. It is final once Scan has returned a record.
func (s *Scanner) Layout() []byte { return s.split.Layout() }

// Scan reads from the stream once and returns the records completed by that read, possibly none.
// Records may accompany an error. The error is io.EOF at the end of the input.
func (s *Scanner) Scan() ([]Record, error) {
	if cap(s.pending)-len(s.pending) < readBytes/16 {
		s.pending = append(make([]byte, 0, max(2*len(s.pending), readBytes)), s.pending...)
	}
	n, err := s.from.Read(s.pending[len(s.pending):cap(s.pending)])
	s.pending = s.pending[:len(s.pending)+n]
	input := framing.More
	if err == io.EOF {
		input = framing.Ended
	} else if err != nil {
		input = framing.Paused
	}
	records := make([]Record, 0, bytes.Count(s.pending[len(s.pending)-n:], []byte{'\n'}))
	for {
		size, r := s.split.Next(s.pending, input)
		s.pending = s.pending[size:]
		if r != nil {
			records = append(records, Record{r.Text, r.Line, r.TooLong, r.Unfinished, r.Truncated, r.Blank})
			records = s.appendLines(records)
		} else if size == 0 {
			return records, err
		}
	}
}

// appendLines is a fast path for the ordinary lines that follow a record.
func (s *Scanner) appendLines(records []Record) []Record {
	if !s.split.TrustLines || !s.split.AtLine() {
		return records
	}
	text, line, ordinary := s.pending, s.split.Line(), s.split.Ordinary()
	for {
		n := bytes.IndexByte(text, '\n')
		if n <= 0 || n > s.split.Limit || !ordinary(text[:n+1]) {
			s.pending = text
			s.split.Resume(line, '\n')
			return records
		}
		payload := text[:n]
		if payload[n-1] == '\r' {
			payload = payload[:n-1]
		}
		text, line = text[n+1:], line+1
		records = append(records, Record{Text: payload, Line: line})
	}
}
