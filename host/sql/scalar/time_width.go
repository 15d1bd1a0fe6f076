// SPDX-License-Identifier: Apache-2.0

package scalar

import (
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
