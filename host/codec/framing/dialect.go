// SPDX-License-Identifier: Apache-2.0

package framing

import (
	"bytes"
	"encoding/json"
	"strings"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/codec/charset"
)

const csvPrefix = "csv"

// Delimiters are the CSV delimiters that are detected, in order of preference.
const Delimiters = ",;\t|"

// CSV is what a splitter needs to know about a CSV codec. It travels to connectors inside a [Kind].
type CSV struct {
	// Delimiter is an ASCII character, or 0 to detect it from the header.
	Delimiter byte `json:"delimiter,omitempty"`
	// Header reports that the first row after the title rows names the columns.
	Header bool `json:"header,omitempty"`
	// SkipRows is the number of title rows, blank ones included.
	SkipRows int `json:"skip,omitempty"`
	// Names are the columns that the codec looks for in a header.
	Names []string `json:"names,omitempty"`
	// KeepEmpty makes a row of only delimiters a record. Otherwise it is blank.
	KeepEmpty bool `json:"keep_empty,omitempty"`
	// Encoding names the encoding of a stream without a byte order mark, or is empty for UTF-8.
	// Windows-1252 has a flag instead, which older connectors know. See SetCharset.
	Encoding    string `json:"encoding,omitempty"`
	Windows1252 bool   `json:"windows1252,omitempty"`
	// Trim allows spaces and tabs around the quotes of a field.
	Trim bool `json:"trim,omitempty"`
	// DecimalComma makes the semicolon the delimiter if nothing else determines one.
	DecimalComma bool `json:"decimal_comma,omitempty"`
}

// SetCharset sets the encoding, which is nil for UTF-8.
func (c *CSV) SetCharset(to *charset.Charset) {
	c.Encoding = ""
	c.Windows1252 = to == charset.Windows1252
	if to != nil && !c.Windows1252 {
		c.Encoding = to.Name
	}
}

// Charset returns what SetCharset has set.
func (c *CSV) Charset() *charset.Charset {
	if c.Windows1252 {
		return charset.Windows1252
	}
	found, _ := charset.Lookup(c.Encoding)
	return found
}

// Kind returns the framing for c.
func (c *CSV) Kind() Kind {
	options, _ := json.Marshal(c) // these types always encode
	return csvPrefix + Kind(options)
}

// IsCSV reports whether k splits CSV rows.
func (k Kind) IsCSV() bool { return strings.HasPrefix(string(k), csvPrefix) }

// CSV returns the options of a kind that IsCSV.
func (k Kind) CSV() *CSV {
	c := new(CSV)
	_ = json.Unmarshal([]byte(k[len(csvPrefix):]), c) // "csv" alone has the defaults
	return c
}

// CSVLayout is the part of a CSV stream that determines how its rows are read. Its serialized form
// is the start of such a stream without title rows: an optional byte order mark, an optional
// "sep=" line, and the header without its newline.
type CSVLayout struct {
	Delimiter byte
	// Charset is the encoding of the rows as a splitter returns them, or nil for UTF-8.
	Charset *charset.Charset
	// Header is the header row as written, or empty.
	Header []byte
	// Names are its fields in UTF-8, without quotes and padding.
	Names []string
	// Matches is the number of the codec's columns that are among Names.
	Matches int
}

// Repeats reports whether a row is the header again, as in concatenated files. The name of a single
// column is too likely to be a value as well.
func (l *CSVLayout) Repeats(row []byte) bool { return len(l.Names) > 1 && bytes.Equal(row, l.Header) }

// ParseLayout interprets a serialized layout. The delimiter is the first of these: that of the
// "sep=" line, c.Delimiter, and the one under which the header has the most of c.Names.
func (c *CSV) ParseLayout(layout []byte) CSVLayout {
	header, marked := bytes.CutPrefix(layout, []byte(bom))
	l := CSVLayout{Delimiter: c.Delimiter}
	first, after, _ := bytes.Cut(header, []byte{'\n'})
	if d := SepLine(first); d != 0 {
		l.Delimiter, header = d, after
	}
	l.Header = header
	if declared := c.Charset(); declared != nil && !declared.Wide() && !marked {
		l.Charset = declared
		header = declared.Decode(nil, header)
	}
	candidates := Delimiters
	if l.Delimiter != 0 {
		candidates = string(l.Delimiter)
	} else if c.DecimalComma {
		candidates = ";\t|,"
	}
	for i := range len(candidates) {
		names := headerNames(header, candidates[i])
		matches := c.matches(names)
		if i == 0 || matches > l.Matches || matches == l.Matches && len(names) > len(l.Names) {
			l.Delimiter, l.Names, l.Matches = candidates[i], names, matches
		}
	}
	return l
}

func (c *CSV) matches(names []string) (n int) {
	present := make(map[string]bool, len(names))
	for _, name := range names {
		present[FoldName(name)] = true
	}
	for _, name := range c.Names {
		if present[FoldName(name)] {
			n++
		}
	}
	return n
}

// FoldName returns the form in which column names are compared: lower case and without padding.
func FoldName(name string) string { return strings.ToLower(strings.TrimSpace(name)) }

// MaxColumns is the most columns that a CSV row may have.
const MaxColumns = 1 << 16

// headerNames splits a header, stopping after MaxColumns+1 names. Unlike in rows, spaces may
// surround the quotes of a name.
func headerNames(header []byte, delimiter byte) (names []string) {
	if len(header) == 0 {
		return nil
	}
	var name []byte
	quoted, blank := false, true
	for i := 0; i < len(header) && len(names) < MaxColumns; i++ {
		switch c := header[i]; {
		case quoted && c == '"' && i+1 < len(header) && header[i+1] == '"':
			name, i = append(name, c), i+1
		case c == '"' && (quoted || blank):
			quoted, blank = !quoted, false
		case c == delimiter && !quoted:
			names, name, blank = append(names, string(bytes.TrimSpace(name))), name[:0], true
		default:
			name, blank = append(name, c), blank && (c == ' ' || c == '\t')
		}
	}
	return append(names, string(bytes.TrimSpace(name)))
}

// SepLine returns the delimiter that a line such as "sep=;" declares, or 0. Spreadsheets that save
// such a file again may quote the line or pad it with delimiters.
func SepLine(line []byte) byte {
	line = bytes.TrimSuffix(line, []byte{'\r'})
	line, quoted := bytes.CutPrefix(line, []byte{'"'})
	if len(line) < 5 || !bytes.EqualFold(line[:4], []byte("sep=")) || !ValidDelimiter(line[4]) {
		return 0
	}
	d, padding := line[4], line[5:]
	if quoted {
		padding = bytes.TrimPrefix(padding, []byte{'"'})
	}
	if len(bytes.Trim(padding, string(d))) > 0 {
		return 0
	}
	return d
}

// ValidDelimiter reports whether c can separate fields: it is ASCII, and not NUL, a quote, a
// newline, a letter or a digit.
func ValidDelimiter(c byte) bool {
	return c > 0 && c < utf8.RuneSelf && c != '"' && c != '\r' && c != '\n' && c-'0' > 9 && (c|0x20)-'a' > 25
}
