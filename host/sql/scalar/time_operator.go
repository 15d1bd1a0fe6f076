// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

var intervalType = types.Of(types.Interval)

// isTemporal reports whether x is a DATE, TIMESTAMP, TIME or INTERVAL.
func isTemporal(x *plan.Expr) bool { return x.Is(types.Datetime) || x.Type.Scalar.Temporal() }

// hasDate reports whether x is a DATE or TIMESTAMP.
func hasDate(x *plan.Expr) bool { return isTimestamp(x) || x.Is(types.Date) }

// timeOperator applies an operator to times. It returns nil if the general rules apply.
func (b *Builder) timeOperator(op string, args []*plan.Expr) *plan.Expr {
	if !slices.ContainsFunc(args, isTemporal) {
		return nil
	}
	_, compares := comparisons[op]
	if compares {
		if e := b.compareAge(op, args); e != nil {
			return e
		}
	}
	switch x := args[0]; {
	case compares, op == "in":
		return b.plainOperator(op, b.comparableTimes(args))
	case op == "negate" && x.Is(types.Interval):
		return b.scaleInterval(x, plan.Integer(-1))
	case len(args) != 2 || !slices.Contains([]string{"+", "-", "*", "/", "//", "%"}, op):
		return nil
	}
	e := b.timeArithmetic(op, args[0], args[1])
	if e == nil && (op == "+" || op == "*") {
		e = b.timeArithmetic(op, args[1], args[0])
	}
	if e == nil {
		b.Fail(fault.SQLType, "`"+op+"` is not defined for "+typeList(args),
			"add or subtract an interval, as in ts + INTERVAL '1' HOUR; epoch(x) gives a number of seconds")
	}
	return e
}

// timeArithmetic returns `x op y`, or nil if that is not defined for the operands in this order.
func (b *Builder) timeArithmetic(op string, x, y *plan.Expr) *plan.Expr {
	isUntyped := func(e *plan.Expr) bool { return isNull(e) || isStringLiteral(e) }
	switch {
	case op == "*" && x.Is(types.Interval) && (isNumber(y) || isUntyped(y)):
		return b.scaleInterval(x, y)
	case op == "/" && x.Is(types.Interval) && (isNumber(y) || isUntyped(y)):
		return b.Call("sql_divide_interval", x, b.Coerce(y, doubleType))
	case op != "+" && op != "-":
		return nil
	case x.Is(types.Date) && y.Type.Scalar.Integer():
		return b.Call("sql_add_days", x, b.signed(op, b.Coerce(y, integerType)))
	case op == "+" && x.Is(types.Date) && y.Is(types.Time):
		return derivedTime(b.Call("sql_add_interval", x, y), x)
	case y.Is(types.Interval) && (isTemporal(x) || isUntyped(x)):
		return b.addInterval(b.temporal(x), b.signed(op, y))
	case isTemporal(x) && (isNull(y) || isIntervalText(y)):
		return b.addInterval(x, b.signed(op, b.Coerce(y, intervalType)))
	case op == "+":
		return nil
	case x.Is(types.Date) && y.Is(types.Date):
		return b.SafeCall("sql_date_diff", plan.String("day"), y, x)
	case (hasDate(x) || isUntyped(x)) && (hasDate(y) || isUntyped(y)), x.Is(types.Time) && y.Is(types.Time):
		return b.finiteCall("sql_subtract_times", b.temporal(x), b.temporal(y))
	}
	return nil
}

// signed negates x if op is a minus.
func (b *Builder) signed(op string, x *plan.Expr) *plan.Expr {
	if op == "-" {
		return b.Operator("negate", x)
	}
	return x
}

// isIntervalText reports whether x is a string literal that spells an interval.
func isIntervalText(x *plan.Expr) bool {
	_, err := sqltime.ParseInterval([]byte(x.Text), true)
	return isStringLiteral(x) && err == nil
}

// temporal converts a literal without a type to a TIMESTAMP, or to an INTERVAL if it spells one.
func (b *Builder) temporal(x *plan.Expr) *plan.Expr {
	switch {
	case isTemporal(x):
		return x
	case isIntervalText(x):
		return b.Coerce(x, intervalType)
	}
	return b.Coerce(x, datetimeType)
}

// dated returns a DATE or a TIMESTAMP unchanged, and converts anything else implicitly to the latter.
func (b *Builder) dated(x *plan.Expr) *plan.Expr {
	if hasDate(x) {
		return x
	}
	return b.Coerce(x, datetimeType)
}

// derivedTime marks a timestamp as a local time or an instant, like the value that it is computed from.
func derivedTime(result, from *plan.Expr) *plan.Expr {
	if isTimestamp(result) && from.Is(types.Date) {
		return withLogical(result, plan.LocalTime)
	}
	return withLogical(result, from.Type.Logical)
}

// addInterval adds to a value of any of the four types. A constant length becomes a plan.OpShift, from
// which the planner derives bounds between event times.
func (b *Builder) addInterval(t, interval *plan.Expr) *plan.Expr {
	if ns, ok := constantDuration(interval); ok && isNarrowTimestamp(t) {
		return plan.Shift(t, ns)
	}
	return derivedTime(b.Call("sql_add_interval", t, interval), t)
}

func (b *Builder) scaleInterval(interval, factor *plan.Expr) *plan.Expr {
	to := doubleType
	if factor.Type.Scalar.Integer() {
		to = integerType
	}
	return b.Fold(b.Call("sql_multiply_interval", interval, b.Coerce(factor, to)))
}

func intervalLiteral(v temporal.Interval) *plan.Expr {
	return &plan.Expr{Op: plan.OpLiteral, Type: plan.TypeOf(types.Interval), Text: string(v.Append(nil))}
}

// ConstantInterval returns the value of x if it is a literal INTERVAL.
func ConstantInterval(x *plan.Expr) (v temporal.Interval, ok bool) {
	if x.Op != plan.OpLiteral || !x.Is(types.Interval) {
		return v, false
	}
	v, err := sqltime.ParseInterval([]byte(x.Text), true)
	return v, err == nil
}

// constantDuration returns the nanoseconds of x if it is a literal INTERVAL without months.
func constantDuration(x *plan.Expr) (ns int64, ok bool) {
	v, isConstant := ConstantInterval(x)
	ns, ok = v.Duration()
	return ns, ok && isConstant
}

// Interval returns `INTERVAL x unit`. Only seconds and milliseconds keep a fraction. If unit is empty, x is
// the text of a whole interval.
func (b *Builder) Interval(x *plan.Expr, unit string) *plan.Expr {
	part := sqltime.FindPart([]byte(unit))
	switch {
	case unit == "":
		return b.Cast(x, plan.TypeOf(types.Interval))
	case !part.IsUnit():
		b.Fail(fault.SQLType, "unknown unit of time", unitHint)
	case isStringLiteral(x) && strings.Trim(x.Text, "+-0123456789 ") == "":
		x = b.Cast(x, plan.TypeOf(types.I64))
	case !x.Type.Scalar.Integer():
		x = b.Cast(x, plan.TypeOf(types.F64))
		if part != sqltime.Second && part != sqltime.Millisecond {
			x = b.Cast(b.Call("trunc", x), plan.TypeOf(types.I64))
		}
	}
	interval := b.scaleInterval(intervalLiteral(part.Interval()), x)
	if x.Op == plan.OpLiteral && interval.Op != plan.OpLiteral && b.tryDepth == 0 {
		b.Fail(fault.SQLType, "the interval is out of range", "its hours, minutes and seconds are at most 292 years together")
	}
	return interval
}

// Duration returns the nanoseconds of a constant interval, which must be at least minimum.
func (b *Builder) Duration(x *plan.Expr, minimum int64) int64 {
	defer b.At(x.Span)()
	if isStringLiteral(x) {
		x = b.Coerce(x, intervalType)
	}
	v, isConstant := ConstantInterval(b.Fold(x))
	ns, fits := v.Duration()
	switch {
	case v.Months != 0:
		b.Fail(fault.SQLUnsupported, "months and years have no fixed length",
			"for totals per month, write GROUP BY date_trunc('month', ts)")
	case !isConstant || v.Compare(temporal.Interval{Nanoseconds: minimum}) < 0:
		b.Fail(fault.SQLType, "expected a constant, positive interval", "write INTERVAL '10' SECOND, for example")
	case !fits || time.Duration(ns) > plan.MaxDuration:
		b.Fail(fault.SQLLimit, "the interval exceeds 36,500 days", "use a shorter one")
	}
	return ns
}
