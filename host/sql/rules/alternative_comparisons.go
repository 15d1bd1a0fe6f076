// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// joinAlternativeComparisons looks up the values that pass a comparison with an aggregate under OR or NOT.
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
	uses := findComparisons(root, r.outputs)

	// A filter is visited after its subqueries, so its replacements are known by then.
	flags := map[*plan.Expr]*plan.Expr{}
	lookups := 0
	return plan.Transform(root, func(n plan.Node) plan.Node {
		if _, ok := n.(*plan.Filter); ok && len(flags) > 0 {
			flagOf := func(e *plan.Expr) *plan.Expr { return flags[e] }
			return plan.Mapper{Expr: func(e *plan.Expr) *plan.Expr { return e.Replace(flagOf) }}.Map(n)
		}
		apply, ok := n.(*plan.Apply)
		if !ok || apply.Kind != plan.ApplyScalar || uses.readElsewhere.Has(apply.Result) {
			return n
		}
		readers, _ := partition(uses.comparisons, plan.SetOf(apply.Result).ReadBy)
		isSemiJoin := len(readers) == 1 && uses.whole[readers[0]] && readers[0].Op != plan.OpNe
		if len(readers) == 0 || isSemiJoin || lookups+len(readers) > maxLookups || !r.canLookUp(apply, readers) {
			return n
		}
		defer r.At(apply.Span)()
		l := r.newLookup(apply, readers)
		for _, comparison := range readers {
			flags[comparison] = l.replacement(comparison, uses.outcomes[comparison])
		}
		lookups += l.joins
		return l.rows
	})
}

// maxLookups is the number of joins after which no further subquery is rewritten. Each adds operators.
const maxLookups = 8

// outcomes lists the results of a condition that its filter must distinguish from null.
type outcomes struct{ isTrue, isFalse bool }

// comparisonUses describes the conditions of all filters in a plan.
type comparisonUses struct {
	comparisons []*plan.Expr
	outcomes    map[*plan.Expr]outcomes
	// whole has the conditions that are not part of another.
	whole map[*plan.Expr]bool
	// readElsewhere has the columns that something other than the comparisons reads.
	readElsewhere plan.ColumnSet
}

func findComparisons(root plan.Node, outputs []*plan.Column) *comparisonUses {
	u := &comparisonUses{
		outcomes: map[*plan.Expr]outcomes{}, whole: map[*plan.Expr]bool{}, readElsewhere: plan.SetOf(outputs...),
	}
	for _, n := range plan.Nodes(root) {
		filter, ok := n.(*plan.Filter)
		if !ok {
			u.readElsewhere = u.readElsewhere.WithReads(plan.Exprs(n)...)
			continue
		}
		for _, condition := range filter.Conditions {
			u.whole[condition] = true
			u.collect(condition, outcomes{isTrue: true})
		}
	}
	return u
}

func (u *comparisonUses) collect(e *plan.Expr, needed outcomes) {
	_, isComparison := e.Op.Negate()
	switch {
	case isComparison && !e.Args[0].Is(types.Bool):
		earlier, seen := u.outcomes[e]
		if !seen {
			u.comparisons = append(u.comparisons, e)
		}
		u.outcomes[e] = outcomes{earlier.isTrue || needed.isTrue, earlier.isFalse || needed.isFalse}
		return
	case e.Op == plan.OpAnd, e.Op == plan.OpOr:
	case e.Op == plan.OpNot:
		needed = outcomes{isTrue: needed.isFalse, isFalse: needed.isTrue}
	case isComparison, e.Op == plan.OpNotDistinct, e.Op == plan.OpIsNull, e.Op == plan.OpCase, e.Op == plan.OpCoalesce:
		needed = outcomes{isTrue: true, isFalse: true}
	default:
		u.readElsewhere = u.readElsewhere.WithReads(e)
		return
	}
	for _, arg := range e.Args {
		u.collect(arg, needed)
	}
}

// canLookUp reports whether lookups for the comparisons with a subquery keep the result, and save work.
func (r *rewriter) canLookUp(n *plan.Apply, comparisons []*plan.Expr) bool {
	for _, comparison := range comparisons {
		operand, _, bound, ok := comparison.Between(r.Columns(n.Input), plan.SetOf(n.Result))
		switch {
		case !ok, !operand.Type.IsScalar(), operand.Type.Has(types.String, types.Bytes):
			return false
		case bound.CanFail() && len(r.correlatedColumns(n)) > 0: // its join would not be sorted
			return false
		case comparison.IsVolatile(), comparison.ReadsClock():
			return false
		}
	}
	// A subquery can distinguish equal values of these types, such as 0.0 and -0.0.
	ambiguous := func(c *plan.Column) bool {
		return !c.Type.IsScalar() || c.Type.Has(types.F32, types.F64, types.Interval)
	}
	return hasExactlyOneRow(n.Subquery) && r.hasChangingAggregate(n.Subquery) && !plan.ReadsEventTime(n) &&
		plan.OuterColumns(n).Empty() && !slices.ContainsFunc(r.correlatedColumns(n), ambiguous)
}

func (r *rewriter) correlatedColumns(n *plan.Apply) []*plan.Column {
	return r.List(plan.OuterColumns(n.Subquery).WithReads(n.Values...).Intersect(r.Columns(n.Input)))
}

// A lookup replaces one subquery with joins of the values that pass its comparisons.
type lookup struct {
	*rewriter
	apply *plan.Apply
	// rows is the input of apply, after a number of joins.
	rows  plan.Node
	joins int
	// tried has a column for each operand that can fail. It is null where that happens.
	tried map[*plan.Expr]*plan.Column
}

func (r *rewriter) newLookup(n *plan.Apply, comparisons []*plan.Expr) *lookup {
	l := &lookup{rewriter: r, apply: plan.Copy(n), rows: n.Input, tried: map[*plan.Expr]*plan.Column{}}
	mayFail := func(e *plan.Expr) bool { return e.Fallible || e.Op != plan.OpColumn && e.Op != plan.OpCast }
	for _, comparison := range comparisons {
		operand, _, _, _ := comparison.Between(r.Columns(n.Input), plan.SetOf(n.Result))
		if operand.Contains(mayFail) && l.tried[operand] == nil {
			value := orNullOnError(operand)
			l.tried[operand] = r.NewColumn("operand", value.Type)
			l.rows = define(l.rows, l.tried[operand], value)
		}
	}
	l.rows, _ = r.fork(l.rows)
	l.apply.Input = l.rows
	return l
}

// replacement returns a condition on l.rows that has the needed outcomes exactly where a comparison does.
func (l *lookup) replacement(comparison *plan.Expr, needed outcomes) *plan.Expr {
	operand, op, bound, _ := comparison.Between(l.Columns(l.apply.Input), plan.SetOf(l.apply.Result))
	if !comparison.Type.Optional {
		needed = outcomes{isTrue: true}
	}
	if !bound.CanFail() {
		return l.compare(op, operand, bound, needed)
	}

	// Another condition may guard the bound. So the lookups get null if it fails, and only then does
	// each row get the value of the subquery, and compute the comparison as it is written.
	original := l.apply
	value := original.Values[0]
	tried := l.NewColumn("bound", bound.Type.OrNull())
	l.apply = plan.Copy(original)
	l.apply.Subquery = define(original.Subquery, tried, orNullOnError(substitution{original.Result: value}.expr(bound)))
	l.apply.Values, l.apply.Result = []*plan.Expr{plan.Read(tried)}, l.NewColumn("bound", tried.Type)
	lookedUp := l.compare(op, operand, plan.Read(l.apply.Result), needed)
	failing, renamed := l.clone(plan.Where(l.apply.Subquery, plan.IsNull(plan.Read(tried))))
	l.apply = original

	padded, columns := l.Nullable(failing, []*plan.Expr{renamed.expr(value), plan.Bool(true)})
	l.rows = l.lateral(l.rows, padded, ast.LeftJoin)
	result := plan.Read(columns[0])
	if !original.Result.Type.Optional {
		result = plan.NotNull(result)
	}
	return plan.Case(plan.IsNull(plan.Read(columns[1])), lookedUp, substitution{original.Result: result}.expr(comparison))
}

func orNullOnError(e *plan.Expr) *plan.Expr {
	tried := plan.Operation(plan.OpCall, e.Type.OrNull(), e)
	tried.Text = "sql_try"
	return tried
}

// compare is replacement for a bound that cannot fail.
func (l *lookup) compare(op plan.Op, operand, bound *plan.Expr, needed outcomes) *plan.Expr {
	opposite, _ := op.Negate()
	switch {
	case !needed.isFalse:
		return l.holds(op, operand, bound)
	case !needed.isTrue:
		return plan.Not(l.holds(opposite, operand, bound))
	}
	return threeValued(l.holds(op, operand, bound), plan.Not(l.holds(opposite, operand, bound)))
}

// holds joins the values for which `operand op bound` is true, and returns whether a row has one of them.
func (l *lookup) holds(op plan.Op, operand, bound *plan.Expr) *plan.Expr {
	if tried := l.tried[operand]; tried != nil {
		// The filter still computes the operand, so a row fails unless another condition guards it.
		return plan.And(plan.IsNotNull(operand), l.holds(op, plan.Read(tried), bound))
	}
	if op == plan.OpNe {
		return plan.Or(l.holds(plan.OpLt, operand, bound), l.holds(plan.OpGt, operand, bound))
	}
	rows, renamed := l.clone(plan.Where(l.apply, plan.Compare(op, operand, bound)))
	passing := l.groupIfAny(rows)
	var on []*plan.Expr
	for _, value := range append(plan.ReadAll(l.correlatedColumns(l.apply)), operand) {
		key := l.NewColumn("passing", value.Type.OrNull())
		passing.Keys = append(passing.Keys, plan.Definition{Column: key, Value: renamed.expr(value)})
		on = append(on, sameValue(value, plan.Read(key)))
	}
	l.rows = l.join(l.rows, passing, ast.LeftJoin, on...)
	l.joins++
	return plan.IsNotNull(plan.Read(passing.Keys[0].Column))
}
