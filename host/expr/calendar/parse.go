// SPDX-License-Identifier: Apache-2.0

package calendar

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// MismatchError means that a string is not a time in the given format. It never quotes the string.
type MismatchError struct {
	At     int // byte offset, from 0
	Reason string
}

func (e *MismatchError) Error() string { return e.Reason + " at byte " + strconv.Itoa(e.At) }

// HasOffset reports whether the strings of this format fix their own offset from UTC.
func (f *Format) HasOffset() bool { return f.has[partOffset] || f.has[partUnix] }

// CheckReadable returns an error unless the format identifies one instant, as Parse requires.
func (f *Format) CheckReadable() error {
	for _, d := range f.directives {
		if d.notation >= zoneAbbreviation {
			return fmt.Errorf("%s can be written but not parsed; use %%z or a zone argument", d.text)
		}
		if f.has[partUnix] && d.notation != literal && d.part != partUnix && d.part != partNanosecond {
			return fmt.Errorf("%%s cannot be combined with %s", d.text)
		}
	}
	has := &f.has
	hour := has[partHour] || has[partHour12]
	switch {
	case has[partUnix]:
	case !f.hasMonthDate() && !f.hasOrdinalDate() && !f.hasWeekDate():
		return errors.New("the format has no complete date: it needs %Y with month and day, %Y with %j, " +
			"%G with %V and a weekday, or %s")
	case has[partHour12] != has[partPM]:
		return errors.New("%I and %p must be used together")
	case has[partMinute] && !hour, has[partSecond] && !has[partMinute], has[partNanosecond] && !has[partSecond]:
		return errors.New("the format has an incomplete time: a fraction needs %S, %S needs %M, and %M needs an hour")
	}
	return nil
}

func (f *Format) hasMonthDate() bool   { return f.has[partYear] && f.has[partMonth] && f.has[partDay] }
func (f *Format) hasOrdinalDate() bool { return f.has[partYear] && f.has[partDayOfYear] }

func (f *Format) hasWeekDate() bool {
	return f.has[partISOYear] && f.has[partISOWeek] && (f.has[partDayOfWeek] || f.has[partISODayOfWeek])
}

// fields are the parts read from a string, with their byte offsets.
type fields struct {
	value [partCount]int64
	at    [partCount]int
	seen  [partCount]bool
}

// Parse reads all of s. The zone and choice apply unless the format HasOffset. The error is a
// *MismatchError, ErrSkipped, ErrRepeated or ErrRange.
func (f *Format) Parse(s []byte, z Zone, choice Disambiguation) (int64, error) {
	var got fields
	if err := f.scan(s, &got); err != nil {
		return 0, err
	}
	if f.has[partUnix] {
		return instant(time.Unix(got.value[partUnix], got.value[partNanosecond]))
	}
	// time.Date turns February 30 into a day of March, and a format may have redundant parts.
	// Comparing the parts with the result finds both kinds of error.
	wall := f.wall(&got.value)
	for _, p := range checkedParts {
		if f.has[p] && int64(p.ofWall(wall)) != got.value[p] {
			return 0, &MismatchError{got.at[p], "the date does not exist, or a field such as the weekday contradicts it,"}
		}
	}
	if f.has[partOffset] {
		return instant(shift(wall, -got.value[partOffset]))
	}
	t, err := z.resolve(wall, choice)
	if err != nil {
		return 0, err
	}
	return instant(t)
}

var checkedParts = []Part{
	partDay, partDayOfYear, partISOWeek, partMonth, partYear, partISOYear, partDayOfWeek, partISODayOfWeek, partHour,
}

func (f *Format) scan(s []byte, got *fields) error {
	at := 0
	for i := range f.directives {
		d := &f.directives[i]
		text := s[at:]
		if d.notation == unixSeconds && i+1 < len(f.directives) && f.directives[i+1].notation == fraction {
			// In "%s%3f", the last digits belong to the fraction.
			end := len(text) - len(bytes.TrimLeft(text[skip(text, '-'):], "0123456789"))
			text = text[:max(0, end-f.directives[i+1].width)]
		}
		value, size, ok := d.read(text)
		switch {
		case !ok:
			return &MismatchError{at, "expected " + d.expectation()}
		case d.notation == literal:
		case got.seen[d.part] && got.value[d.part] != value:
			return &MismatchError{at, d.text + " contradicts an earlier field"}
		default:
			got.value[d.part], got.at[d.part], got.seen[d.part] = value, at, true
		}
		at += size
	}
	if at < len(s) {
		return &MismatchError{at, "unexpected text after the time"}
	}
	return nil
}

func (f *Format) wall(v *[partCount]int64) time.Time {
	var day time.Time
	switch {
	case f.hasMonthDate():
		day = date(int(v[partYear]), int(v[partMonth]), int(v[partDay]))
	case f.hasOrdinalDate():
		day = date(int(v[partYear]), 1, int(v[partDayOfYear]))
	default:
		weekday := v[partISODayOfWeek]
		if f.has[partDayOfWeek] {
			weekday = (v[partDayOfWeek]+6)%7 + 1
		}
		day = date(int(v[partISOYear]), 1, 4) // always in week 1
		day = day.AddDate(0, 0, int(7*(v[partISOWeek]-1)+weekday)-partISODayOfWeek.ofWall(day))
	}
	hour := v[partHour]
	if f.has[partHour12] {
		hour = v[partHour12]%12 + 12*v[partPM]
	}
	return time.Unix(day.Unix()+3600*hour+60*v[partMinute]+v[partSecond], v[partNanosecond]).UTC()
}

// read returns the value at the start of s and its size in bytes.
func (d *directive) read(s []byte) (value int64, size int, ok bool) {
	switch d.notation {
	case literal:
		return 0, len(d.text), len(s) >= len(d.text) && string(s[:len(d.text)]) == d.text
	case named:
		i := slices.IndexFunc(d.names, func(name string) bool {
			return len(s) >= len(name) && bytes.EqualFold(s[:len(name)], []byte(name))
		})
		return d.low + int64(i), len(d.names[max(i, 0)]), i >= 0
	case shortYear:
		value, size = digits(s, d.width)
		return 1969 + (value+100-69)%100, size, size == d.width
	case fraction, anyFraction:
		value, size = digits(s, d.width)
		return value * tens[9-size], size, size == d.width || size > 0 && d.notation == anyFraction
	case dottedFraction:
		if skip(s, '.') == 1 {
			if value, size = digits(s[1:], 9); size > 0 {
				return value * tens[9-size], size + 1, true
			}
		}
		return 0, 0, true
	case utcOffset:
		return d.readOffset(s)
	case unixSeconds:
		minus := skip(s, '-')
		value, size = digits(s[minus:], 18)
		return value * int64(1-2*minus), minus + size, size > 0
	}
	space := 0
	if d.notation == spacePadded {
		space = skip(s, ' ')
	}
	value, size = digits(s[space:], d.width-space)
	complete := size == d.width || size > 0 && d.notation != zeroPadded
	return value, space + size, complete && d.low <= value && value <= d.high
}

func (d *directive) readOffset(s []byte) (seconds int64, size int, ok bool) {
	minus := skip(s, '-')
	if size = minus + skip(s, '+'); size == 0 {
		return 0, 1, skip(s, 'Z')+skip(s, 'z') == 1
	}
	units, colons := d.offsetLayout()
	for i, unit := range units {
		if i > 0 && colons {
			if skip(s[size:], ':') == 0 {
				return 0, 0, false
			}
			size++
		}
		value, n := digits(s[size:], 2)
		if n != 2 || value > 59 {
			return 0, 0, false
		}
		seconds, size = seconds+value*unit, size+n
	}
	return seconds * int64(1-2*minus), size, seconds < secondsPerDay
}

// expectation describes what read accepts.
func (d *directive) expectation() string {
	switch d.notation {
	case literal:
		return strconv.Quote(d.text)
	case zeroPadded:
		return fmt.Sprintf("%s (%0*d to %d)", d.text, d.width, d.low, d.high)
	case spacePadded, unpadded:
		return fmt.Sprintf("%s (%d to %d)", d.text, d.low, d.high)
	case named:
		return d.text + " (such as " + strings.Join(d.names[:2], " or ") + ")"
	case utcOffset:
		return d.text + " (such as " + string(d.appendOffset(nil, 3600)) + ")"
	}
	return "the digits of " + d.text
}

// skip returns 1 if s begins with c, and 0 otherwise.
func skip(s []byte, c byte) int {
	if len(s) > 0 && s[0] == c {
		return 1
	}
	return 0
}

// digits reads up to most leading digits.
func digits(s []byte, most int) (value int64, n int) {
	for ; n < min(most, len(s)) && s[n]-'0' <= 9; n++ {
		value = 10*value + int64(s[n]-'0')
	}
	return value, n
}
