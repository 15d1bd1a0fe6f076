// SPDX-License-Identifier: Apache-2.0

package decimal

import (
	"errors"
	"math"
	"slices"
	"strconv"
)

// MaxText is the greatest number of bytes that Append writes.
const MaxText = MaxPrecision + len("-0.")

// The errors of Parse.
var (
	ErrSyntax = errors.New("not a decimal number")
	ErrRange  = errors.New("too many digits before the decimal point")
)

// Parse reads a number such as 12.5, -.5, +7. or 1e-3, and rounds it half away from zero to the scale.
func Parse(text []byte, precision, scale int) (Value, error) {
	text, sign := cutSign(text)
	// word is the value of the digits, unless there are more than maxWordDigits.
	word, point, end := uint64(0), -1, 0
	for ; end < len(text); end++ {
		if digit := text[end] - '0'; digit <= 9 {
			word = word*10 + uint64(digit)
		} else if text[end] == '.' && point < 0 {
			point = end
		} else {
			break
		}
	}
	// The result is the digits times 10^shift.
	digits, shift := end, scale
	if point >= 0 {
		digits--
		shift -= digits - point
	}
	if digits == 0 {
		return Value{}, ErrSyntax
	}
	if end < len(text) {
		exponent, ok := parseExponent(text[end:])
		if !ok {
			return Value{}, ErrSyntax
		}
		shift += exponent
	}
	v, ok := Value{Lo: word}, true
	if digits > maxWordDigits || shift < 0 {
		v, ok = leadingDigits(text[:end], digits+min(shift, 0))
	}
	if ok && shift > 0 {
		v, ok = v.Mul(powers[min(shift, MaxPrecision)])
	}
	if !ok || !v.below(powers[precision]) {
		return Value{}, ErrRange
	}
	return v.withSignOf(sign), nil
}

func cutSign(text []byte) (rest []byte, sign int64) {
	switch {
	case len(text) > 0 && text[0] == '-':
		return text[1:], -1
	case len(text) > 0 && text[0] == '+':
		return text[1:], 1
	}
	return text, 1
}

// parseExponent reads text such as "e-3". The result saturates beyond the length of any text.
func parseExponent(text []byte) (int, bool) {
	digits, sign := cutSign(text[1:])
	var n int64
	for _, c := range digits {
		if c-'0' > 9 {
			return 0, false
		}
		n = min(n*10+int64(c-'0'), 1<<30)
	}
	return int(n * sign), len(digits) > 0 && (text[0] == 'e' || text[0] == 'E')
}

// leadingDigits returns the first n digits of text, rounded by the next, or false if they overflow.
// It skips the point.
func leadingDigits(text []byte, n int) (v Value, ok bool) {
	for _, c := range text {
		switch {
		case c == '.':
			continue
		case n == 0 && c >= '5':
			return v.Add(Value{Lo: 1}), true
		case n <= 0:
			return v, true
		case !v.below(powers[MaxPrecision-1]):
			return v, false
		}
		v = v.mulAdd(10, uint64(c-'0'))
		n--
	}
	return v, true
}

// Append appends v with exactly scale digits after the point, and at least one before it.
func (v Value) Append(dst []byte, scale int) []byte {
	if v.Hi < 0 {
		dst = append(dst, '-')
		v = v.Neg()
	}
	start := len(dst)
	if v.Hi == 0 {
		dst = strconv.AppendUint(dst, v.Lo, 10)
	} else {
		high, low := divide(v, powers[maxWordDigits])
		dst = strconv.AppendUint(dst, high.Lo, 10)
		middle := len(dst)
		dst = padDigits(strconv.AppendUint(dst, low.Lo, 10), middle, maxWordDigits)
	}
	if scale == 0 {
		return dst
	}
	dst = append(padDigits(dst, start, scale+1), 0)
	point := len(dst) - 1 - scale
	copy(dst[point+1:], dst[point:])
	dst[point] = '.'
	return dst
}

var zeros = slices.Repeat([]byte{'0'}, MaxPrecision)

// padDigits inserts zeros at start until dst[start:] has n bytes.
func padDigits(dst []byte, start, n int) []byte {
	missing := start + n - len(dst)
	if missing <= 0 {
		return dst
	}
	dst = append(dst, zeros[:missing]...)
	copy(dst[start+missing:], dst[start:])
	copy(dst[start:], zeros[:missing])
	return dst
}

// maxExactPower is the greatest n for which 10^n is a float64.
const maxExactPower = 22

// Float64 returns the nearest float64.
func (v Value) Float64(scale int) float64 {
	if n := int64(v.Lo); v.IsInt64() && -1<<53 <= n && n <= 1<<53 && scale <= maxExactPower {
		return float64(n) / math.Pow10(scale) // both are exact, so only the division rounds
	}
	var buf [MaxText]byte
	f, _ := strconv.ParseFloat(string(v.Append(buf[:0], scale)), 64)
	return f
}

// FromFloat converts a float of bitSize 32 or 64, and reports whether it is finite and fits. It rounds
// f * 10^scale half away from zero. If the result has more digits than the float is accurate to, they
// are those of its shortest text, so that 0.1 is 0.1 at any scale.
func FromFloat(f float64, bitSize, precision, scale int) (Value, bool) {
	accurate := 1e15
	if bitSize == 32 {
		accurate = 1e6
	}
	if scaled := math.Round(f * math.Pow10(scale)); math.Abs(scaled) < accurate {
		v := FromInt64(int64(scaled))
		return v, v.Fits(precision)
	}
	var buf [32]byte
	v, err := Parse(strconv.AppendFloat(buf[:0], f, 'e', -1, bitSize), precision, scale)
	return v, err == nil
}
