// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"time"

	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// Expressions such as current_date, date_trunc('month', now()) and date_diff('day', ts, now()) never decrease as
// time passes. This file solves comparisons with them for now(), so that the planner can follow the clock:
//
//	due < current_date    =>    due <= now() - INTERVAL 1 DAY

// A threshold is a DATE or TIMESTAMP plus a number of nanoseconds.
type threshold struct {
	base *plan.Expr
	ns   int64
}

// solveForClock returns an equivalent of e that compares times with now(). It returns e itself unless that is a
// comparison with a truncated clock.
func (b *Builder) solveForClock(e *plan.Expr) *plan.Expr {
	clock, op, limit, ok := e.Comparison(func(clock, limit *plan.Expr) bool {
		return isCalendarClock(clock) && !limit.IsVolatile()
	})
	if !ok || op == plan.OpNe || op == plan.OpNotDistinct || isNull(limit) {
		return e
	}
	if isDateDiff(clock) && clock.Args[1].IsVolatile() { // it counts down
		op, _ = op.Mirror()
	}
	reached, canReach := b.passingTime(clock, limit, 0)
	exceeded, canExceed := b.passingTime(clock, limit, 1)
	if !canReach || !canExceed {
		return e
	}
	compare := func(t threshold, op plan.Op) *plan.Expr {
		return plan.Compare(op, b.SafeCall("sql_saturate", t.base), plan.Shift(b.Function("now"), -t.ns))
	}
	switch op {
	case plan.OpGe:
		return compare(reached, plan.OpLe)
	case plan.OpGt:
		return compare(exceeded, plan.OpLe)
	case plan.OpLt:
		return compare(reached, plan.OpGt)
	case plan.OpLe:
		return compare(exceeded, plan.OpGt)
	}
	// With an interval in it, the start is no plan.ChecksDate, so a row for tomorrow appears tomorrow.
	reached = threshold{b.timeAt(threshold{reached.base, 1}), reached.ns - 1}
	return plan.And(compare(reached, plan.OpLe), compare(exceeded, plan.OpGt))
}

// isCalendarClock reports whether x truncates the clock, and is not volatile otherwise.
func isCalendarClock(x *plan.Expr) bool {
	truncates := func(part *plan.Expr) bool {
		_, unit := truncation(part)
		return (unit != sqltime.NoPart || isDateDiff(part)) && part.ReadsClock()
	}
	return x.IsVolatile() && x.Contains(truncates) && !IsRandom(x)
}

func isDateDiff(x *plan.Expr) bool {
	return x.Op == plan.OpCall && (x.Text == "sql_date_diff" || x.Text == "sql_date_diff_tz") && hasDate(x.Args[1])
}

// truncation matches a date_trunc or a cast to DATE. Otherwise unit is sqltime.NoPart.
func truncation(x *plan.Expr) (of *plan.Expr, unit sqltime.Part) {
	switch {
	case x.Op == plan.OpCast && x.Is(types.Date) && hasDate(x.Args[0]):
		return x.Args[0], sqltime.Day
	case x.Op == plan.OpCall && (x.Text == "date_trunc" || x.Text == "sql_date_trunc") && hasDate(x):
		return x.Args[1], calendarUnit(x.Args[0])
	}
	return nil, sqltime.NoPart
}

// calendarUnit returns the unit up to a year that a literal names, or sqltime.NoPart.
func calendarUnit(name *plan.Expr) sqltime.Part {
	unit := sqltime.FindPart([]byte(name.Text))
	if name.Op != plan.OpLiteral || unit > sqltime.Year {
		return sqltime.NoPart
	}
	return unit
}

// passingTime returns the first now() at which clock has reached limit if excess is 0, or passed it if excess is 1.
func (b *Builder) passingTime(clock, limit *plan.Expr, excess int64) (_ threshold, ok bool) {
	if hasDate(clock) {
		base, ns := SplitShift(limit)
		return b.reachingTime(clock, threshold{base, ns + excess})
	}
	if !isDateDiff(clock) {
		return threshold{}, false
	}
	unit, from, to := calendarUnit(clock.Args[0]), clock.Args[1], clock.Args[2]
	if from.IsVolatile() {
		from, to, limit = to, from, b.signed("-", limit)
	}
	if unit == sqltime.NoPart || from.IsVolatile() {
		return threshold{}, false
	}

	// The difference is n from the start of the nth unit after the one that has from.
	n := b.Operator("+", limit, plan.Integer(excess))
	length, fixed := unit.Interval().Duration()
	if !fixed {
		length = int64(unit.Interval().Months) * int64(31*24*time.Hour)
	}
	most := int64(plan.MaxDuration) / length
	switch {
	case n.IsInteger() && (n.Int < -most || n.Int > most), unit == sqltime.Week && !n.IsInteger():
		return threshold{}, false
	case unit == sqltime.Week: // it counts days, and rounds a seventh of them towards zero
		days := 7 * n.Int
		if days <= 0 {
			days -= 6
		}
		return b.reachingTime(to, threshold{b.truncateTime(from, sqltime.Day), days * int64(24*time.Hour)})
	case n.IsInteger() && fixed:
		return b.reachingTime(to, threshold{b.truncateTime(from, unit), n.Int * length})
	}
	start := b.addSaturated(b.truncateTime(from, unit), b.Interval(n, unit.String()))
	return b.reachingTime(to, threshold{base: start})
}

// reachingTime returns the first now() at which clock is at least t. It inverts the operations of clock, from the
// outermost inwards. ok is false if one of them has no inverse here.
func (b *Builder) reachingTime(clock *plan.Expr, t threshold) (_ threshold, ok bool) {
	clock, shift := SplitShift(clock)
	t.ns -= shift
	inner, unit := truncation(clock)
	switch {
	case time.Duration(t.ns).Abs() > plan.MaxDuration:
		return t, false
	case clock.Op == plan.OpNow:
		return t, true
	case unit != sqltime.NoPart:
		return b.reachingTime(inner, b.roundUp(t, unit))
	case clock.Op != plan.OpCall || len(clock.Args) != 2 || clock.Args[1].IsVolatile():
		return t, false
	case clock.Text == "sql_add_days":
		t.base = b.addSaturated(t.base, b.Interval(b.signed("-", clock.Args[1]), "day"))
		return b.reachingTime(clock.Args[0], t)
	case clock.Text != "sql_add_interval":
		return t, false
	}

	// Adding months keeps the order only of whole days.
	v, isConstant := ConstantInterval(clock.Args[1])
	_, unit = truncation(clock.Args[0])
	if !isConstant || v.Days != 0 || v.Nanoseconds != 0 || unit < sqltime.Day {
		return t, false
	}
	day := b.SafeCall("sql_saturate", b.timeAt(b.roundUp(t, sqltime.Day)))
	crossing := b.crossingTime(plan.ClockComparison{Time: day, Op: plan.OpLe, Interval: clock.Args[1]})
	return b.reachingTime(clock.Args[0], threshold{base: crossing})
}

// roundUp returns the first start of a unit at or after t. Whole units of a fixed length stay in the nanoseconds,
// where the planner sees them.
func (b *Builder) roundUp(t threshold, unit sqltime.Part) threshold {
	t.ns--
	length, fixed := unit.Interval().Duration()
	if !fixed {
		return threshold{base: b.addSaturated(b.truncateTime(b.timeAt(t), unit), intervalLiteral(unit.Interval()))}
	}
	rest := (t.ns%length + length) % length
	_, truncated := truncation(t.base)
	isAligned := truncated == unit || t.base.Is(types.Date) && unit <= sqltime.Day
	if !isAligned {
		t.base = b.truncateTime(b.timeAt(threshold{t.base, rest}), unit)
	}
	return threshold{t.base, t.ns - rest + length}
}

func (b *Builder) truncateTime(t *plan.Expr, unit sqltime.Part) *plan.Expr {
	return b.Call("sql_date_trunc", plan.String(unit.String()), t)
}

// timeAt returns the value of t, which may lie outside the range of TIMESTAMP.
func (b *Builder) timeAt(t threshold) *plan.Expr {
	if t.ns == 0 {
		return t.base
	}
	return b.addSaturated(t.base, intervalLiteral(temporal.Interval{Nanoseconds: t.ns}))
}

// addSaturated adds an interval to a time. It first limits that to the range of TIMESTAMP, which the clock never
// leaves, so that a date such as 9999-12-31 does not overflow.
func (b *Builder) addSaturated(t, interval *plan.Expr) *plan.Expr {
	return b.Call("sql_add_interval", b.SafeCall("sql_saturate", t), interval)
}
