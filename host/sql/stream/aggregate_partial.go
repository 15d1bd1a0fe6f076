// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"slices"

	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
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
	isWhole := func(c *plan.Call) bool { return !scalar.Merges(c) }
	return all(valuesOf(a.keys), isBound) && !slices.ContainsFunc(a.calls, isWhole) && g.env.PreAggregates(s.table)
}

// maxFewGroups is the number of groups up to which combining a batch is cheaper than shuffling it.
const maxFewGroups = 512

// hasFewGroups reports whether the rows of a table should be aggregated before any shuffle, which then moves
// only the results. If the estimate is wrong, the result is the same, but one core computes it.
func (g *generator) hasFewGroups(s *stream, keys []*plan.Expr, calls []*plan.Call) bool {
	if len(keys) == 0 || s.table == nil || s.table.Parallelism.Count() > 1 || g.env.DistinctValues == nil {
		return false
	}
	if slices.ContainsFunc(calls, func(c *plan.Call) bool { return !scalar.Merges(c) }) {
		return false
	}
	groups := int64(1)
	for _, key := range keys {
		value := g.resolve(s, key)
		if value.Op != plan.OpColumn {
			return false
		}
		groups *= min(g.env.DistinctValues(s.table.DefName(), value.Column.Name), maxFewGroups+1)
		if groups == 0 || groups > maxFewGroups {
			return false
		}
	}
	return true
}

// twoStages generates an aggregation for which splits holds.
func (g *generator) twoStages(s *stream, w *groupedWindow, a *aggregation) *stream {
	g.result.PreAggregated = append(g.result.PreAggregated, s.table.DefName())
	g.describe("pre-aggregates in each subtask of " + string(s.table.DefName()))
	stages := g.scalar.SplitCalls(a.calls)
	first := &aggregation{keys: a.keys, calls: stages.Partials, local: g.localBranch(s.table), steps: a.steps}
	second := &aggregation{calls: stages.Totals}
	for _, key := range a.keys {
		second.keys = append(second.keys, plan.Definition{Column: key.Column, Value: plan.Read(key.Column)})
	}
	if w != nil {
		s = g.windowProcessor(s, w, first, second.reads())
	} else {
		// An aggregator without a key must be unbranched.
		first.keys = []plan.Definition{g.Define("all", plan.Integer(0))}
		s = g.aggregator(s, first, second.reads())
	}
	return g.mergeStage(s, second, stages)
}

// mergeStage generates the second stage, whose calls are stages.Totals.
func (g *generator) mergeStage(s *stream, second *aggregation, stages scalar.StagedCalls) *stream {
	needed := plan.Reads(valuesOf(stages.Results)...)
	for _, key := range second.keys {
		needed = needed.With(key.Column)
	}
	s = g.aggregator(s, second, needed)
	for _, result := range stages.Results {
		g.define(s, result.Column, result.Value)
	}
	return s
}
