// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"math"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

func init() {
	const integers = " for int2 int4 int8"
	registerPostgres([]pgFunction{
		// Integers are computed in 64 bits, and the conversion to the result detects an overflow.
		{"+(T, T) T" + integers + " numeric", asOperator("+")},
		{"-(T, T) T" + integers + " numeric", asOperator("-")},
		{"*(T, T) T" + integers, asOperator("*")},
		{"/(T, T) T" + integers, asOperator("//")},
		{"% mod(T, T) T" + integers + " numeric", asOperator("%")},
		{"-(T) T" + integers + " numeric float4 float8", asOperator("negate")},
		{"@ abs(T) T" + integers + " numeric float4 float8", fallible("abs")},
		{"&(T, T) T" + integers, kernel("bitwise_and")},
		{"|(T, T) T" + integers, kernel("bitwise_or")},
		{"~(T) T" + integers, kernel("bitwise_not")},
		{"<<(T, int4) T for int4 int8", pgShift("<<")},
		{">>(T, int4) T for int4 int8", pgShift(">>")},
		{"<< >>(int2, int4)", nil},
		{"gcd(T, T) T for int4 int8", sameAs("gcd")},
		{"lcm(T, T) T for int4 int8", sameAs("lcm")},
		{"factorial(int8) numeric", sameAs("factorial")},

		{"*(numeric, numeric) numeric", pgProduct},
		{"/(numeric, numeric) numeric", nonzeroDivisor(computedOnce(pgQuotient))},
		{"div(numeric, numeric)", nonzeroDivisor(computedOnce(pgWholeQuotient))},
		{"ceil ceiling(T) for numeric float8", pgWhole("ceil")},
		{"floor(T) for numeric float8", pgWhole("floor")},
		{"trunc(T) for numeric float8", pgWhole("trunc")},
		{"round(numeric)", pgWhole("round")},
		{"round(numeric, int4)", pgRoundTo("round", (*Builder).beforeRounding)},
		{"trunc(numeric, int4)", pgRoundTo("trunc", (*Builder).beforeTruncating)},
		{"sign(numeric)", pgSign},
		{"sqrt(numeric)", pgNumericFunction("sqrt")},
		{"exp(numeric)", pgNumericFunction("exp")},
		{"ln(numeric)", pgNumericFunction("ln")},
		{"log log10(numeric)", withDefault(1, 10, swapped(pgNumericFunction("log")))},
		{"log(numeric, numeric)", pgNumericFunction("log")},
		{"scale(numeric) int4", pgScale},
		{"min_scale(numeric) int4", pgMinScale},
		{"trim_scale(numeric)", pgTrimScale},
		{"width_bucket(T, T, T, int4) int4 for numeric float8", computedOnce(pgWidthBucket)},
		{"^ pow power(numeric, numeric)", computedOnce(pgWholePower)},

		{"+(T, T) T for float4 float8", pgFloat("add")},
		{"-(T, T) T for float4 float8", pgFloat("subtract")},
		{"*(T, T) T for float4 float8", pgFloat("multiply")},
		{"/(T, T) T for float4 float8", nonzeroDivisor(pgFloat("divide"))},
		{"^ pow power(float8, float8) float8", pgFloat("power")},
		{"exp(float8) float8", pgFloat("exp")},
		{"ln(float8) float8", pgFloat("ln")},
		{"log log10(float8) float8", pgFloat("log10")},
		{"sin(float8) float8", pgFloat("sin")},
		{"cos(float8) float8", pgFloat("cos")},
		{"tan(float8) float8", pgFloat("tan")},
		{"cot(float8) float8", pgCotangent},
		{"asin(float8) float8", pgFloat("asin")},
		{"acos(float8) float8", pgFloat("acos")},
		{"atan(float8) float8", pgFloat("atan")},
		{"atan2(float8, float8) float8", pgFloat("atan2")},
		{"sinh(float8) float8", pgFloat("sinh")},
		{"cosh(float8) float8", pgFloat("cosh")},
		{"tanh(float8) float8", pgFloat("tanh")},
		{"asinh(float8) float8", pgFloat("asinh")},
		{"acosh(float8) float8", pgFloat("acosh")},
		{"atanh(float8) float8", pgFloat("atanh")},
		{"sqrt(float8) float8", computedOnce(pgSquareRoot)},
		{"round(float8) float8", sameAs("round_even")},
		{"sign(float8) float8", sameAs("sign")},
		{"degrees(float8) float8", pgAngle("/")},
		{"radians(float8) float8", pgAngle("*")},
		{"pi() float8", pi},
		{"random() float8", sameAs("random")},
	})
}

// pgFloat builds one of pgfunc.FloatOperators, whose result has the type of its first operand.
func pgFloat(name string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		operands := append(b.castAll(args, pgTypes["float8"]), floatLiteral(0, types.F64))
		call := b.Call("sql_pg_"+name, operands[:2]...)
		if slices.Contains([]string{"add", "subtract", "multiply", "divide"}, name) { // these fail only near the limits
			call = strict(call)
		}
		return b.pgCoerce(call, pgTypeOf(args[0].Type))
	}
}

// strict returns e with plan.Expr.Strict.
func strict(e *plan.Expr) *plan.Expr { return e.With(func(e *plan.Expr) { e.Strict = true }) }

func pgAngle(op string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		return b.PostgresFunction(op, args[0], floatLiteral(math.Pi/180, types.F64))
	}
}

// pgCotangent divides as IEEE 754 does, because the result for zero is infinite.
func pgCotangent(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.Operator("/", floatLiteral(1, types.F64), b.PostgresFunction("tan", args...))
}

func pgSquareRoot(b *Builder, args []*plan.Expr) *plan.Expr {
	negative := b.Operator("<", args[0], plan.Integer(0))
	return b.pgFailIf(negative, "a negative number has no square root", b.Function("sqrt", args...))
}

// pgShift takes the distance modulo the width of the value.
func pgShift(op string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		mask := plan.Integer(int64(args[0].Type.Scalar.Bits() - 1))
		return b.Operator(op, b.widen(args[0]), b.Operator("&", args[1], mask))
	}
}

// nonzeroDivisor makes a division by zero fail as that of integers does. A constant divisor needs no check.
func nonzeroDivisor(divide buildFunc) buildFunc {
	equalsZero := func(b *Builder, x *plan.Expr) *plan.Expr {
		if b.MayOverflow(x) { // it may only be rounded to zero
			return b.PostgresOperator("=", x, plan.Integer(0))
		}
		return b.Operator("=", x, plan.Integer(0))
	}
	checked := computedOnce(func(b *Builder, args []*plan.Expr) *plan.Expr {
		result, isZero := divide(b, args), equalsZero(b, args[1])
		failure := b.Cast(b.Operator("//", plan.Integer(1), b.Cast(args[1], pgTypes["int8"])), result.Type)
		dividend := args[0]
		if b.MayOverflow(dividend) { // it may be too large for its type, although the quotient is not
			dividend = b.fullText(dividend)
		}
		return plan.Case(plan.And(isZero, plan.IsNotNull(dividend)), failure, result)
	})
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		if b.Fold(equalsZero(b, args[1])).IsBool(false) {
			return divide(b, args)
		}
		return checked(b, args)
	}
}

func pgQuotient(b *Builder, args []*plan.Expr) *plan.Expr {
	scale := int(max(bareScale, args[0].Type.Scale, args[1].Type.Scale))
	x, y := b.operandTexts(args[0], args[1])

	// The text keeps the places of a rounded product, because the kernel rejects a quotient that becomes zero.
	places := min(max(scale, b.unroundedScale(args[0]), b.unroundedScale(args[1])), decimal.MaxPrecision)
	return b.pgRounded(b.Call("sql_pg_quotient", x, y, plan.Integer(int64(places))), scale)
}

// pgNumericFunction builds a root, logarithm or power, whose decimal places depend on its value.
func pgNumericFunction(name string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		x, y := b.unpaddedText(args[0]), b.unpaddedText(args[len(args)-1])
		digits := b.Fold(b.Call("sql_pg_numeric", x, y, plan.String(name)))
		if digits.Op == plan.OpLiteral {
			return paddedLike(b.pgNumericLiteral(digits.Text), args...)
		}
		return b.pgRounded(digits, floatScale)
	}
}

// unpaddedText is plainText without the trailing zeros of a padded numeric. It may end in a point.
func (b *Builder) unpaddedText(x *plan.Expr) *plan.Expr {
	if b.MayOverflow(x) {
		// The rounded value of a tiny product has no logarithm. The kernel takes 38 digits of the exact one.
		const firstDigits = `^(-?(?:\d{1,2}\.\d{36}|\d{3,16}\.\d{22}))\d+$`
		return b.Function("regexp_replace", b.NumericResultText(x), plan.String(firstDigits), plan.String(`\1`))
	}
	if !isPadded(x) || x.Type.Scale == 0 {
		return b.plainText(x)
	}
	return b.Function("rtrim", b.plainText(x), plan.String("0"))
}

func pgScale(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.Function("length", b.Call("sql_pg_split_part", b.pgText(args[0]), plan.String("."), plan.Integer(2)))
}

func pgMinScale(b *Builder, args []*plan.Expr) *plan.Expr {
	return pgScale(b, []*plan.Expr{b.Function("rtrim", b.plainText(args[0]), plan.String("0"))})
}

// pgTrimScale returns a padded numeric with enough places that clients get it without trailing zeros.
func pgTrimScale(b *Builder, args []*plan.Expr) *plan.Expr {
	const leastTrimmedScale = 6
	x := args[0]
	if x.Type.Scale > 0 && x.Type.Scale < leastTrimmedScale {
		x = b.Cast(x, plan.Type{Type: decimalType(decimal.MaxPrecision, leastTrimmedScale)})
	}
	return withLogical(x, plan.PaddedNumeric)
}

// pgWidthBucket numbers equal buckets from the first bound to the second, which may be the lower one.
func pgWidthBucket(b *Builder, args []*plan.Expr) *plan.Expr {
	x, from, to, count := args[0], args[1], args[2], args[3]
	zero, one := plan.Integer(0), plan.Integer(1)
	scaled, width := b.PostgresOperator("*", count, b.PostgresOperator("-", x, from)), b.PostgresOperator("-", to, from)
	invalid := plan.Or(b.Operator("<=", count, zero), b.Operator("=", from, to))
	var inside *plan.Expr
	if x.Is(types.F64) {
		inside = b.Function("trunc", b.Operator("+", b.PostgresOperator("/", scaled, width), one))
		invalid = plan.Or(invalid, b.Function("isnan", x), plan.Not(b.Function("isfinite", width)))
	} else {
		inside = b.Operator("+", b.PostgresFunction("div", scaled, width), one)
	}
	precedes := func(bound *plan.Expr) *plan.Expr {
		return plan.Case(b.Operator("<", from, to), b.Operator("<", x, bound), b.Operator(">", x, bound))
	}
	bucket := plan.Case(precedes(from), zero, precedes(to), b.Cast(inside, pgTypes["int8"]), b.Operator("+", count, one))
	given := plan.And(plan.IsNotNull(x), plan.IsNotNull(from), plan.IsNotNull(to), plan.IsNotNull(count))
	return plan.OnlyIf(given, b.pgFailIf(invalid, "width_bucket needs different finite bounds and a positive count", bucket))
}

// pgWholePower multiplies a numeric by itself, as far as PostgreSQL does not round the result.
func pgWholePower(b *Builder, args []*plan.Expr) *plan.Expr {
	const maxExponent = 16
	exponent, _ := strconv.Atoi(args[1].Text)
	if args[1].Op != plan.OpLiteral || exponent < 1 || exponent > maxExponent || exponent*int(args[0].Type.Scale) > bareScale {
		return pgNumericFunction("power")(b, args)
	}
	product := args[0]
	for range exponent - 1 {
		product = b.Operator("*", product, args[0])
	}
	return withLogical(product, plan.PaddedNumeric)
}

func pgWholeQuotient(b *Builder, args []*plan.Expr) *plan.Expr {
	multiple := b.Operator("-", args[0], b.Operator("%", args...))
	digits := b.Call("sql_pg_quotient", b.plainText(multiple), b.plainText(args[1]), plan.Integer(0))
	return b.Cast(digits, plan.Type{Type: decimalType(decimal.MaxPrecision, 0)})
}

// pgRoundTo builds round or trunc. A constant number of places becomes the scale of the result.
func pgRoundTo(name string, prepare func(b *Builder, x *plan.Expr, places int) *plan.Expr) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		x, places := args[0], args[1]
		if !places.IsInteger() || places.Int > decimal.MaxPrecision {
			return withLogical(b.Function(name, x, places), plan.PaddedNumeric)
		}
		rounded := b.Function(name, prepare(b, x, int(places.Int)), places)
		return b.Cast(rounded, plan.Type{Type: decimalType(decimal.MaxPrecision, int(max(places.Int, 0)))})
	}
}
