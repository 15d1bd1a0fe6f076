// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/temporal"
)

// An intervalUnit has exactly one length that is not zero.
type intervalUnit struct{ months, days, micros float64 }

var intervalUnits = func() map[string]intervalUnit {
	byName := map[string]intervalUnit{}
	for names, unit := range map[string]intervalUnit{
		"millennium millennia": {months: 12000}, "century centuries": {months: 1200}, "decade decades": {months: 120},
		"y yr yrs year years": {months: 12}, "mon mons month months": {months: 1},
		"w week weeks": {days: 7}, "d day days": {days: 1},
		"h hr hrs hour hours": {micros: 3600e6}, "m min mins minute minutes": {micros: 60e6},
		"s sec secs second seconds": {micros: 1e6}, "ms msec msecs millisecond milliseconds": {micros: 1e3},
		"us usec usecs microsecond microseconds": {micros: 1},
	} {
		for name := range strings.FieldsSeq(names) {
			byName[name] = unit
		}
	}
	return byName
}()

var (
	intervalTerm  = regexp.MustCompile(`^([+-]?)(\d{1,15})(\.\d{1,12})? *([a-z]+|$)(?: +|$)`)
	intervalClock = regexp.MustCompile(`^([+-]?)(\d{1,7}):([0-5]\d)(?::([0-5]\d(?:\.\d+)?))?$`)
	isoInterval   = regexp.MustCompile(strings.ReplaceAll(
		`^P(?:#Y)?(?:#M)?(?:#W)?(?:#D)?(?:T(?:#H)?(?:#M)?(?:#S)?)?$`, "#", `(-?\d+(?:\.\d+)?)`))

	errInterval = unparsable("the text is not an interval such as 1 day 02:30:00 or P1DT2H30M")
)

// shortIntervals rewrites the forms of standard SQL, and terms with unusual spaces or no leading zero.
var shortIntervals = []struct {
	syntax *regexp.Regexp
	terms  string
}{
	{regexp.MustCompile(`(^| )([+-]) +(\d)`), "$1$2$3"},
	{regexp.MustCompile(`^([+-]?)(\d+)-(0?\d|1[01])( |$)`), "$1$2 y $1$3 mon$4"},
	{regexp.MustCompile(`(^| )([+-]?\d+) +([+-]?\d+:)`), "$1$2 d $3"},
	{regexp.MustCompile(`(^| )\.(\d)`), "${1}0.$2"},
	{regexp.MustCompile(`([dhm])(\d+[hms])\b`), "$1 $2"},
}

// ParseInterval reads numbers with units and an optional clock after them, or the format of ISO 8601.
func ParseInterval(text string) (sum temporal.Interval, _ error) {
	if match := isoInterval.FindStringSubmatch(text); match != nil {
		text = withUnits("", match[1:], "y", "mon", "w", "d", "h", "m", "s")
	}
	text, ago := strings.CutSuffix(strings.TrimLeft(strings.ToLower(text), "@ "), " ago")

	for _, form := range shortIntervals {
		text = form.syntax.ReplaceAllString(text, form.terms)
	}

	// There is at least one term, and no unit occurs twice.
	var seen []intervalUnit
	for text != "" || seen == nil {
		if clock := intervalClock.FindStringSubmatch(text); clock != nil {
			text = withUnits(clock[1], clock[2:], "h", "m", "s")
		}
		term := intervalTerm.FindStringSubmatch(text)
		if term == nil || ago && term[4] == "" {
			return sum, errInterval
		}
		unit, known := intervalUnits[cmp.Or(term[4], "s")]
		if !known || slices.Contains(seen, unit) {
			return sum, errInterval
		}
		seen = append(seen, unit)
		text = text[len(term[0]):]

		whole, _ := strconv.ParseFloat(term[2], 64)
		fraction, _ := strconv.ParseFloat("0"+term[3], 64)
		value, termFits := unit.times(whole, fraction)
		if (term[1] == "-") != ago {
			value = temporal.Interval{Months: -value.Months, Days: -value.Days, Nanoseconds: -value.Nanoseconds}
		}
		next, sumFits := sum.Add(value)
		if !termFits || !sumFits {
			return sum, errRange
		}
		sum = next
	}
	return sum, nil
}

// withUnits writes the numbers that are not empty as terms of an interval.
func withUnits(sign string, numbers []string, units ...string) (text string) {
	for i, number := range numbers {
		if number != "" {
			text += sign + number + units[i] + " "
		}
	}
	return text
}

// times multiplies the unit by a positive number. A fraction of years is rounded to months. Any
// other fraction is carried to days and microseconds, of which a half is rounded down.
func (u intervalUnit) times(whole, fraction float64) (_ temporal.Interval, fits bool) {
	months, carry := whole*u.months, fraction*u.days
	if u.months == 1 {
		carry = fraction * temporal.DaysPerMonth
	} else {
		months += math.RoundToEven(fraction * u.months)
	}
	days, dayFraction := math.Modf(carry)
	days += whole * u.days
	micros := whole*u.micros + math.Ceil(float64(fraction*u.micros)+float64(dayFraction*temporal.MicrosPerDay)-0.5)
	v := temporal.Interval{Months: int32(months), Days: int32(days), Nanoseconds: int64(micros) * 1000}
	return v, max(months, days) <= math.MaxInt32 && micros < 1<<53
}

// justify turns each 24 "hours" of an interval into a day, or each 30 "days" into a month. The
// unit "both" does both, and gives all three parts the same sign.
func justify(c *Call) (string, error) {
	v, err := sqltime.ParseInterval([]byte(c.Args[0]), true)
	months, days, nanos := int64(v.Months), int64(v.Days), v.Nanoseconds
	if c.Args[1] == "both" {
		months, days = 0, days+months*temporal.DaysPerMonth
	}
	if c.Args[1] != "days" {
		days, nanos = carryOver(days, nanos, temporal.NanosPerDay)
	}
	if c.Args[1] != "hours" {
		months, days = carryOver(months, days, temporal.DaysPerMonth)
	}
	if err != nil || max(months, -months, days, -days) > math.MaxInt32 {
		return "", errRange
	}
	return string(temporal.Interval{Months: int32(months), Days: int32(days), Nanoseconds: nanos}.Append(nil)), nil
}

// carryOver moves multiples of ratio from small to large, and gives both the same sign.
func carryOver(large, small, ratio int64) (_, _ int64) {
	large += small / ratio
	small %= ratio
	switch {
	case large > 0 && small < 0:
		return large - 1, small + ratio
	case large < 0 && small > 0:
		return large + 1, small - ratio
	}
	return large, small
}
