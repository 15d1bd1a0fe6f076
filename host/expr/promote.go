// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/expr/scan"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// promote converts o to the given type if o is a literal that fits it. Otherwise it leaves o
// unchanged, and the caller reports the mismatch.
func (c *checker) promote(o *operand, to types.Type) {
	if !o.literal || o.typ.Equal(to) && !o.emptyVec {
		return
	}
	if o.typ.IsList() && to.IsList() {
		c.promoteList(o, to.Item())
		return
	}
	if to.Scalar == types.Decimal {
		c.promoteToDecimal(o, to)
		return
	}
	var col column
	var fits bool
	switch from := o.typ.Scalar; {
	case from == types.I64 && to.Scalar.Float():
		col, fits = exactFloat(o.node, to.Scalar)
	case from == types.I64 && to.Scalar.Integer(), from == types.F64 && to.Scalar == types.F32:
		converted, failures := evalConstant(newCast(o.node, from, to.Scalar, false, false))
		col, fits = converted, failures.Len() == 0
	case from == types.String && to.Scalar.Temporal():
		converted, failures := evalConstant(c.castTemporal(*o, to, o.span, false).node)
		col, fits = converted, failures.Len() == 0
	case from == types.String && to.Scalar == types.Datetime:
		col, fits = datetimeLiteral(o.node)
	}
	if fits {
		o.typ, o.node = to, &constant{col}
	}
}

// exactFloat converts a constant I64 to a float type and reports whether that type holds it exactly.
func exactFloat(integer node, to types.Scalar) (column, bool) {
	col, failures := evalConstant(integer)
	if failures.Len() > 0 {
		return column{}, false
	}
	n := loop.View[int64](col.fixed)[0]
	rounded, col := float64(n), fixedConstant(types.F64, float64(n))
	if to == types.F32 {
		rounded, col = float64(float32(n)), fixedConstant(types.F32, float32(n))
	}
	return col, rounded < 1<<63 && int64(rounded) == n
}

// datetimeLiteral parses a string literal as RFC 3339. The offset defaults to UTC and the time of
// day to midnight.
func datetimeLiteral(literal node) (column, bool) {
	text, _ := constantText(literal)
	for _, omitted := range []string{"", "Z", "T00:00:00Z"} {
		if ns, ok := scan.Datetime([]byte(string(text) + omitted)); ok {
			return fixedConstant(types.Datetime, ns), true
		}
	}
	return column{}, false
}

// unify promotes the literals among operands to the type of the first operand that is not a literal.
// If there are only literals, a float decides the type.
func (c *checker) unify(operands ...*operand) {
	for _, date := range operands {
		if date.typ.Scalar == types.Date {
			for _, o := range operands {
				restoreDates(o, date.typ)
			}
			break
		}
	}
	var to types.Type
	for _, o := range operands {
		if !o.literal && o.typ.Scalar != types.Invalid {
			to = o.typ
			break
		}
		if o.typ.Leaf().Float() || len(o.items) > 0 && to.Scalar == types.Invalid {
			to = o.typ
		}
	}
	for _, o := range operands {
		c.promote(o, to)
	}
}

// unifyAll is unify for a slice. If there are only literals, they get the type want, unless it is zero.
func (c *checker) unifyAll(operands []operand, want types.Type) {
	pointers := make([]*operand, len(operands))
	for i := range operands {
		pointers[i] = &operands[i]
	}
	if !c.unifyDecimals(pointers...) {
		c.unify(append(pointers, &operand{typ: want})...)
	}
}

// mismatchHint explains how to give two operands the same type after unify could not.
func mismatchHint(a, b operand) string {
	if a.constant && !b.constant {
		a, b = b, a
	}
	x, y := a.typ.Scalar, b.typ.Scalar
	switch {
	case !a.typ.IsScalar() || !b.typ.IsScalar(), x == types.Bytes, y == types.Bytes:
		return ConversionHint(b.typ, a.typ)
	case b.literal && x == types.Datetime && y == types.String:
		return "write a time as '2026-03-01', '2026-03-01 09:00:00' or '2026-03-01T10:00:00+01:00'"
	case x == types.Decimal && y.Float(), y == types.Decimal && x.Float():
		return "a float is not exact: convert it with `x AS DECIMAL(p, s)`, or the decimal with `x AS F64`"
	case b.literal && x.Integer() && y.Integer():
		return "the literal is outside the range of " + x.String() + ": convert the other side with `x AS I64`"
	case x.Numeric() && y.Numeric() && x.Float() != y.Float():
		if y.Float() {
			x = y
		}
		return "convert the integer with `x AS " + x.String() + "`; only an integer literal that " +
			x.String() + " holds exactly converts implicitly"
	}
	return "types are not converted implicitly: write `x AS " + a.typ.String() + "`"
}
