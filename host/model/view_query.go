// SPDX-License-Identifier: Apache-2.0

package model

import (
	"math"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// ViewQuery is the plan of a query of the current rows of a view. Its programs read Table.Rows.Values.
type ViewQuery struct {
	Table *ResultTable
	// Output has the selected columns. One that reads a sensitive field is sensitive, even behind
	// leak_sensitive.
	Output *types.Schema
	// Values computes the selected columns and then those that only Order needs. Names are for messages.
	Values []*expr.Program
	Names  []string
	// Where is nil if every row is selected.
	Where *expr.Program
	Order []SortColumn
	// Limit is the number of rows to select, or math.MaxUint64 for all. The first Offset of them are not shown.
	Limit, Offset uint64
}

// SortColumn is a key of ORDER BY. Column is an index into ViewQuery.Values.
type SortColumn struct {
	Column                 int
	Descending, NullsFirst bool
}

// ViewQuery checks a query that the owners of one view evaluate. Only a node of an earlier release
// sends one, during a rolling upgrade. All other queries run in package exec.
func (g *Graph) ViewQuery(compiler *sqlapi.Compiler, q *ast.Query) (*ViewQuery, fault.Diagnostics) {
	table, schema, faults := g.queriedTable(q)
	if len(faults) > 0 {
		return nil, faults
	}
	scan, faults := compiler.CompileScan(q, schema)
	if len(faults) > 0 {
		return nil, faults
	}
	plan := &ViewQuery{Table: table, Values: scan.Values, Where: scan.Where, Limit: math.MaxUint64, Offset: scan.Offset}
	if scan.Limit != nil {
		plan.Limit = scan.Offset + min(scan.Limit.Value, math.MaxUint64-scan.Offset)
	}
	var fields []types.Field
	for i, c := range scan.Columns {
		plan.Names = append(plan.Names, c.Name)
		p := scan.Values[i]
		if !c.Hidden {
			fields = append(fields, types.Field{
				Name: c.Field, ExternalName: c.Name, Type: p.Type(), Optional: true, Sensitive: readsSensitive(p, schema),
			})
		}
	}
	plan.Output = types.NewSchema(schema.Name(), fields)
	reveals := scan.Where != nil && readsSensitive(scan.Where, schema)
	for _, key := range scan.Order {
		at := slices.IndexFunc(scan.Columns, func(c sqlapi.Column) bool { return c.Field == key.Field })
		plan.Order = append(plan.Order, SortColumn{at, key.Descending, key.NullsFirst})
		reveals = reveals || readsSensitive(scan.Values[at], schema)
	}
	if reveals {
		return nil, sensitiveCondition(q.Span)
	}
	return plan, nil
}

// queriedTable returns the table that a query reads, and its stored fields as the view declares them.
func (g *Graph) queriedTable(q *ast.Query) (*ResultTable, *types.Schema, fault.Diagnostics) {
	from := q.Selects[0].From
	if len(q.With) > 0 || from == nil || from.Name.Text == "" {
		return nil, nil, fault.Diagnostics{fault.At(fault.StageCheck, fault.SQLUnsupported, q.Span,
			"until all nodes are upgraded, a server answers only SELECT columns FROM view [WHERE] [ORDER BY] [LIMIT] [OFFSET]",
			"finish the upgrade")}
	}
	name := ident.Name(strings.ToLower(from.Name.Text))
	if g.Relay(name) == nil {
		return nil, nil, fault.Diagnostics{fault.At(fault.StageResolve, fault.ResolveUnknown, from.Name.Span,
			"there is no view `"+string(name)+"` in domain "+string(g.Domain), "LIST VIEWS shows its views")}
	}
	stored := g.StoredRelation(name)
	if stored == nil {
		return nil, nil, fault.Diagnostics{fault.At(fault.StageResolve, fault.ModelNotMaterialized, from.Name.Span,
			"`"+string(name)+"` is append-only and stores no rows",
			"select from a MATERIALIZED VIEW, or watch new rows with CREATE SUBSCRIPTION")}
	}
	return stored.Table, stored.Schema, nil
}
