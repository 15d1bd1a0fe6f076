// SPDX-License-Identifier: Apache-2.0

package calendar

import (
	"cmp"
	"math"
	"math/bits"
	"sort"
	"time"
)

// Unit is a unit of time.
type Unit int

// The units. Those before Month have a fixed length in UTC.
const (
	Nanosecond Unit = iota
	Microsecond
	Millisecond
	Second
	Minute
	Hour
	Day
	Week
	Month
	Quarter
	Year
)

// UnitNames is indexed by Unit.
var UnitNames = []string{
	"nanosecond", "microsecond", "millisecond", "second", "minute", "hour", "day", "week", "month", "quarter", "year",
}

var (
	unitNanos  = [...]int64{1, 1e3, 1e6, 1e9, 60e9, 3600e9, secondsPerDay * 1e9, 7 * secondsPerDay * 1e9}
	unitMonths = [...]int{Month: 1, Quarter: 3, Year: 12}
)

// Nanos returns the length of a fixed unit.
func (u Unit) Nanos() int64 { return unitNanos[u] }

func (u Unit) seconds() int64 { return u.Nanos() / 1e9 }

// elapsed reports whether the unit always has the same length in the zone.
func (u Unit) elapsed(z Zone) bool { return u < Day || u < Month && z.fixed }

// Count is a number of units. It holds every int64 and every uint64.
type Count struct {
	Magnitude uint64
	Negative  bool
}

// ToUnix returns the number of fixed units since 1970, rounded down.
func ToUnix(u Unit, t int64) int64 { return floorDiv(t, u.Nanos()) }

// Bin returns the start of the interval that contains t. Intervals are width nanoseconds long, and
// one of them starts at origin.
func Bin(width, t, origin int64) (int64, error) {
	start := t - floorMod(floorMod(t, width)-floorMod(origin, width), width)
	if start > t {
		return 0, ErrRange
	}
	return start, nil
}

// Trunc returns the earliest instant from which the zone's clock stayed within the unit of t.
func Trunc(u Unit, t int64, z Zone) (int64, error) {
	if u <= Second || u <= Day && z == UTC { // offsets are whole seconds
		return Bin(u.Nanos(), t, 0)
	}
	from, to := u.bounds(z.wall(t))
	// Go back one period of constant offset at a time, until the clock was outside the unit.
	for at := floorDiv(t, 1e9); ; {
		offset := z.offset(at)
		start := from - offset
		if z.offset(start) != offset {
			start += int64(sort.Search(int(at-start), func(i int) bool { return z.offset(start+int64(i)) == offset }))
		}
		at = start - 1
		if local := at + z.offset(at); local < from || local >= to {
			return instant(time.Unix(start, 0))
		}
	}
}

// bounds returns the start and end of the unit around a wall time, in wall seconds since 1970.
func (u Unit) bounds(wall time.Time) (from, to int64) {
	if u < Month {
		const monday = 4 * secondsPerDay // 1970-01-05
		from = wall.Unix() - floorMod(wall.Unix()-monday, u.seconds())
		return from, from + u.seconds()
	}
	year, month, _ := wall.Date()
	first := int(month) - int(month-1)%unitMonths[u]
	return date(year, first, 1).Unix(), date(year, first+unitMonths[u], 1).Unix()
}

// Add returns t plus n units. Days and longer units keep the local time of day, and months keep the
// day of the month as far as the month has it.
func Add(u Unit, n Count, t int64, z Zone) (int64, error) {
	const moreDaysThanTheRange = 1 << 18
	switch {
	case n.Magnitude == 0:
		return t, nil
	case u.elapsed(z):
		high, nanos := bits.Mul64(n.Magnitude, uint64(u.Nanos()))
		sum := t + int64(nanos)
		if n.Negative {
			sum = t - int64(nanos)
		}
		if high != 0 || (sum < t) != n.Negative { // a sum that wrapped is on the wrong side of t
			return 0, ErrRange
		}
		return sum, nil
	case n.Magnitude > moreDaysThanTheRange:
		return 0, ErrRange
	}
	count, wall := int(n.Magnitude), z.wall(t)
	if n.Negative {
		count = -count
	}
	if u < Month {
		wall = shift(wall, int64(count)*u.seconds())
	} else {
		day := wall.Day()
		if wall = wall.AddDate(0, count*unitMonths[u], 0); wall.Day() != day { // ran into the next month
			wall = wall.AddDate(0, 0, -wall.Day())
		}
	}
	sum, _ := z.resolve(wall, Compatible)
	return instant(sum)
}

// Diff returns the whole units from a to b, rounded toward zero, and whether they fit an int64.
func Diff(u Unit, a, b int64, z Zone) (int64, bool) {
	sign := int64(cmp.Compare(b, a))
	if u.elapsed(z) {
		n := uint64(max(a, b)-min(a, b)) / uint64(u.Nanos())
		return sign * int64(n), n <= math.MaxInt64 || n == 1<<63 && sign < 0
	}
	// Find the last local date on which the time of day of a does not pass b.
	from := z.wall(a)
	days := floorDiv(z.wall(b).Unix(), secondsPerDay) - floorDiv(from.Unix(), secondsPerDay)
	for ; days*sign > 0; days -= sign {
		if at, _ := z.resolve(shift(from, days*secondsPerDay), Compatible); int64(at.Compare(time.Unix(0, b))) != sign {
			break
		}
	}
	if days*sign <= 0 {
		return 0, true
	}
	if u < Month {
		return days * secondsPerDay / u.seconds(), true
	}
	to := shift(from, days*secondsPerDay)
	months := int64(12*(to.Year()-from.Year()) + int(to.Month()-from.Month()))
	if int64(to.Day()-from.Day())*sign < 0 {
		months -= sign
	}
	return months / int64(unitMonths[u]), true
}

func date(year, month, day int) time.Time {
	return time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
}

func floorDiv(a, b int64) int64 {
	if a%b < 0 {
		return a/b - 1
	}
	return a / b
}

func floorMod(a, b int64) int64 { return a - floorDiv(a, b)*b }
