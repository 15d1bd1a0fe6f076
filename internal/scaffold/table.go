// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/codec/csvcodec"
	"github.com/nervix-go/nervix/host/codec/framing"
)

const (
	// tableRows is the number of rows that determine the structure of a table.
	tableRows = 1000
	// maxTitleRows is the most rows that are searched for the header.
	maxTitleRows = 50
)

// table is the structure of a CSV file.
type table struct {
	delimiter byte
	width     int // fields per row
	titles    int // rows before the header, or before the data if there is none
	blanks    int // rows before it if all of them are blank; titles is 0 then
	header    bool
	// doubtful reports that nothing distinguishes the header from a row of data.
	doubtful bool
	// paddedQuotes reports spaces between a delimiter and a quote.
	paddedQuotes bool
	// least is positive if rows differ in their trailing delimiters. It is the width without those.
	least int
	// convincing reports that the input is CSV even if its name does not say so.
	convincing bool
}

// cells is the fields of a row. It is nil for a blank row and empty for a malformed one.
type cells [][]byte

func (c cells) filled() (n int) {
	for _, cell := range c {
		if len(bytes.TrimSpace(cell)) > 0 {
			n++
		}
	}
	return n
}

var (
	valueCell = lazyRegexp(`(?i)^\s*(?:[-+]?[0-9][0-9.,:/ TZ+-]*|true|false)\s*$`)
	yearCell  = lazyRegexp(`^(?:19|20)[0-9][0-9]$`)
	logCell   = lazyRegexp(`[0-9]:[0-9]|=|^.{65}`)
	commaCell = lazyRegexp(`^-?[0-9]+,[0-9]+$`)
)

// names reports whether the cells could be column names. Years are common as such.
func (c cells) names() bool {
	return !slices.ContainsFunc(c, func(cell []byte) bool { return valueCell().Match(cell) && !yearCell().Match(cell) })
}

// findTable returns the structure of a file that starts with head.
func findTable(head []byte, o CSVOptions) table {
	t, rows := findDelimiter(head, cmp.Or(o.Delimiter, ";\t|,"))
	t.findBounds(rows)
	if o.Delimiter != "" { // findBounds chooses its own for a single column
		t.delimiter = o.Delimiter[0]
	}
	switch {
	case o.Header == nil:
		t.reviewHeader(rows)
	case *o.Header:
		t.header = true
	case t.header:
		t.header = false
		t.startAt(rows, max(0, slices.IndexFunc(rows, t.fits)))
	}
	return t
}

func (t *table) fits(row cells) bool { return len(row) == t.width }

// findDelimiter chooses the delimiter under which most rows have the same number of fields. The comma
// loses a tie, because decimal commas make the rows of other files look regular too.
func findDelimiter(head []byte, candidates string) (best table, rows []cells) {
	regular := 0
	for i, d := range []byte(candidates) {
		t := table{delimiter: d}
		found := t.splitRows(head)
		t.alignTrailing(found)
		if width, n := usualWidth(found); n > regular || rows == nil && i == len(candidates)-1 {
			t.width = width
			best, rows, regular = t, found, n
		}
	}
	return best, rows
}

// findBounds decides how wide the table is and where it starts.
func (t *table) findBounds(rows []cells) {
	_, regular := usualWidth(rows)
	content := slices.DeleteFunc(slices.Clone(rows), func(c cells) bool { return c == nil })
	if len(content) == 0 {
		*t = table{delimiter: ',', width: 1, header: true}
		return
	}
	numbers := len(content[0]) == 1 && t.width == 2 && t.delimiter == ',' &&
		!slices.ContainsFunc(content[1:], func(c cells) bool {
			return len(c) != 1 && !commaCell().Match(bytes.Join(c, []byte{','}))
		})
	if numbers {
		*t = table{delimiter: ';', width: 1, header: content[0].names()}
		return
	}
	t.findHeader(rows)
	if 2*regular < len(content)-t.titles || regular == 0 {
		// Most rows are irregular, so the first one decides.
		t.width = max(1, len(content[0]))
		t.header = content[0].names()
		t.startAt(rows, slices.IndexFunc(rows, func(c cells) bool { return c != nil }))
		return
	}
	t.convincing = t.header && regular > 1 && 10*(regular+t.titles) >= 9*len(content) &&
		!slices.ContainsFunc(rows[t.titles+t.blanks], logCell().Match)
}

// split returns the fields of a row, reusing the memory of fields.
func (t *table) split(fields cells, row []byte) (_ cells, ok bool) {
	fields, padded := csvcodec.SplitPadded(fields[:0], row, t.delimiter)
	if padded {
		t.paddedQuotes = true
		return fields, true
	}
	return csvcodec.Split(fields[:0], row, t.delimiter)
}

// splitRows returns the first rows. A "sep=" line changes t.delimiter.
func (t *table) splitRows(head []byte) (rows []cells) {
	dialect := framing.CSV{Delimiter: t.delimiter, Trim: true}
	split := framing.Splitter{Kind: dialect.Kind(), Limit: headBytes}
	for len(rows) < tableRows {
		size, r := split.Next(head, framing.Ended)
		if head = head[size:]; size == 0 {
			break
		} else if r == nil {
			continue
		}
		if rows == nil {
			t.delimiter = dialect.ParseLayout(split.Layout()).Delimiter
		}
		switch row, ok := t.split(nil, r.Text); {
		case r.Blank:
			rows = append(rows, nil)
		case ok:
			rows = append(rows, row)
		default:
			rows = append(rows, cells{})
		}
	}
	return rows
}

// usualWidth returns the most frequent number of fields above 1, and the number of such rows. Of
// equally frequent ones it takes that which reached this count first.
func usualWidth(rows []cells) (width, count int) {
	counts := map[int]int{}
	for _, row := range rows {
		if counts[len(row)]++; len(row) > 1 && counts[len(row)] > count {
			width, count = len(row), counts[len(row)]
		}
	}
	return width, count
}

// findHeader sets titles and header. Spreadsheets pad title rows with delimiters, so these can have
// the width of the table, but leave most of it empty.
func (t *table) findHeader(rows []cells) {
	used := 0
	for _, row := range rows {
		if len(row) == t.width {
			used = max(used, row.filled())
		}
	}
	rows = rows[:min(len(rows), maxTitleRows)]
	first := slices.IndexFunc(rows, func(row cells) bool {
		// A data frame's index column has no name.
		return len(row) == t.width && len(row) > 0 && (2*row.filled() > used || len(row[0]) == 0 && row.filled() == used-1)
	})
	if first < 0 {
		return
	}
	t.titles, t.header = first, rows[first].names() || t.compare(rows, first).isHeader()
	// A title such as "Created;2026-01-31" can fill a narrow table. Then a full row of names follows.
	for i := first + 1; !t.header && i < min(first+10, len(rows)); i++ {
		hasNull := slices.ContainsFunc(rows[i], func(cell []byte) bool { return slices.Contains(nullMarkers, string(cell)) })
		if hasNull && rows[i-1].filled() > 0 { // as in "Ann,n/a", which is data
			continue
		}
		if row := rows[i]; len(row) == t.width && row.filled() == used && row.names() &&
			(rows[i-1] == nil || rows[i-1].filled() < used) {
			t.titles, t.header = i, true
		}
	}
	if !t.header { // a sparse first row is data
		t.titles = slices.IndexFunc(rows, func(row cells) bool { return len(row) == t.width })
	}
	t.startAt(rows, t.titles)
}

// startAt makes rows[first] the header, or the first row of data if there is none.
func (t *table) startAt(rows []cells, first int) {
	t.titles, t.blanks = first, 0
	if !slices.ContainsFunc(rows[:first], func(row cells) bool { return row != nil }) {
		t.titles, t.blanks = 0, first
	}
}

// used returns the number of fields up to the last that is not empty.
func (c cells) used() int {
	n := len(c)
	for n > 0 && (c[n-1] == nil || len(c[n-1]) > 0 && len(bytes.Trim(c[n-1], " \t")) == 0) {
		n--
	}
	return n
}

// resize adds or removes empty fields at the end.
func (c cells) resize(width int) cells {
	for len(c) < width {
		c = append(c, nil)
	}
	return c[:width]
}

// alignTrailing sets t.least if rows differ from the header only by delimiters at their end, and then
// gives them its width.
func (t *table) alignTrailing(rows []cells) {
	for i, header := range rows[:min(len(rows), maxTitleRows)] {
		least := header.used()
		fits := func(row cells) bool { return len(row) >= least && row.used() <= least }
		body := slices.DeleteFunc(slices.Clone(rows[i+1:]), func(row cells) bool { return len(row) == 0 })
		fitting := slices.DeleteFunc(slices.Clone(body), func(row cells) bool { return !fits(row) })
		if least == 0 || 2*len(fitting) <= len(body) || !fits(body[0]) || least == 1 && len(fitting) < len(body) {
			continue // a title is narrower than the rows below it
		}
		if !hasStrayDelimiters(header, fitting) {
			return
		}
		t.least = least
		for j := i + 1; j < len(rows); j++ {
			if fits(rows[j]) {
				rows[j] = rows[j].resize(len(header))
			}
		}
		return
	}
}

// hasStrayDelimiters reports whether rows of another width than the header are safe to read. In
// "1,Doe, Jo," the extra field may instead come from a value that lacks its quotes. So if such rows are
// the exception, the others must fill the last column and agree with them on where the numbers are.
func hasStrayDelimiters(header cells, rows []cells) bool {
	var regular, stray []cells
	for _, row := range rows {
		if len(row) == len(header) {
			regular = append(regular, row)
		} else {
			stray = append(stray, row)
		}
	}
	if len(stray) > len(regular) {
		return true
	}
	least := header.used()
	lastIsOptional := slices.ContainsFunc(regular, func(row cells) bool { return row.used() < least })
	mayBeShifted := func(row cells) bool {
		for i, cell := range row[:least] {
			if kindOf(cell) == textCell && kindOf(regular[0][i]) > textCell {
				return true
			}
		}
		return lastIsOptional && len(row) > len(header) && row.used() == least
	}
	return len(stray) > 0 && !slices.ContainsFunc(stray, mayBeShifted)
}
