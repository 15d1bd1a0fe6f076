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
	// maxSummedRows bounds the tables whose columns are summed.
	maxSummedRows = 10 * tableRows
	// footerRows is how many rows at the end are compared with the sums.
	footerRows = 5
	// endBytes is how much of the end of a file is examined if the sample stops before it.
	endBytes = 16 << 10
)

var totalWords = strings.Fields("total totals totale totales totalt totaal subtotal sub-total sum summe gesamt " +
	"gesamtsumme zwischensumme insgesamt gesamtergebnis somme suma summa razem celkem toplam итого всего " +
	"合計 合计 総計 總計 总计 小計 小计 합계")

var averageWords = strings.Fields("average avg mean median durchschnitt mittelwert moyenne promedio")

// normalizeLabel returns a label in lower case, without a colon or a remark in parentheses.
func normalizeLabel(cell []byte) string {
	label, _, _ := strings.Cut(strings.ToLower(string(cell)), "(")
	return strings.Trim(label, " :")
}

// mentionsTotal reports whether a cell has a word such as Total, as in "Total sales" or "Sum of March".
func mentionsTotal(cell []byte) bool {
	isTotal := func(word string) bool { return slices.Contains(totalWords, word) }
	return len(cell) <= maxLabelBytes && slices.ContainsFunc(strings.Fields(normalizeLabel(cell)), isTotal)
}

// isTotalLabel reports whether a cell is a label such as "Sum:", "East Total" or "Total (EUR)".
func isTotalLabel(cell []byte) bool {
	label := normalizeLabel(cell)
	return slices.Contains(totalWords, label) || strings.HasSuffix(label, " total") ||
		label == "total general" || label == "total général" || label == "total geral"
}

// totals finds the rows of a CSV file that sum up others: by their label, or by their sums.
type totals struct {
	// labels has the labels by column. "" stands for an empty field.
	labels map[int][]string
	rows   int
	// tail has the last rows, at most footerRows of them.
	tail []cells
	// sums has the sum of each column above the tail, in thousandths, and gaps its empty fields.
	sums []int64
	gaps []int
	// partial reports that sums and gaps leave out some rows.
	partial bool
}

// add takes the next row. It keeps the fields, but not the slice.
func (t *totals) add(row cells) {
	if t.sums == nil {
		t.sums = make([]int64, len(row))
		t.gaps = make([]int, len(row))
	}
	// To save time, only the start and the end of a long table are examined.
	t.rows++
	short := t.rows <= maxSummedRows
	t.partial = t.partial || !short
	if short {
		t.findLabel(row)
	}
	var spare cells
	if len(t.tail) == footerRows {
		spare = t.tail[0]
		t.tail = slices.Delete(t.tail, 0, 1)
		if short {
			t.addToSums(spare)
		}
	}
	t.tail = append(t.tail, append(spare[:0], row...))
}

func (t *totals) addToSums(row cells) {
	for i, cell := range row {
		amount, _ := thousandths(cell)
		t.sums[i] += amount
		if len(cell) == 0 {
			t.gaps[i]++
		}
	}
}

// findLabel records a row whose first value is a word such as Total, if it also has a number.
func (t *totals) findLabel(row cells) {
	i := slices.IndexFunc(row, func(cell []byte) bool { return len(cell) > 0 })
	if i < 0 || len(row[i]) > maxLabelBytes || row[i][0]-'0' <= 9 || !isTotalLabel(row[i]) {
		return
	}
	if row.hasNumber() {
		t.addLabel(i, row[i])
	}
}

func (c cells) hasNumber() bool {
	return slices.ContainsFunc(c, func(cell []byte) bool { return kindOf(cell) == numberCell })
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

// finish examines the last rows. Totals may be followed by an average, or by a footer without numbers.
func (t *totals) finish() {
	for _, row := range t.tail {
		t.findLabel(row)
	}
	isAverage := func(row cells) bool { return slices.Contains(averageWords, normalizeLabel(row[0])) }
	isData := func(row cells) bool { return row.hasNumber() && !isAverage(row) }
	for i, row := range t.tail {
		above := t.rows - len(t.tail) + i
		switch {
		case len(t.labels) > 0 && isAverage(row):
			t.addLabel(0, row[0])
		case above >= 2 && !slices.ContainsFunc(t.tail[i+1:], isData):
			t.findSum(row, above)
		}
		t.addToSums(row)
	}
}

// findSum records a row that has the sum of the rows above it in some column. Small sums such as
// 1 + 2 = 3 occur by chance. So the row must also mention a total, lack a value that all others have,
// or sum up at least three rows to a larger amount. If the sums are partial, an amount that reaches one
// of them takes the place of the exact sum, and the last reason does not suffice.
func (t *totals) findSum(row cells, above int) {
	var sum int64
	gap := -1
	for i, cell := range row {
		amount, ok := thousandths(cell)
		exceeds := t.partial && t.sums[i] != 0 && amount/t.sums[i] >= 1
		if ok && (amount == t.sums[i] || exceeds) {
			sum = max(sum, amount, -amount)
		}
		if len(cell) == 0 && t.gaps[i] == 0 && gap < 0 {
			gap = i
		}
	}
	mention := slices.IndexFunc(row, mentionsTotal)
	switch {
	case len(t.labels) > 0, sum == 0:
	case mention >= 0:
		t.addLabel(mention, row[mention])
	case gap >= 0:
		t.addLabel(gap, nil)
	case !t.partial && above >= 3 && sum > 20_000 && kindOf(row[0]) == textCell && len(row[0]) <= maxLabelBytes:
		t.addLabel(0, row[0])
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
			c.totals.partial = true
			c.totals.findLabel(row)
			c.totals.add(row)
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
