// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"cmp"
	"math"
	"math/big"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/decimal"
)

// PostgreSQL rounds roots, logarithms and powers of numerics to about 16 digits, by an estimate of their
// size, but to no fewer decimal places than an argument has.
const (
	numericDigits = 16
	// maxNumericLog bounds the natural logarithm of a result, which must fit in 38 digits.
	maxNumericLog = 60
)

// numericFunction computes the function that its third argument names. Those of one argument ignore y.
func numericFunction(c *Call) (string, error) {
	x, xScale, xErr := parseNumber(c.Args[0])
	y, yScale, yErr := parseNumber(c.Args[1])
	both := c.Args[0] + c.Args[1]
	isHuge := len(both) > 2*decimal.MaxText || strings.ContainsAny(both, "eE")
	if err := cmp.Or(xErr, yErr); err != nil || isHuge {
		return "", cmp.Or(err, errRange)
	}
	c.Spend(3 * extendedSteps)
	name := c.Args[2]
	if name == "power" && y.IsInt() {
		return wholePower(x, y.Num(), max(numericDigits, xScale))
	}

	// magnitude is the estimate of the result's decimal exponent.
	var result *big.Float
	var magnitude int
	switch {
	case name == "exp":
		result, magnitude = boundedExp(extended(0).SetRat(x))
	case name == "sqrt" && x.Sign() >= 0:
		result = extended(0).SetRat(x)
		result, magnitude = result.Sqrt(result), 2*(decimalExponent(x)>>2)+1 // it counts groups of four digits
	case x.Sign() <= 0, name == "log" && (y.Sign() <= 0 || x.Cmp(big.NewRat(1, 1)) == 0):
		return "", Error{outsideDomain}
	case name == "power":
		exponent, _ := numericLog(x)
		result, magnitude = boundedExp(exponent.Mul(exponent, extended(0).SetRat(y)))
	case name == "log":
		base, baseMagnitude := numericLog(x)
		result, magnitude = numericLog(y)
		result, magnitude = result.Quo(result, base), magnitude-baseMagnitude
	default:
		result, magnitude = numericLog(x)
	}
	if result == nil {
		return "", errRange
	}
	return PlainNumber(result.Text('f', max(numericDigits-magnitude, xScale, yScale)))
}

// decimalExponent returns the position of the first digit of x, and 0 for zero.
func decimalExponent(x *big.Rat) int {
	_, exponent, _ := strings.Cut(extended(0).SetRat(x).Text('e', 42), "e")
	return digitsValue(exponent)
}

// boundedExp returns nil if the result is too large or too small.
func boundedExp(x *big.Float) (_ *big.Float, magnitude int) {
	const log10E = 0.434294481903252 // with these digits, a power of ten is estimated as in PostgreSQL
	rounded, _ := x.Float64()
	if math.Abs(rounded) > maxNumericLog {
		return nil, 0
	}
	return extendedExp(x), int(rounded * log10E)
}

// numericLog returns the natural logarithm of a positive number.
func numericLog(x *big.Rat) (_ *big.Float, magnitude int) {
	// For a ratio r near 1, ln r is 2(r-1)/(r+1) to three times as many digits.
	rounded, _ := x.Float64()
	nearest := new(big.Rat).SetFloat64(rounded)
	half := extended(0).SetRat(new(big.Rat).Quo(new(big.Rat).Sub(x, nearest), new(big.Rat).Add(x, nearest)))
	result := extendedLog(rounded)
	result.Add(result, half.Add(half, half))
	if rounded >= 0.9 && rounded <= 1.1 {
		return result, decimalExponent(new(big.Rat).Sub(x, big.NewRat(1, 1)))
	}
	return result, int(math.Log10(math.Abs(math.Log(rounded))))
}

func wholePower(x *big.Rat, exponent *big.Int, scale int) (string, error) {
	const maxExponentBits = 10
	switch {
	case exponent.BitLen() > maxExponentBits:
		return "", errRange
	case exponent.Sign() < 0 && x.Sign() == 0:
		return "", Error{outsideDomain}
	case exponent.Sign() < 0:
		x.Inv(x)
	}
	raise := func(n *big.Int) *big.Int { return new(big.Int).Exp(n, new(big.Int).Abs(exponent), nil) }
	return PlainNumber(new(big.Rat).SetFrac(raise(x.Num()), raise(x.Denom())).FloatString(scale))
}
