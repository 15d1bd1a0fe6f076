// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// topN generates a ranker with a limit. It is append-only if a window bound is among its partition keys, or
// under EMIT FINAL if it is ordered by event time.
func (g *generator) topN(n *plan.TopN, needed plan.ColumnSet) *stream {
	s := g.lower(n.Input, needed.WithReads(plan.Exprs(n)...))
	if g.adHoc != nil && len(plan.Exprs(n)) == 0 && n.Function == "row_number" && !needed.Has(n.Rank) {
		return g.anyRows(s, n.Limit, needed)
	}
	if n.Within > 0 {
		return g.firstRows(s, n, n.Order, needed)
	}
	// The order of DISTINCT ON starts with its keys, which do not vary within a partition.
	order := slices.DeleteFunc(slices.Clone(n.Order), func(key plan.SortKey) bool {
		return slices.ContainsFunc(n.Partition, key.Value.Equal)
	})
	if n.Final && !s.hasWindowAmong(n.Partition) && s.isInTimeOrder(order) {
		return g.firstRows(s, n, order, needed)
	}
	r := g.newRecord(s, needed.Intersect(g.Columns(n.Input)))
	p := g.partitionBy(r, n.Partition)
	keys, closes := g.closeByWindow(r, n.Partition)
	def := &ast.CreateRanker{
		PartitionBy: r.operands(keys), OrderBy: orderKeys(r, n.Order), Compute: ast.Calls{call(n.Function)},
		Limit: &ast.Uint{Value: uint64(n.Limit)}, CloseAt: closes.at, Lateness: closes.lateness,
	}
	r.distinguishEqualValues()
	in := g.send(r, p)
	def.Inputs = inputs(in)
	op := step{kind: ident.KindRanker, definition: def, results: r.results(ast.ScopeInput), weighted: closes.window == 0}
	op.results[n.Rank] = computed(0)
	out := g.generate(in, op, needed)
	out.keepWindowTimes(closes.window)

	kept := "the first rows"
	if s.weighted {
		kept = "all rows"
	}
	switch {
	case closes.window != 0:
		g.keeps("the first rows of each window until the watermark passes")
	case len(keys) > 0:
		g.keepsForeverWithHint(s, kept+" for each "+sqlList(keys), s.finalHint(order))
	default:
		g.keeps(kept)
		out.unbounded = false
	}
	return out
}

// firstRows keeps the earliest rows of each partition. Their ranks are final as soon as the watermark has
// passed them, so it only has to count.
func (g *generator) firstRows(s *stream, n *plan.TopN, order []plan.SortKey, needed plan.ColumnSet) *stream {
	rank := &plan.Call{Function: n.Function, Result: n.Rank}
	over := &plan.Over{Partition: n.Partition, Order: order, Calls: []*plan.Call{rank}, Final: true, Within: n.Within}
	out := g.boundedCalls(s, over, needed.With(n.Rank))
	g.where(out, plan.Compare(plan.OpLe, plan.Read(n.Rank), plan.Integer(n.Limit)))
	return out
}
