// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// RewriteAdHoc applies the rules for a query that runs once.
func RewriteAdHoc(c *plan.Context, q *plan.Query) *plan.Query {
	list := adHocRules
	if isSelection(q.Root) {
		list = selectionRules
	}
	for _, rule := range list {
		if !rule.viewsOnly {
			q = rule.Apply(c, q)
		}
	}
	return q
}

// adHocRules replaces the first of List, because stored rows have no order of arrival.
var adHocRules = append([]Rule{{Name: "sessions", rewrite: eachNode(expandSessions)}}, List[1:]...)

// selectionRules are all that can change a plan for which isSelection holds. Such a query takes
// less time to run than the other rules would.
var selectionRules = []Rule{SimplifyConditions, {rewrite: pushFilters}, {rewrite: pruneColumns}}

// isSelection reports whether a plan only filters and extends the rows of one relation.
func isSelection(n plan.Node) bool {
	switch n := n.(type) {
	case *plan.Filter:
		return isSelection(n.Input)
	case *plan.Project:
		return isSelection(n.Input)
	}
	_, isScan := n.(*plan.Scan)
	return isScan
}

// expandSessions computes the bounds of SESSION by window functions, which need no watermark.
//
//	SESSION(a PARTITION BY k, ts, gap)
//
// becomes
//
//	Project first AS window_start, last + gap AS window_end
//	└ Over max(ts) AS last PARTITION BY k, first
//	  └ Over max(CASE WHEN ts < previous + gap THEN NULL ELSE ts END) AS first PARTITION BY k ORDER BY ts
//	    └ Over lag(ts) AS previous PARTITION BY k ORDER BY ts
//	      └ Scan a
func expandSessions(r *rewriter, n *plan.TimeWindow) plan.Node {
	if n.Kind != plan.Session {
		return n
	}
	node := plan.Where(n.Input, plan.IsNotNull(n.Time))
	over := func(name string, call plan.Call, partition []*plan.Expr, order ...plan.SortKey) *plan.Expr {
		call.Result = r.NewColumn(name, n.Time.Type.OrNull())
		node = &plan.Over{Place: n.Place, Input: node, Partition: partition, Order: order, Calls: []*plan.Call{&call}}
		return plan.Read(call.Result)
	}
	latest := func(time *plan.Expr) plan.Call {
		frame := plan.Frame{Unit: ast.FrameRange, End: plan.FrameBound{Kind: ast.CurrentRow}}
		return plan.Call{Function: "max", Args: []*plan.Expr{time}, Frame: frame}
	}
	byTime := plan.SortKey{Value: n.Time}

	previous := over("previous", plan.Call{Function: "lag", Args: []*plan.Expr{n.Time, plan.Integer(1)}}, n.Partition, byTime)
	continues := plan.Compare(plan.OpLt, n.Time, plan.Shift(previous, n.Size))
	first := over("first", latest(plan.Case(continues, plan.Null(n.Time.Type), n.Time)), n.Partition, byTime)
	last := over("last", latest(n.Time), append(slices.Clip(n.Partition), first))
	return plan.Extend(node,
		plan.Definition{Column: n.Start, Value: plan.NotNull(first)},
		plan.Definition{Column: n.End, Value: plan.Shift(plan.NotNull(last), n.Size)})
}
