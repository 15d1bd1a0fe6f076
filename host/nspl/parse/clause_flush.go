// SPDX-License-Identifier: Apache-2.0

package parse

import "github.com/nervix-go/nervix/host/nspl/ast"

// flush parses [FLUSH IMMEDIATE | FLUSH EACH duration MAX BATCH SIZE size].
func (p *parser) flush() ast.Flush {
	start := p.tok.Span.Offset
	if !p.accept("FLUSH") {
		return ast.Flush{Omitted: true}
	}
	return p.flushBody(start)
}

// flushBody parses what follows FLUSH.
func (p *parser) flushBody(start int) (f ast.Flush) {
	if p.accept("IMMEDIATE") {
		f.Immediate = true
	} else {
		p.expect("EACH")
		f.Each = p.duration("the flush interval")
		p.expect("MAX BATCH SIZE")
		f.MaxBatch = p.size()
	}
	f.Node = p.from(start)
	return f
}
