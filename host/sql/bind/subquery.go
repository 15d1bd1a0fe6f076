// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// nestedQuery binds the query of a subquery in an expression.
func (c *clause) nestedQuery(q *ast.Query) *scope {
	if c.block == nil {
		c.Fail(fault.SQLUnsupported, "a subquery is not supported in "+c.name, "compute the value in a view")
	}
	c.countJoin()
	return c.subquery(q, enclosing{with: c.with, outer: c})
}

// deferApply completes an Apply, and returns its result.
func (c *clause) deferApply(apply *plan.Apply, name string, result plan.Type) *plan.Expr {
	apply.Place = c.step()
	apply.Input = c.placeholder()
	apply.Result = c.NewColumn(name, result, apply.Values...)
	c.deferStep(apply, nil)
	return plan.Read(apply.Result)
}

// subqueryValue binds (query), EXISTS (query) or ARRAY(query).
func (c *clause) subqueryValue(e *ast.SQLExpr) *plan.Expr {
	s := c.nestedQuery(e.Query)
	if e.Text == "exists" {
		return c.deferApply(&plan.Apply{Kind: plan.ApplyExists, Subquery: s.node}, "exists", plan.TypeOf(types.Bool))
	}
	c.requireColumns(s, 1)
	value := typed(s.bindings[0].value)
	if e.Text == "array" {
		collector := c.newClause("ARRAY", s, enclosing{})
		list := collector.addAggregate(plan.Call{
			Function: "array_agg", Args: []*plan.Expr{value}, SQL: sqlText(e), Span: c.Span(),
		})
		s.node = &plan.Aggregate{Place: c.step(), Input: s.node, Calls: collector.calls}
		value = c.Function("coalesce", list, c.Operator("list"))
	}
	apply := &plan.Apply{Kind: plan.ApplyScalar, Subquery: s.node, Values: []*plan.Expr{value}}
	return c.deferApply(apply, "subquery", value.Type.OrNull())
}

func (b *Binder) requireColumns(s *scope, want int) {
	if len(s.bindings) != want {
		b.Fail(fault.SQLType, fmt.Sprintf("the subquery has %d columns instead of %d", len(s.bindings), want),
			"select one column for each value that is needed")
	}
}

var comparisons = map[string]plan.Op{
	"=": plan.OpEq, "!=": plan.OpNe, "<": plan.OpLt, "<=": plan.OpLe, ">": plan.OpGt, ">=": plan.OpGe,
}

// anyComparison binds `x op ANY (query)` or `x op ANY (list)`.
func (c *clause) anyComparison(e *ast.SQLExpr) *plan.Expr {
	if e.Query == nil {
		return c.writtenOperator("any "+e.Text, c.expression(e.Args[0]), c.expression(e.Args[1]))
	}
	s := c.nestedQuery(e.Query)
	op := comparisons[e.Text]
	if len(s.bindings) == 1 {
		return c.compareWithRows(op, []*plan.Expr{c.expression(e.Args[0])}, s.node, s.values())
	}

	// Several columns are compared with the elements of a row.
	operands := c.expressions(e.Args[0].RowElements())
	c.requireColumns(s, len(operands))
	switch op {
	case plan.OpEq:
		return c.compareWithRows(op, operands, s.node, s.values())
	case plan.OpNe:
		// Some row differs if some column has a value that differs. Each test needs its own plan.
		var differences []*plan.Expr
		for i := range operands {
			if i > 0 {
				s = c.nestedQuery(e.Query)
			}
			differences = append(differences, c.compareWithRows(op, operands[i:i+1], s.node, s.values()[i:i+1]))
		}
		return plan.Or(differences...)
	}
	row := func(values []*plan.Expr) []*plan.Expr { return []*plan.Expr{c.Function("row", values...)} }
	return c.compareWithRows(op, row(operands), s.node, row(s.values()))
}

// compareWithRows returns `operands op ANY (SELECT values FROM rows)`. It takes ownership of both lists.
func (c *clause) compareWithRows(op plan.Op, operands []*plan.Expr, rows plan.Node, values []*plan.Expr) *plan.Expr {
	apply := &plan.Apply{Kind: plan.ApplyAny, Op: op, Operands: operands, Subquery: rows, Values: values}
	c.tracePlan(rows)
	for i, operand := range apply.Operands {
		pair := c.typedSourceOperands("=", []*plan.Expr{operand, typed(apply.Values[i])})
		if c.Dialect.Postgres {
			pair = c.PostgresCompared(pair...)
		}
		pair = c.UnifyCompared(apply.Op, pair[0], pair[1])
		if pair[0].IsVolatile() { // the rules may read an operand several times
			pair[0] = c.deferValue("operand", pair[0])
		}
		apply.Operands[i] = pair[0]
		apply.Values[i] = pair[1]
	}
	return c.deferApply(apply, "any", derivedType(plan.TypeOf(types.Bool), slices.Concat(apply.Operands, apply.Values)...))
}
