// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"errors"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// timeHints has the expected spelling of each type.
var timeHints = map[types.Scalar]string{
	types.Datetime: "write a time from 1678 to 2261 as '2026-03-01', '2026-03-01 09:00:00' or '2026-03-01T10:00:00+01:00'",
	types.Date:     "write a date of the years 1 to 9999 as '2026-03-01'",
	types.Time:     "write a time of day as '09:30' or '09:30:15.25'",
	types.Interval: "write INTERVAL '90' MINUTE, INTERVAL '1 hour 30 minutes' or INTERVAL '1 day 02:30:00'",

	types.WideDatetime: "write a time of the years 1 to 9999 as '2026-03-01 09:00:00', or 'infinity'",
}

// castTime converts from or to a time. It returns nil for other conversions.
func (b *Builder) castTime(x *plan.Expr, to plan.Type, try bool) *plan.Expr {
	switch {
	case x.Is(types.String) && x.Type.Logical != plan.UUID && timeHints[to.Scalar] != "":
		return b.parseTime(x, to, try && !isOutOfRange(x, to.Scalar))
	case isTimestamp(x) && isVarchar(to):
		return b.SafeCall("sql_timestamp_text", x, plan.String(ifInstant(x, "+00")))
	case x.Is(types.WideDatetime) && (to.Scalar == types.Datetime || to.Scalar == types.Date || to.Scalar == types.Time),
		to.Scalar == types.WideDatetime && (x.Is(types.Datetime) || x.Is(types.Date)):
		return castWide(x, to, try)
	case x.Is(types.Date) && to.Scalar == types.Datetime:
		// A valid date that exceeds TIMESTAMP is reported, unless it stems from a TRY_CAST itself.
		return conversion(x, to, try && x.Op == plan.OpTryCast)
	case isTemporal(x) && isVarchar(to), x.Is(types.Datetime) && (to.Scalar == types.Date || to.Scalar == types.Time):
		return plan.Operation(plan.OpCast, to, x)
	}
	return nil
}

// RecastDate applies a written cast from DATE to DATE, and returns nil if x is constant or no date. The
// result has the value of x, but is another expression. A view that groups by x and selects only the cast
// therefore has the column _copy, on which the sinks of released programs depend.
func RecastDate(x *plan.Expr) *plan.Expr {
	if !x.Is(types.Date) || x.ReadsNoColumn() {
		return nil
	}
	return plan.Operation(plan.OpCast, x.Type, x)
}

// ifInstant returns text if x is known to be a TIMESTAMPTZ, and otherwise "".
func ifInstant(x *plan.Expr, text string) string {
	if x.Type.Logical != plan.Instant {
		return ""
	}
	return text
}

// parseTime converts a text to one of the four types.
func (b *Builder) parseTime(x *plan.Expr, to plan.Type, try bool) *plan.Expr {
	if b.Dialect.OtherDateOrder && (to.Scalar == types.Date || to.Scalar.Timestamp()) {
		x = b.requireLeadingYear(x)
	}
	name := "timestamptz"
	switch {
	case to.Scalar == types.Interval:
		name = "interval"
	case to.Scalar == types.WideDatetime && !b.Dialect.Postgres: // a TIMESTAMP ignores an offset in the text
		return castWide(b.parseTime(x, narrowed(to), try), to, try)
	case to.Scalar != types.Datetime:
		return conversion(x, to, try)
	case to.Logical == plan.LocalTime:
		name = "timestamp"
	}
	if try && to.Scalar == types.Interval { // it fails for a value that is out of range
		return b.Call("sql_try_interval", x)
	}
	if try {
		return withLogical(b.SafeCall("sql_try_"+name, x), to.Logical)
	}
	return withLogical(b.Call("sql_"+name, x), to.Logical)
}

// requireLeadingYear returns the text of a date, and fails if its meaning depends on DateStyle.
func (b *Builder) requireLeadingYear(x *plan.Expr) *plan.Expr {
	const message = "with this DateStyle, a date must start with its full year"
	if x.Op == plan.OpLiteral {
		if sqltime.DependsOnDateOrder.MatchString(x.Text) {
			b.Fail(b.valueCode(fault.ValueSyntax), message, timeHints[types.Date])
		}
		return x
	}
	return b.let(x, func(x *plan.Expr) *plan.Expr {
		isAmbiguous := b.Function("regexp_matches", x, plan.String(sqltime.DependsOnDateOrder.String()))
		failure := b.Function("error", plan.String(message))
		return plan.Case(isAmbiguous, b.Cast(failure, plan.TypeOf(types.String)), x)
	})
}

// isOutOfRange reports whether x is a literal that is well-formed, but exceeds a type. DuckDB's types are
// wider, so TRY_CAST must not turn it into null.
func isOutOfRange(x *plan.Expr, to types.Scalar) bool {
	if x.Op != plan.OpLiteral || to == types.Time {
		return false
	}
	if to == types.Interval {
		_, err := sqltime.ParseInterval([]byte(x.Text), false)
		return errors.Is(err, sqltime.ErrRange)
	}
	t, err := sqltime.ParseLocal([]byte(x.Text))
	_, fits := sqltime.ToDate(t)
	if to == types.Datetime {
		_, fits = sqltime.ToDatetime(t)
	} else if to == types.WideDatetime {
		_, fits = sqltime.ToTimestamp(t)
	}
	return err == nil && !fits
}

// commonTimeType is CommonType for dates and timestamps of different types.
func commonTimeType(x, y plan.Type) (_ plan.Type, ok bool) {
	if x.Scalar == types.Date || y.Logical == plan.Instant {
		x, y = y, x
	}
	return x, x.Scalar == types.Datetime && (y.Scalar == types.Date || x.Logical == plan.Instant && y.Equal(x.Type))
}

// timeLiteral translates a literal of one of the four types.
func timeLiteral(e *plan.Expr) ast.Expr {
	text := e.Text
	if e.Is(types.Datetime) {
		text += "Z"
	}
	return ast.NewCast(nsplString(text), e.Type.Type)
}

func timestampLiteral(ns int64, t plan.Type) *plan.Expr {
	return &plan.Expr{Op: plan.OpLiteral, Type: t, Text: string(sqltime.AppendTimestamp(nil, time.Unix(0, ns)))}
}

func dateLiteral(d temporal.Date) *plan.Expr {
	return &plan.Expr{Op: plan.OpLiteral, Type: plan.TypeOf(types.Date), Text: string(d.Append(nil))}
}

// foldedTime returns the first of some times as a literal, or nil.
func foldedTime(values arrow.Array, t plan.Type) *plan.Expr {
	switch values := values.(type) {
	case *array.Timestamp:
		if t.Scalar == types.WideDatetime {
			return wideLiteral(temporal.Timestamp(values.Value(0)), t)
		}
		return timestampLiteral(int64(values.Value(0)), t)
	case *array.Date32:
		return dateLiteral(temporal.Date(values.Value(0)))
	case *array.Time64:
		return &plan.Expr{Op: plan.OpLiteral, Type: t, Text: string(temporal.Time(values.Value(0)).Append(nil))}
	case *array.MonthDayNanoInterval:
		return intervalLiteral(temporal.Interval(values.Value(0)))
	}
	return nil
}
