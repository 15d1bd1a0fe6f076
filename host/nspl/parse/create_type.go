// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// createType parses what follows CREATE TYPE.
func (p *parser) createType(start int, head ast.Create) ast.Statement {
	p.newName(ident.KindType, &head)
	if !p.skipWords("AS", "ENUM") {
		p.unsupported("a type other than an enum", "write CREATE TYPE name AS ENUM ('a', 'b'), or use STRUCT(..) in a column")
	}
	s := &ast.CreateType{Create: head}
	p.expectSign("(")
	for more := !p.tok.IsSign(")"); more; more = p.acceptSign(",") {
		s.Values = append(s.Values, p.text().Value)
		p.checkSQLLimit(len(s.Values), ast.MaxEnumValues, "the enum has more than %d values")
	}
	p.expectSign(")")
	s.Node = p.from(start)
	return s
}

func parseAlterType(p *parser, start int) ast.Statement {
	s := &ast.Alter{Kind: ident.KindType, Name: p.existingName(ident.KindType)}
	opStart := p.tok.Span.Offset
	if !p.accept("ADD VALUE") {
		return p.alterLabels(start, s, "use ADD VALUE, or create another type and change the type of its columns")
	}
	added := ast.AddedValue{IfNotExists: p.acceptIfNotExists()}
	added.Value = p.text().Value
	added.Before = p.accept("BEFORE")
	if added.Before || p.accept("AFTER") {
		added.Neighbor = new(p.text().Value)
	}
	s.Ops = []ast.AlterOp{{Node: p.from(opStart), Verb: ast.AddValue, Value: added}}
	s.Node = p.from(start)
	return s
}

// alterLabels completes the ALTER of a type or routine with SET LABELS. remedy is for any other operation.
func (p *parser) alterLabels(start int, s *ast.Alter, remedy string) ast.Statement {
	opStart := p.tok.Span.Offset
	if !p.skipWords("SET", "LABELS") {
		p.unsupported("this change of a "+strings.ToLower(s.Kind.String()), remedy)
	}
	labels := p.labels()
	s.Ops = []ast.AlterOp{{Node: p.from(opStart), Verb: ast.SetLabels, Value: labels}}
	s.Node = p.from(start)
	return s
}

// atEnumType reports whether the type at the cursor is a user's. Only its schema shows that, so that a misspelled
// type stays a syntax error. Expand supplies the schema.
func (p *parser) atEnumType() bool {
	if !p.atSQLName() || p.atTypeName() {
		return false
	}
	return p.peek().IsSign(".") && isSQLName(lex.After(p.src, p.peek())) || p.qualifyUse(ident.KindType)
}

func (p *parser) enumType() types.Type {
	name := p.anySQLName(nameClass(ident.KindType))
	schema := ast.PublicSchema
	if p.skipSign(".") {
		schema, name = name.Text, p.anySQLName(nameClass(ident.KindType))
	}
	if len(schema)+len(name.Text) >= ident.MaxNameBytes {
		p.refuse(fault.SyntaxLimit, name.Span, "the name is too long", "")
	}
	p.sql.spelling = ast.TypeSpelling{Enum: ast.InNamespace(schema, strings.ToLower(name.Text))}
	p.sql.typeNames = append(p.sql.typeNames, "")
	p.sql.enums++
	return types.Of(types.String)
}
