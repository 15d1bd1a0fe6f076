// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"math"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// fieldType reads the type of a field.
func (p *parser) fieldType() (types.Type, fault.Span) {
	start := p.tok.Span.Offset
	return p.typeBelow(0), p.spanFrom(start)
}

// typeBelow reads a type that is nested in depth others.
func (p *parser) typeBelow(depth int) types.Type {
	p.expected.add("ARRAY", groupType)
	p.expected.add("VEC", groupType)
	if p.atCompositeType() {
		p.checkTypeDepth(depth + 1)
		return p.compositeType(func() types.Type { return p.typeBelow(depth + 1) })
	}
	vec := p.is("VEC")
	if !vec && !p.is("ARRAY") {
		scalar := p.scalarType()
		if p.tok.Kind == lex.Sign && p.tok.Text == "[" {
			p.refuse(fault.SyntaxUnexpected, p.tok.Span, "a list type is not written with brackets",
				"write VEC<"+scalar.String()+">, or ARRAY<"+scalar.String()+", 3> for a fixed length")
		}
		return scalar
	}
	p.checkTypeDepth(depth + 1)
	p.advance()
	p.advising("name the type of the elements, as in VEC<STRING> or ARRAY<F32, 3>", func() { p.expectSign("<") })
	item := p.typeBelow(depth + 1)
	if p.is("OPTIONAL") {
		p.refuse(fault.SyntaxUnexpected, p.tok.Span, "the elements of a list cannot be null",
			"write OPTIONAL after `>`, or use LIST<type>")
	}
	if vec {
		p.advising("a VEC has no length; ARRAY<F32, 3> has a fixed one", func() { p.expectSign(">") })
		return types.VecOf(item)
	}
	p.advising("an ARRAY needs its length, as in ARRAY<F32, 3>; a VEC has any length", func() { p.expectSign(",") })
	var dims []uint32
	for more := true; more; more = p.acceptSign(",") {
		p.checkTypeDepth(depth + len(dims) + 1 + item.Depth())
		dims = append(dims, p.axis())
	}
	p.expectSign(">")
	return types.ArrayOf(item, dims...)
}

// scalarType reads a scalar type with its parameters.
func (p *parser) scalarType() types.Type {
	p.expected.add("DECIMAL", groupType)
	if p.is("DECIMAL") || p.is("NUMERIC") {
		p.advance()
		return p.decimalParameters()
	}
	scalar, _ := p.scalar()
	return types.Of(scalar)
}

// decimalParameters reads `(precision [, scale])`.
func (p *parser) decimalParameters() types.Type {
	const hint = "DECIMAL(12, 2) has 12 digits, of which 2 follow the point"
	p.advising(hint, func() { p.expectSign("(") })
	precision := p.number()
	if precision.Value == 0 || precision.Value > decimal.MaxPrecision {
		p.refuse(fault.SyntaxNumber, precision.Span, "the precision of a DECIMAL must be from 1 to 38", hint)
	}
	var scale ast.Uint
	if p.acceptSign(",") {
		scale = p.number()
	}
	if scale.Value > precision.Value {
		p.refuse(fault.SyntaxNumber, scale.Span, "the scale of a DECIMAL cannot exceed its precision", hint)
	}
	p.expectSign(")")
	return types.DecimalOf(int(precision.Value), int(scale.Value))
}

// axis reads one length of an ARRAY.
func (p *parser) axis() uint32 {
	p.expected.add("length", groupClass)
	if p.tok.Kind != lex.Int {
		p.fail()
	}
	n := p.tok.Value
	if n == 0 || n > math.MaxInt32 {
		p.refuse(fault.SyntaxNumber, p.tok.Span, "the length of an ARRAY must be from 1 to 2147483647",
			"use VEC for a list that may be empty")
	}
	p.advance()
	return uint32(n)
}

func (p *parser) checkTypeDepth(depth int) {
	if depth > types.MaxDepth {
		p.refuse(fault.SyntaxLimit, p.tok.Span, "types are nested more than "+strconv.Itoa(types.MaxDepth)+" levels deep",
			"each VEC, LIST, MAP and STRUCT and each length of an ARRAY is one level")
	}
}
