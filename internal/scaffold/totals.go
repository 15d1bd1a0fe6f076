// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/plugins/textstream"
)

const (
	// maxLabelBytes bounds the label of a row of totals.
	maxLabelBytes = 60
	// maxLabels bounds the labels that a note lists.
	maxLabels = 50
	// endBytes is how much of the end of a file is examined if the sample stops before it.
	endBytes = 16 << 10
)

var totalWords = strings.Fields("total totals totale totales totalt totaal subtotal sub-total sum summe gesamt " +
	"gesamtsumme zwischensumme insgesamt gesamtergebnis somme suma summa razem celkem toplam итого всего " +
	"合計 合计 総計 總計 总计 小計 小计 합계")

// isTotalLabel reports whether a cell is a label such as "Sum:", "East Total" or "Total (EUR)".
func isTotalLabel(cell []byte) bool {
	label, _, _ := strings.Cut(strings.ToLower(string(cell)), "(")
	label = strings.Trim(label, " :")
	return slices.Contains(totalWords, label) || strings.HasSuffix(label, " total") ||
		label == "total general" || label == "total général" || label == "total geral"
}

// totals finds the rows of a CSV file that sum up others: by their label, or by the sum in the last row.
type totals struct {
	// labels has the labels by column. "" stands for an empty field.
	labels map[int][]string
	rows   int
	last   cells
	// sums has the sum of each column above the last row, in thousandths, and gaps its empty fields.
	sums []int64
	gaps []int
}

// add takes the next row. It keeps the fields, but not the slice.
func (t *totals) add(row cells) {
	if t.sums == nil {
		t.sums = make([]int64, len(row))
		t.gaps = make([]int, len(row))
	}
	// Long tables come from programs, and are only searched for a label at their end.
	t.rows++
	if t.rows <= 10*tableRows {
		t.findLabel(row)
		for i, cell := range t.last {
			amount, _ := thousandths(cell)
			t.sums[i] += amount
			if len(cell) == 0 {
				t.gaps[i]++
			}
		}
	}
	t.last = append(t.last[:0], row...)
}

// findLabel records a row whose first value is a word such as Total, if it also has a number.
func (t *totals) findLabel(row cells) {
	i := slices.IndexFunc(row, func(cell []byte) bool { return len(cell) > 0 })
	if i < 0 || len(row[i]) > maxLabelBytes || row[i][0]-'0' <= 9 || !isTotalLabel(row[i]) {
		return
	}
	if slices.ContainsFunc(row, func(cell []byte) bool { return kindOf(cell) == numberCell }) {
		t.addLabel(i, row[i])
	}
}

func (t *totals) addLabel(column int, cell []byte) {
	label := string(bytes.Trim(cell, " "))
	if t.labels == nil {
		t.labels = map[int][]string{}
	}
	known := t.labels[column]
	if len(known) < maxLabels && !slices.Contains(known, label) && utf8.ValidString(label) && plain.Line(label) == label {
		t.labels[column] = append(known, label)
	}
}

// finish examines the last row. Small sums such as 1 + 2 = 3 occur by chance, so the row must also lack
// a value that all others have, or sum up at least three rows to a larger amount.
func (t *totals) finish() {
	t.findLabel(t.last)
	var sum int64
	gap := -1
	for i, cell := range t.last {
		if amount, ok := thousandths(cell); ok && amount == t.sums[i] {
			sum = max(sum, amount, -amount)
		}
		if len(cell) == 0 && t.gaps[i] == 0 && gap < 0 {
			gap = i
		}
	}
	switch {
	case len(t.labels) > 0, sum == 0, t.rows < 3:
	case gap >= 0:
		t.addLabel(gap, nil)
	case t.rows > 3 && sum > 20_000 && kindOf(t.last[0]) == textCell && len(t.last[0]) <= maxLabelBytes:
		t.addLabel(0, t.last[0])
	}
}

// thousandths reads an amount in any notation. A separator before the last one or two digits is the
// decimal one.
func thousandths(cell []byte) (amount int64, ok bool) {
	decimals := -1
	for _, b := range cell {
		switch {
		case b-'0' <= 9:
			amount = 10*amount + int64(b-'0')
			ok = true
			if decimals >= 0 {
				decimals++
			}
		case b == '.' || b == ',':
			decimals = 0
		case (b|0x20)-'a' < 26:
			return 0, false
		}
	}
	if bytes.ContainsAny(cell, "-(") {
		amount = -amount
	}
	switch decimals {
	case 1:
		return 100 * amount, ok
	case 2:
		return 10 * amount, ok
	}
	return 1000 * amount, ok
}

// examineEnd looks for empty rows and totals at the end of a file, unless that must be decoded from its
// start. It ignores errors, which the run reports.
func (c *csvPlan) examineEnd(file *os.File) {
	buffer := make([]byte, endBytes)
	n, _ := file.ReadAt(buffer, 0)
	format, _ := textstream.Detect(buffer[:n])
	info, err := file.Stat()
	if err != nil || format != textstream.UTF8 || c.charset.Wide() {
		return
	}
	n, _ = file.ReadAt(buffer, max(0, info.Size()-endBytes))
	_, lines, _ := bytes.Cut(buffer[:n], []byte{'\n'})
	for line := range bytes.Lines(lines) {
		line = c.decode(bytes.TrimRight(line, "\r\n"), c.charset)
		row, ok := c.split(nil, line)
		if c.isEmptyRow(line) {
			c.emptyRows++
		} else if ok && c.fits(row) {
			c.totals.findLabel(row)
		}
	}
}

// addTotals adds the rows of totals of one file.
func (t *Table) addTotals(c *csvPlan) {
	c.totals.finish()
	if t.totals == nil {
		t.totals = map[string][]string{}
	}
	for column, labels := range c.totals.labels {
		key := c.keys[column]
		t.totals[key] = append(t.totals[key], labels...)
	}
}

// noteTotals notes the condition that excludes the rows of totals. They are not skipped, because Total
// can also be the name of a customer.
func (t *Table) noteTotals() {
	var conditions []string
	for _, f := range t.program.fields {
		name := print.SQLName(f.columnName())
		for _, label := range slices.Compact(slices.Sorted(slices.Values(t.totals[f.key()]))) {
			switch isText := f.columnType() == "STRING"; {
			case label == "" && isText:
				conditions = append(conditions, name+" <> ''")
			case label == "":
				conditions = append(conditions, name+" IS NOT NULL")
			case isText:
				conditions = append(conditions, "trim("+name+") IS DISTINCT FROM "+sqlString(label))
			}
		}
	}
	if len(conditions) > 0 {
		t.note("what looks like a row of totals is read as data; leave it out with WHERE %s",
			strings.Join(conditions, " AND "))
	}
}

func sqlString(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }
