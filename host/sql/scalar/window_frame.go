// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"fmt"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// frame checks a frame, and converts its offsets.
func (b *Builder) frame(f plan.Frame, order []plan.SortKey) plan.Frame {
	if f.Start.Kind > f.End.Kind || f.Start.Kind == ast.UnboundedFollowing || f.End.Kind == ast.UnboundedPreceding {
		b.Fail(fault.SQLType, fmt.Sprintf("a frame cannot extend from %s to %s", f.Start.Kind, f.End.Kind),
			"write the earlier bound first, as in BETWEEN 1 PRECEDING AND CURRENT ROW")
	}
	for _, bound := range []*plan.FrameBound{&f.Start, &f.End} {
		if bound.Offset == nil {
			continue
		}
		if f.Unit == ast.FrameRange {
			bound.Offset = b.rangeOffset(bound.Offset, order)
		} else {
			bound.Offset = b.Fold(b.Cast(bound.Offset, plan.TypeOf(types.I64)))
		}
		offset := bound.Offset
		negative := offset.Op == plan.OpLiteral && (offset.Int < 0 || strings.HasPrefix(offset.Text, "-"))
		if negative || offset.Op == plan.OpNull && f.Unit != ast.FrameGroups {
			b.FailAt(offset.Span, fault.SQLType, "the offset of a frame cannot be negative or null",
				"choose its direction with PRECEDING or FOLLOWING")
		}
	}
	return f
}

// rangeOffset checks that an offset of RANGE can be added to the sort key.
func (b *Builder) rangeOffset(offset *plan.Expr, order []plan.SortKey) *plan.Expr {
	const hint = "sort by one number or time, or count rows with ROWS or GROUPS"
	if len(order) != 1 {
		b.Fail(fault.SQLType, "RANGE with an offset needs exactly one key in ORDER BY", hint)
	}
	key := order[0].Value
	numeric := func(x *plan.Expr) bool { return x.Type.Scalar.Numeric() || x.Is(types.Decimal) }
	isTime := key.Is(types.Datetime) || key.Type.Scalar.Temporal()
	switch {
	case !isTime && !numeric(key):
		b.Fail(fault.SQLType, "RANGE with an offset cannot measure distances in "+TypeName(key.Type), hint)
	case offset.Type.Logical == plan.Untyped && isTime:
		offset = b.Cast(offset, plan.TypeOf(types.Interval))
	case offset.Type.Logical == plan.Untyped:
		offset = b.Coerce(offset, key.Type.Type)
	case key.Is(types.Date) && offset.Type.Scalar.Integer():
	case isTime && !offset.Is(types.Interval), !isTime && !numeric(offset):
		b.FailAt(offset.Span, fault.SQLType,
			"RANGE over "+TypeName(key.Type)+" cannot have an offset of type "+TypeName(offset.Type),
			"write an INTERVAL for times, and a number for numbers; to count rows, use ROWS")
	}
	return b.Fold(offset)
}

func hasSensitiveOffset(f plan.Frame) bool {
	return f.Start.Offset != nil && f.Start.Offset.Type.Sensitive || f.End.Offset != nil && f.End.Offset.Type.Sensitive
}

// RangeBound returns the values, all of one type, that locate a bound of RANGE with an offset:
//
//   - the sort key;
//   - the limit, which is the key at the bound;
//   - if the offset is constant, the reach. It is at least as far from the key as the limit is, and
//     sorts as the key does. So it tells which rows no later frame can contain.
func (b *Builder) RangeBound(order plan.SortKey, bound plan.FrameBound) []*plan.Expr {
	key, offset := order.Value, bound.Offset
	switch {
	case key.Is(types.Time): // its arithmetic would wrap around at midnight
		key = b.Function("epoch_us", key)
		offset = b.Function("epoch_us", offset)
	case key.Type.Scalar.Integer() && !key.Is(types.U64):
		key = b.Cast(key, plan.TypeOf(types.I64))
	}
	sign := "+"
	if (bound.Kind == ast.Preceding) != order.Descending {
		sign = "-"
	}
	limit := b.Operator(sign, key, offset)
	if offset.Op != plan.OpLiteral {
		return b.Unify(key, limit)
	}

	// A month before both 30 March at 23:00 and 31 March at 01:00 is the last day of February, so their
	// limits are out of order. The days of the limits are in order.
	reach := limit
	if interval, _ := ConstantInterval(offset); isTimestamp(key) && interval.Months != 0 {
		reach = b.Operator(sign, b.Function("date_trunc", b.String("day"), key), offset)
		if sign == "+" && isWide(reach) {
			reach = b.Operator("+", reach, intervalLiteral(temporal.Interval{Days: 1}))
		} else if sign == "+" {
			reach = plan.Shift(reach, int64(24*time.Hour))
		}
	}
	return b.Unify(key, limit, reach)
}
