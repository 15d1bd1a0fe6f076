// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

func (p *parser) sqlPrimary() *ast.SQLExpr {
	first, start := p.tok, p.tok.Span.Offset
	switch {
	case first.Kind == lex.Int, first.Kind == lex.Float, first.Kind == lex.Exponent:
		p.advance()
		if p.src[start] == '.' { // its type has no whole digit, but the lexer has added one
			first.Text = strings.TrimPrefix(first.Text, "0")
		}
		return p.sqlNode(start, ast.SQLNumber, first.Text)
	case first.Kind == lex.String:
		// A string on a later line continues this one.
		var parts []string
		for parts == nil || p.tok.Kind == lex.String && p.beginsLine() {
			parts = append(parts, p.tok.Text)
			p.advance()
		}
		return p.sqlNode(start, ast.SQLString, strings.Join(parts, ""))
	case first.Kind == lex.Duration:
		p.advance()
		return p.intervalText(start, first.Text)
	case p.skipWord("NULL"):
		return p.sqlNode(start, ast.SQLNull, "")
	case p.skipWord("TRUE", "FALSE"):
		return p.sqlNode(start, ast.SQLBool, strings.ToLower(first.Text))
	case p.skipWord("CASE"):
		return p.sqlCase(start)
	case p.skipSign("("):
		return p.parenthesized(start)
	case p.skipSign("["):
		return p.sqlListLiteral(start)
	case p.skipSign("{"):
		return p.structLiteral(start)
	case p.skipSign("#"):
		return p.sqlNode(start, ast.SQLPosition, strconv.FormatUint(p.number().Value, 10))
	case p.skipSign("*"):
		if p.is("COLUMNS") {
			return p.sqlNode(start, ast.SQLUnpack, "", p.sqlNamed())
		}
		return p.star(start, nil)
	case first.Kind == lex.Parameter:
		return p.parameter()
	case first.IsSign("?"):
		p.unsupported("a parameter without a number", "write $1, $2 and so on")
	case !p.atSQLName():
		p.fail()
	}
	p.skipCatalogSchema()
	p.skipInformationSchema()
	return p.sqlNamed()
}

// parameter parses $n.
func (p *parser) parameter() *ast.SQLExpr {
	token := p.tok
	if !p.sql.interactive && !p.sql.inRoutine {
		p.unsupported("a parameter in this statement", "write its value into the text; only queries and writes have parameters")
	}
	if token.Value < 1 || token.Value > MaxParameters {
		p.refuse(fault.SyntaxNumber, token.Span, "there is no parameter "+shorten(token.Text),
			"parameters are numbered from $1 to $"+strconv.Itoa(MaxParameters))
	}
	p.sql.parameters = max(p.sql.parameters, int(token.Value))
	p.advance()
	return p.sqlNode(token.Span.Offset, ast.SQLParameter, strconv.FormatUint(token.Value, 10))
}

// parenthesized parses the expression, row or subquery that follows a parenthesis.
func (p *parser) parenthesized(start int) *ast.SQLExpr {
	if p.skipSign(")") {
		return p.sqlNode(start, ast.SQLCall, "row")
	}
	list := p.queryOrExprs()
	trailingComma := strings.HasSuffix(p.src[:p.end], ",)")
	if len(list) == 1 && !trailingComma {
		return list[0]
	}
	return p.sqlNode(start, ast.SQLCall, "row", list...)
}

// queryOrExprs parses a subquery or a list of expressions, and the closing parenthesis.
func (p *parser) queryOrExprs() (list []*ast.SQLExpr) {
	start := p.tok.Span.Offset
	p.expected.add("SELECT", groupExpression)
	if p.atQuery() {
		list = append(list, p.subquery(start, "scalar", p.query()))
	} else {
		p.sqlList(func() { list = append(list, p.sqlExpr()) })
		if len(list) == 1 && isScalarSubquery(list[0]) && p.atQuerySuffix() {
			list[0] = p.subquery(start, "scalar", p.finishQuery(start, selectFromQuery(list[0].Query)))
		}
	}
	p.expectSign(")")
	return list
}

func (p *parser) subquery(start int, use string, q *ast.Query) *ast.SQLExpr {
	x := p.sqlNode(start, ast.SQLSubquery, use)
	x.Query = q
	return x
}

func isScalarSubquery(x *ast.SQLExpr) bool { return x.Kind == ast.SQLSubquery && x.Text == "scalar" }

// sqlNamed parses an expression that begins with a name.
func (p *parser) sqlNamed() *ast.SQLExpr {
	start, next := p.tok.Span.Offset, p.peek()
	switch {
	case p.is("INTERVAL") && p.atIntervalValue(next):
		return p.interval()
	case p.is("ARRAY") && next.IsSign("["):
		p.advance()
		return p.sqlPrimary()
	case p.is("MAP") && next.IsSign("{"):
		p.advance()
		return p.mapLiteral(start)
	case p.skipCall("EXISTS"):
		q := p.query()
		p.expectSign(")")
		return p.subquery(start, "exists", q)
	case p.skipCall("ARRAY"):
		list := p.queryOrExprs()
		if len(list) == 1 && isScalarSubquery(list[0]) {
			return p.subquery(start, "array", list[0].Query)
		}
		return p.sqlNode(start, ast.SQLCall, "array", list...)
	case next.Kind == lex.String && next.Trivia.Length == 0 && p.skipWord("X"):
		return p.sqlNode(start, ast.SQLCall, "unhex", p.sqlPrimary())
	case next.Kind == lex.String && next.Trivia.Length == 0 && p.skipWord("N"):
		return p.castTo(start, p.sqlPrimary(), types.String)
	case next.Kind == lex.String && next.Trivia.Length == 0 && p.is("B"):
		p.unsupported("a bit string", missingTypes["BIT"])
	case p.atTypedLiteral():
		value := p.sqlNode(start, ast.SQLString, "")
		x := p.sqlCast(start, "cast", value)
		text := p.text()
		value.Text, value.Span = text.Value, text.Span
		x.Node = p.from(start)
		return x
	case p.tok.IsWord("CURRENT_TIMESTAMP", "LOCALTIMESTAMP", "CURRENT_DATE"):
		return p.currentTime()
	case p.is("UDF") && next.IsSign("::"):
		return p.sqlCall(start, p.userFunction())
	case next.IsSign("("):
		p.qualifyUse(ident.KindRoutine)
		return p.sqlCall(start, p.anySQLName("function"))
	}
	return p.sqlColumn()
}

// atUserFunction reports whether t begins `udf::name(`, and is not a column with a cast.
func (p *parser) atUserFunction(t lex.Token) bool {
	if !t.IsWord("UDF") {
		return false
	}
	colons := lex.After(p.src, t)
	name := lex.After(p.src, colons)
	return colons.IsSign("::") && !name.IsWord("DECIMAL", "NUMERIC", "VARCHAR") && lex.After(p.src, name).IsSign("(")
}

// userFunction parses `udf::name`.
func (p *parser) userFunction() ast.SQLName {
	start := p.tok.Span.Offset
	p.advance()
	p.advance()
	name := p.anySQLName(nameClass(ident.KindUDF))
	return ast.SQLName{Text: string(ast.UDFPrefix) + name.Text, Span: p.spanFrom(start)}
}

// atTypedLiteral reports whether a literal such as DATE '2026-03-01' or DECIMAL(4,1) '1.5' begins here.
func (p *parser) atTypedLiteral() bool {
	if !p.atTypeName() {
		return false
	}
	next := p.peek()
	if next.IsWord("PRECISION", "VARYING") {
		next = lex.After(p.src, next)
	}
	if next.IsSign("(") {
		next = lex.After(p.src, next)
		for next.Kind == lex.Int || next.IsSign(",") {
			next = lex.After(p.src, next)
		}
		if !next.IsSign(")") {
			return false
		}
		next = lex.After(p.src, next)
	}
	return next.Kind == lex.String || next.IsWord("WITH", "WITHOUT") && lex.After(p.src, next).IsWord("TIME", "LOCAL")
}

// sqlColumn parses a dotted name. It stops before `.*` and `.function(`.
func (p *parser) sqlColumn() *ast.SQLExpr {
	names := []ast.SQLName{p.anySQLName(ClassColumn)}
	for p.tok.IsSign(".") && !p.peek().IsSign("*") && !lex.After(p.src, p.peek()).IsSign("(") &&
		!p.atUserFunction(p.peek()) {
		p.advance()
		names = append(names, p.anySQLName(ClassColumn))
	}
	x := p.sqlNode(names[0].Span.Offset, ast.SQLColumn, "")
	x.Names = names
	return x
}

func (p *parser) currentTime() *ast.SQLExpr {
	start := p.tok.Span.Offset
	function := strings.ToLower(p.tok.Text)
	if function == "current_timestamp" {
		function = "now"
	}
	callee := ast.SQLName{Text: strings.ToLower(p.tok.Text), Span: p.tok.Span}
	p.advance()
	if function != "current_date" && p.tok.IsSign("(") && p.peek().Kind == lex.Int {
		return p.roundedTime(start, function, callee)
	}
	if p.skipSign("(") {
		p.expectSign(")")
	}
	return p.sqlNode(start, ast.SQLCall, function)
}

// roundedTime parses the precision in CURRENT_TIMESTAMP(3) or LOCALTIMESTAMP(3), and returns a cast to that.
func (p *parser) roundedTime(start int, function string, callee ast.SQLName) *ast.SQLExpr {
	now := p.sqlNode(start, ast.SQLCall, function)
	now.Callee = callee
	digits, _ := p.skipPrecision()
	rounded := p.castTo(start, now, types.Datetime)
	rounded.Spelling = ast.TypeSpelling{Length: digits, HasLength: true}
	rounded.TypeNames = []string{"TIMESTAMP"}
	if function == "now" {
		rounded.TypeNames = []string{"TIMESTAMPTZ"}
	}
	return rounded
}

// sqlCase parses what follows CASE.
func (p *parser) sqlCase(start int) *ast.SQLExpr {
	operator := "case"
	var args []*ast.SQLExpr
	if !p.accept("WHEN") {
		operator = "simple case"
		args = append(args, p.sqlExpr())
		p.expect("WHEN")
	}
	for more := true; more; more = p.accept("WHEN") {
		condition := p.sqlExpr()
		p.expect("THEN")
		args = append(args, condition, p.sqlExpr())
	}
	otherwise := p.conditionAfter("ELSE")
	p.expect("END")
	if otherwise == nil {
		otherwise = p.sqlNode(start, ast.SQLNull, "")
	}
	return p.sqlOperator(start, operator, append(args, otherwise)...)
}

// sqlCast parses a type and converts x to it. The function is "cast" or "try_cast".
func (p *parser) sqlCast(start int, function string, x *ast.SQLExpr) *ast.SQLExpr {
	p.sql.typeNames = nil
	placeholder := p.resolvePlaceholderType()
	target := p.sqlType()
	x = p.sqlNode(start, ast.SQLCast, function, x)
	x.Type = target
	x.TypeNames = p.sql.typeNames
	x.Spelling = p.sql.spelling
	x.Spelling.Placeholder = placeholder
	return x
}

func (p *parser) castTo(start int, x *ast.SQLExpr, target types.Scalar) *ast.SQLExpr {
	x = p.sqlNode(start, ast.SQLCast, "cast", x)
	x.Type = types.Of(target)
	x.TypeNames = []string{""}
	return x
}
