// SPDX-License-Identifier: Apache-2.0

package convert

import (
	"encoding/binary"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/temporal"
)

// toDates converts dates or timestamps to the range of DATE.
func toDates(c arrow.Array, to arrow.DataType, fail Fail) arrow.Array {
	dates := times(c, to, fail).(*array.Date32)
	for row, days := range dates.Date32Values() {
		if _, ok := temporal.DateFromDays(int64(days)); !ok {
			fail(row, "is outside the years 1 to 9999")
		}
	}
	return dates
}

// toTimesOfDay converts times of any unit, or their text, to microseconds.
func toTimesOfDay(c arrow.Array, to arrow.DataType, fail Fail) arrow.Array {
	values := make([]int64, c.Len())
	for row := range values {
		var err error
		var t temporal.Time
		switch c := c.(type) {
		case *array.String:
			t, err = sqltime.ParseTime([]byte(c.Value(row)))
		case *array.Time32:
			t = temporal.Time(int64(c.Value(row)) * c.DataType().(*arrow.Time32Type).Unit.Multiplier().Microseconds())
		case *array.Time64:
			t = temporal.Time(int64(c.Value(row)) / int64(time.Microsecond/c.DataType().(*arrow.Time64Type).Unit.Multiplier()))
		}
		if err != nil || t < 0 || t > temporal.MicrosPerDay {
			fail(row, "is not a time of day")
		}
		values[row] = int64(t)
	}
	return withValues(c, to, values)
}

// parquetInterval has unsigned months, days and milliseconds.
var parquetInterval = &arrow.FixedSizeBinaryType{ByteWidth: 12}

// toIntervals converts text or a parquetInterval.
func toIntervals(c arrow.Array, _ arrow.DataType, fail Fail) arrow.Array {
	b := array.NewMonthDayNanoIntervalBuilder(memory.DefaultAllocator)
	for row := range c.Len() {
		if c.IsNull(row) {
			b.AppendNull()
			continue
		}
		var v temporal.Interval
		var err error
		value := []byte(textAt(c, row))
		if c.DataType().ID() == arrow.STRING {
			v, err = sqltime.ParseInterval(value, true)
		} else {
			v.Months = int32(binary.LittleEndian.Uint32(value))
			v.Days = int32(binary.LittleEndian.Uint32(value[4:]))
			v.Nanoseconds = int64(binary.LittleEndian.Uint32(value[8:])) * 1e6
		}
		if err != nil {
			fail(row, "is not an interval")
		}
		b.Append(arrow.MonthDayNanoInterval(v))
	}
	return b.NewArray()
}

// timeText returns the text of a time of day with the value ticks. The library would write 24:00 as 00:00.
func timeText(c arrow.Array, row int, ticks int64) string {
	text := c.ValueStr(row)
	unit := c.DataType().(arrow.TemporalWithUnit).TimeUnit()
	if ticks == int64(24*time.Hour/unit.Multiplier()) {
		return "24" + text[len("00"):]
	}
	return text
}
