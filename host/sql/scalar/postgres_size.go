// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// PrettySize is PostgreSQL's pg_size_pretty for a whole number of bytes.
func (b *Builder) PrettySize(bytes *plan.Expr) *plan.Expr {
	if bytes.Is(types.Decimal) && bytes.Type.Scale == 0 { // such as a sum
		bytes = b.Cast(bytes, plan.TypeOf(types.I64))
	}
	return b.let(b.Coerce(bytes, types.Of(types.I64)), func(bytes *plan.Expr) *plan.Expr {
		// The unit is the first in which the rounded size is below the limit. PB always qualifies.
		const limit = 10 << 10
		var cases []*plan.Expr
		for i, unit := range []string{" bytes", " kB", " MB", " GB", " TB", " PB"} {
			size := bytes
			if i > 0 { // round half away from zero
				halves := b.Operator("//", bytes, plan.Integer(1<<(10*i-1)))
				size = b.Operator("-", halves, b.Operator("//", halves, plan.Integer(2)))
			}
			fits := plan.And(b.Operator(">", size, plan.Integer(-limit)), b.Operator("<", size, plan.Integer(limit)))
			cases = append(cases, fits, b.Operator("||", b.Cast(size, plan.TypeOf(types.String)), plan.String(unit)))
		}
		return plan.Case(append(cases, plan.Null(plan.TypeOf(types.String)))...)
	})
}
