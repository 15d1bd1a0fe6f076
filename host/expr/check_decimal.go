// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Decimals are the exception to exact typing: beside a decimal, other decimals, integers and number
// literals convert implicitly, because none of them loses a digit.

var floatType = types.Of(types.F64)

func isDecimal(o operand) bool { return o.typ.Scalar == types.Decimal }

// integerDigits is the precision that holds every value of an integer type.
var integerDigits = map[types.Scalar]int{
	types.I8: 3, types.U8: 3, types.I16: 5, types.U16: 5, types.I32: 10, types.U32: 10, types.I64: 19, types.U64: 20,
}

// asDecimal returns o as a decimal with the same value, or unchanged if it is not an exact number.
// A literal gets the smallest type that holds it.
func (c *checker) asDecimal(o operand) operand {
	text := o.spelling
	if o.literal && o.typ.Scalar == types.I64 {
		if col, failures := evalConstant(o.node); failures.Len() == 0 {
			text = strconv.FormatInt(loop.View[int64](col.fixed)[0], 10)
		}
	}
	switch {
	case text != "":
		return decimalLiteral(o, text)
	case o.typ.Scalar.Integer():
		return c.convertDecimal(o, types.DecimalOf(integerDigits[o.typ.Scalar], 0))
	}
	return o
}

// decimalLiteral returns o with the value of text, or unchanged if that has too many digits.
func decimalLiteral(o operand, text string) operand {
	whole, fraction, _ := strings.Cut(text, ".")
	scale := len(strings.TrimRight(fraction, "0"))
	precision := max(len(strings.TrimLeft(whole, "-0"))+scale, 1)
	if precision > decimal.MaxPrecision || strings.ContainsAny(text, "eE") {
		return o
	}
	v, err := decimal.Parse([]byte(text), precision, scale)
	if err != nil {
		return o
	}
	col := column{kind: types.Decimal, n: 1, konst: true, fixed: loop.Raw([]uint64{v.Lo, uint64(v.Hi)})}
	o.typ, o.node = types.DecimalOf(precision, scale), &constant{col}
	return o
}

// negatedSpelling returns the spelling of a literal after unary minus.
func negatedSpelling(text string) string {
	if rest, negative := strings.CutPrefix(text, "-"); negative || text == "" {
		return rest
	}
	return "-" + text
}

// convertDecimal casts o from or to a decimal. A value that does not fit fails its row.
func (c *checker) convertDecimal(o operand, to types.Type) operand {
	o.node, o.typ = newDecimalCast(o.node, o.typ, to, false), to
	return c.fold(o)
}

// promoteToDecimal converts a literal that the type holds exactly.
func (c *checker) promoteToDecimal(o *operand, to types.Type) {
	exact := c.asDecimal(*o)
	if !isDecimal(exact) || exact.typ.Scale > to.Scale {
		return
	}
	if col, failures := evalConstant(newDecimalCast(exact.node, exact.typ, to, false)); failures.Len() == 0 {
		o.typ, o.node = to, &constant{col}
	}
}

// assign is promote for a value that a field or an argument receives. It also converts a decimal that
// needs no rounding.
func (c *checker) assign(o *operand, to types.Type) {
	c.promote(o, to)
	if isDecimal(*o) && to.Scalar == types.Decimal && o.typ.Scale <= to.Scale {
		*o = c.convertDecimal(*o, to)
	}
}

// promoteForEquality is promote for a value that is only compared with those of the type. A number that
// a decimal type cannot hold equals none of them.
func (c *checker) promoteForEquality(o *operand, to types.Type) {
	if to.Scalar != types.Decimal {
		c.promote(o, to)
		return
	}
	exact := c.asDecimal(*o)
	if !isDecimal(exact) {
		return
	}
	if exact.typ.Scale != to.Scale {
		exact.node = &call{site: newSite("comparison", to, []operand{exact}), work: rescaleSaturating}
	}
	exact.typ = to
	*o = c.fold(exact)
}

// commonDecimal converts the exact numbers among operands to decimals, and returns the type that holds
// them all as far as 38 digits allow. It does nothing unless one is a decimal already.
func (c *checker) commonDecimal(operands ...*operand) (_ types.Type, ok bool) {
	if !slices.ContainsFunc(operands, func(o *operand) bool { return isDecimal(*o) }) {
		return types.Type{}, false
	}
	whole, scale := 0, 0
	for _, o := range operands {
		*o = c.asDecimal(*o)
		p, s := o.typ.Digits()
		whole, scale = max(whole, p-s), max(scale, s)
	}
	return types.DecimalOf(min(whole+scale, decimal.MaxPrecision), scale), true
}

// unifyDecimals converts operands to their common decimal type, and reports whether they have one.
func (c *checker) unifyDecimals(operands ...*operand) bool {
	to, ok := c.commonDecimal(operands...)
	for _, o := range operands {
		if isDecimal(*o) {
			*o = c.convertDecimal(*o, to)
		}
	}
	return ok
}

// unifyCompared is unify for the two sides of a comparison, which never fails a row. At most one side
// changes its scale, and if that overflows, it is beyond every value of the other.
func (c *checker) unifyCompared(x, y *operand) {
	to, ok := c.commonDecimal(x, y)
	if !ok {
		c.unify(x, y)
		return
	}
	c.promoteForEquality(x, to)
	c.promoteForEquality(y, to)
}

// decimalArithmetic checks an operator of which at least one operand is a decimal.
func (c *checker) decimalArithmetic(e *ast.Binary, x, y operand) operand {
	sign, op := "`"+e.Op.String()+"`", arithOps[e.Op]
	x, y = c.asDecimal(x), c.asDecimal(y)
	if !isDecimal(x) || !isDecimal(y) {
		c.same(sign, e.OpSpan, x, y)
		return bad(e.Where())
	}
	typ, work := types.DecimalOf(decimal.MaxPrecision, int(max(x.typ.Scale, y.typ.Scale))), addDecimals
	switch op {
	case opAdd:
	case opSub:
		work = subtractDecimals
	case opMul:
		typ.Scale, work = x.typ.Scale+y.typ.Scale, multiplyDecimals
	case opDiv:
		typ, work = floatType, divideDecimals
	case opRem:
		work = decimalRemainders
	}
	if typ.Scale > decimal.MaxPrecision {
		return c.report(e.OpSpan, fault.ExprType, "the product of "+x.typ.String()+" and "+y.typ.String()+
			" has more than 38 digits after the point", "round an operand first, or convert both to F64")
	}
	operands := []operand{x, y}
	for i, o := range operands {
		if op != opMul && op != opDiv && o.typ.Scale < typ.Scale {
			widened := &call{site: newSite(sign, typ, []operand{o}), work: roundDecimals(decimal.TowardZero)}
			operands[i].node, operands[i].typ = widened, typ
			operands[i] = c.fold(operands[i])
		}
	}
	if op == opDiv || op == opRem {
		c.warnOfDivisor(y)
	}
	return c.decimalOperation(sign, typ, work, operands...)
}

func (c *checker) decimalOperation(name string, typ types.Type, work func(*frame), args ...operand) operand {
	return c.derived(typ, &call{site: newSite(name, typ, args), work: work}, args...)
}

var roundings = map[string]decimal.Rounding{
	"round": decimal.HalfAwayFromZero, "trunc": decimal.TowardZero, "floor": decimal.Floor, "ceil": decimal.Ceiling,
}

// decimalCall checks a call of a function that has its own form for decimals, and reports whether it is
// one. For a function such as sqrt, it converts the decimals among args to F64 instead.
func (c *checker) decimalCall(f *Function, args []operand) (_ operand, ok bool) {
	for i, a := range args {
		if isDecimal(a) && f.Result.Scalar == types.F64 && f.At(i).Has(floatType) {
			args[i] = c.convertDecimal(a, floatType)
		}
	}
	if len(args) == 0 || args[0].typ.Leaf() != types.Decimal {
		return operand{}, false
	}
	x := args[0]
	precision, scale := x.typ.LeafType().Digits()
	mode, rounds := roundings[f.Name]
	switch {
	case x.typ.Depth() == 1 && (f.Name == "sum" || f.Name == "mean"):
		typ := types.DecimalOf(decimal.MaxPrecision, scale)
		if f.Name == "mean" {
			typ = floatType
		}
		x.optional = true
		return c.decimalOperation(f.Name, typ, sumDecimalLists, x), true
	case !isDecimal(x):
	case f.Name == "abs":
		return c.decimalOperation(f.Name, x.typ, mapDecimals(decimal.Value.Abs), x), true
	case f.Name == "sign":
		return c.decimalOperation(f.Name, types.DecimalOf(1, 0), mapDecimals(decimalSign), x), true
	case rounds && len(args) == 1:
		return c.decimalOperation(f.Name, types.DecimalOf(precision, 0), roundDecimals(mode), x), true
	case rounds:
		return c.roundToPlaces(f, mode, x, args[1]), true
	}
	return operand{}, false
}

// roundToPlaces checks round(x, places). A constant number of places becomes the scale.
func (c *checker) roundToPlaces(f *Function, mode decimal.Rounding, x, places operand) operand {
	if !c.arguments(f, []operand{{typ: floatType}, places}) {
		return bad(places.span)
	}
	precision, scale := x.typ.Digits()
	if places.constant {
		col, _ := evalConstant(places.node)
		n, ok := constantNumber(&constant{col})
		if ok {
			scale = int(min(max(n, 0), float64(scale)))
		}
		if ok && n >= 0 {
			return c.decimalOperation(f.Name, types.DecimalOf(precision, scale), roundDecimals(mode), x, places)
		}
	}
	if scale == int(x.typ.Scale) { // 99 may become 100
		precision = min(precision+1, decimal.MaxPrecision)
	}
	return c.decimalOperation(f.Name, types.DecimalOf(precision, scale), roundDecimalsToPlaces(mode), x, places)
}
