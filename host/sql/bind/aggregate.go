// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// aggregateOwner returns the clause whose rows an aggregate combines: the innermost one that has one of its
// columns. So in `SELECT (SELECT sum(t.a)) FROM t`, the sum belongs to the outer query.
func (c *clause) aggregateOwner(e *ast.SQLExpr) *clause {
	for owner := c; owner != nil && c.outer != nil; owner = owner.outer {
		belongs := func(part *ast.SQLExpr) bool {
			return isSubquery(part) || part.Kind == ast.SQLColumn && c.belongsTo(owner, part.Names)
		}
		if findPart(e, belongs) != nil {
			return owner
		}
	}
	return c
}

func (c *clause) requireAggregates() {
	if c.allowed&allowAggregates == 0 {
		c.Fail(fault.SQLGrouping, "an aggregate is not allowed in "+c.name,
			"filter aggregates with HAVING, or compute them in a subquery")
	}
}

// aggregate binds a call of an aggregate without OVER.
func (c *clause) aggregate(e *ast.SQLExpr) *plan.Expr {
	c.requireAggregates()
	ownBefore, outerBefore := c.from.lookups, c.outerLookups()
	call := c.in("another aggregate", 0).writtenCall(e)

	// aggregateOwner does not look into subqueries, so only now is it known whose columns those read.
	readsOnlyOuter := c.from.lookups == ownBefore && c.outerLookups() > outerBefore
	if readsOnlyOuter && c.Dialect.PostgresNames() && findPart(e, isSubquery) != nil {
		c.RejectInPostgres("an aggregate with a subquery that reads only the columns of an outer query",
			"move the aggregate to that query")
	}
	c.separateRandomOperands(&call)
	if c.pivotFilter != nil && call.Filter != nil {
		call.Filter = plan.And(c.pivotFilter, call.Filter)
	}
	call.Filter = cmp.Or(call.Filter, c.pivotFilter)
	return c.addAggregate(c.requiredCount(call))
}

// outerLookups returns the sum of scope.lookups in the queries around c.
func (c *clause) outerLookups() (sum int) {
	for level := c.outer; level != nil; level = level.outer {
		sum += level.from.lookups
	}
	return sum
}

// requiredCount turns a count_if that cannot be null into a filtered count, whose result is a required
// field. It returns other calls unchanged.
func (c *clause) requiredCount(call plan.Call) plan.Call {
	isCountIf := call.Function == "count_if" || call.Function == "countif"
	if !isCountIf || len(call.Args) != 1 || call.Filter != nil || !c.groupsHaveRows() {
		return call
	}
	condition := call.Args[0]
	if !condition.Is(types.Bool) || condition.Type.Optional {
		return call
	}
	call.Function = "count"
	call.Filter = condition
	if !call.Distinct {
		call.Args = nil
	}
	return call
}

// addAggregate adds a call to the block, unless an equal one is there, and returns its value.
func (c *clause) addAggregate(call plan.Call) *plan.Expr {
	if call.Order == nil && !call.Distinct && scalar.IsOrderSensitive(call.Function) {
		call.Order = c.from.rowOrder()
		collects := c.Dialect.Postgres || slices.Contains([]string{"list", "array_agg", "string_agg"}, call.Function)
		if len(call.Order) == 0 && collects {
			call.Order = c.elementPositions()
		}
	}
	return c.Aggregate(call, func(added *plan.Call) *plan.Expr {
		if i := c.callIndex.find(c.calls, added, hashCall, sameCall); i >= 0 {
			return c.sortedLikeSource(c.calls[i])
		}
		c.calls = append(c.calls, added)
		c.aggregated = c.aggregated.With(added.Result)
		c.sourceTracer().traceCalls(added)
		return c.sortedLikeSource(added)
	})
}

// elementPositions returns the order of the rows of FROM if UNNEST has made them, and otherwise nil.
func (c *clause) elementPositions() []plan.SortKey {
	if len(c.from.elementOrder) > 0 {
		c.orderByInput(c.from)
	}
	if len(c.from.sequence) > 0 {
		return c.from.sequence
	}
	return c.from.elementOrder
}

// writtenCall binds the parts of a call of an aggregate or window function, except its window.
func (c *clause) writtenCall(e *ast.SQLExpr) plan.Call {
	if e.Names != nil {
		c.Fail(fault.SQLUnsupported, "named arguments of "+e.Text+" are not supported", "pass them by position")
	}
	call := plan.Call{Function: e.Text, Distinct: e.Distinct, IgnoreNulls: e.IgnoreNulls, SQL: sqlText(e), Span: c.Span()}
	if e.Text != "count" || e.Distinct || len(e.Args) != 1 || e.Args[0].Kind != ast.SQLStar || c.Dialect.Postgres {
		call.Args = c.arguments(e)
	}
	call.Order = c.plainOrder(e.OrderBy)
	if e.Text == "mode" && len(call.Args) == 0 { // WITHIN GROUP names its argument
		call.Args = sortValues(call.Order)
		if c.Dialect.Postgres && len(e.OrderBy) == 1 && e.OrderBy[0].Expr != nil && call.Args[0].Is(types.String) {
			call.Args[0] = c.expression(e.OrderBy[0].Expr) // a jsonb or char(n) is sorted by another text
		}
	}
	if e.Filter != nil {
		call.Filter = c.condition(e.Filter)
	}
	return call
}

// separateRandomOperands moves each random operand of a call to its own column in PostgreSQL's
// dialect. It is then evaluated once for each row, and no other call shares its value. A sort key that
// repeats an argument has the value of that argument.
func (c *clause) separateRandomOperands(call *plan.Call) {
	if !c.Dialect.Postgres {
		return
	}
	if scalar.IsRandom(call.Filter) {
		call.Filter = c.deferValue("filter", call.Filter)
	}
	separate := func(value *plan.Expr) *plan.Expr {
		if !scalar.IsRandom(value) {
			return value
		}
		if call.Filter != nil { // it must not fail for the other rows
			value = plan.Case(call.Filter, value, plan.Null(value.Type))
		}
		return c.deferValue("operand", value)
	}
	written := call.Args
	call.Args = replaceAll(written, separate)
	for i, key := range call.Order {
		if arg := slices.IndexFunc(written, key.Value.Equal); arg >= 0 && scalar.IsRandom(key.Value) {
			call.Order[i].Value = call.Args[arg]
		} else {
			call.Order[i].Value = separate(key.Value)
		}
	}
}

// plainOrder binds an ORDER BY in which numbers and names have their ordinary meaning.
func (c *clause) plainOrder(keys []ast.SortKey) []plan.SortKey {
	return c.sortKeys(keys, func(e *ast.SQLExpr) []*plan.Expr { return []*plan.Expr{c.expression(e)} })
}

func sameValues(a, b []*plan.Expr) bool { return slices.EqualFunc(a, b, (*plan.Expr).Equal) }

func sameOrder(a, b []plan.SortKey) bool {
	return slices.EqualFunc(a, b, func(a, b plan.SortKey) bool {
		return a.Value.Equal(b.Value) && a.Descending == b.Descending && a.NullsFirst == b.NullsFirst
	})
}

func sameCall(a, b *plan.Call) bool {
	sameBound := func(a, b plan.FrameBound) bool { return a.Kind == b.Kind && a.Offset.Equal(b.Offset) }
	return a.Function == b.Function && a.Distinct == b.Distinct && a.IgnoreNulls == b.IgnoreNulls &&
		sameValues(a.Args, b.Args) && sameValues(a.Parameters, b.Parameters) && a.Filter.Equal(b.Filter) &&
		sameOrder(a.Order, b.Order) && a.Frame.Unit == b.Frame.Unit && a.Frame.Exclude == b.Frame.Exclude &&
		sameBound(a.Frame.Start, b.Frame.Start) && sameBound(a.Frame.End, b.Frame.End)
}
