// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// A pivotCell is one combination of the values that PIVOT lists.
type pivotCell struct {
	names      []string
	conditions []*plan.Expr
}

// pivot binds PIVOT as a grouping, with a filtered copy of each aggregate for each cell.
func (b *Binder) pivot(p *ast.Pivot, around enclosing) *scope {
	from := b.from(p.Input, around)
	c := b.newClause("PIVOT", from, around)
	s := &scope{node: from.node}
	for _, e := range p.GroupBy {
		key := c.named(e)
		key.name = cmp.Or(key.name, sqlText(e))
		s.bindings = append(s.bindings, key)
	}
	if p.GroupBy == nil && p.On != nil {
		s.bindings = otherColumns(from, append(mentionedNames(p.On), mentionedNames(p.Using)...))
	}
	for _, value := range s.values() {
		b.addKey(&c.grouping, value)
	}

	using := p.Using
	if using == nil && (p.On != nil || p.GroupBy == nil) {
		using = []ast.SelectItem{{Expr: &ast.SQLExpr{Kind: ast.SQLCall, Text: "count"}}}
	}
	for _, cell := range c.pivotCells(p.On) {
		inner := c.in("PIVOT", allowAggregates)
		inner.pivotFilter = plan.And(cell.conditions...)
		for _, item := range using {
			names := slices.Clip(cell.names)
			if len(using) > 1 || item.Alias.Text != "" || names == nil {
				text := strings.ReplaceAll(sqlText(item.Expr), "count(*)", "count_star()") // as DuckDB spells it
				names = append(names, cmp.Or(item.Alias.Text, text))
			}
			b.reuse(inner.pivotFilter)
			column := binding{name: strings.Join(names, "_"), value: inner.expression(item.Expr)}
			b.checkName(column.name)
			s.bindings = b.appendColumn(s.bindings, column)
		}
	}
	c.group(s)
	c.complete(s)
	b.materialize(s, needsOwnStep)
	s.numberRepeatedNames()
	return s
}

// pivotCells returns all combinations of one value for each column.
func (c *clause) pivotCells(columns []ast.PivotColumn) []pivotCell {
	cells := []pivotCell{{}}
	for _, column := range columns {
		operands := c.expressions(column.Expr.RowElements())
		var combined []pivotCell
		for _, cell := range cells {
			for _, item := range column.Values {
				c.spend(len(cell.conditions))
				added := c.pivotValue(operands, item)
				combined = append(combined, pivotCell{
					names:      slices.Concat(cell.names, added.names),
					conditions: slices.Concat(cell.conditions, added.conditions),
				})
			}
		}
		cells = combined
	}
	return cells
}

// pivotValue returns the cell in which some operands have the values of an item.
func (c *clause) pivotValue(operands []*plan.Expr, item ast.SelectItem) (cell pivotCell) {
	defer c.At(item.Span)()
	values := c.expressions(item.Expr.RowElements())
	if len(values) != len(operands) {
		c.Fail(fault.SQLType, fmt.Sprintf("PIVOT needs %d values here", len(operands)), "write one for each column before IN")
	}
	for i, value := range values {
		switch text := c.Fold(c.Cast(value, plan.TypeOf(types.String))); text.Op {
		case plan.OpLiteral:
			cell.names = append(cell.names, text.Text)
		case plan.OpNull:
			cell.names = append(cell.names, "NULL")
		default:
			c.Fail(fault.SQLType, "a value of PIVOT must be a constant", "write a literal")
		}
		cell.conditions = append(cell.conditions, c.Operator("is not distinct from", operands[i], value))
	}
	if item.Alias.Text != "" {
		cell.names = []string{item.Alias.Text}
	}
	return cell
}

// mentionedNames returns the parts of the dotted names in a part of a query.
func mentionedNames(root any) (names []string) {
	inspectParts(root, func(e *ast.SQLExpr) bool {
		if e.Kind == ast.SQLColumn {
			for _, name := range e.Names {
				names = append(names, name.Text)
			}
		}
		return true
	})
	return names
}

// otherColumns returns the columns of s that have none of some names.
func otherColumns(s *scope, names []string) []binding {
	return slices.DeleteFunc(s.starColumns(""), func(column binding) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, column.name) })
	})
}

// unpivot binds UNPIVOT. A series repeats each row, and its item chooses the name and the values.
func (b *Binder) unpivot(u *ast.Unpivot, around enclosing) *scope {
	s := b.from(u.Input, around)
	c := b.newClause("UNPIVOT", s, around)
	rows, used := c.unpivotRows(u)
	s.bindings = otherColumns(s, used)
	index := c.series(s, []*plan.Expr{plan.Integer(int64(len(rows)))}, false)
	var present []*plan.Expr
	for i, name := range slices.Concat([]ast.SQLName{u.Name}, u.Values) {
		var arms []*plan.Expr
		for n, row := range rows[:len(rows)-1] {
			arms = append(arms, plan.Compare(plan.OpEq, index, plan.Integer(int64(n))), row[i])
		}
		chosen := b.define(name.Text, b.Operator("case", append(arms, rows[len(rows)-1][i])...))
		s.node = plan.Extend(c.attach(s.node, chosen.Value), chosen)
		s.bindings = b.appendColumn(s.bindings, binding{name: name.Text, value: plan.Read(chosen.Column)})
		if i > 0 && !u.IncludeNulls {
			present = append(present, plan.IsNotNull(plan.Read(chosen.Column)))
		}
	}
	s.node = plan.Where(s.node, present...)
	s.numberRepeatedNames()
	return s
}

// unpivotRows returns the name and the values of each row that an input row becomes, and the names of the
// columns that those replace.
func (c *clause) unpivotRows(u *ast.Unpivot) (rows [][]*plan.Expr, used []string) {
	for _, item := range u.On {
		if isStar(item.Expr) || c.findColumns(item.Expr) != nil {
			for _, column := range c.expand(ast.SelectItem{Expr: item.Expr}) {
				rows = append(rows, []*plan.Expr{plan.String(cmp.Or(item.Alias.Text, column.name)), column.value})
				used = append(used, column.name)
			}
			continue
		}
		var names []string
		inspectParts(item.Expr, func(e *ast.SQLExpr) bool {
			if e.Kind == ast.SQLColumn {
				names = append(names, c.named(e).name)
			}
			return true
		})
		name := plan.String(cmp.Or(item.Alias.Text, strings.Join(names, "_")))
		rows = append(rows, append([]*plan.Expr{name}, c.expressions(item.Expr.RowElements())...))
		used = append(used, names...)
	}
	if rows == nil || slices.ContainsFunc(rows, func(row []*plan.Expr) bool { return len(row) != 1+len(u.Values) }) {
		c.Fail(fault.SQLType, fmt.Sprintf("each entry of this UNPIVOT must have %d columns", len(u.Values)),
			"list one column for each name of a value")
	}
	return rows, used
}
