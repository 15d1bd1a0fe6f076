// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// timeOperator applies an operator to times. It returns nil if the general rules apply.
func (b *Builder) timeOperator(op string, args []*plan.Expr) *plan.Expr { return nil }

// castTime converts from or to a time. It returns nil for other conversions.
func (b *Builder) castTime(x *plan.Expr, to plan.Type, try bool) *plan.Expr {
	switch {
	case !x.Is(types.String) || to.Scalar != types.Datetime:
		return nil
	case try:
		return withLogical(b.SafeCall("try_to_datetime", x), to.Logical)
	}
	return withLogical(b.Call("to_datetime", x), to.Logical)
}

// commonTimeType is CommonType for two different types of times.
func commonTimeType(x, y plan.Type) (_ plan.Type, ok bool) { return plan.Type{}, false }

// timeLiteral translates a literal time.
func timeLiteral(e *plan.Expr) ast.Expr { return ast.NewCast(nsplString(e.Text), e.Type.Type) }

// foldedTime returns the first of some times as a literal, or nil.
func foldedTime(values arrow.Array, t plan.Type) *plan.Expr { return nil }

// timeKey returns the ordered value by which x is compared, or nil if that is x itself.
func timeKey(x ast.Expr, t types.Type) ast.Expr { return nil }
