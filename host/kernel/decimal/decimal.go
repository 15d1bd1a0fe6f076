// SPDX-License-Identifier: Apache-2.0

// Package decimal implements the values of DECIMAL columns: integers of up to 38 digits whose scale,
// the number of digits after the point, belongs to the column's type. Unlike Arrow's decimal128
// package, it detects overflow and computes without math/big.
package decimal

import (
	"cmp"
	"math/bits"
)

// MaxPrecision is the greatest number of digits, and the greatest scale.
const MaxPrecision = 38

// Value is an unscaled decimal: 12.50 at scale 2 is 1250. It is a 128-bit integer in two's complement,
// laid out as in Arrow. Values of one scale can be compared with ==.
//
// Arithmetic expects operands of at most MaxPrecision digits. Other bits, such as those under a null,
// give a meaningless result but no panic.
type Value struct {
	Lo uint64
	Hi int64
}

// maxWordDigits is the greatest n for which 10^n fits a uint64.
const maxWordDigits = 19

var powers = func() (p [MaxPrecision + 1]Value) {
	p[0].Lo = 1
	for n := 1; n < len(p); n++ {
		p[n] = p[n-1].mulAdd(10, 0)
	}
	return p
}()

// FromInt64 returns n as an unscaled value.
func FromInt64(n int64) Value { return Value{uint64(n), n >> 63} }

// Pow10 returns 10^n, for n from 0 to MaxPrecision.
func Pow10(n int) Value { return powers[n] }

// IsInt64 reports whether v equals int64(v.Lo).
func (v Value) IsInt64() bool { return v.Hi == int64(v.Lo)>>63 }

// Sign returns -1, 0 or 1.
func (v Value) Sign() int { return v.Cmp(Value{}) }

// Less reports whether v < w.
func (v Value) Less(w Value) bool { return v.Hi < w.Hi || v.Hi == w.Hi && v.Lo < w.Lo }

// Cmp returns -1, 0 or 1 as v is less than, equal to or greater than w.
func (v Value) Cmp(w Value) int {
	if v.Hi != w.Hi {
		return cmp.Compare(v.Hi, w.Hi)
	}
	return cmp.Compare(v.Lo, w.Lo)
}

// Neg returns -v.
func (v Value) Neg() Value { return v.withSignOf(-1) }

// Abs returns the absolute value.
func (v Value) Abs() Value { return v.withSignOf(v.Hi) }

// withSignOf negates v if n is negative. It does not branch.
func (v Value) withSignOf(n int64) Value {
	n >>= 63
	lo, carry := bits.Add64(v.Lo^uint64(n), uint64(-n), 0)
	return Value{lo, (v.Hi ^ n) + int64(carry)}
}

// below compares v and w as unsigned numbers.
func (v Value) below(w Value) bool {
	return uint64(v.Hi) < uint64(w.Hi) || v.Hi == w.Hi && v.Lo < w.Lo
}

// Fits reports whether v has at most precision digits. It accepts any bits.
func (v Value) Fits(precision int) bool { return v.Abs().below(powers[precision]) }

// AllFit reports whether all values of a buffer, which need not be aligned, have at most precision digits.
func AllFit(values []byte, precision int) bool {
	limit := powers[min(precision, maxWordDigits-1)].Lo - 1
	for ; len(values) >= Size; values = values[Size:] {
		v := Load(values[:Size])
		if (v.Lo+limit > 2*limit || !v.IsInt64()) && !v.Fits(precision) {
			return false
		}
	}
	return true
}

// Add returns v + w. The sum has overflowed exactly if it does not fit MaxPrecision: one that wraps
// around has 39 digits too.
func (v Value) Add(w Value) Value {
	lo, carry := bits.Add64(v.Lo, w.Lo, 0)
	return Value{lo, v.Hi + w.Hi + int64(carry)}
}

// Sub returns v - w. Overflow is detected as for Add.
func (v Value) Sub(w Value) Value {
	lo, borrow := bits.Sub64(v.Lo, w.Lo, 0)
	return Value{lo, v.Hi - w.Hi - int64(borrow)}
}

// Mul64 returns a * b, which always fits MaxPrecision.
func Mul64(a, b int64) Value {
	hi, lo := bits.Mul64(uint64(a), uint64(b))
	return Value{lo, int64(hi) - a>>63&b - b>>63&a}
}

// Mul returns v * w, and whether it fits MaxPrecision.
func (v Value) Mul(w Value) (Value, bool) {
	if v.IsInt64() && w.IsInt64() {
		return Mul64(int64(v.Lo), int64(w.Lo)), true
	}
	a, b := v.Abs(), w.Abs()
	if b.Hi != 0 {
		a, b = b, a
	}
	hi, lo := bits.Mul64(a.Lo, b.Lo)
	top, middle := bits.Mul64(uint64(a.Hi), b.Lo)
	hi, carry := bits.Add64(hi, middle, 0)
	product := Value{lo, int64(hi)}
	return product.withSignOf(v.Hi ^ w.Hi), b.Hi == 0 && top|carry == 0 && product.below(powers[MaxPrecision])
}

// mulAdd returns v*factor + addend modulo 2^128.
func (v Value) mulAdd(factor, addend uint64) Value {
	hi, lo := bits.Mul64(v.Lo, factor)
	lo, carry := bits.Add64(lo, addend, 0)
	return Value{lo, int64(hi + uint64(v.Hi)*factor + carry)}
}

// QuoRem returns the quotient, truncated toward zero, and the remainder, which has the sign of v.
// It panics if w is zero.
func (v Value) QuoRem(w Value) (quotient, remainder Value) {
	quotient, remainder = divide(v.Abs(), w.Abs())
	return quotient.withSignOf(v.Hi ^ w.Hi), remainder.withSignOf(v.Hi)
}

// divide divides two absolute values.
func divide(a, b Value) (q, r Value) {
	switch {
	case a.Hi|b.Hi == 0:
		return Value{Lo: a.Lo / b.Lo}, Value{Lo: a.Lo % b.Lo}
	case b.Hi == 0:
		q.Hi = int64(uint64(a.Hi) / b.Lo)
		q.Lo, r.Lo = bits.Div64(uint64(a.Hi)%b.Lo, a.Lo, b.Lo)
		return q, r
	}
	// Shift both operands until the divisor has 64 bits. Their quotient is right or one too great.
	shift := uint(bits.Len64(uint64(b.Hi)))
	divisor := uint64(b.Hi)<<(64-shift) | b.Lo>>shift
	q.Lo, _ = bits.Div64(uint64(a.Hi)>>shift, uint64(a.Hi)<<(64-shift)|a.Lo>>shift, divisor)
	r = a.Sub(b.mulAdd(q.Lo, 0))
	if r.Hi < 0 {
		return Value{Lo: q.Lo - 1}, r.Add(b)
	}
	return q, r
}

// Rounding selects the neighbor that replaces a value that loses digits.
type Rounding uint8

// The rounding modes.
const (
	HalfAwayFromZero Rounding = iota
	TowardZero
	Floor
	Ceiling
)

// DropDigits returns v / 10^n, for n from 0 to MaxPrecision.
func (v Value) DropDigits(n int, mode Rounding) Value {
	q, r := divide(v.Abs(), powers[n])
	away := false
	switch mode {
	case HalfAwayFromZero:
		away = !r.Add(r).below(powers[n])
	case Floor, Ceiling:
		away = r != Value{} && (v.Hi < 0) == (mode == Floor)
	case TowardZero:
	}
	if away {
		q = q.Add(Value{Lo: 1})
	}
	return q.withSignOf(v.Hi)
}

// Rescale converts v from one scale to another, rounding half away from zero, and reports whether the
// result fits precision. The scales must differ by at most MaxPrecision.
func (v Value) Rescale(from, precision, scale int) (Value, bool) {
	ok := true
	if scale > from {
		v, ok = v.Mul(powers[scale-from])
	} else if scale < from {
		v = v.DropDigits(from-scale, HalfAwayFromZero)
	}
	return v, ok && v.Fits(precision)
}
