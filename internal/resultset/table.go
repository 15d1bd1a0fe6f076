// SPDX-License-Identifier: Apache-2.0

package resultset

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/rivo/uniseg"

	"github.com/nervix-go/nervix/host/kernel/plain"
)

const (
	// pageBytes bounds the rows that are held to determine the widths of the columns.
	pageBytes = 1 << 20
	// maxWidth is the greatest width of a column. A longer value is printed whole, and shifts its own row.
	maxWidth = 80
)

// A table prints rows in aligned columns. It repeats the header when later rows widen a column.
type table struct {
	out     *bufio.Writer
	columns []tableColumn
	held    [][]string
	size    int // of held, in bytes
	// stale reports that the header has not been printed with the current widths.
	stale, started bool
}

type tableColumn struct {
	index, width int
	name         string
	alignRight   bool
}

func newTable(out *bufio.Writer, columns []Column) *table {
	t := &table{out: out, stale: true}
	for i, c := range columns {
		if !c.Hidden {
			name := plain.Line(c.Name)
			t.columns = append(t.columns, tableColumn{index: i, name: name, width: uniseg.StringWidth(name)})
		}
	}
	return t
}

func (t *table) add(row []member) error {
	cells := make([]string, len(t.columns))
	for i := range t.columns {
		c := &t.columns[i]
		cells[i] = "NULL"
		if value := row[c.index].value; value != nil {
			cells[i] = plain.Line(string(unquote(value)))
			c.alignRight = isNumber(value)
		}
		if width := min(uniseg.StringWidth(cells[i]), maxWidth); width > c.width {
			c.width, t.stale = width, true
		}
		t.size += len(cells[i]) + 1
	}
	t.held = append(t.held, cells)
	if t.size < pageBytes {
		return nil
	}
	return t.flush()
}

func (t *table) flush() error {
	for _, cells := range t.held {
		t.printHeader()
		t.printRow(cells)
	}
	t.held, t.size = nil, 0
	return t.out.Flush()
}

func (t *table) finish(rows uint64) error {
	t.printHeader()
	err := t.flush()
	if rows == 1 {
		fmt.Fprintln(t.out, "(1 row)")
	} else {
		fmt.Fprintf(t.out, "(%d rows)\n", rows)
	}
	return err
}

func (t *table) printHeader() {
	if !t.stale {
		return
	}
	if t.started {
		fmt.Fprintln(t.out)
	}
	t.stale, t.started = false, true
	var names, rules []string
	for _, c := range t.columns {
		names = append(names, c.name)
		rules = append(rules, strings.Repeat("-", c.width))
	}
	t.printRow(names)
	t.printRow(rules)
}

// printRow pads the cells in place, and prints them.
func (t *table) printRow(cells []string) {
	for i, c := range t.columns {
		padding := strings.Repeat(" ", max(0, c.width-uniseg.StringWidth(cells[i])))
		if c.alignRight {
			cells[i] = padding + cells[i]
		} else if i < len(cells)-1 {
			cells[i] += padding
		}
	}
	fmt.Fprintln(t.out, strings.Join(cells, "  "))
}
