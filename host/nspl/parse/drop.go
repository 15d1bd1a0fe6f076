// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

var droppable = kindTable(append([]ident.Kind{ident.KindUser}, definedKinds...)...)

func parseDrop(p *parser, start int) ast.Statement {
	if p.accept("NODE") {
		return changeNode(ast.DropNode)(p, start)
	}
	if p.accept("RESTORE POINT") {
		return p.dropRestorePoint(start)
	}
	if p.accept("ROLE") || p.atPhrase("USER IF EXISTS") && p.skipWord("USER") {
		return p.dropRole(start)
	}
	if p.accept("DATABASE") {
		return p.dropDatabase(start)
	}
	s := &ast.Drop{Materialized: p.atWords("MATERIALIZED", "VIEW")}
	p.skipMaterialized()
	word := p.tok
	s.Kind = choose(p, droppable)
	if s.Kind == ident.KindFunction && p.dropsRoutine(word) {
		s.Kind = ident.KindRoutine
	}
	if s.Kind == ident.KindSchema {
		return p.dropSchema(start)
	}
	if s.Kind == ident.KindIndex && p.peek().Kind != lex.EOF && !p.peek().IsSign(";") {
		p.skipWord("CONCURRENTLY")
	}
	inSchema := ast.InSchema(s.Kind) || ast.IsInlined(s.Kind)
	s.IfExists = inSchema && p.acceptIfExists()
	s.Name = p.named(s.Kind)
	if s.Kind == ident.KindRoutine {
		s.Signature = p.optionalSignature()
	}
	if inSchema {
		for s.Kind != ident.KindRoutine && p.acceptSign(",") {
			p.countOperand()
			s.More = append(s.More, p.named(s.Kind))
		}
		s.Cascade = !p.skipWord("RESTRICT") && p.accept("CASCADE")
	}
	s.Node = p.from(start)
	return s
}

// dropSchema parses `[IF EXISTS] name [CASCADE]`. Only a namespace can have the optional parts. Without
// them, the planner decides which kind of schema is meant.
func (p *parser) dropSchema(start int) ast.Statement {
	s := &ast.Drop{Kind: ident.KindSchema, IfExists: p.acceptIfExists()}
	s.Name = p.sqlObject(s.Kind)
	s.Cascade = !p.skipWord("RESTRICT") && p.skipWord("CASCADE")
	if s.IfExists || s.Cascade {
		s.Name.Name = ast.NamespaceRef(string(s.Name.Name)).Name
	}
	s.Node = p.from(start)
	return s
}

// dropDatabase parses `[IF EXISTS] name [[WITH] (FORCE)]`. Open sessions never prevent the drop.
func (p *parser) dropDatabase(start int) ast.Statement {
	s := &ast.Drop{Kind: ident.KindDomain, Database: true, IfExists: p.acceptIfExists()}
	s.Name = p.sqlObject(ident.KindDomain)
	if p.skipCall("WITH") || p.skipSign("(") {
		p.expect("FORCE")
		p.expectSign(")")
	}
	s.Node = p.from(start)
	return s
}
