// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"math"

	"github.com/nervix-go/nervix/host/codec"
)

// Unit is what the number of an EPOCH field counts from 1970-01-01 UTC, in nanoseconds.
type Unit uint64

// The units of EPOCH.
const (
	Nanoseconds  Unit = 1
	Microseconds Unit = 1e3
	Milliseconds Unit = 1e6
	Seconds      Unit = 1e9
)

// points is the number of digits behind the point down to a nanosecond.
func (u Unit) points() int { return decimalLen(uint64(u)) - 1 }

// epoch reads a number as the bits of its nanoseconds. Nothing passes through a float.
func (d *decoder) epoch(f *field, index, i int) (ns uint64, next int) {
	n, next, ok := d.epochNumber(f, index, i)
	if !ok {
		return 0, -1
	}
	n.exponent += int64(f.unit.points())
	ns, whole, fits := d.exact(n)
	switch {
	case f.whole && (!whole || ns%uint64(f.unit) != 0):
		return 0, d.failNamed(codec.Type, i, index, "must be INTEGER, found a number with a fraction")
	case !whole:
		return 0, d.failNamed(codec.Range, i, index, "is a time finer than a nanosecond")
	case !fits || ns > 1<<63 || ns == 1<<63 && !n.minus:
		return 0, d.failNamed(codec.Range, i, index, "is a time outside 1677-09-21 .. 2262-04-11 (is the unit of EPOCH right?)")
	case n.minus:
		ns = -ns
	}
	return ns, next
}

// epochNumber reads the number of an EPOCH field. A STRING field accepts it with or without quotes,
// as the JSON mapping of protobuf does for 64-bit integers.
func (d *decoder) epochNumber(f *field, index, i int) (n numeral, next int, ok bool) {
	if d.buf[i] != '"' {
		n, ok = d.numeralOf(index, i)
		return n, n.end, ok
	}
	if !f.quoted {
		text := "must be " + f.want + ", found a string (declare it STRING to read a Unix time in quotes)"
		return n, d.failNamed(codec.Type, i, index, text), false
	}
	quote, _ := d.text(i + 1)
	if quote < 0 {
		return n, -1, false
	}
	if n = d.number(i + 1); n.end != quote {
		return n, d.failNamed(codec.Type, i, index, "is a string that is not a Unix time"), false
	}
	return n, quote + 1, true
}

// usualEpochs reads times after 1970 without an exponent.
func usualEpochs(buf []byte, live []cursor, out []uint64, f *field) int {
	unit, points := uint64(f.unit), f.unit.points()
	most := math.MaxInt64 / unit
	for k := range live {
		c := &live[k]
		i, n, v := run(buf, int(c.At), 0)
		if uint(n-1) >= 19 || buf[c.At] == '0' || v >= most {
			return k
		}
		if v *= unit; buf[i] == '.' {
			var part uint64
			if i, n, part = run(buf, i+1, 0); f.whole || n == 0 || n > points {
				return k
			}
			v += part * tens[points-n]
		}
		if buf[i]|0x20 == 'e' {
			return k
		}
		out[c.Row], c.At = v, uint32(i)
	}
	return len(live)
}

// epoch writes a Unix time. A NUMBER or STRING is exact; an INTEGER is rounded down.
func (e *encoder) epoch(f *field, ns int64) {
	if !f.quoted {
		e.epochNumber(f, ns)
		return
	}
	e.w += copy(e.out[e.w:], `"`)
	e.epochNumber(f, ns)
	e.w += copy(e.out[e.w:], `"`)
}

func (e *encoder) epochNumber(f *field, ns int64) {
	units := floorDiv(ns, int64(f.unit))
	if f.whole || units*int64(f.unit) == ns {
		e.integer(uint64(units), units < 0, false)
		return
	}
	size := uint64(ns)
	if ns < 0 {
		size = -size
	}
	e.fixed(size/uint64(f.unit), size%uint64(f.unit), f.unit.points(), ns < 0)
}
