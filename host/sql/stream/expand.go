// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// oneRow generates the row of a SELECT without FROM.
func (g *generator) oneRow() *stream {
	return g.generate(newStream(""), step{kind: ident.KindExpander, definition: &ast.CreateExpander{}}, plan.ColumnSet{})
}

func (g *generator) unnest(n *plan.Unnest, needed plan.ColumnSet) *stream {
	r := g.newRecord(g.lower(n.Input, needed.WithReads(n.List)), needed.Intersect(g.Columns(n.Input)))
	return g.expander(r, &ast.CreateExpander{Unnest: r.operand(n.List)}, n.Item, n.Ordinal, needed)
}

func (g *generator) series(n *plan.Series, needed plan.ColumnSet) *stream {
	r := g.newRecord(g.lower(n.Input, needed.WithReads(n.Start, n.Stop, n.Step)), needed.Intersect(g.Columns(n.Input)))
	def := &ast.CreateExpander{
		Series: []ast.Expr{r.operand(n.Start), r.operand(n.Stop), r.operand(n.Step)}, Inclusive: n.Inclusive,
	}
	return g.expander(r, def, n.Item, n.Ordinal, needed)
}

func (g *generator) assert(n *plan.Assert, needed plan.ColumnSet) *stream {
	r := g.newRecord(g.lower(n.Input, needed.WithReads(n.Condition)), needed)
	def := &ast.CreateExpander{Assert: []ast.Expr{r.operand(n.Condition), g.constant(plan.String(n.Message))}}
	g.keeps("a count of each row that fails")
	return g.expander(r, def, nil, nil, needed)
}

// expand generates an expander whose rows have the carried columns and an item of the list.
func (g *generator) expand(s *stream, carried plan.ColumnSet, list *plan.Expr, item *plan.Column) *stream {
	r := g.newRecord(s, carried)
	return g.expander(r, &ast.CreateExpander{Unnest: r.operand(list)}, item, nil, carried.With(item))
}

// expander sends a record to an expander that has its own clauses. item and ordinal may be nil. A retraction
// reaches the same subtask as its insertion, which an assertion relies on.
func (g *generator) expander(r *record, def *ast.CreateExpander, item, ordinal *plan.Column, needed plan.ColumnSet) *stream {
	in := g.send(r, g.spread(r))
	def.Inputs = inputs(in)
	op := step{kind: ident.KindExpander, definition: def, results: r.results(ast.ScopeInput), weighted: in.weighted}
	if item != nil {
		op.results[item] = path(ast.ScopeInput, ast.ItemField)
	}
	if ordinal != nil {
		op.results[ordinal] = path(ast.ScopeInput, ast.OrdinalField)
	}
	return g.generate(in, op, needed)
}
