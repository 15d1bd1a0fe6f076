// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// explainable is the table of statements. It is assigned in init because that table refers to
// parseExplain.
var explainable []choice[statementForm]

func init() { explainable = statements }

func parseExplain(p *parser, start int) ast.Statement {
	if p.accept("TRANSACTION") {
		return parseDescribeTransaction(p, start)
	}
	analyze := p.skipWord("ANALYZE")
	p.skipMaterialized()
	if p.accept("VIEW") {
		view := &ast.ExplainView{Analyze: analyze, Name: p.named(ident.KindView), Format: p.format()}
		view.Node = p.from(start)
		return view
	}
	s := &ast.Explain{Analyze: analyze, Verbose: p.accept("VERBOSE")}
	first := p.tok.Span
	if p.atQuery() {
		p.sql.interactive = true
		query := p.outermostQuery()
		s.Statement = &ast.QueryStatement{Node: query.Node, Query: query, Parameters: p.sql.parameters}
		s.Format = p.format()
		s.Node = p.from(start)
		return s
	}
	if analyze {
		p.unsupported("EXPLAIN ANALYZE of this statement", "it takes a query, or VIEW and a name")
	}
	if !p.is("EXPLAIN") {
		s.Statement = choose(p, explainable).parse(p, first.Offset)
	}
	if s.Statement == nil || !ast.TraitsOf(s.Statement).Queueable() {
		p.refuse(fault.SyntaxUnexpected, first, "EXPLAIN needs a statement that changes an existing domain",
			"it takes a query, CREATE, ALTER or DROP of a domain's objects, REBIND, RESET, START and STOP")
	}
	s.Format = p.format()
	s.Node = p.from(start)
	return s
}

func parseDescribeTransaction(p *parser, start int) ast.Statement {
	s := &ast.DescribeTransaction{}
	if p.expected.add("string", groupClass); p.tok.Kind == lex.String {
		s.ID = new(p.text())
	}
	if p.accept("OPERATION") {
		s.Operation = new(p.count("OPERATION"))
	}
	s.Format = p.format()
	s.Node = p.from(start)
	return s
}
