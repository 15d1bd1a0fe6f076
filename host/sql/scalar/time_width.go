// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"math"
	"slices"

	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// PostgreSQL's dialect stores a timestamp or timestamptz in one of two widths, which users cannot name:
//
//   - A DATETIME is narrow. It has the nanoseconds of the years 1678 to 2261. Streams, event times,
//     now(), the columns of release 0.6, and the literals that fit have this type.
//   - A WIDE_DATETIME has the microseconds of the years 1 to 9999, and the infinities. Other columns
//     have this type, and so do parameters and the values that are converted from text or dates.
//
// A result is wide if an operand is, so a written cast never narrows. Only a column or a function that
// takes nothing else does, and it fails the rows that do not fit. For example, with a narrow column old:
//
//	old + interval '1 day'       narrow
//	coalesce(old, 'infinity')    wide, without the nanoseconds of old
//	old < '9999-12-31'           compared as narrow values; see comparesWide

func isTimestamp(x *plan.Expr) bool { return x.Type.Scalar.Timestamp() }

func isWide(x *plan.Expr) bool { return x.Type.Has(types.WideDatetime) }

func widened(t plan.Type) plan.Type {
	t.Type = t.Widened()
	return t
}

func narrowed(t plan.Type) plan.Type {
	t.Type = t.Narrowed()
	return t
}

// asWideAs returns t, which is widened if one of some values is wide.
func asWideAs(t plan.Type, values ...*plan.Expr) plan.Type {
	if slices.ContainsFunc(values, isWide) {
		return widened(t)
	}
	return t
}

// withWidth converts the timestamps in x to the width that they have in a type, which is otherwise that of x.
func (b *Builder) withWidth(x *plan.Expr, to types.Type) *plan.Expr {
	if x.Type.Equal(to) || !x.Type.Narrowed().Equal(to.Narrowed()) {
		return x
	}
	resized := x.Type
	resized.Type = to
	return b.Cast(x, resized)
}

// needsWidth reports whether the timestamp for x must be wide. That of a date need not if the date is
// known to fit, and the planner then recognizes it as the clock.
func (b *Builder) needsWidth(x *plan.Expr) bool {
	switch {
	case !x.Is(types.Date) || !b.Dialect.WideTimestamps():
		return isWide(x)
	case x.Op == plan.OpLiteral:
		return isOutOfRange(x, types.Datetime)
	}
	return !x.ReadsNoColumn() || !x.Contains(func(e *plan.Expr) bool { return e.Op == plan.OpNow })
}

// comparesWide reports whether the operands of a comparison are widened. Otherwise the wide ones are
// saturated, so that the planner can still use a narrow column as a key or an event time, and follow the clock.
func comparesWide(args []*plan.Expr) bool {
	readsWideColumn := func(x *plan.Expr) bool {
		return x.Contains(func(e *plan.Expr) bool { return e.Op == plan.OpColumn && isWide(e) })
	}
	isNarrowColumn := func(x *plan.Expr) bool { return isNarrowTimestamp(x) && !x.ReadsNoColumn() }
	if !slices.ContainsFunc(args, isWide) || slices.ContainsFunc(args, (*plan.Expr).ReadsClock) {
		return false
	}
	return slices.ContainsFunc(args, readsWideColumn) || !slices.ContainsFunc(args, isNarrowColumn)
}

// The Gregorian calendar repeats after a cycle of 400 years.
const cycleMonths, cycleDays = 400 * 12, 146_097

// withNarrowClock rewrites the operands of a comparison if one adds more than a century to the clock. That sum
// is wide, and the planner follows only a narrow clock. Whole cycles move to the other side, so that the rest fits:
//
//	ends > now() - interval '1000 years'    =>    ends + interval '800 years' > now() - interval '200 years'
func (b *Builder) withNarrowClock(args []*plan.Expr) []*plan.Expr {
	i := slices.IndexFunc(args, addsToWideClock)
	if i < 0 || len(args) != 2 || args[1-i].IsVolatile() {
		return args
	}
	wide := args[i].Type
	clock := args[i].Args[0].Args[0]
	if clock.Op == plan.OpCast && clock.Args[0].Is(types.Date) { // solveForClock looks for the date itself
		clock = clock.Args[0]
	}
	v, _ := ConstantInterval(args[i].Args[1])
	cycles := int32(math.Floor(float64(v.Months)/cycleMonths + 0.75)) // the rest is from -300 to 100 years
	v.Months -= cycles * cycleMonths

	args = slices.Clone(args)
	args[i] = b.Operator("+", clock, intervalLiteral(v))
	if cycles != 0 {
		other := b.Cast(args[1-i], wide)
		args[1-i] = b.addDaysOrInfinity(other, -int64(cycles)*cycleDays)
	}
	return args
}

// addsToWideClock reports whether x adds a constant interval of fewer than 10,000 years to the widened clock.
func addsToWideClock(x *plan.Expr) bool {
	if x.Op != plan.OpCall || x.Text != "sql_add_interval" || !isWide(x) {
		return false
	}
	cast := x.Args[0]
	v, isConstant := ConstantInterval(x.Args[1])
	isShort := max(v.Months, -v.Months) < 25*cycleMonths && max(v.Days, -v.Days) <= 366
	return isConstant && isShort && cast.Op == plan.OpCast && cast.Args[0].Is(types.Datetime) && cast.ReadsClock()
}

// addDaysOrInfinity adds days to a wide timestamp. A result that is out of range becomes an infinity.
func (b *Builder) addDaysOrInfinity(t *plan.Expr, days int64) *plan.Expr {
	op, limit, infinity := plan.OpGt, temporal.MaxTimestamp, temporal.Infinity
	if days < 0 {
		op, limit, infinity = plan.OpLt, temporal.MinTimestamp, temporal.MinusInfinity
	}
	as := plan.Type{Type: t.Type.Type, Logical: t.Type.Logical}
	overflows := plan.Compare(op, t, wideLiteral(limit-temporal.Timestamp(days)*temporal.MicrosPerDay, as))
	sum := b.Operator("+", t, intervalLiteral(temporal.Interval{Days: int32(days)}))
	return plan.Case(overflows, wideLiteral(infinity, as), sum)
}

// castWide is castTime for a conversion between a wide timestamp and another date or time.
func castWide(x *plan.Expr, to plan.Type, try bool) *plan.Expr {
	if x.Is(types.WideDatetime) {
		return conversion(x, to, try)
	}
	if isDistantConstant(x) {
		parse := sqltime.ParseInstant
		if x.Text == "sql_timestamp" {
			parse = sqltime.ParseLocal
		}
		if t, err := sqltime.ParseTimestamp([]byte(x.Args[0].Text), parse); err == nil {
			return wideLiteral(t, to)
		}
	}
	return plan.Operation(plan.OpCast, to, x)
}

// withoutDateCasts replaces the casts of wide timestamps to dates that e only compares or converts back. A
// date cannot be infinite, so their midnights stand in for them:
//
//	ends::date > day    =>    date_trunc('day', ends) > day::timestamp
//
// It runs after planning, because GROUP BY and the conditions on the clock must still recognize the cast.
func (b *Builder) withoutDateCasts(e *plan.Expr) *plan.Expr {
	isDateCast := func(x *plan.Expr) bool {
		return x.Op == plan.OpCast && x.Is(types.Date) && x.Args[0].Is(types.WideDatetime)
	}
	if !slices.ContainsFunc(e.Args, isDateCast) {
		return e
	}
	midnight := func(date *plan.Expr) *plan.Expr {
		if isDateCast(date) {
			return b.truncateTime(date.Args[0], sqltime.Day)
		}
		return b.Fold(b.Cast(date, widened(pgTypes["timestamp"])))
	}
	_, compares := e.Op.Mirror()
	switch {
	case compares, e.Op == plan.OpIn, e.Op == plan.OpIsNull, e.Op == plan.OpCall && e.Text == "sql_saturate":
		return e.MapArgs(midnight)
	case e.Op == plan.OpCast && e.Is(types.WideDatetime):
		return midnight(e.Args[0])
	}
	return e
}

func wideLiteral(t temporal.Timestamp, as plan.Type) *plan.Expr {
	return &plan.Expr{Op: plan.OpLiteral, Type: widened(as), Text: string(t.Append(nil))}
}

// finiteCall is SafeCall for a function of times that only an infinity makes fail.
func (b *Builder) finiteCall(name string, args ...*plan.Expr) *plan.Expr {
	e := b.SafeCall(name, args...)
	e.Fallible = slices.ContainsFunc(args, isWide)
	return e
}

// isFinite returns the condition that a time is neither of the infinities.
func (b *Builder) isFinite(t *plan.Expr) *plan.Expr {
	if !isWide(t) {
		return plan.OnlyIf(plan.IsNotNull(t), plan.Bool(true))
	}
	as := plan.Type{Type: t.Type.Type, Logical: t.Type.Logical}
	infinite := b.Operator("in", t, wideLiteral(temporal.MinusInfinity, as), wideLiteral(temporal.Infinity, as))
	return b.Operator("not", infinite)
}

// nullIfInfinite returns compute(t), which is null for an infinity. In a view, a t that cannot be null is passed
// on as it is, so that compute fails for one. Schemas and sinks depend on the result being required too.
func (b *Builder) nullIfInfinite(t *plan.Expr, compute func(*plan.Expr) *plan.Expr) *plan.Expr {
	if !isWide(t) || !t.Type.Optional && b.env.AdHoc == nil {
		return compute(t)
	}
	finite := b.withOperand(t, func(t *plan.Expr) *plan.Expr { return plan.OnlyIf(b.isFinite(t), t) })
	return b.let(finite, compute)
}

// unlessInfinite returns t if it is infinite, and otherwise a time that is computed from it. compute
// may use its argument several times.
func (b *Builder) unlessInfinite(t *plan.Expr, compute func(*plan.Expr) *plan.Expr) *plan.Expr {
	return b.withOperand(t, func(t *plan.Expr) *plan.Expr {
		if !isWide(t) {
			return compute(t)
		}
		return b.Fold(plan.Case(b.isFinite(t), compute(t), t))
	})
}
