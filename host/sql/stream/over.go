// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/aggregate/sqlagg"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// over generates a ranker for the window functions whose results are needed.
func (g *generator) over(n *plan.Over, needed plan.ColumnSet) *stream {
	n = plan.Copy(n)
	n.Calls = neededCalls(n.Calls, needed)
	if len(n.Calls) == 0 {
		return g.lower(n.Input, needed)
	}
	g.warnOfClock(plan.Exprs(n))
	return g.boundedCalls(g.lower(n.Input, needed.WithReads(plan.Exprs(n)...)), n, needed)
}

// windowCalls computes the calls of n over s, which stands for its input. The result is updating, unless
// the query has EMIT FINAL and the watermark can tell when a result is final.
func (g *generator) windowCalls(s *stream, n *plan.Over, needed plan.ColumnSet) *stream {
	carried := needed
	for _, c := range n.Calls {
		carried = carried.Minus(plan.SetOf(c.Result))
	}
	r := g.newRecord(s, carried)
	p := g.partitionBy(r, n.Partition)

	// The watermark makes results final for a whole window at once, or row by row in time order.
	keys, order := n.Partition, n.Order
	var closes closing
	switch {
	case !n.Final:
	case s.hasWindowAmong(keys) && n.Within == 0:
		keys, closes = g.closeByWindow(r, keys)
	case s.isInTimeOrder(order):
		order, closes = g.closeByTime(r, order)
	}

	def := &ast.CreateRanker{
		PartitionBy: r.operands(keys), OrderBy: orderKeys(r, order), CloseAt: closes.at, Lateness: closes.lateness,
	}
	if n.Within > 0 {
		def.Within = duration(n.Within)
	}
	op := step{
		kind: ident.KindRanker, definition: def, results: r.results(ast.ScopeInput), calls: n.Calls, weighted: closes.at == nil,
	}

	// A ranker that has only short trailing frames need not store its results.
	trailing := op.weighted && g.adHoc == nil &&
		!slices.ContainsFunc(n.Calls, func(c *plan.Call) bool { return trailingRows(c) == nil })
	for i, c := range n.Calls {
		if trailing {
			def.Compute = append(def.Compute, g.trailingCall(r, c))
		} else {
			def.Compute = append(def.Compute, g.overCall(r, c, n.Order))
		}
		op.results[c.Result] = computed(i)
	}
	r.distinguishEqualValues()
	in := g.send(r, p)
	def.Inputs = inputs(in)
	out := g.generate(in, op, needed)

	// The way in which results become final decides which columns still bound their event time.
	switch {
	case op.weighted:
		out.keepWindowTimes(0)
		g.keepsForeverWithHint(s, "every row for OVER", s.finalHint(order))
	case closes.window != 0:
		out.keepWindowTimes(closes.window)
		g.keeps("the rows of each window until the watermark passes")
	default:
		out.keepTimesOf(n.Order[0].Value)
		g.describeFinalState(s, n)
	}
	return out
}

// hasWindowAmong reports whether one of the keys is a window bound with event time.
func (s *stream) hasWindowAmong(keys []*plan.Expr) bool {
	return slices.ContainsFunc(keys, func(key *plan.Expr) bool {
		t, ok := s.timeOf(key)
		return ok && t.Window != 0
	})
}

// isInTimeOrder reports whether an order starts with an ascending value that bounds the event time.
func (s *stream) isInTimeOrder(order []plan.SortKey) bool {
	if len(order) == 0 || order[0].Descending {
		return false
	}
	_, ok := s.timeOf(order[0].Value)
	return ok
}

// closeByTime replaces the first key of an order that isInTimeOrder by the time which the watermark must pass.
func (g *generator) closeByTime(r *record, order []plan.SortKey) ([]plan.SortKey, closing) {
	t, _ := r.from.timeOf(order[0].Value)
	order = slices.Clone(order)
	order[0] = plan.SortKey{Value: g.timeOperand(order[0].Value, t.Offset)}
	return order, closing{at: r.operand(order[0].Value), lateness: duration(r.from.lateness)}
}

// keepTimesOf describes the results of an operator that closes by a key. Their event time is the greatest
// that the key allows, so unless the key is exact, only it and the bounds of its window still bound that.
func (s *stream) keepTimesOf(key *plan.Expr) {
	own, _ := s.timeOf(key)
	maps.DeleteFunc(s.times, func(column *plan.Column, t plan.EventTime) bool {
		return !own.Exact && column != key.Column && (own.Window == 0 || t.Window != own.Window)
	})
	s.lateness = 0
}

// describeFinalState describes the state of an Over that emits its rows in the order of event time.
func (g *generator) describeFinalState(s *stream, n *plan.Over) {
	g.keeps("rows until the watermark passes")
	if n.Within > 0 {
		g.keeps("each partition until its gap has passed")
		return
	}
	var perKey []string
	for _, c := range n.Calls {
		f, framed := c.Frame, scalar.ReadsFrame(c)
		switch {
		case needsWholePartition(c):
			g.keepsForeverWithHint(s, "every row, and emits none before the input ends",
				"partition the OVER of "+cmp.Or(c.SQL, c.Function)+" by a window")
			return
		case needsAllEarlierRows(c):
			g.keepsForever(s, "all earlier values for "+cmp.Or(c.SQL, c.Function))
			return
		case c.Function == "lag" || c.Function == "lead":
			perKey = append(perKey, "the latest rows")
		case !framed || f.Start.Kind == ast.UnboundedPreceding:
			perKey = append(perKey, "an accumulator")
		case f.Unit == ast.FrameRange:
			g.keeps("the rows of a RANGE until the watermark leaves it")
		default:
			perKey = append(perKey, "the latest rows")
		}
	}
	slices.Sort(perKey)
	switch kept := strings.Join(slices.Compact(perKey), " and "); {
	case kept == "":
	case len(n.Partition) == 0:
		g.keeps(kept)
	default:
		g.keepsForeverWithHint(s, kept+" for each "+sqlList(n.Partition), gapHint)
	}
}

func needsWholePartition(c *plan.Call) bool {
	if scalar.ReadsFrame(c) {
		return c.Frame.End.Kind == ast.UnboundedFollowing
	}
	return c.Function == "ntile" || c.Function == "percent_rank" || c.Function == "cume_dist"
}

// needsAllEarlierRows reports whether no bounded state describes what a call reads before the current row.
func needsAllEarlierRows(c *plan.Call) bool {
	varies := func(offset *plan.Expr) bool { return offset != nil && offset.Op != plan.OpLiteral }
	argumentVaries := len(c.Args) > 1 && varies(c.Args[1])
	switch start, end := c.Frame.Start, c.Frame.End; {
	case !scalar.ReadsFrame(c):
		return argumentVaries
	case start.Kind != ast.UnboundedPreceding:
		return start.Kind == ast.Preceding && varies(start.Offset)
	case end.Kind == ast.Preceding && varies(end.Offset):
		return true
	case scalar.IsWindowFunction(c.Function):
		return argumentVaries || len(c.Order) > 0
	}
	bound, err := scalar.BindAggregate(c, sqlagg.Growing)
	return err != nil || !bound.Bounded()
}

// orderKeys adds the keys of an order to r. It omits repetitions.
func orderKeys(r *record, order []plan.SortKey) (keys []ast.OrderKey) {
	seen := map[ident.Name]bool{}
	for _, key := range order {
		name := r.field(key.Value)
		if seen[name] {
			continue
		}
		seen[name] = true
		keys = append(keys, ast.OrderKey{
			Field: path(ast.ScopeBare, name), Descending: key.Descending, NullsFirst: key.NullsFirst,
		})
	}
	return keys
}
