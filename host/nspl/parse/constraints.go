// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"math"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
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
}

// identity parses GENERATED .. AS IDENTITY for a column of a type.
func (p *parser) identity(t types.Type) *ast.Identity {
	at := p.tok.Span
	p.advance()
	identity := &ast.Identity{Always: p.accept("ALWAYS"), Start: 1, Increment: 1}
	if !identity.Always {
		p.expect("BY DEFAULT")
	}
	if !p.skipWords("AS", "IDENTITY") {
		p.unsupportedAt(at, "GENERATED on a column",
			"compute the column in a view, or write `name AS expression` in a table with FROM")
	}
	if t.Scalar != types.I16 && t.Scalar != types.I32 && t.Scalar != types.I64 {
		p.unsupportedAt(at, "an identity of this type", "use SMALLINT, INTEGER or BIGINT")
	}
	for open := p.skipSign("("); open && !p.acceptSign(")"); {
		switch {
		case p.accept("START"):
			p.skipWord("WITH")
			identity.Start = p.sequenceNumber()
		case p.accept("INCREMENT"):
			p.skipWord("BY")
			identity.Increment = p.sequenceNumber()
		case p.skipWord("CACHE"):
			p.sequenceNumber()
		case p.skipWords("NO", "MINVALUE"), p.skipWords("NO", "MAXVALUE"), p.skipWords("NO", "CYCLE"):
		default:
			p.unsupported("this option of an identity", "use only START WITH and INCREMENT BY")
		}
	}
	return identity
}

func (p *parser) sequenceNumber() int64 {
	if p.tok.Kind != lex.Int || p.tok.Value == 0 || p.tok.Value > math.MaxInt64 {
		p.unsupported("this value in a sequence", "write a positive BIGINT")
	}
	return int64(p.number().Value)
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
	p.sqlObject(ident.KindTable)
	if p.tok.IsSign("(") {
		p.sqlNames()
	}
	// As in PostgreSQL 18, a key that is not enforced does not run its actions either.
	for p.skipWord("ON", "DELETE", "UPDATE", "CASCADE", "RESTRICT", "NO", "ACTION", "SET", "NULL", "DEFAULT",
		"MATCH", "FULL", "SIMPLE", "DEFERRABLE", "INITIALLY", "DEFERRED", "IMMEDIATE") {
	}
	if !p.skipWords("NOT", "ENFORCED") {
		p.unsupportedAt(at, "a FOREIGN KEY constraint", "add NOT ENFORCED, or "+constraintHint)
	}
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
