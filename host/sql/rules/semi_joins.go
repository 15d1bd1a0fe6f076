// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// findSemiJoin turns EXISTS and IN into a semi or anti join where they are whole conditions, so that
// false and null need not be told apart. NOT IN qualifies only if no value can be null.
//
//	Filter found
//	└ Apply (a.k) = ANY (b.k) AS found
//	  ├ Scan a
//	  └ Scan b
//
// becomes
//
//	Project TRUE AS found
//	└ Apply SEMI ON a.k = b.k
//	  ├ Scan a
//	  └ Scan b
func findSemiJoin(r *rewriter, n *plan.Filter) plan.Node {
	apply, ok := n.Input.(*plan.Apply)
	if !ok || apply.Kind != plan.ApplyExists && (apply.Kind != plan.ApplyAny || apply.Op != plan.OpEq) {
		return n
	}
	defer r.At(apply.Span)()
	on := equalities(apply.Operands, apply.Values)
	result := plan.Read(apply.Result)

	joinType := ast.SemiJoin
	tests, rest := partition(n.Conditions, result.Equal)
	if len(tests) == 0 && !slices.ContainsFunc(on, isOptional) {
		joinType = ast.AntiJoin
		tests, rest = partition(n.Conditions, plan.Not(result).Equal)
	}
	if len(tests) == 0 {
		return n
	}
	// The query may also select the result.
	joined := r.lateral(apply.Input, apply.Subquery, joinType, on...)
	return plan.Where(define(joined, apply.Result, plan.Bool(joinType == ast.SemiJoin)), rest...)
}

func equalities(left, right []*plan.Expr) (conditions []*plan.Expr) {
	for i, x := range left {
		conditions = append(conditions, plan.Compare(plan.OpEq, x, right[i]))
	}
	return conditions
}

func isOptional(e *plan.Expr) bool { return e.Type.Optional }
