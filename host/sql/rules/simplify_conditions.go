// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

	"github.com/nervix-go/nervix/host/sql/plan"
)

// simplifyConditions splits conditions into as many conjuncts as it can, because each can move by itself
// or become the key of a join. It removes double negations, and extracts what all sides of an OR share.
//
//	Filter (a = b AND x > 1) OR (b = a AND y > 2)
//
// becomes
//
//	Filter a = b AND (x > 1 OR y > 2)
func simplifyConditions(_ *rewriter, n plan.Node) plan.Node {
	switch n := n.(type) {
	case *plan.Filter:
		return plan.Where(n.Input, conjuncts(n.Conditions...)...)
	case *plan.Join:
		n = plan.Copy(n)
		n.On = conjuncts(n.On...)
		return n
	case *plan.Apply:
		n = plan.Copy(n)
		n.On = conjuncts(n.On...)
		return n
	}
	return n
}

// conjuncts returns conditions that are all true exactly if the given ones are.
func conjuncts(conditions ...*plan.Expr) (parts []*plan.Expr) {
	for _, e := range conditions {
		switch {
		case e.IsBool(true):
		case e.Op == plan.OpAnd:
			parts = append(parts, conjuncts(e.Conjuncts()...)...)
		case e.Op == plan.OpNot && e.Args[0].Op == plan.OpNot:
			parts = append(parts, conjuncts(e.Args[0].Args[0].WrittenAs(e))...)
		case e.Op == plan.OpOr:
			parts = append(parts, factor(e)...)
		default:
			parts = append(parts, e)
		}
	}
	return parts
}

// factor returns the equalities that all sides of an OR have, followed by the rest of it. It leaves
// inequalities inside, because bounds between event times would turn a join into one that has late rows.
func factor(or *plan.Expr) []*plan.Expr {
	var sides [][]*plan.Expr
	for _, side := range or.Args {
		sides = append(sides, conjuncts(side))
	}
	// An equality that can fail may rely on the conjuncts before it.
	common, _ := partition(sides[0], func(e *plan.Expr) bool {
		lacks := func(side []*plan.Expr) bool { return !hasEquality(side, e) }
		return !e.IsVolatile() && (!e.CanFail() || e == sides[0][0]) && !slices.ContainsFunc(sides, lacks)
	})
	if len(common) == 0 {
		return []*plan.Expr{or}
	}
	var rest []*plan.Expr
	for _, side := range sides {
		side = slices.DeleteFunc(side, func(e *plan.Expr) bool { return hasEquality(common, e) })
		if len(side) == 0 {
			return common
		}
		rest = append(rest, plan.And(side...))
	}
	return append(common, plan.Or(rest...))
}

// hasEquality reports whether e is an equality that a list has too, with its operands in either order.
func hasEquality(list []*plan.Expr, e *plan.Expr) bool {
	return e.Op.IsEquality() && slices.ContainsFunc(list, func(other *plan.Expr) bool {
		_, op, _, _ := other.Comparison(func(x, y *plan.Expr) bool { return x.Equal(e.Args[0]) && y.Equal(e.Args[1]) })
		return op == e.Op
	})
}
