// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// sqlCall parses what follows the name of a function. receiver is the x of x.function(..), if any.
func (p *parser) sqlCall(start int, callee ast.SQLName, receiver ...*ast.SQLExpr) *ast.SQLExpr {
	name := strings.ToLower(callee.Text)
	if window, _, _ := strings.Cut(name, "_"); windowParameters[window] != nil &&
		slices.Contains([]string{"", "_start", "_end", "_rowtime", "_proctime"}, name[len(window):]) {
		p.unsupportedAt(p.spanFrom(start), strings.ToUpper(name)+" outside FROM",
			"write FROM "+strings.ToUpper(window)+"(table, time, ..), and group by window_start and window_end")
	}
	p.expectSign("(")
	var x *ast.SQLExpr
	if receiver == nil {
		x = p.keywordCall(start, name)
	}
	if x == nil {
		x = p.plainCall(start, name, receiver)
		x.Callee = ast.SQLName{Text: name, Span: callee.Span}
		p.nullTreatment(x)
		if p.is("ORDER") {
			p.callOrder(x)
			p.nullTreatment(x)
		}
	}
	p.expectSign(")")
	if x.Kind == ast.SQLCall {
		p.callSuffixes(x)
	}
	x.Node = p.from(start)
	return x
}

// callSuffixes parses the clauses after the parenthesis that closes a call.
func (p *parser) callSuffixes(x *ast.SQLExpr) {
	if x.OrderBy == nil && p.atWords("WITHIN", "GROUP") {
		p.expect("WITHIN GROUP")
		p.expectSign("(")
		p.callOrder(x)
		p.expectSign(")")
	}
	p.expected.add("FILTER", groupOperator)
	if p.skipCall("FILTER") {
		p.accept("WHERE")
		x.Filter = p.sqlExpr()
		p.expectSign(")")
	}
	// Without OVER, the words belong to an enclosing call, as in lag(abs(n) IGNORE NULLS).
	if p.tok.IsWord("IGNORE", "RESPECT") && lex.After(p.src, p.peek()).IsWord("OVER") {
		p.nullTreatment(x)
	}
	p.expected.add("OVER", groupOperator)
	if p.skipWord("OVER") {
		x.Over = p.over()
	}
}

func (p *parser) callOrder(x *ast.SQLExpr) {
	p.expect("ORDER BY")
	x.OrderBy = p.sortKeys(false)
}

func (p *parser) nullTreatment(x *ast.SQLExpr) {
	if !p.skipWords("RESPECT", "NULLS") && p.skipWords("IGNORE", "NULLS") {
		x.IgnoreNulls = true
	}
}

// plainCall parses further arguments, which are separated by commas or by the keywords of some functions.
func (p *parser) plainCall(start int, name string, args []*ast.SQLExpr) *ast.SQLExpr {
	if p.tok.IsSign(")") || p.atWords("ORDER", "BY") {
		return p.sqlNode(start, ast.SQLCall, name, args...)
	}
	distinct := !p.skipWord("ALL") && p.accept("DISTINCT")
	names := make([]ast.SQLName, len(args))
	p.sqlList(func() {
		var parameter ast.SQLName
		if next := p.peek(); next.IsSign(":=") || next.IsSign("=>") {
			parameter = p.memberKey()
			p.advance()
		}
		names = append(names, parameter)
		args = append(args, p.callArgument())
	})
	if !slices.ContainsFunc(names, func(n ast.SQLName) bool { return n.Text != "" }) {
		names = nil
	}
	switch {
	case len(args) > 1 || names != nil:
	case name == "count" && args[0].Kind == ast.SQLStar && args[0].Star.Of == nil && !distinct:
		args = nil
	case name == "unpack" && containsColumns(args[0]):
		return p.sqlNode(start, ast.SQLUnpack, "", args...)
	case name == "overlay" && p.skipWord("PLACING"):
		args = append(args, p.sqlExpr())
		p.expect("FROM")
		args = append(args, p.sqlExpr())
		if p.accept("FOR") {
			args = append(args, p.sqlExpr())
		}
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
	x.Names = names
	return x
}

// callArgument is sqlArgument, except that it returns `VARIADIC array` as the call variadic(array).
func (p *parser) callArgument() *ast.SQLExpr {
	if !p.is("VARIADIC") || !beginsVariadicArray(p.peek()) {
		return p.sqlArgument()
	}
	start := p.tok.Span.Offset
	p.advance()
	return p.sqlNode(start, ast.SQLCall, "variadic", p.sqlExpr())
}

// beginsVariadicArray reports whether t, which follows the word VARIADIC, shows that this is no column.
func beginsVariadicArray(t lex.Token) bool {
	if t.Kind == lex.Word {
		followsColumn := t.IsWord("FROM", "FOR", "ORDER", "IGNORE", "RESPECT", "PLACING", "TO")
		return !followsColumn && sqlLevels[strings.ToUpper(t.Text)] == 0
	}
	return t.Kind == lex.String || t.Kind == lex.Parameter || t.Kind == lex.Backquoted
}

func containsColumns(x *ast.SQLExpr) bool {
	return x.Kind == ast.SQLColumns || slices.ContainsFunc(x.Args, containsColumns)
}

// keywordCall parses the arguments of a function that has a syntax of its own. It returns nil for others.
func (p *parser) keywordCall(start int, name string) *ast.SQLExpr {
	switch name {
	case "cast", "try_cast":
		x := p.sqlExpr()
		p.expect("AS")
		return p.sqlCast(start, name, x)
	case "columns":
		return p.sqlNode(start, ast.SQLColumns, "", p.sqlArgument())
	case "extract":
		part := p.datePart()
		p.expect("FROM")
		return p.sqlNode(start, ast.SQLCall, "date_part", part, p.sqlExpr())
	case "position":
		needle := p.nestedBinary(sqlLevelOther)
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
