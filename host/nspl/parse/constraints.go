// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// maxUniques limits the UNIQUE constraints of one table, each of which has an index.
const maxUniques = 32

var serialTypes = map[string]string{
	"SMALLSERIAL": "smallint", "SERIAL": "integer", "BIGSERIAL": "bigint",
	"SERIAL2": "smallint", "SERIAL4": "integer", "SERIAL8": "bigint",
}

// columnType parses the type of a column, which unlike that of a cast can be SERIAL.
func (p *parser) columnType(c *ast.TableColumn) {
	start, integer := p.tok.Span.Offset, serialTypes[p.keyword()]
	if integer == "" {
		c.Type = p.sqlType()
		c.TypeText = p.src[start:p.end]
		return
	}
	p.tok.Text = integer
	c.Type, c.TypeText = p.sqlElementType(), integer
	c.Identity = &ast.Identity{Serial: true, Start: 1, Increment: 1}
	p.identityOptions(c.Identity)
}

// generated parses GENERATED .. AS IDENTITY or GENERATED ALWAYS AS (expression) STORED.
func (p *parser) generated(c *ast.TableColumn) {
	at := p.tok.Span
	if as := lex.After(p.src, p.peek()); !p.peek().IsWord("ALWAYS") || !lex.After(p.src, as).IsSign("(") {
		c.Identity = p.identity()
		p.checkIdentityType(at, c.Type)
		return
	}
	p.expect("GENERATED ALWAYS AS")
	p.expectSign("(")
	start := p.tok.Span.Offset
	c.Generated = p.sqlExpr()
	c.GeneratedText = p.src[start:p.end]
	p.expectSign(")")
	if !p.skipWord("STORED") {
		p.unsupportedAt(at, "a generated column without STORED", "add STORED, or compute the column in a view")
	}
}

func (p *parser) addUnique(s *ast.CreateTable, u ast.Unique) {
	s.Uniques = append(s.Uniques, u)
	p.checkSQLLimit(len(s.Uniques), maxUniques, "the table has more than %d UNIQUE constraints")
	p.checkSQLLimit(len(u.Columns), MaxIndexColumns, "the constraint has more than %d columns")
	if p.tok.IsWord("DEFERRABLE", "NULLS", "WHERE", "INCLUDE") {
		p.unsupported(p.keyword()+" after UNIQUE", "remove the clause")
	}
}

// foreignKey parses a constraint from REFERENCES on. at is where it begins.
func (p *parser) foreignKey(s *ast.CreateTable, at fault.Span, key ast.ForeignKey) {
	start := p.tok.Span.Offset
	p.expect("REFERENCES")
	key.Table = p.sqlObject(ident.KindTable).Name
	if p.tok.IsSign("(") {
		key.Referenced = p.sqlNames()
	}
	// As in PostgreSQL 18, a key that is not enforced does not run its actions either.
	var actions []string
	for p.tok.IsWord("ON", "DELETE", "UPDATE", "CASCADE", "RESTRICT", "NO", "ACTION", "SET", "MATCH", "FULL", "SIMPLE",
		"DEFERRABLE", "INITIALLY", "DEFERRED", "IMMEDIATE") || p.atWords("NOT", "DEFERRABLE") ||
		p.tok.IsWord("NULL", "DEFAULT") && len(actions) > 0 && actions[len(actions)-1] == "SET" {
		actions = append(actions, p.keyword())
		p.advance()
	}
	key.Actions = strings.Join(actions, " ")
	p.skipWords("NOT", "VALID")
	if !p.skipWords("NOT", "ENFORCED") && !p.expandForeignKey() {
		p.unsupportedAt(at, "a FOREIGN KEY constraint",
			"add NOT ENFORCED; with DIALECT postgres, ALTER DATABASE name SET foreign_keys = not_enforced implies it")
	}
	p.skipWords("NOT", "VALID")
	key.Text = p.src[start:p.end]
	s.ForeignKeys = append(s.ForeignKeys, key)
}

// skipStorageOptions skips a clause such as WITH (fillfactor = 90), which cannot change a result.
func (p *parser) skipStorageOptions() {
	isOption := func(t lex.Token) bool {
		return t.IsWord("FILLFACTOR") || t.Kind == lex.Word && strings.HasPrefix(strings.ToLower(t.Text), "autovacuum_")
	}
	if !isOption(lex.After(p.src, p.peek())) || !p.skipCall("WITH") {
		return
	}
	p.sqlList(func() {
		if !isOption(p.tok) {
			p.unsupported("this option of a table", "remove it")
		}
		p.advance()
		p.expectSign("=")
		p.advance()
	})
	p.expectSign(")")
}
