// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/codec/charset"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// csvPlan is what a program needs to decode a CSV file.
type csvPlan struct {
	table
	columns []column
	// byPosition reports that the columns have no unique names.
	byPosition, decimalComma bool
	rows, longest            int
	// The number of rows that are UTF-8 beyond ASCII, and of those that are not UTF-8.
	unicode, invalid int
	// trim adds the option TRIM.
	forSQL, trim bool
	// charset is nil for UTF-8. guessedCharset reports that the user has not named it.
	charset        *charset.Charset
	guessedCharset bool
	// namedDelimiter reports that the user has named the delimiter, so the codec must not detect it.
	namedDelimiter bool
	// ignoresUTF8 reports that the user has named another encoding for a file that is valid UTF-8.
	ignoresUTF8 bool
	// emptyRows counts the rows of only delimiters, and quotedEmptyRows those that also have "". Like
	// totals, they are set only if forSQL is.
	emptyRows, quotedEmptyRows int
	totals                     totals
	// keys has the key of each column, or "" if it is left out.
	keys []string
}

// planCSV plans a program that copies the rows of a table.
func (s *sample) planCSV(head []byte, r io.Reader, p *program) error {
	dialect := p.dialect()
	c := &csvPlan{forSQL: p.forSQL, charset: dialect.Charset(), namedDelimiter: p.Delimiter != ""}
	var convert *charset.Charset
	if c.charset != nil && !c.charset.Wide() && !bytes.HasPrefix(head, []byte("\ufeff")) {
		convert = c.charset
		head = convert.Decode(nil, head)
	}
	c.table = findTable(head, p.CSVOptions)
	if c.width > maxFields {
		return fmt.Errorf("the table has %d columns; init handles at most %d", c.width, maxFields)
	}
	c.columns = make([]column, c.width)
	dialect.Delimiter = c.delimiter
	dialect.Header = c.header
	dialect.SkipRows = c.titles
	dialect.Trim = c.paddedQuotes
	dialect.KeepEmpty = c.forSQL
	var fields cells
	layout, err := s.scan(r, dialect.Kind(), p.SampleBytes, func(r textstream.Record) {
		c.longest = max(c.longest, len(r.Text))
		row := c.decode(r.Text, convert)
		var ok bool
		fields, ok = c.split(fields, row)
		if c.least > 0 && len(fields) >= c.least && fields.used() <= c.width {
			fields = fields.resize(c.width)
		}
		switch {
		case r.TooLong:
			s.reject(r.Line, fmt.Sprintf("the row exceeds %d MiB", descriptor.MaxLineBytes.Max>>20))
		case !ok:
			s.reject(r.Line, "a quote is not closed, or text follows a closing quote")
		case c.forSQL && c.isEmptyRow(row):
			c.emptyRows++
		case len(fields) != c.width:
			s.reject(r.Line, fmt.Sprintf("the row has %d fields instead of %d", len(fields), c.width))
		default:
			c.add(row, fields)
		}
	})
	onlyHeader := c.rows+s.malformed == 0 && err == nil && layout != nil
	if onlyHeader && !p.forSQL {
		return errors.New("the input has a header but no rows")
	}
	if err := s.finish(c.rows, "CSV row", err); err != nil && !onlyHeader {
		return err
	}
	c.trim = c.paddedQuotes
	c.guessedCharset = p.Encoding == "" && (c.invalid > c.unicode || !utf8.Valid(layout)) &&
		!bytes.HasPrefix(layout, []byte("\ufeff"))
	if c.guessedCharset {
		c.charset = charset.Windows1252
		dialect.SetCharset(c.charset)
	}
	names := dialect.ParseLayout(layout).Names
	if c.header && len(names) != c.width {
		return errors.New("the header is malformed")
	}
	if !utf8.ValidString(strings.Join(names, "")) {
		return fmt.Errorf("the header is not valid %s; name its encoding with --encoding", cmp.Or(p.Encoding, "UTF-8"))
	}
	c.ignoresUTF8 = convert != nil && c.unicode > 0 && c.invalid == 0
	s.noteTable(c)
	p.longRecords = exceedsDefault(c.longest)
	s.csvFields(c, names, p)
	return nil
}

// decode counts how a row is encoded and returns it as UTF-8. from is nil if the encoding is unknown.
func (c *csvPlan) decode(row []byte, from *charset.Charset) []byte {
	if !utf8.Valid(row) {
		c.invalid++
		from = cmp.Or(from, charset.Windows1252)
	} else if slices.ContainsFunc(row, func(b byte) bool { return b >= utf8.RuneSelf }) {
		c.unicode++
	}
	if from == nil {
		return row
	}
	return from.Decode(nil, row)
}

// isEmptyRow reports whether a row is what a spreadsheet writes for cleared cells.
func (c *csvPlan) isEmptyRow(row []byte) bool {
	hasText := slices.ContainsFunc(row, func(b byte) bool { return b != c.delimiter && b != ' ' && b != '\t' })
	return !hasText && bytes.IndexByte(row, c.delimiter) >= 0
}

func (c *csvPlan) add(row []byte, fields cells) {
	c.rows++
	if c.forSQL {
		c.totals.add(fields)
		if row[0] == '"' && c.width > 1 && fields.filled() == 0 {
			c.quotedEmptyRows++
		}
	}
	for i, value := range fields {
		column := &c.columns[i]
		if c.forSQL {
			column.addForSQL(value, row)
			continue
		}
		column.cleaning.add(column, value, row)
		column.add(value)
	}
}

const guessedCharsetNote = "the input is not UTF-8, so it is read as Windows-1252; " +
	"if its text is garbled, pass --encoding with a name such as " + charset.Examples

func (s *sample) noteTable(c *csvPlan) {
	if c.titles > 0 {
		s.note("rows above the table: %d; the program skips them with SKIP ROWS", c.titles)
	}
	if !c.header {
		s.note("the first row looks like data, so the columns are numbered; if it is a header, add 1 to SKIP ROWS")
	}
	if c.guessedCharset {
		s.note(guessedCharsetNote)
	} else if c.invalid > 0 && c.charset == nil {
		s.note("rows that are not UTF-8: %d; the program skips them with a warning", c.invalid)
	}
	if s.partial {
		s.note("only the first %d records were examined, so a later one with other types is skipped with a warning; "+
			"use --all to examine everything", c.rows)
	}
}

// csvFields sets the fields of p and chooses how they are decoded.
func (s *sample) csvFields(c *csvPlan, names []string, p *program) {
	named := map[string]bool{}
	separators := map[byte]int{}
	for i, column := range c.columns {
		if column.numeric() && column.certain {
			separators[column.point]++
		}
		if c.header && (named[names[i]] || names[i] == "" && column.values > 0) {
			c.byPosition = true
		} else if c.header && names[i] != "" {
			named[names[i]] = true
		}
	}
	if c.byPosition {
		s.note("some columns have no name or the same name, so the program skips the header and reads by position")
	}
	c.byPosition = c.byPosition || len(named) == 0
	c.decimalComma = separators[','] > 0 && separators[','] >= separators['.']
	if c.forSQL && c.delimiter != ';' {
		c.decimalComma = false // "1,2" may be a list, and nobody reviews the codec of a query
	}
	keys := map[string]bool{}
	c.keys = make([]string, c.width)
	var columns []*column
	for i := range c.columns {
		key := ""
		if c.header {
			if key = names[i]; key == "" && !c.byPosition {
				continue
			}
		}
		for n := i + 1; key == "" || keys[key]; n++ {
			key = cmp.Or(key, "column") + "_" + strconv.Itoa(n)
		}
		c.keys[i] = key
		keys[key], columns = true, append(columns, &c.columns[i])
		p.fields = append(p.fields, field{path: child(jsonpath.Path{}, key)})
	}
	assignNames(p.fields)
	inline := !p.forSQL && !c.byPosition && c.titles == 0 && !c.decimalComma && c.charset == nil &&
		!c.trim && c.least == 0 &&
		strings.Contains(framing.Delimiters, string(c.delimiter)) &&
		!slices.ContainsFunc(p.fields, func(f field) bool { return framing.FoldName(f.key()) != f.name }) &&
		!slices.ContainsFunc(columns, func(c *column) bool {
			format, other := c.date()
			return format != "" && other == "" && !strings.HasPrefix(format, isoDay)
		})
	if p.decode = "CSV"; !inline {
		p.csv = c
	}
	// A separator is certain for the whole file once one number proves it.
	point := byte('.')
	if c.decimalComma {
		point = ','
	}
	certain := separators[point] > 0 || c.delimiter != ';' && !c.decimalComma
	for i, column := range columns {
		if p.forSQL && column.numbers.fractions {
			column.numbers.notF64 = false // a query needs a number more than its last digits
		}
		s.typeField(&p.fields[i], column, point, certain, inline)
		if c.forSQL {
			c.refineForSQL(&p.fields[i], column)
		}
	}
	s.noteCleaning(p.fields, columns)
	s.noteChanges(p.fields)
}

// typeField sets a field's type to one that preserves every value of its column. Ambiguous values
// stay strings. So do ISO times without an offset, if nothing else needs a codec.
func (s *sample) typeField(f *field, c *column, point byte, certain, inline bool) {
	f.shape, f.optional = &shape{}, c.nulls > 0 || c.quotedEmpty
	switch format, other := c.date(); {
	case c.values == 0:
	case !c.notBool:
		f.shape.booleans = c.values
		return
	case c.numeric() && (c.point == 0 || c.point == point && certain):
		*f.shape = c.numbers
		f.shape.numbers = c.values
		return
	case c.numeric() && c.certain:
		s.note("%s stays a STRING, because its decimal separator differs from that of other columns", f.name)
	case c.numeric():
		s.note("%s stays a STRING, because its %q may separate decimals or thousands; for decimals, "+
			"make it F64 in a wire schema with DECIMAL '%c'", f.name, c.point, c.point)
	case !c.notRFC3339:
		f.shape.strings, f.shape.zoned = c.values, c.numbers.zoned
		return
	case other != "":
		s.note("%s stays a STRING, because day and month could be in either order; to get a DATETIME, "+
			"use a codec with ENCODE %[1]s AS FORMAT '%s' or '%s'", f.name, format, other)
	case format != "" && format != isoDay && inline:
		s.note("%s stays a STRING; to get a DATETIME, use a codec with ENCODE %[1]s AS FORMAT '%s'", f.name, format)
	case format != "":
		f.shape.strings, f.format = c.values, format
		if !f.isDate() && !strings.Contains(format, "%z") {
			s.note("%s is read as UTC; for local times, add TIME ZONE 'Europe/Berlin' or the like after its FORMAT", f.name)
		}
		return
	case 2*c.numberLike > min(c.values, probedValues):
		s.note("%s stays a STRING, because not all of its values are plain numbers that fit 64 bits; "+
			"look for thousands separators, spaces, units or a row of totals", f.name)
	}
	f.shape.strings, f.shape.notTime, f.optional = c.values, true, c.nulls > 0
}

// options returns the clauses of the wire schema that follow its name.
func (c *csvPlan) options() string {
	text, skip := "MODE LOOSE HEADER", c.titles
	if c.byPosition {
		if text = "MODE STRICT"; c.header {
			skip += c.blanks + 1
		}
	}
	if c.delimiter == '\t' {
		text += ` DELIMITER '\t'`
	} else if c.delimiter != ',' || c.namedDelimiter || c.byPosition || c.decimalComma {
		text += " DELIMITER " + quote(string(c.delimiter))
	}
	if skip > 0 {
		text += " SKIP ROWS " + strconv.Itoa(skip)
	}
	if c.decimalComma {
		text += " DECIMAL ','"
	}
	if c.charset != nil {
		text += " ENCODING " + quote(c.charset.Name)
	}
	if c.trim {
		text += " TRIM"
	}
	if c.emptyRows > 0 {
		text += " IGNORE EMPTY ROWS"
	}
	if c.least > 0 {
		text += " TRAILING DELIMITERS"
	}
	return text
}

// wireField declares a field of the CSV wire schema.
func (c *csvPlan) wireField(f field) string {
	wire, _ := f.shape.fieldTypes()
	if c.byPosition || f.key() == f.name {
		return fieldName(f.name) + " " + wire.String()
	}
	return fieldName(f.name) + " " + wire.String() + " COLUMN " + quote(f.key())
}
