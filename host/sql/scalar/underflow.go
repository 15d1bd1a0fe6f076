// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// A cast to a float turns a number that is too small into zero, and the text of one that is too large into
// infinity. A parameter must keep its value or be rejected, so its cast fails instead, as PostgreSQL's does.

// maxComparedParameters bounds the size of the condition that isParameterValue returns.
const maxComparedParameters = 64

// mayUnderflow reports whether a cast between primitive types can turn a nonzero number into zero.
// The smallest DECIMAL fits into a REAL.
func mayUnderflow(from, to plan.Type) bool {
	return from.Scalar == types.F64 && to.Scalar == types.F32 || from.Scalar == types.String && to.Scalar.Float()
}

// narrowToFloat is conversion for types that mayUnderflow. If x is the value of a parameter and would
// become zero or infinite, the row fails, or the result is null under try.
func (b *Builder) narrowToFloat(x *plan.Expr, to plan.Type, try bool) *plan.Expr {
	isParameter := b.isParameterValue(x)
	if isParameter == nil {
		return conversion(x, to, try)
	}
	return b.let(x, func(x *plan.Expr) *plan.Expr {
		rounded := conversion(x, to, true)
		isZero := b.Operator("=", rounded, floatLiteral(0, to.Scalar))
		var outOfRange *plan.Expr
		if x.Is(types.String) {
			hasNonzeroDigit := b.Function("regexp_matches", x, plan.String("^[^eE]*[1-9]"))
			outOfRange = plan.And(plan.Or(isZero, b.Function("isinf", rounded)), hasNonzeroDigit)
		} else { // the conversion itself fails on an overflow
			outOfRange = plan.And(isZero, b.Operator("!=", x, floatLiteral(0, types.F64)))
		}
		failure := b.Null()
		if !try {
			reason := "a parameter cannot be converted to " + TypeName(to) + ": " + expr.OutOfRangeText
			failure = raise(b, []*plan.Expr{plan.String(reason)})
		}
		return plan.Case(plan.And(outOfRange, isParameter(x)), b.Cast(failure, to), conversion(x, to, try))
	})
}

// isParameterValue returns a function that builds the condition under which the value of x counts as that
// of a parameter. It returns nil if x cannot have such a value.
//
// A parameter can also reach x through a column of a subquery, or as an element of a list. Those do not
// record their origin, so the condition compares the value with the parameters of its type. It always holds
// if they are many, or nested in more than a list.
func (b *Builder) isParameterValue(x *plan.Expr) func(value *plan.Expr) *plan.Expr {
	if b.env.AdHoc == nil || b.Inferring {
		return nil
	}
	parameters := b.env.AdHoc.Parameters
	always := func(*plan.Expr) *plan.Expr { return plan.Bool(true) }

	// Arguments beyond the parameters are literals of the PostgreSQL port.
	if x.Contains(func(e *plan.Expr) bool { return e.Op == plan.OpArgument && int(e.Int) < len(parameters) }) {
		return always
	}
	if !x.Contains(func(e *plan.Expr) bool { return e.Op == plan.OpColumn || e.Op == plan.OpParameter }) {
		return nil
	}
	var candidates []*plan.Expr
	for i, p := range parameters {
		if !p.Type.Has(x.Type.Scalar) {
			continue
		}
		isFlat := p.Type.IsScalar() || p.Type.IsList() && p.Type.Item().IsScalar()
		if !isFlat || len(candidates) == maxComparedParameters {
			return always
		}
		candidates = append(candidates, plan.Argument(i, plan.Type{Type: p.Type}))
	}
	for i, p := range parameters { // text may have become a DOUBLE on its way
		if x.Is(types.F64) && p.Type.Equal(stringType) && len(candidates) < maxComparedParameters {
			candidates = append(candidates, conversion(plan.Argument(i, plan.Type{Type: p.Type}), x.Type, true))
		}
	}
	if len(candidates) == 0 {
		return nil
	}
	// The sign of a number may have changed on its way.
	return func(value *plan.Expr) *plan.Expr {
		return plan.Or(mapIndexed(candidates, func(p *plan.Expr, _ int) *plan.Expr {
			switch {
			case p.Type.IsList() && value.Is(types.F64):
				negated := b.Operator("-", floatLiteral(0, types.F64), value)
				return plan.Or(b.Function("list_contains", p, value), b.Function("list_contains", p, negated))
			case p.Type.IsList():
				return b.Function("list_contains", p, value)
			case p.Is(types.F64):
				return b.Operator("=", b.Function("abs", value), b.Function("abs", p))
			}
			return b.Operator("=", value, p)
		})...)
	}
}
