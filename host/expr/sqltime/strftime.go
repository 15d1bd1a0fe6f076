// SPDX-License-Identifier: Apache-2.0

package sqltime

import (
	"bytes"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/temporal"
)

// MaxExpansion bounds the bytes that Strftime and ToChar write for each byte of their format.
const MaxExpansion = 10

var errDirective = errors.New("the format has an unknown % directive")

// compounds has the directives that stand for several others.
var compounds = [256][]byte{
	'c': []byte("%Y-%m-%d %H:%M:%S"), 'x': []byte("%Y-%m-%d"), 'X': []byte("%H:%M:%S"), 'T': []byte("%H:%M:%S"),
}

// numericDirectives has the width and the range of each directive that stands for a number.
var numericDirectives = [256]struct{ width, low, high int }{
	'Y': {4, 0, 9999}, 'y': {2, 0, 99}, 'm': {2, 1, 12}, 'd': {2, 1, 31}, 'j': {3, 1, 366},
	'G': {4, 0, 9999}, 'V': {2, 1, 53}, 'u': {1, 1, 7}, 'U': {2, 0, 53}, 'W': {2, 0, 53}, 'w': {1, 0, 6},
	'H': {2, 0, 23}, 'I': {2, 1, 12}, 'M': {2, 0, 59}, 'S': {2, 0, 59},
	'g': {3, 0, 1e9}, 'f': {6, 0, 1e9}, 'n': {9, 0, 1e9},
}

// directive reads what follows a percent sign. The letter is 0 if it is unknown.
func (s *scanner) directive() (letter byte, padded bool) {
	padded = !s.skip('-')
	known := "dmyHIMSj"
	if padded {
		known = "YmdHMSyjGVuUWwIgfnaAbhBpzZcxXT%"
	}
	letter = s.peek()
	s.skip(letter)
	if strings.IndexByte(known, letter) < 0 {
		return 0, padded
	}
	return letter, padded
}

// InspectFormat reports whether a format has an offset or a zone, and fails if it is not valid.
func InspectFormat(format []byte) (zoned bool, err error) {
	for {
		_, rest, found := bytes.Cut(format, []byte("%"))
		if !found {
			return zoned, nil
		}
		s := scanner(rest)
		letter, _ := s.directive()
		if letter == 0 {
			return false, errDirective
		}
		zoned = zoned || letter == 'z' || letter == 'Z'
		format = s
	}
}

// AppendTimestamp appends t in the form 2026-03-01 09:00:00.25.
func AppendTimestamp(dst []byte, t time.Time) []byte {
	days, nanos := split(t)
	return temporal.AppendClock(append(temporal.Date(days).Append(dst), ' '), uint64(nanos))
}

// Strftime appends t in a format. zone is the text of %Z.
func Strftime(dst []byte, t time.Time, format, zone []byte) ([]byte, error) {
	for s := scanner(format); len(s) > 0; {
		if !s.skip('%') {
			dst = append(dst, s[0])
			s = s[1:]
			continue
		}
		switch letter, padded := s.directive(); letter {
		case 0:
			return dst, errDirective
		case '%':
			dst = append(dst, '%')
		case 'a':
			dst = append(dst, t.Weekday().String()[:3]...)
		case 'A':
			dst = append(dst, t.Weekday().String()...)
		case 'b', 'h':
			dst = append(dst, t.Month().String()[:3]...)
		case 'B':
			dst = append(dst, t.Month().String()...)
		case 'p':
			dst = append(dst, "AP"[t.Hour()/12], 'M')
		case 'z':
			dst = append(dst, "+00"...)
		case 'Z':
			dst = append(dst, zone...)
		case 'c', 'x', 'X', 'T':
			dst, _ = Strftime(dst, t, compounds[letter], nil)
		default:
			dst = appendNumber(dst, numberFor(letter, t), numericDirectives[letter].width, padded)
		}
	}
	return dst, nil
}

// numberFor returns the value of one of numericDirectives.
func numberFor(letter byte, t time.Time) int {
	switch letter {
	case 'Y':
		return t.Year()
	case 'y':
		return t.Year() % 100
	case 'm':
		return int(t.Month())
	case 'd':
		return t.Day()
	case 'j':
		return t.YearDay()
	case 'G':
		return ISOYear.ofDate(t)
	case 'V':
		return Week.ofDate(t)
	case 'u':
		return ISODayOfWeek.ofDate(t)
	case 'U':
		return (t.YearDay() + 6 - daysSince(time.Sunday, t)) / 7
	case 'W':
		return (t.YearDay() + 6 - daysSince(time.Monday, t)) / 7
	case 'w':
		return int(t.Weekday())
	case 'H':
		return t.Hour()
	case 'I':
		return (t.Hour()+11)%12 + 1
	case 'M':
		return t.Minute()
	case 'S':
		return t.Second()
	case 'g':
		return t.Nanosecond() / 1e6
	case 'f':
		return t.Nanosecond() / 1e3
	}
	return t.Nanosecond()
}

// appendNumber appends n, which is not negative, with leading zeros up to a width if padded is set.
func appendNumber(dst []byte, n, width int, padded bool) []byte {
	for limit := 10; padded && width > 1; width-- {
		if n < limit {
			dst = append(dst, '0')
		}
		limit *= 10
	}
	return strconv.AppendInt(dst, int64(n), 10)
}
