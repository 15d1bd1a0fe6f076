// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// A namedQuery is a query of a WITH clause.
type namedQuery struct {
	ast.NamedQuery
	// owner is the query with that clause. around includes the named queries before this one.
	owner  *ast.Query
	around enclosing
	// shared is the result that all uses read, or nil if each binds the query again.
	shared *scope
	// omitted is nil unless the query is a result of Binder.unrolled.
	omitted *ast.Query
}

// declare adds the named queries of q to those that are visible.
func (b *Binder) declare(q *ast.Query, around enclosing) enclosing {
	for i, named := range q.With {
		b.Spend()
		var omitted *ast.Query
		if named.Recursive && b.ReadsOnlyCatalog() {
			named, omitted = b.unrolled(q.With, i)
		}
		if named.Recursive { // the executor of ad-hoc queries has replaced those that it supports
			b.FailAt(named.Name.Span, fault.SQLUnsupported, "WITH RECURSIVE is not supported here",
				"it can begin a plain view over stored rows, or be in an ad-hoc statement if it uses only its own "+
					"tables and columns; elsewhere, write one join for each level")
		}
		if named.ReadsLater && b.Dialect.PostgresNames() {
			b.FailAt(named.Name.Span, fault.SQLUnsupported, "a query of WITH RECURSIVE cannot read a later one",
				"define `"+named.Name.Text+"` after the queries that it reads")
		}
		if slices.ContainsFunc(q.With[:i], func(other ast.NamedQuery) bool { return other.Name.Text == named.Name.Text }) {
			b.FailAt(named.Name.Span, fault.SQLName, "WITH defines `"+named.Name.Text+"` twice", "rename one")
		}
		around.with = &namedQuery{NamedQuery: named, owner: q, around: around, omitted: omitted}
	}
	return around
}

// findNamed returns the innermost query with a name, or nil. PostgreSQL's dialect prefers the exact spelling.
// innermost may be nil.
func (b *Binder) findNamed(innermost *namedQuery, name string) (found *namedQuery) {
	for n := innermost; n != nil; n = n.around.with {
		if b.Dialect.PostgresNames() && n.Name.Text == name {
			return n
		}
		if found == nil && strings.EqualFold(n.Name.Text, name) {
			found = n
		}
	}
	return found
}

// mentions returns how many operands of FROM have the name of n.
func (n *namedQuery) mentions() (count int) {
	ast.InspectSQL(n.owner, func(node any) bool {
		if item, ok := node.(*ast.FromItem); ok && item.Point == nil && strings.EqualFold(item.Name.Text, n.Name.Text) {
			count++
		}
		return node != n.Query
	})
	return count
}

// readNamedQuery binds one use of a named query. Each use has its own plan, into which the rules can push
// filters. But all uses of a volatile query must see the same rows.
func (b *Binder) readNamedQuery(n *namedQuery) *scope {
	if n.shared != nil {
		return b.share(n.shared)
	}
	s := b.subquery(n.Query, n.around)
	if n.omitted != nil {
		b.rejectOmittedRounds(s, n)
	}
	b.rename(s, "", n.Columns[:min(len(n.Columns), len(s.bindings))])
	if !isVolatile(s.node) || n.mentions() < 2 || !plan.OuterColumns(s.node).Empty() {
		return s
	}
	n.shared = s
	return b.share(s)
}

func isVolatile(root plan.Node) bool {
	return slices.ContainsFunc(plan.Nodes(root), func(n plan.Node) bool {
		return slices.ContainsFunc(plan.Exprs(n), (*plan.Expr).IsVolatile)
	})
}

// share returns a further reader of the rows of original.
func (b *Binder) share(original *scope) *scope {
	node := &plan.Share{Place: b.step(), Input: original.node}
	used := plan.Reads(slices.Concat(original.values(), original.key, sortValues(original.rowOrder()))...)
	copies := map[*plan.Column]*plan.Expr{}
	for _, column := range b.List(used.Intersect(b.Columns(original.node))) {
		b.Spend()
		definition := b.Define(column.Name, plan.Read(column))
		node.Columns = append(node.Columns, definition)
		copies[column] = plan.Read(definition.Column)
	}
	substitute := func(value *plan.Expr) *plan.Expr { return value.Substitute(copies).TypedAs(value.Type) }
	s := *original
	s.node = node
	s.elementOrder = nil
	s.key = replaceAll(s.key, substitute)
	s.replaceValues(substitute)
	return &s
}
