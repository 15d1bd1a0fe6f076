// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow/decimal128"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/kernel/fault"
)

// The interpreter holds a numeric as a float64, which stands for the shortest decimal that rounds to it. In
// PostgreSQL's dialect, a value that is not such a decimal fails the query, unless it is a quotient.

func failInexact() {
	fail(fault.SQLUnsupported, "a query with functions of the catalog cannot compute this number exactly; use a separate query")
}

func decimalOf(f float64) *big.Rat {
	decimal, finite := new(big.Rat).SetString(strconv.FormatFloat(f, 'g', -1, 64))
	if !finite {
		failInexact()
	}
	return decimal
}

func numericOf(exact *big.Rat) float64 {
	f, _ := exact.Float64()
	if decimalOf(f).Cmp(exact) != 0 {
		failInexact()
	}
	return f
}

// A numeric in a result has the digits of a bare numeric column.
const numericDigits, numericScale = 38, 16

// resultNumeric converts a numeric for a result. It rounds only values that use all digits of the float, as
// quotients do.
func resultNumeric(v value) decimal128.Num {
	if whole, ok := v.(int64); ok {
		return decimal128.FromI64(whole).IncreaseScaleBy(numericScale)
	}
	f := v.(float64)
	exact := decimalOf(f)
	places, _ := exact.FloatPrec()
	isShort := strings.IndexByte(strconv.FormatFloat(math.Abs(f), 'e', -1, 64), 'e') < 15
	unscaled, _ := new(big.Int).SetString(strings.Replace(exact.FloatString(numericScale), ".", "", 1), 10)
	if math.Abs(f) >= math.Pow10(numericDigits-numericScale) || places > numericScale && (isShort || unscaled.Sign() == 0) {
		failInexact()
	}
	return decimal128.FromBigInt(unscaled)
}

// fraction returns the value of type t for a text, which f is nearest to.
func (x *execution) fraction(f float64, text string, t *pgType) float64 {
	switch {
	case !x.session.Dialect.Postgres, t == float8Type:
		return f
	case t != numericType:
		return float64(float32(f))
	}
	plain, err := pgfunc.PlainNumber(text)
	if err != nil {
		failInexact()
	}
	exact, _ := new(big.Rat).SetString(plain)
	return numericOf(exact)
}

func (x *execution) castToFraction(number value, from, to *pgType) float64 {
	format := "%v"
	switch from.name { // a cast to numeric keeps only the reliable digits
	case "float4":
		format = "%.6g"
	case "float8":
		format = "%.15g"
	}
	return x.fraction(asFloat(number), fmt.Sprintf(format, number), to)
}

func (x *execution) fractionArithmetic(operator string, a, b float64, t *pgType) float64 {
	rounded := floatArithmetic(operator, a, b)
	if !x.session.Dialect.Postgres || t == float8Type {
		return rounded
	}
	if t != numericType { // PostgreSQL would widen a float4 beside any other type, which matters unless all are whole
		if a != math.Trunc(a) || b != math.Trunc(b) || max(math.Abs(a), math.Abs(b)) >= 1<<24 ||
			float64(float32(rounded)) != rounded {
			failInexact()
		}
		return rounded
	}
	left, right := decimalOf(a), decimalOf(b)
	switch operator {
	case "+":
		return numericOf(left.Add(left, right))
	case "-":
		return numericOf(left.Sub(left, right))
	case "*":
		return numericOf(left.Mul(left, right))
	}
	rounded, _ = left.Quo(left, right).Float64()
	return rounded
}

func (x *execution) formatFraction(f float64, t *pgType) string {
	if !x.session.Dialect.Postgres {
		return strconv.FormatFloat(f, 'g', 15, 64)
	}
	if t == numericType { // its trailing zeros are unknown
		failInexact()
	}
	return string(pgfunc.AppendFloat(nil, f, 8*int(t.length)))
}
