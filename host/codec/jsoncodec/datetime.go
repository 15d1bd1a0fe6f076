// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// maxTimeText is the longest time whose escapes are resolved; RFC 3339 needs 35 bytes at nanosecond precision.
const maxTimeText = 256

// datetime reads a time in RFC 3339 or the field's FORMAT as nanoseconds from 1970-01-01 UTC.
func (d *decoder) datetime(f *field, index, i int) (ns int64, next int) {
	if d.buf[i] != '"' {
		return 0, d.failType(i, index)
	}
	quote, escaped := d.text(i + 1)
	if quote < 0 {
		return 0, -1
	}
	raw := d.buf[i+1 : quote]
	if escaped {
		raw = d.unescaped(raw)
	}
	if f.format != nil {
		ns, reason, problem := f.format.Parse(raw)
		if problem != "" {
			return 0, d.failNamed(reason, i, index, problem)
		}
		return ns, quote + 1
	}
	if parse := d.options.LenientTime; parse != nil {
		ns, ok := parse(raw)
		if !ok {
			return 0, d.failNamed(codec.Type, i, index, codec.NotATime)
		}
		return ns, quote + 1
	}
	ns, flaw := vtime.Parse(raw)
	switch flaw {
	case vtime.Sound:
		return ns, quote + 1
	case vtime.TooFar:
		return 0, d.failNamed(codec.Range, i, index, "is a time outside 1677-09-21 .. 2262-04-11")
	case vtime.TooFine:
		return 0, d.failNamed(codec.Range, i, index, "is a time finer than a nanosecond")
	default:
		return 0, d.failNamed(codec.Type, i, index, "is a string that is not an RFC 3339 time")
	}
}

// civil is the date of the day n, counted from 1970-01-01.
func civil(n int64) (year, month, day int) {
	n += 719468
	era := floorDiv(n, 146097)
	d := n - era*146097 // day of 400 years
	y := (d - d/1460 + d/36524 - d/146096) / 365
	d -= 365*y + y/4 - y/100
	m := (5*d + 2) / 153
	day = int(d-(153*m+2)/5) + 1
	month = int(m) + 3
	year = int(y + era*400)
	if month > 12 {
		month -= 12
		year++
	}
	return year, month, day
}

func floorDiv(a, b int64) int64 {
	q := a / b
	if a%b < 0 {
		q--
	}
	return q
}

// isBlankTime reports whether the value at i is an empty string that stands for a null time.
func (d *decoder) isBlankTime(f *field, i int) bool {
	return f.optional && d.options.LenientTime != nil && d.word(i, `""`)
}
