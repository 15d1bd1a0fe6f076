// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// This file builds the nodes and expressions that several rules need.

func (r *rewriter) place() plan.Place { return plan.Place{Span: r.Span()} }

func (r *rewriter) join(left, right plan.Node, joinType ast.JoinType, on ...*plan.Expr) *plan.Join {
	return &plan.Join{Place: r.place(), Left: left, Right: right, Type: joinType, On: on}
}

func (r *rewriter) aggregate(input plan.Node, keys []plan.Definition, calls ...*plan.Call) *plan.Aggregate {
	return &plan.Aggregate{Place: r.place(), Input: input, Keys: keys, Calls: calls}
}

// repeat repeats each row count times, and numbers the copies from 0 in a new column.
func (r *rewriter) repeat(input plan.Node, count *plan.Expr, name string) *plan.Series {
	return &plan.Series{
		Place: r.place(), Input: input, Start: plan.Integer(0), Stop: count, Step: plan.Integer(1),
		Item: r.NewColumn(name, count.Type),
	}
}

// count returns count(*) with a filter, which may be nil.
func (r *rewriter) count(name string, filter *plan.Expr) *plan.Call {
	result := r.NewColumn(name, plan.TypeOf(types.I64))
	return &plan.Call{Function: "count", Filter: filter, Empty: plan.Integer(0), Result: result}
}

// extreme returns a call of min or max.
func (r *rewriter) extreme(function string, x *plan.Expr) *plan.Call {
	return &plan.Call{Function: function, Args: []*plan.Expr{x}, Result: r.NewColumn(function, x.Type.OrNull())}
}

// define returns the rows of n with a value for an existing column.
func define(n plan.Node, column *plan.Column, value *plan.Expr) plan.Node {
	return plan.Extend(n, plan.Definition{Column: column, Value: value})
}

// sameValue returns a join condition under which null equals null.
func sameValue(x, y *plan.Expr) *plan.Expr {
	if x.Type.Optional && y.Type.Optional {
		return plan.Compare(plan.OpNotDistinct, x, y)
	}
	return plan.Compare(plan.OpEq, x, y)
}

// withInput returns a node that has one input with another.
func withInput(n, input plan.Node) plan.Node {
	return plan.MapInputs(n, func(plan.Node) plan.Node { return input })
}

// rowWiseInput returns the input of a node that treats each row by itself and keeps its columns. It
// returns nil for other nodes.
func rowWiseInput(n plan.Node) plan.Node {
	switch n := n.(type) {
	case *plan.Filter, *plan.Assert, *plan.Project, *plan.Unnest, *plan.Series:
		return plan.Inputs(n)[0]
	case *plan.TimeWindow:
		if n.Kind != plan.Session {
			return n.Input
		}
	}
	return nil
}

// partition splits a list into the elements that match and the others, in their order.
func partition[T any](list []T, match func(T) bool) (matching, others []T) {
	for _, element := range list {
		if match(element) {
			matching = append(matching, element)
		} else {
			others = append(others, element)
		}
	}
	return matching, others
}
