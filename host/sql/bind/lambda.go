// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// Lambda rejects a lambda, for which package scalar has no function yet.
func (b *Binder) Lambda(string, []*plan.Expr, int, func([]*plan.Expr) *plan.Expr) *plan.Expr {
	b.Fail(fault.SQLUnsupported, "a lambda is not supported", "use UNNEST")
	return nil
}
