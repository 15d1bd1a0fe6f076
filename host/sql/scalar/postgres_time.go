// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

func init() {
	const timestamps = " for timestamp timestamptz"
	registerPostgres([]pgFunction{
		{"+(date, int4) date", asOperator("+")},
		{"+(int4, date) date", asOperator("+")},
		{"-(date, int4) date", asOperator("-")},
		{"-(date, date) int4", asOperator("-")},
		{"+(date, time) timestamp", pgAddTime},
		{"+(time, date) timestamp", swapped(pgAddTime)},
		{"+(T, interval) for date time timestamp timestamptz interval", pgAddInterval},
		{"+(interval, T) for date time timestamp timestamptz", swapped(pgAddInterval)},
		{"-(T, interval) for date time timestamp timestamptz interval", pgSubtractInterval},
		{"-(T, T) interval" + timestamps + " time", pgSubtractTimes},
		{"-(interval) interval", asOperator("negate")},
		{"*(interval, float8) interval", asOperator("*")},
		{"*(float8, interval) interval", asOperator("*")},
		{"/(interval, float8) interval", asOperator("/")},

		// Functions read and make a timestamptz in the session's zone.
		{"now transaction_timestamp() timestamptz", sameAs("now")},
		{"current_date()", pgNowAs("date")},
		{"localtimestamp()", pgNowAs("timestamp")},
		{"localtime()", pgNowAs("time")},
		{"extract(text, T)" + timestamps + " date time interval", computedOnce(pgExtract)},
		{"date_part(text, T) float8" + timestamps + " date time interval", computedOnce(pgDatePart)},
		{"date_trunc(text, T) T" + timestamps + " interval", pgTruncate},
		{"date_trunc(text, timestamptz, text) timestamptz", pgTruncateInZone},
		{"date_bin(interval, T, T) T" + timestamps, pgBin},
		{"timezone(text, T)" + timestamps, pgAtTimeZone},
		{"age(T, T) interval" + timestamps, computedOnce(pgAge)},
		{"age(T) interval" + timestamps, pgAgeToday},
		{"age(xid) int4", pgTransactionAge},
		{"overlaps(T, T, T, T) bool" + timestamps + " time", computedOnce(pgOverlaps)},
		{"overlaps(T, interval, T, T) bool" + timestamps + " time", computedOnce(pgOverlaps)},
		{"overlaps(T, T, T, interval) bool" + timestamps + " time", computedOnce(pgOverlaps)},
		{"overlaps(T, interval, T, interval) bool" + timestamps + " time", computedOnce(pgOverlaps)},
		{"isfinite(T) bool" + timestamps + " date interval", pgIsFinite},
		{"justify_hours(interval) interval", pgJustify("hours")},
		{"justify_days(interval) interval", pgJustify("days")},
		{"justify_interval(interval) interval", pgJustify("both")},
		{"make_time(int4, int4, float8)", pgFromFields("time", "::")},
		{"make_timestamp(int4, int4, int4, int4, int4, float8)", pgFromFields("timestamp", "--T::")},
		{"make_timestamptz(int4, int4, int4, int4, int4, float8)", pgFromFields("timestamptz", "--T::")},
		{"make_timestamptz(int4, int4, int4, int4, int4, float8, text)", pgFromFieldsInZone},
		{"make_interval(int4=0, int4=0, int4=0, int4=0, int4=0, int4=0, float8=0) interval", pgMakeInterval},
		{"make_date(int4, int4, int4) date", sameAs("make_date")},
		{"to_timestamp(float8) timestamptz", pgFromEpoch},
		{"to_timestamp(text, text)", pgFromTemplate("timestamptz")},
		{"to_date(text, text)", pgFromTemplate("date")},
		{"to_char(T, text) text" + timestamps, pgTimeToChar},
		{"to_char(T, text) text for interval time", pgIntervalToChar},
	})
}

func pgNowAs(t pgType) buildFunc {
	return func(b *Builder, _ []*plan.Expr) *plan.Expr { return b.pgCoerce(b.Function("now"), t) }
}

func pgAddTime(b *Builder, args []*plan.Expr) *plan.Expr {
	if b.needsWidth(args[0]) {
		return b.Call("sql_add_interval", b.pgLocal(args[0]), args[1])
	}
	return b.Operator("+", args...)
}

// pgSubtractTimes leaves the clock narrow, so that compareAge recognizes it.
func pgSubtractTimes(b *Builder, args []*plan.Expr) *plan.Expr {
	if slices.ContainsFunc(args, isWide) && !slices.ContainsFunc(args, isClock) {
		args = b.Unify(args...)
	}
	return b.Operator("-", args...)
}

// widenedAddend widens a date or timestamp if adding an interval could well leave the narrow range.
func (b *Builder) widenedAddend(t, interval *plan.Expr) *plan.Expr {
	const centuryDays = 36500
	v, _ := ConstantInterval(interval)
	days, _ := v.Length()
	mayLeave := t.Op == plan.OpLiteral || max(days, -days) > centuryDays
	if hasDate(t) && (b.needsWidth(t) || mayLeave && b.Dialect.WideTimestamps()) {
		if t.Is(types.Date) {
			t = b.pgLocal(t)
		}
		return b.withWidth(t, t.Type.Widened())
	}
	return t
}

// pgAddInterval adds the months and then the days to a timestamptz in the calendar of the session's
// zone, and the rest as elapsed time.
func pgAddInterval(b *Builder, args []*plan.Expr) *plan.Expr {
	args[0] = b.widenedAddend(args[0], args[1])
	if pgTypeOf(args[0].Type) != "timestamptz" || b.Dialect.Zone == "" {
		return b.Operator("+", args...)
	}
	return b.let(args[1], func(v *plan.Expr) *plan.Expr {
		t := args[0]
		months := b.Function("date_trunc", plan.String("month"), v)
		monthsAndDays := b.Function("date_trunc", plan.String("day"), v)
		for _, step := range []*plan.Expr{months, b.Operator("-", monthsAndDays, months)} {
			// Converting to local time and back would move a time in the hour that repeats.
			isZero := b.Operator("=", step, intervalLiteral(temporal.Interval{}))
			move := func(t *plan.Expr) *plan.Expr { return b.pgInstant(b.Operator("+", b.pgLocal(t), step)) }
			if isZero.IsBool(false) {
				t = move(t)
			} else if !isZero.IsBool(true) {
				t = b.let(t, func(t *plan.Expr) *plan.Expr { return plan.Case(isZero, t, move(t)) })
			}
		}
		return b.Operator("+", t, b.Operator("-", v, monthsAndDays))
	})
}

func pgSubtractInterval(b *Builder, args []*plan.Expr) *plan.Expr {
	return pgAddInterval(b, []*plan.Expr{args[0], b.Operator("negate", args[1])})
}

const (
	clockUnits    = "hour hours minute minutes second seconds millisecond milliseconds microsecond microseconds"
	calendarUnits = "day days month months year years decade century millennium"
	calendarParts = calendarUnits + " quarter week dow isodow doy isoyear epoch"
)

// pgParts has the parts that can be extracted from each type.
var pgParts = map[types.Scalar]string{
	types.Date: calendarParts, types.Datetime: calendarParts + " " + clockUnits,
	types.Time: clockUnits + " epoch", types.Interval: calendarUnits + " " + clockUnits + " epoch",
}

// growingParts are those that PostgreSQL makes infinite for an infinite time. The others are null.
var growingParts = []sqltime.Part{
	sqltime.Year, sqltime.ISOYear, sqltime.Decade, sqltime.Century, sqltime.Millennium, sqltime.Epoch,
}

// zoneParts has the unit of each part of a zone's offset, in microseconds.
var zoneParts = map[string]int64{"timezone": 1e6, "timezone_minute": 60e6, "timezone_hour": 3600e6}

// pgExtract returns a numeric, which has decimal places down to microseconds.
func pgExtract(b *Builder, args []*plan.Expr) *plan.Expr {
	if isGrowingPart(args[0]) {
		return b.pgPart(args[0], args[1])
	}
	return b.nullIfInfinite(args[1], func(t *plan.Expr) *plan.Expr { return b.pgPart(args[0], t) })
}

func isGrowingPart(name *plan.Expr) bool {
	return slices.Contains(growingParts, sqltime.FindPart([]byte(name.Text)))
}

// pgPart is pgExtract for a finite time. It fails for an infinite one, since no numeric is infinite.
func (b *Builder) pgPart(name, t *plan.Expr) *plan.Expr {
	if divisor := zoneParts[strings.ToLower(name.Text)]; divisor != 0 && pgTypeOf(t.Type) == "timestamptz" {
		offset := b.Operator("-", b.Function("epoch_us", b.pgLocal(t)), b.Function("epoch_us", t))
		if divisor == 60e6 {
			offset = b.Operator("%", offset, plan.Integer(3600e6))
		}
		return b.pgCoerce(b.Operator("//", offset, plan.Integer(divisor)), "numeric")
	}
	if strings.EqualFold(name.Text, "julian") && t.Is(types.Date) {
		const julianDayOf1970 = 2440588
		days := b.Operator("//", b.SafeCall("sql_epoch", plan.String("second"), t), plan.Integer(86400))
		return b.pgCoerce(b.Operator("+", days, plan.Integer(julianDayOf1970)), "numeric")
	}
	part := sqltime.FindPart([]byte(b.pgOption(name, pgParts[t.Type.Narrowed().Scalar])))
	if isTimestamp(t) && part != sqltime.Epoch {
		t = b.pgLocal(t)
	}
	var count *plan.Expr
	unit := "0.000001"
	switch {
	case part == sqltime.Epoch && t.Is(types.Date):
		count, unit = b.SafeCall("sql_epoch", plan.String("second"), t), "1"
	case part == sqltime.Epoch && t.Is(types.Interval): // a year has 5.25 days more than 12 months of 30
		extra := b.Operator("*", b.extractPart(sqltime.Year, t), plan.Integer(temporal.MicrosPerDay*21/4))
		count = b.Operator("+", b.Function("epoch_us", t), extra)
	case part == sqltime.Epoch:
		count = b.Function("epoch_us", t)
	case part == sqltime.Second:
		count = b.extractPart(sqltime.Microsecond, t)
	case part == sqltime.Millisecond:
		count, unit = b.extractPart(sqltime.Microsecond, t), "0.001"
	default:
		count, unit = b.extractPart(part, t), "1"
	}
	return b.Operator("*", count, b.pgNumericLiteral(unit))
}

// pgDatePart adds whole seconds and their fraction as floats, and so rounds as PostgreSQL does.
func pgDatePart(b *Builder, args []*plan.Expr) *plan.Expr {
	if args[1].Is(types.Date) {
		args[1] = b.pgLocal(args[1])
	}
	if isWide(args[1]) && isGrowingPart(args[0]) {
		return b.pgGrowingPart(args[0], args[1])
	}
	return b.let(pgExtract(b, args), func(exact *plan.Expr) *plan.Expr {
		if exact.Type.Scale == 0 || b.pgOption(args[0], pgParts[types.Datetime]) == "epoch" {
			return b.pgCoerce(exact, "float8")
		}
		seconds := b.Function("trunc", exact, plan.Integer(int64(exact.Type.Scale)-6))
		return b.Operator("+", b.pgCoerce(seconds, "float8"), b.pgCoerce(b.Operator("-", exact, seconds), "float8"))
	})
}

// pgGrowingPart is pgDatePart for one of the growingParts of a wide timestamp.
func (b *Builder) pgGrowingPart(name, t *plan.Expr) *plan.Expr {
	finite := b.pgCoerce(b.pgPart(name, t), "float8")
	if strings.EqualFold(name.Text, "epoch") { // PostgreSQL rounds the microseconds before it divides
		finite = b.Operator("/", b.pgCoerce(b.Function("epoch_us", t), "float8"), floatLiteral(1e6, types.F64))
	}
	infinite := b.Cast(b.plainText(t), plan.TypeOf(types.F64))
	return plan.Case(b.isFinite(t), finite, infinite)
}

func pgTruncate(b *Builder, args []*plan.Expr) *plan.Expr {
	t, units := args[1], "day days month months quarter year years decade century millennium "+clockUnits
	if isTimestamp(t) {
		units += " week"
	}
	unit := plan.String(b.pgOption(args[0], units))
	switch {
	case isTimestamp(t) && (unit.Text == "century" || unit.Text == "millennium"): // those start with a year 1
		year := intervalLiteral(temporal.Interval{Months: 12})
		first := b.Operator("+", b.Function("date_trunc", unit, b.Operator("-", b.pgLocal(t), year)), year)
		return b.pgCoerce(first, pgTypeOf(t.Type))
	case pgTypeOf(t.Type) != "timestamptz" || b.Dialect.Zone == "":
		return b.Function("date_trunc", unit, t)
	case !strings.Contains(clockUnits, unit.Text):
		return b.pgInstant(b.Function("date_trunc", unit, b.pgLocal(t)))
	}

	// Below a day, the result keeps the offset of t, also in the hour that repeats.
	return b.unlessInfinite(t, func(t *plan.Expr) *plan.Expr {
		local := b.pgLocal(t)
		return b.Operator("-", t, b.Operator("-", local, b.Function("date_trunc", unit, local)))
	})
}

func pgTruncateInZone(b *Builder, args []*plan.Expr) *plan.Expr {
	zone, err := pgfunc.FindZone(b.literalText(b.literalArguments(args[2], plan.String("UTC"))))
	b.checkLiteral(err)
	defer func(outer string) { b.Dialect.Zone = outer }(b.Dialect.Zone)
	b.Dialect.Zone = zone
	return pgTruncate(b, args)
}

func pgBin(b *Builder, args []*plan.Expr) *plan.Expr {
	width := intervalLiteral(temporal.Interval{Nanoseconds: b.Duration(args[0], 1)})
	return b.Function("time_bucket", width, args[1], args[2])
}

func pgAtTimeZone(b *Builder, args []*plan.Expr) *plan.Expr {
	convert := b.toLocal
	if args[1].Type.Logical == plan.LocalTime {
		convert = b.fromLocal
	}
	if args[0].Op != plan.OpLiteral || !pgfunc.IsChangedAbbreviation(args[0].Text) {
		return convert(args[1], pgKernel("zone")(b, args[:1]))
	}
	return b.let(args[1], func(t *plan.Expr) *plan.Expr {
		return convert(t, b.Call("sql_pg_zone_at", args[0], b.plainText(t), plan.String(string(pgTypeOf(t.Type)))))
	})
}

// pgAge subtracts the fields of two local times. Their instants decide the sign, which in a repeated
// hour can be another.
func pgAge(b *Builder, args []*plan.Expr) *plan.Expr {
	if slices.ContainsFunc(args, isWide) {
		args = b.Unify(args...)
	}
	x, y := b.pgLocal(args[0]), b.pgLocal(args[1])
	reversed := b.Operator("!=", b.Operator("<", args...), b.Operator("<", x, y))
	return b.pgFailIf(reversed, "age is not supported within the hour that a zone repeats", b.Function("age", x, y))
}

func pgAgeToday(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.PostgresFunction("age", b.pgCoerce(b.PostgresFunction("current_date"), pgTypeOf(args[0].Type)), args[0])
}

// pgOverlaps compares two periods, each of which is a start and an end or a length. A period includes the earlier
// of its bounds, and the later only if both are equal. If one is null, the other counts as the start.
func pgOverlaps(b *Builder, args []*plan.Expr) *plan.Expr {
	var starts, ends [2]*plan.Expr
	for i := range starts {
		first, second := args[2*i], args[2*i+1]
		if second.Is(types.Interval) {
			second = b.PostgresFunction("+", first, second)
		}
		starts[i] = b.PostgresFunction("least", first, second)
		hasBoth := plan.And(plan.IsNotNull(first), plan.IsNotNull(second))
		ends[i] = plan.OnlyIf(hasBoth, b.PostgresFunction("greatest", first, second))
	}
	less := func(x, y *plan.Expr) *plan.Expr { return b.PostgresOperator("<", x, y) }

	// The comparisons of ends add nothing, except that they make the result null for an unknown end.
	startsWithin := func(later, earlier int) *plan.Expr {
		return plan.Or(less(starts[later], ends[earlier]), less(ends[later], ends[earlier]))
	}
	bothEnd := b.Operator("not", plan.Or(less(ends[0], starts[0]), less(ends[1], starts[1])))
	return plan.Case(less(starts[1], starts[0]), startsWithin(0, 1),
		plan.Case(less(starts[0], starts[1]), startsWithin(1, 0), bothEnd))
}

func pgIsFinite(b *Builder, args []*plan.Expr) *plan.Expr { return b.isFinite(args[0]) }

func pgJustify(unit string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		return b.Call("sql_pg_justify", b.plainText(args[0]), plan.String(unit))
	}
}

// pgFromEpoch rounds the distance from the year 2000, from which PostgreSQL counts.
func pgFromEpoch(b *Builder, args []*plan.Expr) *plan.Expr {
	const year2000 = 946_684_800
	distance := b.Operator("*", b.Operator("-", args[0], plan.Integer(year2000)), plan.Integer(1e6))
	micros := b.Operator("+", b.pgCoerce(distance, "int8"), plan.Integer(year2000*1e6))
	if b.Dialect.WideTimestamps() {
		return b.Call("sql_wide_from_micros", micros)
	}
	return b.Function("make_timestamptz", micros)
}

// pgFromFields joins numbers with separators, and reads that text, which validates them.
func pgFromFields(t pgType, separators string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		parts := []*plan.Expr{b.pgText(args[0])}
		if t != "time" { // a year of two digits would be taken for a month
			parts = slices.Insert(parts, 0, plan.String("00"))
		}
		for i, x := range args[1:] {
			parts = append(parts, plan.String(separators[i:i+1]), b.pgText(x))
		}
		return b.pgCoerce(b.Operator("||", parts...), t)
	}
}

func pgFromFieldsInZone(b *Builder, args []*plan.Expr) *plan.Expr {
	args[6] = pgKernel("checked_zone")(b, args[6:])
	return pgFromFields("timestamptz", "--T:: ")(b, args)
}

func pgFromTemplate(t pgType) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		return b.pgCoerce(pgKernel("to_timestamp")(b, args), t)
	}
}

func pgTimeToChar(b *Builder, args []*plan.Expr) *plan.Expr {
	zone := ""
	if pgTypeOf(args[0].Type) == "timestamptz" {
		zone = cmp.Or(b.Dialect.Zone, "UTC")
	}
	return b.Call("sql_pg_time_to_char", b.plainText(args[0]), args[1], plan.String(zone))
}

func pgIntervalToChar(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.Call("sql_pg_interval_to_char", b.plainText(b.pgCoerce(args[0], "interval")), args[1])
}

// IntervalParameters has the names of the parameters of make_interval, which are also units.
var IntervalParameters = strings.Fields("years months weeks days hours mins secs")

func pgMakeInterval(b *Builder, args []*plan.Expr) *plan.Expr {
	sum := intervalLiteral(temporal.Interval{})
	for i, count := range args {
		sum = b.Operator("+", sum, b.PostgresFunction("*", b.pgCoerce(b.String("1 "+IntervalParameters[i]), "interval"), count))
	}
	return sum
}

// pgRoundTime rounds a time or timestamp to some decimal places. A half moves away from the year 2000.
func (b *Builder) pgRoundTime(x *plan.Expr, places int) *plan.Expr {
	const year2000 = 946_684_800e6
	unit := int64(math.Pow10(microsecondDigits - places))
	return b.unlessInfinite(x, func(x *plan.Expr) *plan.Expr {
		micros := b.Function("epoch_us", x)
		if isTimestamp(x) {
			micros = b.Operator("-", micros, plan.Integer(year2000))
		}
		half := plan.Case(b.Operator("<", micros, plan.Integer(0)), plan.Integer(-unit/2), plan.Integer(unit/2))
		shift := b.Operator("-", half, b.Operator("%", b.Operator("+", micros, half), plan.Integer(unit)))
		rounded := withLogical(b.Operator("+", x, b.Function("to_microseconds", shift)), x.Type.Logical)
		if isTimestamp(x) {
			return rounded
		}
		wraps := b.Operator(">=", micros, plan.Integer(temporal.MicrosPerDay-unit/2))
		return b.pgFailIf(wraps, "the time would be rounded to 24:00", rounded)
	})
}

// pgTimeSeries returns a series of times as an array.
func pgTimeSeries(b *Builder, args []*plan.Expr) *plan.Expr {
	step := args[2]
	isZero := b.Operator("=", step, b.pgInput(plan.String("0"), pgTypes["interval"]))
	return b.PostgresTimeSeries(args[0], args[1], step, func(start, stop *plan.Expr) *plan.Expr {
		return b.pgFailIf(isZero, "the step cannot be 0", b.Function("generate_series", start, stop, step))
	})
}

// PostgresTimeSeries builds a series between two timestamps or two timestamptz. series returns the items, or
// the current item, of one that knows no zones.
//
// Outside UTC the length of days and months varies, so such steps are added to local times. After a skipped or
// repeated time, PostgreSQL's series would differ, so such a row fails.
func (b *Builder) PostgresTimeSeries(start, stop, step *plan.Expr, series func(start, stop *plan.Expr) *plan.Expr) *plan.Expr {
	v, isConstant := ConstantInterval(step)
	if pgTypeOf(start.Type) == "timestamp" || b.Dialect.Zone == "" || isConstant && v.Months == 0 && v.Days == 0 {
		return series(start, stop)
	}
	if !isConstant || v.Nanoseconds != 0 || v.Months != 0 && v.Days != 0 {
		b.RejectInPostgres("this step of a series of timestamptz outside UTC", "cast the bounds to timestamp")
	}
	const message = "the series meets a time that the zone skips or repeats; cast its bounds to timestamp"
	local := func(bound *plan.Expr) *plan.Expr {
		return b.pgFailIf(b.Operator("!=", b.pgInstant(b.pgLocal(bound)), bound), message, b.pgLocal(bound))
	}
	return b.pgEach(series(local(start), local(stop)), func(item *plan.Expr) *plan.Expr {
		return b.pgFailIf(b.Operator("!=", b.pgLocal(b.pgInstant(item)), item), message, b.pgInstant(item))
	})
}
