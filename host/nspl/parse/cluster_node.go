// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

func parseInvite(p *parser, start int) ast.Statement {
	s := &ast.ChangeNode{Verb: ast.InviteNode}
	if p.accept("VALID") {
		s.Valid = new(p.duration("the validity"))
	}
	s.Node = p.from(start)
	return s
}

func changeNode(verb ast.NodeVerb) func(*parser, int) ast.Statement {
	return func(p *parser, start int) ast.Statement {
		s := &ast.ChangeNode{Verb: verb, Name: p.named(ident.KindNode)}
		s.Node = p.from(start)
		return s
	}
}

func parseRebalance(p *parser, start int) ast.Statement {
	return &ast.ChangeNode{Node: p.from(start), Verb: ast.Rebalance}
}

func parseAlterCluster(p *parser, start int) ast.Statement {
	s := &ast.ChangeNode{Verb: ast.AlterCluster}
	p.expect("SET REBALANCE")
	if !p.accept("OFF") {
		p.expect("AFTER")
		s.After = new(p.duration("the delay"))
	}
	s.Node = p.from(start)
	return s
}
