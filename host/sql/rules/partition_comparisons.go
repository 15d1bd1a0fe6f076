// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

	"github.com/nervix-go/nervix/host/sql/plan"
)

// joinByPartitionComparison moves a comparison with the aggregate of a partition into the join that
// groupWholePartitions has added, so that filterBySingleRows finds it. It moves no other condition,
// because one that can fail must stay behind those that guard it.
//
//	Filter n > mean
//	└ Join INNER ON k = k#2
//	  ├ Scan a
//	  └ Aggregate avg(n) AS mean GROUP BY k#2
//
// becomes
//
//	Join INNER ON k = k#2 AND n > mean
//	├ Scan a
//	└ Aggregate avg(n) AS mean GROUP BY k#2
func joinByPartitionComparison(r *rewriter, n *plan.Filter) plan.Node {
	join, ok := n.Input.(*plan.Join)
	if !ok || !join.ForOver {
		return n
	}
	for i, condition := range n.Conditions {
		_, op, _, compares := condition.Between(r.Columns(join.Left), r.Columns(join.Right))
		mayBeGuarded := i > 0 && condition.CanFail()
		if compares && !op.IsEquality() && !mayBeGuarded && !condition.IsVolatile() && !condition.ReadsClock() {
			join = plan.Copy(join)
			join.On = append(slices.Clone(join.On), condition)
			return plan.Where(join, slices.Concat(n.Conditions[:i], n.Conditions[i+1:])...)
		}
	}
	return n
}
