// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
)

const (
	castHint  = "convert a value with CAST(x AS type)"
	epochHint = "use epoch(t), epoch_ms(t), to_timestamp(seconds) or epoch_ms(milliseconds)"
)

// maxDigits is the greatest precision of a decimal.
const maxDigits = 38

// sqlTypeNames replaces the NSPL names of types in a message.
var sqlTypeNames = strings.NewReplacer(
	"STRING", "VARCHAR", "DATETIME", "TIMESTAMP", "I64", "BIGINT", "F64", "DOUBLE", "F32", "REAL", "BOOL_", "BOOL_",
	"BOOL", "BOOLEAN", "an ARRAY or VEC", "a list")

func typeName(t types.Type) string { return sqlTypeNames.Replace(t.String()) }

func decimalType(precision, scale int) types.Type {
	return types.Type{Scalar: types.Decimal, Precision: uint8(min(max(precision, 1), maxDigits)), Scale: uint8(scale)}
}

func (v *value) isNumber() bool { return v.typ.Scalar.Numeric() || v.is(types.Decimal) }

// null returns the NULL of a type. It converts implicitly to any other.
func (c *compiler) null(t types.Type) *value {
	v := c.apply(c.nullText(t))
	v.op = opNull
	return v
}

func (c *compiler) nullText(t types.Type) string {
	switch {
	case t.Scalar == types.Bytes:
		return "hex_decode(nullif('', ''))"
	case t.IsComposite() && t.Scalar != types.Array:
		return "CAST(NULL AS " + t.String() + ")"
	case t.Scalar == types.Vec:
		return "vec(" + c.nullText(t.Item()) + ")"
	}
	return "CAST(nullif('', '') AS " + t.String() + ")"
}

// number returns a numeric literal: an integer, a decimal, or a double if it has an exponent or too many digits.
func (c *compiler) number(text string) *value {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return c.integer(n)
	}
	whole, fraction, _ := strings.Cut(text, ".")
	digits := len(strings.TrimLeft(whole, "-0")) + len(fraction)
	t := doubleType
	if digits <= maxDigits && !strings.ContainsAny(text, "eE") {
		t = decimalType(digits, len(fraction))
	}
	v := c.apply("CAST(" + quote(text) + " AS " + t.String() + ")")
	v.text = text
	c.rejectFailingConstant(v, "the number is out of range", "a DOUBLE is at most 1.79e308")
	return v
}

// rejectFailingConstant evaluates a constant, which would otherwise fail every row.
func (c *compiler) rejectFailingConstant(v *value, message, hint string) {
	program := expr.Compile(c.checkText(v.render(nil), argumentScope(nil), expr.Options{}))
	result := program.Eval(&expr.Env{Rows: 1})
	result.Array.Release()
	if result.Failed.Len() > 0 {
		c.fail(fault.SQLType, message, hint)
	}
}

// cast converts v as CAST does.
func (c *compiler) cast(v *value, to types.Type) *value {
	result := c.convert(v, to, "CAST")
	if v.op == opString && result != v {
		hint := "check the spelling and the range of the value"
		if to.Scalar == types.Datetime {
			hint = "write a time from 1678 to 2261 as '2026-03-01', '2026-03-01 09:00:00' or '2026-03-01T10:00:00+01:00'"
		}
		c.rejectFailingConstant(result, "the string is not a valid "+typeName(to), hint)
		result.fallible = false
	}
	return result
}

// convert implements the function keyword, which is CAST or TRY_CAST.
func (c *compiler) convert(v *value, to types.Type, keyword string) *value {
	c.rejectInterval(v)
	if v.typ.Equal(to) {
		return v
	}
	if v.op == opNull {
		return c.null(to)
	}
	as := func(operand string, t types.Type) string { return keyword + "(" + operand + " AS " + t.String() + ")" }
	from := v.typ.Scalar
	template := as("@1", to)
	switch {
	case expr.ConvertsList(v.typ, to):
		// The names of members are text from the user, so the type is passed as an argument.
		return c.apply(keyword+"(@1 AS @2)", v, c.intern(&value{template: to.String()}))
	case !v.typ.IsScalar() || !to.IsScalar():
		c.fail(fault.SQLType, typeName(v.typ)+" cannot be converted to "+typeName(to), "convert its elements instead")
	case to.Scalar == types.String:
		template = cmp.Or(textTemplate(v), template)
	case from == types.String && to.Scalar == types.Datetime:
		template = strings.ToLower(strings.TrimSuffix(keyword, "CAST")) + "to_datetime(@1)"
	case from == types.Datetime || to.Scalar == types.Datetime:
		c.fail(fault.SQLType, typeName(v.typ)+" cannot be converted to "+typeName(to), epochHint)
	case from == types.String && to.Scalar == types.Bytes:
		template = "bytes_from_utf8(@1)"
	case from == types.String && to.Scalar.Integer():
		template = as(as("trim(@1)", decimalType(maxDigits, 0)), to)
	case from == types.String:
		template = as("trim(@1)", to)
	case from.Float() && to.Scalar.Integer():
		template = as("round_even(@1)", to)
	case v.isLiteral() && keyword == "CAST":
		// The result remains a literal, so that it can be an element of IN.
		return c.apply(as(v.template, to))
	}
	result := c.apply(template, v)
	result.fallible = v.fallible || from == types.String
	return result
}

// textTemplate returns the conversion of v to VARCHAR, or "" if it is the same as in NSPL.
func textTemplate(v *value) string {
	switch {
	case v.date:
		return "format_datetime('%F', @1)"
	case v.is(types.Datetime):
		return `regexp_replace(format_datetime('%F %T.%f', @1), '\.?0*$', '')`
	case v.typ.Scalar.Float():
		return `regexp_replace(CAST(@1 AS STRING), '^-?\d+$', '${0}.0')`
	case v.is(types.Bytes):
		return "bytes_to_utf8(@1)"
	}
	return ""
}

// isUntyped reports whether v is a literal that takes its type from its use.
func (v *value) isUntyped() bool { return v.op == opNull || v.op == opString }

// coerce converts v implicitly, as an argument of type to.
func (c *compiler) coerce(v *value, to types.Type) *value {
	c.rejectInterval(v)
	widens := v.isNumber() && to.Scalar.Float() || v.typ.Scalar.Integer() && to.Scalar.Integer()
	if !v.typ.Equal(to) && !v.isUntyped() && !widens && !expr.ConvertsList(v.typ, to) {
		c.fail(fault.SQLType, "expected "+typeName(to)+", found "+typeName(v.typ), conversionHint(v.typ, to))
	}
	return c.cast(v, to)
}

// conversionHint returns the remedy for a mismatch of two types.
func conversionHint(a, b types.Type) string {
	if a.Scalar == types.Datetime && b.Scalar.Numeric() || a.Scalar.Numeric() && b.Scalar == types.Datetime {
		return epochHint
	}
	return castHint
}

// unify converts values implicitly to their common type.
func (c *compiler) unify(values ...*value) []*value {
	var common *value
	for _, v := range values {
		switch {
		case common == nil, common.op == opNull, common.op == opString && v.op != opNull:
			common = v
		case v.isUntyped():
		case v.isNumber() && common.isNumber():
			common = &value{valueType: valueType{typ: commonNumber(common, v)}}
		case common.is(types.List) && expr.ConvertsList(v.typ, common.typ):
		case v.is(types.List) && expr.ConvertsList(common.typ, v.typ):
			common = v
		case !v.typ.Equal(common.typ):
			c.fail(fault.SQLType, typeName(common.typ)+" and "+typeName(v.typ)+" have no common type",
				conversionHint(common.typ, v.typ))
		}
	}
	converted := make([]*value, len(values))
	for i, v := range values {
		converted[i] = c.cast(v, common.typ)
	}
	return converted
}

func commonNumber(a, b *value) types.Type {
	x, y := a.typ.Scalar, b.typ.Scalar
	switch {
	case a.typ.Equal(b.typ), x == types.U64 && b.op == opInteger && b.integer >= 0:
		return a.typ
	case x == types.F64 || y == types.F64:
		return doubleType
	case x.Float() || y.Float():
		return types.Of(types.F32)
	case x.Integer() && y.Integer() && x != types.U64 && y != types.U64:
		return integerType
	}
	p, q := a.exactDecimal(), b.exactDecimal()
	scale := int(max(p.Scale, q.Scale))
	return decimalType(int(max(p.Precision-p.Scale, q.Precision-q.Scale))+scale, scale)
}

// exactDecimal returns a decimal type that holds an integer or decimal.
func (v *value) exactDecimal() types.Type {
	switch {
	case v.is(types.Decimal):
		return v.typ
	case v.op == opInteger:
		return decimalType(len(strconv.FormatInt(v.integer, 10)), 0)
	}
	return decimalType(20, 0)
}

// widen converts a narrow integer to BIGINT, so that arithmetic does not overflow early.
func (c *compiler) widen(v *value) *value {
	if v.typ.Scalar.Integer() && v.typ.Scalar.Bits() < 64 {
		return c.cast(v, integerType)
	}
	return v
}

// required returns v as a value that fails its row if it is null.
func (c *compiler) required(v *value) *value {
	if !v.optional {
		return v
	}
	return oneOf(c.call("not_null", v), v)
}

// oneOf returns result, which always equals one of the choices, as a DATE if they all are.
func oneOf(result *value, choices ...*value) *value {
	date := result.is(types.Datetime)
	for _, v := range choices {
		date = date && (v.date || v.op == opNull)
	}
	return result.with(func(v *value) { v.date = date })
}
