// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

	"github.com/nervix-go/nervix/host/sql/plan"
)

// inlineConstantSide removes a join with rows that read no table, by computing them for each row of the
// other side. That needs no state, and keeps the event time. A join that looks up one of several rows by
// a key stays.
//
//	Join INNER ON n > limit
//	├ Scan a
//	└ Project 10 AS limit
//	  └ Values ()
//
// becomes
//
//	Filter n > limit
//	└ Project 10 AS limit
//	  └ Scan a
func inlineConstantSide(r *rewriter, n *plan.Join) plan.Node {
	if !isPlainJoin(n) {
		return n
	}
	for _, sides := range [][2]plan.Node{{n.Right, n.Left}, {n.Left, n.Right}} {
		inlined := replaceOneRow(sides[0], sides[1])
		if inlined != nil && (r.AtMostOneRow(sides[0]) || !r.equates(n.On, n.Left, n.Right)) {
			return plan.Where(inlined, n.On...)
		}
	}
	return n
}

// replaceOneRow returns n computed for each of some rows. It returns nil unless n is constant.
func replaceOneRow(n, rows plan.Node) plan.Node {
	if _, ok := n.(*plan.Values); ok {
		return rows
	}
	input := rowWiseInput(n)
	if input == nil || slices.ContainsFunc(plan.Exprs(n), (*plan.Expr).IsVolatile) {
		return nil
	}
	input = replaceOneRow(input, rows)
	if input == nil {
		return nil
	}
	return withInput(n, input)
}
