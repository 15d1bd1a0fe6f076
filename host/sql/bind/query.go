// SPDX-License-Identifier: Apache-2.0

package bind

import "github.com/nervix-go/nervix/host/nspl/ast"

// enclosing is what a query sees of the queries around it.
type enclosing struct {
	// with is the innermost named query, or nil.
	with *namedQuery
	// outer is the clause whose columns the query may read, or nil.
	outer *clause
}

// query binds a query.
func (b *Binder) query(q *ast.Query, around enclosing) *scope {
	defer b.enter(q)()
	around = b.declare(q, around)
	s := b.selects(q, around)
	b.limit(s, q, around)
	return s
}

// unlimited binds a query without its LIMIT and OFFSET.
func (b *Binder) unlimited(q *ast.Query, around enclosing) *scope {
	defer b.enter(q)()
	return b.selects(q, b.declare(q, around))
}

// subquery binds a query that stands for a table.
func (b *Binder) subquery(q *ast.Query, around enclosing) *scope {
	s := b.query(q, around)
	b.materialize(s, needsOwnStep)
	s.numberRepeatedNames()
	return s
}

// enter makes q the current query until leave is called. EMIT FINAL covers the subqueries of a statement,
// but not the views that it reads, which have a text of their own.
func (b *Binder) enter(q *ast.Query) (leave func()) {
	restore := b.At(q.Span)
	final := b.final
	if q.Text.Value != "" {
		b.final = q.Final
	}
	return func() {
		b.final = final
		restore()
	}
}

// selects binds the SELECTs of a query, and its ORDER BY.
func (b *Binder) selects(q *ast.Query, around enclosing) *scope {
	if len(q.Selects) > 1 {
		return b.setOperations(q, around)
	}
	return b.selectFrom(q.Selects[0], q.OrderBy, around)
}
