// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
	"fmt"
	"strings"
)

// maxWrittenName is the length above which the text of an expression does not serve as its name.
const maxWrittenName = 40

// WrittenNames returns a Printer.Name for the author of a query. A column has the name by which the query
// reads it, and a copy has that of its original. A number tells other columns of one name apart.
func WrittenNames(q *Query) func(*Column) string {
	w := writtenNames{
		originals: map[*Column]*Column{}, written: map[*Column]string{}, scanned: map[*Column]*Source{},
		scannedNames: map[string]int{},
	}
	nodes := Nodes(q.Root)
	for _, n := range nodes {
		w.visit(n)
	}
	for i, output := range q.Outputs {
		column := w.original(output.Column)
		if w.scanned[column] == nil && !output.Hidden && output.Name != fmt.Sprint("col", i+1) {
			w.written[column] = output.Name
		}
	}

	names := map[*Column]string{}
	counts := map[string]int{}
	for _, n := range nodes {
		for _, column := range Defined(n) {
			if w.originals[column] == nil {
				name := w.name(column)
				counts[name]++
				names[column] = strings.TrimSuffix(fmt.Sprint(name, "#", counts[name]), "#1")
			}
		}
	}
	return func(column *Column) string { return cmp.Or(names[w.original(column)], column.Name) }
}

type writtenNames struct {
	// originals has the column that each copy stands for, and written the best spelling of an original so far.
	originals map[*Column]*Column
	written   map[*Column]string
	// scanned has the columns of scans, and scannedNames counts them by name.
	scanned      map[*Column]*Source
	scannedNames map[string]int
}

func (w writtenNames) original(column *Column) *Column { return cmp.Or(w.originals[column], column) }

// visit records the copies that n defines, and the spellings that it reads. Its inputs must have been visited.
func (w writtenNames) visit(n Node) {
	var definitions []Definition
	switch n := n.(type) {
	case *Scan:
		for _, column := range Defined(n) {
			w.scanned[column] = n.Source
			w.scannedNames[column.Name]++
		}
	case *Project:
		definitions = n.Columns
	case *Aggregate:
		definitions = n.Keys
	case *Match:
		definitions = n.Partition
	}
	for _, d := range definitions {
		if d.Value.Op == OpColumn {
			w.originals[d.Column] = w.original(d.Value.Column)
		} else if d.Column.Name == d.Value.ColumnName() && len(d.Value.SQL) <= maxWrittenName {
			w.written[d.Column] = d.Value.SQL
		}
	}
	for _, e := range Exprs(n) {
		e.Contains(func(part *Expr) bool {
			if part.Op != OpColumn || part.SQL == "" || strings.ContainsAny(part.SQL, " (") {
				return false
			}
			// A name replaces the text of an expression, but not an earlier name.
			column := w.original(part.Column)
			if known := w.written[column]; known == "" || strings.ContainsAny(known, " (") {
				w.written[column] = part.SQL
			}
			return false
		})
	}
}

// name returns the name of an original. That of a stored column is qualified only if it would be ambiguous.
func (w writtenNames) name(column *Column) string {
	source, written := w.scanned[column], w.written[column]
	switch {
	case source == nil:
		return cmp.Or(written, column.Name)
	case w.scannedNames[column.Name] == 1:
		return column.Name
	case strings.HasSuffix(written, "."+column.Name):
		return written
	}
	return string(source.Name) + "." + column.Name
}
