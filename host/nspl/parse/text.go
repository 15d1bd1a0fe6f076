// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// MaxDiagnostics is the number of errors reported for one text; one more diagnostic says that the rest was left out.
const MaxDiagnostics = 50

// Parsed is one statement of a text. The span does not hold the `;`.
type Parsed struct {
	Stmt ast.Statement
	Span fault.Span
}

// Text parses all statements of a text. Empty statements are ignored. When diagnostics come back, the statements are those that parsed.
func Text(src string) ([]Parsed, fault.Diagnostics) {
	if d := invalidEncoding(src); d != nil {
		return nil, d
	}
	p := newParser(src)
	var list []Parsed
	var defects numbered
	for p.skipEmpty() {
		defects.statement++
		stmt, defect := p.statement()
		if defect != nil && defects.add(*defect) {
			return list, defects.finish()
		}
		if stmt != nil {
			list = append(list, Parsed{Stmt: stmt, Span: stmt.Where()})
		}
	}
	return list, defects.finish()
}

// Statement parses a text that holds exactly one statement; a `;` after it is allowed.
func Statement(src string) (ast.Statement, fault.Diagnostics) {
	list, defects := Text(src)
	switch {
	case len(defects) > 0:
		return nil, defects
	case len(list) == 0:
		at := fault.Span{Offset: len(src)}
		return nil, fault.Diagnostics{fault.At(fault.StageParse, fault.SyntaxUnexpected, at, "expected a statement, found end of input", "")}
	case len(list) > 1:
		return nil, fault.Diagnostics{fault.At(fault.StageParse, fault.SyntaxUnexpected, list[1].Span,
			"expected one statement, found "+strconv.Itoa(len(list)), "")}
	}
	return list[0].Stmt, nil
}

// Split returns the spans of the statements of a text without parsing them. They exclude the semicolons
// and the comments around the statements. Empty statements are left out.
func Split(src string) (spans []fault.Span) {
	open := false
	for t := lex.First(src, 0); t.Kind != lex.EOF; t = lex.After(src, t) {
		switch {
		case t.IsSign(";"):
			open = false
		case isBlockComment(src, t):
		case open:
			t = lex.SkipLiterals(src, t)
			spans[len(spans)-1] = spans[len(spans)-1].Cover(t.Span)
		default:
			spans, open = append(spans, t.Span), true
		}
	}
	return spans
}

// isBlockComment reports whether t is a whole block comment in NSPL, where it is invalid.
func isBlockComment(src string, t lex.Token) bool {
	text := src[t.Span.Offset:t.Span.End()]
	return t.Kind == lex.Invalid && !t.Problem.Unclosed && strings.HasPrefix(text, "/*") && strings.HasSuffix(text, "*/")
}

// Expr parses a text that is one expression; for tests and tools.
func Expr(src string) (ast.Expr, fault.Diagnostics) { return fragment(src, (*parser).expr) }

// SQLType parses a text that is one type of SQL.
func SQLType(src string) (types.Type, fault.Diagnostics) { return fragment(src, (*parser).sqlType) }

// ColumnType parses a text that is one type of SQL, and returns a column without a name that has it. An
// INTEGER has 32 bits.
func ColumnType(src string) (ast.TableColumn, fault.Diagnostics) {
	return fragment(src, func(p *parser) (column ast.TableColumn) {
		p.declaredType(&column, 0)
		column.Type = narrowIntegers(column)
		return column
	})
}

// fragment parses a whole text by one rule of the grammar.
func fragment[T any](src string, rule func(*parser) T) (none T, _ fault.Diagnostics) {
	if d := invalidEncoding(src); d != nil {
		return none, d
	}
	p := newParser(src)
	p.tok = lex.Next(src, 0) // a parenthesis begins no query here
	var x T
	defect := p.attempt(func() {
		x = rule(p)
		if !p.atEnd() {
			p.fail()
		}
	})
	if defect != nil {
		return none, fault.Diagnostics{*defect}
	}
	return x, nil
}

func invalidEncoding(src string) fault.Diagnostics {
	i := lex.FirstInvalidByte(src)
	if i < 0 {
		return nil
	}
	return fault.Diagnostics{fault.At(fault.StageLex, fault.LexInvalid, fault.Span{Offset: i, Length: 1},
		"the input is not valid UTF-8", "save the file in UTF-8")}
}

// numbered collects errors and, when the text has several statements, says in which one each stands.
type numbered struct {
	statement int
	list      fault.Diagnostics
	numbers   []int
}

// add answers true when the limit is reached.
func (n *numbered) add(d fault.Diagnostic) bool {
	n.list = append(n.list, d)
	n.numbers = append(n.numbers, n.statement)
	if len(n.list) < MaxDiagnostics {
		return false
	}
	n.list = append(n.list, fault.At(fault.StageParse, fault.SyntaxLimit, d.Span, "too many errors; the rest of the text was not read", ""))
	n.numbers = append(n.numbers, n.statement)
	return true
}

func (n *numbered) finish() fault.Diagnostics {
	if n.statement > 1 {
		for i := range n.list {
			n.list[i].Message = "statement " + strconv.Itoa(n.numbers[i]) + ": " + n.list[i].Message
		}
	}
	return n.list
}
