// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// An aggregation whose only keys are window bounds would send every row of a parallel table to one subtask.
// So each subtask of the table aggregates its own rows first, and only those partial results cross the network.
//
// The first stage has durable state like any other, because a redelivered row could not be taken out of a sum.
// Other keys already spread the rows, and for them that state would hold every key on every node.

// splits reports whether a is computed in two stages. s is its input, before any window w.
func (a *aggregation) splits(c *compiler, s *stream, w *windowing, calls []*call) bool {
	if s.table == nil || s.weighted || len(calls) == 0 || c.env.PreAggregates == nil {
		return false
	}
	isBound := func(key *value) bool {
		base, _ := key.unshift()
		return w != nil && !w.session && base.column == w.start
	}
	isWhole := func(one *call) bool { return one.distinct || !retractable(one.function) }
	return all(valuesOf(a.keys), isBound) && !slices.ContainsFunc(calls, isWhole) && c.env.PreAggregates(s.table)
}

// twoStages generates an aggregation for which splits holds.
func (a *aggregation) twoStages(c *compiler, s *stream, w *windowing, calls []*call) *stream {
	c.plan.PreAggregated = append(c.plan.PreAggregated, s.table.DefName())
	first, second := &aggregation{input: a.input, keys: a.keys, local: c.localBranch(s.table)}, &aggregation{}
	partials, totals := columnSet{}, columnSet{}
	for _, key := range a.keys {
		second.keys = append(second.keys, computed{key.column, c.read(key.column)})
		partials[key.column], totals[key.column] = true, true
	}
	// merged applies a function in the first stage, and returns its merged result in the second.
	merged := func(original *call, function string, typ types.Type, operands []*value) *value {
		t, merge := original.result.valueType, function
		t.typ, t.optional = typ, true
		if function == "count" {
			merge = "sum"
		}
		partial := &call{function: function, operands: operands, result: c.newColumn(function, t), source: original.source}
		total := &call{
			function: merge, operands: []*value{c.read(partial.result)}, result: c.newColumn(function, t),
			source: original.source,
		}
		first.calls, second.calls = append(first.calls, partial), append(second.calls, total)
		partials[partial.result], totals[total.result] = true, true
		return c.read(total.result)
	}
	results := make([]*value, len(calls))
	for i, one := range calls {
		switch {
		case one.function == "sum" && one.result.typ.Scalar.Integer():
			// A partial sum that overflowed would be dropped, and the total would be that of the others.
			wide := types.DecimalOf(38, 0)
			results[i] = c.cast(merged(one, "sum", wide, []*value{c.cast(one.operands[0], wide)}), one.result.typ)
		case one.function == "count":
			results[i] = c.apply("coalesce(@1, 0)", merged(one, "count", integerType, one.operands))
		case one.function == "avg":
			x := []*value{c.cast(one.operands[0], doubleType)}
			sum, count := merged(one, "sum", doubleType, x), merged(one, "count", integerType, x)
			results[i] = c.apply("@1 / CAST(nullif(@2, 0) AS F64)", sum, count)
		default:
			results[i] = merged(one, one.function, one.result.typ, one.operands)
		}
	}

	if w != nil {
		s = w.processor(c, s, first, first.calls, partials)
	} else {
		// An aggregator without a key must be unbranched.
		first.keys = []computed{{c.newColumn("all", valueType{typ: integerType}), c.integer(0)}}
		s.unbounded = false
		s = first.aggregator(c, s, first.calls, partials)
	}
	s = second.aggregator(c, s, second.calls, totals)
	for i, one := range calls {
		c.define(s, one.result, results[i])
	}
	return s
}

// localBranch returns a partitioning that leaves each row in the subtask of the table that read it. The
// branch is rescaled together with the table, so a redelivered row always meets the record of its origin.
func (c *compiler) localBranch(t *ast.CreateTable) partitioning {
	defer func(own ast.Parallelism) { c.parallelism = own }(c.parallelism)
	c.parallelism = t.Parallelism
	branch := c.branch([]field{{name: ast.LocalKeyField, value: c.integer(0)}})
	return partitioning{branch: branch, assignments: assignment(ast.LocalKeyField, "0")}
}
