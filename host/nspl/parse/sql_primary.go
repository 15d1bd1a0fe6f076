// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

func (p *parser) sqlPrimary() *ast.SQLExpr {
	first, start := p.tok, p.tok.Span.Offset
	switch {
	case first.Kind == lex.Int, first.Kind == lex.Float, first.Kind == lex.Exponent:
		p.advance()
		return p.sqlNode(start, ast.SQLNumber, first.Text)
	case first.Kind == lex.String:
		p.advance()
		return p.sqlNode(start, ast.SQLString, first.Text)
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
		list := p.sqlExprs(")")
		if len(list) == 1 {
			return list[0]
		}
		return p.sqlNode(start, ast.SQLCall, "row", list...)
	case p.skipSign("["):
		if p.acceptSign("]") {
			return p.sqlOperator(start, "list")
		}
		return p.sqlOperator(start, "list", p.sqlExprs("]")...)
	case first.IsSign("{"):
		p.unsupported("a STRUCT or MAP literal", "select the values as separate columns")
	case first.IsWord("SELECT", "WITH"), first.IsWord("EXISTS", "ALL") && p.peek().IsSign("("):
		p.unsupported("a subquery in an expression", "move it to FROM and join it, by a constant column if it has one row; "+
			"for NOT IN and NOT EXISTS, "+antiJoinRemedy)
	case !p.atSQLName():
		p.fail()
	}
	return p.sqlNamed()
}

// sqlNamed parses an expression that begins with a name.
func (p *parser) sqlNamed() *ast.SQLExpr {
	start, next := p.tok.Span.Offset, p.peek()
	switch {
	case p.is("INTERVAL") && p.atIntervalValue(next):
		return p.interval()
	case p.is("ARRAY") && next.IsSign("["):
		p.advance()
		return p.sqlPrimary()
	case p.atTypeName() && (next.Kind == lex.String || p.is("TIMESTAMP") && next.IsWord("WITH", "WITHOUT")):
		value := p.sqlNode(start, ast.SQLString, "")
		x := p.sqlCast(start, "cast", value)
		text := p.text()
		value.Text, value.Span = text.Value, text.Span
		x.Node = p.from(start)
		return x
	case p.tok.IsWord("CURRENT_TIMESTAMP", "LOCALTIMESTAMP", "CURRENT_DATE"):
		return p.currentTime()
	case p.is("UDF") && next.IsSign("::"):
		p.advance()
		p.advance()
		return p.sqlCall(start, string(ast.UDFPrefix)+p.anySQLName(nameClass(ident.KindUDF)).Text)
	case next.IsSign("("):
		return p.sqlCall(start, p.anySQLName("function").Text)
	}
	names := []ast.SQLName{p.sqlName(ClassColumn)}
	for p.skipSign(".") {
		names = append(names, p.anySQLName(ClassColumn))
	}
	x := p.sqlNode(start, ast.SQLColumn, "")
	x.Names = names
	return x
}

func (p *parser) currentTime() *ast.SQLExpr {
	start, date := p.tok.Span.Offset, p.is("CURRENT_DATE")
	p.advance()
	if p.skipSign("(") {
		p.expectSign(")")
	}
	now := p.sqlNode(start, ast.SQLCall, "now")
	if date {
		return p.sqlNode(start, ast.SQLCall, "date", now)
	}
	return now
}

// sqlCase parses what follows CASE. A subject is compared with the value of each WHEN.
func (p *parser) sqlCase(start int) *ast.SQLExpr {
	var subject *ast.SQLExpr
	if !p.accept("WHEN") {
		subject = p.sqlExpr()
		p.expect("WHEN")
	}
	var args []*ast.SQLExpr
	for more := true; more; more = p.accept("WHEN") {
		condition := p.sqlExpr()
		if subject != nil {
			condition = p.sqlEqual(condition.Span.Offset, p.repeat(subject), condition)
		}
		p.expect("THEN")
		args = append(args, condition, p.sqlExpr())
	}
	otherwise := p.conditionAfter("ELSE")
	p.expect("END")
	if otherwise == nil {
		otherwise = p.sqlNode(start, ast.SQLNull, "")
	}
	return p.sqlOperator(start, "case", append(args, otherwise)...)
}

// sqlCast parses a type and converts x to it. The function is "cast" or "try_cast".
func (p *parser) sqlCast(start int, function string, x *ast.SQLExpr) *ast.SQLExpr {
	if x.Kind == ast.SQLString && p.skipWord("INTERVAL") {
		return p.asInterval(x)
	}
	if p.skipWord("JSON", "JSONB") { // JSON functions read text
		return x
	}
	date := p.is("DATE")
	withoutZone := p.atTimestampWithoutZone()
	target := p.sqlType()
	x = p.sqlNode(start, ast.SQLCast, function, x)
	x.Type = target
	x.WithoutZone = withoutZone && target.IsScalar()
	x.Date = date && target.IsScalar()
	if x.Date {
		return p.sqlNode(start, ast.SQLCall, "date", x)
	}
	return x
}

// sqlCall parses what follows the name of a function.
func (p *parser) sqlCall(start int, name string) *ast.SQLExpr {
	name = strings.ToLower(name)
	if window, _, _ := strings.Cut(name, "_"); windowParameters[window] != nil &&
		slices.Contains([]string{"", "_start", "_end", "_rowtime", "_proctime"}, name[len(window):]) {
		p.unsupportedAt(p.spanFrom(start), strings.ToUpper(name)+" outside FROM",
			"write FROM "+strings.ToUpper(window)+"(table, time, ..), and group by window_start and window_end")
	}
	p.expectSign("(")
	x := p.keywordCall(start, name)
	if x == nil {
		x = p.plainCall(start, name)
	}
	p.rejectCallModifier()
	p.expectSign(")")
	if x.Kind == ast.SQLCall {
		p.rejectCallSuffix()
		p.expected.add("FILTER", groupOperator)
		if p.skipCall("FILTER") {
			p.accept("WHERE")
			x.Filter = p.sqlExpr()
			p.expectSign(")")
		}
		p.expected.add("OVER", groupOperator)
		if p.skipWord("OVER") {
			x.Over = p.over()
		}
	}
	x.Node = p.from(start)
	return x
}

func (p *parser) rejectCallModifier() {
	if p.is("ORDER") {
		p.unsupported("ORDER BY in an aggregate", "for the first or last value, write arg_min(x, key) or arg_max(x, key)")
	}
	p.rejectCallSuffix()
}

func (p *parser) rejectCallSuffix() {
	switch {
	case p.is("IGNORE") && p.peek().IsWord("NULLS"):
		p.unsupported("IGNORE NULLS", "remove the nulls first, with WHERE x IS NOT NULL")
	case p.is("WITHIN") && p.peek().IsWord("GROUP"):
		p.unsupported("WITHIN GROUP", "for a percentile, write approx_quantile(x, fraction)")
	}
}

// plainCall parses arguments that are separated by commas, or by the keywords of SUBSTRING and FLOOR.
func (p *parser) plainCall(start int, name string) *ast.SQLExpr {
	if p.tok.IsSign(")") || name == "count" && p.acceptSign("*") {
		return p.sqlNode(start, ast.SQLCall, name)
	}
	distinct := !p.skipWord("ALL") && p.accept("DISTINCT")
	var args []*ast.SQLExpr
	p.sqlList(func() { args = append(args, p.sqlExpr()) })
	switch {
	case len(args) > 1:
	case name == "floor" && p.skipWord("TO"):
		name, args = "date_trunc", []*ast.SQLExpr{p.datePart(), args[0]}
	case (name == "substring" || name == "substr") && p.tok.IsWord("FROM", "FOR"):
		from := p.conditionAfter("FROM")
		if from == nil {
			from = p.sqlNode(start, ast.SQLNumber, "1")
		}
		args = append(args, from)
		if p.accept("FOR") {
			args = append(args, p.sqlExpr())
		}
	}
	if name == "time_bucket" {
		args[0] = p.asInterval(args[0])
	}
	x := p.sqlNode(start, ast.SQLCall, name, args...)
	x.Distinct = distinct
	return x
}

// keywordCall parses the arguments of a function that has a syntax of its own. It returns nil for others.
func (p *parser) keywordCall(start int, name string) *ast.SQLExpr {
	switch name {
	case "cast", "try_cast":
		x := p.sqlExpr()
		p.expect("AS")
		return p.sqlCast(start, name, x)
	case "extract":
		part := p.datePart()
		p.expect("FROM")
		return p.sqlNode(start, ast.SQLCall, "date_part", part, p.sqlExpr())
	case "position":
		needle := p.sqlBinary(sqlLevelOther)
		p.expect("IN")
		return p.sqlNode(start, ast.SQLCall, "strpos", p.sqlExpr(), needle)
	case "trim":
		return p.trim(start)
	case "timestampadd", "timestampdiff":
		unit := p.intervalUnit()
		p.expectSign(",")
		first := p.sqlExpr()
		p.expectSign(",")
		second := p.sqlExpr()
		if name == "timestampadd" {
			return p.sqlOperator(start, "+", second, p.sqlNode(start, ast.SQLInterval, unit, first))
		}
		return p.sqlNode(start, ast.SQLCall, "date_sub", p.sqlNode(start, ast.SQLString, unit), first, second)
	}
	return nil
}

// datePart parses a word such as YEAR, and returns it as a string.
func (p *parser) datePart() *ast.SQLExpr {
	part := p.tok
	p.expected.add("part of a date", groupClass)
	if part.Kind != lex.Word && part.Kind != lex.String {
		p.fail()
	}
	p.advance()
	return p.sqlNode(part.Span.Offset, ast.SQLString, strings.ToLower(part.Text))
}

// trim parses `[BOTH | LEADING | TRAILING] [characters] FROM s` or `s [, characters]`.
func (p *parser) trim(start int) *ast.SQLExpr {
	name := "trim"
	switch {
	case p.skipWord("BOTH"):
	case p.skipWord("LEADING"):
		name = "ltrim"
	case p.skipWord("TRAILING"):
		name = "rtrim"
	}
	var args []*ast.SQLExpr
	if !p.is("FROM") {
		args = append(args, p.sqlExpr())
	}
	if p.accept("FROM") {
		args = slices.Insert(args, 0, p.sqlExpr())
	} else if p.acceptSign(",") {
		args = append(args, p.sqlExpr())
	}
	return p.sqlNode(start, ast.SQLCall, name, args...)
}
