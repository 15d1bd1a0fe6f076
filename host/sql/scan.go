// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"cmp"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// CompileScan compiles `SELECT columns FROM view [WHERE] [ORDER BY] [LIMIT]` for rows of the given schema.
func CompileScan(q *ast.Query, schema *types.Schema) (result *Scan, errs fault.Diagnostics) {
	defer recoverFailure(&errs)
	c := newCompiler(ast.Ident{Span: q.Span}, Environment{})
	reject := func() {
		c.fail(fault.SQLUnsupported, "a query of current rows reads one view, without joins, groups or ranks",
			"create a view for this query, and select from that")
	}
	sel := q.Selects[0]
	if len(q.With) > 0 || len(q.Selects) > 1 || sel.From == nil || sel.From.Name.Text == "" {
		reject()
	}
	var stored []field
	for _, f := range schema.Fields() {
		t := valueType{typ: f.Type, optional: f.Optional, sensitive: f.Sensitive}
		stored = append(stored, field{name: f.Name, externalName: f.ExternalName, value: &value{valueType: t}})
	}
	source := newStream("")
	from := c.readRelay(source, stored)
	rows := from.relation
	c.rename(from, cmp.Or(sel.From.Alias.Text, sel.From.Name.Text), sel.From.Columns)
	selected := c.selectFrom(sel, from, q.OrderBy)
	if selected.relation != rows {
		reject()
	}

	input := construct.FilterScope(construct.Records{Place: "query", Input: schema})
	compile := func(text string) *expr.Program { return expr.Compile(c.checkText(text, input, expr.Options{})) }
	s := &Scan{Limit: q.Limit}
	for _, f := range c.outputFields(selected, true) {
		s.Values = append(s.Values, compile(c.evaluate(source, f.value)))
	}
	if len(rows.conditions) > 0 {
		s.Where = compile(c.conjunction("", rows.conditions, source.columns))
	}
	s.Columns = c.plan.Columns
	s.Order = c.plan.Order
	return s, nil
}
