// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// joinNameParts turns a name such as "shop".public."t" at the cursor into one token with the text shop.public.t.
// It reports whether there were several tokens. A name without quotes is one token, even if it has dots.
func (p *parser) joinNameParts() (joined bool) {
	name, ok := p.namePart(p.tok)
	if !ok {
		return false
	}
	const maxParts = 3
	for range maxParts - 1 {
		next, prefix := lex.After(p.src, name), foldedText(name)
		if next.IsSign(".") {
			next, prefix = lex.After(p.src, next), prefix+"."
		} else if p.src[name.Span.End()-1] != '.' || next.Trivia.Length > 0 {
			break
		}
		part, ok := p.namePart(next)
		if !ok {
			break
		}
		part.Text = prefix + foldedText(part)
		part.Kind, part.Span, part.Trivia = lex.Backquoted, name.Span.Cover(part.Span), name.Trivia
		name, joined = part, true
	}
	p.tok = name
	return joined
}

// namePart reads t as a name. Double quotes enclose a name here, also where the rules of NSPL apply.
func (p *parser) namePart(t lex.Token) (_ lex.Token, ok bool) {
	if t.Kind == lex.String && p.src[t.Span.Offset] == '"' {
		t.Kind = lex.Backquoted
	}
	if longer := lex.AsName(p.src, t); longer.Span.Length > t.Span.Length {
		t = longer
	}
	return t, t.Kind == lex.Word || t.Kind == lex.Backquoted
}

func foldedText(name lex.Token) string {
	if name.Kind == lex.Word {
		return strings.ToLower(name.Text)
	}
	return name.Text
}

// sqlObject parses the name of an object in SQL. It keeps the qualifiers, because only the catalog tells
// whether they are part of the name.
func (p *parser) sqlObject(kind ident.Kind) ast.Ident {
	p.joinNameParts()
	name := p.ident(nameClass(kind))
	if !isObjectName(string(name.Name)) {
		p.refuse(fault.SyntaxName, name.Span, "the "+nameClass(kind)+" contains an invalid character",
			"names of tables and views are made of A-Z a-z 0-9 _ - ~ .")
	}
	return name
}

// isObjectName reports whether NSPL can write a name. The quotes of SQL allow more characters.
func isObjectName(name string) bool {
	quoted := "`" + name + "`"
	t := lex.Next(quoted, 0)
	return t.Kind == lex.Backquoted && t.Span.Length == len(quoted)
}

// target parses the table or view of a write, COPY or SUBSCRIBE, without an alias.
func (p *parser) target() ast.Target {
	if next := p.peek(); p.is("ONLY") && isSQLName(next) && !next.IsWord("SET", "VALUES", "DEFAULT", "TO", "RETURNING") {
		p.advance() // no table inherits from another
	}
	quotedWhole := !p.joinNameParts() && p.tok.Kind == lex.Backquoted
	name := p.ident(ClassTable)
	target := ast.Target{Node: ast.Node{Span: name.Span}, Name: name.Name}
	if !quotedWhole {
		database, table := ast.CutSchema(string(name.Name))
		target.Database, target.Name = ident.Domain(database), ident.Name(table)
		target.InPublic = target.Name != name.Name
	}
	return target
}

// skipCatalogSchema skips `pg_catalog.` before a type or function.
func (p *parser) skipCatalogSchema() {
	if strings.EqualFold(p.tok.Text, "pg_catalog") && p.atSQLName() && p.peek().IsSign(".") {
		p.advance()
		p.advance()
	}
}

// acceptIfExists consumes IF EXISTS. The first word alone is a name.
func (p *parser) acceptIfExists() bool { return p.skipWords("IF", "EXISTS") }

// acceptIfNotExists consumes IF NOT EXISTS after the kind of an object, where SQL has it.
func (p *parser) acceptIfNotExists() bool { return p.atWords("IF", "NOT") && p.accept("IF NOT EXISTS") }

// optionalLabels parses the labels after the name of a new object.
func (p *parser) optionalLabels() (labels ast.Labels) {
	if p.skipWord("LABELS") {
		labels = labels.With(p.labels())
	}
	return labels
}

// labels parses `('key' = 'value', ..)`.
func (p *parser) labels() ast.Labels {
	labels := ast.Labels{}
	p.expectSign("(")
	for more := true; more; more = p.acceptSign(",") {
		key := p.text()
		p.expectSign("=")
		labels[key.Value] = p.text().Value
	}
	p.expectSign(")")
	return labels
}

// Spelling returns the last part of a name in src as PostgreSQL reads it. Only quotes keep its case.
func Spelling(src string, name ast.Ident) string {
	if quoted, ok := strings.CutSuffix(src[name.Span.Offset:name.Span.End()], `"`); ok {
		return quoted[strings.LastIndexByte(quoted, '"')+1:]
	}
	return ast.LastPart(string(name.Name))
}
