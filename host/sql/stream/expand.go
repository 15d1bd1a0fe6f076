// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

func (g *generator) unnest(n *plan.Unnest, needed plan.ColumnSet) *stream {
	if needed.Has(n.Ordinal) {
		g.Fail(fault.SQLUnsupported, "WITH ORDINALITY is not supported", "select only the elements")
	}
	s := g.lower(n.Input, needed.WithReads(n.List))
	return g.expand(s, needed.Intersect(g.Columns(n.Input)), n.List, n.Item)
}

// expand generates an expander whose rows have the carried columns and an item of the list.
func (g *generator) expand(s *stream, carried plan.ColumnSet, list *plan.Expr, item *plan.Column) *stream {
	r := g.newRecord(s, carried)
	def := &ast.CreateExpander{Unnest: r.operand(list)}
	in := g.send(r, g.spread(r))
	def.Inputs = inputs(in)
	op := step{kind: ident.KindExpander, definition: def, results: r.results(ast.ScopeInput), weighted: in.weighted}
	op.results[item] = path(ast.ScopeInput, ast.ItemField)
	return g.generate(in, op, carried.With(item))
}
