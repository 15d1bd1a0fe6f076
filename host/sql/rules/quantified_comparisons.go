// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// splitQuantifiedComparison is comparesWithAny with a scalar subquery for each aggregate. The
// comparison with the extreme can then be looked up, so a new extreme does not visit all rows.
//
//	Apply (n) < ANY (m) AS less
//	├ Scan a
//	└ Scan b
//
// becomes
//
//	Project CASE WHEN n < max THEN TRUE WHEN has_null OR .. THEN NULL ELSE FALSE END AS less
//	└ Apply AS has_null
//	  ├ Apply AS max
//	  │ ├ Scan a
//	  │ └ Aggregate max(m)
//	  │   └ Scan b
//	  └ Aggregate max(m#2 IS NULL)
//	    └ Scan b
func splitQuantifiedComparison(r *rewriter, n *plan.Apply) plan.Node {
	if n.Kind != plan.ApplyAny || n.Op == plan.OpEq || plan.ReadsEventTime(n) || !plan.OuterColumns(n).Empty() {
		return n
	}
	operand, value := n.Operands[0], n.Values[0]
	canBeSorted := operand.Type.IsScalar() && !operand.Is(types.Bool) && !operand.Is(types.Bytes)
	if !canBeSorted || operand.IsVolatile() || value.IsVolatile() || !r.hasChangingAggregate(r.aggregate(n.Subquery, nil)) {
		return n
	}

	rows := n.Input
	_, another := r.fork(n.Subquery)
	addAggregate := func(callOf func(value *plan.Expr) *plan.Call) *plan.Expr {
		subquery, renamed := another()
		call := callOf(renamed.expr(value))
		result := r.NewColumn(call.Result.Name, call.Result.Type)
		rows = &plan.Apply{
			Place: r.place(), Kind: plan.ApplyScalar, Input: rows, Subquery: r.aggregate(subquery, nil, call),
			Values: []*plan.Expr{plan.Read(call.Result)}, Result: result,
		}
		return plan.Read(result)
	}
	var tests []*plan.Expr
	for _, function := range decidingExtremes[n.Op] {
		extreme := addAggregate(func(value *plan.Expr) *plan.Call { return r.extreme(function, value) })
		tests = append(tests, plan.Compare(n.Op, operand, extreme))
	}
	result := threeValued(plan.Or(tests...), comparesNull(operand, addAggregate(r.hasNull)))
	if !n.Result.Type.Optional {
		result = plan.NotNull(result)
	}
	return define(rows, n.Result, result)
}
