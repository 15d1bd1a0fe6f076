// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// valueRows binds VALUES.
func (b *Binder) valueRows(written [][]*ast.SQLExpr, around enclosing) *scope {
	c := b.newClause("VALUES", &scope{}, around)
	width := len(written[0])
	for _, row := range written {
		if len(row) != width {
			b.FailAt(row[0].Span, fault.SQLType,
				fmt.Sprintf("this row has %d values, and the first one has %d", len(row), width),
				"write NULL for those that are missing")
		}
	}
	s := &scope{}
	node := &plan.Values{Place: b.step(), Rows: make([][]*plan.Expr, len(written))}
	for i := range width {
		name := b.valuesName(i)
		column := b.addColumn(name, node.Rows, func(row int) *plan.Expr { return c.expression(written[row][i]) }, b.Unify)
		node.Columns = append(node.Columns, column)
		s.bindings = b.appendColumn(s.bindings, binding{name: name, value: plan.Read(column)})
	}
	position := b.positionColumn()
	node.Columns = append(node.Columns, position)
	for i, row := range node.Rows {
		node.Rows[i] = append(row, plan.Integer(int64(i+1)))
	}
	s.node = node
	s.sequence = []plan.SortKey{{Value: plan.Read(position)}}

	// A row with a subquery needs an input on which to evaluate it.
	if len(c.deferred) > 0 {
		union := &plan.Union{Place: node.Place, Values: node.Rows, Columns: node.Columns}
		for _, row := range node.Rows {
			union.Inputs = append(union.Inputs, c.attach(plan.OneRow(b.step()), row...))
		}
		s.node = union
	}
	return s
}

// tableFunction binds a function in FROM, with its alias. The leftmost leaf of its plan is a placeholder.
func (b *Binder) tableFunction(item *ast.FromItem, around enclosing) *scope {
	e := item.Call
	c := b.newClause(strings.ToUpper(e.Text), &scope{}, around)
	s := b.oneRow()
	var values []*plan.Expr
	switch {
	case e.Names != nil || e.Distinct:
		b.Fail(fault.SQLUnsupported, "options of the table function "+c.name+" are not supported",
			"remove them; UNNEST takes options in SELECT")
	case b.Dialect.Postgres && e.IsCall(parse.RecordFunctions...):
		s.bindings = c.recordColumns(e)
	case b.isCatalogTable(e):
		values = c.catalogTable(s, e)
	case b.Dialect.Postgres && scalar.ReturnsSet(e.Text):
		values = c.postgresTableFunction(s, e)
	case e.IsCall("range", "generate_series"):
		values = append(values, c.series(s, c.expressions(e.Args), e.Text == "generate_series"))
	case e.IsCall("repeat") && len(e.Args) == 2:
		values = append(values, typed(c.expression(e.Args[0])))
		c.series(s, c.expressions(e.Args[1:]), false)
	case e.IsCall("unnest") && len(e.Args) > 0:
		lists := c.expressions(e.Args)
		c.severalLists = len(lists) > 1
		for _, list := range lists {
			values = append(values, c.zipWith(0, b.requireList(list)))
		}
	case e.IsCall("json_each", "json_tree"):
		row := c.zipWith(0, b.JSONRows(e.Text, c.expressions(e.Args)))
		for _, member := range row.Type.Members {
			value := b.Operator("index", row, plan.String(member.Name))
			s.bindings = append(s.bindings, binding{name: member.Name, value: value})
		}
	case b.find(ident.KindFunction, e.Text) != nil:
		b.Fail(fault.SQLType, "the function "+e.Text+" takes one table, and then named arguments",
			"write "+e.Text+"(table PARTITION BY key, name => value)")
	default:
		b.Fail(fault.SQLUnsupported, "the table function "+c.name+" is not supported",
			"use UNNEST(list), range, generate_series, TUMBLE, HOP, CUMULATE or SESSION")
	}

	// The column is named after the alias or else the function. The function's name works in either case.
	table := cmp.Or(item.Alias.Text, e.Text)
	for _, value := range values {
		s.bindings = append(s.bindings, binding{name: table, value: value, wholeRow: true})
	}
	c.complete(s)
	if item.Ordinality {
		s.bindings = append(s.bindings, binding{name: "ordinality", value: s.sequence[0].Value})
	}
	s.numberRepeatedNames()
	b.rename(s, table, item.Columns)
	if item.Columns == nil && table != e.Text && values != nil {
		s.bindings = append(s.bindings, binding{table: table, name: e.Text, value: values[0], notInStar: true})
	}
	return s
}

// series repeats the rows of s for `[start,] stop [, step]`, and returns the item.
func (c *clause) series(s *scope, args []*plan.Expr, inclusive bool) *plan.Expr {
	const usage = "write range(stop), range(start, stop [, step]), or two times and an INTERVAL"
	switch len(args) {
	case 1:
		args = []*plan.Expr{plan.Integer(0), args[0], plan.Integer(1)}
	case 2:
		args = append(args, plan.Integer(1))
	case 3:
	default:
		c.Fail(fault.SQLType, c.name+" takes one to three arguments", usage)
	}
	bound, step := types.Of(types.I64), types.Of(types.I64)
	isTime := func(arg *plan.Expr) bool {
		return arg.Type.Scalar.Timestamp() || arg.Is(types.Date) || arg.Is(types.Interval)
	}
	if slices.ContainsFunc(args, isTime) {
		bound, step = types.Of(types.Datetime), types.Of(types.Interval)
	}
	node := &plan.Series{
		Place: c.step(), Input: c.attach(s.node, args...), Inclusive: inclusive,
		Start: c.Coerce(args[0], bound), Stop: c.Coerce(args[1], bound), Step: c.Coerce(args[2], step),
	}
	if node.Step.IsInteger() && node.Step.Int == 0 {
		c.Fail(fault.SQLType, "the step of "+c.name+" cannot be 0", usage)
	}
	item := derivedType(node.Start.Type, args...)
	item.Optional = false
	node.Item = c.NewColumn("item", item)
	node.Ordinal = c.positionColumn()
	node.Ordinal.Type.Sensitive = item.Sensitive
	s.node = node
	s.repeatRows(node.Ordinal)
	return plan.Read(node.Item)
}
