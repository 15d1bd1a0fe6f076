// SPDX-License-Identifier: Apache-2.0

package calendar

import "time"

// Part is a field of a local date and time.
type Part int

const (
	partYear Part = iota
	partQuarter
	partMonth
	partDay
	partHour
	partMinute
	partSecond
	partMillisecond
	partMicrosecond
	partNanosecond
	partDayOfWeek
	partDayOfYear
	partISOYear
	partISOWeek
	partISODayOfWeek
	// The remaining parts occur only in formats. The last two are not a function of the wall time.
	partHour12
	partPM
	partOffset
	partUnix
	partCount
)

// PartNames is indexed by Part.
var PartNames = []string{
	"year", "quarter", "month", "day", "hour", "minute", "second", "millisecond", "microsecond", "nanosecond",
	"day_of_week", "day_of_year", "iso_year", "iso_week", "iso_day_of_week",
}

// Of returns the part of an instant in a zone.
func (p Part) Of(t int64, z Zone) int64 { return int64(p.ofWall(z.wall(t))) }

func (p Part) ofWall(t time.Time) int {
	switch p {
	case partYear:
		return t.Year()
	case partQuarter:
		return int(t.Month()+2) / 3
	case partMonth:
		return int(t.Month())
	case partDay:
		return t.Day()
	case partHour:
		return t.Hour()
	case partMinute:
		return t.Minute()
	case partSecond:
		return t.Second()
	case partMillisecond:
		return t.Nanosecond() / 1e6
	case partMicrosecond:
		return t.Nanosecond() / 1e3
	case partNanosecond:
		return t.Nanosecond()
	case partDayOfWeek:
		return int(t.Weekday())
	case partDayOfYear:
		return t.YearDay()
	case partISOYear:
		year, _ := t.ISOWeek()
		return year
	case partISOWeek:
		_, week := t.ISOWeek()
		return week
	case partISODayOfWeek:
		return int(t.Weekday()+6)%7 + 1
	case partHour12:
		return (t.Hour()+11)%12 + 1
	default: // partPM
		return t.Hour() / 12
	}
}
