// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"errors"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/decimal"
)

// fixedPoint reads a DECIMAL from a number or a string, and returns the position after it, or -1.
// Producers often quote money so that JavaScript does not round it.
func (d *decoder) fixedPoint(f *field, index, i int) (_ decimal.Value, next int) {
	var text []byte
	if d.buf[i] == '"' {
		quote, _ := d.text(i + 1)
		if quote < 0 {
			return decimal.Value{}, -1
		}
		text, next = d.buf[i+1:quote], quote+1
	} else {
		n, ok := d.numeralOf(index, i)
		if !ok {
			return decimal.Value{}, -1
		}
		text, next = d.buf[i:n.end], n.end
	}
	v, err := decimal.Parse(text, f.precision, f.scale)
	switch {
	case err == nil:
		return v, next
	case errors.Is(err, decimal.ErrRange):
		return v, d.failRange(i, index)
	}
	return v, d.failNamed(codec.Type, i, index, "is a string that is not a decimal number")
}

// usualFixedPoints reads up to seven digits on either side of the point, if they need no rounding.
func usualFixedPoints(u unchecked, live []cursor, out []decimal.Value, f *field) int {
	if f.scale > 18 { // 10^scale must fit an int64
		return 0
	}
	mostWhole, mostPoints := uint(min(7, f.precision-f.scale)), uint(min(7, f.scale))
	for k := range live {
		c := &live[k]
		i, sign := int(c.At), int64(1)
		if u.byte(i) == '-' {
			i, sign = i+1, -1
		}
		n, whole := digits(u.word(i))
		if uint(n-1) >= mostWhole || u.byte(i) == '0' && n > 1 {
			return k
		}
		i += n
		points, part := 0, uint64(0)
		if u.byte(i) == '.' {
			points, part = digits(u.word(i + 1))
			if uint(points-1) >= mostPoints {
				return k
			}
			i += 1 + points
		}
		if u.byte(i)|0x20 == 'e' {
			return k
		}
		out[c.Row] = decimal.Mul64(sign*int64(whole*tens[points]+part), int64(decimal.Pow10(f.scale-points).Lo))
		c.At = uint32(i)
	}
	return len(live)
}

// fixedPoint writes a DECIMAL with all the digits of its scale. e.out has room for maxScalar bytes.
func (e *encoder) fixedPoint(f *field, v decimal.Value) {
	if f.quoted {
		e.w = len(append(v.Append(append(e.out[:e.w], '"'), f.scale), '"'))
		return
	}
	e.w = len(v.Append(e.out[:e.w], f.scale))
}

// putFixedPoint writes an unquoted DECIMAL of up to eight digits that has a fraction and no sign.
func putFixedPoint(b *room, f *field, v decimal.Value) int {
	if v.Hi != 0 || v.Lo >= 1e8 || f.quoted || f.scale == 0 || f.scale > 7 {
		return 0
	}
	all := lookUpDigits(uint32(v.Lo))
	n := putShort(b, 0, all<<(8*f.scale))
	put(b, n, '.'|(all|zeros)>>(64-8*f.scale)<<8)
	return n + 1 + f.scale
}
