// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// modelLimits parses MAX MEMORY, TIMEOUT and THREADS, each at most once, in any order.
func (p *parser) modelLimits() (l ast.ModelLimits) {
	for {
		switch {
		case l.MaxMemory.Text == "" && p.accept("MAX MEMORY"):
			l.MaxMemory = p.size()
		case l.Timeout.Text == "" && p.accept("TIMEOUT"):
			l.Timeout = p.duration("TIMEOUT")
		case l.Threads.Value == 0 && p.accept("THREADS"):
			l.Threads = p.count("THREADS")
		default:
			return l
		}
	}
}

// tensorInputs parses {tensor = expression, ..}.
func (p *parser) tensorInputs() (list []ast.TensorInput) {
	p.expectSign("{")
	p.list(func() {
		in := ast.TensorInput{Tensor: p.tensor()}
		p.expectSign("=")
		in.Value = p.expr()
		list = append(list, in)
	})
	p.expectSign("}")
	return list
}

// tensorOutputs parses {tensor, ..}.
func (p *parser) tensorOutputs() (list []ast.Tensor) {
	p.expectSign("{")
	p.list(func() { list = append(list, p.tensor()) })
	p.expectSign("}")
	return list
}

// tensor parses 'name' DENSE TENSOR<element>[dimensions].
func (p *parser) tensor() (t ast.Tensor) {
	start := p.tok.Span.Offset
	p.advice = "a tensor is written 'name' DENSE TENSOR<F32>[BATCH, 2]; `nervixd model inspect` prints those of a model"
	t.Name = p.text()
	p.expect("DENSE TENSOR")
	p.expectSign("<")
	var span fault.Span
	if t.Element, span = p.scalar(); !slices.Contains(ast.TensorElements, t.Element) {
		p.refuse(fault.SyntaxUnexpected, span, "a tensor cannot hold "+t.Element.String(),
			"the elements are F32, F64, I32, I64, BOOL or STRING")
	}
	p.expectSign(">")
	p.expectSign("[")
	if !p.acceptSign("]") {
		p.list(func() {
			p.checkTypeDepth(len(t.Dims) + 1)
			t.Dims = append(t.Dims, p.dim())
		})
		p.expectSign("]")
	}
	t.Node, p.advice = p.from(start), ""
	return t
}

func (p *parser) dim() ast.Dim {
	switch {
	case p.accept("BATCH"):
		return ast.DimBatch
	case p.accept("DYNAMIC"):
		return ast.DimDynamic
	case p.tok.Kind == lex.Int && p.tok.Value == 0:
		p.refuse(fault.SyntaxNumber, p.tok.Span, "the length of an axis must not be 0",
			"use DYNAMIC for an axis that may be empty")
	}
	return ast.Dim(p.axis())
}
