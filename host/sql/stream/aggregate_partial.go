// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// An aggregation whose only keys are window bounds would send every row of a parallel table to one subtask.
// So each subtask of the table aggregates its own rows first, and only those partial results cross the network.
//
// The first stage has durable state like any other, because a redelivered row could not be taken out of a sum.
// Other keys already spread the rows, and for them that state would hold every key on every node.

// splits reports whether a is computed in two stages. s is its input, before any window w.
func (g *generator) splits(s *stream, w *groupedWindow, a *aggregation) bool {
	if s.table == nil || s.weighted || len(a.calls) == 0 || g.env.PreAggregates == nil {
		return false
	}
	isBound := func(key *plan.Expr) bool { return w != nil && w.Kind != plan.Session && w.isBound(key) }
	isWhole := func(c *plan.Call) bool { return c.Distinct || !retractable(c.Function) }
	return all(valuesOf(a.keys), isBound) && !slices.ContainsFunc(a.calls, isWhole) && g.env.PreAggregates(s.table)
}

// twoStages generates an aggregation for which splits holds.
func (g *generator) twoStages(s *stream, w *groupedWindow, a *aggregation) *stream {
	g.result.PreAggregated = append(g.result.PreAggregated, s.table.DefName())
	g.describe("pre-aggregates in each subtask of " + string(s.table.DefName()))
	first, second := &aggregation{keys: a.keys, local: g.localBranch(s.table)}, &aggregation{}
	var partials plan.ColumnSet
	for _, key := range a.keys {
		second.keys = append(second.keys, plan.Definition{Column: key.Column, Value: plan.Read(key.Column)})
		partials = partials.With(key.Column)
	}
	totals := partials

	// merged applies a function in the first stage, and returns its merged result in the second.
	merged := func(original *plan.Call, function string, t plan.Type, args ...*plan.Expr) *plan.Expr {
		t.Optional, t.Sensitive = true, original.Result.Type.Sensitive
		partial := &plan.Call{
			Function: function, Args: args, Filter: original.Filter, Result: g.NewColumn(function, t), SQL: original.SQL,
		}
		total := &plan.Call{
			Function: function, Args: []*plan.Expr{plan.Read(partial.Result)}, Result: g.NewColumn(function, t),
			SQL: original.SQL,
		}
		if function == "count" {
			total.Function = "sum"
		}
		first.calls, second.calls = append(first.calls, partial), append(second.calls, total)
		partials, totals = partials.With(partial.Result), totals.With(total.Result)
		return plan.Read(total.Result)
	}
	integer, double := plan.TypeOf(types.I64), plan.TypeOf(types.F64)
	results := make([]*plan.Expr, len(a.calls))
	for i, c := range a.calls {
		switch {
		case c.Function == "sum" && c.Result.Type.Scalar.Integer():
			// A partial sum that overflowed would be dropped, and the total would be that of the others.
			wide := plan.Type{Type: types.DecimalOf(38, 0)}
			results[i] = g.scalar.Cast(merged(c, "sum", wide, g.scalar.Cast(c.Args[0], wide)), c.Result.Type)
		case c.Function == "count":
			results[i] = plan.Coalesce(merged(c, "count", integer, c.Args...), plan.Integer(0))
		case c.Function == "avg":
			x := g.scalar.Cast(c.Args[0], double)
			sum, count := merged(c, "sum", double, x), merged(c, "count", integer, x)
			results[i] = g.scalar.Operator("/", sum, count)
		default:
			results[i] = merged(c, c.Function, c.Result.Type, c.Args...)
		}
	}

	if w != nil {
		s = g.windowProcessor(s, w, first, partials)
	} else {
		// An aggregator without a key must be unbranched.
		first.keys = []plan.Definition{g.Define("all", plan.Integer(0))}
		s = g.aggregator(s, first, partials)
	}
	s = g.aggregator(s, second, totals)
	for i, c := range a.calls {
		g.define(s, c.Result, results[i])
	}
	return s
}
