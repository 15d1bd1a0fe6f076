// SPDX-License-Identifier: Apache-2.0

package rules

import "github.com/nervix-go/nervix/host/sql/plan"

// A substitution maps columns to the expressions that replace them.
type substitution map[*plan.Column]*plan.Expr

func substitutionOf(definitions []plan.Definition) substitution {
	s := make(substitution, len(definitions))
	for _, d := range definitions {
		s[d.Column] = d.Value
	}
	return s
}

func (s substitution) expr(e *plan.Expr) *plan.Expr { return e.Substitute(s) }

func (s substitution) exprs(list []*plan.Expr) (substituted []*plan.Expr) {
	for _, e := range list {
		substituted = append(substituted, s.expr(e))
	}
	return substituted
}

// node returns a copy of n with the substitution applied to its own expressions.
func (s substitution) node(n plan.Node) plan.Node { return plan.Mapper{Expr: s.expr}.Map(n) }

// renameInto returns a function that replaces a column with a new one, and records that in s.
func (r *rewriter) renameInto(s substitution) func(*plan.Column) *plan.Column {
	return func(column *plan.Column) *plan.Column {
		renamed := r.NewColumn(column.Name, column.Type)
		s[column] = plan.Read(renamed)
		return renamed
	}
}

// clone returns a plan with the rows of root in new columns. It reads the same shared inputs.
func (r *rewriter) clone(root plan.Node) (plan.Node, substitution) {
	renamed := substitution{}
	var visit func(plan.Node) plan.Node
	visit = func(n plan.Node) plan.Node {
		// Nested subqueries multiply their copies, so each counts toward the limit.
		r.Spend()
		for range plan.Exprs(n) {
			r.Spend()
		}
		mapper := plan.Mapper{Input: visit, Expr: renamed.expr, Column: r.renameInto(renamed)}
		if _, ok := n.(*plan.Share); ok {
			mapper.Input = nil
		}
		return mapper.Map(n)
	}
	return visit(root), renamed
}

// fork lets a plan use the rows of n several times. first replaces n and has its columns. Each call of
// another returns the same rows in new columns. The rows are computed once, unless n is correlated.
func (r *rewriter) fork(n plan.Node) (first plan.Node, another func() (plan.Node, substitution)) {
	first = n
	switch n.(type) {
	case *plan.Scan, *plan.Share:
	default:
		if plan.OuterColumns(n).Empty() {
			shared, renamed := r.clone(n)
			first = r.share(n, shared, renamed)
		}
	}
	return first, func() (plan.Node, substitution) { return r.clone(first) }
}

// share returns a replacement for n that takes its columns from a shared plan.
func (r *rewriter) share(n, shared plan.Node, values substitution) *plan.Share {
	share := &plan.Share{Place: plan.Place{Span: n.Where()}, Input: shared}
	for _, column := range r.Readable(n) {
		share.Columns = append(share.Columns, plan.Definition{Column: column, Value: values[column]})
	}
	return share
}
