// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// sqlListLiteral parses the elements or the comprehension that follow a bracket.
func (p *parser) sqlListLiteral(start int) *ast.SQLExpr {
	var elements []*ast.SQLExpr
	if !p.tok.IsSign("]") {
		p.sqlList(func() { elements = append(elements, p.sqlExpr()) })
	}
	if len(elements) == 1 && p.skipWord("FOR") {
		return p.comprehension(start, elements[0])
	}
	p.expectSign("]")
	return p.sqlOperator(start, "list", elements...)
}

// comprehension parses `x [, i] IN list [IF condition]]`, and reduces it to calls with lambdas.
func (p *parser) comprehension(start int, value *ast.SQLExpr) *ast.SQLExpr {
	parameters := p.lambdaParameters()
	p.expect("IN")
	list := p.sqlExpr()
	condition := p.conditionAfter("IF")
	p.expectSign("]")
	apply := func(function string, body *ast.SQLExpr) *ast.SQLExpr {
		return p.sqlNode(start, ast.SQLCall, function, list, p.sqlLambda(start, parameters, body))
	}
	switch {
	case condition == nil:
	case len(parameters) == 1:
		list = apply("list_filter", condition)
	default:
		// Filtering first would change the indexes.
		filter := p.sqlLambda(start, parameters, condition)
		return p.sqlNode(start, ast.SQLCall, "list_comprehension", list, filter, p.sqlLambda(start, parameters, value))
	}
	return apply("list_transform", value)
}

// sqlArgument parses an expression or `lambda x, y: body`.
func (p *parser) sqlArgument() *ast.SQLExpr {
	start := p.tok.Span.Offset
	if !p.is("LAMBDA") || !isSQLName(p.peek()) {
		return p.sqlExpr()
	}
	if third := lex.After(p.src, p.peek()); !third.IsSign(":") && !third.IsSign(",") {
		return p.sqlExpr()
	}
	p.advance()
	parameters := p.lambdaParameters()
	p.expectSign(":")
	return p.sqlLambda(start, parameters, p.sqlExpr())
}

func (p *parser) lambdaParameters() (names []ast.SQLName) {
	p.sqlList(func() { names = append(names, p.sqlName(classNewName)) })
	return names
}

func (p *parser) sqlLambda(start int, parameters []ast.SQLName, body *ast.SQLExpr) *ast.SQLExpr {
	x := p.sqlNode(start, ast.SQLLambda, "", body)
	x.Names = parameters
	return x
}

// structLiteral parses `name: value, ..}` as a call of struct_pack.
func (p *parser) structLiteral(start int) *ast.SQLExpr {
	var names []ast.SQLName
	values := p.literalEntries(func() { names = append(names, p.memberKey()) })
	x := p.sqlNode(start, ast.SQLCall, "struct_pack", values...)
	x.Names = names
	return x
}

// memberKey parses the name of a member or argument. It keeps its case, which shows in JSON.
func (p *parser) memberKey() ast.SQLName {
	name := p.nameOrString()
	name.Text = p.writtenCase(name)
	return name
}

// mapLiteral parses `{key: value, ..}` as map(keys, values).
func (p *parser) mapLiteral(start int) *ast.SQLExpr {
	p.expectSign("{")
	var keys []*ast.SQLExpr
	values := p.literalEntries(func() { keys = append(keys, p.sqlExpr()) })
	return p.sqlNode(start, ast.SQLCall, "map", p.sqlOperator(start, "list", keys...), p.sqlOperator(start, "list", values...))
}

// literalEntries parses `key: value, ..}`, and returns the values.
func (p *parser) literalEntries(key func()) (values []*ast.SQLExpr) {
	if !p.tok.IsSign("}") {
		p.sqlList(func() {
			key()
			p.expectSign(":")
			values = append(values, p.sqlExpr())
		})
	}
	p.expectSign("}")
	return values
}
