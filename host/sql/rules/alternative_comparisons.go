// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// joinAlternativeComparisons looks up the values that pass a comparison with an aggregate under OR.
// The comparison then is a whole condition, which filterBySingleRows turns into a semi join. Otherwise
// each change of the aggregate would visit all rows. A union of the alternatives would lose their key.
//
//	Filter urgent OR n > mean
//	└ Apply AS mean
//	  ├ Scan a
//	  └ Aggregate avg(m)
//
// becomes
//
//	Filter urgent OR NOT (found IS NULL)
//	└ Join LEFT ON n = n#2
//	  ├ Scan a
//	  └ Aggregate GROUP BY TRUE AS found, n#2
//	    └ Filter n#2 > mean
//	      └ Apply AS mean
//	        ├ Scan a
//	        └ Aggregate avg(m)
func joinAlternativeComparisons(r *rewriter, root plan.Node) plan.Node {
	// A subquery qualifies only if one such comparison is its only reader.
	var alternatives []*plan.Expr
	readElsewhere := plan.SetOf(r.outputs...)
	var collect func(e *plan.Expr, underOr bool)
	collect = func(e *plan.Expr, underOr bool) {
		switch {
		case e.Op == plan.OpAnd, e.Op == plan.OpOr:
			for _, arg := range e.Args {
				collect(arg, underOr || e.Op == plan.OpOr)
			}
		case underOr:
			alternatives = append(alternatives, e)
		default:
			readElsewhere = readElsewhere.WithReads(e)
		}
	}
	for _, n := range plan.Nodes(root) {
		if filter, ok := n.(*plan.Filter); ok {
			for _, condition := range filter.Conditions {
				collect(condition, false)
			}
		} else {
			readElsewhere = readElsewhere.WithReads(plan.Exprs(n)...)
		}
	}

	// A filter is visited after its subqueries. Under AND and OR, it treats null like false.
	flags := map[*plan.Expr]*plan.Expr{}
	return plan.Transform(root, func(n plan.Node) plan.Node {
		if _, ok := n.(*plan.Filter); ok && len(flags) > 0 {
			flagOf := func(e *plan.Expr) *plan.Expr { return flags[e] }
			return plan.Mapper{Expr: func(e *plan.Expr) *plan.Expr { return e.Replace(flagOf) }}.Map(n)
		}
		apply, ok := n.(*plan.Apply)
		if !ok || apply.Kind != plan.ApplyScalar || readElsewhere.Has(apply.Result) || len(flags) == maxAlternatives {
			return n
		}
		readers, _ := partition(alternatives, plan.SetOf(apply.Result).ReadBy)
		if len(readers) != 1 {
			return n
		}
		values := r.decidingValues(apply, readers[0])
		if values == nil {
			return n
		}
		defer r.At(apply.Span)()
		n, flags[readers[0]] = r.joinPassingValues(apply, readers[0], values)
		return n
	})
}

// maxAlternatives bounds the rewritten comparisons of a query, because each adds two operators.
const maxAlternatives = 8

// decidingValues returns the values of an outer row on which a comparison with a subquery depends. It
// returns nil if looking them up could change the result, or would save nothing.
func (r *rewriter) decidingValues(n *plan.Apply, comparison *plan.Expr) []*plan.Expr {
	operand, op, _, ok := comparison.Between(r.Columns(n.Input), plan.SetOf(n.Result))
	mayOverflow := func(e *plan.Expr) bool { return e.Op != plan.OpColumn && e.Op != plan.OpCast }
	switch {
	case !ok, op.IsEquality(), op == plan.OpNe, !operand.Type.IsScalar(), operand.Type.Has(types.String, types.Bytes):
		return nil
	case comparison.CanFail(), operand.Contains(mayOverflow): // OR may have guarded it
		return nil
	case comparison.IsVolatile(), comparison.ReadsClock():
		return nil
	case !hasExactlyOneRow(n.Subquery), !r.hasChangingAggregate(n.Subquery):
		return nil
	case plan.ReadsEventTime(n), !plan.OuterColumns(n).Empty():
		return nil
	}
	correlated := r.List(plan.OuterColumns(n.Subquery).WithReads(n.Values...).Intersect(r.Columns(n.Input)))
	// A subquery can distinguish equal values of these types, such as 0.0 and -0.0.
	ambiguous := func(c *plan.Column) bool {
		return !c.Type.IsScalar() || c.Type.Has(types.F32, types.F64, types.Interval)
	}
	if slices.ContainsFunc(correlated, ambiguous) {
		return nil
	}
	return append(plan.ReadAll(correlated), operand)
}

// joinPassingValues returns the input of n, and a condition for its rows that replaces the comparison.
func (r *rewriter) joinPassingValues(n *plan.Apply, comparison *plan.Expr, values []*plan.Expr) (plan.Node, *plan.Expr) {
	apply := plan.Copy(n)
	apply.Input, _ = r.fork(n.Input)
	rows, renamed := r.clone(plan.Where(apply, comparison))
	passing := r.groupIfAny(rows)
	var on []*plan.Expr
	for _, value := range values {
		key := r.NewColumn("passing", value.Type.OrNull())
		passing.Keys = append(passing.Keys, plan.Definition{Column: key, Value: renamed.expr(value)})
		on = append(on, sameValue(value, plan.Read(key)))
	}
	return r.join(apply.Input, passing, ast.LeftJoin, on...), plan.IsNotNull(plan.Read(passing.Keys[0].Column))
}
