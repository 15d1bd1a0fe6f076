// SPDX-License-Identifier: Apache-2.0

package syntax

import (
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/kernel/fault"
)

// Limits of a statement.
const (
	maxTokens = 100_000
	// maxDepth bounds nesting. Each link of a chain of operators, joins or set operations counts as a
	// level, except for AND and OR.
	maxDepth      = 250
	maxParameters = 65535
)

// Parse parses one query, which may end with semicolons.
func Parse(text string) (*Statement, fault.Diagnostics) {
	return parse(text, func(p *parser) *Statement {
		p.statement.Query = p.query()
		for p.at(";") {
			p.take()
		}
		return p.statement
	})
}

// ParseName splits a qualified name, such as public."Orders".
func ParseName(text string) ([]string, fault.Diagnostics) {
	return parse(text, func(p *parser) []string {
		parts := []string{p.label()}
		for p.accept(".") {
			parts = append(parts, p.label())
		}
		return parts
	})
}

// ParseType converts the SQL spelling of a type to its name in pg_type: "integer[]" becomes "_int4".
func ParseType(text string) (string, fault.Diagnostics) {
	return parse(text, func(p *parser) string { return p.castTo(nil).Name })
}

// A parser reports an error by panicking with a fault.Diagnostic.
type parser struct {
	tokens    []token
	position  int
	depth     int
	statement *Statement
}

func parse[T any](text string, rule func(*parser) T) (_ T, failure fault.Diagnostics) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case fault.Diagnostic:
			failure = fault.Diagnostics{cause}
		default:
			panic(cause)
		}
	}()
	p := &parser{tokens: tokenize(text), statement: &Statement{CommonTables: map[string]bool{}}}
	result := rule(p)
	if p.peek(0).kind != endToken {
		p.unexpected()
	}
	return result, nil
}

func fail(code fault.Code, span fault.Span, format string, args ...any) {
	panic(fault.At(fault.StageParse, code, span, fmt.Sprintf(format, args...), ""))
}

func tokenize(text string) (tokens []token) {
	l := lexer{text: text}
	var open []int
	for {
		t := l.next()
		switch {
		case t.kind == invalidToken:
			fail(fault.LexInvalid, t.span, "%s", t.text)
		case t.kind == endToken:
			return append(tokens, t)
		case len(tokens) == maxTokens:
			fail(fault.QueryLimit, t.span, "a catalog query has more than %d tokens", maxTokens)
		case t.is("("):
			open = append(open, len(tokens))
		case t.is(")") && len(open) > 0:
			tokens[open[len(open)-1]].closing = len(tokens)
			open = open[:len(open)-1]
		}
		tokens = append(tokens, t)
	}
}

// is reports whether t is one of the given keywords, operators or punctuation marks.
func (t token) is(texts ...string) bool {
	return (t.kind == wordToken || t.kind == operatorToken || t.kind == punctuationToken) && slices.Contains(texts, t.text)
}

func (t token) isName() bool {
	return t.kind == quotedToken || t.kind == wordToken && !pgfunc.IsReserved(t.text)
}

func (p *parser) peek(n int) token { return p.tokens[min(p.position+n, len(p.tokens)-1)] }

func (p *parser) at(alternatives ...string) bool { return p.peek(0).is(alternatives...) }

func (p *parser) take() token {
	t := p.peek(0)
	p.position++
	return t
}

// accept consumes a sequence of tokens if all of them match.
func (p *parser) accept(sequence ...string) bool {
	for i, text := range sequence {
		if !p.peek(i).is(text) {
			return false
		}
	}
	p.position += len(sequence)
	return true
}

// expect consumes one of the alternatives and returns it.
func (p *parser) expect(alternatives ...string) string {
	if !p.at(alternatives...) {
		p.unexpected()
	}
	return p.take().text
}

func (p *parser) unexpected() {
	t := p.peek(0)
	switch {
	case t.kind == endToken:
		fail(fault.SyntaxUnexpected, t.span, "syntax error at end of input")
	case t.is("insert", "update", "delete", "explain"):
		fail(fault.SQLUnsupported, t.span, "only SELECT can use the catalog")
	case t.is("natural", "window", "similar", "for", "into", "tablesample", "variadic", "rows", "range"):
		fail(fault.SQLUnsupported, t.span, "catalog queries do not support %q here", t.text)
	}
	fail(fault.SyntaxUnexpected, t.span, "syntax error at or near %.64q", t.text)
}

// descend counts a level of nesting. The rule that calls it defers restoreDepth first.
func (p *parser) descend() {
	p.depth++
	if p.depth > maxDepth {
		fail(fault.QueryLimit, p.peek(0).span, "a catalog query is nested more than %d levels deep", maxDepth)
	}
}

func (p *parser) restoreDepth(depth int) { p.depth = depth }

func (p *parser) name() string {
	if !p.peek(0).isName() {
		p.unexpected()
	}
	return p.take().text
}

// label is like name, but also accepts reserved words.
func (p *parser) label() string {
	if p.peek(0).kind == wordToken {
		return p.take().text
	}
	return p.name()
}

func commaList[T any](p *parser, element func() T) []T {
	list := []T{element()}
	for p.accept(",") {
		list = append(list, element())
	}
	return list
}

func parenthesizedList[T any](p *parser, element func() T) []T {
	p.expect("(")
	list := commaList(p, element)
	p.expect(")")
	return list
}
