// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"math"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/expr/sqlfunc"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// realFunctions are the functions of SQL from one float to another, without their prefix.
var realFunctions = map[string]func(float64) float64{
	"ceil": math.Ceil, "floor": builtin.Floor, "trunc": math.Trunc, "round": math.Round, "even": sqlfunc.Even,
	"sqrt": math.Sqrt, "cbrt": math.Cbrt, "exp": sqlfunc.Exp, "gamma": math.Gamma, "lgamma": sqlfunc.LogGamma,
	"ln": sqlfunc.Ln, "log2": sqlfunc.Log2, "log10": sqlfunc.Log10,
	"sin": math.Sin, "cos": math.Cos, "tan": math.Tan, "asin": builtin.Asin, "acos": builtin.Acos, "atan": math.Atan,
	"sinh": math.Sinh, "cosh": math.Cosh, "tanh": math.Tanh, "asinh": math.Asinh, "acosh": math.Acosh, "atanh": math.Atanh,

	"cot":     func(x float64) float64 { return 1 / math.Tan(x) },
	"degrees": func(x float64) float64 { return x * (180 / math.Pi) },
	"radians": func(x float64) float64 { return x * (math.Pi / 180) },
}

func init() {
	for name, fn := range realFunctions {
		registerSQL([]sqlKernel{{SQLPrefix + name + "(x FLOAT) LIKE x", floats(fn)}})
	}
	registerSQL([]sqlKernel{
		{"sql_pow(x F64, y F64) F64", map2(sqlfunc.Pow)},
		{"sql_log(base F64, x F64) F64", map2(sqlfunc.Log)},
		{"sql_atan2(y F64, x F64) F64", map2(builtin.Atan2)},
		{"sql_fmod(x FLOAT, y LIKE x) LIKE x", map2(sqlfunc.FloorRemainder)},
		{"sql_nextafter(x FLOAT, y LIKE x) LIKE x", try2(sqlfunc.NextAfter)},
		{"sql_sign(x F64) I64", map1(sqlfunc.Sign)},
		{"sql_signbit(x F64) BOOL", map1(math.Signbit)},
		{"sql_random() F64 VOLATILE", func(site) node { return randomFraction{} }},

		{"sql_round(x FLOAT, places I64) LIKE x", try2(sqlfunc.Round)},
		{"sql_trunc(x FLOAT, places I64) LIKE x", map2(sqlfunc.Truncate)},
		{"sql_round_even(x FLOAT, places I64) LIKE x", map2(sqlfunc.RoundEven)},
		{"sql_trunc(x DECIMAL, places I64) LIKE x", strict(roundDecimalsToPlaces(decimal.TowardZero))},
		{"sql_round_even(x DECIMAL, places I64) LIKE x", decimalRows(func(f *frame, row int) (decimal.Value, bool) {
			return sqlfunc.RoundDecimalEven(f.decimalAt(0, row), int(f.call.result.Scale), f.integerAt(1, row))
		})},
		{"sql_factorial(n DECIMAL) LIKE n", decimalRows(func(f *frame, row int) (decimal.Value, bool) {
			return sqlfunc.Factorial(f.decimalAt(0, row))
		})},
		{"sql_quotient(a DECIMAL, b LIKE a) LIKE a", decimalRows(wholeQuotient)},

		{"sql_gcd(a I64, b I64) I64", try2(sqlfunc.GCD)},
		{"sql_lcm(a I64, b I64) I64", try2(sqlfunc.LCM)},
		{"sql_shift_right(x INTEGER, n INTEGER) LIKE x", try2(sqlfunc.ShiftRight)},
	})
}

// integerAt returns the value of an I64 argument in a row.
func (f *frame) integerAt(argument, row int) int64 {
	c := &f.args[argument]
	return loop.View[int64](c.fixed)[c.at(row)]
}

// decimalAt returns the value of a DECIMAL argument in a row.
func (f *frame) decimalAt(argument, row int) decimal.Value {
	c := &f.args[argument]
	return decimal.View(c.fixed)[c.at(row)]
}

// decimalRows is the kernel of a function that computes one decimal, and reports whether it is in range.
func decimalRows(compute func(f *frame, row int) (decimal.Value, bool)) kernel {
	return strict(func(f *frame) {
		out := decimal.View(f.out.fixed)
		for row := range out {
			v, ok := compute(f, row)
			out[row] = v
			if !ok || !v.Fits(int(f.call.result.Precision)) {
				f.overflowed(row)
			}
		}
	})
}

// wholeQuotient is // for integers that need a decimal type.
func wholeQuotient(f *frame, row int) (quotient decimal.Value, ok bool) {
	if divisor := f.decimalAt(1, row); divisor.Sign() == 0 {
		f.dividedByZero(row)
	} else {
		quotient, _ = f.decimalAt(0, row).QuoRem(divisor)
	}
	return quotient, true
}

// randomFraction is a uniform number from 0 to below 1 for each row.
type randomFraction struct{}

func (randomFraction) eval(r *run, _ []byte) column {
	out := r.newFixed(types.F64, r.n, false, false)
	r.env.Random(out.fixed)
	fractions := loop.View[float64](out.fixed)
	for i, random := range loop.View[uint64](out.fixed) {
		fractions[i] = float64(random>>11) / (1 << 53)
	}
	return out
}
