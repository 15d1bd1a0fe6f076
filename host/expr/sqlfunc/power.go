// SPDX-License-Identifier: Apache-2.0

package sqlfunc

import (
	"math"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

// Package math can be wrong in the last digit, which shows in floor(pow(8, 1 / 3)). The functions in this
// file compute about 70 bits, so that nearly all their results are correctly rounded, like those of the C
// library that DuckDB calls.

// A pair is the unevaluated sum of a float and a much smaller one.
type pair struct{ high, low float64 }

var (
	ln2   = pair{math.Ln2, math.Ln2 - 0x1.62e42fefa39efp-1}
	ln10  = pair{math.Ln10, math.Ln10 - 0x1.26bb1bbb55516p+1}
	third = pair{high: 1}.divide(pair{high: 3})
	fifth = pair{high: 1}.divide(pair{high: 5})
)

// exactSum returns a + b with its rounding error.
func exactSum(a, b float64) pair {
	sum := a + b
	added := sum - a
	return pair{sum, (a - (sum - added)) + (b - added)}
}

func (a pair) add(b pair) pair {
	sum := exactSum(a.high, b.high)
	return exactSum(sum.high, sum.low+a.low+b.low)
}

func (a pair) subtract(b pair) pair { return a.add(pair{-b.high, -b.low}) }

func (a pair) multiply(b pair) pair {
	product := float64(a.high * b.high) // the conversion keeps the compiler from fusing it into a sum
	return exactSum(product, math.FMA(a.high, b.high, -product)+a.high*b.low+a.low*b.high)
}

func (a pair) divide(b pair) pair {
	quotient := a.high / b.high
	return exactSum(quotient, a.subtract(b.multiply(pair{high: quotient})).high/b.high)
}

// preciseLn is the logarithm of a positive, finite number.
func preciseLn(x float64) pair {
	m, exponent := math.Frexp(x)
	if m < math.Sqrt2/2 {
		m, exponent = 2*m, exponent-1
	}
	// ln m = 2 (s + s³/3 + s⁵/5 + ..) for s = (m-1) / (m+1). Only the first terms need pairs.
	s := pair{high: m - 1}.divide(exactSum(m, 1))
	square := s.multiply(s)
	var series pair
	for divisor := 29.0; divisor >= 7; divisor -= 2 {
		series.high = series.high*square.high + 1/divisor
	}
	for _, coefficient := range [...]pair{fifth, third, {high: 1}} {
		series = series.multiply(square).add(coefficient)
	}
	return series.multiply(s.add(s)).add(ln2.multiply(pair{high: float64(exponent)}))
}

func logarithm(x float64, lnOfBase pair) float64 {
	if x <= 0 || !isFinite(x) {
		return math.Log(x)
	}
	return preciseLn(x).divide(lnOfBase).high
}

// Ln is the natural logarithm.
func Ln(x float64) float64 { return logarithm(x, pair{high: 1}) }

// Log2 is the logarithm to base 2.
func Log2(x float64) float64 { return logarithm(x, ln2) }

// Log10 is the logarithm to base 10.
func Log10(x float64) float64 { return logarithm(x, ln10) }

// Log is the logarithm to any base.
func Log(base, x float64) float64 { return Log10(x) / Log10(base) }

// refine corrects an estimate of a number whose magnitude has the logarithm ln, by one step of Newton's method.
func refine(estimate float64, ln pair) float64 {
	if estimate == 0 || !isFinite(estimate) {
		return estimate
	}
	return math.FMA(estimate, ln.subtract(preciseLn(math.Abs(estimate))).high, estimate)
}

// Exp is e to the power of x.
func Exp(x float64) float64 { return refine(builtin.Exp(x), pair{high: x}) }

// Pow is x to the power of y.
func Pow(x, y float64) float64 {
	switch {
	case y == 2:
		return x * x
	case x == 0, !isFinite(x), !isFinite(y):
		return math.Pow(x, y)
	}
	return refine(builtin.Pow(x, y), preciseLn(math.Abs(x)).multiply(pair{high: y}))
}
