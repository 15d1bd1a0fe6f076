// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"math"
	"math/big"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

const (
	// Below tinyArgument, a hyperbolic function rounds to its argument, or to 1.
	tinyArgument = 1e-9
	// Above hugeArgument, it rounds to an infinity, or to 1.
	hugeArgument = 750
)

// hyperbolic returns the kernel for a function of sinh and cosh. special computes it for NaN and for
// tiny and huge arguments. As in PostgreSQL, a result can overflow to an infinity.
func hyperbolic(
	special func(float64) float64, combine func(sinh, cosh *big.Float) *big.Float,
) func(*builtin.Row, float64, float64) float64 {
	return func(r *builtin.Row, x, _ float64) float64 {
		if math.IsNaN(x) || math.Abs(x) < tinyArgument || math.Abs(x) > hugeArgument {
			return special(x)
		}
		r.Spend(extendedSteps)
		rising := extendedExp(extended(x))
		falling := new(big.Float).Quo(extended(1), rising)
		sinh, cosh := new(big.Float).Sub(rising, falling), new(big.Float).Add(rising, falling)
		result, _ := combine(sinh.SetMantExp(sinh, -1), cosh.SetMantExp(cosh, -1)).Float64()
		return result
	}
}

func areaSine(r *builtin.Row, x, _ float64) float64 {
	if !isOrdinary(x) || math.Abs(x) < tinyArgument {
		return x
	}
	return math.Copysign(logOfRootSum(r, math.Abs(x), 1), x)
}

func areaCosine(r *builtin.Row, x, _ float64) float64 {
	if x < 1 {
		r.Defect = builtin.OutOfRange
	}
	if !isOrdinary(x) || x <= 1 {
		return math.Acosh(x)
	}
	return logOfRootSum(r, x, -1)
}

func areaTangent(r *builtin.Row, x, _ float64) float64 {
	if !isInsideUnit(r, x) || math.Abs(x) < tinyArgument {
		return math.Atanh(x)
	}
	ratio := new(big.Float).Add(extended(1), extended(x))
	ratio.Quo(ratio, new(big.Float).Sub(extended(1), extended(x)))
	return roundedLog(r, ratio) / 2
}

// logOfRootSum returns ln(x + sqrt(x² + addend)).
func logOfRootSum(r *builtin.Row, x, addend float64) float64 {
	sum := extended(x)
	sum.Mul(sum, sum)
	sum.Sqrt(sum.Add(sum, extended(addend)))
	return roundedLog(r, sum.Add(sum, extended(x)))
}

// roundedLog returns the logarithm of a positive number, which can be too large for a float.
func roundedLog(r *builtin.Row, x *big.Float) float64 {
	r.Spend(2 * extendedSteps)
	mantissa := new(big.Float)
	exponent := x.MantExp(mantissa)
	nearest, _ := mantissa.Float64()

	// The logarithm of mantissa / nearest equals its distance from 1, since that is tiny.
	sum := mantissa.Quo(mantissa, extended(nearest))
	sum.Sub(sum, extended(1))
	sum.Add(sum, extendedLog(nearest))
	sum.Add(sum, new(big.Float).Mul(extendedLog(2), extended(float64(exponent))))
	result, _ := sum.Float64()
	return result
}
