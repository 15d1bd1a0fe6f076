// SPDX-License-Identifier: Apache-2.0

// Package temporal holds the values of DATE, TIME, INTERVAL and WIDE_DATETIME columns, with their
// arithmetic and their text. The values have the layout of Arrow. Dates use the proleptic Gregorian calendar.
package temporal

import (
	"math"
	"strconv"
	"time"
)

// The length of a day.
const (
	SecondsPerDay = 86400
	MicrosPerDay  = SecondsPerDay * 1_000_000
	NanosPerDay   = SecondsPerDay * 1_000_000_000
)

// A Date is a number of days since 1970-01-01.
type Date int32

// The range of DATE, from 0001-01-01 to 9999-12-31.
const (
	MinDate Date = -719162
	MaxDate Date = 2932896
)

// DateFromDays returns the date that is some days after 1970-01-01. ok is false if it is out of range.
func DateFromDays(days int64) (d Date, ok bool) {
	return Date(days), days >= int64(MinDate) && days <= int64(MaxDate)
}

// MakeDate returns a day of the calendar. ok is false if it does not exist or is out of range.
func MakeDate(year, month, day int64) (d Date, ok bool) {
	if year < 1 || year > 9999 || month < 1 || month > 12 || day < 1 || day > 31 {
		return 0, false
	}
	t := time.Date(int(year), time.Month(month), int(day), 0, 0, 0, 0, time.UTC)
	return Date(t.Unix() / SecondsPerDay), t.Day() == int(day)
}

// Split divides a DATETIME into its date in UTC and the nanoseconds since midnight.
func Split(ns int64) (d Date, nanos int64) {
	days, nanos := FloorDiv(ns, NanosPerDay)
	return Date(days), nanos
}

// Join is the inverse of Split. nanos may be negative or exceed a day. ok is false if the result is
// outside the range of DATETIME.
func Join(days, nanos int64) (ns int64, ok bool) {
	carry, nanos := FloorDiv(nanos, NanosPerDay)
	days += carry
	if days < 0 { // midnight of the first day is itself out of range
		days, nanos = days+1, nanos-NanosPerDay
	}
	const maxDays = math.MaxInt64 / NanosPerDay
	ns, ok = add(days*NanosPerDay, nanos)
	return ns, ok && days >= -maxDays && days <= maxDays
}

// Midnight returns the DATETIME at which d begins. ok is false if that is out of range.
func (d Date) Midnight() (ns int64, ok bool) { return Join(int64(d), 0) }

// Time returns the beginning of d in UTC.
func (d Date) Time() time.Time { return time.Unix(int64(d)*SecondsPerDay, 0).UTC() }

// Append appends d in the form 2026-03-01.
func (d Date) Append(dst []byte) []byte { return d.Time().AppendFormat(dst, time.DateOnly) }

// A Time is a number of microseconds since midnight, from 0 to MicrosPerDay inclusive.
type Time int64

// Append appends t in the form 15:04:05.25.
func (t Time) Append(dst []byte) []byte { return AppendClock(dst, uint64(t)*1000) }

// AppendClock appends nanoseconds in the form 15:04:05.25. The hours may have more than two digits.
func AppendClock(dst []byte, nanos uint64) []byte {
	seconds, fraction := nanos/1e9, nanos%1e9
	if seconds < 10*3600 {
		dst = append(dst, '0')
	}
	dst = strconv.AppendUint(dst, seconds/3600, 10)
	minute, second := byte(seconds/60%60), byte(seconds%60)
	dst = append(dst, ':', '0'+minute/10, '0'+minute%10, ':', '0'+second/10, '0'+second%10)
	if fraction != 0 {
		dst = append(dst, '.')
	}
	for ; fraction != 0; fraction = fraction % 1e8 * 10 {
		dst = append(dst, '0'+byte(fraction/1e8))
	}
	return dst
}

// FloorDiv divides by a positive number and rounds down, so that the remainder is not negative.
func FloorDiv(a, b int64) (quotient, remainder int64) {
	quotient, remainder = a/b, a%b
	if remainder < 0 {
		return quotient - 1, remainder + b
	}
	return quotient, remainder
}

func add[T int32 | int64](a, b T) (sum T, ok bool) {
	sum = a + b
	return sum, sum > a == (b > 0)
}
