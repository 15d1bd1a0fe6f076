// SPDX-License-Identifier: Apache-2.0

package parse

import "github.com/nervix-go/nervix/host/nspl/ast"

func (p *parser) source() ast.Source {
	start := p.tok.Span.Offset
	return choose(p, sources)(p, start)
}

var sources = []choice[func(p *parser, start int) ast.Source]{{"FILE", parseFileSource}}

func (p *parser) timestamp() *ast.Timestamp {
	start := p.tok.Span.Offset
	if !p.accept("TIMESTAMP") {
		return nil
	}
	t := &ast.Timestamp{}
	if !p.accept("NOW") {
		p.expect("AT")
		field := p.field()
		t.At = &field
	}
	t.Node = p.from(start)
	return t
}
