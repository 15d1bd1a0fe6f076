// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// expandGroupingSets repeats each row for the sets, with nulls for the keys outside its set, so that one
// aggregator computes them all. The empty set has a row even without input, and so needs another.
//
//	Aggregate sum(n) GROUP BY a, b SETS (a, b), (a), ()
//	└ Scan t
//
// becomes
//
//	Union
//	├ Aggregate sum(n) GROUP BY a, CASE WHEN set IN (0) THEN b END, set
//	│ └ Series FROM 0 TO 2 EXCLUSIVE STEP 1 AS set
//	│   └ Scan t
//	└ Project 2 AS set
//	  └ Aggregate sum(n)
//	    └ Scan t
func expandGroupingSets(r *rewriter, n *plan.Aggregate) plan.Node {
	if n.Sets == nil {
		return n
	}
	var keyed, empty []int
	for i, set := range n.Sets {
		if len(set) > 0 {
			keyed = append(keyed, i)
		} else {
			empty = append(empty, i)
		}
	}
	n = plan.Copy(n)
	if n.SetIndex == nil {
		n.SetIndex = r.NewColumn(plan.SetIndexName, plan.TypeOf(types.I64))
	}
	if len(empty) == 0 {
		return r.keyedSets(n, keyed)
	}
	if len(keyed) == 0 {
		return r.emptySets(n, empty)
	}

	// Each input of the union starts as a copy of n, and the union defines the original columns.
	n.Input, _ = r.fork(n.Input)
	first, firstColumns := r.clone(n)
	second, secondColumns := r.clone(n)
	columns := plan.Defined(n)
	return &plan.Union{
		Place:   n.Place,
		Inputs:  []plan.Node{r.keyedSets(first.(*plan.Aggregate), keyed), r.emptySets(second.(*plan.Aggregate), empty)},
		Values:  [][]*plan.Expr{firstColumns.exprs(plan.ReadAll(columns)), secondColumns.exprs(plan.ReadAll(columns))},
		Columns: columns,
	}
}

// keyedSets computes the sets of n that have the given indexes.
func (r *rewriter) keyedSets(n *plan.Aggregate, sets []int) plan.Node {
	input, index := r.repeatForSets(n.Input, sets)
	keys := slices.Clone(n.Keys)
	for i, key := range keys {
		with, without := partition(sets, func(set int) bool { return slices.Contains(n.Sets[set], i) })
		if len(without) > 0 {
			keys[i].Value = plan.OnlyIf(isOneOf(index, with), key.Value)
		}
	}
	return r.aggregate(input, append(keys, plan.Definition{Column: n.SetIndex, Value: index}), n.Calls...)
}

// emptySets is keyedSets for sets without keys.
func (r *rewriter) emptySets(n *plan.Aggregate, sets []int) plan.Node {
	total, index := r.repeatForSets(r.aggregate(n.Input, nil, n.Calls...), sets)
	columns := []plan.Definition{{Column: n.SetIndex, Value: index}}
	for _, key := range n.Keys {
		columns = append(columns, plan.Definition{Column: key.Column, Value: plan.Null(key.Column.Type)})
	}
	return plan.Extend(total, columns...)
}

// repeatForSets repeats each row for some ascending indexes, and returns the index of a row.
func (r *rewriter) repeatForSets(input plan.Node, sets []int) (plan.Node, *plan.Expr) {
	last := sets[len(sets)-1]
	if len(sets) == 1 {
		return input, plan.Integer(int64(last))
	}
	series := r.repeat(input, plan.Integer(int64(last+1)), "set")
	index := plan.Read(series.Item)
	if len(sets) == last+1 {
		return series, index
	}
	return plan.Where(series, isOneOf(index, sets)), index
}

func isOneOf(x *plan.Expr, numbers []int) *plan.Expr {
	args := []*plan.Expr{x}
	for _, number := range numbers {
		args = append(args, plan.Integer(int64(number)))
	}
	return plan.Operation(plan.OpIn, plan.TypeOf(types.Bool), args...)
}
