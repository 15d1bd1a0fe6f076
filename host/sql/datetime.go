// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"cmp"
	"math"
	"math/big"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// intervalUnit is what an interval counts. Intervals exist only inside expressions.
type intervalUnit uint8

const (
	noUnit intervalUnit = iota
	nanoseconds
	months
	// mixedUnits is the sum of the two intervals in value.args.
	mixedUnits
)

const day = 24 * time.Hour

// intervalUnits has the length of each unit of INTERVAL.
var intervalUnits = map[string]struct {
	unit  intervalUnit
	count time.Duration
}{
	"nanosecond": {nanoseconds, 1}, "microsecond": {nanoseconds, time.Microsecond},
	"millisecond": {nanoseconds, time.Millisecond}, "second": {nanoseconds, time.Second},
	"minute": {nanoseconds, time.Minute}, "hour": {nanoseconds, time.Hour}, "day": {nanoseconds, day},
	"week": {nanoseconds, 7 * day}, "month": {months, 1}, "quarter": {months, 3}, "year": {months, 12},
}

func (c *compiler) rejectInterval(v *value) {
	if v.unit != noUnit {
		c.failIn(v, fault.SQLUnsupported, "an INTERVAL can only be added to a time, or compared with one of its kind",
			"for a number of seconds, write epoch(b - a) or date_diff('second', a, b)")
	}
}

func asInterval(count *value, unit intervalUnit) *value {
	return count.with(func(v *value) { v.unit = unit })
}

func (c *compiler) intervalCount(interval *value) *value {
	if interval.unit == mixedUnits {
		c.rejectInterval(interval)
	}
	return asInterval(interval, noUnit)
}

// interval returns count times a unit.
func (c *compiler) interval(count *value, unit string) *value {
	length, ok := intervalUnits[unit]
	if !ok {
		c.fail(fault.SQLType, "unknown unit of time", "use second, minute, hour, day, week, month, quarter or year")
	}
	if count.op == opString {
		count = c.number(strings.TrimSpace(count.text))
	}
	return c.scaleInterval(asInterval(c.integer(int64(length.count)), length.unit), count)
}

func (c *compiler) scaleInterval(interval, factor *value) *value {
	if interval.unit == mixedUnits {
		return c.timeArithmetic("+", c.scaleInterval(interval.args[0], factor), c.scaleInterval(interval.args[1], factor))
	}
	count := c.intervalCount(interval)
	if fraction, ok := new(big.Rat).SetString(factor.text); ok && count.op == opInteger && factor.is(types.Decimal) {
		product := fraction.Mul(fraction, big.NewRat(count.integer, 1))
		if product.IsInt() && product.Num().IsInt64() {
			return asInterval(c.integer(product.Num().Int64()), interval.unit)
		}
	}
	if interval.unit == months {
		factor = c.coerce(factor, integerType)
	}
	return asInterval(c.cast(c.arithmetic("*", count, factor), integerType), interval.unit)
}

// duration returns the nanoseconds of a constant interval, which must be at least the given number.
func (c *compiler) duration(interval *value, least int64) int64 {
	switch {
	case interval.unit == months || interval.unit == mixedUnits:
		c.failIn(interval, fault.SQLUnsupported, "months and years have no fixed length",
			"for totals per month, write GROUP BY date_trunc('month', ts)")
	case interval.unit != nanoseconds || interval.op != opInteger || interval.integer < least:
		c.failIn(interval, fault.SQLType, "expected a constant, positive interval",
			"write INTERVAL '10' SECOND, for example")
	case interval.integer > int64(MaxDuration):
		c.failIn(interval, fault.SQLLimit, "the interval exceeds 36,500 days", "use a shorter one")
	}
	return interval.integer
}

func (c *compiler) timeArithmetic(op string, x, y *value) *value {
	additive := op == "+" || op == "-"
	switch xInterval, yInterval := x.unit != noUnit, y.unit != noUnit; {
	case op == "-" && yInterval:
		return c.timeArithmetic("+", x, c.negate(y))
	case op == "+" && xInterval && x.unit == y.unit && x.unit != mixedUnits:
		return asInterval(c.arithmetic(op, c.intervalCount(x), c.intervalCount(y)), x.unit)
	case op == "+" && xInterval && yInterval:
		return c.intern(&value{unit: mixedUnits, template: "(@1 + @2)", args: []*value{x, y}})
	case op == "+" && yInterval:
		return c.addInterval(x, y)
	case op == "+" && xInterval:
		return c.addInterval(y, x)
	case op == "*" && xInterval:
		return c.scaleInterval(x, y)
	case op == "*" && yInterval:
		return c.scaleInterval(y, x)
	case op == "/" && x.unit == nanoseconds && !yInterval:
		return asInterval(c.cast(c.arithmetic("//", c.intervalCount(x), y), integerType), nanoseconds)
	case op == "+" && y.date && x.typ.Scalar.Integer():
		return c.timeArithmetic(op, y, x)
	case additive && x.date && y.typ.Scalar.Integer():
		return oneOf(c.timeArithmetic(op, x, c.interval(y, "day")), x)
	case op == "-" && x.date && y.date:
		return c.apply("date_diff('day', @2, @1)", x, y)
	case op == "-" && !x.isNumber() && !y.isNumber():
		return asInterval(c.apply("date_diff('nanosecond', @2, @1)", c.unify(x, y)...), nanoseconds)
	}
	c.fail(fault.SQLType, "`"+op+"` is not defined for these operands",
		"add or subtract an interval, as in ts + INTERVAL '1' HOUR")
	return nil
}

func (c *compiler) addInterval(t, interval *value) *value {
	t = c.coerce(t, datetimeType)
	switch {
	case interval.unit == mixedUnits:
		return c.addInterval(c.addInterval(t, interval.args[0]), interval.args[1])
	case interval.unit == months:
		return c.apply("date_add('month', @2, @1)", t, c.intervalCount(interval))
	case interval.op == opInteger:
		return c.shift(t, interval.integer)
	}
	return c.apply("date_add('nanosecond', @2, @1)", t, c.intervalCount(interval))
}

// shift returns the time t plus ns nanoseconds.
func (c *compiler) shift(t *value, ns int64) *value {
	if ns == 0 {
		return t
	}
	v := c.apply("date_add('nanosecond', @2, @1)", t, c.integer(ns))
	v.op = opShift
	v.integer = ns
	return v
}

// unshift splits v into a time and the constant that is added to it, which is at most MaxDuration.
func (v *value) unshift() (base *value, ns int64) {
	for v.op == opShift && math.Abs(float64(ns)+float64(v.integer)) <= float64(MaxDuration) {
		ns += v.integer
		v = v.args[0]
	}
	return v, ns
}

// atTimeZone converts an instant to the wall-clock time of a zone, and such a time or a date to an instant.
// TIMESTAMP and TIMESTAMPTZ are one type here, so a column counts as an instant unless the query shows otherwise.
func (c *compiler) atTimeZone(t, zone *value) *value {
	t = c.coerce(t, datetimeType)
	if t.op == opToLocal && !strings.EqualFold(t.args[1].text, zone.text) {
		// `ts AT TIME ZONE a AT TIME ZONE b` is the idiom for a wall-clock time of a, as seen in b.
		t = c.call("from_local", t.args...)
	} else if t.local || t.date {
		return c.fromLocal(t, zone)
	}
	local := c.call("to_local", t, zone)
	local.op = opToLocal
	local.local = true
	return local
}

// fromLocal returns the instant at which the clocks of a zone show t.
func (c *compiler) fromLocal(t, zone *value) *value {
	return c.call("from_local", t, zone).with(func(v *value) { v.local = false })
}

func (c *compiler) date(t *value) *value {
	t = c.cast(c.withoutTimeOfDay(t), datetimeType)
	return c.apply("date_trunc('day', @1)", t).with(func(v *value) { v.date = true })
}

// withoutTimeOfDay cuts a string after its date, so that an offset from UTC cannot move it to another day.
// It returns other values unchanged.
func (c *compiler) withoutTimeOfDay(v *value) *value {
	switch {
	case v.op == opString:
		date, _, _ := strings.Cut(strings.ReplaceAll(strings.TrimSpace(v.text), "T", " "), " ")
		return c.string(date)
	case v.is(types.String) && v.op != opNull:
		return c.apply("split_part(replace(trim(@1), 'T', ' '), ' ', 1)", v)
	}
	return v
}

// partNames maps the names that SQL has for parts of a time to those of NSPL. Each is also a function.
var partNames = map[string]string{
	"year": "year", "quarter": "quarter", "month": "month", "day": "day", "hour": "hour", "minute": "minute",
	"second": "second", "millisecond": "millisecond", "microsecond": "microsecond", "epoch": "epoch",
	"dayofmonth": "day", "dow": "day_of_week", "dayofweek": "day_of_week", "weekday": "day_of_week",
	"doy": "day_of_year", "dayofyear": "day_of_year", "week": "iso_week", "weekofyear": "iso_week",
	"isodow": "iso_day_of_week", "isoyear": "iso_year", "yearweek": "yearweek",
}

// unitName returns a literal unit of time in the singular.
func (c *compiler) unitName(v *value) string {
	name := strings.ToLower(c.literalText(v))
	return cmp.Or(parse.TimeUnit(name), name)
}

func (c *compiler) datePart(part string, t *value) *value {
	if part == "epoch" && t.unit == nanoseconds {
		return c.arithmetic("/", c.intervalCount(t), c.integer(1e9))
	}
	t = c.coerce(t, datetimeType)
	switch part {
	case "epoch":
		return c.apply("(CAST(to_unix('microsecond', @1) AS F64) / 1000000.0)", t)
	case "yearweek":
		return c.apply("(@1 * 100 + @2)", c.datePart("isoyear", t), c.datePart("week", t))
	case "millisecond", "microsecond":
		perSecond := c.integer(int64(time.Second / intervalUnits[part].count))
		return c.apply("(date_part('second', @1) * @2 + date_part(@3, @1))", t, perSecond, c.string(part))
	}
	return c.call("date_part", c.string(cmp.Or(partNames[part], part)), t)
}

// dateDiff counts the boundaries of a unit between two times.
func dateDiff(c *compiler, args []*value) *value {
	boundary := args[0]
	if boundary.text == "week" {
		boundary = c.string("day")
	}
	return c.apply("date_diff(@1, date_trunc(@4, @2), date_trunc(@4, @3))", append(args, boundary)...)
}

// dateSub counts the whole units between two times. Unlike in NSPL's date_diff, a month from January 31 is
// complete on the last day of February.
func dateSub(c *compiler, args []*value) *value {
	unit, start, end := args[0], args[1], args[2]
	if unit.text != "month" && unit.text != "quarter" && unit.text != "year" {
		return c.apply("date_diff(@1, @2, @3)", args...)
	}
	boundaries := dateDiff(c, args)
	reached := c.apply("date_add(@1, @2, @3)", unit, boundaries, start)
	const whole = "(@1 + CASE WHEN @1 > 0 AND @2 > @3 THEN -1 WHEN @1 < 0 AND @2 < @3 THEN 1 ELSE 0 END)"
	return c.apply(whole, boundaries, reached, end)
}

// timeBucket counts its intervals from the first Monday, or the first month, of the year 2000.
func timeBucket(c *compiler, args []*value) *value {
	width, t := args[0], args[1]
	if width.unit == months && width.op == opInteger && width.integer > 0 {
		const month = "((date_part('year', @1) - 2000) * 12 + date_part('month', @1) - 1)"
		return c.apply("date_add('month', -(("+month+" % @2 + @2) % @2), date_trunc('month', @1))", t, c.intervalCount(width))
	}
	return c.apply("date_bin('nanosecond', @2, @1, to_datetime('2000-01-03'))", t, c.integer(c.duration(width, 1)))
}

// alignedTimeBucket is timeBucket with a third argument: an offset, an origin or a zone.
func alignedTimeBucket(c *compiler, args []*value) *value {
	width, t, alignment := args[0], args[1], args[2]
	switch {
	case alignment.unit != noUnit:
		start := timeBucket(c, []*value{width, c.addInterval(t, c.negate(alignment))})
		return c.addInterval(start, alignment)
	case alignment.is(types.Datetime):
		return c.apply("date_bin('nanosecond', @2, @1, @3)", t, c.integer(c.duration(width, 1)), alignment)
	}
	return zonedTimeBucket(c, args)
}

// zonedTimeBucket is timeBucket in the calendar of a zone. Widths other than whole days or months are
// elapsed time, so the hour that repeats when daylight saving ends has buckets of its own.
func zonedTimeBucket(c *compiler, args []*value) *value {
	width, t, zone := args[0], args[1], args[2]
	if width.unit == months || c.duration(width, 1)%int64(day) == 0 {
		return c.fromLocal(timeBucket(c, []*value{width, c.call("to_local", t, zone)}), zone)
	}
	origin := c.fromLocal(c.apply("to_datetime('2000-01-03')"), zone)
	return c.apply("date_bin('nanosecond', @2, @1, @3)", t, c.intervalCount(width), origin)
}

// strftimeDirectives converts the directives of DuckDB that NSPL spells differently.
var strftimeDirectives = strings.NewReplacer("%%", "%%", "%f", "%6f", "%g", "%3f", "%n", "%9f", "%x", "%F", "%X", "%T")

// strptimeDirectives does the same for parsing, in which DuckDB does not require leading zeros.
var strptimeDirectives = strings.NewReplacer("%%", "%%", "%g", "%f", "%n", "%f", "%x", "%F", "%X", "%T",
	"%m", "%-m", "%d", "%-d", "%H", "%-H", "%I", "%-I", "%M", "%-M", "%S", "%-S")

// strptime builds a call of an NSPL function that parses args[0] with the format of DuckDB in args[1].
func strptime(name string) buildFunc {
	return func(c *compiler, args []*value) *value {
		text, format := args[0], strptimeDirectives.Replace(c.literalText(args[1]))
		has := func(directives ...string) bool {
			return slices.ContainsFunc(directives, func(d string) bool { return strings.Contains(format, d) })
		}
		// NSPL needs a complete date. A year or a month stands for its first day.
		if has("%Y", "%y") && !has("%-d", "%e", "%j") {
			first := " 1"
			format += " %-d"
			if !has("%-m", "%b", "%B") {
				first += " 1"
				format += " %-m"
			}
			text = c.concatenate([]*value{text, c.string(first)})
		}
		parsed := c.call(name, c.string(format), text)
		parsed.local = !has("%z", "%:z", "%::z", "%s")
		return parsed
	}
}

// strftime takes the time and the format in either order.
func strftime(c *compiler, args []*value) *value {
	t, format := args[0], args[1]
	if format.is(types.Datetime) {
		t, format = format, t
	}
	return c.call("format_datetime", c.string(strftimeDirectives.Replace(c.literalText(format))), c.coerce(t, datetimeType))
}

// parseJava parses args[0] with the Java date pattern in args[1].
func parseJava(c *compiler, args []*value) *value {
	return c.call("parse_datetime", c.javaFormat(args[1]), args[0])
}

// makeDate is make_date(year, month, day).
func makeDate(c *compiler, args []*value) *value {
	parsed := c.apply("parse_datetime('%Y-%-m-%-d', concat_ws('-', @1, @2, @3))", c.texts(args)...)
	return c.date(c.nullIfAnyIs(parsed, args...))
}

// makeTimestamp is make_timestamp(year, month, day, hour, minute, seconds).
func makeTimestamp(c *compiler, args []*value) *value {
	t := makeDate(c, args[:3])
	for i, unit := range []string{"hour", "minute", "second"} {
		t = c.addInterval(t, c.interval(args[3+i], unit))
	}
	return t.with(func(v *value) { v.date = false })
}

// javaDirectives maps the letters of a Java date pattern, which Flink uses, to directives.
var javaDirectives = map[string]string{
	"yyyy": "%Y", "yy": "%y", "MM": "%m", "M": "%-m", "MMM": "%b", "MMMM": "%B", "dd": "%d", "d": "%-d", "HH": "%H", "H": "%-H",
	"hh": "%I", "mm": "%M", "ss": "%S", "SSS": "%3f", "SSSSSS": "%6f", "a": "%p", "EEE": "%a", "EEEE": "%A",
	"Z": "%z", "XXX": "%:z",
}

// javaFormat converts a literal Java date pattern. One that has directives already is returned unchanged.
func (c *compiler) javaFormat(pattern *value) *value {
	rest := c.literalText(pattern)
	if strings.Contains(rest, "%") {
		return pattern
	}
	var format strings.Builder
	for rest != "" {
		part := rest[:1]
		switch {
		case part == "'":
			part, rest, _ = strings.Cut(rest[1:], "'")
		case rest[0] < utf8.RuneSelf && unicode.IsLetter(rune(rest[0])):
			after := strings.TrimLeft(rest, part)
			part = javaDirectives[rest[:len(rest)-len(after)]]
			if part == "" {
				c.failIn(pattern, fault.SQLType, "the pattern has an unsupported letter",
					"use yyyy, MM, dd, HH, mm, ss and SSS")
			}
			rest = after
		default:
			rest = rest[1:]
		}
		format.WriteString(part)
	}
	return c.string(format.String())
}
