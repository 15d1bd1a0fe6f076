// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// invoke parses [INVOKE write_header(name, value), ..].
func (p *parser) invoke() (in ast.Invoke) {
	start := p.tok.Span.Offset
	if !p.accept("INVOKE") {
		return in
	}
	p.list(func() {
		var h ast.HeaderWrite
		call := p.tok.Span.Offset
		p.advising("INVOKE takes calls of write_header(name, value)", func() {
			p.expect("write_header")
			p.expectSign("(")
			h.Name = p.expr()
			p.expectSign(",")
			h.Value = p.expr()
			p.expectSign(")")
		})
		h.Node = p.from(call)
		in.Headers = append(in.Headers, h)
	})
	in.Node = p.from(start)
	return in
}

// batch parses [BATCH MAX MESSAGES count MAX SIZE size].
func (p *parser) batch() *ast.Batch {
	start := p.tok.Span.Offset
	if !p.accept("BATCH") {
		return nil
	}
	return new(p.batchBody(start))
}

// batchBody parses what follows BATCH.
func (p *parser) batchBody(start int) (b ast.Batch) {
	p.expect("MAX MESSAGES")
	if b.MaxMessages = p.number(); b.MaxMessages.Value < 1 || b.MaxMessages.Value > ast.MaxBatchMessages {
		p.refuse(fault.SyntaxNumber, b.MaxMessages.Span, "MAX MESSAGES is out of range",
			fmt.Sprintf("a batch has 1 to %d messages", ast.MaxBatchMessages))
	}
	p.expect("MAX SIZE")
	b.MaxSize = p.size()
	b.Node = p.from(start)
	return b
}
