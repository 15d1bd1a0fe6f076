// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// closestMatch binds an ASOF join that the joiner cannot run, because a further condition such as a.n <> b.n reads
// both sides. The closest right row may fail that condition, so each left row takes the first of all its matches.
// on and withSubqueries divide the conditions. The result is nil for other joins.
func (j *joining) closestMatch(on, withSubqueries []*plan.Expr) plan.Node {
	if !j.AsOf || j.Right.SystemTime != nil || j.Type != ast.InnerJoin && j.Type != ast.LeftJoin {
		return nil
	}
	left, right := j.Columns(j.left.node), j.Columns(j.right.node)
	hasFurther := len(withSubqueries) > 0
	var order []plan.SortKey
	for _, condition := range on {
		_, op, value, _ := condition.Between(left, right)
		switch {
		case op == plan.OpGt, op == plan.OpGe:
			order = append(order, plan.SortKey{Value: value, Descending: true})
		case op == plan.OpLt, op == plan.OpLe:
			order = append(order, plan.SortKey{Value: value})
		case !op.IsEquality() && left.ReadBy(condition) && right.ReadBy(condition):
			hasFurther = true
		}
	}
	if !hasFurther || len(order) != 1 {
		return nil
	}
	closest := j.topRows(j.filter(j.right.node, j.on...), nil, order, 1)
	return &plan.Apply{Place: j.step(), Kind: plan.ApplyLateral, Input: j.left.node, Subquery: closest, Type: j.Type}
}
