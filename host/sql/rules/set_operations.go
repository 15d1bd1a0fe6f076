// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// countSetOperands computes INTERSECT and EXCEPT from how often each side has a row. With ALL, it repeats
// the row for the smaller count, or for the difference.
//
//	Except (a.k), (b.k) AS k
//	├ Scan a
//	└ Scan b
//
// becomes
//
//	Filter left > 0 AND right = 0
//	└ Aggregate count() FILTER (is_left) AS left, count() FILTER (NOT is_left) AS right GROUP BY k
//	  └ Union (a.k, TRUE), (b.k, FALSE) AS k, is_left
//	    ├ Scan a
//	    └ Scan b
func countSetOperands(r *rewriter, n *plan.SetOperation) plan.Node {
	renamed := substitution{}
	union := plan.Mapper{Column: r.renameInto(renamed)}.Map(&n.Union).(*plan.Union)
	isLeft := r.NewColumn("is_left", plan.TypeOf(types.Bool))
	union.Columns = append(union.Columns, isLeft)
	union.Values[0] = append(union.Values[0], plan.Bool(true))
	union.Values[1] = append(union.Values[1], plan.Bool(false))

	// The keys of the groups are the columns of the result.
	counts := r.aggregate(union, nil, r.count("left", plan.Read(isLeft)), r.count("right", plan.Not(plan.Read(isLeft))))
	for _, column := range n.Columns {
		counts.Keys = append(counts.Keys, plan.Definition{Column: column, Value: renamed[column]})
	}
	left := plan.Read(counts.Calls[0].Result)
	right := plan.Read(counts.Calls[1].Result)
	zero := plan.Integer(0)

	switch {
	case n.All && n.Except:
		return r.repeat(counts, plan.Operation(plan.OpSub, left.Type, left, right), "copy")
	case n.All:
		return r.repeat(counts, plan.Case(plan.Compare(plan.OpLt, left, right), left, right), "copy")
	case n.Except:
		return plan.Where(counts, plan.Compare(plan.OpGt, left, zero), plan.Compare(plan.OpEq, right, zero))
	}
	return plan.Where(counts, plan.Compare(plan.OpGt, left, zero), plan.Compare(plan.OpGt, right, zero))
}
