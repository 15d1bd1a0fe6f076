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

	"github.com/nervix-go/nervix/host/codec/csvcodec"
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
	byPosition, decimalComma, windows1252 bool
	rows, longest                         int
	// The number of rows that are UTF-8 beyond ASCII, and of those that are not UTF-8.
	unicode, invalid int
	// trim adds the option TRIM. It is set only if forSQL is.
	forSQL, trim bool
}

// planCSV plans a program that copies the rows of a table.
func (s *sample) planCSV(head []byte, r io.Reader, p *program) error {
	c := &csvPlan{table: findTable(head), forSQL: p.forSQL}
	if c.width > maxFields {
		return fmt.Errorf("the table has %d columns; init handles at most %d", c.width, maxFields)
	}
	c.columns = make([]column, c.width)
	dialect := framing.CSV{Delimiter: c.delimiter, Header: c.header, SkipRows: c.titles}
	var fields [][]byte
	layout, err := s.scan(r, dialect.Kind(), p.SampleBytes, func(r textstream.Record) {
		var ok bool
		switch fields, ok = csvcodec.Split(fields[:0], r.Text, c.delimiter); {
		case r.TooLong:
			s.reject(r.Line, fmt.Sprintf("the row exceeds %d MiB", descriptor.MaxLineBytes.Max>>20))
		case !ok:
			s.reject(r.Line, "a quote is not closed, or text follows a closing quote")
		case len(fields) != c.width:
			s.reject(r.Line, fmt.Sprintf("the row has %d fields instead of %d", len(fields), c.width))
		default:
			c.add(r.Text, fields)
		}
	})
	onlyHeader := c.rows+s.malformed == 0 && err == nil && layout != nil
	if onlyHeader && !p.forSQL {
		return errors.New("the input has a header but no rows")
	}
	if err := s.finish(c.rows, "CSV row", err); err != nil && !onlyHeader {
		return err
	}
	c.windows1252 = (c.invalid > c.unicode || !utf8.Valid(layout)) && !bytes.HasPrefix(layout, []byte("\ufeff"))
	dialect.Windows1252 = c.windows1252
	names := dialect.ParseLayout(layout).Names
	if c.header && len(names) != c.width || !utf8.ValidString(strings.Join(names, "")) {
		return errors.New("the header is malformed")
	}
	s.noteTable(c)
	p.longRecords = exceedsDefault(c.longest)
	s.csvFields(c, names, p)
	return nil
}

func (c *csvPlan) add(row []byte, fields [][]byte) {
	c.rows, c.longest = c.rows+1, max(c.longest, len(row))
	if !utf8.Valid(row) {
		c.invalid++
	} else if slices.ContainsFunc(row, func(b byte) bool { return b >= utf8.RuneSelf }) {
		c.unicode++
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

func (s *sample) noteTable(c *csvPlan) {
	if c.titles > 0 {
		s.note("rows above the table: %d; the program skips them with SKIP ROWS", c.titles)
	}
	if !c.header {
		s.note("the first row looks like data, so the columns are numbered; if it is a header, add 1 to SKIP ROWS")
	}
	if c.windows1252 {
		s.note("the input is not UTF-8, so it is read as Windows-1252; convert any other encoding with iconv")
	} else if c.invalid > 0 {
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
		keys[key], columns = true, append(columns, &c.columns[i])
		p.fields = append(p.fields, field{path: child(jsonpath.Path{}, key)})
	}
	assignNames(p.fields)
	inline := !p.forSQL && !c.byPosition && c.titles == 0 && !c.decimalComma && !c.windows1252 &&
		strings.Contains(framing.Delimiters, string(c.delimiter)) &&
		!slices.ContainsFunc(p.fields, func(f field) bool { return framing.FoldName(f.key()) != f.name }) &&
		!slices.ContainsFunc(columns, func(c *column) bool {
			format, other := c.date()
			return format != "" && other == "" && !strings.HasPrefix(format, "%Y-%m-%d")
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
// stay strings. So do ISO dates if nothing else needs a codec.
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
	case format != "" && inline:
		s.note("%s stays a STRING; to get a DATETIME, use a codec with ENCODE %[1]s AS FORMAT '%s'", f.name, format)
	case format != "":
		if f.shape.strings, f.format = c.values, format; !strings.Contains(format, "%z") {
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
	} else if c.delimiter != ',' || c.byPosition || c.decimalComma {
		text += " DELIMITER " + quote(string(c.delimiter))
	}
	if skip > 0 {
		text += " SKIP ROWS " + strconv.Itoa(skip)
	}
	if c.decimalComma {
		text += " DECIMAL ','"
	}
	if c.windows1252 {
		text += " ENCODING 'windows-1252'"
	}
	if c.trim {
		text += " TRIM"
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
