// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// The executor runs only a recursion that is not correlated. But clients also follow chains of types or
// roles in correlated subqueries of the catalog. Those chains are short, so the binder writes out their
// first rounds:
//
//	r AS (seed UNION step)   becomes   r AS (seed UNION (WITH r AS (seed) step) UNION ..)
//
// The query fails if one more round would add a row.

// unrolled returns the named query at an index without recursion, and a query of the rows that this omits.
func (b *Binder) unrolled(clause []ast.NamedQuery, index int) (_ ast.NamedQuery, omitted *ast.Query) {
	named := clause[index]
	seed, step, ok := ast.RecursiveTerms(clause, index)
	if !ok {
		b.FailAt(named.Name.Span, fault.SQLUnsupported, "this form of WITH RECURSIVE is not supported",
			"write WITH RECURSIVE r AS (first rows UNION ALL further rows FROM r)")
	}
	union := step.Selects[0].Operator
	named.Recursive = false
	all, round := &ast.Query{Node: seed.Node}, &seed
	for i := range max(b.env.AdHoc.UnrolledRounds, 1) {
		operator := union
		if i == 0 {
			operator = ast.SetOperator{}
		}
		all.Selects = append(all.Selects, setOperand(operator, round))
		previous, next := named, step
		previous.Query = round
		next.With = append(slices.Clip(step.With), previous)
		round = &next
	}
	named.Query = all
	if union.All {
		return named, round
	}
	known := setOperand(ast.SetOperator{Keyword: "EXCEPT"}, all)
	return named, &ast.Query{Node: seed.Node, Selects: []*ast.Select{setOperand(ast.SetOperator{}, round), known}}
}

// setOperand returns `operator SELECT * FROM (q)`.
func setOperand(operator ast.SetOperator, q *ast.Query) *ast.Select {
	star := ast.SelectItem{Node: q.Node, Expr: &ast.SQLExpr{Node: q.Node, Kind: ast.SQLStar, Star: &ast.Star{}}}
	from := &ast.FromItem{Node: q.Node, Query: q}
	return &ast.Select{Node: q.Node, Operator: operator, Items: []ast.SelectItem{star}, From: from}
}

// rejectOmittedRounds makes the rows of an unrolled recursion fail if they are not all.
func (b *Binder) rejectOmittedRounds(s *scope, n *namedQuery) {
	c := b.newClause("WITH", &scope{}, n.around)
	hasMore := c.subqueryValue(&ast.SQLExpr{Kind: ast.SQLSubquery, Text: "exists", Query: n.omitted})
	message := fmt.Sprintf("WITH RECURSIVE in a correlated subquery has more than %d rounds; begin the statement with it",
		b.env.AdHoc.UnrolledRounds)
	s.node = c.filter(s.node, b.FailIf(hasMore, message))
}
