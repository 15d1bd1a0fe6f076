// SPDX-License-Identifier: Apache-2.0

package pipeconn

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"io"
)

// line is one line without its end; a long one has no text.
type line struct {
	text []byte
	long bool
}

// backlog has the lines that were read and are not settled.
type backlog struct {
	identity string
	settled  uint64 // the number of the line before the first, from 1
	lines    []line
	// more is closed at the end of the input; failure may be read then.
	more    chan []line
	failure error
}

func newBacklog() *backlog { return &backlog{identity: rand.Text()} }

func (b *backlog) last() uint64 { return b.settled + uint64(len(b.lines)) }

// number reads a position; false if it is none of the kept lines.
func (b *backlog) number(position []byte) (uint64, bool) {
	if len(position) != 8 {
		return 0, false
	}
	n := binary.LittleEndian.Uint64(position)
	return n, b.settled < n && n <= b.last()
}

// settle forgets the lines up to a position.
func (b *backlog) settle(position []byte) {
	if n, kept := b.number(position); kept {
		clear(b.lines[:n-b.settled])
		b.lines, b.settled = b.lines[n-b.settled:], n
	}
}

// feed begins to read lines into more. whole says at the end of the input whether a last line without its end counts.
func (b *backlog) feed(r io.Reader, longest int, whole func() bool) {
	b.more, b.failure = make(chan []line, 4), nil
	go func() {
		defer close(b.more)
		s, buffer := splitter{longest: longest}, make([]byte, 64<<10)
		for {
			n, err := r.Read(buffer)
			if lines := s.split(bytes.Clone(buffer[:n])); len(lines) > 0 {
				b.more <- lines
			}
			if err == io.EOF && whole() && (len(s.begun) > 0 || s.long) {
				b.more <- s.split([]byte("\n"))
			}
			if b.failure = err; err != nil {
				return
			}
		}
	}()
}

// splitter cuts pieces of text into lines, and keeps little more than longest bytes of one.
type splitter struct {
	longest int
	begun   []byte
	long    bool
	later   bool // than the first line
}

const byteOrderMark = "\ufeff"

// split gives the lines that end in a piece; they alias it.
func (s *splitter) split(piece []byte) []line {
	lines := make([]line, 0, bytes.Count(piece, []byte("\n")))
	for {
		text, rest, ended := bytes.Cut(piece, []byte("\n"))
		if len(s.begun) > 0 {
			text = append(s.begun, text...)
		}
		if s.long = s.long || len(text) > s.longest+len(byteOrderMark+"\r"); s.long {
			text = nil
		}
		if !ended {
			s.begun = text
			return lines
		}
		if text = bytes.TrimSuffix(text, []byte("\r")); !s.later {
			text = bytes.TrimPrefix(text, []byte(byteOrderMark))
		}
		if s.long || len(text) > s.longest {
			lines = append(lines, line{long: true})
		} else {
			lines = append(lines, line{text: text})
		}
		s.begun, s.long, s.later, piece = nil, false, true, rest
	}
}
