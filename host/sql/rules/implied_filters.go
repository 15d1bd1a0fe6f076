// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// addImpliedFilters finds what a disjunction in a join requires of each table by itself. push_filters then
// tests that before the table's rows are stored.
//
//	Join INNER ON (a.n = 1 AND b.n = 2) OR (a.n = 3 AND b.n > a.n)
//
// becomes
//
//	Join INNER ON ((a.n = 1 AND b.n = 2) OR (a.n = 3 AND b.n > a.n)) AND (a.n = 1 OR a.n = 3)
func addImpliedFilters(r *rewriter, n *plan.Join) plan.Node {
	if n.Type != ast.InnerJoin && n.Type != ast.SemiJoin || n.AsOf || n.Current {
		return n
	}
	join := plan.Copy(n)
	for _, condition := range n.On {
		if condition.Op != plan.OpOr {
			continue
		}
		for _, table := range append(innerOperands(n.Left), innerOperands(n.Right)...) {
			columns := r.Columns(table)
			if implied := impliedBy(condition, columns); implied != nil && !columns.Covers(condition) {
				join.On = append(join.On, implied)
			}
		}
	}
	return join
}

// innerOperands returns the inputs of a tree of plain joins in their order, or else n itself.
func innerOperands(n plan.Node) []plan.Node {
	if join, ok := n.(*plan.Join); ok && isPlainJoin(join) {
		return append(innerOperands(join.Left), innerOperands(join.Right)...)
	}
	return []plan.Node{n}
}

// impliedBy returns a condition on some columns that is true wherever e is, or nil if it finds none. It omits
// parts that can fail, because others may guard them.
func impliedBy(e *plan.Expr, columns plan.ColumnSet) *plan.Expr {
	if columns.Covers(e) && !e.ReadsNoColumn() && !e.CanFail() && !e.IsVolatile() {
		return e
	}
	if e.Op != plan.OpAnd && e.Op != plan.OpOr {
		return nil
	}
	var parts []*plan.Expr
	for _, arg := range e.Args {
		if part := impliedBy(arg, columns); part != nil {
			parts = append(parts, part)
		}
	}
	switch {
	case e.Op == plan.OpAnd && len(parts) > 0:
		return plan.And(parts...)
	case len(parts) == len(e.Args):
		return plan.Or(parts...)
	}
	return nil
}
