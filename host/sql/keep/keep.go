// SPDX-License-Identifier: Apache-2.0

// Package keep rewrites the new query of a view so that it reads the state of an earlier one.
//
// Both queries are bound by this compiler and compared by value numbering, so neither their spelling nor the release
// that has compiled the old operators matters. If a node of the new query has the rows that an operator stores, a
// scan of that operator replaces the node:
//
//	Filter sum > 5                         Filter sum > 5
//	└ Aggregate sum(n) GROUP BY k    =>    └ Scan totals (k, sum)
//	  └ Scan orders
package keep

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A rewriter is the state of one call of Rewrite.
type rewriter struct {
	*numbering
	scalar *scalar.Builder
	offer  *sqlapi.Keep
	bind   func(*ast.CreateView) *plan.Query
	view   *ast.CreateView
	next   *spine
	// stored has the operators whose rows are known, in the order of preference.
	stored []*storedRows
}

// Rewrite returns a query with the result of q, the query of v, that reads operators of env.Keep. The caller must set
// Kept.Added. bind returns the query of an earlier statement, in the same form as q. If no operator fits, Rewrite
// reports that by Context.Fail.
func Rewrite(
	ctx *plan.Context, env sqlapi.Environment, v *ast.CreateView, q *plan.Query, bind func(*ast.CreateView) *plan.Query,
) (*plan.Query, sqlapi.Kept) {
	r := &rewriter{
		numbering: newNumbering(ctx), scalar: scalar.New(ctx, env), offer: env.Keep, bind: bind, view: v, next: newSpine(q),
	}
	fallible := r.numberFallible(r.next.nodes[0])
	warnings := slices.Clone(ctx.Warnings)
	for i := range env.Keep.Operators {
		if rows := r.describe(i); rows != nil {
			r.stored = append(r.stored, rows)
		}
	}
	ctx.Warnings = warnings

	for _, rows := range r.stored {
		at := r.find(rows)
		if at < 0 || rows.AddedCalls != nil {
			continue
		}
		s := r.newSubstitution(rows, at)
		if rows.aggregates || s.storesWindows() {
			s.joinAggregates()
		}
		if root := s.apply(); root != nil {
			rewritten := *q
			rewritten.Root = root
			s.kept.MayLack = s.lackingRows(fallible)
			return &rewritten, s.kept
		}
	}
	ctx.Fail(fault.SQLHistoryLost, "the query cannot be computed from the state of the view", "")
	return nil, sqlapi.Kept{}
}

// lackingRows returns Kept.MayLack for the operators in Kept.Read. fallible has the sorted operations of the new
// query that can fail.
func (s *substitution) lackingRows(fallible []id) string {
	isRemoved := func(operation id) bool {
		_, found := slices.BinarySearch(fallible, operation)
		return !found
	}
	for _, rows := range s.stored {
		switch {
		case !slices.Contains(s.kept.Read, rows.index):
		case slices.ContainsFunc(rows.fallible, isRemoved), len(rows.fallible) > 0 && s.addsGuard():
			return "any rows for which its former query fails"
		case rows.hidesRows:
			return "any rows that its PRIMARY KEY hides"
		}
	}
	return ""
}

// addsGuard reports whether the new query has a further condition that a new plan could test before an operation
// that can fail. Over the stored rows, it would come too late.
func (s *substitution) addsGuard() bool {
	isNew := func(condition *plan.Expr) bool {
		return !slices.Contains(s.rows.conditions, s.knownValue(s.ids, condition))
	}
	// Of the conditions that follow a stored aggregation, only those on its keys can be tested before it.
	onGroups := s.rows.aggregates
	if onGroups && slices.ContainsFunc(s.next.keyConditions(s.at), isNew) {
		return true
	}
	for _, node := range slices.Backward(s.next.nodes[:s.at]) {
		switch node := node.(type) {
		case *plan.Filter:
			if !onGroups && slices.ContainsFunc(node.Conditions, isNew) {
				return true
			}
		case *plan.Aggregate:
			onGroups = false
			if slices.ContainsFunc(node.Calls, func(call *plan.Call) bool { return call.Filter != nil }) {
				return true
			}
		}
	}
	return false
}

// find returns the index in the spine of the node that some stored rows can replace, or -1.
func (r *rewriter) find(rows *storedRows) int {
	top := 0 // the last of the filters and projections that follow node i
	for i, node := range r.next.nodes {
		if isRowWise(node) {
			continue
		}
		f := r.formOf(r.next.nodes[top])
		isLacking := func(condition id) bool { return !slices.Contains(f.conditions, condition) }
		if f.core == rows.core && !slices.ContainsFunc(rows.conditions, isLacking) {
			return i
		}
		if rows.scan.Source.Readers == "" { // the state of this node would lack the rows that were sent earlier
			break
		}
		top = i + 1
	}
	return -1
}

// A substitution replaces node at of the spine by input.
type substitution struct {
	*rewriter
	rows  *storedRows
	at    int
	input plan.Node
	// ids has the columns of the node, and of the projections that follow it. available has the values of input.
	ids       map[*plan.Column]id
	available map[id]*plan.Expr
	kept      sqlapi.Kept
}

func (r *rewriter) newSubstitution(rows *storedRows, at int) *substitution {
	return &substitution{
		rewriter: r, rows: rows, at: at, input: rows.scan, ids: r.formOf(r.next.nodes[at]).values, available: rows.values,
		kept: sqlapi.Kept{Read: []int{rows.index}, Partial: slices.Clone(rows.Partial)},
	}
}

// apply returns the root of the rewritten plan, or nil if that needs a value which is not available.
func (s *substitution) apply() plan.Node {
	var columns []plan.Definition
	for _, column := range s.List(s.Columns(s.next.nodes[s.at])) {
		if value := s.read(s.ids[column], column.Type); value != nil {
			columns = append(columns, plan.Definition{Column: column, Value: value})
		}
	}
	root := plan.Extend(s.input, columns...)
	for _, node := range slices.Backward(s.next.nodes[:s.at]) {
		root = s.rewriteNode(node, root)
	}
	isLacking := func(output plan.Output) bool { return !s.Columns(root).Has(output.Column) }
	if !plan.OuterColumns(root).Empty() || slices.ContainsFunc(s.next.query.Outputs, isLacking) {
		return nil
	}
	return root
}

// rewriteNode returns a node over another input. A projection loses the columns that cannot be computed.
func (s *substitution) rewriteNode(node, input plan.Node) plan.Node {
	switch node := node.(type) {
	case *plan.Project:
		var columns []plan.Definition
		for _, d := range node.Columns {
			value := s.read(s.ids[d.Column], d.Column.Type)
			if value == nil {
				value = s.rewriteExpr(d.Value)
			}
			if s.Columns(input).Covers(value) {
				columns = append(columns, plan.Definition{Column: d.Column, Value: value})
			}
		}
		return plan.Extend(input, columns...)
	case *plan.Filter:
		var conditions []*plan.Expr
		for _, condition := range node.Conditions {
			if s.rows.aggregates || !slices.Contains(s.rows.conditions, s.value(s.ids, condition)) {
				conditions = append(conditions, s.rewriteExpr(condition))
			}
		}
		return plan.Where(input, conditions...)
	}
	return plan.Mapper{Input: func(plan.Node) plan.Node { return input }, Expr: s.rewriteExpr}.Map(node)
}

// rewriteExpr replaces the computed parts of an expression that are available.
func (s *substitution) rewriteExpr(e *plan.Expr) *plan.Expr {
	return e.Replace(func(part *plan.Expr) *plan.Expr {
		if part.Op == plan.OpColumn || part.ReadsNoColumn() {
			return part
		}
		return s.read(s.value(s.ids, part), part.Type)
	})
}

// read returns an available value with a type, or nil.
func (s *substitution) read(value id, t plan.Type) *plan.Expr {
	if s.available[value] == nil {
		return nil
	}
	return s.convert(s.available[value], t)
}

// convert casts a stored value to the type that this compiler derives for it.
func (r *rewriter) convert(value *plan.Expr, t plan.Type) *plan.Expr {
	if !value.Type.Equal(t.Type) {
		value = r.scalar.Cast(value, t)
	}
	if value.Type.Optional && !t.Optional {
		value = plan.NotNull(value)
	}
	return value.TypedAs(t)
}
