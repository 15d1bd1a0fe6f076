// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// joinSubquery computes the value of a subquery from lateral joins that each add at most one row. It
// joins flags and extremes and not counts, because each change of such a row changes all its outer rows.
//
//	Apply EXISTS AS e
//	├ Scan a
//	└ Filter b.k = a.k
//	  └ Scan b
//
// becomes
//
//	Project NOT (found IS NULL) AS e
//	└ Apply LEFT
//	  ├ Scan a
//	  └ Aggregate GROUP BY TRUE AS found
//	    └ Filter b.k = a.k
//	      └ Scan b
func joinSubquery(r *rewriter, n *plan.Apply) plan.Node {
	var rows plan.Node
	var result *plan.Expr
	switch {
	case n.Kind == plan.ApplyLateral:
		return n
	case n.Kind == plan.ApplyScalar:
		rows, result = r.scalarValue(n.Input, n.Subquery, n.Values[0])
	case n.Kind == plan.ApplyExists:
		rows, result = r.exists(n.Input, n.Subquery)
	case n.Op == plan.OpEq:
		rows, result = r.equalsAny(n)
	default:
		rows, result = r.comparesWithAny(n)
	}
	if !n.Result.Type.Optional {
		result = plan.NotNull(result)
	}
	return define(rows, n.Result, result)
}

func (r *rewriter) lateral(input, subquery plan.Node, joinType ast.JoinType, on ...*plan.Expr) plan.Node {
	return &plan.Apply{Place: r.place(), Kind: plan.ApplyLateral, Input: input, Subquery: subquery, Type: joinType, On: on}
}

// scalarValue joins the only row of a subquery, and returns its value.
func (r *rewriter) scalarValue(input, subquery plan.Node, value *plan.Expr) (plan.Node, *plan.Expr) {
	if hasExactlyOneRow(subquery) {
		return r.lateral(input, subquery, ast.InnerJoin), value
	}
	if r.AtMostOneRow(subquery) {
		padded, columns := r.Nullable(subquery, []*plan.Expr{value})
		return r.lateral(input, padded, ast.LeftJoin), plan.Read(columns[0])
	}
	// The rows are counted above the join, because they are an error only if an outer row needs them.
	rows := r.count("rows", nil)
	only := r.extreme("min", value)
	return &plan.Assert{
		Place:     r.place(),
		Input:     r.lateral(input, r.aggregate(subquery, nil, rows, only), ast.InnerJoin),
		Condition: plan.Compare(plan.OpLe, plan.Read(rows.Result), plan.Integer(1)),
		Message:   "a subquery that is used as a value has more than one row",
	}, plan.Read(only.Result)
}

func hasExactlyOneRow(n plan.Node) bool {
	switch n := n.(type) {
	case *plan.Project:
		return hasExactlyOneRow(n.Input)
	case *plan.Aggregate:
		return len(n.Keys) == 0
	case *plan.Values:
		return true
	}
	return false
}

// exists joins a flag, and returns whether the subquery has a row.
func (r *rewriter) exists(input, subquery plan.Node) (plan.Node, *plan.Expr) {
	flag := r.groupIfAny(subquery)
	return r.lateral(input, flag, ast.LeftJoin), plan.IsNotNull(plan.Read(flag.Keys[0].Column))
}

// groupIfAny returns a single group that exists only if its input has a row. Its key is TRUE.
func (r *rewriter) groupIfAny(input plan.Node, calls ...*plan.Call) *plan.Aggregate {
	found := r.NewColumn("found", plan.TypeOf(types.Bool).OrNull())
	return r.aggregate(input, []plan.Definition{{Column: found, Value: plan.Bool(true)}}, calls...)
}

// equalsAny computes IN. Without a match, it is null if some row might be equal but for its nulls.
func (r *rewriter) equalsAny(n *plan.Apply) (plan.Node, *plan.Expr) {
	matches := equalities(n.Operands, n.Values)
	if !slices.ContainsFunc(matches, isOptional) {
		return r.exists(n.Input, plan.Where(n.Subquery, matches...))
	}
	first, another := r.fork(n.Subquery)
	rows, matched := r.exists(n.Input, plan.Where(first, matches...))

	// For a single value, one flag serves all outer rows.
	if len(matches) == 1 {
		subquery, renamed := another()
		hasNull := r.hasNull(renamed.expr(n.Values[0]))
		rows = r.lateral(rows, r.aggregate(subquery, nil, hasNull), ast.InnerJoin)
		return rows, threeValued(matched, comparesNull(n.Operands[0], plan.Read(hasNull.Result)))
	}

	// Several values are compared without a key. So each side contributes only its rows that have a null.
	var undecided []*plan.Expr
	for _, side := range [][]*plan.Expr{n.Operands, n.Values} {
		if !slices.ContainsFunc(side, isOptional) {
			continue
		}
		subquery, renamed := another()
		var found *plan.Expr
		rows, found = r.exists(rows, plan.Where(subquery, renamed.expr(mightMatch(side, matches))))
		undecided = append(undecided, found)
	}
	return rows, threeValued(matched, plan.Or(undecided...))
}

// mightMatch returns whether one of the values is null, and none of their comparisons is false.
func mightMatch(values, comparisons []*plan.Expr) *plan.Expr {
	var nulls, conditions []*plan.Expr
	for i, comparison := range comparisons {
		if isOptional(comparison) {
			comparison = plan.Coalesce(comparison, plan.Bool(true))
		}
		nulls = append(nulls, plan.IsNull(values[i]))
		conditions = append(conditions, comparison)
	}
	return plan.And(plan.Or(nulls...), plan.And(conditions...))
}

// comparesWithAny computes ANY for an inequality, which holds for some value if it does for an extreme one.
func (r *rewriter) comparesWithAny(n *plan.Apply) (plan.Node, *plan.Expr) {
	operand := n.Operands[0]
	hasNull := r.hasNull(n.Values[0])
	summary := r.aggregate(n.Subquery, nil, hasNull)
	var tests []*plan.Expr
	for _, function := range decidingExtremes[n.Op] {
		extreme := r.extreme(function, n.Values[0])
		summary.Calls = append(summary.Calls, extreme)
		tests = append(tests, plan.Compare(n.Op, operand, plan.Read(extreme.Result)))
	}
	result := threeValued(plan.Or(tests...), comparesNull(operand, plan.Read(hasNull.Result)))
	return r.lateral(n.Input, summary, ast.InnerJoin), result
}

var decidingExtremes = map[plan.Op][]string{
	plan.OpGt: {"min"}, plan.OpGe: {"min"}, plan.OpLt: {"max"}, plan.OpLe: {"max"}, plan.OpNe: {"min", "max"},
}

// hasNull returns an aggregate that tells whether some value is null. It is null itself without rows.
func (r *rewriter) hasNull(value *plan.Expr) *plan.Call {
	call := r.extreme("max", plan.IsNull(value))
	call.Result.Name = "has_null"
	return call
}

// comparesNull returns whether a comparison of the operand with some row involves a null.
func comparesNull(operand, hasNull *plan.Expr) *plan.Expr {
	return plan.Or(hasNull, plan.And(plan.IsNull(operand), plan.IsNotNull(hasNull)))
}

func threeValued(isTrue, isNull *plan.Expr) *plan.Expr {
	return plan.Case(isTrue, plan.Bool(true), isNull, plan.Null(plan.TypeOf(types.Bool)), plan.Bool(false))
}
