// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"strings"

	"github.com/nervix-go/nervix/host/aggregate"
	"github.com/nervix-go/nervix/host/aggregate/sqlagg"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// Every aggregate can be written as sql_aggregate. The frequent ones also exist as functions of NSPL, which
// work on whole columns. This file chooses those wherever they give SQL's result.

// aggregateCall returns a call over the fields of r, to which it adds the operands.
func (g *generator) aggregateCall(r *record, c *plan.Call) ast.Expr {
	// NSPL's min and max count 0 and -0 as one value, so they could return the one that was retracted.
	mergesZeros := r.from.weighted && (c.Function == "min" || c.Function == "max") && g.hasSignedZeros(c.Result.Type)
	if mergesZeros || !hasNSPLFunction(c, r.from.weighted) {
		return g.sqlAggregateCall(r, *c)
	}
	var args []ast.Expr
	for _, operand := range g.filteredArgs(c) {
		args = append(args, r.operand(operand))
	}
	for _, parameter := range c.Parameters {
		args = append(args, g.constant(parameter))
	}
	function := c.Function
	if function == "any_value" {
		function = "first"
	}
	if c.Distinct {
		return call(ast.DistinctFunction, call(function, args...))
	}
	return call(function, args...)
}

// hasNSPLFunction reports whether NSPL's function of the same name computes a call. Those that do arithmetic
// reject NaN and the infinities, and most cannot retract rows.
func hasNSPLFunction(c *plan.Call, weighted bool) bool {
	if c.Function == "count" {
		return true
	}
	x, key := c.Args[0].Type, c.Args[len(c.Args)-1].Type
	plain := len(c.Order) == 0 && len(c.Parameters) == 0 && x.Leaf() != types.Bytes
	ordered := key.IsScalar() && !key.Has(types.Bytes, types.Interval)
	switch c.Function {
	case "sum", "avg":
		return x.Scalar.Integer() || x.Scalar == types.Decimal
	case "min", "max":
		return plain && ordered
	case "arg_min", "arg_max":
		return !weighted && plain && ordered
	case "bool_and", "bool_or", "first", "last", "any_value":
		return !weighted && plain
	case "approx_count_distinct", "approx_top_k":
		return !weighted && isSketch(c) && ordered && !x.Scalar.Float()
	case "approx_quantile", "percentile_linear_histogram": // their FILTER drops what is not finite
		return !weighted
	}
	return false
}

// isSketch reports whether a call is approximate if its rows are append-only. Its last constant is then the
// size of the sketch.
func isSketch(c *plan.Call) bool {
	if c.Function == "approx_count_distinct" {
		return len(c.Parameters) == 1
	}
	return strings.HasPrefix(c.Function, "approx_") && len(c.Parameters) == 2
}

// hasFloatStructure reports whether sql_aggregate computes a call over append-only rows with the structure of
// a function of NSPL, once its FILTER has become null arguments.
func hasFloatStructure(c plan.Call) bool {
	c.Filter = nil
	spelled, operands := scalar.AggregateCall(&c)
	columns := make([]types.Type, len(operands))
	for i, x := range operands {
		columns[i] = x.Type.Type
	}
	return aggregate.HasStructure(spelled, columns)
}

// sqlAggregateCall is aggregateCall that always writes sql_aggregate.
func (g *generator) sqlAggregateCall(r *record, c plan.Call) ast.Expr {
	if hasFloatStructure(c) {
		c.Args = g.filteredArgs(&c)
		c.Filter = nil
	}
	spelled, operands := scalar.AggregateCall(&c)
	for _, parameter := range spelled.Parameters {
		g.spendBytes(len(parameter))
	}
	return spelled.Expr(func(at int) ast.Expr { return r.operand(operands[at]) })
}

// filteredArgs returns arguments that are null in the rows which fail the filter of a call.
func (g *generator) filteredArgs(c *plan.Call) (args []*plan.Expr) {
	for _, arg := range c.Args {
		if c.Function == "count" && !c.Distinct {
			// Only the nulls matter, so the values need not be sent to the operator.
			arg = g.scalar.SafeCall("nullif", plan.IsNull(arg), plan.Bool(true)).WrittenAs(arg)
		}
		if c.Filter != nil {
			arg = plan.OnlyIf(c.Filter, arg)
		}
		args = append(args, arg)
	}
	if c.Filter != nil && len(args) == 0 {
		return []*plan.Expr{g.scalar.SafeCall("nullif", c.Filter, plan.Bool(false))}
	}
	return args
}

// costOf reports whether a call stores the values of its group, and whether each result reads them all.
func costOf(c *plan.Call, weighted bool) (stores, scans bool) {
	mode := sqlagg.Weighted
	if !weighted {
		if hasNSPLFunction(c, false) || hasFloatStructure(*c) {
			return c.Distinct, false
		}
		mode = sqlagg.Arriving
	}
	bound, err := scalar.BindAggregate(c, mode)
	return err == nil && bound.Grows(), err == nil && bound.Scans()
}

// describeCalls records the costly calls for EXPLAIN. If warn is set, it also warns of values that stay for ever.
func (g *generator) describeCalls(s *stream, calls []*plan.Call, warn bool) {
	var storing, scanning []*plan.Expr
	for _, c := range calls {
		named := plan.Read(c.Result)
		named.SQL = c.SQL
		stores, scans := costOf(c, s.weighted)
		if stores {
			storing = append(storing, named)
		}
		if scans {
			scanning = append(scanning, named)
		}
	}
	what := "the values of " + sqlList(storing)
	switch {
	case len(storing) == 0:
	case warn:
		g.keepsForever(s, what)
	default:
		g.keeps(what)
	}
	if len(scanning) > 0 {
		g.describe("scans the group for each result of " + sqlList(scanning))
	}
}
