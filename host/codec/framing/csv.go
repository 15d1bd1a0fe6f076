// SPDX-License-Identifier: Apache-2.0

package framing

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// csvStream is the state of a CSV stream between records.
type csvStream struct {
	dialect *CSV
	// delimiter is 0 until it is known. Until then, a quote may follow any of Delimiters.
	delimiter byte
	marked    bool // the stream starts with a byte order mark
	titles    int  // title rows consumed so far
	// quoted is the length of the unconsumed input whose newlines all lay inside the quotes of a
	// record that never ended. Any record that is inside quotes at one of them is so at all later
	// ones, so the search jumps over them. That keeps it linear if every line opens a quote.
	quoted int
}

// csvSearch is the progress within a CSV record.
type csvSearch struct {
	at       int // next byte to examine
	inQuotes bool
	// firstLine and lines are the offsets after the first and the last newline inside quotes.
	firstLine, lines int
}

func (s *Splitter) dialect() *CSV {
	if s.csv.dialect == nil {
		s.csv.dialect = s.Kind.CSV()
		s.csv.delimiter = s.csv.dialect.Delimiter
	}
	return s.csv.dialect
}

func (c *csvStream) isDelimiter(b byte) bool {
	return b == c.delimiter && b != 0 || c.delimiter == 0 && strings.IndexByte(Delimiters, b) >= 0
}

// nextCSV ends a record at the first newline outside quotes. A quoted field that spans lines but is
// not properly closed within the limit was most likely opened by a stray quote. Then the record is
// only its first line, which the codec rejects, and the following lines are rows again.
func (s *Splitter) nextCSV(data []byte, input Input) cut {
	if s.dialect(); s.Skipping() {
		return s.nextLine(data, input)
	}
	q, window := &s.search.csv, data[:min(len(data), s.Limit+slack)]
	end, broken := s.scanCSV(window, input == Ended && len(window) == len(data))
	switch {
	case end > 0:
		return cut{size: end, found: true, oneLine: q.lines == 0}
	case q.lines > 0 && (broken || len(window) < len(data) || input == Ended && q.inQuotes):
		s.csv.quoted = max(s.csv.quoted, q.lines)
		return cut{size: q.firstLine, found: true, oneLine: true}
	case len(window) < len(data):
		return s.nextLine(data, input)
	}
	return rest(data, input)
}

// scanCSV continues the search and returns the offset after the record's newline, or 0. broken
// reports text directly after the closing quote in a record of several lines.
func (s *Splitter) scanCSV(data []byte, final bool) (end int, broken bool) {
	q := &s.search.csv
	i := q.at
	for ; i < len(data); i++ {
		switch c := data[i]; {
		case c == '\n' && !q.inQuotes:
			return i + 1, false
		case c == '\n':
			q.firstLine, q.lines = cmp.Or(q.firstLine, i+1), max(i+1, min(s.csv.quoted, len(data)))
			i = q.lines - 1
		case c != '"':
		case !q.inQuotes:
			q.inQuotes = s.startsField(data, i)
		case i+1 == len(data) && !final: // the next byte decides whether this is an escape
			q.at = i
			return 0, false
		case i+1 < len(data) && data[i+1] == '"':
			i++
		default:
			q.inQuotes = false
			if next := data[min(i+1, len(data)-1)]; q.lines > 0 && next != '"' && next != '\r' && next != '\n' &&
				!s.csv.isDelimiter(next) && !s.csv.isPadding(next) {
				return 0, true
			}
		}
	}
	q.at = i
	return 0, false
}

func (c *csvStream) isPadding(b byte) bool {
	return (b == ' ' || b == '\t') && c.dialect.Trim && !c.isDelimiter(b)
}

func (s *Splitter) startsField(data []byte, i int) bool {
	for i > 0 && s.csv.isPadding(data[i-1]) {
		i--
	}
	return i == 0 || s.csv.isDelimiter(data[i-1]) || i == len(bom) && s.previous == 0 && string(data[:i]) == bom
}

// ordinaryCSV reports whether a line, including its LF, is a whole row that is not blank.
func (s *Splitter) ordinaryCSV(line []byte) bool {
	d := s.csv.delimiter
	if first := line[0]; (first == d || first == '"' || first <= ' ') && s.blankCSV(line) {
		return false
	}
	i := bytes.IndexByte(line, '"')
	if i < 0 {
		return true
	}
	inQuotes := false
	for ; i < len(line); i++ {
		switch {
		case line[i] != '"':
		case !inQuotes:
			inQuotes = i == 0 || line[i-1] == d || s.startsField(line, i)
		case line[i+1] == '"': // the line ends with LF, so there is a next byte
			i++
		default:
			inQuotes = false
		}
	}
	return !inQuotes
}

// blankCSV reports whether a row has only white space, or is a spreadsheet's empty row.
func (s *Splitter) blankCSV(row []byte) bool {
	keepEmpty := s.dialect().KeepEmpty && s.layout != nil
	for _, c := range row {
		if s.csv.isDelimiter(c) {
			if keepEmpty {
				return false
			}
		} else if c != ' ' && c != '\t' && c != '\r' && c != '\n' && c != dosEnd {
			return false
		}
	}
	return true
}

// dosEnd is the end-of-file mark that some Windows programs append.
const dosEnd = 0x1a

// preambleCSV consumes what precedes the rows, and reports whether r was part of it.
func (s *Splitter) preambleCSV(r *Record) bool {
	c, dialect := &s.csv, s.dialect()
	if d := SepLine(r.Text); d != 0 && (r.Line == 1 || c.titles == dialect.SkipRows) {
		c.delimiter = d
		return true
	}
	if c.titles < dialect.SkipRows {
		c.titles++
		return true
	}
	if dialect.Header && !r.TooLong && s.blankCSV(r.Text) {
		return true
	}
	var mark, sep, header []byte
	if c.marked {
		mark = []byte(bom)
	}
	if dialect.Header {
		header = r.Text
	}
	if c.delimiter != 0 {
		sep = []byte{'s', 'e', 'p', '=', c.delimiter, '\n'}
	}
	l := dialect.ParseLayout(slices.Concat(mark, sep, header))
	c.delimiter = l.Delimiter
	s.layout = slices.Concat(mark, []byte{'s', 'e', 'p', '=', c.delimiter, '\n'}, header)
	// A first row that names none of the columns is probably data or a title. It is also delivered,
	// so that the codec reports the problem even if no other row follows.
	return dialect.Header && !r.TooLong && (l.Matches > 0 || len(dialect.Names) == 0) && !LoneCR(header)
}

// LoneCR reports whether the first line of CSV text ends with a CR that no LF follows.
func LoneCR(text []byte) bool {
	quoted := false
	for i, c := range text {
		switch {
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '\n':
			return false
		case c == '\r':
			return i+1 < len(text) && text[i+1] != '\n'
		}
	}
	return false
}
