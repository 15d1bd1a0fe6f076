// SPDX-License-Identifier: Apache-2.0

package sqlscript

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/internal/resultset"
)

// ResultOptions returns the columns, order and limit of the last query. s.Plan must not be nil.
func ResultOptions(s *Program) resultset.Options {
	o := resultset.Options{Snapshot: s.CreateOutput != "", SortBytes: sortBytes}
	if s.Plan.Limit != nil {
		o.Limit = &s.Plan.Limit.Value
	}
	index := map[ident.Name]int{}
	for i, f := range s.Schema.Fields {
		index[f.Name.Name] = i
		o.Columns = append(o.Columns, resultset.Column{
			Name: cmp.Or(f.ExternalName, string(f.Name.Name)), Hidden: o.Snapshot, Type: f.Type,
		})
	}
	for _, c := range s.Plan.Columns { // all but _op and _copy
		o.Columns[index[c.Field]].Hidden = c.Hidden
	}
	for _, k := range s.Plan.Order {
		o.Order = append(o.Order, resultset.SortKey{Column: index[k.Field], Descending: k.Descending, NullsFirst: k.NullsFirst})
	}
	return o
}

// sortBytes is the memory for ORDER BY. A larger result is sorted on disk.
const sortBytes = 64 << 20

// PrintColumns prints the columns of a table as the rows of a result. It replaces format.Columns.
func PrintColumns(w io.Writer, t *Table, format resultset.Options) error {
	var rows bytes.Buffer
	encoder := json.NewEncoder(&rows)
	encoder.SetEscapeHTML(false)
	for _, column := range t.Columns() {
		if err := encoder.Encode(column); err != nil {
			return err
		}
	}
	format.Columns = []resultset.Column{{Name: "column_name"}, {Name: "column_type"}}
	printer := resultset.NewPrinter(w, format)
	defer printer.Close()
	if err := printer.Consume(&rows); err != nil {
		return err
	}
	if err := printer.Finish(); err != nil {
		return err
	}
	return printer.Flush()
}
