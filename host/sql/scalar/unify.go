// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// Coerce converts x implicitly, as the argument for a parameter of type to.
func (b *Builder) Coerce(x *plan.Expr, to types.Type) *plan.Expr {
	target := plan.Type{Type: to}
	switch {
	case x.Type.Equal(to) && x.Type.Logical != plan.Untyped:
		return x
	case !b.coerces(x, to):
		b.Fail(fault.SQLType, "expected "+TypeName(target)+", found "+TypeName(x.Type), conversionHint(x.Type, target))
	}
	if isWide(x) {
		target.Logical = x.Type.Logical
	} else if to.Scalar == types.Datetime && x.Type.Logical != plan.Untyped { // a date becomes a wall-clock time
		target.Logical = plan.LocalTime
	}
	return b.Cast(x, target)
}

// coerces reports whether x converts implicitly to a type.
func (b *Builder) coerces(x *plan.Expr, to types.Type) bool {
	switch {
	case x.Type.Equal(to), x.Type.Narrowed().Equal(to), isNull(x), isStringLiteral(x), expr.ConvertsList(x.Type.Type, to):
		return true
	case isNumber(x) && to.Scalar.Float(), x.Type.Scalar.Integer() && to.Scalar.Integer():
		return true
	}
	common, ok := b.CommonType(x.Type, plan.Type{Type: to})
	return ok && common.Equal(to) && !x.Is(types.Bool)
}

// Condition converts x to a BOOLEAN. A number is true unless it is zero.
func (b *Builder) Condition(x *plan.Expr) *plan.Expr {
	if isPrimitive(x.Type) {
		return b.Cast(x, plan.TypeOf(types.Bool))
	}
	return b.Coerce(x, boolType)
}

// Unify converts values implicitly to their common type. A string literal takes the type of the others.
func (b *Builder) Unify(values ...*plan.Expr) []*plan.Expr { return b.unify(values, b.CommonType) }

// UnifyColumns is Unify for the sides of a set operation. If one is text, even a literal, the others
// become text.
func (b *Builder) UnifyColumns(values ...*plan.Expr) []*plan.Expr {
	values = slices.Clone(values)
	for i, x := range values {
		if isStringLiteral(x) {
			values[i] = withLogical(x, plan.Plain)
		}
	}
	return b.unify(values, b.columnType)
}

// columnType is CommonType for set operations, in which text prevails even inside lists and structs.
func (b *Builder) columnType(x, y plan.Type) (_ plan.Type, ok bool) {
	if t, ok := b.CommonType(x, y); ok && t.IsNested() {
		return t, true
	}
	if x.IsNested() && y.IsNested() {
		return combineParts(x, y, b.columnType)
	}
	if isVarchar(y) {
		x, y = y, x
	}
	if isVarchar(x) && y.IsScalar() && y.Scalar != types.Bytes && y.Scalar != types.String {
		return x, true
	}
	return b.equalityType(x, y)
}

func isVarchar(t plan.Type) bool {
	return t.Scalar == types.String && (t.Logical == plan.Plain || t.Logical == plan.Untyped)
}

// unify converts values to the type that results from combining theirs in pairs.
func (b *Builder) unify(values []*plan.Expr, combine func(x, y plan.Type) (plan.Type, bool)) []*plan.Expr {
	values = b.withFallbacks(values)
	common := b.Null().Type
	add := func(t plan.Type) {
		combined, ok := combine(common, t)
		if !ok {
			b.Fail(fault.SQLType, TypeName(common)+" and "+TypeName(t)+" have no common type", conversionHint(common, t))
		}
		common = combined
	}
	// Literals come last, because their type depends on that of the others.
	for _, x := range values {
		if !isStringLiteral(x) && !x.IsInteger() {
			add(x.Type)
		}
	}
	for _, x := range values {
		switch {
		case !x.IsInteger(), common.Scalar == types.U64 && x.Int >= 0:
		case common.Scalar == types.Decimal:
			add(plan.Type{Type: exactDecimal(x)})
		default:
			add(x.Type)
		}
	}
	if isVarchar(common) || isNullType(common) && slices.ContainsFunc(values, isStringLiteral) {
		common = plan.TypeOf(types.String)
	}
	if isJSON(common) && slices.ContainsFunc(values, isNonJSONLiteral) {
		common = plan.TypeOf(types.String)
	}
	return b.castAll(values, common)
}

// CommonType returns the type to which two others convert implicitly. ok is false if there is none.
// Optional and Sensitive have no meaning in the result.
func (b *Builder) CommonType(x, y plan.Type) (_ plan.Type, ok bool) {
	switch {
	case isNullType(x):
		return y, true
	case isNullType(y), sameType(x, y):
		return x, true
	}
	if t, ok := b.commonNestedType(x, y); ok {
		return t, true
	}
	if x.Scalar == types.WideDatetime || y.Scalar == types.WideDatetime {
		t, ok := b.CommonType(narrowed(x), narrowed(y))
		return widened(t), ok
	}
	if t, ok := commonTimeType(x, y); ok {
		return t, true
	}
	switch {
	case isNumberType(x) && isNumberType(y):
		return plan.Type{Type: commonNumber(x.Type, y.Type)}, true
	case x.Scalar == types.Bool && y.Scalar.Integer():
		return y, true
	case y.Scalar == types.Bool && x.Scalar.Integer():
		return x, true
	}
	return plan.Type{Type: x.Type}, x.Equal(y.Type)
}

// equalityType is CommonType for = and IN, which also convert text and booleans to the other side's type.
func (b *Builder) equalityType(x, y plan.Type) (_ plan.Type, ok bool) {
	if isVarchar(y) || y.Scalar == types.Bool && !isVarchar(x) {
		x, y = y, x
	}
	if t, ok := b.CommonType(x, y); ok && y.Logical != plan.UUID {
		return t, true
	}
	if x.IsNested() {
		return combineParts(x, y, b.equalityType)
	}
	return y, isNullType(x) || x.Scalar == types.String || x.Scalar == types.Bool && isNumberType(y)
}

// commonNumber returns the type that holds the values of two numeric types, as far as one exists.
func commonNumber(x, y types.Type) types.Type {
	switch p, q := x.Scalar, y.Scalar; {
	case x.Equal(y):
		return x
	case p == types.F64 || q == types.F64:
		return doubleType
	case p.Float() || q.Float():
		return types.Of(types.F32)
	case p.Integer() && q.Integer() && p != types.U64 && q != types.U64:
		return integerType
	}
	x, y = decimalFor(x), decimalFor(y)
	scale := int(max(x.Scale, y.Scale))
	return decimalType(int(max(x.Precision-x.Scale, y.Precision-y.Scale))+scale, scale)
}

// decimalFor returns a decimal type that holds all values of an integer or decimal type.
func decimalFor(t types.Type) types.Type {
	if t.Scalar == types.Decimal {
		return t
	}
	return decimalType(20, 0)
}

// exactDecimal is decimalFor the type of x, but no wider than a literal needs.
func exactDecimal(x *plan.Expr) types.Type {
	if x.IsInteger() {
		return decimalType(len(strconv.FormatInt(x.Int, 10)), 0)
	}
	return decimalFor(x.Type.Type)
}

// widen converts a narrow integer to BIGINT, so that arithmetic does not overflow early.
func (b *Builder) widen(x *plan.Expr) *plan.Expr {
	if x.Type.Scalar.Integer() && !x.Is(types.U64) {
		return b.Coerce(x, integerType)
	}
	return x
}
