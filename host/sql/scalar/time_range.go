// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// A DATETIME holds only the years 1678 to 2261, but a DATE or a constant can lie outside them. The
// kernels for times pass such distant values to each other, and this file makes them comparable.

// isNarrowTimestamp reports whether x is a TIMESTAMP that is computed from no DATE and is no constant.
// The faster functions of NSPL suffice for those.
func isNarrowTimestamp(x *plan.Expr) bool {
	if !x.Is(types.Datetime) || x.Op == plan.OpLiteral || isDistantConstant(x) {
		return false
	}
	if x.Op == plan.OpCast || x.Op == plan.OpCall && strings.HasPrefix(x.Text, expr.SQLPrefix) {
		i := slices.IndexFunc(x.Args, hasDate)
		return i < 0 || isNarrowTimestamp(x.Args[i])
	}
	return true
}

// distantConstant returns the time of a cast from a literal that is valid but out of range.
func distantConstant(x *plan.Expr) (t time.Time, ok bool) {
	parse := sqltime.ParseInstant
	switch {
	case len(x.Args) != 1 || x.Args[0].Op != plan.OpLiteral:
		return t, false
	case x.Text == "sql_timestamp":
		parse = sqltime.ParseLocal
	case x.Text != "sql_timestamptz":
		return t, false
	}
	t, err := parse([]byte(x.Args[0].Text))
	_, fits := sqltime.ToDatetime(t)
	return t, err == nil && !fits
}

func isDistantConstant(x *plan.Expr) bool {
	_, ok := distantConstant(x)
	return ok
}

// rejectDistantConstant fails if such a constant remains in a finished expression.
func (b *Builder) rejectDistantConstant(e *plan.Expr) {
	if !b.checking && isDistantConstant(e) {
		b.FailAt(e.Span, fault.SQLUnsupported, "the value is outside the supported range of TIMESTAMP",
			"a time outside the years 1678 to 2261 can only be compared; a DATE holds the years 1 to 9999")
	}
}

// comparableTimes converts the operands of a comparison that involves a TIMESTAMP, so that none fails for
// being out of range.
func (b *Builder) comparableTimes(args []*plan.Expr) []*plan.Expr {
	isOther := func(x *plan.Expr) bool { return !hasDate(x) && !isStringLiteral(x) && !isNull(x) }
	if slices.ContainsFunc(args, isOther) || !slices.ContainsFunc(args, isTimestamp) {
		return args
	}
	args = b.withNarrowClock(args)
	if comparesWide(args) {
		return b.Unify(args...)
	}
	args = slices.Clone(args)
	for i, x := range args {
		if isWide(x) {
			args[i] = b.Fold(derivedTime(b.SafeCall("sql_saturate", x), x))
		}
	}
	// Comparing dates with constant midnights as dates leaves the columns unconverted.
	if !slices.ContainsFunc(args, func(x *plan.Expr) bool { return !x.Is(types.Date) && !isMidnightLiteral(x) }) {
		return b.castAll(args, plan.TypeOf(types.Date))
	}
	args = b.Unify(args...)
	// Saturated times of one day are equal, so two constants are compared here.
	x, xIsDistant := distantConstant(args[0])
	y, yIsDistant := distantConstant(args[len(args)-1])
	if len(args) == 2 && xIsDistant && yIsDistant {
		return []*plan.Expr{plan.Integer(int64(x.Compare(y))), plan.Integer(0)}
	}
	for i, x := range args {
		x = saturateConstants(x)
		if !isNarrowTimestamp(x) && !isSaturatedWide(x) {
			x = b.Fold(derivedTime(b.SafeCall("sql_saturate", x), x))
		}
		args[i] = x
	}
	return args
}

func isSaturatedWide(x *plan.Expr) bool {
	return x.Op == plan.OpCall && x.Text == "sql_saturate" && isWide(x.Args[0])
}

func isMidnightLiteral(x *plan.Expr) bool {
	return x.Op == plan.OpLiteral && x.Is(types.Datetime) && strings.HasSuffix(x.Text, " 00:00:00")
}

// saturateConstants replaces the distant constants that x can equal, as in coalesce(valid_to, '9999-12-31').
func saturateConstants(x *plan.Expr) *plan.Expr {
	if t, ok := distantConstant(x); ok {
		return timestampLiteral(sqltime.Saturate(t), x.Type)
	}
	if x.Op == plan.OpCast && x.Is(types.Datetime) && x.Args[0].Op == plan.OpLiteral {
		t, _ := sqltime.ParseDate([]byte(x.Args[0].Text))
		return timestampLiteral(sqltime.Saturate(t), x.Type)
	}
	if x.Op == plan.OpCoalesce || x.Op == plan.OpCase {
		return x.MapArgs(saturateConstants)
	}
	return x
}
