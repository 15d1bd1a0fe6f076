// SPDX-License-Identifier: Apache-2.0

package builtin

import "math"

// These stand in for functions of package math where those lose digits that a user would miss.

// Asin keeps its digits near -1 and 1.
func Asin(x float64) float64 { return math.Atan2(x, math.Sqrt((1-x)*(1+x))) }

// Acos keeps its digits near -1 and 1.
func Acos(x float64) float64 { return math.Atan2(math.Sqrt((1-x)*(1+x)), x) }

// Atan2 has the sign of y even where y/x is too small for a float.
func Atan2(y, x float64) float64 { return math.Copysign(math.Atan2(y, x), y) }

// Exp reaches the largest floats; math.Exp overflows early on amd64.
func Exp(x float64) float64 {
	if x > 709 {
		return math.Exp(x-1) * math.E
	}
	return math.Exp(x)
}

// Ln takes subnormal numbers too, which math.Log does not on amd64.
func Ln(x float64) float64 {
	if x < 0x1p-1022 {
		return math.Log(x*0x1p54) - 54*math.Ln2
	}
	return math.Log(x)
}

// Log2 keeps its digits just above 1.
func Log2(x float64) float64 {
	if x > 1 && x < 2 {
		return math.Log(x) / math.Ln2
	}
	return math.Log2(x)
}

// Log10 is whole for powers of ten.
func Log10(x float64) float64 {
	v := Ln(x) / math.Ln10
	if whole := math.Round(v); math.Abs(v-whole) < 1e-12 && math.Abs(x/math.Pow10(int(whole))-1) < 3e-16 && whole != 0 {
		return whole
	}
	return v
}

// Log is the logarithm to a base.
func Log(base, x float64) float64 { return Ln(x) / Ln(base) }

// Pow keeps its digits for a large power of a number near 1, as in compound interest, where the squarings of math.Pow double their errors.
func Pow(x, y float64) float64 {
	if x > 0.75 && x < 1.25 && x != 1 && math.Abs(y) > 64 {
		return Exp(y * math.Log1p(x-1))
	}
	if x > 0 && x < 0x1p-1022 && math.Abs(y) < 2 { // subnormal, see Ln
		return math.Pow(x*0x1p54, y) * math.Pow(0x1p-54, y)
	}
	return math.Pow(x, y)
}
