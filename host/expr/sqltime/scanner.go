// SPDX-License-Identifier: Apache-2.0

package sqltime

import (
	"bytes"
	"time"
)

// A SyntaxError says that a text does not have the expected form. TRY_CAST turns it into null.
type SyntaxError string

// Error implements error.
func (e SyntaxError) Error() string { return string(e) }

// scanner is the unread rest of a text. Methods that report a mismatch may have consumed some of it.
type scanner []byte

func isDigit(c byte) bool  { return c-'0' <= 9 }
func isLetter(c byte) bool { return c|0x20-'a' < 26 }
func isSpace(c byte) bool  { return c == ' ' || c >= '\t' && c <= '\r' }

// peek returns the next byte, or 0 at the end.
func (s *scanner) peek() byte {
	if len(*s) == 0 {
		return 0
	}
	return (*s)[0]
}

// skip consumes c if it is next.
func (s *scanner) skip(c byte) bool {
	found := len(*s) > 0 && (*s)[0] == c
	if found {
		*s = (*s)[1:]
	}
	return found
}

// skipWord consumes a word in any case if it is next.
func (s *scanner) skipWord(word string) bool {
	found := len(*s) >= len(word) && bytes.EqualFold((*s)[:len(word)], []byte(word))
	if found {
		*s = (*s)[len(word):]
	}
	return found
}

// span consumes and returns the bytes that match.
func (s *scanner) span(match func(byte) bool) []byte {
	text, n := *s, 0
	for n < len(text) && match(text[n]) {
		n++
	}
	*s = text[n:]
	return text[:n]
}

// atEnd consumes white space, and reports whether nothing follows.
func (s *scanner) atEnd() bool {
	s.span(isSpace)
	return len(*s) == 0
}

// number reads up to limit digits, and returns their value and count.
func (s *scanner) number(limit int) (value, digits int) {
	text := *s
	for ; digits < min(limit, len(text)) && isDigit(text[digits]); digits++ {
		value = 10*value + int(text[digits]-'0')
	}
	*s = text[digits:]
	return value, digits
}

// fraction is number for the decimals of a second, and returns nanoseconds.
func (s *scanner) fraction(limit int) (nanos, digits int) {
	nanos, digits = s.number(limit)
	for range 9 - digits {
		nanos *= 10
	}
	return nanos, digits
}

// minutesAndSeconds reads what follows the hours and their colon. The text may end after any colon.
func (s *scanner) minutesAndSeconds() (d time.Duration, ok bool) {
	for _, unit := range [...]time.Duration{time.Minute, time.Second} {
		n, digits := s.number(2)
		if digits == 0 || n >= 60 {
			return d, digits == 0 && len(*s) == 0
		}
		d += time.Duration(n) * unit
		if unit == time.Minute && !s.skip(':') {
			return d, true
		}
	}
	if s.skip('.') {
		nanos, _ := s.fraction(9)
		s.span(isDigit)
		d += time.Duration(nanos)
	}
	return d, true
}

// clock reads a time of day up to 24:00.
func (s *scanner) clock() (d time.Duration, ok bool) {
	s.span(isSpace)
	hours, digits := s.number(9)
	if digits == 0 || hours > 24 || !s.skip(':') {
		return 0, false
	}
	d, ok = s.minutesAndSeconds()
	d += time.Duration(hours) * time.Hour
	return d, ok && d < 24*time.Hour+time.Microsecond
}

// offset reads an offset from UTC: +01, +0130, +01:30 or +01:30:15.
func (s *scanner) offset() (d time.Duration, ok bool) {
	negative := s.skip('-')
	if !negative && !s.skip('+') {
		return 0, false
	}
	hours, digits := s.number(2)
	colon := s.skip(':')
	minutes, minuteDigits := s.number(2)
	ok = digits == 2 && (minuteDigits == 2 || minuteDigits == 0 && !colon)
	d = time.Duration(60*hours+minutes) * time.Minute
	if colon && minuteDigits == 2 && s.skip(':') {
		seconds, digits := s.number(2)
		d += time.Duration(seconds) * time.Second
		ok = ok && digits == 2
	}
	if negative {
		d = -d
	}
	return d, ok
}

// zoneName reads what could be the name of a time zone.
func (s *scanner) zoneName() []byte {
	return s.span(func(c byte) bool {
		return isLetter(c) || isDigit(c) || c == '_' || c == '/' || c == '+' || c == '-' || c == ':'
	})
}
