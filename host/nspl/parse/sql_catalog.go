// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// This file has the syntax that PostgreSQL's clients use in their queries of the catalog.

// catalogTypes has the types that only a statement that is never stored can name.
var catalogTypes = map[string]types.Type{
	"REGCLASS": types.Of(types.I64), "REGTYPE": types.Of(types.I64), "REGPROC": types.Of(types.I64),
	"REGPROCEDURE": types.Of(types.I64), "REGOPER": types.Of(types.I64), "REGOPERATOR": types.Of(types.I64),
	"REGNAMESPACE": types.Of(types.I64), "REGROLE": types.Of(types.I64), "XID": types.Of(types.I64),
	"INT2VECTOR": types.ListOf(types.Of(types.I16)), "OIDVECTOR": types.ListOf(types.Of(types.I64)),
	"ACLITEM": types.Of(types.String), "PG_NODE_TREE": types.Of(types.String),
	ast.InternalChar: types.Of(types.String),
}

// catalogTables are the functions of the catalog whose argument can look like a table.
var catalogTables = strings.Fields("_pg_expandarray aclexplode pg_options_to_table pg_partition_ancestors")

// catalogType parses one of the catalogTypes or an array such as _int4, if it is at the cursor.
func (p *parser) catalogType() (_ types.Type, found bool) {
	namesSequence := p.sql.inDefault && p.is("REGCLASS") // a session replaces nextval('s'::regclass)
	if !p.sql.interactive && !namesSequence || p.tok.Kind != lex.Word && p.tok.Kind != lex.Backquoted {
		return types.Type{}, false
	}
	name := strings.ToUpper(p.tok.Text)
	if element, isArray := strings.CutPrefix(name, "_"); isArray {
		if _, known := sqlScalar(element); known || catalogTypes[element].Scalar != types.Invalid {
			p.tok.Text = p.tok.Text[1:]
			return types.ListOf(p.sqlElementType()), true
		}
	}
	if p.tok.Kind == lex.Backquoted && p.tok.Text == "char" {
		name = ast.InternalChar
	}
	t, found := catalogTypes[name]
	if !found {
		return types.Type{}, false
	}
	p.advance()
	p.sql.spelling = ast.TypeSpelling{Name: name}
	p.sql.typeNames = append(p.sql.typeNames, "")
	return t, true
}

// informationSchemaTypes maps the domains of information_schema to their base types.
var informationSchemaTypes = map[string]string{
	"sql_identifier": "name", "character_data": "varchar", "yes_or_no": "varchar", "cardinal_number": "int4",
}

// resolveInformationSchemaType turns such a domain at the cursor into one token with its base type.
func (p *parser) resolveInformationSchemaType() {
	if !p.sql.interactive || !strings.EqualFold(p.tok.Text, "information_schema") || !p.peek().IsSign(".") {
		return
	}
	name := lex.After(p.src, p.peek())
	if base := informationSchemaTypes[strings.ToLower(name.Text)]; base != "" && isSQLName(name) {
		p.advance()
		p.advance()
		p.tok.Text = base
	}
}

// placeholderTypes are in pg_type, but have no values here. Clients cast to them for a column that is always null.
var placeholderTypes = strings.Fields(
	"ANYARRAY ANYELEMENT CID CSTRING INET INTERNAL PG_LSN RECORD TID TIMETZ TRIGGER UNKNOWN VOID XML")

// resolvePlaceholderType turns one of those at the cursor into TEXT, and returns its name. Otherwise it returns "".
func (p *parser) resolvePlaceholderType() (name string) {
	p.skipCatalogSchema()
	switch {
	case !p.sql.interactive:
	case p.tok.IsWord(placeholderTypes...):
		name = p.keyword()
	case p.atWords("TIME", "WITH") && lex.After(p.src, p.peek()).IsWord("TIME"):
		name = "TIMETZ"
		p.expect("TIME WITH TIME")
		if !p.is("ZONE") {
			p.fail()
		}
	}
	if name != "" {
		p.tok.Text = "text"
	}
	return name
}

// unwrapOperator turns OPERATOR(pg_catalog.~) at the cursor into one token with the sign inside.
func (p *parser) unwrapOperator() {
	if !p.tok.IsWord("OPERATOR") || !p.peek().IsSign("(") {
		return
	}
	sign := lex.After(p.src, p.peek())
	if dot := lex.After(p.src, sign); sign.IsWord("PG_CATALOG") && dot.IsSign(".") {
		sign = lex.After(p.src, dot)
	}
	last := lex.After(p.src, sign)
	if sign.Kind == lex.Sign && sqlLevels[sign.Text] != 0 && last.IsSign(")") {
		last.Text, last.Span, last.Trivia = sign.Text, p.tok.Span.Cover(last.Span), p.tok.Trivia
		p.tok = last
	}
}

// likePattern parses the right side of LIKE. Like ANY (patterns), ALL (patterns) becomes a call.
func (p *parser) likePattern() *ast.SQLExpr {
	if p.is("ALL") && p.peek().IsSign("(") {
		return p.sqlCall(p.tok.Span.Offset, p.anySQLName("function"))
	}
	return p.sqlBinary(sqlLevelOther)
}

// skipInformationSchema skips `information_schema.` before a function or a qualified column.
func (p *parser) skipInformationSchema() {
	if !strings.EqualFold(p.tok.Text, "information_schema") || !p.atSQLName() || !p.peek().IsSign(".") {
		return
	}
	name := lex.After(p.src, p.peek())
	if next := lex.After(p.src, name); next.IsSign("(") || next.IsSign(".") {
		p.advance()
		p.advance()
	}
}

// atReservedAlias reports whether a reserved word names a selected column without AS.
func (p *parser) atReservedAlias() bool {
	return p.sql.interactive &&
		p.tok.IsWord("TABLE", "COLUMN", "CONSTRAINT", "DEFAULT", "CHECK", "UNIQUE", "PRIMARY", "FOREIGN", "REFERENCES") &&
		(p.peek().IsSign(",") || p.peek().IsWord("FROM"))
}
