// SPDX-License-Identifier: Apache-2.0

package textstream

import (
	"bytes"
	"io"

	"github.com/nervix-go/nervix/host/codec/framing"
)

// Record is one record of a stream.
type Record struct {
	// Text is the payload. It may be blank, is nil if TooLong, and stays valid indefinitely.
	Text []byte
	// Line is the line on which the record starts, counted from 1.
	Line int64
	// TooLong reports that the record exceeds the limit.
	TooLong bool
	// Unfinished reports that the input ended inside the record.
	Unfinished bool
}

// Scanner reads the records of a sequential stream.
type Scanner struct {
	from    io.Reader
	split   framing.Splitter
	pending []byte // read but not yet split; earlier records alias the bytes before it
}

// NewScanner returns a Scanner that decodes r as NewReader does and cuts it with split.
func NewScanner(r io.Reader, split framing.Splitter) *Scanner {
	return &Scanner{from: NewReader(r), split: split}
}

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
			records = append(records, Record{r.Text, r.Line, r.TooLong, r.Unfinished})
			records = s.appendLines(records)
		} else if size == 0 {
			return records, err
		}
	}
}

// appendLines is a fast path for the ordinary NDJSON lines that follow a record.
func (s *Scanner) appendLines(records []Record) []Record {
	if !s.split.TrustLines || !s.split.AtLine() {
		return records
	}
	text, line := s.pending, s.split.Line()
	for {
		n := bytes.IndexByte(text, '\n')
		if n > s.split.Limit || !framing.LooksWhole(text[:n+1]) {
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
