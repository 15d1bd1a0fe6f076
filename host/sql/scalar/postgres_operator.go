// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

func init() {
	registerPostgres([]pgFunction{
		{"coalesce(any, ...)", unified(coalesce)},
		{"greatest(any, ...)", unified(groupable(selecting("greatest")))},
		{"least(any, ...)", unified(groupable(selecting("least")))},
		{"nullif(any, any)", pgNullIf},
		{"num_nulls(any, ...) int4", pgCountIf(plan.IsNull)},
		{"num_nonnulls(any, ...) int4", pgCountIf(plan.IsNotNull)},
		{"leak_sensitive(any)", func(b *Builder, args []*plan.Expr) *plan.Expr {
			return refined(b.Function("leak_sensitive", args...), args[0].Type)
		}},
	})
}

func unified(build buildFunc) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr { return build(b, b.PostgresUnify(args...)) }
}

func groupable(build buildFunc) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		b.RequireGroupable(args...)
		return build(b, args)
	}
}

func pgCountIf(test func(*plan.Expr) *plan.Expr) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		count := plan.Integer(0)
		for _, x := range args {
			count = b.Operator("+", count, b.Cast(test(x), pgTypes["int8"]))
		}
		return count
	}
}

// pgNullIf returns its first argument with the type that = converts it to. That operator exists for
// any two integers, floats or moments.
func pgNullIf(b *Builder, args []*plan.Expr) *plan.Expr {
	x, common := args[0], b.pgCommonType(args)
	switch t := pgTypeOf(x.Type); {
	case t == pgUnknown, common == "numeric", common == "text":
		x = b.pgCoerce(x, common)
	case common.isFloat() && !t.isFloat():
		x = b.pgCoerce(x, "float8")
	}
	return b.withOperand(x, func(x *plan.Expr) *plan.Expr {
		return plan.Case(b.PostgresOperator("=", x, args[1]), plan.Null(x.Type), x)
	})
}

// PostgresOperator is Operator for PostgreSQL's dialect.
func (b *Builder) PostgresOperator(op string, args ...*plan.Expr) *plan.Expr {
	args = slices.Clone(args)
	if comparison, ok := strings.CutPrefix(op, "any "); ok {
		return b.pgAny(comparison, args[0], args[1])
	}
	if positive := negatedOperators[op]; positive != "" {
		return b.Operator("not", b.PostgresOperator(positive, args...))
	}
	switch op {
	case "and", "or", "not":
		for i, x := range args {
			args[i] = b.PostgresCondition(x)
		}
		return b.Operator(op, args...)
	case "is null":
		return b.Operator(op, args...)
	case "in":
		return b.withOperand(args[0], func(x *plan.Expr) *plan.Expr { return b.pgMembership(x, args[1:]) })
	case "=", "!=", "<", "<=", ">", ">=", "is not distinct from":
		return b.Operator(op, b.PostgresCompared(args...)...)
	case "between":
		return b.withOperand(args[0], func(x *plan.Expr) *plan.Expr {
			return plan.And(b.PostgresOperator(">=", x, args[1]), b.PostgresOperator("<=", x, args[2]))
		})
	case "case":
		return b.pgCase(args)
	case "simple case":
		return b.withOperand(b.PostgresUnify(args[0])[0], func(x *plan.Expr) *plan.Expr {
			for i := 1; i+1 < len(args); i += 2 {
				args[i] = b.PostgresOperator("=", x, args[i])
			}
			return b.pgCase(args[1:])
		})
	case "list":
		return b.pgArray(args)
	case "index":
		return b.pgSubscript(args[0], args[1])
	case "||": // the binder passes a long chain at once
		for _, y := range args[1:] {
			args[0] = b.pgConcatenate(args[0], y)
		}
		return args[0]
	case "negate":
		return b.PostgresFunction("-", args...)
	case "similar to":
		return b.PostgresFunction("~", args[0], pgKernel("similar")(b, args[1:]))
	case "+", "-", "*", "/":
		b.pgWidenReal(args)
		if op != "*" {
			args[0], args[1] = b.withWholeDigits(args[0]), b.withWholeDigits(args[1])
		}
		for i, x := range args { // beside a timestamp, a time counts as an interval
			if other := args[1-i]; x.Is(types.Time) && (isTimestamp(other) || other.Is(types.Date) && op == "-") {
				args[i] = b.pgCoerce(x, "interval")
			}
		}
	}
	return b.PostgresFunction(op, args...)
}

// PostgresCondition is Condition for PostgreSQL's dialect, in which a number is no condition.
func (b *Builder) PostgresCondition(x *plan.Expr) *plan.Expr {
	if t := pgTypeOf(x.Type); !t.coercesTo("bool") {
		b.Fail(fault.SQLType, "a condition must be boolean, not "+string(t), "compare it, as in n <> 0")
	}
	return b.pgCoerce(x, "bool")
}

// pgWidenReal converts two operands to float8 in place, if a float4 meets another kind of number.
func (b *Builder) pgWidenReal(operands []*plan.Expr) {
	x, y := pgTypeOf(operands[0].Type), pgTypeOf(operands[1].Type)
	if x != y && x.isNumber() && y.isNumber() && (x == "float4" || y == "float4") {
		operands[0] = b.pgCoerce(operands[0], "float8")
		operands[1] = b.pgCoerce(operands[1], "float8")
	}
}

// PostgresCompared converts the operands of a comparison or IN to values that compare alike in both dialects.
func (b *Builder) PostgresCompared(operands ...*plan.Expr) []*plan.Expr {
	operands = slices.Clone(operands)
	if len(operands) == 2 {
		b.pgWidenReal(operands)
	}
	b.withVectorLiterals(operands)
	b.requireComparableOIDs(operands)
	common := b.pgCommonType(operands)
	if common == pgRecord {
		b.RejectInPostgres("comparing records", "compare their members")
	}
	if common == "numeric" && slices.ContainsFunc(operands, b.MayOverflow) {
		return b.comparedKeys(operands)
	}
	hasChar := slices.ContainsFunc(operands, isChar)
	for i, x := range operands {
		if hasChar && pgTypeOf(x.Type) == "text" {
			x = b.withOperand(x, b.withoutTrailingSpace)
		}
		// Operator converts these itself, in a way that the planner recognizes in keys and ranges.
		if x.Type.Logical == plan.Untyped || common != "int8" && common != "int4" {
			operands[i] = b.PostgresSortKey(b.pgCoerce(x, common))
		}
	}
	return operands
}

// withoutTrailingSpace fails for a text that ends in a space. Beside a char(n), that space would count
// in a text but not in a varchar, and expressions do not distinguish the two.
func (b *Builder) withoutTrailingSpace(x *plan.Expr) *plan.Expr {
	const message = "a char(n) cannot be compared with text that ends in a space; cast both to one type"
	return b.pgFailIf(b.Function("ends_with", x, plan.String(" ")), message, x)
}

// pgMembership is `x IN (elements)`. Only the constants get a common type.
func (b *Builder) pgMembership(x *plan.Expr, elements []*plan.Expr) *plan.Expr {
	var tests []*plan.Expr
	operands := []*plan.Expr{x}
	for _, element := range elements {
		if element.ReadsNoColumn() {
			operands = append(operands, element)
		} else {
			tests = append(tests, b.PostgresOperator("=", x, element))
		}
	}
	if len(operands) > 1 {
		tests = append(tests, b.Operator("in", b.PostgresCompared(operands...)...))
	}
	return plan.Or(tests...)
}

// pgCase is searchedCase.
func (b *Builder) pgCase(args []*plan.Expr) *plan.Expr {
	last := len(args) - 1
	results := []*plan.Expr{args[last]}
	for i := 1; i < last; i += 2 {
		results = append(results, args[i])
	}
	results = b.PostgresUnify(results...)
	args[last] = results[0]
	for i := 0; i < last; i += 2 {
		args[i] = b.PostgresCondition(args[i])
		args[i+1] = results[1+i/2]
	}
	return b.Fold(plan.Case(args...))
}

func (b *Builder) pgConcatenate(x, y *plan.Expr) *plan.Expr {
	left, right := pgTypeOf(x.Type), pgTypeOf(y.Type)
	both := func(t pgType) bool { return left.coercesTo(t) && right.coercesTo(t) }
	switch {
	case left.isArray() && (right.isArray() || right == pgUnknown), right.isArray() && left == pgUnknown:
		return b.PostgresFunction("array_cat", x, y)
	case left.isArray():
		return b.PostgresFunction("array_append", x, y)
	case right.isArray():
		return b.PostgresFunction("array_prepend", x, y)
	case both("jsonb"), both("bytea"), !left.coercesTo("text") && !right.coercesTo("text"):
		return b.PostgresFunction("||", x, y)
	}
	return b.Operator("||", b.pgText(x), b.pgText(y))
}
