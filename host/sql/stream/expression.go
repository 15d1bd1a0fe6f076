// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// The limits on the generated NSPL, whose size is estimated.
const (
	MaxExpressionBytes = 1 << 20
	MaxPlanBytes       = 4 << 20

	// maxInlinedBytes is the size above which a computed column is not repeated at each use.
	maxInlinedBytes = 1 << 10
	// fieldBytes is the size of a field's declaration and assignment, and termBytes that of an operation.
	fieldBytes = 32
	termBytes  = 10
)

// sizeOf estimates the NSPL text of e. It stops counting above limit.
func sizeOf(e *plan.Expr, limit int) (bytes int) {
	e.Contains(func(part *plan.Expr) bool {
		bytes += len(part.Text) + termBytes
		if part.Op == plan.OpLiteral {
			bytes -= termBytes / 2
		}
		return bytes > limit
	})
	return bytes
}

// checkSize returns the estimated size of e, or fails if that exceeds the limit.
func (g *generator) checkSize(e *plan.Expr) int {
	bytes := sizeOf(e, MaxExpressionBytes)
	if bytes > MaxExpressionBytes {
		g.FailAt(e.Span, fault.SQLLimit,
			fmt.Sprintf("the expression is too large: its plan exceeds %d MiB", MaxExpressionBytes>>20),
			"compute parts of it in a subquery; read a long VALUES or IN list from a table")
	}
	return bytes
}

func (g *generator) spendBytes(bytes int) {
	g.planBytes += bytes
	if g.planBytes > MaxPlanBytes {
		g.Fail(fault.SQLLimit, fmt.Sprintf("the plan of the query exceeds %d MiB", MaxPlanBytes>>20), plan.SplitHint)
	}
}

// translate returns the NSPL expression of e, given those of its columns.
func (g *generator) translate(e *plan.Expr, column func(*plan.Column) ast.Expr) ast.Expr {
	g.spendBytes(g.checkSize(e))
	return g.scalar.NSPL(e, column)
}

// translateOver is translate with the columns in a map.
func (g *generator) translateOver(e *plan.Expr, columns map[*plan.Column]ast.Expr) ast.Expr {
	return g.translate(e, func(column *plan.Column) ast.Expr { return columns[column] })
}

// constant translates an expression that reads no column.
func (g *generator) constant(e *plan.Expr) ast.Expr { return g.translate(e, nil) }

// readInput translates a field that a resolved expression reads.
func readInput(field *plan.Column) ast.Expr { return path(ast.ScopeInput, ident.Name(field.Name)) }

func path(scope ast.Scope, field ident.Name) *ast.Path {
	return &ast.Path{Scope: scope, Field: ast.Ident{Name: field}}
}

func call(function string, args ...ast.Expr) ast.Expr {
	return &ast.Call{Name: ast.Ident{Name: ident.Name(function)}, Args: args}
}

// and returns `x AND y`, or y if x is nil.
func and(x, y ast.Expr) ast.Expr {
	if x == nil {
		return y
	}
	return &ast.Binary{Op: ast.OpAnd, X: x, Y: y}
}
