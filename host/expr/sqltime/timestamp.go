// SPDX-License-Identifier: Apache-2.0

package sqltime

import (
	"bytes"
	"errors"
	"math"
	"time"

	"github.com/nervix-go/nervix/host/kernel/temporal"
)

// ToDate returns the day of t. ok is false if it is out of range.
func ToDate(t time.Time) (d temporal.Date, ok bool) {
	days, _ := split(t)
	return temporal.DateFromDays(days)
}

// ToDatetime returns t as a DATETIME. ok is false if it is out of range.
func ToDatetime(t time.Time) (ns int64, ok bool) { return temporal.Join(split(t)) }

// ToTimestamp returns t as a WIDE_DATETIME, rounded down. ok is false if it is out of range.
func ToTimestamp(t time.Time) (_ temporal.Timestamp, ok bool) {
	return temporal.JoinTimestamp(split(t))
}

// ParseInfinity reads infinity or -infinity, in any case. ok is false for other text.
func ParseInfinity(text []byte) (_ temporal.Timestamp, ok bool) {
	text = bytes.TrimSpace(text)
	if bytes.EqualFold(text, []byte("-infinity")) {
		return temporal.MinusInfinity, true
	}
	return temporal.Infinity, bytes.EqualFold(text, []byte("infinity"))
}

// ParseTimestamp reads an infinity, or a time with a parser such as ParseInstant. It returns ErrRange
// if a WIDE_DATETIME cannot hold the time.
func ParseTimestamp(text []byte, parse func([]byte) (time.Time, error)) (temporal.Timestamp, error) {
	if infinity, ok := ParseInfinity(text); ok {
		return infinity, nil
	}
	parsed, err := parse(text)
	t, inRange := ToTimestamp(parsed)
	if err == nil && !inRange {
		return 0, ErrRange
	}
	return t, err
}

// ToTime returns the time of day of t.
func ToTime(t time.Time) temporal.Time {
	_, nanos := split(t)
	return temporal.Time(nanos / 1000)
}

// Saturate is ToDatetime for the operands of comparisons. It maps the times that are out of range to the
// first and last milliseconds of the range. Each day there has one value for its midnight and one for
// the rest, so that the order of a date and any other time is preserved.
func Saturate(t time.Time) int64 {
	days, nanos := split(t)
	if ns, ok := temporal.Join(days, nanos); ok {
		return ns
	}
	const first, last = int64(temporal.MinDate) - 1, int64(temporal.MaxDate) + 1
	if days < 0 {
		return math.MinInt64 + 2*max(days-first, 0) + min(nanos, 1)
	}
	return math.MaxInt64 - 1 - 2*max(last-days, 0) + min(nanos, 1)
}

// Add returns t plus an interval.
func Add(t time.Time, v temporal.Interval) time.Time {
	days, nanos := split(t)
	return join(v.Shift(temporal.Date(days), nanos))
}

// Subtract returns a minus b as days and a remainder of the same sign.
func Subtract(a, b time.Time) temporal.Interval {
	if a.Before(b) {
		v, _ := Subtract(b, a).Neg()
		return v
	}
	aDays, aNanos := split(a)
	bDays, bNanos := split(b)
	borrowed, nanos := temporal.FloorDiv(aNanos-bNanos, temporal.NanosPerDay)
	return temporal.Interval{Days: int32(aDays - bDays + borrowed), Nanoseconds: nanos}
}

// Age subtracts each field of b from that of a. A borrowed month has the length of the earlier one.
func Age(a, b time.Time) temporal.Interval {
	if a.Before(b) {
		v, _ := Age(b, a).Neg()
		return v
	}
	_, aNanos := split(a)
	_, bNanos := split(b)
	borrowed, nanos := temporal.FloorDiv(aNanos-bNanos, temporal.NanosPerDay)
	months, days := monthNumber(a)-monthNumber(b), a.Day()-b.Day()+int(borrowed)
	if days < 0 {
		months--
		days += LastDay(b).Day()
	}
	return temporal.Interval{Months: int32(months), Days: int32(days), Nanoseconds: nanos}
}

// monthNumber counts the months since the start of the year 0.
func monthNumber(t time.Time) int64 {
	year, month, _ := t.Date()
	return int64(12*year + int(month) - 1)
}

// LastDay returns the start of the last day in the month of t.
func LastDay(t time.Time) time.Time { return date(t.Year(), int(t.Month())+1, 0) }

// Trunc returns the start of the unit that contains t. p must have a Unit.
func Trunc(p Part, t time.Time) time.Time {
	unit := &parts[p.Unit()]
	switch {
	case p == ISOYear:
		return isoYearStart(p.ofDate(t))
	case unit.months != 0:
		return date(0, int(monthNumber(t)/unit.months*unit.months)+1, 1)
	}
	return t.Truncate(unit.length) // it counts from a Monday
}

func isoYearStart(year int) time.Time { return Trunc(Week, date(year, 1, 4)) }

// Boundaries counts the starts of a unit from a to b, or for weeks a seventh of the days. p must have
// a Unit.
func Boundaries(p Part, a, b time.Time) (int64, error) {
	switch months := parts[p].months; {
	case p == ISOYear:
		return int64(p.ofDate(b) - p.ofDate(a)), nil
	case months != 0:
		return monthNumber(b)/months - monthNumber(a)/months, nil
	}
	precision := min(p.Unit(), Day)
	return WholeUnits(p, Trunc(precision, a), Trunc(precision, b))
}

// WholeUnits counts the complete units from a to b. A month from January 31 is complete on the last day
// of February. p must have a Unit.
func WholeUnits(p Part, a, b time.Time) (int64, error) {
	if b.Before(a) {
		n, err := InstantWholeUnits(p, b, a)
		return -n, err
	}
	return InstantWholeUnits(p, a, b)
}

// InstantWholeUnits is WholeUnits for TIMESTAMPTZ, which counts months from a even if b is earlier.
func InstantWholeUnits(p Part, a, b time.Time) (int64, error) {
	unit := &parts[p.Unit()]
	if unit.months == 0 {
		return Count(p.Unit(), Subtract(b, a))
	}
	months, direction := monthNumber(b)-monthNumber(a), b.Compare(a)
	if Add(a, temporal.Interval{Months: int32(months)}).Compare(b) == direction {
		months -= int64(direction)
	}
	return months / unit.months, nil
}

// InstantBoundaries is Boundaries for TIMESTAMPTZ, where YearWeek counts Mondays.
func InstantBoundaries(p Part, a, b time.Time) (int64, error) {
	if p == YearWeek {
		a, b = Trunc(Week, a), Trunc(Week, b)
	}
	return Boundaries(p, a, b)
}

// RoundAway rounds t to a unit of fixed length. Halves go away from 1970.
func RoundAway(unit Part, t time.Time) time.Time {
	if t.Unix() < 0 && unit != Nanosecond {
		t = t.Add(-1)
	}
	return t.Round(parts[unit].length)
}

var errWidth = errors.New("the width must be positive, and either whole months or at most 292 years of days and time")

// BucketOrigin returns where buckets start by default: in the first month of 2000, or on its first Monday.
func BucketOrigin(width temporal.Interval) time.Time {
	const year2000 = 10957
	if width.Months != 0 {
		return join(year2000, 0)
	}
	return join(year2000+2, 0)
}

// Bucket returns the start of the period that contains t. One period starts at origin or, if the width is
// in months, with its month.
func Bucket(width temporal.Interval, t, origin time.Time) (time.Time, error) {
	if width.Months > 0 && width.Days == 0 && width.Nanoseconds == 0 {
		_, excess := temporal.FloorDiv(monthNumber(t)-monthNumber(origin), int64(width.Months))
		return date(0, int(monthNumber(t)-excess)+1, 1), nil
	}
	ns, ok := width.Duration()
	if !ok || ns <= 0 {
		return t, errWidth
	}
	phase := origin.Sub(origin.Truncate(time.Duration(ns)))
	return t.Add(-phase).Truncate(time.Duration(ns)).Add(phase), nil
}

var (
	errNoSuchDate = errors.New("there is no such date in the years 1 to 9999")
	errNoSuchTime = errors.New("there is no such time of day")
)

// MakeDate returns the start of a day, or an error if the calendar lacks it.
func MakeDate(year, month, day int64) (time.Time, error) {
	d, ok := temporal.MakeDate(year, month, day)
	if !ok {
		return time.Time{}, errNoSuchDate
	}
	return d.Time(), nil
}

// MakeTime returns a time of day. A leap second carries over.
func MakeTime(hour, minute int64, seconds float64) (temporal.Time, error) {
	whole, fraction := math.Modf(seconds)
	micros := (hour*3600+minute*60+int64(whole))*1e6 + int64(math.Round(fraction*1e6))
	valid := hour >= 0 && hour <= 24 && minute >= 0 && minute < 60 && seconds >= 0 && seconds <= 60.5
	if !valid || micros > temporal.MicrosPerDay {
		return 0, errNoSuchTime
	}
	return temporal.Time(micros), nil
}
