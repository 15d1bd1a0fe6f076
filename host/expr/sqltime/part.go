// SPDX-License-Identifier: Apache-2.0

// Package sqltime implements SQL's functions of dates, times and intervals with the results of DuckDB.
// Package calendar does the same for the functions of NSPL.
//
// A DATE, a TIMESTAMP and a TIME are all passed as a time.Time in UTC, the last on 1970-01-01. Results
// can therefore exceed the range of any column, which the caller checks. Errors quote no argument.
package sqltime

import (
	"errors"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/temporal"
)

// Errors that several functions return.
var (
	ErrRange = errors.New("the result is outside the range of its type")
	ErrPart  = errors.New("the unit is unknown, or not defined for this type")
)

// Part is a unit of time, or a field of a date.
type Part uint8

// The parts. Those from Nanosecond to Millennium are units, in ascending order.
const (
	NoPart Part = iota
	Nanosecond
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
	Decade
	Century
	Millennium
	DayOfWeek
	ISODayOfWeek
	DayOfYear
	ISOYear
	YearWeek
	Era
	Offset
	Epoch
	Julian
)

var parts = [...]struct {
	// names begins with the canonical one.
	names string
	// A unit has either a length or a number of months.
	length time.Duration
	months int64
	// unit stands in for a field where a unit is needed.
	unit Part
}{
	Nanosecond:   {names: "nanosecond nanoseconds ns", length: time.Nanosecond},
	Microsecond:  {names: "microsecond microseconds us µs usec usecs usecond useconds", length: time.Microsecond},
	Millisecond:  {names: "millisecond milliseconds ms msec msecs msecond mseconds", length: time.Millisecond},
	Second:       {names: "second seconds s sec secs", length: time.Second},
	Minute:       {names: "minute minutes m min mins", length: time.Minute},
	Hour:         {names: "hour hours h hr hrs", length: time.Hour},
	Day:          {names: "day days d dayofmonth", length: temporal.NanosPerDay},
	Week:         {names: "week weeks w weekofyear iso_week", length: 7 * temporal.NanosPerDay},
	Month:        {names: "month months mon mons", months: 1},
	Quarter:      {names: "quarter quarters", months: 3},
	Year:         {names: "year years y yr yrs", months: 12},
	Decade:       {names: "decade decades dec decs", months: 120},
	Century:      {names: "century centuries c cent", months: 1200},
	Millennium:   {names: "millennium millennia millenniums millenium mil mils", months: 12000},
	DayOfWeek:    {names: "dayofweek dow weekday day_of_week", unit: Day},
	ISODayOfWeek: {names: "isodow iso_day_of_week", unit: Day},
	DayOfYear:    {names: "dayofyear doy day_of_year", unit: Day},
	ISOYear:      {names: "isoyear iso_year", unit: Year},
	YearWeek:     {names: "yearweek", unit: Week},
	Era:          {names: "era"},
	Offset:       {names: "timezone timezone_hour timezone_minute"},
	Epoch:        {names: "epoch", unit: Second},
	Julian:       {names: "julian jd", unit: Day},
}

var partsByName = func() map[string]Part {
	byName := map[string]Part{}
	for p, part := range parts {
		for name := range strings.FieldsSeq(part.names) {
			byName[name] = Part(p)
		}
	}
	return byName
}()

// FindPart returns the part with a name or abbreviation in any case, or NoPart.
func FindPart(name []byte) Part {
	if p, ok := partsByName[string(name)]; ok {
		return p
	}
	return partsByName[strings.ToLower(string(name))]
}

// String returns the canonical name.
func (p Part) String() string {
	name, _, _ := strings.Cut(parts[p].names, " ")
	return name
}

// IsUnit reports whether an interval can count p.
func (p Part) IsUnit() bool { return p >= Nanosecond && p <= Millennium }

// Unit returns the unit in which p counts, or NoPart.
func (p Part) Unit() Part {
	if p.IsUnit() {
		return p
	}
	return parts[p].unit
}

// InTime reports whether a TIME has the part.
func (p Part) InTime() bool { return p >= Nanosecond && p <= Hour || p == Epoch || p == Offset }

// InInterval reports whether an INTERVAL has the part.
func (p Part) InInterval() bool { return p.IsUnit() && p != Week || p == Epoch }

// julianEpoch is the Julian day of 1970-01-01.
const julianEpoch = 2440588

// Of returns the part of t. Only Epoch and Julian have a fraction. The parts below Second include
// the seconds.
func (p Part) Of(t time.Time) float64 {
	switch p {
	case Epoch:
		return float64(t.UnixMicro()) / 1e6
	case Julian:
		days, nanos := split(t)
		return float64(days+julianEpoch) + float64(nanos/1000)/temporal.MicrosPerDay
	case Nanosecond, Microsecond, Millisecond, Second, Minute, Hour:
		_, nanos := split(t)
		return p.OfInterval(temporal.Interval{Nanoseconds: nanos})
	}
	return float64(p.ofDate(t))
}

func (p Part) ofDate(t time.Time) int {
	switch p {
	case Day:
		return t.Day()
	case Month:
		return int(t.Month())
	case Quarter:
		return int(t.Month()+2) / 3
	case Year:
		return t.Year()
	case Decade:
		return t.Year() / 10
	case Century:
		return (t.Year() + 99) / 100
	case Millennium:
		return (t.Year() + 999) / 1000
	case DayOfWeek:
		return int(t.Weekday())
	case ISODayOfWeek:
		return daysSince(time.Monday, t) + 1
	case DayOfYear:
		return t.YearDay()
	case Era:
		return 1
	}
	year, week := t.ISOWeek()
	switch p {
	case ISOYear:
		return year
	case Week:
		return week
	case YearWeek:
		return 100*year + week
	}
	return 0 // the offset of UTC
}

// OfInterval is Of for an interval. For Epoch, a year has 365.25 days.
func (p Part) OfInterval(v temporal.Interval) float64 {
	months, length := int64(v.Months), time.Duration(v.Nanoseconds)
	switch p {
	case Nanosecond, Microsecond, Millisecond, Second:
		return float64(length % time.Minute / parts[p].length)
	case Minute:
		return float64(length % time.Hour / time.Minute)
	case Hour:
		return float64(length / time.Hour)
	case Day:
		return float64(v.Days)
	case Month:
		return float64(months % 12)
	case Quarter:
		return float64(months%12/3 + 1)
	case Year, Decade, Century, Millennium:
		return float64(months / parts[p].months)
	case Epoch:
		const secondsPerYear = 365.25 * temporal.SecondsPerDay
		days := months%12*temporal.DaysPerMonth + int64(v.Days)
		fraction := float64(length/1000)/1e6 + float64(length%1000)/1e9
		return float64(months/12*secondsPerYear+days*temporal.SecondsPerDay) + fraction
	}
	return 0
}

// split returns the days since 1970 and the nanoseconds since midnight.
func split(t time.Time) (days, nanos int64) {
	days, seconds := temporal.FloorDiv(t.Unix(), temporal.SecondsPerDay)
	return days, seconds*1e9 + int64(t.Nanosecond())
}

func join(days, nanos int64) time.Time { return time.Unix(days*temporal.SecondsPerDay, nanos).UTC() }

// date returns the start of a day. Excess months and days carry over.
func date(year, month, day int) time.Time {
	return time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
}

// daysSince returns the days from the latest given weekday to t, from 0 to 6.
func daysSince(weekday time.Weekday, t time.Time) int { return int(t.Weekday()+7-weekday) % 7 }
