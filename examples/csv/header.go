// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
)

// readHeader reads the column names. It detects a byte order mark and the separator, which is a
// semicolon in many locales.
func (s *source) readHeader(separator []rune) (at place, err error) {
	head := make([]byte, 4096)
	n, err := s.file.ReadAt(head, 0)
	if err != nil && err != io.EOF {
		return at, err
	}
	text := bytes.TrimPrefix(head[:n], []byte("\ufeff"))
	line, _, _ := bytes.Cut(bytes.TrimSpace(text), []byte("\n"))
	if bytes.IndexByte(line, 0) >= 0 {
		return at, errors.New("the file is UTF-16, or not text; save it as CSV in UTF-8")
	}
	if bytes.IndexByte(bytes.TrimSpace(line), '\r') >= 0 {
		return at, errors.New("its lines end with CR alone; save it with LF or CR LF")
	}
	if len(line) == 0 {
		return at, errors.New("the file is empty; its first line must name the columns")
	}
	s.comma = ','
	if i := bytes.IndexAny(line, ";\t|"); i >= 0 && bytes.IndexByte(line, ',') < 0 {
		s.comma = rune(line[i])
	}
	if len(separator) > 0 {
		s.comma = separator[0]
	}
	first := s.rowsAt(int64(n-len(text)), 1)
	if s.header, at, err = first.next(); err == nil && s.header[0] == "sep=" { // a line for Excel that only names the separator
		s.header, at, err = first.next()
	}
	if err != nil {
		return at, err
	}
	for i, name := range s.header {
		s.header[i] = strings.TrimSpace(name)
		if s.header[i] != "" && slices.Contains(s.header[:i], s.header[i]) {
			return at, fmt.Errorf("column %d has the name of an earlier one; rename it", i+1)
		}
	}
	if slices.ContainsFunc(s.header, notUTF8) {
		return at, errors.New("it is not UTF-8; save the file as CSV in UTF-8")
	}
	return at, nil
}

func notUTF8(cell string) bool { return !utf8.ValidString(cell) }
