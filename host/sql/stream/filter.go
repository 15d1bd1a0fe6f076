// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// clockHint names the uses of now() that follow the clock.
func (g *generator) clockHint() string {
	hint := "to follow the clock, compare a time with now() in WHERE, HAVING or FILTER, " +
		"as in ts > now() - INTERVAL '1' HOUR or ts < now() - INTERVAL '1' SECOND"
	if g.env.Dialect.Postgres {
		hint += "; days vary in length in a time zone other than UTC, so write '24 hours' instead of '1 day'"
	}
	return hint
}

// filter leaves its conditions to the next reader. Those that begin or cease to hold at a known time, such
// as `ts > now() - interval`, get an expirer instead, which emits or retracts the row then.
func (g *generator) filter(n *plan.Filter, needed plan.ColumnSet) *stream {
	if scan, ok := n.Input.(*plan.Scan); ok && g.adHoc != nil {
		return g.storedScan(scan, n.Conditions, needed)
	}
	s := g.lower(n.Input, needed.WithReads(n.Conditions...))
	var starts, deadlines []*plan.Expr
	allExpire := false
	for _, condition := range n.Conditions {
		switch trend := condition.Trend(); {
		case trend == plan.Expires:
			deadlines = append(deadlines, g.scalar.TurningTime(condition, true))
			allExpire = allExpire || condition.Op != plan.OpOr
		case trend == plan.Starts, trend == plan.ChecksDate && s.weighted:
			starts = append(starts, g.scalar.TurningTime(condition, false))
		default:
			g.where(s, condition)
			if condition.ReadsClock() {
				g.warnTestedOnce(condition)
			}
		}
	}
	if len(starts)+len(deadlines) == 0 {
		return s
	}
	out := g.expire(s, starts, deadlines, needed)
	out.unbounded = s.unbounded && !allExpire
	return out
}

func (g *generator) warnTestedOnce(condition *plan.Expr) {
	defer g.At(condition.Span)()
	g.Warn(fault.SQLVolatile, "this condition is tested once, when a row arrives, and not again as time passes",
		g.clockHint())
}

// warnOfClock warns of the comparisons with the clock in the operands of a group or window function.
func (g *generator) warnOfClock(operands []*plan.Expr) {
	for _, e := range operands {
		if _, isComparison := e.Op.Mirror(); isComparison && e.ReadsClock() {
			g.warnTestedOnce(e)
		} else {
			g.warnOfClock(e.Args)
		}
	}
}

// expire emits each row at the latest of its starts, and retracts it at the earliest of its deadlines.
// A row with a null among them is dropped.
func (g *generator) expire(s *stream, starts, deadlines []*plan.Expr, needed plan.ColumnSet) *stream {
	r := g.newRecord(s, needed)
	def := &ast.CreateExpirer{Since: g.extremeTime(r, "greatest", starts), Until: g.extremeTime(r, "least", deadlines)}
	in := g.send(r, g.spread(r))
	def.Inputs = inputs(in)
	op := step{
		kind: ident.KindExpirer, definition: def, results: r.results(ast.ScopeInput),
		weighted: s.weighted || def.Until != nil,
	}
	out := g.generate(in, op, needed)
	if def.Since != nil {
		out.keepWindowTimes(0) // a row can leave after the watermark has passed it
		g.keeps("each row until it is due")
	}
	if def.Until != nil {
		g.keeps("each row until it expires")
	}
	return out
}

// extremeTime returns the operand for the least or greatest of some times, or nil if there are none.
func (g *generator) extremeTime(r *record, function string, times []*plan.Expr) ast.Expr {
	switch len(times) {
	case 0:
		return nil
	case 1:
		return r.operand(times[0])
	}
	for _, time := range times {
		g.where(r.from, plan.IsNotNull(time))
	}
	return r.operand(g.scalar.Call(function, times...))
}
