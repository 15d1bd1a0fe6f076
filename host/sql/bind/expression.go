// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// A clause binds the expressions of one part of a query.
type clause struct {
	*Binder
	enclosing
	// block is nil in the columns of a table, whose expressions cannot extend a plan.
	*block
	// name names the clause in messages.
	name    string
	allowed constructs

	from *scope
	// needsLateral means that from is the left side of a join, which PostgreSQL hides from the current query.
	needsLateral bool
	// selected has the columns so far, whose names can be used where FROM has no such column.
	selected []binding
	indexes  *columnIndexes
	// parameters are those of the enclosing lambdas, innermost last.
	parameters []binding
	// intercept may be nil. It sees each expression first, and returns nil for an ordinary one.
	intercept func(*ast.SQLExpr) *plan.Expr

	// expanded is the column for which COLUMNS(..) currently stands, or nil.
	expanded *binding
	// storedOperand is written to a column that has more decimal places than a bare NUMERIC.
	storedOperand *ast.SQLExpr
	// pivotFilter is a further condition for each aggregate, or nil.
	pivotFilter *plan.Expr
	// unnestDepth counts the calls of UNNEST around the current expression.
	unnestDepth int
}

// columnIndexes index the columns of FROM and SELECT. The clauses of one block share them.
type columnIndexes struct {
	fromByName, selectedByName, selectedBySyntax listIndex[binding]
}

// constructs is a set of the constructs that only some clauses allow.
type constructs uint8

const (
	allowAggregates constructs = 1 << iota
	allowWindows
	allowUnnest
)

// newClause returns a clause with a block of its own. It allows subqueries, but no other construct.
func (b *Binder) newClause(name string, from *scope, around enclosing) *clause {
	c := b.scalarClause(name, from)
	c.enclosing = around
	c.block = &block{deferred: map[*plan.Column]*deferredStep{}, zips: map[int]*zip{}}
	return c
}

// scalarClause returns a clause without a block, whose expressions cannot extend a plan.
func (b *Binder) scalarClause(name string, from *scope) *clause {
	return &clause{Binder: b, name: name, from: from, indexes: &columnIndexes{}}
}

// in returns another clause of the same block. It is evaluated outside any lambda.
func (c *clause) in(name string, allowed constructs) *clause {
	inner := *c
	inner.name = name
	inner.allowed = allowed
	inner.parameters = nil
	return &inner
}

func (c *clause) condition(e *ast.SQLExpr) *plan.Expr {
	defer c.At(e.Span)()
	return c.writtenCondition(c.expression(e))
}

// conditions returns the conjuncts of a clause such as WHERE. e may be nil.
func (c *clause) conditions(e *ast.SQLExpr) (conjuncts []*plan.Expr) {
	if e == nil {
		return nil
	}
	defer c.At(e.Span)()
	parts := []*ast.SQLExpr{e}
	if e.Kind == ast.SQLOperator && e.Text == "and" {
		parts = appendChain(nil, e)
	}
	for _, part := range parts {
		for _, value := range c.expandedValues(part) {
			value = c.writtenCondition(value)
			if c.Dialect.Postgres && value.Op == plan.OpCase && part.Kind == ast.SQLAny && part.Query == nil {
				value = value.Args[1] // false does as well as null for a null array, and lets a scan look up keys
			}
			conjuncts = append(conjuncts, value.Conjuncts()...)
		}
	}
	return conjuncts
}

// expressions binds a list, in which *COLUMNS(..) stands for several values.
func (c *clause) expressions(list []*ast.SQLExpr) (values []*plan.Expr) {
	for _, e := range list {
		if e.Kind == ast.SQLUnpack {
			values = append(values, c.expandedValues(e.Args[0])...)
		} else {
			values = append(values, c.expression(e))
		}
	}
	return values
}

// expression binds an expression, and records its text and place.
func (c *clause) expression(e *ast.SQLExpr) *plan.Expr {
	defer c.At(e.Span)()
	c.Spend()
	var value *plan.Expr
	if c.intercept != nil {
		value = c.intercept(e)
	}
	if value == nil && e.Spelling.Placeholder != "" {
		value = c.placeholderCast(e)
	}
	if value == nil && c.Dialect.Postgres {
		value = c.translatePostgres(e)
	}
	if value == nil {
		value = c.translate(e)
	}
	return value.With(func(value *plan.Expr) {
		value.Span = c.Span()
		// A name for a computed value keeps the text of the computation, which is what can fail.
		if e.Kind != ast.SQLColumn || value.Op == plan.OpColumn || value.SQL == "" {
			value.SQL = sqlText(e)
			value.Alias = ""
		} else {
			value.Alias = sqlText(e)
		}
		// Any part can turn out to be a key, which is null in a subtotal.
		if len(value.Args) > 0 && c.seesSubtotals(value) {
			value.Type.Optional = true
		}
	})
}

func (c *clause) seesSubtotals(value *plan.Expr) bool {
	return c.allowed&allowAggregates != 0 && c.hasSets && c.Columns(c.from.node).ReadBy(value)
}

func (c *clause) translate(e *ast.SQLExpr) *plan.Expr {
	if c.postgres() && !c.ComparesColumn && comparesColumn(e) {
		c.ComparesColumn = true
		defer func() { c.ComparesColumn = false }()
	}
	switch e.Kind {
	case ast.SQLNull:
		return c.Null()
	case ast.SQLBool:
		return plan.Bool(e.Text == "true")
	case ast.SQLNumber:
		return c.Number(e.Text)
	case ast.SQLString:
		return c.String(e.Text)
	case ast.SQLParameter:
		number, _ := strconv.Atoi(e.Text)
		return c.Parameter(number)
	case ast.SQLInterval:
		return c.Interval(c.expression(e.Args[0]), e.Text)
	case ast.SQLColumn:
		return c.reuse(c.column(e.Names))
	case ast.SQLPosition:
		columns := c.from.starColumns("")
		return columns[c.position(e, len(columns))].value
	case ast.SQLCast:
		return c.cast(e)
	case ast.SQLOperator:
		return c.operator(e)
	case ast.SQLCall:
		return c.call(e)
	case ast.SQLSubquery:
		return c.subqueryValue(e)
	case ast.SQLAny:
		return c.anyComparison(e)
	case ast.SQLColumns:
		if c.expanded != nil {
			return c.reuse(c.expanded.value)
		}
	}
	c.Fail(fault.SQLType, "`"+sqlText(e)+"` is not a single value",
		"name a column; to repeat an expression in SELECT for each column, write f(COLUMNS(*))")
	return nil
}

// reuse counts the parts of a value that is used once more, so that no expression grows exponentially.
func (b *Binder) reuse(value *plan.Expr) *plan.Expr {
	value.Contains(func(part *plan.Expr) bool {
		b.spend(len(part.Args))
		return false
	})
	return value
}
