// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// branchDecl parses [BRANCHED BY name | UNBRANCHED].
func (p *parser) branchDecl() ast.BranchDecl {
	start := p.tok.Span.Offset
	if p.accept("BRANCHED BY") {
		name := p.named(ident.KindBranch)
		return ast.BranchDecl{Node: p.from(start), Branch: &name}
	}
	omitted := !p.accept("UNBRANCHED")
	return ast.BranchDecl{Node: p.from(start), Omitted: omitted}
}

// routeBranch parses the branch clause of a bound route. SET builds a key only directly after
// BRANCHED BY name.
func (p *parser) routeBranch() ast.RouteBranch {
	start := p.tok.Span.Offset
	r := ast.RouteBranch{BranchDecl: p.branchDecl()}
	if r.Branch != nil && p.accept("SET") {
		r.Set = p.assignments()
	}
	r.Node = p.from(start)
	return r
}
