// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"time"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// SplitShift is plan.Expr.Unshift that also looks through the arithmetic of dates. base may then be a DATE,
// which stands for its midnight. The result holds for values in the range of TIMESTAMP, as event times are.
func SplitShift(e *plan.Expr) (base *plan.Expr, ns int64) {
	const limit = int64(plan.MaxDuration)
	for {
		step, ok := constantShift(e)
		if !ok || step < -limit-ns || step > limit-ns {
			return e, ns
		}
		e, ns = e.Args[0], ns+step
	}
}

// constantShift returns the nanoseconds that e adds to its first argument, if they are the same for all rows.
func constantShift(e *plan.Expr) (ns int64, ok bool) {
	const day = 24 * time.Hour
	switch {
	case e.Op == plan.OpShift:
		return e.Int, true
	case e.Op == plan.OpCast:
		// Widening a narrow timestamp drops its nanoseconds.
		return 0, e.Is(types.Datetime) && hasDate(e.Args[0]) || e.Is(types.WideDatetime) && e.Args[0].Is(types.Date)
	case e.Op != plan.OpCall:
		return 0, false
	case e.Text == "sql_add_interval":
		return constantDuration(e.Args[1])
	case e.Text == "sql_add_days":
		days, most := e.Args[1], int64(plan.MaxDuration/day)
		return days.Int * int64(day), days.IsInteger() && -most <= days.Int && days.Int <= most
	}
	return 0, e.Text == "sql_saturate"
}
