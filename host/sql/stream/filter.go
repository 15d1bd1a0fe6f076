// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// filter leaves its conditions to the next reader. A condition such as `ts > now() - interval` ceases to
// hold at a known time, so it gets an expirer, which retracts the row then.
func (g *generator) filter(n *plan.Filter, needed plan.ColumnSet) *stream {
	s := g.lower(n.Input, needed.WithReads(n.Conditions...))
	var deadlines []*plan.Expr
	for _, condition := range n.Conditions {
		if deadline := condition.Deadline(); deadline != nil && !s.weighted {
			deadlines = append(deadlines, deadline)
			continue
		}
		g.where(s, condition)
		if condition.Contains(func(part *plan.Expr) bool { return part.Op == plan.OpNow }) {
			restore := g.At(condition.Span)
			g.Warn(fault.SQLVolatile, "this condition is tested once, when a row arrives, and not again as time passes",
				"only a condition of the form ts > now() - INTERVAL '1' HOUR retracts rows")
			restore()
		}
	}
	if len(deadlines) == 0 {
		return s
	}
	return g.expire(s, deadlines, needed)
}

// expire retracts each row at the earliest of its deadlines. A row with a null among them is dropped.
func (g *generator) expire(s *stream, deadlines []*plan.Expr, needed plan.ColumnSet) *stream {
	until := deadlines[0]
	if len(deadlines) > 1 {
		until = g.scalar.Call("least", deadlines...)
		for _, deadline := range deadlines {
			g.where(s, plan.IsNotNull(deadline))
		}
	}
	r := g.newRecord(s, needed)
	def := &ast.CreateExpirer{Until: r.operand(until)}
	in := g.send(r, g.spread(r))
	def.Inputs = inputs(in)
	op := step{kind: ident.KindExpirer, definition: def, results: r.results(ast.ScopeInput), weighted: true}
	out := g.generate(in, op, needed)
	out.unbounded = false
	g.keeps("each row until it expires")
	return out
}
