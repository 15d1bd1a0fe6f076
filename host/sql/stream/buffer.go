// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// bufferSlowCalls returns s, unless commits could wait for a slow function in the step that computes some
// fields of it. The rows then first pass a buffer: an expander without clauses, which queues them while its
// reader is slow. The result has only what that step reads.
func (g *generator) bufferSlowCalls(s *stream, fields []plan.Field) *stream {
	if !s.weighted || !g.mayReadWrites {
		return s
	}
	out, raw := *s, s.successor(s.relay)
	source := cmp.Or(g.sources[s.relay], new(plan.Source))
	if source.Readers != "" { // the reader of a feed must test the address
		raw.conditions, out.conditions = s.conditions[:1], s.conditions[1:]
	}
	computed := slices.Clone(out.conditions)
	for _, f := range fields {
		computed = append(computed, g.resolve(s, f.Value))
	}
	if !slices.ContainsFunc(computed, g.mayBeSlow) {
		return s
	}

	// The key keeps the changes of a row together, and identifies it in a dead letter.
	r := g.newRecord(raw, plan.ColumnSet{})
	for _, i := range source.Key {
		r.copyFields(readField(source.Fields[i].Field, source.Fields[i].Stored))
	}
	key := r.values()
	r.copyFields(computed...)
	if len(key) == 0 {
		key = r.values()
	}
	p := s.partitioning
	if p.branch == "" {
		p = g.partitionBy(r, key)
	}
	in := g.send(r, p)

	var set []ast.Assignment
	for _, f := range r.fields {
		set = append(set, copyInput(f.Name))
	}
	out.relay = g.privateName()
	g.relay(out.relay, in.relay, in.branch)
	def := &ast.CreateExpander{}
	def.Inputs = inputs(in)
	def.Routes = []ast.Route{route(out.relay, g.completeSet(set, true))}
	def.Routes[0].Flush.Omitted = ast.KindOf(ident.KindExpander).Routes.Flushes()
	g.processor(g.privateName(), ident.KindExpander, def)
	return &out
}

// mayBeSlow reports whether a resolved expression calls a WASM function or a costly built-in one.
func (g *generator) mayBeSlow(e *plan.Expr) bool {
	g.checkSize(e)
	return e.Contains(g.scalar.CallsGuest) || expr.IsCostly(g.scalar.NSPL(e, readInput))
}

// copyFields adds the fields that some resolved expressions read. They keep their names, so the expressions
// are also valid for the relay of r.
func (r *record) copyFields(resolved ...*plan.Expr) {
	for _, e := range resolved {
		r.copyFields(e.Args...)
		if e.Op != plan.OpColumn {
			continue
		}
		name := ident.Name(e.Column.Name)
		if name != ast.WeightField && !slices.ContainsFunc(r.fields, func(f plan.Field) bool { return f.Name == name }) {
			r.add(plan.Field{Name: name, Type: e.Column.Type, Value: plan.Read(e.Column)})
		}
	}
}
