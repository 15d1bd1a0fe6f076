// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// groupWholePartitions computes the aggregates of a whole partition by a group and a join. A change that
// leaves them as they are, as most leave a maximum, then visits no other row.
//
//	Over max(n) PARTITION BY k
//	└ Scan a
//
// becomes
//
//	Join INNER ON k IS NOT DISTINCT FROM k#2
//	├ Scan a
//	└ Aggregate max(n) GROUP BY k AS k#2
//	  └ Scan a
func groupWholePartitions(r *rewriter, n *plan.Over) plan.Node {
	needsRanker := func(call *plan.Call) bool { return !aggregatesPartition(n, call) }
	if n.Final || slices.ContainsFunc(n.Calls, needsRanker) || slices.ContainsFunc(n.Partition, (*plan.Expr).IsVolatile) {
		return n
	}
	// A group by a window bound would reject late rows, which OVER does only under EMIT FINAL.
	if plan.ReadsEventTime(n) {
		return n
	}
	rows, another := r.fork(n.Input)
	input, renamed := another()
	groups := r.aggregate(input, nil)
	var on []*plan.Expr
	for _, value := range n.Partition {
		key := r.Define(value.ColumnName(), renamed.expr(value))
		groups.Keys = append(groups.Keys, key)
		on = append(on, sameValue(value, plan.Read(key.Column)))
	}
	for _, call := range n.Calls {
		call = plan.Mapper{Expr: renamed.expr}.Call(call)
		call.Frame = plan.Frame{}
		groups.Calls = append(groups.Calls, call)
	}
	join := r.join(rows, groups, ast.InnerJoin, on...)
	join.ForOver = true
	return join
}

// aggregatesPartition reports whether a call sees all rows of its partition, and ignores their order.
func aggregatesPartition(n *plan.Over, call *plan.Call) bool {
	frame := call.Frame
	allArePeers := len(n.Order) == 0 && frame.Unit != ast.FrameRows
	reaches := func(bound plan.FrameBound, end ast.BoundKind) bool {
		return bound.Kind == end || bound.Kind == ast.CurrentRow && allArePeers
	}
	return reaches(frame.Start, ast.UnboundedPreceding) && reaches(frame.End, ast.UnboundedFollowing) &&
		frame.Exclude == ast.ExcludeNoOthers && slices.Contains([]string{"count", "sum", "avg", "min", "max"}, call.Function)
}
