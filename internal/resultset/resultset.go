// SPDX-License-Identifier: Apache-2.0

// Package resultset sorts, limits and prints the rows of a query, which it reads as compact NDJSON.
package resultset

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
	"math"
	"sync"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/storage/extsort"
)

// A Column is a key of the rows.
type Column struct {
	Name string
	// Hidden columns are not printed.
	Hidden bool
	// Type decides how the JSON of a value sorts.
	Type types.Type
}

// A SortKey orders the rows by the column with an index.
type SortKey struct {
	Column                 int
	Descending, NullsFirst bool
}

// Options describe a result and how it is printed.
type Options struct {
	// Columns lists all keys in the order in which rows have them.
	Columns []Column
	Order   []SortKey
	// Limit is the greatest number of rows to print, or nil.
	Limit *uint64
	// Snapshot means that the first column is _op, and that only the leading inserts are wanted.
	Snapshot bool
	// Table prints aligned columns instead of NDJSON.
	Table bool
	// CSV prints a header and comma-separated values instead of NDJSON. It excludes Table.
	CSV bool
	// EscapeFormulas writes an apostrophe before CSV text that a spreadsheet would evaluate.
	EscapeFormulas bool
	// SortBytes is the memory for sorting. Rows beyond it go to temporary files.
	SortBytes int
}

// A Printer prints one result. It is safe for concurrent use.
type Printer struct {
	options Options

	mu      sync.Mutex
	out     *bufio.Writer
	table   *table // nil unless Options.Table is set
	sorter  extsort.Sorter
	printed uint64
	row     []member
	key     []byte
}

// NewPrinter returns a printer that writes to w. The caller must close it.
func NewPrinter(w io.Writer, o Options) *Printer {
	p := &Printer{options: o, out: bufio.NewWriterSize(w, bufferBytes), row: make([]member, len(o.Columns))}
	p.sorter.Limit = o.SortBytes
	if o.Table {
		p.table = newTable(p.out, o.Columns)
	}
	return p
}

const bufferBytes = 64 << 10

// Consume reads lines from r until it ends or no more rows are wanted.
func (p *Printer) Consume(r io.Reader) error {
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, bufferBytes), math.MaxInt)
	for lines.Scan() {
		if more, err := p.add(lines.Bytes()); !more || err != nil {
			return err
		}
	}
	return lines.Err()
}

func (p *Printer) add(line []byte) (more bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.split(line); err != nil {
		return false, err
	}
	if p.options.Snapshot && string(p.row[0].value) != `"insert"` {
		return false, nil
	}
	if p.options.Order == nil {
		err = p.print()
		return !p.full(), err
	}
	p.key = p.key[:0]
	for _, k := range p.options.Order {
		p.key = k.append(p.key, p.row[k.Column].value, p.options.Columns[k.Column].Type)
	}
	return true, p.sorter.Add(p.key, line)
}

// split sets p.row to the members of a line. A null has none.
func (p *Printer) split(line []byte) error {
	clear(p.row)
	if !bytes.HasPrefix(line, []byte("{")) || !bytes.HasSuffix(line, []byte("}")) {
		return errors.New("a row of the result is incomplete")
	}
	i := 0
	for m := range members(line) {
		name := unquote(m.key)
		for i < len(p.row) && p.options.Columns[i].Name != string(name) {
			i++
		}
		if i == len(p.row) {
			return errors.New("a row of the result has other columns than the query")
		}
		p.row[i] = m
	}
	return nil
}

// ReachedLimit reports whether Options.Limit rows have been printed, so that further ones are discarded.
func (p *Printer) ReachedLimit() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.full()
}

func (p *Printer) full() bool { return p.options.Limit != nil && p.printed >= *p.options.Limit }

// print prints p.row, unless the limit is reached.
func (p *Printer) print() error {
	if p.full() {
		return nil
	}
	p.printed++
	for i, m := range p.row {
		if t := &p.options.Columns[i].Type; m.value != nil && t.IsNested() && t.Contains(types.Type.IsTuple) {
			p.row[i].value = appendWithTuples(nil, m.value, *t)
		}
	}
	if p.table != nil {
		return p.table.add(p.row)
	}
	if p.options.CSV {
		if p.printed == 1 {
			p.printCSVHeader()
		}
		return p.printCSVRow()
	}
	line := append(p.out.AvailableBuffer(), '{')
	for i, m := range p.row {
		if m.value == nil || p.options.Columns[i].Hidden {
			continue
		}
		if len(line) > 1 {
			line = append(line, ',')
		}
		line = append(append(append(line, m.key...), ':'), m.value...)
	}
	_, err := p.out.Write(append(line, "}\n"...))
	return err
}

// Flush writes the rows so far, except those that wait to be sorted. Finish reports an error again.
func (p *Printer) Flush() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.table != nil {
		return p.table.flush()
	}
	return p.out.Flush()
}

// Finish prints the rest of a result whose rows have all been consumed.
func (p *Printer) Finish() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	err := p.printSorted()
	if err == nil && p.table != nil {
		err = p.table.finish(p.printed)
	}
	if err == nil && p.options.CSV && p.printed == 0 {
		p.printCSVHeader()
	}
	return cmp.Or(err, p.out.Flush())
}

func (p *Printer) printSorted() error {
	for {
		line, err := p.sorter.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := p.split(line); err != nil {
			return err
		}
		if err := p.print(); err != nil {
			return err
		}
	}
}

// Close frees the temporary files.
func (p *Printer) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sorter.Reset()
}
