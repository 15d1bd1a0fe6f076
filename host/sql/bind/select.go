// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// A block collects what the expressions of one SELECT need from the plan.
type block struct {
	grouping
	windowCalls []windowCall
	windowIndex listIndex[windowCall]
	// namedWindows has the windows of WINDOW by their names, and windowsInAnyCase by those in lower case.
	namedWindows, windowsInAnyCase map[string]*ast.Over
	// aggregated has the results of aggregates and GROUPING, and windowed those of window functions.
	aggregated, windowed plan.ColumnSet
	// deferred has the step that computes a column.
	deferred map[*plan.Column]*deferredStep
	// zips has the calls of UNNEST, by the number of such calls around them.
	zips map[int]*zip
	// severalLists means that a zip may pad a list with nulls.
	severalLists bool
}

// selectFrom binds a SELECT and the ORDER BY that follows it.
//
// All clauses are first bound over the columns of FROM. Only then is it known whether the query groups,
// and what it must compute. The nodes are then added in the order in which SQL evaluates the clauses.
func (b *Binder) selectFrom(sel *ast.Select, orderBy []ast.SortKey, around enclosing) *scope {
	defer b.At(sel.Span)()
	from := b.from(sel.From, around)
	c := b.newClause("SELECT", from, around)
	c.allowed = allowAggregates | allowWindows | allowUnnest
	c.severalLists = b.hasSeveralLists(sel, orderBy)
	c.selectSyntax = sel
	c.declareWindows(sel.Windows)
	c.prepareGroupingSets(sel)

	// The list comes first, because the other clauses can use its aliases.
	c.selectList(sel.Items)
	where := c.in("WHERE", 0).conditions(sel.Where)
	c.in("GROUP BY", allowUnnest).groupBy(sel)
	having := c.in("HAVING", allowAggregates).conditions(sel.Having)
	qualify := c.in("QUALIFY", allowAggregates|allowWindows).conditions(sel.Qualify)
	sorting := c.in("ORDER BY", c.allowed)
	sorting.intercept = c.repeatedKey
	order := sorting.orderBy(orderBy)
	var distinctOn []*plan.Expr
	for _, e := range sel.DistinctOn {
		distinctOn = append(distinctOn, sorting.sortValues(e)...)
	}
	c.rejectRepeatedWindowKeys(sel, orderBy)
	c.rejectRepeatedRandomKeys(sel, orderBy)

	// Grouping replaces the columns of FROM, so whatever follows it is rewritten to read the keys.
	// Without it, the rows keep the order of FROM.
	s := &scope{node: c.filter(from.node, where...), bindings: c.selected, key: from.key, order: order}
	if c.isGrouped() || sel.Having != nil || sel.GroupingSets != nil {
		if b.Dialect.Postgres {
			c.addDependentKeys(slices.Concat(s.values(), having, sortValues(order)))
		}
		regroup := c.group(s)
		s.node = c.filter(s.node, replaceAll(having, regroup)...)
		qualify = replaceAll(qualify, regroup)
		distinctOn = replaceAll(distinctOn, regroup)
	} else {
		c.orderWindows()
		s.elementOrder = from.elementOrder
		s.sequence = from.sequence
		if len(orderBy) == 0 && !sel.Distinct {
			s.order = from.order
		}
	}
	s.node = c.filter(c.addWindows(s.node), qualify...)
	c.complete(s)
	if distinctOn != nil {
		distinctOn = replaceAll(distinctOn, b.equalityKey)
		s.node = b.topRows(c.attach(s.node, distinctOn...), distinctOn, s.rowOrder(), 1)
		s.key = distinctOn
	}
	if sel.Distinct {
		c.distinct(s)
	}
	return s
}

func (c *clause) selectList(items []ast.SelectItem) {
	for _, item := range items {
		for _, column := range c.selectItem(item) {
			name := cmp.Or(column.name, c.defaultName(item.Expr, len(c.selected)+1))
			c.selected = c.appendColumn(c.selected, binding{
				name: name, unnamed: column.name == "", value: column.value, span: item.Span, syntax: column.syntax,
			})
		}
	}
	if len(items) == 0 && !c.Dialect.Postgres {
		c.Fail(fault.SyntaxUnexpected, "SELECT needs a column", "write SELECT * or SELECT 1")
	}
	if len(items) > 0 && len(c.selected) == 0 {
		c.Fail(fault.SQLName, "EXCLUDE leaves no column", "select at least one")
	}
}

// selectItem returns the columns that an item of SELECT stands for. Their names may be empty.
func (c *clause) selectItem(item ast.SelectItem) []binding {
	defer c.At(item.Span)()
	if item.Expr.IsCall("unnest", "unlist") {
		return c.unnestColumns(item)
	}
	return c.expand(item)
}

// appendColumn appends a column to those of a query, within the limits.
func (b *Binder) appendColumn(columns []binding, column binding) []binding {
	b.Spend()
	if len(columns) >= plan.MaxColumns {
		b.FailAt(column.span, fault.SQLLimit, fmt.Sprintf("a query has at most %d columns", plan.MaxColumns), "select fewer")
	}
	return append(columns, column)
}

// selectedIndex returns the selected column that a key of GROUP BY or ORDER BY stands for, or -1.
func (c *clause) selectedIndex(e *ast.SQLExpr) int {
	if e.Kind == ast.SQLNumber {
		return c.position(e, len(c.selected))
	}
	// A repeated item is not bound again if that could give another value. Each subquery and lambda is unique,
	// and in ORDER BY an alias can hide the column that the item reads.
	isUnique := func(part *ast.SQLExpr) bool { return isSubquery(part) || part.Kind == ast.SQLLambda }
	if c.keysBound || findPart(e, isUnique) != nil {
		return findSyntax(&c.indexes.selectedBySyntax, c.selected, e)
	}
	return -1
}

// position returns the index that a number or #n stands for.
func (b *Binder) position(e *ast.SQLExpr, columns int) int {
	n, _ := strconv.Atoi(e.Text)
	if n < 1 || n > columns {
		b.FailNameAt(e.Span, fault.UnknownColumn, "there is no column "+e.Text, fmt.Sprintf("they count from 1 to %d", columns))
	}
	return n - 1
}

// orderBy binds the ORDER BY of a query.
func (c *clause) orderBy(keys []ast.SortKey) []plan.SortKey { return c.sortKeys(keys, c.sortValues) }

func (b *Binder) sortKeys(keys []ast.SortKey, bind func(*ast.SQLExpr) []*plan.Expr) (order []plan.SortKey) {
	for _, key := range keys {
		for _, value := range bind(key.Expr) {
			if b.Dialect.Postgres { // null is the greatest value
				key.NullsFirst = key.NullsFirst || key.Descending && !key.NullsLast
				value = b.PostgresSortKey(value)
			}
			order = append(order, plan.SortKey{Value: value, Descending: key.Descending, NullsFirst: key.NullsFirst})
		}
	}
	return order
}

// sortValues binds a key of ORDER BY or DISTINCT ON, where a number or a bare name means a selected column.
// e is nil for ALL.
func (c *clause) sortValues(e *ast.SQLExpr) (values []*plan.Expr) {
	if e == nil {
		for i := range c.selected {
			values = append(values, c.alias(i))
		}
		return values
	}
	i := c.selectedIndex(e)
	if e.Kind == ast.SQLPosition {
		i = c.position(e, len(c.selected))
	} else if isBareName(e) {
		i = c.sortAlias(e.Names[0])
	}
	if i < 0 {
		c.rejectRespelledRandomKey(e)
		return c.expandedValues(e)
	}
	return []*plan.Expr{c.alias(i)}
}
