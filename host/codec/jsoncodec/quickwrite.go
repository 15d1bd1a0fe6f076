// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/nervix-go/nervix/internal/simd"
)

// room is the output at the place of a value. Its fixed size spares the bounds checks; rowMost has that much slack.
type room = [slack]byte

func put(b *room, i int, w uint64) { binary.LittleEndian.PutUint64(b[i&31:], w) }

// quickRow writes what row writes. The functions that it calls return the bytes they wrote, or 0 for a value that they leave to value.
func (e *encoder) quickRow(r int) bool {
	if e.w+e.rowMost > len(e.out) {
		e.grow(e.rowMost)
	}
	w := e.w
	for i := range e.cols {
		c := &e.cols[i]
		if c.nulls && c.array.IsNull(r) {
			if e.plan.tree != nil { // the prefix of the next field does not fit
				e.w = e.begin
				return e.row(r)
			}
			continue
		}
		f, b := c.field, (*room)(e.out[w:w+slack])
		put(b, 0, f.prefix.w0)
		put(b, 8, f.prefix.w1)
		if len(f.prefix.text) > 16 {
			copy(e.out[w:], f.prefix.text)
		}
		w += len(f.prefix.text)
		b, n := (*room)(e.out[w:w+slack]), 0
		switch f.form {
		case opString:
			n = c.putPlain(e.out[w:], r, e.rowMost)
		case opInt64:
			n = putWhole(b, c.u64[r])
		case opF64:
			n = putThousandths(b, math.Float64frombits(c.u64[r]))
		case opDecimal:
			n = putFixedPoint(b, f, c.decimals[r])
		case opBool:
			v := c.u8[(c.firstBit+r)>>3] >> ((c.firstBit + r) & 7) & 1
			put(b, 0, boolWords[v])
			n = 5 - int(v)
		case opDatetime:
			n = c.putTime(b, int64(c.u64[r]))
		}
		if n == 0 {
			if e.w = w; !e.value(f, c, i, r) {
				return false
			}
			if n = e.w - w; f.form == opDatetime {
				c.noteDay(b, int64(c.u64[r]))
			}
		}
		w += n
	}
	e.w = w
	if e.plan.tree != nil {
		e.unnest(len(e.cols) - 1)
	} else {
		e.brace()
	}
	return true
}

// plainAhead is how far beyond a text its column is searched for bytes that need care.
const plainAhead = 4 << 10

// putPlain writes a text that needs no escape, if spare bytes of out are left then.
func (c *source) putPlain(out []byte, r, spare int) int {
	i, end := int(c.offsets[r]), int(c.offsets[r+1])
	if i < c.plainFrom || end > c.plainTo {
		c.plainFrom, c.plainTo = i, i+simd.SkipPlain(c.text[i:min(end+plainAhead, len(c.text))])
	}
	n := end - i
	if end > c.plainTo || n+2+spare > len(out) {
		return 0
	}
	if n <= 16 && i+16 <= len(c.text) {
		*(*[16]byte)(out[1:17]) = [16]byte(c.text[i : i+16])
	} else {
		copy(out[1:], c.text[i:end])
	}
	out[0], out[n+1] = '"', '"'
	return n + 2
}

// putValue writes the text of a JSON field if it is a usual value, and spare bytes of out are left then.
func (c *source) putValue(out []byte, r, spare int) int {
	i, end := int(c.offsets[r]), int(c.offsets[r+1])
	if end+ahead > len(c.text) || end-i+spare > len(out) || uncheck(c.text).passValue(i, end) != end {
		return 0
	}
	return copy(out, c.text[i:end])
}

// spread gives the eight digits of v < 1e8, one a byte, the first lowest: it divides halves, then quarters, side by side.
func spread(v uint64) uint64 {
	v = v/1e4 | v%1e4<<32
	high := v * 10486 >> 20 & 0x7f0000007f
	v = high | (v-100*high)<<16
	high = v * 103 >> 10 & 0x000f000f000f000f
	return high | (v-10*high)<<8
}

// triples holds the three digits of each number below 1,000, in the order of spread.
var triples = func() (t [1024]uint32) {
	for i := range 1000 {
		t[i] = uint32(spread(uint64(i)) >> 40)
	}
	return t
}()

// lookUpDigits returns the same as spread, after a shorter chain of dependent multiplications.
func lookUpDigits(v uint32) uint64 {
	millions, thousands := v/1e6, v/1e3
	return uint64(triples[millions%1024])>>8 | uint64(triples[(thousands-1e3*millions)%1024])<<16 |
		uint64(triples[(v-1e3*thousands)%1024])<<40
}

// putShort writes spread digits without leading zeros.
func putShort(b *room, at int, digits uint64) int {
	skip := bits.TrailingZeros64(digits|1<<56) & 56
	put(b, at, (digits|zeros)>>skip)
	return 8 - skip>>3
}

// putWhole writes up to 16 digits; negative numbers look greater than that.
func putWhole(b *room, v uint64) int {
	switch {
	case v < 1e8:
		return putShort(b, 0, lookUpDigits(uint32(v)))
	case v < 1e16:
		n := putShort(b, 0, spread(v/1e8))
		put(b, n, spread(v%1e8)|zeros)
		return n + 8
	}
	return 0
}

// thousandths holds `.125` for 125 and `.5` for 500, with the length in the upper half.
var thousandths = func() (t [1000]uint64) {
	for i := 1; i < len(t); i++ {
		digits := spread(uint64(i)) >> 40
		t[i] = '.' | (digits|0x303030)<<8 | uint64(1+(bits.Len64(digits)+7)/8)<<32
	}
	return t
}()

// putThousandths writes a number with up to eight digits before the point and three behind.
func putThousandths(b *room, x float64) int {
	a := math.Abs(x)
	m := int64(a*1e3 + 0.5)
	if !(a < 1e8) || float64(m)/1e3 != a {
		return 0
	}
	b[0] = '-'
	n := int(math.Float64bits(x) >> 63)
	n += putShort(b, n, spread(uint64(m)/1e3))
	fraction := thousandths[uint64(m)%1e3]
	put(b, n, fraction)
	return n + int(fraction>>32)
}

// noteDay remembers the date that was written for a time; not that of the first day of all, whose midnight is out of range.
func (c *source) noteDay(written *room, ns int64) {
	if midnight := floorDiv(ns, 86400e9) * 86400e9; midnight <= ns {
		c.date, c.midnight = [16]byte(written[:16]), midnight
	}
}

// putTime writes a time of the day noted last.
func (c *source) putTime(b *room, ns int64) int {
	since := uint64(ns - c.midnight)
	if c.date[0] == 0 || ns < c.midnight || since >= 86400e9 {
		return 0
	}
	seconds, fraction := uint32(since/1e9), since%1e9
	*(*[16]byte)(b[:16]) = c.date
	pairs := uint64(seconds/3600) | uint64(seconds/60%60)<<24 | uint64(seconds%60)<<48
	high := pairs * 103 >> 10 & 0x000f00000f00000f
	put(b, 12, high|(pairs-10*high)<<8|0x30303a30303a3030)
	n := 20
	if fraction != 0 {
		b[20], b[21] = '.', byte('0'+fraction/1e8)
		put(b, 22, spread(fraction%1e8)|zeros)
		for n = 30; fraction%1000 == 0; fraction /= 1000 {
			n -= 3
		}
	}
	return n + copy(b[n:n+7], `+00:00"`)
}
