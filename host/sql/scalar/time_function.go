// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

func init() {
	register("Arithmetic on times", []function{
		{"date_add(t ANY, amount ANY)", asOperator("+"),
			"`t + amount`.", "date_add(DATE '2026-01-31', INTERVAL 1 MONTH) = DATE '2026-02-28'"},
		{"date_diff|datediff(unit VARCHAR, a TEMPORAL, b TEMPORAL)", unitsBetween("sql_date_diff"),
			"How often a new unit begins from a to b.", "date_diff('year', '2025-12-31', '2026-01-01') = 1"},
		{"date_sub|datesub|timestampdiff(unit VARCHAR, a TEMPORAL, b TEMPORAL)", unitsBetween("sql_date_sub"),
			"The number of complete units from a to b.", "date_sub('year', DATE '2025-12-31', DATE '2026-01-01') = 0"},
		{"age(a TEMPORAL, [b TEMPORAL])", age,
			"a minus b in years, months, days and time. Without b, it is today minus a.",
			"age(DATE '2026-03-05', DATE '2025-01-01') = INTERVAL '1 year 2 months 4 days'"},
		{"date_trunc|datetrunc(unit VARCHAR, t TEMPORAL)", dateTrunc,
			"The timestamp at which the unit begins, or an interval without its smaller units.",
			"date_trunc('month', DATE '2026-03-15') = TIMESTAMP '2026-03-01'"},
		{"time_bucket(width INTERVAL, t TEMPORAL, [alignment ANY])", timeBucket,
			"The start of the period that contains t. The alignment is an offset, an origin or a time zone.",
			"time_bucket(INTERVAL 1 WEEK, DATE '2026-03-01') = DATE '2026-02-23'"},
		{"last_day(t TEMPORAL)", lastDay,
			"The last date of the month.", "last_day(DATE '2024-02-10') = DATE '2024-02-29'"},
		{"timezone(zone VARCHAR, t TEMPORAL)", atTimeZone,
			"`t AT TIME ZONE zone`.", "hour(timezone('Asia/Tokyo', TIMESTAMPTZ '2026-03-01 00:00:00Z')) = 9"},
		{"normalized_interval(v INTERVAL)", fallible("sql_normalized_interval"),
			"The equal interval with fewer than 30 days and 24 hours.",
			"day(normalized_interval(INTERVAL 50 HOUR)) = 2"},
		{"range(start TIMESTAMP, stop TIMESTAMP, step INTERVAL)", timeRange(false),
			"The list of times from start, up to but without stop.",
			"len(range(DATE '2026-03-01', DATE '2026-03-03', INTERVAL 1 DAY)) = 2"},
		{"generate_series(start TIMESTAMP, stop TIMESTAMP, step INTERVAL)", timeRange(true),
			"Like `range`, but with stop.",
			"len(generate_series(DATE '2026-03-01', DATE '2026-03-03', INTERVAL 1 DAY)) = 3"},
	})
}

func unitsBetween(kernel string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		// A string that is compared with a date is a date too.
		times := args[1:]
		if slices.ContainsFunc(times, isTemporal) {
			times = b.Unify(times...)
		}
		if !times[0].Is(types.Time) {
			times = []*plan.Expr{b.dated(times[0]), b.dated(times[1])}
		}
		name := kernel
		if isTimestamp(times[0]) && times[0].Type.Logical != plan.LocalTime {
			name += "_tz"
		}
		e := b.Call(name, args[0], times[0], times[1])
		e.Fallible = b.constantUnit(args[0], times[0]) == sqltime.NoPart || slices.ContainsFunc(times, isWide)
		return e
	}
}

func age(b *Builder, args []*plan.Expr) *plan.Expr {
	if len(args) == 1 {
		args = []*plan.Expr{b.Function("today"), args[0]}
	}
	return b.finiteCall("sql_age", b.dated(args[0]), b.dated(args[1]))
}

// rejectUnitAfterTime explains a call such as date_trunc(ts, 'day'), which other dialects accept.
func (b *Builder) rejectUnitAfterTime(name string, args []*plan.Expr) {
	switch name {
	case "date_trunc", "datetrunc", "date_part", "datepart":
		if len(args) == 2 && isStringLiteral(args[1]) && sqltime.FindPart([]byte(args[1].Text)).IsUnit() {
			b.Fail(fault.SQLType, name+" takes the unit first, and then the time", "write "+name+"('day', ts)")
		}
	}
}

func dateTrunc(b *Builder, args []*plan.Expr) *plan.Expr {
	t := args[1]
	if !t.Is(types.Interval) {
		t = b.dated(t)
	}
	unit := b.constantUnit(args[0], t)
	if unit.IsUnit() && unit <= sqltime.Year && isNarrowTimestamp(t) {
		return derivedTime(b.SafeCall("date_trunc", plan.String(unit.String()), t), t)
	}
	return derivedTime(b.Call("sql_date_trunc", args[0], t), t)
}

func lastDay(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.finiteCall("sql_last_day", b.dated(args[0]))
}

func timeBucket(b *Builder, args []*plan.Expr) *plan.Expr {
	width, t := args[0], args[1]
	if !t.Is(types.Time) {
		t = b.dated(t)
	}
	v, isConstant := ConstantInterval(width)
	origin := sqltime.BucketOrigin(v)
	if _, err := sqltime.Bucket(v, origin, origin); isConstant && err != nil {
		b.FailAt(width.Span, fault.SQLType, b.function+": "+err.Error(), "write INTERVAL '10' MINUTE, for example")
	}
	if ns, ok := constantDuration(width); ok && len(args) == 2 && isNarrowTimestamp(t) {
		start := timestampLiteral(origin.UnixNano(), plan.TypeOf(types.Datetime))
		return derivedTime(b.SafeCall("date_bin", plan.String("nanosecond"), plan.Integer(ns), t, start), t)
	}
	alignment := intervalLiteral(temporal.Interval{})
	if len(args) == 3 {
		alignment = args[2]
	}
	switch {
	case alignment.Is(types.String):
		return withLogical(b.Call("sql_time_bucket", b.dated(t), width, b.timeZone(alignment)), plan.Instant)
	case !alignment.Is(types.Interval):
		times := b.Unify(t, alignment)
		t, alignment = times[0], times[1]
	}
	return derivedTime(b.Call("sql_time_bucket", t, width, alignment), t)
}

// timeZone returns the name of a zone, after checking it if it is a literal.
func (b *Builder) timeZone(name *plan.Expr) *plan.Expr {
	if _, err := sqltime.FindZone([]byte(name.Text)); name.Op == plan.OpLiteral && err != nil {
		b.FailAt(name.Span, fault.SQLType, err.Error(), expr.ZoneHint(name.Text))
	}
	return name
}

// atTimeZone converts an instant to the local time of a zone, and a local time or a date to an instant.
// A column counts as an instant, because TIMESTAMP and TIMESTAMPTZ are stored alike.
func atTimeZone(b *Builder, args []*plan.Expr) *plan.Expr {
	zone, t := args[0], b.dated(args[1])
	switch {
	case isAmbiguousLocalTime(t) && !sameZone(t.Args[1], zone):
		// `ts AT TIME ZONE a AT TIME ZONE b` is the idiom for a local time of a, as seen in b.
		return b.toLocal(b.fromLocal(t.Args[0], t.Args[1]), zone)
	case t.Is(types.Date), t.Type.Logical == plan.LocalTime:
		return b.fromLocal(t, zone)
	}
	return b.toLocal(t, zone)
}

// isAmbiguousLocalTime reports whether x is `t AT TIME ZONE zone` for a t that may itself be a local time.
func isAmbiguousLocalTime(x *plan.Expr) bool {
	return x.Op == plan.OpCall && x.Text == "sql_to_local" &&
		x.Type.Logical == plan.LocalTime && x.Args[0].Type.Logical == plan.Plain
}

// settleLocalTime is a cast of x to its own type, which confirms that such a t is an instant.
func settleLocalTime(x *plan.Expr) *plan.Expr {
	if !isAmbiguousLocalTime(x) {
		return x
	}
	return x.With(func(e *plan.Expr) { e.Args = []*plan.Expr{withLogical(x.Args[0], plan.Instant), x.Args[1]} })
}

func sameZone(x, y *plan.Expr) bool {
	return x.Equal(y) || x.Op == plan.OpLiteral && y.Op == plan.OpLiteral && strings.EqualFold(x.Text, y.Text)
}

func (b *Builder) toLocal(t, zone *plan.Expr) *plan.Expr {
	return withLogical(b.Call("sql_to_local", t, b.timeZone(zone)), plan.LocalTime)
}

func (b *Builder) fromLocal(t, zone *plan.Expr) *plan.Expr {
	return withLogical(b.Call("sql_from_local", t, b.timeZone(zone)), plan.Instant)
}

func timeRange(inclusive bool) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		times := b.Call("sql_time_range", append(args, plan.Bool(inclusive))...)
		return conversion(times, plan.Type{Type: types.ListOf(datetimeType), Logical: args[0].Type.Logical}, false)
	}
}
