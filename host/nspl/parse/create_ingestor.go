// SPDX-License-Identifier: Apache-2.0

package parse

import "github.com/nervix-go/nervix/host/nspl/ast"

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
