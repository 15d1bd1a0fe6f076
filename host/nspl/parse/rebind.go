// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

func parseRebind(p *parser, start int) ast.Statement {
	s := &ast.Rebind{Resource: p.named(ident.KindResource)}
	p.expect("TO")
	s.Version = p.version()
	if p.accept("FOR") {
		seen := map[ident.Name]bool{}
		p.list(func() {
			p.advising("repeat the kind before each name: FOR WASM PROCESSOR a, WASM PROCESSOR b", func() { p.expect("WASM PROCESSOR") })
			one := p.named(ident.KindWASM)
			if seen[one.Name] {
				p.refuse(fault.SyntaxUnexpected, one.Span, "WASM PROCESSOR "+string(one.Name)+" is named twice", "list each processor once")
			}
			seen[one.Name] = true
			s.For = append(s.For, one)
		})
	}
	s.Node = p.from(start)
	return s
}
