// SPDX-License-Identifier: Apache-2.0

package sqlfunc

import (
	"fmt"
	"math"
	"math/bits"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Sign is -1, 0 or 1. It is 0 for NaN.
func Sign(x float64) int64 { return int64(loop.Bit(x > 0)) - int64(loop.Bit(x < 0)) }

// Even rounds away from zero to an even number.
func Even(x float64) float64 { return math.Copysign(2*math.Ceil(math.Ceil(math.Abs(x))/2), x) }

// LogGamma is the logarithm of the absolute value of the gamma function.
func LogGamma(x float64) float64 {
	if math.IsInf(x, 0) {
		return math.Inf(1)
	}
	if size := math.Abs(x); size < 0x1p-1022 { // see builtin.Ln
		return -builtin.Ln(size)
	}
	result, _ := math.Lgamma(x)
	return result
}

// NextAfter is the neighbor of x in the direction of y, among the floats of the row's type.
func NextAfter(r *builtin.Row, x, y float64) float64 {
	switch {
	case x == y:
		return y
	case r.Type == types.F32:
		return float64(math.Nextafter32(float32(x), float32(y)))
	}
	return math.Nextafter(x, y)
}

// FloorRemainder is the remainder with the sign of the divisor.
func FloorRemainder(x, y float64) float64 {
	remainder := math.Mod(x, y)
	switch {
	case remainder == 0:
		return 0
	case (remainder < 0) != (y < 0):
		return remainder + y
	}
	return remainder
}

// Round rounds the stored value to decimal places, halves away from zero.
func Round(r *builtin.Row, x float64, places int64) float64 {
	if places < 0 || !isFinite(x) {
		return roundScaled(x, places, math.Round)
	}
	return builtin.RoundFloat(r, x, places)
}

// RoundEven is Round with halves to even.
func RoundEven(x float64, places int64) float64 {
	if places <= 0 || places > 308 || !isFinite(x) {
		return roundScaled(x, places, math.RoundToEven)
	}
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(x, 'f', int(places), 64), 64)
	return rounded
}

// Truncate drops the digits after some decimal places.
func Truncate(x float64, places int64) float64 { return roundScaled(x, places, math.Trunc) }

// roundScaled multiplies x by a power of ten in floating point, rounds it, and scales it back.
func roundScaled(x float64, places int64, round func(float64) float64) float64 {
	factor := math.Pow10(int(min(magnitude(places), 400)))
	result := round(x*factor) / factor
	if places < 0 {
		result = round(x/factor) * factor
	}
	switch {
	case isFinite(result):
		return result
	case places < 0 && isFinite(x):
		return 0
	}
	return x
}

func isFinite(x float64) bool { return math.Abs(x) <= math.MaxFloat64 }

func magnitude(n int64) uint64 {
	if n < 0 {
		return -uint64(n)
	}
	return uint64(n)
}

// RoundDecimalEven rounds a decimal to some places, halves to even. The result keeps the scale.
func RoundDecimalEven(v decimal.Value, scale int, places int64) (_ decimal.Value, ok bool) {
	switch {
	case places >= int64(scale):
		return v, true
	case places < int64(scale-decimal.MaxPrecision):
		return decimal.Value{}, true
	}
	unit := decimal.Pow10(scale - int(places))
	quotient, remainder := v.QuoRem(unit)
	excess := remainder.Abs().Cmp(unit.Sub(remainder.Abs()))
	if excess > 0 || excess == 0 && quotient.Lo%2 == 1 {
		quotient = quotient.Add(decimal.FromInt64(int64(v.Sign())))
	}
	return quotient.Mul(unit)
}

// Factorial returns n!. ok is false if n is negative, or the result has more than 38 digits.
func Factorial(n decimal.Value) (_ decimal.Value, ok bool) {
	product := decimal.FromInt64(1)
	ok = n.Hi == 0
	for factor := uint64(2); ok && factor <= n.Lo; factor++ {
		product, ok = product.Mul(decimal.Value{Lo: factor})
	}
	return product, ok
}

// GCD is the greatest common divisor.
func GCD(r *builtin.Row, a, b int64) int64 {
	for b != 0 {
		a, b = b, a%b
	}
	if a == math.MinInt64 {
		r.Defect = builtin.OutOfRange
	}
	return int64(magnitude(a))
}

// LCM is the least common multiple.
func LCM(r *builtin.Row, a, b int64) int64 {
	if a == 0 || b == 0 {
		return 0
	}
	high, low := bits.Mul64(magnitude(a/GCD(r, a, b)), magnitude(b))
	if high != 0 || low > math.MaxInt64 {
		r.Defect = builtin.OutOfRange
	}
	return int64(low)
}

// ShiftRight is >>, which is 0 for a count outside the width of the row's type.
func ShiftRight(r *builtin.Row, x uint64, n int64) uint64 {
	if n < 0 || n >= int64(r.Type.Bits()) {
		return 0
	}
	return builtin.ShiftRight(r, x, n)
}

var invalidBase = &builtin.Defect{
	Text: "the number must not be negative, the radix must be from 2 to 36, and the length from 0 to 64",
}

// ToBase writes n with at least length digits of a radix.
func ToBase(r *builtin.Row, n, radix, length int64) {
	if n < 0 || radix < 2 || radix > 36 || length < 0 || length > 64 {
		r.Defect = invalidBase
		return
	}
	r.Text = fmt.Appendf(r.Text, "%0*s", int(length), strings.ToUpper(strconv.FormatInt(n, int(radix))))
}

// FormatBytes writes a size with one decimal place, in multiples of 1,024 or else of 1,000.
func FormatBytes(r *builtin.Row, n, multiple int64) {
	base, units := uint64(1000), []string{"kB", "MB", "GB", "TB", "PB"}
	if multiple == 1024 {
		base, units = 1024, []string{"KiB", "MiB", "GiB", "TiB", "PiB"}
	}
	if n < 0 {
		r.Text = append(r.Text, '-')
	}
	size := magnitude(n)
	switch {
	case size == 1:
		r.Text = append(r.Text, "1 byte"...)
	case size < base:
		r.Text = fmt.Appendf(r.Text, "%d bytes", size)
	default:
		for size >= base*base && len(units) > 1 {
			size, units = size/base, units[1:]
		}
		r.Text = fmt.Appendf(r.Text, "%d.%d %s", size/base, size%base*10/base, units[0])
	}
}
