// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/temporal"
)

const (
	timestampLayout = "2006-01-02 15:04:05.999999"
	// maxTimeBytes bounds the text of a date or time.
	maxTimeBytes = 128
	// unixJulianDay is the Julian day of 1970-01-01.
	unixJulianDay = 2440588
)

var (
	errTimestamp = unparsable("the text is not a date or time such as 2026-03-01 09:30:00+01")
	errTime      = unparsable("the text is not a time of day such as 09:30:00")
)

// The tokens of a date or time in lower case.
var (
	clockToken        = regexp.MustCompile(`^t?(\d\d?):(\d\d?)(?::(\d\d?)(\.\d{1,12})?)?`)
	compactClockToken = regexp.MustCompile(`^t?(\d\d)(\d\d)(?:(\d\d)(\.\d{1,12})?)?`)
	dateToken         = regexp.MustCompile(`^(\d{1,6}|[a-z]+)([-/.])(\d\d?|[a-z]+)([-/.])(\d{1,4})`)
	compactDateToken  = regexp.MustCompile(`^(\d{4}|\d\d)(\d\d)(\d\d)`)
	yearDayToken      = regexp.MustCompile(`^(\d{4})\.(\d{3})`)
	julianToken       = regexp.MustCompile(`^j ?(\d{7})`)
	offsetToken       = regexp.MustCompile(`^([+-])(\d\d?)(?::([0-5]\d)(?::([0-5]\d))?|([0-5]\d))?\b`)
	numberToken       = regexp.MustCompile(`^\d{1,4}\b`)
	wordToken         = regexp.MustCompile(`^[a-z][a-z\d_/+:-]*`)
)

// digitsValue returns the value of a few digits that a pattern has matched, or 0 without any.
func digitsValue(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}

// A timeScanner collects the fields of a date or time, which can come in almost any order.
type timeScanner struct {
	rest string
	// groups belongs to the last token.
	groups []string
	// clockOnly means that digits stand for a time of day even without a date before them.
	clockOnly bool

	// date has up to three numbers or names of months, as they were written.
	date []string
	// clock has the hour, minute, second and fraction, or is nil.
	clock    []string
	meridiem string
	// bc is set if the year is before Christ.
	bc bool
	// zone and offset are added. hasZone is set once the text has named either.
	zone    string
	offset  time.Duration
	hasZone bool
	// abbreviation replaces zone if it is one of the changedAbbreviations.
	abbreviation string
}

// accept consumes a token, unless a digit or punctuation continues it.
func (s *timeScanner) accept(token *regexp.Regexp) bool {
	s.groups = token.FindStringSubmatch(s.rest)
	if s.groups == nil {
		return false
	}
	rest := s.rest[len(s.groups[0]):]
	isClock := token == clockToken || token == compactClockToken
	if strings.IndexAny(rest, "0123456789.:/") == 0 || strings.HasPrefix(rest, "-") && !isClock {
		return false
	}
	s.rest = strings.TrimLeft(rest, whitespace+",")
	return true
}

// scan reads all tokens, and reports whether they are valid.
func (s *timeScanner) scan(text string) bool {
	s.rest = strings.ToLower(text)
	for s.rest != "" && len(text) <= maxTimeBytes {
		hasDate := len(s.date) == 3
		switch {
		case len(s.rest) == len(text) && s.scanDate():
		case s.clock == nil && (s.accept(clockToken) || (hasDate || s.clockOnly) && s.accept(compactClockToken)):
			s.clock = s.groups[1:]
		case !s.hasZone && (hasDate || s.clock != nil) && s.accept(offsetToken):
			s.setOffset()
		case !s.clockOnly && s.accept(numberToken):
			s.date = append(s.date, s.groups[0])
		case !s.accept(wordToken) || !s.addWord(s.groups[0]):
			return false
		}
	}
	return s.rest == "" && s.offset.Abs() < 16*time.Hour
}

// scanDate reads a token that is a whole date.
func (s *timeScanner) scanDate() bool {
	switch {
	case s.accept(dateToken):
		s.date = []string{s.groups[1], s.groups[3], s.groups[5]}
		if s.groups[2] != s.groups[4] { // the separators differ
			s.date[0] = ""
		}
	case s.clockOnly:
	case s.accept(compactDateToken):
		s.date = []string{s.groups[2], s.groups[3], s.groups[1]}
	case s.accept(julianToken):
		day := time.Date(1970, 1, 1+digitsValue(s.groups[1])-unixJulianDay, 0, 0, 0, 0, time.UTC)
		s.date = strings.Fields(day.Format("2006 1 2"))
	case s.accept(yearDayToken):
		day, _ := time.Parse("2006.002", s.groups[0])
		s.date = strings.Fields(day.Format("2006 1 2"))
		if day.IsZero() {
			s.date[0] = ""
		}
	}
	return s.date != nil
}

func (s *timeScanner) setOffset() {
	sign, hours, minutes, seconds := s.groups[1], s.groups[2], s.groups[3]+s.groups[5], s.groups[4]
	s.offset = time.Duration(digitsValue(sign+hours)*3600+digitsValue(sign+minutes)*60+digitsValue(sign+seconds)) * time.Second
	s.zone, s.hasZone = "", true
}

func (s *timeScanner) addWord(word string) (valid bool) {
	switch {
	case word == "am", word == "pm":
		s.meridiem += word
	case word == "bc" && !s.bc:
		s.bc = true
		return !s.clockOnly
	case nameIndex(monthNames, word) >= 0 && !s.clockOnly:
		s.date = append(s.date, word)
	case nameIndex(dayNames, word) >= 0, word == "ad", word == "at", word == "on":
		return !s.clockOnly && !s.bc
	case s.hasZone, s.date == nil && strings.Contains(word, "/"): // the offset of a place depends on the date
		return false
	case IsChangedAbbreviation(word):
		s.abbreviation, s.hasZone = word, true
		return !s.clockOnly
	default:
		zone, err := FindZone(word)
		s.zone, s.hasZone = zone, true
		return err == nil
	}
	return true
}

var (
	monthNames = strings.Fields("January February March April May June July August September October November December")
	dayNames   = strings.Fields("Sunday Monday Tuesday Wednesday Thursday Friday Saturday")
)

// nameIndex returns the position of a word or its first three letters among some names, or -1.
func nameIndex(names []string, word string) int {
	return slices.IndexFunc(names, func(name string) bool {
		return strings.EqualFold(name, word) || strings.EqualFold(name[:3], word)
	})
}

// day returns the date. Its order is month, day and year, unless a long year or a named month shows another.
func (s *timeScanner) day() (_ time.Time, valid bool) {
	if len(s.date) != 3 {
		return time.Time{}, false
	}
	month, day, year := s.date[0], s.date[1], s.date[2]
	switch {
	case len(month) > 2 && nameIndex(monthNames, month) < 0:
		year, month, day = month, day, year
	case nameIndex(monthNames, day) >= 0:
		month, day = day, month
	}
	fullYear := digitsValue(year)
	switch {
	case fullYear == 0 && (s.bc || len(year) > 2 || leadingDigits(year) == ""):
		return time.Time{}, false
	case s.bc:
		fullYear = 1 - fullYear
	case len(year) <= 2:
		fullYear = nearestYear(fullYear)
	}
	date, valid := calendarDate(fullYear, cmp.Or(nameIndex(monthNames, month)+1, digitsValue(month)), digitsValue(day))
	return date, valid && len(day) <= 2 && (len(month) <= 2 || nameIndex(monthNames, month) >= 0)
}

// nearestYear completes up to three digits to the year that is nearest to 2020.
func nearestYear(digits int) int {
	if digits < 100 {
		return 1970 + (digits+30)%100
	}
	return 1520 + (digits+480)%1000
}

// calendarDate returns a day of any year, in which the year 0 is 1 BC.
func calendarDate(year, month, day int) (_ time.Time, valid bool) {
	t := time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	return t, t.Year() == year && int(t.Month()) == month && t.Day() == day
}

// makeDate is calendarDate for the years 1 to 9999.
func makeDate(year, month, day int) (_ time.Time, valid bool) {
	t, valid := calendarDate(year, month, day)
	return t, valid && year > 0 && year < 10000
}

// timeOfDay returns the clock, rounded to microseconds.
func (s *timeScanner) timeOfDay() (_ time.Duration, valid bool) {
	if s.clock == nil {
		return 0, s.meridiem == ""
	}
	hour, minute, second := digitsValue(s.clock[0]), digitsValue(s.clock[1]), digitsValue(s.clock[2])
	switch {
	case s.meridiem == "am" && hour <= 12:
		hour %= 12
	case s.meridiem == "pm" && hour <= 12:
		hour = hour%12 + 12
	case s.meridiem != "":
		return 0, false
	}
	fraction, _ := strconv.ParseFloat("0"+s.clock[3], 64)
	clock := time.Duration(hour*3600+minute*60+second) * time.Second
	clock += time.Duration(math.RoundToEven(fraction*1e6)) * time.Microsecond
	return clock, minute < 60 && float64(second)+fraction <= 60 && clock <= 24*time.Hour
}

func normalizeTime(text string) (string, error) {
	s := timeScanner{clockOnly: true}
	scanned := s.scan(text)
	clock, validClock := s.timeOfDay()
	_, validDay := s.day()
	hasBadDate := s.date != nil && (!validDay || !dateBeforeClock.MatchString(text))
	if !scanned || s.clock == nil || !validClock || clock == 24*time.Hour || hasBadDate {
		return "", errTime
	}
	return string(temporal.Time(clock.Microseconds()).Append(nil)), nil
}

// dateBeforeClock matches the form of a timestamp that PostgreSQL also takes for a time.
var dateBeforeClock = regexp.MustCompile(`^\d[-/\d]+ +\d+:`)

// normalizeTimestamp is Normalize for a date, timestamp or timestamptz, which share one syntax.
func normalizeTimestamp(text, typeName, zone string) (string, error) {
	if infinity, ok := sqltime.ParseInfinity([]byte(text)); ok && typeName != "date" {
		return string(infinity.Append(nil)), nil
	}
	if strings.EqualFold(text, "epoch") {
		text = "1970-01-01 UTC"
	}
	s := timeScanner{zone: zone}
	scanned := s.scan(text)
	day, validDay := s.day()
	clock, validClock := s.timeOfDay()

	// Each type ignores the parts that it lacks.
	switch {
	case !scanned || !validDay || !validClock:
		return "", errTimestamp
	case typeName == "date":
		return day.Format(time.DateOnly), nil
	case typeName == "timestamp":
		return day.Add(clock).Format(timestampLayout), nil
	case s.abbreviation != "":
		offset, err := abbreviationOffset(s.abbreviation, day.Add(clock), true)
		if err != nil {
			return "", err
		}
		s.zone = offset
	}
	return LoadZone(s.zone).Instant(day.Add(clock - s.offset)).UTC().Format(timestampLayout), nil
}
