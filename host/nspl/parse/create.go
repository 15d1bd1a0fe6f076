// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// creation parses what follows the name of a new object.
type creation struct {
	kind ident.Kind
	body func(p *parser, name ast.Ident) created
}

// created is a CREATE statement whose head is still to be filled in.
type created interface {
	ast.Statement
	Head() *ast.Create
}

// replaceable lists what can follow CREATE OR REPLACE.
var replaceable = []choice[creation]{
	{"VIEW", creation{ident.KindView, parseCreateView}},
	{"MATERIALIZED VIEW", creation{ident.KindView, parseCreateMaterializedView}},
}

func parseCreate(p *parser, start int) ast.Statement {
	if p.accept("SUBSCRIPTION") {
		return parseCreateSubscription(p, start)
	}
	if p.accept("RESTORE POINT") {
		return p.createRestorePoint(start)
	}
	head := ast.Create{IfNotExists: p.accept("IF NOT EXISTS")}
	orReplace := !head.IfNotExists && p.accept("OR REPLACE")
	switch {
	case p.atRoutine():
		return p.createRoutine(start, head, orReplace)
	case orReplace:
	case p.accept("TYPE"):
		return p.createType(start, head)
	case p.accept("DATABASE"):
		return p.createDatabase(start, head)
	case p.tok.IsWord("PACED") && p.peek().IsWord("DATABASE"):
		p.unsupported("PACED with CREATE DATABASE", "a database is a domain that starts at once; write "+
			"CREATE PACED DOMAIN name WITH PERIOD 1h SKEW 1h, and then START AT '2026-03-01T00:00:00Z' TIME RATE 60")
	case p.atNamespace():
		return p.createNamespace(start, head)
	case p.accept("ROLE"):
		return p.createRole(start, head)
	case p.accept("INDEX"):
		return p.createIndex(start, head)
	}
	kinds := creations
	if orReplace {
		kinds = replaceable
		p.advice = "only views and functions in SQL have OR REPLACE: " +
			"use ALTER or nervix apply, or DROP and CREATE in one transaction"
	}
	c := choose(p, kinds)
	p.advice = ""
	if p.inSQL {
		head.IfNotExists = p.acceptIfNotExists() || head.IfNotExists
		head.Name = p.sqlObject(c.kind)
		if ast.IsSQL(c.kind) {
			head.Labels = p.optionalLabels()
		}
	} else {
		head.Name = p.named(c.kind)
	}
	if orReplace && head.IfNotExists {
		p.unsupportedAt(p.spanFrom(start), "OR REPLACE together with IF NOT EXISTS", "remove one of them")
	}
	stmt := c.body(p, head.Name)
	if orReplace {
		stmt.(*ast.CreateView).OrReplace = true
	}
	head.Node = p.from(start)
	head.Retention = stmt.Head().Retention
	*stmt.Head() = head
	return stmt
}
