// SPDX-License-Identifier: Apache-2.0

package sqltime

import (
	"math"

	"github.com/nervix-go/nervix/host/kernel/temporal"
)

// product returns a times b. ok is false on overflow.
func product[T int32 | int64](a T, b int64) (result T, ok bool) {
	wide := int64(a) * b
	overflow := a != 0 && wide/int64(a) != b || a == -1 && b == math.MinInt64
	return T(wide), !overflow && int64(T(wide)) == wide
}

// inRange returns v, with ErrRange unless it fits.
func inRange[T any](v T, fits bool) (T, error) {
	if !fits {
		return v, ErrRange
	}
	return v, nil
}

// Interval returns one of a unit.
func (p Part) Interval() temporal.Interval {
	length := int64(parts[p].length)
	return temporal.Interval{
		Months: int32(parts[p].months), Days: int32(length / temporal.NanosPerDay), Nanoseconds: length % temporal.NanosPerDay,
	}
}

// Sum adds two intervals.
func Sum(v, w temporal.Interval) (temporal.Interval, error) { return inRange(v.Add(w)) }

// Multiply multiplies each part of v.
func Multiply(v temporal.Interval, n int64) (temporal.Interval, error) {
	months, monthsFit := product(v.Months, n)
	days, daysFit := product(v.Days, n)
	nanos, nanosFit := product(v.Nanoseconds, n)
	return inRange(temporal.Interval{Months: months, Days: days, Nanoseconds: nanos}, monthsFit && daysFit && nanosFit)
}

// Scale returns v * factor / divisor. Fractions of months become days, and fractions of days become time.
// The result is rounded to microseconds, unless v is more precise.
func Scale(v temporal.Interval, factor, divisor float64) (temporal.Interval, error) {
	scale := func(n int64) float64 { return float64(n) * factor / divisor }
	// Rounding each carry keeps a third of a month from being just short of ten days.
	round := func(x float64) float64 { return math.RoundToEven(x*1e6) / 1e6 }
	months, monthFraction := math.Modf(scale(int64(v.Months)))
	days, dayFraction := math.Modf(scale(int64(v.Days)))
	carriedDays, carriedFraction := math.Modf(round(monthFraction * temporal.DaysPerMonth))
	seconds := round((dayFraction + carriedFraction) * temporal.SecondsPerDay)
	days += carriedDays + math.Trunc(seconds/temporal.SecondsPerDay)
	seconds = math.Mod(seconds, temporal.SecondsPerDay)

	tick := int64(1000)
	if v.Nanoseconds%tick != 0 {
		tick = 1
	}
	ticks := math.RoundToEven(scale(v.Nanoseconds/tick) + float64(seconds*float64(1e9/tick)))
	fits := max(math.Abs(months), math.Abs(days)) <= math.MaxInt32 && math.Abs(ticks) < float64(math.MaxInt64/tick)
	return inRange(temporal.Interval{Months: int32(months), Days: int32(days), Nanoseconds: int64(ticks) * tick}, fits)
}

// Count returns v in a unit of fixed length, without the fraction. A month has 30 days.
func Count(unit Part, v temporal.Interval) (int64, error) {
	if unit == Week {
		days, err := Count(Day, v)
		return days / 7, err
	}
	length := int64(parts[unit].length)
	whole, fits := product(int64(v.Months)*temporal.DaysPerMonth+int64(v.Days), temporal.NanosPerDay/length)
	rest := v.Nanoseconds / length
	return inRange(whole+rest, fits && whole+rest > whole == (rest > 0))
}

// TruncInterval drops what is smaller than the Unit of p, which must have one.
func TruncInterval(p Part, v temporal.Interval) temporal.Interval {
	switch unit := p.Unit().Interval(); {
	case unit.Months != 0:
		return temporal.Interval{Months: v.Months - v.Months%unit.Months}
	case unit.Days != 0:
		return temporal.Interval{Months: v.Months, Days: v.Days - v.Days%unit.Days}
	default:
		v.Nanoseconds -= v.Nanoseconds % unit.Nanoseconds
		return v
	}
}

// Normalize returns the equal interval that has 0 to 29 days and 0 to 24 hours.
func Normalize(v temporal.Interval) (temporal.Interval, error) {
	days, nanos := v.Length()
	months, days := temporal.FloorDiv(days, temporal.DaysPerMonth)
	v = temporal.Interval{Months: int32(months), Days: int32(days), Nanoseconds: nanos}
	return inRange(v, int64(v.Months) == months)
}
