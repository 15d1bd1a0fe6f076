// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"math"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// maxTrailingRows is the greatest number of preceding rows that a ranker takes without over().
const maxTrailingRows = 1000

// trailingRows returns the number of preceding rows that a call reads, if a ranker can compute it without
// storing its results, and otherwise nil.
func trailingRows(c *plan.Call) *plan.Expr {
	var rows *plan.Expr
	f := c.Frame
	exact := len(c.Args) == 1 && len(c.Parameters) == 0 && (c.Args[0].Is(types.I64) || c.Args[0].Is(types.Decimal))
	switch {
	case c.Distinct || c.IgnoreNulls || len(c.Order) > 0:
	case c.Function == "lag" && len(c.Args) == 2:
		rows = c.Args[1]
	case f.Unit != ast.FrameRows || f.End.Kind != ast.CurrentRow || f.Exclude != ast.ExcludeNoOthers:
	case c.Function == "count", exact && slices.Contains([]string{"sum", "avg", "min", "max"}, c.Function):
		rows = f.Start.Offset
	}
	if rows == nil || !rows.IsInteger() || rows.Int < 0 || rows.Int > maxTrailingRows {
		return nil
	}
	return rows
}

// trailingCall translates a call for which trailingRows is not nil.
func (g *generator) trailingCall(r *record, c *plan.Call) ast.Expr {
	args := g.filteredArgs(c)
	operands := r.operands(args[:min(len(args), 1)])
	return call(c.Function, append(operands, g.constant(trailingRows(c)))...)
}

// overCall translates any call with OVER, whose window has the given order, and adds its operands to r.
func (g *generator) overCall(r *record, c *plan.Call, order []plan.SortKey) ast.Expr {
	var options []ast.Expr
	f := c.Frame
	if scalar.ReadsFrame(c) {
		start, end := g.frameBound(r, f.Unit, f.Start, order), g.frameBound(r, f.Unit, f.End, order)
		options = append(options, call(f.Unit.Function(), start, end))
		if f.Exclude != ast.ExcludeNoOthers {
			options = append(options, call(f.Exclude.Function()))
		}
	}
	if !scalar.IsWindowFunction(c.Function) {
		return call("over", slices.Insert(options, 0, g.sqlAggregateCall(r, *c))...)
	}

	var args []ast.Expr
	for i, arg := range c.Args {
		if i == 1 || c.Function == "ntile" {
			args = append(args, g.rowCount(r, arg))
		} else {
			args = append(args, r.operand(arg))
		}
	}
	if c.IgnoreNulls {
		options = append(options, call("ignore_nulls"))
	}
	for _, key := range c.Order {
		direction := "ASC"
		if key.Descending {
			direction = "DESC"
		}
		if key.NullsFirst {
			direction += " NULLS FIRST"
		}
		options = append(options, call("order_by", r.operand(key.Value), g.constant(plan.String(direction))))
	}
	return call("over", slices.Insert(options, 0, call(c.Function, args...))...)
}

func (g *generator) frameBound(r *record, unit ast.FrameUnit, bound plan.FrameBound, order []plan.SortKey) ast.Expr {
	var args []ast.Expr
	switch {
	case bound.Offset == nil:
	case unit != ast.FrameRange:
		args = append(args, g.rowCount(r, bound.Offset))
	default:
		for _, value := range g.scalar.RangeBound(order[0], bound) {
			args = append(args, r.operand(value))
		}
	}
	return call(bound.Kind.Function(), args...)
}

// rowCount returns a BIGINT as a literal, or else as a field of r.
func (g *generator) rowCount(r *record, x *plan.Expr) ast.Expr {
	if x.IsInteger() && x.Int != math.MinInt64 {
		return g.constant(x)
	}
	return r.operand(x)
}
