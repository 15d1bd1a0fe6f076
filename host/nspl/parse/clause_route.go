// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// routes reads one or more routes of a node.
func (p *parser) routes(k *ast.Kind) []ast.Route {
	var list []ast.Route
	for {
		start := p.tok.Span.Offset
		if len(list) > 0 && !p.accept("TO") {
			return list
		}
		if len(list) == 0 {
			p.expect("TO")
		}
		p.offered = map[string]bool{}
		r := ast.Route{To: p.named(ident.KindRelay)}
		switch k.Routes {
		case ast.PlainRoutes:
			p.noteAll(notes{"BRANCHED UNBRANCHED": "the branch of " + withArticle(k.Noun()) + " is declared once, before its first TO"})
			r.Construct, r.Flush = p.construct(), p.flush()
		case ast.BoundRoutes:
			r.Construct, r.Branch, r.Flush = p.construct(), p.routeBranch(k), p.flush()
		case ast.GuestRoutes:
			if p.accept("SET") {
				r.Construct.Set = p.assignments()
			}
			if p.accept("WHERE") {
				r.Construct.Where = p.expr()
			}
		}
		r.OnError = p.messagePolicy()
		r.Node = p.from(start)
		list = append(list, r)
	}
}
