// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// An aggregation is an Aggregate node with the calls that are needed, or one of its two stages.
type aggregation struct {
	keys  []plan.Definition
	calls []*plan.Call
	// isResult is set for generator.distinctResult.
	isResult bool
	// local is set in the first of two stages, and replaces the partitioning by the keys.
	local partitioning
	// steps is set if the groups are the steps of a CUMULATE; see plan.TimeWindow.LastEnd.
	steps *plan.TimeWindow
}

// reads returns the columns of the input that a needs.
func (a *aggregation) reads() plan.ColumnSet {
	reads := plan.Reads(valuesOf(a.keys)...)
	for _, c := range a.calls {
		reads = reads.WithReads(c.Exprs()...)
	}
	if a.steps != nil {
		reads = reads.WithReads(a.steps.LastEnd)
	}
	return reads
}

// writtenKeys returns the keys for a message, without the one that numbers grouping sets.
func (a *aggregation) writtenKeys() (keys []*plan.Expr) {
	for _, key := range a.keys {
		switch {
		case sqlOf(key.Value) != "":
			keys = append(keys, key.Value)
		case key.Column.Name != plan.SetIndexName:
			keys = append(keys, plan.Read(key.Column))
		}
	}
	return keys
}

// aggregate chooses between an aggregator and a window processor, each in one stage or two.
func (g *generator) aggregate(n *plan.Aggregate, needed plan.ColumnSet) *stream {
	g.warnOfClock(plan.Exprs(n))
	calls := neededCalls(n.Calls, needed)
	a := &aggregation{keys: n.Keys, calls: calls, isResult: n == g.distinctResult}
	w, windowed := g.windowBelow(n.Input, *a)
	if w != nil && w.Kind == plan.Cumulate && g.aggregatesSteps(w, windowed) {
		return g.cumulateSteps(w, windowed)
	}
	if w != nil && w.LastEnd != nil {
		a.steps, windowed.steps = w.TimeWindow, w.TimeWindow
	}
	if w == nil || !g.suitsProcessor(w, windowed) {
		s := g.lower(n.Input, a.reads())
		g.readOnlyExtremes(n, calls, s)
		if g.splits(s, nil, a) {
			return g.twoStages(s, nil, a)
		}
		return g.singleStage(s, a, needed)
	}

	// Whether the input has an event time is known only once it is lowered.
	s := g.lower(w.Input, windowed.reads().WithReads(w.Time).WithReads(w.conditions...))
	if t, ok := s.timeOf(w.Time); ok && t.Exact && t.Offset == 0 {
		if g.splits(s, w, windowed) {
			return g.twoStages(s, w, windowed)
		}
		return g.withSignedKeys(windowed, needed, func(a *aggregation, needed plan.ColumnSet) *stream {
			return g.windowProcessor(s, w, a, needed)
		})
	}
	return g.singleStage(g.addBounds(s, w.TimeWindow, windowed.reads()), windowed, needed)
}

// singleStage generates a whole aggregation as one aggregator.
func (g *generator) singleStage(s *stream, a *aggregation, needed plan.ColumnSet) *stream {
	if !s.weighted { // a group has the key of its first row, which stays
		return g.aggregator(s, a, needed)
	}
	g.checkDistinctFloats(a.calls)
	return g.withSignedKeys(a, needed, func(a *aggregation, needed plan.ColumnSet) *stream {
		return g.aggregator(s, a, needed)
	})
}

func (g *generator) aggregator(s *stream, a *aggregation, needed plan.ColumnSet) *stream {
	calls := a.calls
	if len(a.keys) == 0 && len(calls) == 0 {
		calls = []*plan.Call{g.countRows()}
	}

	// The keys become columns of the input, so that their partitioning and event times hold for the output.
	var keys []*plan.Expr
	for _, key := range a.keys {
		g.define(s, key.Column, key.Value)
		keys = append(keys, plan.Read(key.Column))
	}
	r := g.newRecord(s, plan.ColumnSet{})
	r.operands(keys)
	groupBy, closes := g.closeByWindow(r, keys)
	switch {
	case closes.window != 0:
		g.keeps("each group until the watermark passes")
		g.addLastEnd(r, a)
	case a.local.branch != "":
	case len(keys) > 0:
		g.keepsForever(s, "a group for each "+sqlList(a.writtenKeys()))
	default:
		g.keeps("one group")
	}
	g.describeCalls(s, calls, len(keys) == 0 && !s.weighted)
	if a.isResult && closes.window == 0 {
		s.distinct = true
		return s
	}

	p := a.local
	if p.branch == "" && g.hasFewGroups(s, keys, calls) {
		g.describe("combines each batch without a shuffle")
	} else if p.branch == "" {
		p = g.partitionBy(r, keys)
	}
	def := &ast.CreateAggregator{GroupBy: r.operands(groupBy), CloseAt: closes.at, Lateness: closes.lateness}
	op := step{
		kind: ident.KindAggregator, definition: def, results: r.results(ast.ScopeInput), calls: calls,
		weighted: closes.window == 0,
	}
	for i, c := range calls {
		def.Compute = append(def.Compute, g.aggregateCall(r, c))
		op.results[c.Result] = computed(i)
	}
	in := g.send(r, p)
	def.Inputs = inputs(in)
	out := g.generate(in, op, needed)
	out.keepWindowTimes(closes.window)
	out.unbounded = s.unbounded && len(keys) > 0
	return out
}

func (g *generator) countRows() *plan.Call {
	return &plan.Call{Function: "count", Result: g.NewColumn("count", plan.TypeOf(types.I64))}
}
