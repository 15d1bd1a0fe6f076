// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

	"github.com/nervix-go/nervix/host/sql/plan"
)

// pruneColumns removes the columns and calls that nothing reads.
//
//	Select total
//	└ Aggregate sum(n) AS total, max(s) GROUP BY k
//	  └ Scan a (k, n, s)
//
// becomes
//
//	Select total
//	└ Aggregate sum(n) AS total GROUP BY k
//	  └ Scan a (k, n)
func pruneColumns(r *rewriter, root plan.Node) plan.Node {
	// A column has one definition, so one set serves the whole plan. In this order, all readers of a
	// column come before that definition.
	needed := plan.SetOf(r.outputs...)
	for _, n := range slices.Backward(plan.Nodes(root)) {
		if pruned := prune(n, needed); pruned != nil {
			needed = needed.WithReads(plan.Exprs(pruned)...)
		}
	}
	return plan.Transform(root, func(n plan.Node) plan.Node {
		if pruned := prune(n, needed); pruned != nil {
			return pruned
		}
		return plan.Inputs(n)[0]
	})
}

// prune returns a copy of n that defines no unneeded columns, other than those that determine its rows.
// It returns nil if the node would just pass on its input.
func prune(n plan.Node, needed plan.ColumnSet) plan.Node {
	unusedColumn := func(d plan.Definition) bool { return !needed.Has(d.Column) }
	unusedCall := func(call *plan.Call) bool { return !needed.Has(call.Result) }
	n = plan.Copy(n)
	switch n := n.(type) {
	case *plan.Scan:
		// The positions are those of the source's fields, so they stay.
		for i, column := range n.Columns {
			if !needed.Has(column) {
				n.Columns[i] = nil
			}
		}
	case *plan.Project:
		n.Columns = slices.DeleteFunc(n.Columns, unusedColumn)
		if len(n.Columns) == 0 {
			return nil
		}
	case *plan.Over:
		n.Calls = slices.DeleteFunc(n.Calls, unusedCall)
		if len(n.Calls) == 0 {
			return nil
		}
	case *plan.Share:
		n.Columns = slices.DeleteFunc(n.Columns, unusedColumn)
	case *plan.Aggregate:
		n.Calls = slices.DeleteFunc(n.Calls, unusedCall)
	case *plan.Union:
		for i, values := range n.Values {
			n.Values[i] = atNeeded(values, n.Columns, needed)
		}
		n.Columns = atNeeded(n.Columns, n.Columns, needed)
	}
	return n
}

// atNeeded returns the elements of a list that are at the positions of the needed columns.
func atNeeded[T any](list []T, columns []*plan.Column, needed plan.ColumnSet) (kept []T) {
	for i, column := range columns {
		if needed.Has(column) {
			kept = append(kept, list[i])
		}
	}
	return kept
}
