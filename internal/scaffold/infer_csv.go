// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
)

// looseFraction matches the numbers .5, 5. and +1.5, which the codec reads but does not write.
var looseFraction = lazyRegexp(
	`^(?:[-+]?\.[0-9]+|[-+]?(?:0|[1-9][0-9]*)\.|\+(?:0|[1-9][0-9]*)\.[0-9]+)(?:[eE][-+]?[0-9]+)?$`)

var dateName = lazyRegexp(`(?i)(?:^|[ _])(?:date|day|datum|fecha)$`)

// addForSQL adds a value of row as the option TRIM reads it. Unlike a copy, a query needs the type of a
// value more than its spelling.
func (c *column) addForSQL(value, row []byte) {
	trimmed := bytes.Trim(value, " \t") // nil, and so null, if the value is all padding
	if len(trimmed) < len(value) && !bytes.Contains(row, slices.Concat([]byte{'"'}, value, []byte{'"'})) {
		value = trimmed
		c.padded++
	}
	if c.isoTimes == c.values && isISOTime(value) {
		c.isoTimes++
	}
	formats, point, certain := len(c.dates), c.point, c.certain
	if !c.notNumber && bytes.IndexByte(value, '.') >= 0 && looseFraction().Match(value) {
		c.add([]byte("0.5")) // any fraction gives the same type
	} else {
		c.add(value)
	}
	c.notSerial = c.notSerial || len(value) > 0 && (len(value) != len("46052") || value[0] < '2' || value[0] > '5')
	// While all values have one type, the first of them and those that narrow it stand for the rest.
	typed := c.numeric() || len(c.dates) > 0 || c.isoTimes == c.values
	narrows := len(c.dates) != formats || c.point != point || c.certain != certain
	if value != nil && (c.values <= probedValues || !typed || narrows) {
		c.spellings.add(value)
	}
}

// refineForSQL adjusts the field that typeField has chosen for a column.
func (c *csvPlan) refineForSQL(f *field, values *column) {
	f.shape.times = values.isoTimes
	if f.isDate() {
		f.castTo = sqlDate
	}
	isText := values.values > 0 && f.shape.notTime && !f.shape.holdsLocalTimes()
	f.spellings = values.spellings
	f.spellings.padded = f.spellings.padded || values.padded > 0
	f.serialDates = !values.notSerial && dateName().MatchString(f.key())
	f.padded = isText && values.padded >= values.values
	c.trim = c.trim || !isText && values.padded > 0
}

// addDialect records how a CSV file is written. c is nil for other formats.
func (t *Table) addDialect(c *csvPlan, o CSVOptions) error {
	if c == nil {
		if o.Encoding != "" && (t.format == JSON || t.format == Text) {
			t.note("--encoding applies only to CSV; if this input is not Unicode, convert it with iconv")
		}
		return nil
	}
	first := cmp.Or(t.program.csv, c)
	if first.header != c.header {
		return errors.New("its header differs in form from that of earlier files; pass --header or --no-header")
	}
	if first.titles != c.titles || first.byPosition != c.byPosition {
		return errors.New("its header differs in form from that of earlier files")
	}
	first.decimalComma = first.decimalComma || c.decimalComma
	first.charset = cmp.Or(first.charset, c.charset)
	first.trim = first.trim || c.trim
	first.least = max(first.least, c.least)
	first.doubtful = first.doubtful && c.doubtful
	if first != c {
		first.emptyRows += c.emptyRows
	}
	t.program.csv = first
	t.addTotals(c)
	t.noteDialect(c, o)
	t.noteMixedEncodings(c, o)
	return nil
}

// noteMixedEncodings adds a note once there is UTF-8 and other text, which no --encoding reads together.
func (t *Table) noteMixedEncodings(c *csvPlan, o CSVOptions) {
	// In a file of another encoding, a few rows can be valid UTF-8 by chance.
	t.hasUTF8 = t.hasUTF8 || c.unicode > 0 && !c.guessedCharset
	t.hasOtherEncoding = t.hasOtherEncoding || c.invalid > 0
	if o.Encoding == "" && t.hasUTF8 && t.hasOtherEncoding {
		t.note("some rows are UTF-8 and others are not, so one kind is skipped; convert them to one encoding")
	}
}

func (t *Table) noteDialect(c *csvPlan, o CSVOptions) {
	if c.decimalComma {
		t.note("a comma in a number is read as the decimal separator")
	}
	if c.trim {
		t.note("spaces around unquoted values are ignored")
	}
	if c.least > 0 {
		t.note("delimiters after the last column are ignored")
	}
	if c.emptyRows > 0 {
		t.note("empty rows, which have only delimiters, are skipped")
	}
	if c.titles > 0 {
		t.note("rows above the table are skipped: %d", c.titles)
	}
	if !c.header && o.Header == nil {
		t.note("the first row looks like data, so the columns are named column_1, column_2 and so on; " +
			"if it is a header, pass --header")
	}
	switch {
	case c.guessedCharset:
		t.note(guessedCharsetNote)
	case c.ignoresUTF8:
		t.note("a file is valid UTF-8, but is read as %s; if its text is garbled, remove --encoding", c.charset.Name)
	}
	if c.quotedEmptyRows > 0 {
		t.note(`empty rows whose fields are all "" count as rows`)
	}
}

// HeaderNote returns a note if the header could be a row of data, and otherwise "". named reports
// whether the script uses a name, which shows that its author expects the header.
func (t *Table) HeaderNote(named func(column string) bool) string {
	isNamed := func(f field) bool { return named(f.columnName()) }
	if t.program.csv == nil || !t.program.csv.doubtful || slices.ContainsFunc(t.program.fields, isNamed) {
		return ""
	}
	return "the first row is read as the header, but resembles the others; if it is data, pass --no-header"
}

// NamesHint names the flag that could correct the names of the columns. It is empty if they are certain.
func (t *Table) NamesHint() string {
	switch c := t.program.csv; {
	case c == nil:
	case !c.header:
		return "if the first row is a header, pass --header"
	case c.guessedCharset:
		return "if the names are garbled, pass --encoding"
	case c.doubtful:
		return "if the first row is data, pass --no-header"
	}
	return ""
}
