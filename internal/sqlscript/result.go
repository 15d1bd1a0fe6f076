// SPDX-License-Identifier: Apache-2.0

package sqlscript

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/internal/resultset"
	"github.com/nervix-go/nervix/internal/scaffold"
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
			Name: cmp.Or(f.ExternalName, string(f.Name.Name)), Hidden: o.Snapshot, Type: f.Type.Narrowed(),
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

// resultColumns returns the selected columns of the last query.
func (p *Program) resultColumns() (columns []plan.Field) {
	fields := map[ident.Name]plan.Field{}
	for _, f := range p.Schema.Fields {
		field := plan.Field{Name: f.Name.Name, External: f.ExternalName, Type: plan.Type{Type: f.Type}}
		field.Type = plan.TypeIn(p.Plan.Layout, field)
		fields[field.Name] = field
	}
	for _, c := range p.Plan.Columns {
		if !c.Hidden {
			columns = append(columns, fields[c.Field])
		}
	}
	return columns
}

// Columns returns the names and types of the columns of the last query.
func (p *Program) Columns() (columns []scaffold.SQLColumn) {
	for _, field := range p.resultColumns() {
		columns = append(columns, scaffold.SQLColumn{Name: field.SQLName(), Type: scalar.TypeName(field.Type)})
	}
	return columns
}

// PrintColumns prints columns as the rows of a result. It replaces format.Columns.
func PrintColumns(w io.Writer, columns []scaffold.SQLColumn, format resultset.Options) error {
	var rows bytes.Buffer
	encoder := json.NewEncoder(&rows)
	encoder.SetEscapeHTML(false)
	for _, column := range columns {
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
