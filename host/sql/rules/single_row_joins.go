// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// filterBySingleRows turns a join into a semi join if its right side is one row that only the condition
// reads. When that row changes, the left rows that still match are not sent again.
//
//	Join INNER ON n > mean
//	├ Scan a
//	└ Aggregate avg(n) AS mean
//
// becomes
//
//	Join SEMI ON n > mean
//	├ Scan a
//	└ Aggregate avg(n) AS mean
func filterBySingleRows(r *rewriter, root plan.Node) plan.Node {
	filters := map[plan.Node]bool{}
	readAbove := plan.SetOf(r.outputs...)
	for _, n := range slices.Backward(plan.Nodes(root)) {
		if join, ok := n.(*plan.Join); ok && isPlainJoin(join) {
			filters[n] = r.Columns(join.Right).Intersect(readAbove).Empty() && r.AtMostOneRow(join.Right)
		}
		readAbove = readAbove.WithReads(plan.Exprs(n)...)
	}

	var visit func(plan.Node) plan.Node
	visit = once(func(n plan.Node) plan.Node {
		rewritten := plan.Mapper{Input: visit}.Map(n)
		if filters[n] {
			rewritten.(*plan.Join).Type = ast.SemiJoin
		}
		return rewritten
	})
	return visit(root)
}
