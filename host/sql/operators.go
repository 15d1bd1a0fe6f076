// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// operator applies an SQL operator. AND, OR and || take any number of operands.
func (c *compiler) operator(op string, args []*value) *value {
	x := args[0]
	switch op {
	case "+", "-", "*", "/", "//", "%":
		return c.arithmetic(op, x, args[1])
	case "negate":
		return c.negate(x)
	case "and", "or":
		return c.logic(op, args)
	case "not":
		return c.apply("(NOT @1)", c.coerce(x, boolType))
	case "is null":
		return c.call("is_null", x)
	case "is distinct from":
		return c.apply("(@1 IS DISTINCT FROM @2)", c.unify(args...)...)
	case "like", "ilike":
		// A backslash escapes in NSPL, but not in SQL.
		return c.apply(op+`(@1, replace(@2, '\', '\\'))`, c.coerce(x, stringType), c.coerce(args[1], stringType))
	case "between":
		return c.logic("and", []*value{c.compare(">=", x, args[1]), c.compare("<=", x, args[2])})
	case "in":
		return c.membership(args)
	case "||":
		return c.concatenate(args)
	case "case":
		return c.conditional(args)
	case "at time zone":
		return c.atTimeZone(x, args[1])
	case "index":
		return c.index(x, args[1])
	case "list":
		if !slices.ContainsFunc(args, func(v *value) bool { return v.optional || v.typ.IsNested() }) {
			return c.call("vec", c.unify(args...)...)
		}
		return c.call("list_of", c.unify(args...)...)
	}
	return c.compare(op, x, args[1])
}

func (c *compiler) compare(op string, x, y *value) *value {
	if x.unit != noUnit && x.unit == y.unit {
		x, y = c.intervalCount(x), c.intervalCount(y)
	}
	if x.op == opJSON && y.op == opString && !json.Valid([]byte(y.text)) {
		c.fail(fault.SQLType, "-> returns JSON, in which strings have quotes", "compare the text that ->> returns")
	}
	operands := c.unify(x, y)
	if operands[0].is(types.Bool) && op != "=" && op != "!=" {
		operands = []*value{c.cast(operands[0], integerType), c.cast(operands[1], integerType)}
	}
	v := c.apply("(@1 "+op+" @2)", operands...)
	v.op = op
	return v
}

// mirrored maps a comparison to the one with its operands exchanged.
var mirrored = map[string]string{"=": "=", "<": ">", "<=": ">=", ">": "<", ">=": "<="}

// comparison matches v as `x op y`, in the order in which accept takes the operands. op is "" if there is none.
func (v *value) comparison(accept func(x, y *value) bool) (x *value, op string, y *value) {
	switch {
	case mirrored[v.op] == "":
	case accept(v.args[0], v.args[1]):
		return v.args[0], v.op, v.args[1]
	case accept(v.args[1], v.args[0]):
		return v.args[1], mirrored[v.op], v.args[0]
	}
	return nil, "", nil
}

// logic joins conditions with AND or OR, as a balanced tree. NSPL evaluates both operands, so one that can
// fail is skipped where the other decides, as in `n != 0 AND x / n > 1`.
func (c *compiler) logic(op string, conditions []*value) *value {
	if len(conditions) == 1 {
		return c.coerce(conditions[0], boolType)
	}
	middle := len(conditions) / 2
	x, y := c.logic(op, conditions[:middle]), c.logic(op, conditions[middle:])
	template := "(@1 " + op + " @2)"
	if y.fallible && op == "and" {
		template = "CASE WHEN NOT @1 THEN FALSE ELSE @1 AND @2 END"
	} else if y.fallible {
		template = "CASE WHEN @1 THEN TRUE ELSE @1 OR @2 END"
	}
	v := c.apply(template, x, y)
	v.op = op
	return v
}

// conjuncts splits a condition at AND.
func (v *value) conjuncts() []*value {
	if v.op != "and" {
		return []*value{v}
	}
	parts := append(v.args[0].conjuncts(), v.args[1].conjuncts()...)
	for i, part := range parts {
		parts[i] = part.with(func(p *value) { p.source = cmp.Or(p.source, v.source) })
	}
	return parts
}

func (c *compiler) negate(x *value) *value {
	switch {
	case x.unit != noUnit:
		return c.scaleInterval(x, c.integer(-1))
	case x.op == opInteger && x.integer != math.MinInt64:
		return c.integer(-x.integer)
	}
	return c.apply("(- @1)", c.widen(x))
}

func (c *compiler) arithmetic(op string, x, y *value) *value {
	if x.unit != noUnit || y.unit != noUnit || x.is(types.Datetime) || y.is(types.Datetime) {
		return c.timeArithmetic(op, x, y)
	}
	for _, v := range []*value{x, y} {
		if !v.isNumber() && v.op != opNull {
			c.fail(fault.SQLType, "`"+op+"` needs numbers, not "+typeName(v.typ), castHint+"; join text with ||")
		}
	}
	if folded := c.foldIntegers(op, x, y); folded != nil {
		return folded
	}
	// A count is zero until its first row arrives, so a ratio would fail although the final one is valid.
	if strings.ContainsAny(op, "/%") && readsCount(y) {
		y = nullIf(c, []*value{y, c.integer(0)})
	}
	operands := c.unify(c.widen(x), c.widen(y))
	switch decimal := operands[0].is(types.Decimal); {
	case op == "/", op == "//" && decimal:
		operands = []*value{c.cast(x, doubleType), c.cast(y, doubleType)}
	case decimal:
		// Each keeps its own scale, which determines that of a product.
		operands = []*value{c.cast(x, x.exactDecimal()), c.cast(y, y.exactDecimal())}
	}
	v := c.apply("(@1 "+op[:1]+" @2)", operands...)
	v.fallible = v.fallible || strings.ContainsAny(op, "/%") && !y.isLiteral()
	return v
}

// readsCount reports whether v is computed from the result of COUNT.
func readsCount(v *value) bool {
	return v.column != nil && v.column.isCount || slices.ContainsFunc(v.args, readsCount)
}

// foldIntegers returns the sum, difference or product of integer literals as a literal, and otherwise nil.
func (c *compiler) foldIntegers(op string, x, y *value) *value {
	if x.op != opInteger || y.op != opInteger {
		return nil
	}
	a, b := big.NewInt(x.integer), big.NewInt(y.integer)
	switch op {
	case "+":
		a.Add(a, b)
	case "-":
		a.Sub(a, b)
	case "*":
		a.Mul(a, b)
	default:
		return nil
	}
	if !a.IsInt64() {
		c.fail(fault.SQLType, "the constant is out of range", "a BIGINT is at most 9.2e18, and an interval 292 years")
	}
	return c.integer(a.Int64())
}

// membership is `args[0] IN (args[1:])`. NSPL's IN takes only literals, so the others are compared singly.
func (c *compiler) membership(args []*value) *value {
	args = c.unify(args...)
	set := []*value{args[0]}
	var tests []*value
	for _, v := range args[1:] {
		if v.isLiteral() && !v.optional {
			set = append(set, v)
		} else {
			tests = append(tests, c.compare("=", args[0], v))
		}
	}
	if len(set) > 1 {
		tests = append(tests, c.apply("(@1 IN ("+placeholders(2, len(set))+"))", set...))
	}
	return c.logic("or", tests)
}

// concatenate is ||, which unlike concat is null if an operand is.
func (c *compiler) concatenate(args []*value) *value {
	if args[0].typ.IsList() {
		return c.call("concat", args...)
	}
	return c.nullIfAnyIs(c.call("concat", c.texts(args)...), args...)
}

func (c *compiler) texts(values []*value) []*value {
	texts := make([]*value, len(values))
	for i, v := range values {
		texts[i] = c.cast(v, stringType)
	}
	return texts
}

// nullIfAnyIs returns result, or null if one of the operands is null.
func (c *compiler) nullIfAnyIs(result *value, operands ...*value) *value {
	var present []*value
	for _, v := range operands {
		if v.optional {
			present = append(present, c.isNotNull(v))
		}
	}
	if len(present) == 0 {
		return result
	}
	return c.onlyIf(c.logic("and", present), result)
}

func (c *compiler) isNotNull(v *value) *value { return c.apply("(NOT is_null(@1))", v) }

// onlyIf returns v where a condition holds, and null elsewhere.
func (c *compiler) onlyIf(condition, v *value) *value {
	result := oneOf(c.apply("CASE WHEN @1 THEN @2 END", condition, v), v)
	result.source = v.source
	return result
}

// conditional is CASE. args has pairs of a condition and a result, and then the default.
func (c *compiler) conditional(args []*value) *value {
	var conditions, results []*value
	var template strings.Builder
	arms := len(args) / 2
	for i := range arms {
		conditions = append(conditions, c.coerce(args[2*i], boolType))
		results = append(results, args[2*i+1])
		fmt.Fprintf(&template, " WHEN @%d THEN @%d", i+1, arms+i+1)
	}
	results = c.unify(append(results, args[len(args)-1])...)
	v := c.apply(fmt.Sprintf("CASE%s ELSE @%d END", &template, len(args)), append(conditions, results...)...)
	return oneOf(v, results...)
}

// index is x[i] or x.i. Elements count from 1, and from the end if i is negative.
func (c *compiler) index(x, i *value) *value {
	if x.is(types.Struct) && x.typ.MemberIndex(c.literalText(i)) < 0 {
		var names []string
		for _, m := range x.typ.Members {
			names = append(names, m.Name)
		}
		c.fail(fault.SQLName, "there is no member `"+i.text+"`", alternatives("members", i.text, names))
	}
	if x.is(types.Struct) || x.is(types.Map) {
		return c.call("member", x, c.coerce(i, stringType))
	}
	if x.typ.IsList() && i.op == opString && x.typ.Item().IsNested() {
		c.fail(fault.SQLType, "a list has no member `"+i.text+"`", "choose an element, as in list[1].name, or "+unnestHint)
	}
	if x.is(types.String) && i.typ.Scalar.Integer() {
		return slice(c, []*value{x, c.widen(i), c.widen(i)})
	}
	if !x.typ.IsList() {
		c.fail(fault.SQLType, typeName(x.typ)+" has no elements or members", "to read JSON text, write doc ->> 'name'")
	}
	i = c.coerce(i, integerType)
	if i.op == opInteger && i.integer > 0 {
		return c.call("nth", x, c.integer(i.integer-1))
	}
	return c.apply("nth(@1, CASE WHEN @2 < 0 THEN count(@1) + @2 ELSE @2 - 1 END)", x, i)
}
