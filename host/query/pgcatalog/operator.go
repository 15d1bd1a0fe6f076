// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"math"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/query/pgcatalog/syntax"
)

// comparisons has the result of each operator if its left operand is less, equal and greater.
var comparisons = map[string][3]bool{
	"<": {true, false, false}, "<=": {true, true, false}, "=": {false, true, false},
	">": {false, false, true}, ">=": {false, true, true}, "<>": {true, false, true},
}

// bindOperator applies the operator e.Name. It replaces the operands with their converted forms.
func (b *binder) bindOperator(e *syntax.Expr, args []*expr) *expr {
	if len(args) == 1 {
		args = []*expr{literal(typesByName["int2"], int64(0)), args[0]}
	}
	if e.Name == "||" {
		return b.bindConcatenation(e, args)
	}
	for i, arg := range args { // a quotient or an untyped operand may have a fraction
		if arg.typ == wholeNumericType && (e.Name == "/" || args[1-i].typ == unknownType) {
			args[i] = b.convert(arg, numericType)
		}
	}
	var result *pgType
	var apply func(left, right value) value
	if t := commonType(args[0].typ, args[1].typ); t != nil {
		result, apply = b.x.findOperator(e.Name, t.known())
	}
	if apply == nil {
		failAt(e.Span, fault.QueryFunction, "operator does not exist: %s %s %s", args[0].typ, e.Name, args[1].typ)
	}
	if args[0].typ.class == textClass && strings.Contains(e.Name, "~") {
		args[1] = b.convert(args[1], textType) // as a "char", a pattern would lose all but one character
	}
	b.unify(e.Span, args)
	return b.binary(result, args, apply)
}

// binary applies a function to two operands unless one is null.
func (b *binder) binary(t *pgType, args []*expr, apply func(left, right value) value) *expr {
	return &expr{typ: t, eval: func() value {
		b.x.checkCancelled()
		left, right := args[0].eval(), args[1].eval()
		if left == nil || right == nil {
			return nil
		}
		return apply(left, right)
	}}
}

// findOperator returns an operator for two operands of type t, or nil.
func (x *execution) findOperator(name string, t *pgType) (result *pgType, apply func(left, right value) value) {
	isOneOf := func(names ...string) bool { return slices.Contains(names, name) }
	outcomes, isComparison := comparisons[name]
	switch {
	case isComparison && t.class == recordClass:
		return boolType, func(l, r value) value { return compareRecords(l.(*list).items, r.(*list).items, outcomes) }
	case isComparison:
		return boolType, func(l, r value) value { return outcomes[compare(l, r)+1] }
	case t.class == intClass && isOneOf("+", "-", "*", "/", "%", "&", "|", "#", "<<", ">>"):
		return t, func(l, r value) value { return checkRange(intArithmetic(name, l.(int64), r.(int64)), t) }
	case t.class == floatClass && isOneOf("+", "-", "*", "/"):
		return t, func(l, r value) value { return x.fractionArithmetic(name, l.(float64), r.(float64), t) }
	case t.class == textClass && isOneOf("~", "~*", "!~", "!~*", "~~", "~~*", "!~~", "!~~*"):
		syntax, negated := strings.CutPrefix(name, "!")
		return boolType, func(l, r value) value {
			return x.regexp(syntax, r.(string), l.(string)).MatchString(l.(string)) != negated
		}
	case t.class == arrayClass && name == "@>":
		return boolType, func(l, r value) value { return countMembers(r.(*list), l.(*list)) == len(r.(*list).items) }
	case t.class == arrayClass && name == "<@":
		return boolType, func(l, r value) value { return countMembers(l.(*list), r.(*list)) == len(l.(*list).items) }
	case t.class == arrayClass && name == "&&":
		return boolType, func(l, r value) value { return countMembers(l.(*list), r.(*list)) > 0 }
	}
	return nil, nil
}

// compareRecords returns NULL if the outcome depends on a null member.
func compareRecords(left, right row, outcomes [3]bool) value {
	certain := true
	for i := range left {
		if left[i] == nil || right[i] == nil {
			certain = false
		} else if order := compare(left[i], right[i]); order != 0 {
			return valueIf(certain || outcomes[0] == outcomes[2], outcomes[order+1])
		}
	}
	return valueIf(certain, outcomes[1])
}

// countMembers returns how many of the candidates are in an array.
func countMembers(candidates, array *list) (count int) {
	members := map[value]bool{}
	for _, item := range array.items {
		members[item] = item != nil
	}
	for _, item := range candidates.items {
		if members[item] {
			count++
		}
	}
	return count
}

func intArithmetic(operator string, a, b int64) (result int64) {
	if b == 0 && (operator == "/" || operator == "%") {
		fail(fault.ValueDivision, "division by zero")
	}
	overflow := false
	switch operator {
	case "+":
		result = a + b
		overflow = (result > a) != (b > 0)
	case "-":
		result = a - b
		overflow = (result < a) != (b > 0)
	case "*":
		result = a * b
		overflow = b != 0 && result/b != a || a == math.MinInt64 && b == -1
	case "/":
		result = a / b
		overflow = a == math.MinInt64 && b == -1
	case "%":
		result = a % b
	case "&":
		result = a & b
	case "|":
		result = a | b
	case "#":
		result = a ^ b
	case "<<":
		result = a << (b & 63)
	case ">>":
		result = a >> (b & 63)
	}
	if overflow {
		failRange(int8Type)
	}
	return result
}

func floatArithmetic(operator string, a, b float64) float64 {
	switch operator {
	case "+":
		return a + b
	case "-":
		return a - b
	case "*":
		return a * b
	}
	if b == 0 {
		fail(fault.ValueDivision, "division by zero")
	}
	return a / b
}

func (b *binder) bindConcatenation(e *syntax.Expr, args []*expr) *expr {
	if args[0].typ.class != arrayClass && args[1].typ.class != arrayClass {
		texts := []*expr{b.convert(args[0], textType), b.convert(args[1], textType)}
		return b.binary(textType, texts, func(l, r value) value { return b.x.computed(l.(string) + r.(string)) })
	}
	for i, arg := range args {
		if arg.typ.class != arrayClass && arg.typ != unknownType {
			args[i] = b.listOf(arrayOf(arg.typ, e.Span), []*expr{arg})
		}
	}
	return &expr{typ: b.unify(e.Span, args).element.array, eval: func() value {
		left, right := args[0].eval(), args[1].eval()
		return valueIf(left != nil || right != nil, b.x.computed(newList(slices.Concat(itemsOf(left), itemsOf(right)))))
	}}
}

// itemsOf returns the items of an array, which may be null.
func itemsOf(array value) []value {
	if array == nil {
		return nil
	}
	return array.(*list).items
}
