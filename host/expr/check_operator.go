// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"cmp"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

var boolType, stringType = types.Of(types.Bool), types.Of(types.String)

func (c *checker) unary(e *ast.Unary) operand {
	x := c.expr(e.X)
	if !c.typed(x) {
		return bad(e.Where())
	}
	if e.Op == ast.OpNot {
		if x.typ.Scalar != types.Bool {
			return c.report(x.span, fault.ExprType, "NOT needs BOOL, not "+x.typ.String(), "NOT binds tighter than comparisons: write NOT (a > 5)")
		}
		return c.derived(boolType, &not{a: x.node}, x)
	}
	if isDecimal(x) {
		return c.decimalOperation("`-`", x.typ, mapDecimals(decimal.Value.Neg), x)
	}
	if !x.typ.Scalar.Signed() {
		return c.report(x.span, fault.ExprType, "unary `-` needs a signed number, not "+x.typ.String(), "")
	}
	v := c.derived(x.typ, numbers[x.typ.Scalar].negate(x.typ.Scalar, x.node, false), x)
	v.literal, v.spelling = x.literal, negatedSpelling(x.spelling)
	return v
}

var cmpOps = map[ast.Op]cmpOp{ast.OpEq: opEQ, ast.OpNe: opNE, ast.OpLt: opLT, ast.OpLe: opLE, ast.OpGt: opGT, ast.OpGe: opGE}

var arithOps = map[ast.Op]arithOp{ast.OpAdd: opAdd, ast.OpSub: opSub, ast.OpMul: opMul, ast.OpDiv: opDiv, ast.OpMod: opRem}

func (c *checker) binary(e *ast.Binary) operand {
	x, y := c.expr(e.X), c.expr(e.Y)
	if !c.all(x, y) {
		return bad(e.Where())
	}
	if _, ok := arithOps[e.Op]; ok && (isDecimal(x) || isDecimal(y)) {
		return c.decimalArithmetic(e, x, y)
	}
	c.unifyCompared(&x, &y)
	switch {
	case e.Op == ast.OpAnd || e.Op == ast.OpOr:
		return c.logic(e, x, y)
	case e.Op.Comparison():
		return c.comparison(e, x, y)
	default:
		return c.arithmetic(e, x, y)
	}
}

func (c *checker) logic(e *ast.Binary, x, y operand) operand {
	ok := true
	for _, o := range []operand{x, y} {
		if o.typ.Scalar != types.Bool {
			c.report(o.span, fault.ExprType, e.Op.String()+" needs BOOL, not "+o.typ.String(), "")
			ok = false
		}
	}
	if !ok {
		return bad(e.Where())
	}
	return c.derived(boolType, &logic{a: x.node, b: y.node, or: e.Op == ast.OpOr}, x, y)
}

func (c *checker) comparison(e *ast.Binary, x, y operand) operand {
	sign := "`" + e.Op.String() + "`"
	if !x.typ.IsScalar() || !y.typ.IsScalar() {
		return c.report(e.OpSpan, fault.ExprType, sign+" cannot compare "+x.typ.String()+" and "+y.typ.String(),
			"lists cannot be compared")
	}
	if !c.same(sign, e.OpSpan, x, y) {
		return bad(e.Where())
	}
	op := cmpOps[e.Op]
	if op != opEQ && op != opNE && !x.typ.Scalar.Ordered() {
		return c.report(e.OpSpan, fault.ExprType, sign+" is not defined for "+x.typ.String(),
			"numbers, STRING and DATETIME have an order")
	}
	return c.derived(boolType, &compare{a: x.node, b: y.node, op: op}, x, y)
}

func (c *checker) arithmetic(e *ast.Binary, x, y operand) operand {
	sign := "`" + e.Op.String() + "`"
	for _, o := range []operand{x, y} {
		if o.typ.Scalar.Numeric() {
			continue
		}
		hint := ""
		switch {
		case o.typ.Scalar == types.String && e.Op == ast.OpAdd:
			hint = "use concat(a, b) to join text"
		case o.typ.Scalar == types.Datetime:
			hint = "use date_add('hour', 1, t) or date_diff('second', a, b)"
		}
		return c.report(o.span, fault.ExprType, sign+" needs numbers, not "+o.typ.String(), hint)
	}
	if !c.same(sign, e.OpSpan, x, y) {
		return bad(e.Where())
	}
	v := c.derived(x.typ, numbers[x.typ.Scalar].arith(arithOps[e.Op], x.typ.Scalar, x.node, y.node), x, y)
	v.literal = x.literal && y.literal
	if e.Op == ast.OpDiv || e.Op == ast.OpMod {
		c.warnOfDivisor(y)
		v.literal = v.literal && v.typ.Scalar.Float()
	}
	return v
}

func (c *checker) cast(e ast.Expr, to types.Type, toSpan fault.Span, try bool) operand {
	x := c.expr(e)
	if to.IsNested() {
		return c.castNested(x, to, toSpan, try)
	}
	if !c.typed(x) {
		return bad(e.Where())
	}
	from := x.typ.Scalar
	switch {
	case x.typ.IsNested() && !x.typ.IsList():
		return c.report(toSpan, fault.ExprType, x.typ.String()+" does not convert to "+to.String(),
			"read a part of it with member(x, 'name')")
	case !x.typ.IsScalar():
		return c.report(toSpan, fault.ExprType, "lists cannot be converted: "+x.typ.String()+" to "+to.String(),
			ConversionHint(x.typ, to))
	case from.Temporal(), to.Scalar.Temporal():
		return c.castTemporal(x, to, toSpan, try)
	case (from == types.Bytes) != (to.Scalar == types.Bytes):
		return c.report(toSpan, fault.ExprType, from.String()+" does not convert to "+to.String(),
			cmp.Or(ConversionHint(x.typ, to),
				"only functions such as hex_encode and hex_decode convert BYTES"))
	case from == types.Decimal && to.Scalar == types.Datetime, from == types.Datetime && to.Scalar == types.Decimal:
		return c.report(toSpan, fault.ExprType, x.typ.String()+" does not convert to "+to.String(),
			"use from_unix or to_unix, which take and give an I64")
	}
	if to.Scalar == types.Decimal && x.spelling != "" {
		x.typ, x.node = stringType, &constant{textConstant(x.spelling)}
	}
	v := c.derived(to, nil, x)
	if from == types.Decimal || to.Scalar == types.Decimal {
		v.node = newDecimalCast(x.node, x.typ, to, try)
	} else {
		v.node = newCast(x.node, from, to.Scalar, try, c.inList)
	}
	v.optional = v.optional || try
	return v
}

func (c *checker) between(e *ast.Between) operand {
	x, lo, hi := c.expr(e.X), c.expr(e.Low), c.expr(e.High)
	if !c.all(x, lo, hi) {
		return bad(e.Where())
	}
	if !x.typ.IsScalar() || !x.typ.Scalar.Ordered() {
		return c.report(x.span, fault.ExprType, "BETWEEN needs a number, STRING or DATETIME, not "+x.typ.String(), "")
	}
	if !c.unifyDecimals(&x, &lo, &hi) {
		c.unify(&x, &lo, &hi)
	}
	low := c.same("BETWEEN", lo.span, x, lo)
	if !c.same("BETWEEN", hi.span, x, hi) || !low {
		return bad(e.Where())
	}
	return c.derived(boolType, &between{x: x.node, lo: lo.node, hi: hi.node, not: e.Not}, x, lo, hi)
}

func (c *checker) distinct(e *ast.Distinct) operand {
	x, y := c.expr(e.X), c.expr(e.Y)
	if !c.all(x, y) {
		return bad(e.Where())
	}
	if !x.typ.IsScalar() || !y.typ.IsScalar() {
		return c.report(e.Where(), fault.ExprType, "IS DISTINCT FROM cannot compare "+x.typ.String()+" and "+
			y.typ.String(), "lists cannot be compared")
	}
	c.unifyCompared(&x, &y)
	if !c.same("IS DISTINCT FROM", e.Where(), x, y) {
		return bad(e.Where())
	}
	v := c.derived(boolType, &distinct{a: x.node, b: y.node, not: e.Not}, x, y)
	v.optional = false
	return v
}

// in checks [NOT] IN: the elements are constants of exactly the operand's type, evaluated now.
func (c *checker) in(e *ast.In) operand {
	x := c.expr(e.X)
	ok := c.typed(x)
	if ok && (!x.typ.IsScalar() || x.typ.Scalar == types.Bytes) {
		hint := "to search a list, write contains(list, x) or overlap(a, b)"
		if x.typ.IsScalar() {
			hint = "write hex_encode(x) IN ('00ff', ..)"
		}
		c.report(x.span, fault.ExprType, "IN needs a number, BOOL, STRING or DATETIME, not "+x.typ.String(), hint)
		ok = false
	}
	set := make([]column, 0, len(e.List))
	for _, element := range e.List {
		col, good := c.element(x, element, ok)
		if good {
			set = append(set, col)
		} else {
			ok = false
		}
	}
	if !ok {
		return bad(e.Where())
	}
	v := c.derived(boolType, buildMember(x.typ.Scalar, x.node, set, e.Not), x)
	v.optional = x.optional && len(e.List) > 0
	return v
}

func (c *checker) element(x operand, e ast.Expr, comparable bool) (column, bool) {
	outer := c.inList
	c.inList = true
	v := c.expr(e)
	c.inList = outer
	if v.bad {
		return column{}, false
	}
	if v.null {
		c.report(v.span, fault.ExprConstant, "an element of IN cannot be NULL", "test for null with `x IS NULL`")
		return column{}, false
	}
	if !v.constant {
		c.report(v.span, fault.ExprConstant, "an element of IN must be a constant", "write x = a OR x = b")
		return column{}, false
	}
	c.promoteForEquality(&v, x.typ)
	if comparable && !c.same("IN", v.span, x, v) {
		return column{}, false
	}
	col, failures := evalConstant(v.node)
	if failures.Len() > 0 {
		c.report(v.span, fault.ExprConstant, "an element of IN fails: "+failures.Rows[0].Text, "")
		return column{}, false
	}
	if col.null() {
		c.report(v.span, fault.ExprConstant, "an element of IN is null", "")
		return column{}, false
	}
	return col, true
}

// choice checks IF and CASE: all results that are not NULL have one exact scalar type.
func (c *checker) choice(operandExpr ast.Expr, whens []ast.When, other ast.Expr, what string, want types.Type) operand {
	x := &choice{}
	var parts []operand
	var value operand
	ok := true
	if operandExpr != nil {
		value = c.expr(operandExpr)
		if ok = c.typed(value); ok && !value.typ.IsScalar() {
			c.report(value.span, fault.ExprType, "CASE cannot compare "+value.typ.String(), "lists cannot be compared")
			ok = false
		}
		x.operand = value.node
		parts = append(parts, value)
	}
	var results []operand
	for _, w := range whens {
		match, result := c.expr(w.Match), c.expr(w.Then)
		c.promoteForEquality(&match, value.typ)
		ok = c.match(operandExpr != nil, value, match, what) && ok
		x.matches = append(x.matches, match.node)
		parts = append(parts, match)
		results = append(results, result)
	}
	if other != nil {
		results = append(results, c.expr(other))
	}
	c.unifyAll(results, want)
	typ, agreed := c.results(results, what)
	if !ok || !agreed {
		return operand{bad: true}
	}
	x.typ = typ
	v := c.derived(typ, x, append(parts, results...)...)
	v.optional = other == nil
	for i, result := range results {
		v.optional = v.optional || result.optional || result.null
		n := result.node
		if result.null {
			n = &nullOf{typ.Scalar}
		}
		if i < len(whens) {
			x.results = append(x.results, n)
		} else {
			x.other = n
		}
	}
	v.constant = c.constantParts(parts, results)
	return v
}

func (c *checker) constantParts(parts, results []operand) bool {
	for _, o := range append(append([]operand(nil), parts...), results...) {
		if !o.constant && !o.null {
			return false
		}
	}
	return true
}

func (c *checker) match(simple bool, value, match operand, what string) bool {
	switch {
	case !c.typed(match):
		return false
	case simple:
		return value.bad || value.null || c.same("CASE", match.span, value, match)
	case match.typ.Scalar != types.Bool:
		c.report(match.span, fault.ExprType, "a condition of "+what+" must be BOOL, not "+match.typ.String(), "")
		return false
	default:
		return true
	}
}

// results finds the one type of all results.
func (c *checker) results(results []operand, what string) (types.Type, bool) {
	var typ types.Type
	ok, nulls := true, 0
	for _, result := range results {
		switch {
		case result.bad:
			ok = false
		case result.null:
			nulls++
		case !result.typ.IsScalar() && !result.typ.IsComposite():
			c.report(result.span, fault.ExprType, "a result of "+what+" must have a scalar type, not "+result.typ.String(),
				"coalesce chooses between lists; otherwise use one route with WHERE for each case")
			ok = false
		case typ.Scalar == types.Invalid:
			typ = result.typ
		case !typ.Equal(result.typ):
			c.report(result.span, fault.ExprType, "all results of "+what+" must have the same type, not "+typ.String()+
				" and "+result.typ.String(), "")
			ok = false
		}
	}
	if ok && nulls == len(results) {
		c.report(results[0].span, fault.ExprNull, "no result of "+what+" gives NULL a type", "give a result a type, for example coalesce or a conversion")
		return typ, false
	}
	return typ, ok
}
