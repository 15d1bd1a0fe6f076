// SPDX-License-Identifier: Apache-2.0

// Package timeformat reads and writes DATETIME fields as text, in the forms of a codec's ENCODE
// clause: RFC 3339, a Unix time, or a strftime format in a time zone.
package timeformat

import (
	"bytes"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"time"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/expr/calendar"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// Format is one text form of times. It is immutable.
type Format struct {
	unit    uint64           // nanoseconds per tick of a Unix time, or 0
	pattern *calendar.Format // nil unless the form is FORMAT
	zone    calendar.Zone
	source  binding.Time
}

// Compile returns the form that an entry of ENCODE describes. A FORMAT must identify one instant.
func Compile(t binding.Time) (*Format, error) {
	f := &Format{unit: uint64(t.Epoch), zone: calendar.UTC, source: t}
	if t.Format == "" {
		return f, nil
	}
	var err error
	if f.pattern, err = calendar.Compile(t.Format); err == nil {
		err = f.pattern.CheckReadable()
	}
	if err == nil && t.Zone != "" {
		f.zone, err = calendar.LoadZone(t.Zone)
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}

const outOfRange = "is a time outside 1677-09-21 .. 2262-04-11"

// Parse returns the nanoseconds since 1970 that text stands for. Otherwise problem continues the
// sentence "field x ...", without quoting the text.
func (f *Format) Parse(text []byte) (ns int64, reason codec.Reason, problem string) {
	switch {
	case f.pattern != nil:
		return f.parsePattern(text)
	case f.unit != 0:
		return f.parseEpoch(text)
	}
	switch ns, flaw := vtime.Parse(text); flaw {
	case vtime.Sound:
		return ns, 0, ""
	case vtime.TooFar:
		return 0, codec.Range, outOfRange
	case vtime.TooFine:
		return 0, codec.Range, "is a time finer than a nanosecond"
	case vtime.Malformed:
		return 0, codec.Type, "is not an RFC 3339 time with an offset; for other date formats write ENCODE " +
			string(f.source.Field) + " AS FORMAT '" + suggest(text) + "' in the codec"
	}
	return 0, codec.Type, "is a date, time or offset that does not exist"
}

// suggest returns a format for text. It names both orders of day and month if either fits.
func suggest(text []byte) string {
	formats := Guess(text)
	if len(formats) == 0 {
		return "..."
	}
	if other := SwapDayMonth(formats[0]); slices.Contains(formats, other) && other != formats[0] {
		return formats[0] + "' or '" + other
	}
	return formats[0]
}

func (f *Format) parsePattern(text []byte) (int64, codec.Reason, string) {
	ns, err := f.pattern.Parse(text, f.zone, calendar.Reject)
	switch {
	case err == nil:
		return ns, 0, ""
	case errors.Is(err, calendar.ErrRange):
		return 0, codec.Range, outOfRange
	case errors.Is(err, calendar.ErrSkipped), errors.Is(err, calendar.ErrRepeated):
		return 0, codec.Range, "is a local time that a clock change skips or repeats in " + f.source.Zone +
			"; to choose an instant, decode a STRING and call parse_datetime with 'earlier' or 'later'"
	}
	return 0, codec.Type, fmt.Sprintf("does not match FORMAT '%s' (%v)", f.source.Format, err)
}

// parseEpoch is exact: the number does not pass through a float.
func (f *Format) parseEpoch(text []byte) (int64, codec.Reason, string) {
	text, negative := bytes.CutPrefix(text, []byte{'-'})
	whole, fraction, _ := bytes.Cut(text, []byte{'.'})
	ticks, err := strconv.ParseUint(string(whole), 10, 64)
	if errors.Is(err, strconv.ErrSyntax) || len(bytes.Trim(fraction, "0123456789")) > 0 {
		return 0, codec.Type, "is not a Unix time"
	}
	high, ns := bits.Mul64(ticks, f.unit)
	overflow, step := high != 0 || ns > 1<<63, f.unit
	for _, c := range fraction {
		if step /= 10; step == 0 && c != '0' {
			return 0, codec.Range, "is a time finer than a nanosecond"
		}
		ns += step * uint64(c-'0')
	}
	if overflow || ns > 1<<63 || ns == 1<<63 && !negative {
		return 0, codec.Range, outOfRange + " (is the unit of EPOCH right?)"
	}
	if negative {
		ns = -ns
	}
	return int64(ns), 0, ""
}

// Append appends a time. A Unix time has as many decimals as it needs to be exact. RFC 3339 is
// written with +00:00 and 0, 3, 6 or 9 decimals, as the JSON codec does.
func (f *Format) Append(dst []byte, ns int64) []byte {
	switch {
	case f.pattern != nil:
		return f.pattern.Append(dst, ns, f.zone)
	case f.unit == 0:
		return appendRFC3339(dst, ns)
	}
	size := uint64(ns)
	if ns < 0 {
		dst, size = append(dst, '-'), -size
	}
	dst = strconv.AppendUint(dst, size/f.unit, 10)
	if fraction := size % f.unit; fraction != 0 {
		point := len(dst) // adding the unit pads with zeros after a leading 1, which becomes the point
		dst = bytes.TrimRight(strconv.AppendUint(dst, f.unit+fraction, 10), "0")
		dst[point] = '.'
	}
	return dst
}

func appendRFC3339(dst []byte, ns int64) []byte {
	t := time.Unix(0, ns).UTC()
	year, month, day := t.Date()
	hour, minute, second := t.Clock()
	dst = append(dst, "0000-00-00T00:00:00"...)
	b := (*[19]byte)(dst[len(dst)-19:])
	two := func(at int, v int) { b[at], b[at+1] = byte('0'+uint32(v)/10), byte('0'+uint32(v)%10) }
	two(0, year/100)
	two(2, year%100)
	two(5, int(month))
	two(8, day)
	two(11, hour)
	two(14, minute)
	two(17, second)
	if fraction := uint32(t.Nanosecond()); fraction != 0 {
		dst = append(dst, '.')
		for _, group := range [...]uint32{fraction / 1e6, fraction / 1e3 % 1e3, fraction % 1e3} {
			dst = append(dst, byte('0'+group/100), byte('0'+group/10%10), byte('0'+group%10))
			if fraction = fraction % 1e6 * 1e3; fraction == 0 {
				break
			}
		}
	}
	return append(dst, "+00:00"...)
}
