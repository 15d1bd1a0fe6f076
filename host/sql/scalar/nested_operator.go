// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// nestedOperator applies an operator to nested values. It returns nil if the general rules apply.
func (b *Builder) nestedOperator(op string, args []*plan.Expr) *plan.Expr { return nil }

// castNested converts from or to a nested type or JSON. It returns nil for other conversions.
func (b *Builder) castNested(x *plan.Expr, to plan.Type, try bool) *plan.Expr {
	if expr.ConvertsList(x.Type.Type, to.Type) {
		return conversion(x, to, try)
	}
	return nil
}

// commonNestedType is CommonType for two different nested types.
func (b *Builder) commonNestedType(x, y plan.Type) (_ plan.Type, ok bool) { return plan.Type{}, false }

// nestedKey returns the BYTES by which x is compared, or nil if t is not nested.
func nestedKey(x ast.Expr, t types.Type) ast.Expr { return nil }

// lambdaNSPL translates OpLambda or OpParameter, given the translations of its arguments.
func lambdaNSPL(e *plan.Expr, args []ast.Expr) ast.Expr { return nil }

// NamedFunction is Function for a call in which names[i], unless it is empty, names args[i].
func (b *Builder) NamedFunction(name string, names []string, args []*plan.Expr) *plan.Expr {
	return b.Function(name, args...)
}
