// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// enclosing is what a query sees of the queries around it.
type enclosing struct {
	// with is the innermost named query, or nil.
	with *namedQuery
	// outer is the clause whose columns the query may read, or nil.
	outer *clause
	// outerIsLeft means that outer is the left side of a join in the FROM that is being bound.
	outerIsLeft bool
}

// query binds a query.
func (b *Binder) query(q *ast.Query, around enclosing) *scope {
	defer b.enter(q)()
	around.outerIsLeft = false // q has a FROM of its own
	around = b.declare(q, around)
	s := b.selects(q, around)
	b.limit(s, q, around)
	b.nameColumns(s, q)
	return s
}

// nameColumns applies the list of columns of a view to the result of its query.
func (b *Binder) nameColumns(s *scope, q *ast.Query) {
	if len(q.Columns) == 0 {
		return
	}
	if len(q.Columns) > len(s.bindings) {
		b.FailAt(q.Columns[len(s.bindings)].Span, fault.SQLName, "there are more names than columns", "remove this one")
	}
	s.bindings = slices.Clone(s.bindings)
	for i, name := range q.Columns {
		s.bindings[i].name, s.bindings[i].span = name.Text, name.Span
	}
}

// unlimited binds a query without its LIMIT and OFFSET.
func (b *Binder) unlimited(q *ast.Query, around enclosing) *scope {
	defer b.enter(q)()
	return b.selects(q, b.declare(q, around))
}

// subquery binds a query that stands for a table.
func (b *Binder) subquery(q *ast.Query, around enclosing) *scope {
	s := b.query(q, around)
	b.keepEffects(s)
	b.materialize(s, needsOwnStep)
	if around.outer != nil {
		b.rejectCorrelatedRandom(q, s)
	}
	if !b.Dialect.Postgres {
		s.numberRepeatedNames()
	}
	return s
}

// enter makes q the current query until leave is called. EMIT FINAL covers the subqueries of a statement,
// but not the views that it reads, which have a text of their own.
func (b *Binder) enter(q *ast.Query) (leave func()) {
	if q.Locking != nil { // a session removes the clause where it can honour it
		b.FailAt(q.Locking.Span, fault.SQLUnsupported, "locking rows is not supported in this query",
			"it must be the outermost SELECT, in a database with DIALECT postgres, on the PostgreSQL port")
	}
	restore := b.At(q.Span)
	final, dialect, inlinedViews := b.final, b.Dialect, b.inlinedViews
	if q.OfView {
		b.inlinedViews++
	}
	if q.Zone != "" {
		b.useZone(q.Zone)
	}
	if q.Text.Value != "" {
		b.final = q.Final
		b.Dialect.Uncorrected = q.Uncorrected
		b.Dialect.ExactProducts = q.ExactProducts
	}
	return func() {
		b.final, b.Dialect, b.inlinedViews = final, dialect, inlinedViews
		restore()
	}
}

// useZone applies USING TIME ZONE.
func (b *Binder) useZone(name string) {
	if !b.Dialect.Postgres {
		b.Fail(fault.SQLUnsupported, "USING TIME ZONE needs a database of PostgreSQL's dialect",
			"write ts AT TIME ZONE 'Europe/Berlin'")
	}
	zone, err := pgfunc.FindSessionZone(name)
	if err != nil {
		b.Fail(fault.SQLType, err.Error(), "check its spelling")
	}
	b.Dialect.Zone, b.Dialect.LiteralZone = zone, ""
}

// selects binds the SELECTs of a query, and its ORDER BY.
func (b *Binder) selects(q *ast.Query, around enclosing) *scope {
	if len(q.Selects) > 1 {
		return b.setOperations(q, around)
	}
	s := b.selectFrom(q.Selects[0], q.OrderBy, around)
	b.sortByExactProducts(q, s)
	return s
}
