// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// filterBySingleRows turns a join into a semi join if its right side is one row that only the condition
// reads. When that row changes, the left rows that still match are not sent again. The same holds for a
// comparison with the aggregate of a left row's own group.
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
		if join, ok := n.(*plan.Join); ok {
			onlyFilters := join.Type == ast.InnerJoin && r.Columns(join.Right).Intersect(readAbove).Empty()
			readsOneRow := !join.AsOf && !join.Current && join.Within == 0 && r.AtMostOneRow(join.Right)
			filters[n] = onlyFilters && (readsOneRow || r.comparesWithGroup(join))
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

// comparesWithGroup reports whether a join finds one changing group by its key, and has one inequality besides.
// The semi join then sorts its left rows, which would only slow down a query that reads its tables once.
func (r *rewriter) comparesWithGroup(join *plan.Join) bool {
	if join.AsOf || join.Current || join.Within != 0 {
		return false
	}
	var key plan.ColumnSet
	inequalities := 0
	for _, condition := range join.On {
		_, op, right, ok := condition.Between(r.Columns(join.Left), r.Columns(join.Right))
		switch {
		case !ok || op == plan.OpNe:
			return false
		case !op.IsEquality():
			inequalities++
		case right.Op == plan.OpColumn:
			key = key.With(right.Column)
		}
	}
	return inequalities == 1 && r.IsKey(join.Right, key) && !plan.ReadsEventTime(join) && r.hasChangingAggregate(join.Right)
}

// hasChangingAggregate reports whether a plan aggregates, and reads more than files that end.
func (r *rewriter) hasChangingAggregate(root plan.Node) bool {
	var grouped, changing bool
	for _, n := range plan.Nodes(root) {
		switch n := n.(type) {
		case *plan.Aggregate:
			grouped = true
		case *plan.Scan:
			changing = changing || n.Source.Weighted || r.TableBytes == nil || r.TableBytes(n.Source.Name) == 0
		}
	}
	return grouped && changing
}
