// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// simplifyOuterJoins stops padding rows that a later condition drops. The join then emits fewer
// retractions, and the condition can move below it.
//
//	Filter b.n > 1
//	└ Join LEFT ON a.k = b.k
//
// becomes
//
//	Filter b.n > 1
//	└ Join INNER ON a.k = b.k
func simplifyOuterJoins(r *rewriter, root plan.Node) plan.Node {
	// visit rewrites n, given that a row is dropped later if one of the required columns is null.
	var visit func(n plan.Node, required plan.ColumnSet) plan.Node
	unconditional := once(func(n plan.Node) plan.Node { return visit(n, plan.ColumnSet{}) })
	visit = func(n plan.Node, required plan.ColumnSet) plan.Node {
		switch node := n.(type) {
		case *plan.Filter:
			required = required.Union(requiredBy(plan.And(node.Conditions...)))
		case *plan.Project:
			for _, d := range node.Columns {
				if required.Has(d.Column) {
					required = required.Union(nullifiers(d.Value))
				}
			}
		case *plan.Join:
			if node.AsOf || node.Current {
				return plan.MapInputs(n, unconditional)
			}
			node = r.withoutPadding(node, required)
			if node.Type == ast.InnerJoin {
				required = required.Union(requiredBy(plan.And(node.On...)))
			}
			n = node
		default:
			return plan.MapInputs(n, unconditional)
		}
		return plan.MapInputs(n, func(input plan.Node) plan.Node { return visit(input, required) })
	}
	return unconditional(root)
}

// withoutPadding returns a join that pads no side of which a column is required. It leaves a join of two
// event times alone, because only package stream knows whether that one is updating.
func (r *rewriter) withoutPadding(n *plan.Join, required plan.ColumnSet) *plan.Join {
	keepsLeft := n.Type.KeepsLeft() && r.Columns(n.Right).Intersect(required).Empty()
	keepsRight := n.Type.KeepsRight() && r.Columns(n.Left).Intersect(required).Empty()
	unchanged := keepsLeft == n.Type.KeepsLeft() && keepsRight == n.Type.KeepsRight()
	if unchanged || plan.ReadsEventTime(n.Left) && plan.ReadsEventTime(n.Right) {
		return n
	}
	join := plan.Copy(n)
	join.Updating = true
	switch {
	case keepsLeft:
		join.Type = ast.LeftJoin
	case keepsRight:
		join.Type = ast.RightJoin
	default:
		join.Type = ast.InnerJoin
	}
	return join
}

// requiredBy returns columns that are not null whenever a condition is true.
func requiredBy(condition *plan.Expr) (columns plan.ColumnSet) {
	switch {
	case condition.Op == plan.OpAnd:
		for _, arg := range condition.Args {
			columns = columns.Union(requiredBy(arg))
		}
	case condition.Op == plan.OpOr:
		columns = requiredBy(condition.Args[0])
		for _, arg := range condition.Args[1:] {
			columns = columns.Intersect(requiredBy(arg))
		}
	case condition.Op == plan.OpNot && condition.Args[0].Op == plan.OpIsNull:
		columns = nullifiers(condition.Args[0].Args[0])
	default:
		columns = nullifiers(condition)
	}
	return columns
}

// nullifiers returns columns each of which makes e null if it is null.
func nullifiers(e *plan.Expr) (columns plan.ColumnSet) {
	switch e.Op {
	case plan.OpColumn:
		return plan.SetOf(e.Column)
	case plan.OpCase:
		if e.Strict {
			return requiredBy(e.Args[0])
		}
	case plan.OpCall:
		if !e.Strict { // it may return a value for null
			break
		}
		fallthrough
	case plan.OpEq, plan.OpNe, plan.OpLt, plan.OpLe, plan.OpGt, plan.OpGe, plan.OpIn, plan.OpNot, plan.OpShift,
		plan.OpAdd, plan.OpSub, plan.OpMul, plan.OpDiv, plan.OpMod, plan.OpNeg, plan.OpCast, plan.OpTryCast:
		for _, arg := range e.Args {
			columns = columns.Union(nullifiers(arg))
		}
	default:
	}
	return columns
}
