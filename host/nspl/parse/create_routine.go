// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

const (
	// maxRoutineParameters is PostgreSQL's limit.
	maxRoutineParameters = 100

	routineHint = "a function is one expression of its parameters, as in LANGUAGE sql RETURN a + b; a view can read tables"
)

// atRoutine reports whether FUNCTION and a name with parameters follow. A table function has none.
func (p *parser) atRoutine() bool {
	if !p.is("FUNCTION") {
		return false
	}
	const longestHead = 6 // a . b . c LABELS
	t := p.peek()
	for i := 0; i < longestHead && !t.IsWord("RETURNS") && !t.IsSign("(") && !t.IsSign(";"); i++ {
		t = lex.After(p.src, t)
	}
	return t.IsSign("(")
}

// createRoutine parses CREATE FUNCTION from that keyword on. Its options can come in any order.
func (p *parser) createRoutine(start int, head ast.Create, orReplace bool) ast.Statement {
	p.advance()
	p.newName(ident.KindRoutine, &head)
	s := &ast.CreateRoutine{Create: head, OrReplace: orReplace, Volatility: "VOLATILE"}
	if !p.tokenAfterParentheses(p.tok).IsWord("RETURNS") { // as in a macro of DuckDB
		p.unsupported("a function without RETURNS", scalarFunctionHint)
	}
	s.Signature = p.signature()
	p.expect("RETURNS")
	if p.tok.IsWord("TABLE", "SETOF", "TRIGGER", "VOID", "RECORD") {
		p.unsupported("a function that returns "+p.keyword(), routineHint)
	}
	p.routineType(&s.Result)

	var source *ast.Text
	for s.Body == nil && !p.atEnd() {
		switch {
		case source == nil && p.accept("AS"):
			source = new(p.text())
		case p.accept("RETURN"):
			p.routineBody(s)
		case p.skipWords("BEGIN", "ATOMIC"):
			p.routineStatement(s)
			p.expect("END")
		default:
			p.routineOption(s)
		}
	}
	if (source == nil) == (s.Body == nil) {
		p.unsupportedAt(s.Name.Span, "a function without exactly one body", routineHint)
	}
	if source != nil {
		p.quotedRoutineBody(s, *source)
	}
	p.checkPrintable(start)
	s.Node = p.from(start)
	return s
}

func (p *parser) routineOption(s *ast.CreateRoutine) {
	switch {
	case p.accept("LANGUAGE"):
		if !strings.EqualFold(p.tok.Text, "sql") {
			p.unsupported("a function in this language", routineHint)
		}
		p.advance()
	case p.tok.IsWord("IMMUTABLE", "STABLE", "VOLATILE"):
		s.Volatility = p.keyword()
		p.advance()
	case p.accept("STRICT"), p.accept("RETURNS NULL ON NULL INPUT"):
		s.Strict = true
	case p.skipWord("PARALLEL", "COST"):
		p.advance()
	case p.accept("CALLED ON NULL INPUT"), p.skipWord("LEAKPROOF"), p.skipWords("NOT", "LEAKPROOF"),
		p.skipWords("SECURITY", "INVOKER"):
	default:
		p.unsupported("this option of a function", "remove it")
	}
}

// routineStatement parses `SELECT expression` or `RETURN expression`.
func (p *parser) routineStatement(s *ast.CreateRoutine) {
	if !p.skipWord("SELECT", "RETURN") {
		p.unsupported("this statement in a function", routineHint)
	}
	p.routineBody(s)
	if p.skipWord("AS") {
		p.anySQLName(classNewName)
	}
	if p.tok.Kind != lex.EOF && !p.tok.IsSign(";") && !p.is("END") {
		p.unsupported("a function of more than one expression", routineHint)
	}
}

func (p *parser) routineBody(s *ast.CreateRoutine) {
	start := p.tok.Span.Offset
	p.sql.inRoutine = true
	s.Body = p.sqlExpr()
	s.BodyText = p.src[start:p.end]
	ast.InspectSQL(s.Body, func(node any) bool {
		if q, ok := node.(*ast.Query); ok {
			p.unsupportedAt(q.Span, "a subquery in a function", routineHint)
		}
		return true
	})
	if p.sql.parameters > len(s.Parameters) {
		p.refuse(fault.SQLName, s.Body.Span, "the body names more parameters than the function has", "number them from $1")
	}
}

// quotedRoutineBody parses the string after AS. Its errors have the position of the whole string.
func (p *parser) quotedRoutineBody(s *ast.CreateRoutine, source ast.Text) {
	inner := newParser(source.Value)
	inner.tok = lex.SQL(source.Value, 0)
	if p.expansion != nil {
		// PostgreSQL looks the names up with the caller's search_path. That of a dump is empty.
		session := p.expansion.Session
		session.Find = session.FindInBody
		inner.expansion = &expansion{Session: session, edits: map[int]Edit{}}
	}
	defect := inner.attempt(func() {
		inner.routineStatement(s)
		if inner.skipEmpty() {
			inner.unsupported("a function of several statements", routineHint)
		}
		inner.checkPrintable(0)
	})
	if inner.expansion != nil && len(inner.expansion.edits) > 0 {
		expanded := ApplyEdits(source.Value, slices.Collect(maps.Values(inner.expansion.edits)))
		p.expansion.replace(source.Span, "'"+strings.ReplaceAll(expanded, "'", "''")+"'")
	}
	if defect != nil {
		p.refuse(defect.Code, source.Span, defect.Message, defect.Hint)
	}
}

func (p *parser) optionalSignature() *ast.Signature {
	if !p.tok.IsSign("(") {
		return nil
	}
	return new(p.signature())
}

// signature parses `([[IN] [name] type [DEFAULT value], ..])`.
func (p *parser) signature() (s ast.Signature) {
	start := p.tok.Span.Offset
	p.expectSign("(")
	for more := !p.tok.IsSign(")"); more; more = p.acceptSign(",") {
		if p.tok.IsWord("OUT", "INOUT", "VARIADIC") {
			p.unsupported(p.keyword()+" on a parameter", routineHint)
		}
		p.skipWord("IN")
		var parameter ast.TableColumn
		if next := p.peek(); isSQLName(next) && !next.IsWord("DEFAULT", "PRECISION", "VARYING", "WITHOUT", "ARRAY") {
			parameter.Name = p.anySQLName(classNewName)
		}
		p.routineType(&parameter)
		if p.skipWord("DEFAULT") || p.skipSign("=") {
			valueStart := p.tok.Span.Offset
			parameter.Default = p.sqlExpr()
			parameter.DefaultText = p.src[valueStart:p.end]
		}
		s.Parameters = append(s.Parameters, parameter)
		p.checkSQLLimit(len(s.Parameters), maxRoutineParameters, "the function has more than %d parameters")
	}
	p.expectSign(")")
	s.Text = p.src[start:p.end]
	return s
}

// routineType parses the type of a parameter or result, and drops its length or digits.
func (p *parser) routineType(c *ast.TableColumn) {
	start := p.tok.Span.Offset
	p.sql.typeNames = nil
	c.Type = p.sqlType()
	c.TypeText, c.TypeNames, c.Node = p.src[start:p.end], p.sql.typeNames, p.from(start)
	c.Spelling = ast.TypeSpelling{Name: p.sql.spelling.Name, Enum: p.sql.spelling.Enum}
	if c.Type.Leaf() == types.Decimal && !c.Type.Has(types.Struct, types.Map) {
		bare := bareNumeric
		if c.Type.IsList() {
			bare = types.ListOf(bare)
		}
		c.Type, c.TypeNames = bare, []string{"NUMERIC"}
	}
}

func parseAlterRoutine(p *parser, start int) ast.Statement {
	s := &ast.Alter{Kind: ident.KindRoutine, Name: p.existingName(ident.KindRoutine)}
	return p.alterLabels(start, s, "use CREATE OR REPLACE FUNCTION")
}

// dropsRoutine reports whether DROP FUNCTION means a routine, and not a table function. keyword is FUNCTION.
func (p *parser) dropsRoutine(keyword lex.Token) bool {
	for t := p.tok; t.Kind != lex.EOF && !t.IsSign(";"); t = lex.After(p.src, t) {
		if t != p.tok && (t.IsSign("(") || t.IsWord("EXISTS", "CASCADE", "RESTRICT")) {
			return true
		}
	}
	if p.expansion == nil {
		return false
	}
	name := strings.ToLower(lex.AsName(p.src, p.tok).Text)
	if p.expansion.Find(ident.KindFunction, name) != "" {
		return false
	}
	p.expansion.replace(keyword.Span, "ROUTINE")
	return true
}
