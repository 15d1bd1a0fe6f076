// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

const scalarFunctionHint = "a function of values is a UDF: " +
	"CREATE UDF name WITH NSPL_1 ARGS (x F64) RETURNS F64 CODE $$ x * 2.0 $$"

// builtinTables are the functions in FROM, besides fileFunctions, whose names a user's function cannot have.
var builtinTables = []string{
	"unnest", "range", "generate_series", "repeat", "json_each", "json_tree", "tumble", "hop", "cumulate", "session",
}

// postgresTables are the functions of PostgreSQL's dialect whose argument can look like a table.
var postgresTables = []string{
	"jsonb_each", "json_each_text", "jsonb_each_text", "json_object_keys", "jsonb_object_keys",
	"json_array_elements", "jsonb_array_elements", "json_array_elements_text", "jsonb_array_elements_text",
}

func parseCreateFunction(p *parser, name ast.Ident) created {
	word := lex.Token{Kind: lex.Word, Text: string(name.Name)}
	if word.IsWord(builtinTables...) || word.IsWord(fileFunctions...) {
		p.unsupportedAt(name.Span, "replacing the builtin function "+word.Text, "choose another name")
	}
	p.advising(scalarFunctionHint, func() { p.expect("RETURNS TABLE") })
	s := &ast.CreateFunction{}
	start := p.tok.Span.Offset
	p.expectSign("(")
	p.sqlList(func() { s.Columns = append(s.Columns, p.resultColumn()) })
	p.expectSign(")")
	s.Text = p.sqlText(start)

	p.expect("LANGUAGE WASM")
	p.expect("USING RESOURCE")
	s.Module.Resource = p.named(ident.KindResource)
	s.Module.Version = p.version()
	p.expect("FILE")
	s.Module.File = p.text()
	if !p.atWords("MAX", "MEMORY") && p.accept("MAX FUEL") {
		s.Module.MaxFuel = p.count("MAX FUEL")
	}
	if p.accept("MAX MEMORY") {
		s.Module.MaxMemory = p.size()
	}
	return s
}

// resultColumn parses a column of RETURNS TABLE.
func (p *parser) resultColumn() ast.TableColumn {
	var table ast.CreateTable
	column := p.tableColumn(&table)
	table.Columns = append(table.Columns, column)
	p.rejectWriteClauses(&table, "in the result of a function")
	if column.Computed != nil || len(table.Key) > 0 {
		p.unsupportedAt(column.Span, "AS or PRIMARY KEY in the result of a function", "move it to the view that calls it")
	}
	return column
}

// atFunctionTable reports whether a function with a table as its argument is called here.
func (p *parser) atFunctionTable() bool {
	open := p.peek()
	if !p.atSQLName() || !open.IsSign("(") || p.tok.IsWord(builtinTables...) {
		return false
	}
	if p.tok.IsWord(RecordFunctions...) && p.beginsColumnDefinitions(p.tokenAfterParentheses(open)) {
		return false
	}
	first := lex.After(p.src, open)
	next := lex.After(p.src, lex.AsName(p.src, first))
	switch {
	case first.Kind == lex.EOF, first.IsWord("TABLE"), first.IsSign("(") && next.IsWord("SELECT", "FROM", "WITH"):
		return true
	case first.IsWord("CHANGES") && next.IsSign("("):
		return true
	case next.IsSign(","):
		return (isSQLName(first) || first.Kind == lex.String) && p.precedesNamedArgument(next)
	case p.tok.IsWord(postgresTables...), p.sql.interactive && p.tok.IsWord(catalogTables...):
		return false
	case isSQLName(first) && next.IsSign("("): // the argument is another call
		return p.tokenAfterParentheses(next).IsWord("PARTITION")
	case isSQLName(first), first.Kind == lex.String:
		return next.Kind == lex.EOF || next.Kind == lex.Word || next.IsSign(")")
	}
	return false
}

// tokenAfterParentheses returns the token after the parenthesis that matches open, or the end of the text.
func (p *parser) tokenAfterParentheses(open lex.Token) lex.Token {
	token := lex.After(p.src, open)
	for depth := 1; depth > 0 && token.Kind != lex.EOF; token = lex.After(p.src, token) {
		if token.IsSign("(") {
			depth++
		} else if token.IsSign(")") {
			depth--
		}
	}
	return token
}

// precedesNamedArgument reports whether a token is followed by `name =>` or `name :=`.
func (p *parser) precedesNamedArgument(token lex.Token) bool {
	sign := lex.After(p.src, lex.After(p.src, token))
	return sign.IsSign("=>") || sign.IsSign(":=")
}

// functionTable parses name(([TABLE] input | CHANGES(input)) [PARTITION BY keys] [, name => value]...).
func (p *parser) functionTable() *ast.FunctionTable {
	f := &ast.FunctionTable{Name: p.anySQLName(nameClass(ident.KindFunction))}
	p.expectSign("(")
	f.Changes = p.skipCall("CHANGES")
	if f.Changes {
		f.Input = p.fromTable()
		p.expectSign(")")
	} else {
		p.skipWord("TABLE")
		f.Input = p.fromTable()
	}

	// Only its name tells an argument from a further key.
	partitioned := p.accept("PARTITION BY")
	if partitioned {
		f.PartitionBy = append(f.PartitionBy, p.sqlExpr().RowElements()...)
	}
	for p.tok.IsSign(",") {
		named := p.precedesNamedArgument(p.tok)
		p.advance()
		switch {
		case named:
			name := p.anySQLName("argument")
			p.advance()
			f.Arguments = append(f.Arguments, ast.FunctionArgument{Name: name, Value: p.sqlExpr()})
		case !partitioned || len(f.Arguments) > 0:
			p.unsupported("an argument without a name", "write name => value")
		case !p.tok.IsSign(")"):
			f.PartitionBy = append(f.PartitionBy, p.sqlExpr().RowElements()...)
		}
	}
	if p.is("ORDER") {
		p.unsupported("ORDER BY in the input of a function", "remove it; a guest gets its rows in order of arrival")
	}
	p.expectSign(")")
	return f
}
