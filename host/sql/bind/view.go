// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A Statement is a bound view, or a bound query of current rows.
type Statement struct {
	Query *plan.Query
	// Limit and Offset are left to the reader of the result. Limit is nil for all rows.
	Limit  *ast.Uint
	Offset uint64
	// Reads lists the tables, views and relays that the query depends on, also through other views.
	Reads []ident.Ref
}

// View binds a view. compile is called for each view that it reads and that has no ast.Layout.
func (b *Binder) View(v *ast.CreateView, compile func(*ast.CreateView) *sqlapi.Plan) Statement {
	b.viewName = v.DefName()
	b.compileView = compile
	var s *scope
	var limit *ast.Uint
	if b.env.Sorted {
		s, limit = b.sortedQuery(v.StoredQuery())
	} else {
		s = b.query(v.StoredQuery(), enclosing{})
	}
	b.checkUnlimitedOrder(v)
	if b.env.Bare {
		s.numberRepeatedNames()
	}
	q := b.result(s, b.env.Sorted)
	b.compareLikeSources(q, len(q.Order))
	if w := b.retypedWarning(q); w.Message != "" {
		b.Warn(w.Code, w.Message, "")
	}
	q.Final = v.Query.Final
	if len(v.Key) > 0 {
		q.Key = b.primaryKey(v.Key, s.bindings)
	}
	return Statement{Query: q, Limit: limit, Reads: b.reads}
}

// checkUnlimitedOrder reports an ORDER BY that neither chooses rows nor can be applied by the caller.
func (b *Binder) checkUnlimitedOrder(v *ast.CreateView) {
	q := v.Query
	if len(q.OrderBy) == 0 || q.Limited() || len(q.Selects) == 1 && q.Selects[0].DistinctOn != nil {
		return
	}
	if key := q.OrderBy[0].Expr; key != nil {
		defer b.At(key.Span)()
	}
	const hint = "add LIMIT n for the first rows, or sort when you read the result"
	if b.env.Endless != nil && slices.ContainsFunc(b.reads, b.preventsSorting) {
		b.Fail(fault.SQLUnsupported, "ORDER BY without LIMIT is not supported over a source that does not end", hint)
	}
	if b.env.Sorted {
		return
	}
	if b.env.Bare || !b.Dialect.Postgres {
		b.Warn(fault.SQLUnsupported, "ORDER BY without LIMIT has no effect on a stream of rows", hint)
		return
	}

	// As in PostgreSQL, a query of the view gets its order, but only as far as the view stores the keys.
	if _, complete := b.storedOrder(v); !complete {
		b.Warn(fault.SQLUnsupported, "the view does not store a sort key of its ORDER BY, so its readers do not get that order",
			"select the values, unless they are jsonb or char(n), or sort when you read the view")
	}
}

// preventsSorting reports whether the rows that come from an input can never be sorted. A view over
// changing rows stores its own, so its readers can sort them at any time. A bare query must wait for the last one.
func (b *Binder) preventsSorting(input ident.Ref) bool {
	def := b.find(input.Kind, string(input.Name))
	view, _ := def.(*ast.CreateView)
	changes := ast.AsKeyedTable(def) != nil || view != nil && view.Compiled != nil && view.Compiled.Updating
	return b.env.Endless(input.Name) && (b.env.Bare || !changes)
}

// primaryKey returns the indexes of the columns that a PRIMARY KEY names.
func (b *Binder) primaryKey(names []ast.SQLName, columns []binding) (key []int) {
	for _, name := range names {
		i := b.mustLookUp(columns, "", name)
		if slices.Contains(key, i) {
			b.FailAt(name.Span, fault.SQLName, "PRIMARY KEY names `"+name.Text+"` twice", "remove one")
		}
		key = append(key, i)
	}
	return key
}

// Scan binds a query of the current rows of one view, which have the given schema. The plan is a Scan with
// filters and projections.
func (b *Binder) Scan(q *ast.Query, schema *types.Schema) Statement {
	reject := func() {
		b.Fail(fault.SQLUnsupported, "a query of current rows reads one view, without joins, groups, ranks or subqueries",
			"create a view for this query, and select from that")
	}
	tables := q.Tables()
	if len(tables) != 1 {
		reject()
	}
	b.addRelay(objectName(tables[0].Name), schemaColumns(schema), &ast.Layout{})
	s := b.unlimited(q, enclosing{})
	s.numberRepeatedNames()
	bound := Statement{Query: b.result(s, true)}
	for _, n := range plan.Nodes(bound.Query.Root) {
		switch n.(type) {
		case *plan.Scan, *plan.Filter, *plan.Project:
		default:
			reject()
		}
	}
	bound.Limit, bound.Offset = b.constantRange(q)
	return bound
}
