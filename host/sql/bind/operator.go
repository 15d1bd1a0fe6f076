// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

func (c *clause) operator(e *ast.SQLExpr) *plan.Expr {
	// A short chain of || keeps its shape, so that its beginning can be a key of GROUP BY.
	const longChain = 8
	operands := e.Args
	switch e.Text {
	case "and", "or", "||":
		if chain := appendChain(nil, e); e.Text != "||" || len(chain) > longChain {
			operands = chain
		}
	case "=", "in":
		width := len(operands[0].RowElements())
		if width > 1 && !slices.ContainsFunc(operands, func(x *ast.SQLExpr) bool { return len(x.RowElements()) != width }) {
			return c.rowMembership(operands[0], operands[1:])
		}
	case "between symmetric":
		x, low, high := c.expression(operands[0]), c.expression(operands[1]), c.expression(operands[2])
		return plan.Or(c.writtenOperator("between", x, low, high), c.reuse(c.writtenOperator("between", x, high, low)))
	}
	if e.Text == "list" || e.Text == "in" && operands[0].Kind != ast.SQLUnpack {
		return c.writtenOperator(e.Text, c.expressions(operands)...)
	}
	values := make([]*plan.Expr, len(operands))
	for i, operand := range operands {
		values[i] = c.expression(operand)
	}
	return c.writtenOperator(e.Text, values...)
}

// comparesColumn reports whether e is a comparison that reads a column.
func comparesColumn(e *ast.SQLExpr) bool {
	if e.Kind != ast.SQLOperator && e.Kind != ast.SQLAny {
		return false
	}
	firstWord, _, _ := strings.Cut(e.Text, " ") // as in "is distinct from"
	switch firstWord {
	case "=", "<>", "!=", "<", "<=", ">", ">=", "in", "between", "is":
		return slices.ContainsFunc(e.Args, hasColumn)
	}
	return false
}

func hasColumn(e *ast.SQLExpr) bool {
	return e != nil && (e.Kind == ast.SQLColumn || slices.ContainsFunc(e.Args, hasColumn))
}

// appendChain appends the operands of a chain of one associative operator.
func appendChain(list []*ast.SQLExpr, e *ast.SQLExpr) []*ast.SQLExpr {
	for _, arg := range e.Args {
		if arg.Kind == ast.SQLOperator && arg.Text == e.Text {
			list = appendChain(list, arg)
		} else {
			list = append(list, arg)
		}
	}
	return list
}

// rowMembership compares a row with others of its length. It does so element by element, so that the
// elements can be keys of a join. Inside a row, null equals null.
func (c *clause) rowMembership(row *ast.SQLExpr, choices []*ast.SQLExpr) *plan.Expr {
	var lefts, matches []*plan.Expr
	for _, element := range row.Args {
		lefts = append(lefts, c.expression(element))
	}
	for _, choice := range choices {
		var equalities []*plan.Expr
		for i, left := range lefts {
			right := c.expression(choice.Args[i])
			op := "="
			if left.Type.Optional || right.Type.Optional {
				op = "is not distinct from"
			}
			equalities = append(equalities, c.writtenOperator(op, c.reuse(left), right))
		}
		matches = append(matches, plan.And(equalities...))
	}
	return plan.Or(matches...)
}
