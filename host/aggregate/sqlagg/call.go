// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"errors"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A Call is an aggregate function with its arguments. It refers to the columns of its rows by index.
type Call struct {
	Function string
	Args     []int
	// Parameters has the text of the constants that follow Args. A list is written as [0.25, 0.5].
	Parameters []string
	Distinct   bool
	// Filter has the BOOL columns that must be true for a row to count.
	Filter []int
	Order  []SortKey
}

// A SortKey is one key of the ORDER BY inside a call.
type SortKey struct {
	Column                 int
	Descending, NullsFirst bool
}

func (k SortKey) direction() string {
	text := "ASC"
	if k.Descending {
		text = "DESC"
	}
	if k.NullsFirst {
		text += " NULLS FIRST"
	}
	return text
}

// The names in the NSPL form of a call.
const (
	callName   = "sql_aggregate"
	uniqueName = "unique"
	filterName = "filter"
	orderName  = "order_by"
)

// IsCall reports whether x has the name that Call.Expr writes.
func IsCall(x ast.Expr) bool {
	call, ok := x.(*ast.Call)
	return ok && call.Name.Name == callName
}

// Expr returns the NSPL form of c, in which column supplies the fields:
//
//	sql_aggregate('string_agg', name, ', ', unique(), filter(paid), order_by(name, 'DESC NULLS FIRST'))
func (c Call) Expr(column func(int) ast.Expr) *ast.Call {
	text := func(s string) ast.Expr { return &ast.Literal{Kind: ast.LiteralString, Text: s} }
	call := func(name ident.Name, args ...ast.Expr) *ast.Call {
		return &ast.Call{Name: ast.Ident{Name: name}, Args: args}
	}
	args := []ast.Expr{text(c.Function)}
	for _, at := range c.Args {
		args = append(args, column(at))
	}
	for _, parameter := range c.Parameters {
		args = append(args, text(parameter))
	}
	if c.Distinct {
		args = append(args, call(uniqueName))
	}
	for _, at := range c.Filter {
		args = append(args, call(filterName, column(at)))
	}
	for _, key := range c.Order {
		args = append(args, call(orderName, column(key.Column), text(key.direction())))
	}
	return call(callName, args...)
}

var errSpelling = errors.New(callName + " takes the name of an aggregate in quotes, fields, constants in quotes, " +
	"unique(), filter(field) and order_by(field, 'DESC NULLS FIRST')")

// Parse is the inverse of Call.Expr. column returns the index of a field, or a negative number if there is
// no such field, in which case Bind fails.
func Parse(x ast.Expr, column func(ast.Expr) int) (Call, error) {
	var c Call
	if !IsCall(x) {
		return c, errSpelling
	}
	for i, arg := range x.(*ast.Call).Args {
		text, isText := stringLiteral(arg)
		clause, isClause := arg.(*ast.Call)
		switch {
		case i == 0:
			c.Function = text
		case isText:
			c.Parameters = append(c.Parameters, text)
		case !isClause:
			c.Args = append(c.Args, column(arg))
		case clause.Name.Name == uniqueName && len(clause.Args) == 0:
			c.Distinct = true
		case clause.Name.Name == filterName && len(clause.Args) == 1:
			c.Filter = append(c.Filter, column(clause.Args[0]))
		case clause.Name.Name == orderName && len(clause.Args) == 2:
			direction, _ := stringLiteral(clause.Args[1])
			key := SortKey{column(clause.Args[0]), strings.HasPrefix(direction, "DESC"), strings.HasSuffix(direction, "FIRST")}
			if key.direction() != direction {
				return c, errSpelling
			}
			c.Order = append(c.Order, key)
		default:
			return c, errSpelling
		}
	}
	if c.Function == "" {
		return c, errSpelling
	}
	return c, nil
}

func stringLiteral(x ast.Expr) (text string, ok bool) {
	if literal, ok := x.(*ast.Literal); ok && literal.Kind == ast.LiteralString {
		return literal.Text, true
	}
	return "", false
}

// Columns returns the columns that c reads. It may repeat some.
func (c Call) Columns() []int {
	columns := slices.Concat(c.Args, c.Filter)
	for _, key := range c.Order {
		columns = append(columns, key.Column)
	}
	return columns
}
