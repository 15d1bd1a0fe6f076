// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"strings"

	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

const unitHint = "use second, minute, hour, day, week, month, quarter or year"

// partFunctions has the parts that are functions too, with their values at 2026-03-01 09:30:15.25.
var partFunctions = []struct{ names, meaning, example string }{
	{"millennium", "millennium; the third began in 2001", "3"},
	{"century", "century; the 21st began in 2001", "21"},
	{"decade", "year divided by 10", "202"},
	{"year", "year", "2026"},
	{"quarter", "quarter, from 1 to 4", "1"},
	{"month", "month, from 1 to 12", "3"},
	{"day|dayofmonth", "day of the month", "1"},
	{"hour", "hour", "9"},
	{"minute", "minute", "30"},
	{"second", "whole seconds of the minute", "15"},
	{"millisecond", "milliseconds of the minute", "15250"},
	{"microsecond", "microseconds of the minute", "15250000"},
	{"nanosecond", "nanoseconds of the minute", "15250000000"},
	{"dayofweek|weekday|dow", "day of the week, from 0 for Sunday to 6", "0"},
	{"isodow", "day of the week, from 1 for Monday to 7", "7"},
	{"dayofyear|doy", "day of the year, from 1", "60"},
	{"week|weekofyear", "ISO week", "9"},
	{"isoyear", "year of the ISO week", "2026"},
	{"yearweek", "ISO year times 100, plus the week", "202609"},
	{"era", "era, which is always 1", "1"},
	{"timezone_hour|timezone_minute|timezone", "offset from UTC, which is always 0", "0"},
	{"epoch", "seconds since 1970 or midnight, or in an interval, with their fraction", "1772357415.25"},
}

func init() {
	rows := []function{
		{"date_part|datepart(part VARCHAR, t TEMPORAL)", datePart,
			"The part that one of the following functions returns. It is also written `EXTRACT(part FROM t)`.",
			"date_part('month', DATE '2026-03-01') = 3"},
		{"date_part|datepart(parts LIST, t TEMPORAL)", dateParts,
			"A struct of several parts.", "(date_part(['year', 'month'], DATE '2026-03-01')).month = 3"},
		{"julian(t TEMPORAL)", partFunction("julian"),
			"The Julian day, counted from midnight.", "julian(DATE '2026-03-01') = 2461101"},
		{"epoch_ms(t TEMPORAL)", epochIn("millisecond"),
			"Like `epoch`, in whole milliseconds.", "epoch_ms(INTERVAL 2 SECOND) = 2000"},
		{"epoch_us(t TEMPORAL)", epochIn("microsecond"),
			"Like `epoch`, in microseconds.", "epoch_us(TIME '00:00:02') = 2000000"},
		{"epoch_ns(t TEMPORAL)", epochIn("nanosecond"),
			"Like `epoch`, in nanoseconds.", "epoch_ns(DATE '1970-01-01') = 0"},
		{"dayname(t TEMPORAL)", formattedAs("%A"),
			"The English name of the weekday.", "dayname(DATE '2026-03-01') = 'Sunday'"},
		{"monthname(t TEMPORAL)", formattedAs("%B"),
			"The English name of the month.", "monthname(DATE '2026-03-01') = 'March'"},
		{"days_in_month(t TEMPORAL)", daysInMonth,
			"The length of the month.", "days_in_month(DATE '2026-02-01') = 28"},
		{"isfinite(t TIMESTAMP)", hasEra("="),
			"True, because no time is infinite.", "isfinite(DATE '2026-03-01')"},
		{"isinf(t TIMESTAMP)", hasEra("!="),
			"False, because no time is infinite.", "NOT isinf(DATE '2026-03-01')"},
	}
	for _, f := range partFunctions {
		name, _, _ := strings.Cut(f.names, "|")
		example := name + "(TIMESTAMP '2026-03-01 09:30:15.25') = " + f.example
		rows = append(rows, function{f.names + "(t TEMPORAL)", partFunction(name), "The " + f.meaning + ".", example})
	}
	register("Parts of times", rows)
}

// constantPart returns the part that a literal names, or NoPart if name is not a literal.
func (b *Builder) constantPart(name *plan.Expr) sqltime.Part {
	if name.Op != plan.OpLiteral {
		return sqltime.NoPart
	}
	part := sqltime.FindPart([]byte(name.Text))
	if part == sqltime.NoPart {
		b.FailAt(name.Span, fault.SQLType, b.function+": unknown unit of time", unitHint)
	}
	return part
}

// constantUnit is constantPart for a function that counts units of t.
func (b *Builder) constantUnit(name, t *plan.Expr) sqltime.Part {
	part := b.constantPart(name)
	if part != sqltime.NoPart && (part.Unit() == sqltime.NoPart || t.Is(types.Time) && !part.InTime()) {
		b.FailAt(name.Span, fault.SQLType, part.String()+" is not a unit of "+TypeName(t.Type), unitHint)
	}
	return part
}

// datePart returns a DOUBLE if the part is not constant.
func datePart(b *Builder, args []*plan.Expr) *plan.Expr {
	part, t := b.constantPart(args[0]), b.temporal(args[1])
	switch {
	case part == sqltime.NoPart:
		return b.Call("sql_date_part", args[0], t)
	case part == sqltime.Nanosecond && hasDate(t): // as in Flink, it excludes the seconds
		return b.SafeCall("date_part", plan.String(part.String()), b.Coerce(t, datetimeType))
	}
	return b.extractPart(part, t)
}

func partFunction(name string) buildFunc {
	part := sqltime.FindPart([]byte(name))
	return func(b *Builder, args []*plan.Expr) *plan.Expr { return b.extractPart(part, b.temporal(args[0])) }
}

func (b *Builder) extractPart(part sqltime.Part, t *plan.Expr) *plan.Expr {
	name := plan.String(part.String())
	switch {
	case t.Is(types.Time) && !part.InTime(), t.Is(types.Interval) && !part.InInterval():
		b.Fail(fault.SQLType, TypeName(t.Type)+" has no part "+name.Text, "add it to a date first")
	case part == sqltime.Epoch, part == sqltime.Julian:
		return b.finiteCall("sql_date_part", name, t)
	case part >= sqltime.Second && part <= sqltime.Year && part != sqltime.Week && isNarrowTimestamp(t):
		return b.SafeCall("date_part", name, t)
	}
	return b.finiteCall("sql_extract", name, t)
}

func dateParts(b *Builder, args []*plan.Expr) *plan.Expr {
	names, t := b.constantTexts(args[0]), b.temporal(args[1])
	var parts []*plan.Expr
	for _, name := range names {
		b.spendCopy(t)
		parts = append(parts, b.Fold(b.extractPart(b.constantPart(plan.String(name)), t)))
	}
	return plan.OnlyIf(b.Fold(plan.IsNotNull(t)), b.NamedFunction("struct_pack", names, parts))
}

// constantTexts returns the elements of an argument that must be a constant list of strings.
func (b *Builder) constantTexts(list *plan.Expr) (texts []string) {
	count := b.Fold(b.SafeCall("count", list))
	if !count.IsInteger() || count.Int < 1 || count.Int > 64 {
		b.FailAt(list.Span, fault.SQLType, "this argument must be a constant list of 1 to 64 strings", "write ['a', 'b']")
	}
	for i := range count.Int {
		texts = append(texts, b.literalText(b.SafeCall("nth", list, plan.Integer(i))))
	}
	return texts
}

func epochIn(unit string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		return b.finiteCall("sql_epoch", plan.String(unit), b.temporal(args[0]))
	}
}

func daysInMonth(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.extractPart(sqltime.Day, lastDay(b, args))
}

// hasEra compares the era with 1, which gives a constant unless the time is null.
func hasEra(op string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		return b.Operator(op, b.extractPart(sqltime.Era, args[0]), plan.Integer(1))
	}
}
