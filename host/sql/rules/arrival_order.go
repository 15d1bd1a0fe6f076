// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// breakTiesByArrival completes each order that has a processing time. Rows that are read together get the
// same time, so they are numbered before anything can reorder them, and that number becomes the last key.
//
//	Over row_number() ORDER BY seen DESC
//	└ Scan a
//
// becomes
//
//	Over row_number() ORDER BY seen DESC, arrival DESC
//	└ Project sql_arrival() AS arrival
//	  └ Scan a
func breakTiesByArrival(r *rewriter, root plan.Node) plan.Node {
	root = eachNode(nodeByArrival)(r, root)
	q := r.query
	if order := r.orderByArrival(&root, q.Order); len(order) > len(q.Order) {
		name := ast.SortFieldPrefix + strconv.Itoa(len(order))
		arrival := plan.Output{Name: name, Column: order[len(q.Order)].Value.Column, Hidden: true}
		q.Outputs = append(slices.Clip(q.Outputs), arrival)
		q.Order = order
	}
	return root
}

func nodeByArrival(r *rewriter, n plan.Node) plan.Node {
	switch n := n.(type) {
	case *plan.Over:
		over := plan.Copy(n)
		over.Calls = r.callsByArrival(&over.Input, n.Calls)
		// RANGE with an offset needs a single key, so such calls get a node of their own.
		ranges, others := partition(over.Calls, hasRangeOffset)
		if len(others) == 0 {
			return over
		}
		order := r.orderByArrival(&over.Input, n.Order)
		if len(order) > len(n.Order) {
			over.Input = withCalls(over, ranges)
			over.Order, over.Calls = order, others
		}
		return over
	case *plan.TopN:
		top := plan.Copy(n)
		top.Order = r.orderByArrival(&top.Input, n.Order)
		return top
	case *plan.Match:
		match := plan.Copy(n)
		match.Order = r.orderByArrival(&match.Input, n.Order)
		return match
	case *plan.Aggregate:
		groups := plan.Copy(n)
		groups.Calls = r.callsByArrival(&groups.Input, n.Calls)
		return groups
	}
	return n
}

func hasRangeOffset(call *plan.Call) bool {
	return call.Frame.Unit == ast.FrameRange && (call.Frame.Start.Offset != nil || call.Frame.End.Offset != nil)
}

// callsByArrival is orderByArrival for the ORDER BY inside calls, and for the keys of arg_min and arg_max.
func (r *rewriter) callsByArrival(input *plan.Node, calls []*plan.Call) (rewritten []*plan.Call) {
	for _, original := range calls {
		call := *original
		switch function := strings.TrimSuffix(call.Function, "_null"); {
		case call.Distinct:
		case len(call.Order) == 0 && (function == "arg_min" || function == "arg_max"):
			key := plan.SortKey{Value: call.Args[1], Descending: function == "arg_max"}
			call.Order = append(call.Order, r.orderByArrival(input, []plan.SortKey{key})[1:]...)
		default:
			call.Order = r.orderByArrival(input, call.Order)
		}
		rewritten = append(rewritten, &call)
	}
	return rewritten
}

// orderByArrival returns an order with a further key if it has a processing time, and then adds the column
// of that key to *input.
func (r *rewriter) orderByArrival(input *plan.Node, order []plan.SortKey) []plan.SortKey {
	for _, key := range order {
		origin := plan.ProcessingTimeOrigin(*input, key.Value)
		if origin == nil {
			continue
		}
		// The column is optional, because an outer join may pad it.
		arrival := plan.Definition{
			Column: r.NewColumn("arrival", plan.TypeOf(types.I64).OrNull()),
			Value:  &plan.Expr{Op: plan.OpCall, Text: "sql_arrival", Type: plan.TypeOf(types.I64), Volatile: true},
		}
		numbered := plan.Extend(origin, arrival)
		if plan.OuterColumns(origin).Empty() && !plan.OuterColumns(*input).Empty() {
			// A correlated filter becomes a join, which must not move below the numbering. A Share stops it.
			numbered, _ = r.fork(numbered)
		}
		*input = plan.Transform(*input, func(n plan.Node) plan.Node {
			if n == origin {
				return numbered
			}
			return n
		})
		key.Value = plan.Read(arrival.Column)
		return append(slices.Clip(order), key)
	}
	return order
}
