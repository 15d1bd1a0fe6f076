// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

var sqlMessagePolicies = []choice[ast.Policy]{
	{"WARN", ast.PolicyWarn}, {"IGNORE", ast.PolicyIgnore}, {"SEND TO", ast.PolicySendTo},
}

// sqlMessagePolicy parses [ON MESSAGE ERROR (WARN | IGNORE | SEND TO letters)] in a table or view.
// It also takes LOG if the source has a sender to which it can return a row.
func (p *parser) sqlMessagePolicy(hasSender bool) *ast.MessagePolicy {
	start := p.tok.Span.Offset
	if !p.accept("ON MESSAGE ERROR") {
		return nil
	}
	policies := sqlMessagePolicies
	if hasSender {
		policies = messagePolicies
	}
	m := &ast.MessagePolicy{Policy: choose(p, policies)}
	if m.Policy == ast.PolicySendTo {
		m.To = p.sqlObject(ident.KindTable)
	}
	m.Node = p.from(start)
	return m
}

func parseReplay(p *parser, start int) ast.Statement {
	s := &ast.Replay{Letters: p.sqlObject(ident.KindTable)}
	if p.accept("SET") {
		p.advising("only the payload of a letter can be changed", func() { p.expect("payload") })
		p.expectSign("=")
		s.Payload = p.sqlExpr()
	}
	if p.accept("WHERE") {
		s.Condition = p.sqlExpr()
	}
	s.Text = p.sqlText(start)
	s.Node = p.from(start)
	return s
}
