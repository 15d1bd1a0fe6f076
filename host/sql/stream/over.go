// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// topN generates a ranker with a limit. It is append-only if a window bound is among its partition keys.
func (g *generator) topN(n *plan.TopN, needed plan.ColumnSet) *stream {
	s := g.lower(n.Input, needed.WithReads(plan.Exprs(n)...))
	r := g.newRecord(s, needed.Intersect(g.Columns(n.Input)))
	p := g.partitionBy(r, n.Partition)
	keys, closes := g.closeByWindow(r, n.Partition)
	def := &ast.CreateRanker{
		PartitionBy: r.operands(keys), OrderBy: orderKeys(r, n.Order), Compute: ast.Calls{call(n.Function)},
		Limit: &ast.Uint{Value: uint64(n.Limit)}, CloseAt: closes.at, Lateness: closes.lateness,
	}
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
		g.keepsForever(s, kept+" for each "+sqlList(keys))
	default:
		g.keeps(kept)
		out.unbounded = false
	}
	return out
}

// over generates a ranker for frames.
func (g *generator) over(n *plan.Over, needed plan.ColumnSet) *stream {
	calls, _ := neededCalls(n.Calls, needed)
	if len(calls) == 0 {
		return g.lower(n.Input, needed)
	}
	s := g.lower(n.Input, needed.WithReads(plan.Exprs(n)...))
	r := g.newRecord(s, needed.Intersect(g.Columns(n.Input)))
	p := g.partitionBy(r, n.Partition)
	def := &ast.CreateRanker{PartitionBy: r.operands(n.Partition), OrderBy: orderKeys(r, n.Order)}
	op := step{kind: ident.KindRanker, definition: def, results: r.results(ast.ScopeInput), calls: calls, weighted: true}
	for i, c := range calls {
		def.Compute = append(def.Compute, g.frameCall(r, *c))
		op.results[c.Result] = computed(i)
	}
	in := g.send(r, p)
	def.Inputs = inputs(in)
	out := g.generate(in, op, needed)
	out.keepWindowTimes(0)
	g.keepsForever(s, "every row for OVER")
	return out
}

// frameCall returns LAG, or an aggregate over ROWS BETWEEN n PRECEDING AND CURRENT ROW.
func (g *generator) frameCall(r *record, c plan.Call) ast.Expr {
	if c.Function != "lag" {
		if c.Frame.Start.Offset == nil || c.Frame.End.Offset != nil || !merges(&c) {
			g.FailAt(c.Span, fault.SQLUnsupported, "this call of "+strings.ToUpper(c.Function)+" is not supported with OVER",
				"write ROWS BETWEEN n PRECEDING AND CURRENT ROW")
		}
		c.Parameters = []*plan.Expr{c.Frame.Start.Offset}
	}
	return g.aggregateCall(r, &c)
}

// orderKeys adds the keys of an order to r. It omits repetitions.
func orderKeys(r *record, order []plan.SortKey) (keys []ast.OrderKey) {
	var seen []ident.Name
	for _, key := range order {
		name := r.field(key.Value)
		if slices.Contains(seen, name) {
			continue
		}
		seen = append(seen, name)
		keys = append(keys, ast.OrderKey{
			Field: path(ast.ScopeBare, name), Descending: key.Descending, NullsFirst: key.NullsFirst,
		})
	}
	return keys
}
