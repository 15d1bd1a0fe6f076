// SPDX-License-Identifier: Apache-2.0

package sqltime

import (
	"regexp"
	"time"

	"github.com/nervix-go/nervix/host/kernel/temporal"
)

const (
	errNotDate      SyntaxError = "the text is not a date such as 2026-03-01"
	errNotTime      SyntaxError = "the text is not a time of day such as 09:30:00"
	errNotTimestamp SyntaxError = "the text is not a date or time such as 2026-03-01 09:00:00"
	errNotZone      SyntaxError = "the text names an unknown time zone"
)

// infiniteYear stands for 'infinity'. It is out of range for all types, but can be compared.
const infiniteYear = 5_800_000

// keyword reads epoch, infinity or -infinity, or else consumes nothing.
func (s *scanner) keyword() (t time.Time, ok bool) {
	switch {
	case isDigit(s.peek()):
	case s.skipWord("epoch"):
		return join(0, 0), true
	case s.skipWord("infinity"), s.skipWord("inf"):
		return date(infiniteYear, 1, 1), true
	case s.skipWord("-infinity"), s.skipWord("-inf"):
		return date(-infiniteYear, 1, 1), true
	}
	return t, false
}

// date reads a year, a month and a day with two equal separators.
func (s *scanner) date() (t time.Time, ok bool) {
	s.span(isSpace)
	if t, ok := s.keyword(); ok {
		return t, s.atEnd()
	}
	negative := s.skip('-')
	year, digits := s.number(7)
	separator := s.peek()
	if digits == 0 || !s.skip('-') && !s.skip('/') && !s.skip(' ') && !s.skip('\\') {
		return t, false
	}
	month, _ := s.number(2)
	ok = s.skip(separator)
	day, _ := s.number(2)
	if negative {
		year = -year
	} else if year > 0 && s.skipWord(" (BC)") {
		year = 1 - year
	}
	t = date(year, month, day)
	return t, ok && month >= 1 && month <= 12 && (day >= 1 && day <= 28 || t.Day() == day)
}

// DependsOnDateOrder matches the start of a date whose first field could be a day, a month or a year, as
// in 03/01/26. The parsers of this package take it for a year of the first century.
var DependsOnDateOrder = regexp.MustCompile(`^\s*\d\d?[-/\\ ]\d`)

// timestampText is the content of a text such as `2026-03-01 09:00:00+01`.
type timestampText struct {
	day           time.Time
	clock, offset time.Duration
	zone          []byte
}

func scanTimestamp(s scanner) (t timestampText, ok bool) {
	t.day, ok = s.date()
	if !ok || len(s) == 0 {
		return t, ok
	}
	if !s.skip('T') && !isSpace(s.peek()) {
		return t, false
	}
	t.clock, ok = s.clock()
	switch {
	case !ok, len(s) == 0, s.skip('Z'):
	case s.skip(' '):
		t.zone = s.zoneName()
	default:
		t.offset, ok = s.offset()
	}
	return t, ok && s.atEnd()
}

// instant applies the offset or the zone.
func (t timestampText) instant() (time.Time, error) {
	wall := t.day.Add(t.clock)
	if len(t.zone) == 0 {
		return wall.Add(-t.offset), nil
	}
	zone, err := FindZone(t.zone)
	if err != nil {
		return wall, errNotZone
	}
	return zone.Instant(wall), nil
}

// ParseInstant reads a date with an optional time of day and an offset or zone, by default UTC.
func ParseInstant(text []byte) (time.Time, error) {
	t, ok := scanTimestamp(text)
	if !ok {
		return time.Time{}, errNotTimestamp
	}
	return t.instant()
}

// ParseLocal is like ParseInstant, but ignores the offset or zone.
func ParseLocal(text []byte) (time.Time, error) {
	t, ok := scanTimestamp(text)
	if !ok {
		return time.Time{}, errNotTimestamp
	}
	return t.day.Add(t.clock), nil
}

// ParseDate is like ParseLocal, but also ignores the time of day.
func ParseDate(text []byte) (time.Time, error) {
	s := scanner(text)
	day, ok := s.date()
	if ok && !s.atEnd() {
		_, ok = scanTimestamp(text)
	}
	if !ok {
		return time.Time{}, errNotDate
	}
	return day, nil
}

// ParseLeadingDate is like ParseDate, but takes a time of day in any spelling that starts with a digit.
func ParseLeadingDate(text []byte) (time.Time, error) {
	s := scanner(text)
	day, ok := s.date()
	separated := ok && (s.skip(' ') || s.skip('T') || s.skip('t'))
	if separated && len(s) > 0 && '0' <= s[0] && s[0] <= '9' {
		return day, nil
	}
	return ParseDate(text)
}

// ParseTime reads a time of day. It ignores a date before it, and an offset after it.
func ParseTime(text []byte) (temporal.Time, error) {
	s := scanner(text)
	clock, ok := s.clock()
	if ok && !s.atEnd() && !s.skip('Z') {
		_, ok = s.offset()
	}
	if ok && s.atEnd() {
		return temporal.Time(clock / time.Microsecond), nil
	}
	t, err := ParseLocal(text)
	if err != nil || t.Year() == infiniteYear || t.Year() == -infiniteYear {
		return 0, errNotTime
	}
	return ToTime(t), nil
}
