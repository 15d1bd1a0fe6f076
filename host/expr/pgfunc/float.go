// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"math"
	"math/big"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

// FloatOperators has the arithmetic of float8 by the name of its kernel. A row fails if finite
// operands overflow, or if operands other than zero underflow. Functions of one operand ignore y.
var FloatOperators = map[string]func(r *builtin.Row, x, y float64) float64{
	"sql_pg_add":      func(r *builtin.Row, x, y float64) float64 { return inRange(r, x+y, x, y, true) },
	"sql_pg_subtract": func(r *builtin.Row, x, y float64) float64 { return inRange(r, x-y, x, y, true) },
	"sql_pg_multiply": func(r *builtin.Row, x, y float64) float64 { return inRange(r, x*y, x, y, x == 0 || y == 0) },
	"sql_pg_divide":   func(r *builtin.Row, x, y float64) float64 { return inRange(r, x/y, x, y, x == 0) },
	"sql_pg_real":     func(r *builtin.Row, x, _ float64) float64 { return inRange(r, float64(float32(x)), x, 0, x == 0) },
	"sql_pg_exp":      exponential,
	"sql_pg_ln":       logarithm,
	"sql_pg_power":    power,
	"sql_pg_log10":    decimalLogarithm,
	"sql_pg_sin":      circular(math.Sin, func(sin, _ *big.Float) *big.Float { return sin }),
	"sql_pg_cos":      circular(math.Cos, func(_, cos *big.Float) *big.Float { return cos }),
	"sql_pg_tan":      circular(math.Tan, func(sin, cos *big.Float) *big.Float { return sin.Quo(sin, cos) }),
	"sql_pg_asin":     arcSine,
	"sql_pg_acos":     arcCosine,
	"sql_pg_atan":     func(r *builtin.Row, x, _ float64) float64 { return arcTangent(r, x, 1) },
	"sql_pg_atan2":    arcTangent,
	"sql_pg_sinh":     hyperbolic(math.Sinh, func(sinh, _ *big.Float) *big.Float { return sinh }),
	"sql_pg_cosh":     hyperbolic(math.Cosh, func(_, cosh *big.Float) *big.Float { return cosh }),
	"sql_pg_tanh":     hyperbolic(math.Tanh, func(sinh, cosh *big.Float) *big.Float { return sinh.Quo(sinh, cosh) }),
	"sql_pg_asinh":    areaSine,
	"sql_pg_acosh":    areaCosine,
	"sql_pg_atanh":    areaTangent,
}

var outsideDomain = &builtin.Defect{Text: "the function is not defined for this argument"}

func inRange(r *builtin.Row, result, x, y float64, mayBeZero bool) float64 {
	finite := !math.IsInf(x, 0) && !math.IsInf(y, 0)
	if finite && (math.IsInf(result, 0) || result == 0 && !mayBeZero) {
		r.Defect = builtin.OutOfRange
	}
	return result
}

// isOrdinary reports whether x is finite and not zero.
func isOrdinary(x float64) bool { return x != 0 && !math.IsInf(x, 0) && !math.IsNaN(x) }

// Package math is often one bit off the nearest float, which PostgreSQL's C library returns. So the
// following functions use it for special values, and compute the others with more bits.
const (
	extendedBits = 160
	// extendedSteps is the cost of one such computation, for builtin.Row.Spend.
	extendedSteps = 10_000
)

func exponential(r *builtin.Row, x, _ float64) float64 {
	result := math.Exp(x)
	if isOrdinary(result) {
		r.Spend(extendedSteps)
		result, _ = extendedExp(extended(x)).Float64()
	}
	return inRange(r, result, x, 0, false)
}

func logarithm(r *builtin.Row, x, _ float64) float64 {
	result := math.Log(x)
	if x <= 0 {
		r.Defect = outsideDomain
	} else if isOrdinary(result) {
		r.Spend(extendedSteps)
		result, _ = extendedLog(x).Float64()
	}
	return result
}

func decimalLogarithm(r *builtin.Row, x, _ float64) float64 {
	result := logarithm(r, x, 0)
	if isOrdinary(result) {
		r.Spend(2 * extendedSteps)
		result, _ = new(big.Float).Quo(extendedLog(x), extendedLog(10)).Float64()
	}
	return result
}

func power(r *builtin.Row, x, y float64) float64 {
	if x == 0 && y < 0 || x < 0 && math.Floor(y) < y {
		r.Defect = outsideDomain
		return 0
	}
	result := math.Pow(x, y)
	if isOrdinary(result) && isOrdinary(x) && isOrdinary(y) {
		r.Spend(2 * extendedSteps)
		exponent := extendedLog(math.Abs(x))
		// Dropping the inexact bits first lets a result halfway between two floats round to even.
		magnitude, _ := extendedExp(exponent.Mul(exponent, extended(y))).SetPrec(80).Float64()
		result = math.Copysign(magnitude, result)
	}
	return inRange(r, result, x, y, x == 0)
}

func extended(x float64) *big.Float { return big.NewFloat(x).SetPrec(extendedBits) }

// extendedExp sums the Taylor series for x / 2^20, and squares the sum 20 times. |x| is below 1000.
func extendedExp(x *big.Float) *big.Float {
	const halvings, terms = 20, 12
	small := new(big.Float).SetMantExp(x, -halvings)
	sum, term := extended(1), extended(1)
	for n := 1.0; n <= terms; n++ {
		term.Mul(term, small)
		term.Quo(term, extended(n))
		sum.Add(sum, term)
	}
	for range halvings {
		sum.Mul(sum, sum)
	}
	return sum
}

// extendedLog refines an estimate by one step of Halley's method, which triples its correct bits.
func extendedLog(x float64) *big.Float {
	estimate := extended(math.Log2(x) * math.Ln2)
	inverse := extendedExp(estimate)
	step := new(big.Float).Sub(extended(x), inverse)
	step.Quo(step, inverse.Add(inverse, extended(x)))
	return estimate.Add(estimate, step.Add(step, step))
}
