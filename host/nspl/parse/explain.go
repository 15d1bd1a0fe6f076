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
	if !analyze && p.skipSign("(") {
		analyze = p.explainOptions()
	}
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

// explainOptions parses PostgreSQL's list of options after its opening parenthesis, and reports whether
// ANALYZE is on. The options that only select details have no effect.
func (p *parser) explainOptions() (analyze bool) {
	for more := true; more; more = p.skipSign(",") {
		switch {
		case p.skipWord("ANALYZE", "ANALYSE"):
			analyze = p.explainOptionValue()
		case p.skipWord("VERBOSE", "COSTS", "SETTINGS", "BUFFERS", "WAL", "TIMING", "SUMMARY"):
			p.explainOptionValue()
		case p.skipWords("FORMAT", "TEXT"):
		default:
			p.unsupported("this option of EXPLAIN", "write EXPLAIN or EXPLAIN ANALYZE, which print the plan as text")
		}
	}
	p.expectSign(")")
	if !p.atQuery() && !p.tok.IsWord("VIEW", "MATERIALIZED") {
		p.unsupported("EXPLAIN of this statement with options", "it takes a query, or VIEW and a name")
	}
	return analyze
}

// explainOptionValue parses an optional boolean, which is true by default.
func (p *parser) explainOptionValue() bool {
	return p.skipWord("TRUE", "ON") || !p.skipWord("FALSE", "OFF")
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
