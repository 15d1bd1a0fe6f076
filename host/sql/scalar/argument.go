// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A query with parameters of unknown types is bound twice. The first time, such a parameter behaves like the
// literal NULL, and the first conversion that is applied to it decides its type.

// spareDigits is how many more decimal places a parameter has than the DECIMAL that it is combined with.
const spareDigits = 10

// Parameter returns the value of $number.
func (b *Builder) Parameter(number int) *plan.Expr {
	if b.env.AdHoc == nil || number > len(b.env.AdHoc.Parameters) {
		b.Fail(fault.SQLUnsupported, "parameters are not supported here", "write the value")
	}
	p := &b.env.AdHoc.Parameters[number-1]
	if p.Type.Scalar == types.Invalid && b.Inferring {
		return plan.Argument(number-1, b.Null().Type)
	}
	return b.settleParameter(number - 1)
}

// settleParameter returns the parameter with an index, which takes its fallback type unless it has one.
func (b *Builder) settleParameter(index int) *plan.Expr {
	p := &b.env.AdHoc.Parameters[index]
	switch {
	case p.Type.Scalar != types.Invalid:
	case p.Fallback.Leaf() != types.Invalid:
		p.Type = p.Fallback
	default:
		p.Type = stringType
	}
	return plan.Argument(index, plan.Type{Type: p.Type})
}

// fallback returns the type that x has without a context, if it is a parameter that has no type yet.
func (b *Builder) fallback(x *plan.Expr) types.Type {
	if !isUntypedParameter(x) {
		return types.Type{}
	}
	return b.env.AdHoc.Parameters[x.Int].Fallback
}

// withFallbacks prepares values for a conversion to their common type. If none of them has a type,
// the parameters that are not text take their own, so that `$1 > '10'` compares 9.5 as a number.
func (b *Builder) withFallbacks(values []*plan.Expr) []*plan.Expr {
	hasType := func(x *plan.Expr) bool { return !isNull(x) && !isStringLiteral(x) }
	if !b.Inferring || slices.ContainsFunc(values, hasType) {
		return values
	}
	values = slices.Clone(values)
	for i, x := range values {
		if t := b.fallback(x); t.Leaf() != types.Invalid && t.Scalar != types.String {
			values[i] = b.settleParameter(int(x.Int))
		}
	}
	return values
}

// rejectEncodedBytes fails if the text x, which is converted to bytes, may come from a parameter
// that has become text for lack of a context, as in a VALUES subquery. The cast would not decode the
// base64 or hexadecimal digits in which clients send bytes.
func (b *Builder) rejectEncodedBytes(x *plan.Expr) {
	if b.env.AdHoc == nil || x.Op == plan.OpLiteral {
		return
	}
	for i, p := range b.env.AdHoc.Parameters {
		if p.MayBeBytes && p.Type.Leaf() == types.String {
			b.Fail(fault.SQLType, fmt.Sprintf("$%d can be text or bytes", i+1),
				fmt.Sprintf("cast it, as in $%d::BLOB or $%[1]d::TEXT", i+1))
		}
	}
}

func isUntypedParameter(x *plan.Expr) bool { return x.Op == plan.OpArgument && isNull(x) }

// InferExactly sets the type of x if it is a parameter without one. It returns other values unchanged.
func (b *Builder) InferExactly(x *plan.Expr, t plan.Type) *plan.Expr {
	if !isUntypedParameter(x) || isNullType(t) {
		return x
	}
	p := &b.env.AdHoc.Parameters[x.Int]
	switch {
	case p.Type.Scalar != types.Invalid:
	case p.Fallback.Scalar == types.Decimal && t.Scalar.Integer():
		p.Type = p.Fallback
	default:
		p.Type, p.MayBeBytes = t.Type, false
	}
	return plan.Argument(int(x.Int), plan.Type{Type: p.Type})
}

// infer is InferExactly for an implicit conversion, which must not round the argument or limit its size.
func (b *Builder) infer(x *plan.Expr, t plan.Type) *plan.Expr {
	if !isUntypedParameter(x) {
		return x
	}
	precision, scale := t.Digits()
	isHugeInteger := scale == 0 && precision > decimal.MaxPrecision-spareDigits
	if t.Scalar == types.Decimal && !isHugeInteger {
		t.Type = decimalType(decimal.MaxPrecision, max(scale, min(scale+spareDigits, decimal.MaxPrecision/2)))
	}
	return b.InferExactly(x, t)
}

// classTypes has the type that a parameter takes as the argument of a function that accepts several.
var classTypes = map[string]types.Type{
	"NUMBER": doubleType, "INTEGER": integerType, "DECIMAL": sqlapi.AnyDecimal, "TEMPORAL": datetimeType,
}

// PostgresLiteral reads a string literal by PostgreSQL's input syntax, if the query came through that port. It
// returns other values unchanged.
func (b *Builder) PostgresLiteral(x *plan.Expr, t types.Type) *plan.Expr {
	if b.env.AdHoc == nil || !b.env.AdHoc.Postgres || !isStringLiteral(x) || t.Equal(stringType) {
		return x
	}
	index, err := b.env.AdHoc.ParseLiteral(t, x.Text)
	if err != nil {
		code := cmp.Or(fault.CodeOf(err), fault.ValueSyntax)
		b.FailAt(x.Span, code, "the string is not a valid "+TypeName(plan.Type{Type: t}), "")
	}
	return plan.Argument(index, plan.Type{Type: t}).WrittenAs(x)
}

// driverLiteral prepares a string literal for a conversion to t, if it has a form in which PostgreSQL's
// drivers put values into SQL text. It returns other values unchanged.
//
// An array such as '{1,2}' has no other meaning. But '\x4142' is three bytes in our dialect, so it is
// hexadecimal only where it meets stored values: in a write, or in a comparison with a column.
func (b *Builder) driverLiteral(x *plan.Expr, t types.Type) *plan.Expr {
	if b.env.AdHoc == nil || !b.env.AdHoc.Postgres || !isStringLiteral(x) {
		return x
	}
	if t.IsList() && t.Item().IsScalar() && strings.HasPrefix(x.Text, "{") {
		return b.PostgresLiteral(x, t)
	}
	digits, hasPrefix := strings.CutPrefix(x.Text, `\x`)
	isHex := hasPrefix && len(digits)%2 == 0 && strings.Trim(digits, "0123456789abcdefABCDEF") == ""
	if isHex && t.Equal(blobType) && (b.env.AdHoc.ForWrite || b.ComparesColumn) {
		return b.SafeCall("hex_decode", plan.String(digits))
	}
	return x
}

// inferQuantified types the operands of `x op ANY (list)` by each other.
func (b *Builder) inferQuantified(x, list *plan.Expr) (_, _ *plan.Expr) {
	if isUntypedParameter(x) && isUntypedParameter(list) { // neither gives the other a context
		x = b.withFallbacks([]*plan.Expr{x})[0]
	}
	if isNull(x) && isUntypedParameter(list) && b.fallback(list).IsList() {
		list = b.settleParameter(int(list.Int))
	}
	listType := types.ListOf(x.Type.Type)
	switch {
	case isList(list):
		x = b.infer(x, list.Type.Element())
	case isStringLiteral(list):
		list = b.PostgresLiteral(list, listType)
	default:
		list = b.infer(list, plan.Type{Type: listType})
	}
	return x, list
}

// MemberKernel tests whether a value is in a list that is the same for all rows.
const MemberKernel = "sql_member"

// constantMembership returns `x = ANY (list)` as a lookup in a hash set, or nil unless the list is constant.
// Stored plans do not use it, because an older node could not run them.
func (b *Builder) constantMembership(x, list *plan.Expr) *plan.Expr {
	varies := func(e *plan.Expr) bool {
		// A cast of the list is a lambda, whose own parameters have greater numbers than the enclosing ones.
		return e.Op == plan.OpColumn || e.Op == plan.OpParameter && e.Int <= int64(b.parameters) || e.Volatile
	}
	if b.env.AdHoc == nil || !isList(list) || list.Contains(varies) {
		return nil
	}
	common, ok := b.CommonType(x.Type, list.Type.Element())
	if !ok || !common.IsScalar() || common.Logical == plan.Untyped {
		return nil
	}
	if x.Type.Logical == plan.UUID {
		common.Logical = plan.UUID
	}
	return b.SafeCall(MemberKernel, b.Cast(x, common), b.Cast(list, plan.ListOf(common)))
}

// IsInfallible reports whether x fails for no row, and needs no function or hash map of the domain.
func IsInfallible(x *plan.Expr) bool {
	if x.Contains(func(e *plan.Expr) bool { return e.Op == plan.OpCall && variesAtRunTime(e) }) {
		return false
	}
	// The constants in `s LIKE $1` and `ts > now() - $1` can be invalid, but no row is then at fault.
	return !needsGuard(x.Replace(func(e *plan.Expr) *plan.Expr {
		if e.Op == plan.OpCall && (e.Text == "sql_like_pattern" || e.Text == "sql_add_interval") && e.ReadsNoColumn() {
			return plan.Null(e.Type)
		}
		return nil
	}))
}

// literalArguments returns x with literals in place of parameters, for an operand that must be a constant. If their
// values are not known yet, it returns example, and the query must be compiled again before it runs.
func (b *Builder) literalArguments(x, example *plan.Expr) *plan.Expr {
	known := true
	replaced := b.InferExactly(x, example.Type).Replace(func(e *plan.Expr) *plan.Expr {
		if e.Op != plan.OpArgument || !e.Type.IsScalar() || int(e.Int) >= len(b.env.AdHoc.Parameters) {
			return nil
		}
		p := &b.env.AdHoc.Parameters[e.Int]
		p.Literal = true
		if p.Value == nil {
			known = false
			return nil
		}
		return literalOf(p.Value, plan.Type{Type: e.Type.Type})
	})
	switch {
	case !known && x.Type.IsList():
		return b.list(example)
	case !known:
		return example
	case replaced != x:
		return b.Fold(replaced)
	}
	return x
}

// valueCode returns the code for an invalid constant. PostgreSQL's clients expect that of a row with this value.
func (b *Builder) valueCode(code fault.Code) fault.Code {
	if b.env.AdHoc != nil && b.env.AdHoc.Postgres {
		return code
	}
	return fault.SQLType
}
