// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// PostgresEnum returns a text, or an array of them, that fails unless it is a value of an enum.
func (b *Builder) PostgresEnum(x *plan.Expr, enum *ast.CreateType) *plan.Expr {
	return b.pgEach(x, func(x *plan.Expr) *plan.Expr {
		x = b.Fold(x)
		if x.Op == plan.OpLiteral {
			b.CheckEnumValue(x.Text, string(enum.DefName()), enum.Values)
		}
		if x.Op == plan.OpLiteral || x.Op == plan.OpNull {
			return x
		}
		return b.let(x, func(x *plan.Expr) *plan.Expr {
			failure := b.Call("sql_pg_input", x, plan.String("enum"), plan.String(""))
			if len(enum.Values) == 0 {
				return failure
			}
			operands := []*plan.Expr{x}
			for _, value := range enum.Values {
				operands = append(operands, plan.String(value))
			}
			return plan.Case(b.Operator("in", operands...), x, failure)
		})
	})
}

// CheckEnumValue fails unless a constant is among the values of an enum.
func (b *Builder) CheckEnumValue(constant, enum string, values []string) {
	if !slices.Contains(values, constant) {
		b.Fail(b.valueCode(fault.ValueSyntax), fmt.Sprintf("the enum %s has no value %.100q", enum, constant),
			fmt.Sprintf("its values are %.500s", strings.Join(values, ", ")))
	}
}
