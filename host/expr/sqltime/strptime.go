// SPDX-License-Identifier: Apache-2.0

package sqltime

import (
	"cmp"
	"time"
)

const errMismatch SyntaxError = "the text does not match the format, or there is no such date"

// Strptime reads a text in the format of Strftime. What the format omits is taken from 1900-01-01 00:00 UTC.
func Strptime(text, format []byte) (time.Time, error) {
	p := formatParser{scanner: text, year: 1900, month: 1, day: 1, isoYear: -1, weekday: -1}
	p.span(isSpace)
	rest := p.scanner
	if t, ok := rest.keyword(); ok && rest.atEnd() {
		return t, nil
	}
	if !p.match(format) || !p.atEnd() {
		_, err := InspectFormat(format)
		return time.Time{}, cmp.Or[error](err, errMismatch)
	}
	day, ok := p.resolveDay()
	if !ok || p.meridiem != 0 && p.hour > 12 {
		return time.Time{}, errMismatch
	}
	if p.meridiem != 0 {
		p.hour = p.hour%12 + 12*(p.meridiem-1)
	}
	clock := time.Duration((p.hour*3600+p.minute*60+p.second)*1e9 + p.nanos)
	return timestampText{day, clock, p.utcOffset, p.zone}.instant()
}

// formatParser collects the fields of a text.
type formatParser struct {
	scanner
	// system is the directive that decides how the day is found: 'd' for a month and a day, 'j', 'U', 'W',
	// 'V' for ISO weeks, 'Y' for only a year so far, or 0.
	system                                   byte
	year, month, day, yearDay, week, weekday int
	isoYear, isoWeek, isoWeekday             int
	hour, minute, second, nanos              int
	// meridiem is 1 for AM, 2 for PM, or 0.
	meridiem  int
	utcOffset time.Duration
	zone      []byte
}

// match consumes the text for a format. A run of white space matches any other.
func (p *formatParser) match(format scanner) bool {
	ok := true
	for ok && len(format) > 0 {
		switch {
		case format.skip('%'):
			letter, _ := format.directive()
			ok = p.field(letter)
		case len(format.span(isSpace)) > 0:
			ok = len(p.span(isSpace)) > 0
		default:
			ok = p.skip(format[0])
			format = format[1:]
		}
	}
	return ok
}

// field consumes the text for a directive.
func (p *formatParser) field(letter byte) (ok bool) {
	limits := numericDirectives[letter]
	switch letter {
	case '%':
		return p.skip('%')
	case 'c', 'x', 'X', 'T':
		return p.match(compounds[letter])
	case 'a', 'A':
		return p.name(7, letter == 'a', func(n int) string { return time.Weekday(n - 1).String() }) > 0
	case 'b', 'h', 'B':
		p.month = p.name(12, letter != 'B', func(n int) string { return time.Month(n).String() })
		return p.month > 0
	case 'p':
		p.meridiem = p.name(2, false, func(n int) string { return [...]string{"AM", "PM"}[n-1] })
		return p.meridiem > 0
	case 'z':
		p.utcOffset, ok = p.offset()
		return ok
	case 'Z':
		p.span(isSpace)
		p.zone = p.zoneName()
		return len(p.zone) > 0
	case 'g', 'f', 'n':
		nanos, digits := p.fraction(limits.width)
		p.nanos = nanos
		return digits > 0
	}
	n, digits := p.number(limits.width)
	return digits > 0 && n >= limits.low && n <= limits.high && p.set(letter, n)
}

// name consumes one of count names, or its first three letters. It returns its number from 1, or 0.
func (p *formatParser) name(count int, short bool, nameOf func(int) string) int {
	for n := 1; n <= count; n++ {
		name := nameOf(n)
		if short {
			name = name[:3]
		}
		if p.skipWord(name) {
			return n
		}
	}
	return 0
}

// set stores a number. It reports false if the directive conflicts with an earlier one.
func (p *formatParser) set(letter byte, n int) bool {
	switch letter {
	case 'y':
		return p.set('Y', 1969+(n+31)%100)
	case 'Y':
		p.year = n
		if p.system == 0 || p.system == 'V' {
			p.system = 'Y'
		}
	case 'm':
		p.month, p.system = n, 'd'
	case 'd':
		p.day, p.system = n, 'd'
	case 'j':
		p.yearDay = n
		return p.choose(letter)
	case 'U', 'W':
		p.week = n
		return p.choose(letter)
	case 'w':
		p.weekday = n
	case 'G':
		repeated := p.isoYear >= 0
		p.isoYear, p.system = n, cmp.Or(p.system, 'V')
		return p.system == 'd' || p.system == 'Y' || p.system == 'V' && !repeated
	case 'V':
		repeated := p.isoWeek != 0
		p.isoWeek, p.system = n, cmp.Or(p.system, 'V')
		return p.system == 'd' || p.system == 'V' && !repeated
	case 'u':
		repeated := p.isoWeekday != 0
		p.isoWeekday = n
		return !repeated
	case 'H', 'I':
		p.hour = n
	case 'M':
		p.minute = n
	case 'S':
		p.second = n
	}
	return true
}

// choose selects a way to count days within a year. A month and a day take precedence.
func (p *formatParser) choose(system byte) bool {
	if p.system != 0 && p.system != 'Y' {
		return p.system == 'd'
	}
	p.system = system
	return true
}

func (p *formatParser) resolveDay() (day time.Time, ok bool) {
	switch p.system {
	case 'j':
		day = date(p.year, 1, p.yearDay)
		return day, day.Year() == p.year
	case 'V':
		if p.isoYear < 0 {
			p.isoYear = p.year
		}
		return isoYearStart(p.isoYear).AddDate(0, 0, 7*max(p.isoWeek-1, 0)+max(p.isoWeekday-1, 0)), true
	case 'U', 'W':
		// Week 0 is the one that contains the last day of the previous year.
		first := time.Sunday
		if p.system == 'W' {
			first = time.Monday
		}
		days := 7*p.week - daysSince(first, date(p.year, 1, 0))
		if p.weekday >= 0 {
			days += (p.weekday + 7 - int(first)) % 7
		}
		return date(p.year, 1, days), true
	}
	day = date(p.year, p.month, p.day)
	return day, day.Day() == p.day
}
