// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"encoding/binary"
	"errors"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// This file has the comparisons and the casts of the Temporal types. All but INTERVAL compare as integers.

func intervals(fixed []byte) []arrow.MonthDayNanoInterval {
	return arrow.GetData[arrow.MonthDayNanoInterval](fixed)
}

// intervalComparer orders the values of two columns. A column with one value stands for all rows.
func intervalComparer(a, b []byte) func(i, j int) int {
	x, y := intervals(a), intervals(b)
	return func(i, j int) int {
		return temporal.Interval(x[min(i, len(x)-1)]).Compare(temporal.Interval(y[min(j, len(y)-1)]))
	}
}

func compareIntervals(dst []byte, op cmpOp, a, b []byte) {
	// Bit 0 of holds is the result for a < b, bit 1 for equal values, and bit 2 for a > b.
	holds := [...]byte{opEQ: 0b010, opNE: 0b101, opLT: 0b001, opLE: 0b011, opGT: 0b100, opGE: 0b110}[op]
	compare := intervalComparer(a, b)
	clear(dst)
	for i := range intervals(a) {
		dst[i>>3] |= holds >> (compare(i, i) + 1) & 1 << (i & 7)
	}
}

func winIntervals(wins, a, b []byte, n int, least bool) {
	if least {
		a, b = b, a
	}
	compare := intervalComparer(a, b)
	for i := range n {
		if compare(i, i) < 0 {
			setBit(wins, i)
		}
	}
}

// intervalKey returns bytes that are the same exactly for equal intervals.
func intervalKey(c *column, row int) (key [temporal.IntervalSize]byte) {
	days, nanos := temporal.Interval(intervals(c.fixed)[row]).Length()
	binary.LittleEndian.PutUint64(key[:], uint64(days))
	binary.LittleEndian.PutUint64(key[8:], uint64(nanos))
	return key
}

func newIntervalMember(a node, set []column, not bool) node {
	members := make(map[[temporal.IntervalSize]byte]bool, len(set))
	for i := range set {
		members[intervalKey(&set[i], 0)] = true
	}
	return &call{site: site{name: "IN", result: boolType, args: []node{a}}, work: func(f *frame) {
		clear(f.out.bits)
		for i := range f.out.n {
			f.out.bits[i>>3] |= byte(loop.Bit(members[intervalKey(&f.args[0], i)] != not)) << (i & 7)
		}
	}}
}

// temporalCasts has the conversions from and to the Temporal types.
var temporalCasts = map[[2]types.Scalar]timeFunc{
	{types.Date, types.Datetime}:   copyTime,
	{types.Datetime, types.Date}:   copyTime,
	{types.Datetime, types.Time}:   copyTime,
	{types.String, types.Date}:     func(r *timeRow) error { return r.setTime(sqltime.ParseDate(r.text(0))) },
	{types.String, types.Time}:     func(r *timeRow) error { return r.setClock(sqltime.ParseTime(r.text(0))) },
	{types.String, types.Interval}: func(r *timeRow) error { return r.setInterval(sqltime.ParseInterval(r.text(0), true)) },
	{types.Date, types.String}:     func(r *timeRow) error { return r.setText(r.date(0).Append(r.buffer()), nil) },
	{types.Time, types.String}: func(r *timeRow) error {
		return r.setText(temporal.Time(r.integer(0)).Append(r.buffer()), nil)
	},
	{types.Interval, types.String}: func(r *timeRow) error { return r.setText(r.interval(0).Append(r.buffer()), nil) },

	{types.Date, types.WideDatetime}:     copyTime,
	{types.Datetime, types.WideDatetime}: copyTime,
	{types.WideDatetime, types.Date}:     timeFunc(copyTime).onFinite,
	{types.WideDatetime, types.Datetime}: timeFunc(copyTime).onFinite,
	{types.WideDatetime, types.Time}:     timeFunc(copyTime).onFinite,
	{types.WideDatetime, types.String}:   func(r *timeRow) error { return r.setText(r.timestamp(0).Append(r.buffer()), nil) },
	{types.String, types.WideDatetime}:   parseWideDatetime,
}

func parseWideDatetime(r *timeRow) error {
	t, err := sqltime.ParseTimestamp(r.text(0), sqltime.ParseInstant)
	if errors.Is(err, sqltime.ErrRange) {
		return errWideRange
	}
	return r.setInteger(int64(t), err)
}

func copyTime(r *timeRow) error { return r.setTime(r.time(0), nil) }

// castTemporal checks a cast between scalars, of which one is Temporal.
func (c *checker) castTemporal(x operand, to types.Type, span fault.Span, try bool) operand {
	restoreDates(&x, to)
	v := c.derived(to, x.node, x)
	v.optional = v.optional || try
	convert := temporalCasts[[2]types.Scalar{x.typ.Scalar, to.Scalar}]
	switch {
	case x.typ.Equal(to):
		return v
	case convert == nil:
		return c.report(span, fault.ExprType, x.typ.String()+" does not convert to "+to.String(),
			"DATE, TIME and INTERVAL convert from and to STRING, and a DATETIME to DATE or TIME")
	case try:
		convert = convert.orNull
	case x.typ.Scalar == types.String && to.Scalar == types.Date: // a row is not lost over a time that is dropped
		convert = func(r *timeRow) error { return r.setTime(sqltime.ParseLeadingDate(r.text(0))) }
	}
	v.node = convert.kernel(newSite("conversion to "+to.String(), to, []operand{x}))
	return v
}
