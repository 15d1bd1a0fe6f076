// SPDX-License-Identifier: Apache-2.0

package temporal

import (
	"cmp"
	"encoding/binary"
	"math"
	"strconv"
	"time"
)

// IntervalSize is the size of an Interval in a column, in bytes.
const IntervalSize = 16

// DaysPerMonth is the length of a month when intervals are compared or divided.
const DaysPerMonth = 30

// An Interval has three independent parts, each with its own sign. It converts to and from
// arrow.MonthDayNanoInterval. Intervals with different parts can be equal; see Compare.
type Interval struct {
	Months      int32
	Days        int32
	Nanoseconds int64
}

// ReadInterval returns the interval in the first IntervalSize bytes of a column's buffer.
func ReadInterval(b []byte) Interval {
	le := binary.LittleEndian
	return Interval{int32(le.Uint32(b)), int32(le.Uint32(b[4:])), int64(le.Uint64(b[8:]))}
}

// Put is the inverse of ReadInterval.
func (v Interval) Put(b []byte) {
	binary.LittleEndian.PutUint32(b, uint32(v.Months))
	binary.LittleEndian.PutUint32(b[4:], uint32(v.Days))
	binary.LittleEndian.PutUint64(b[8:], uint64(v.Nanoseconds))
}

// Length returns v as whole days and a remainder that is not negative. A month counts as 30 days.
func (v Interval) Length() (days, nanos int64) {
	days, nanos = FloorDiv(v.Nanoseconds, NanosPerDay)
	return days + int64(v.Days) + int64(v.Months)*DaysPerMonth, nanos
}

// Compare orders intervals by their Length, so that 1 month equals 30 days and 720 hours.
func (v Interval) Compare(w Interval) int {
	vDays, vNanos := v.Length()
	wDays, wNanos := w.Length()
	return cmp.Or(cmp.Compare(vDays, wDays), cmp.Compare(vNanos, wNanos))
}

// Duration returns v in nanoseconds. ok is false if v has months, or is longer than 292 years.
func (v Interval) Duration() (ns int64, ok bool) {
	ns, ok = Join(int64(v.Days), v.Nanoseconds)
	return ns, ok && v.Months == 0
}

// Add adds each part. ok is false if one overflows.
func (v Interval) Add(w Interval) (sum Interval, ok bool) {
	months, monthsFit := add(v.Months, w.Months)
	days, daysFit := add(v.Days, w.Days)
	nanos, nanosFit := add(v.Nanoseconds, w.Nanoseconds)
	return Interval{months, days, nanos}, monthsFit && daysFit && nanosFit
}

// Neg negates each part. ok is false if one overflows.
func (v Interval) Neg() (negated Interval, ok bool) {
	ok = v.Months != math.MinInt32 && v.Days != math.MinInt32 && v.Nanoseconds != math.MinInt64
	return Interval{-v.Months, -v.Days, -v.Nanoseconds}, ok
}

// Shift adds the months of v to a date and a time of day, then the days, then the nanoseconds. A day
// that the new month lacks becomes its last. The results are days since 1970 and nanoseconds since
// midnight. They cannot overflow, but may be out of range for any type.
func (v Interval) Shift(d Date, sinceMidnight int64) (days, nanos int64) {
	days = int64(d)
	if v.Months != 0 {
		year, month, day := d.Time().Date()
		last := time.Date(year, month+time.Month(v.Months)+1, 0, 0, 0, 0, 0, time.UTC)
		days = last.Unix()/SecondsPerDay - int64(max(last.Day()-day, 0))
	}
	carry, nanos := FloorDiv(sinceMidnight+v.Nanoseconds%NanosPerDay, NanosPerDay)
	return days + int64(v.Days) + v.Nanoseconds/NanosPerDay + carry, nanos
}

// AddTo returns a DATETIME plus v. ok is false if the result is out of range.
func (v Interval) AddTo(ns int64) (sum int64, ok bool) { return Join(v.Shift(Split(ns))) }

// Append appends v in the form `1 year 2 months -3 days 04:05:06.7`. It omits parts that are zero.
func (v Interval) Append(dst []byte) []byte {
	dst = appendCount(dst, v.Months/12, " year")
	dst = appendCount(dst, v.Months%12, " month")
	dst = appendCount(dst, v.Days, " day")
	switch {
	case v.Nanoseconds < 0:
		return AppendClock(append(dst, '-'), -uint64(v.Nanoseconds))
	case v.Nanoseconds > 0 || v == Interval{}:
		return AppendClock(dst, uint64(v.Nanoseconds))
	}
	return dst[:len(dst)-1]
}

// appendCount appends a count that is not zero, its unit and a space.
func appendCount(dst []byte, count int32, unit string) []byte {
	if count == 0 {
		return dst
	}
	dst = append(strconv.AppendInt(dst, int64(count), 10), unit...)
	if count != 1 && count != -1 {
		dst = append(dst, 's')
	}
	return append(dst, ' ')
}
