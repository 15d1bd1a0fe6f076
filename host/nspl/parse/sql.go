// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// Limits of one SQL statement, besides MaxNodes.
const (
	// MaxSQLNesting limits parentheses, calls and subqueries inside each other.
	MaxSQLNesting = 100
	// MaxSQLHeight limits the height of an expression, and so the length of a chain such as a + b + c.
	MaxSQLHeight = 1000
	// MaxSQLOperands limits the number of SELECTs and operands of FROM together.
	MaxSQLOperands = 512
	// MaxGroupingSets limits the sets of one GROUP BY.
	MaxGroupingSets = 256
	// MaxParameters is the highest n of $n.
	MaxParameters = 65535
	// MaxInsertNodes replaces MaxNodes for all rows of INSERT .. VALUES together.
	MaxInsertNodes = 500_000
)

// The classes that Expected and Names report in SQL.
const (
	// ClassTable is a table, view, relay, hash map or named query.
	ClassTable  = "table"
	ClassColumn = "column"

	classNewName = "name"
)

// sqlState is the part of the parser's state that belongs to one SQL statement.
type sqlState struct {
	operands int
	heights  map[*ast.SQLExpr]int // absent for leaves
	// spareNodes are no longer part of a tree; see newNode.
	spareNodes []*ast.SQLExpr
	// inLimit is set in the count of LIMIT, where % can mean PERCENT.
	inLimit bool
	// spelling is that of the last scalar type.
	spelling ast.TypeSpelling
	// typeNames collects the ast.SQLExpr.TypeNames of a type.
	typeNames []string
	// interactive is set in a statement that is never stored. It can have parameters, of which the highest
	// so far is recorded, and control characters.
	interactive bool
	parameters  int
	// inWrite is set in INSERT, UPDATE and DELETE, where RETURNING is no alias.
	inWrite bool
	// inPlainView is set in the query of a view that is not MATERIALIZED, and so may be recursive.
	inPlainView bool
	// inRoutine is set in the body of a routine, and inDefault in the default of a column.
	inRoutine, inDefault bool
	// enums counts the types so far that name an enum.
	enums int
}

var sqlReserved = wordSet(ast.SQLReservedWords)

// notAliases are not reserved, but are an alias only after AS.
var notAliases = wordSet(`ANTI ASOF FULL LEFT MATCH_RECOGNIZE MINUS NATURAL OUTER PARTITION PIVOT POSITIONAL RIGHT SEMI
	TABLESAMPLE UNPIVOT`)

func (p *parser) peek() lex.Token {
	if p.peekedAt != p.tok || p.tok.Kind == lex.EOF {
		p.peekedAt, p.peeked = p.tok, lex.After(p.src, p.tok)
	}
	return p.peeked
}

// skipWord consumes one of the words, which messages and completion do not mention.
func (p *parser) skipWord(words ...string) bool {
	found := p.tok.IsWord(words...)
	if found {
		p.advance()
	}
	return found
}

// atWords reports whether the current token is first, and the next is one of second.
func (p *parser) atWords(first string, second ...string) bool {
	return p.is(first) && p.peek().IsWord(second...)
}

// skipWords consumes two words if both are there.
func (p *parser) skipWords(first, second string) bool {
	return p.atWords(first, second) && p.skipWord(first) && p.skipWord(second)
}

// skipSign is skipWord for a sign.
func (p *parser) skipSign(sign string) bool {
	found := p.tok.IsSign(sign)
	if found {
		p.advance()
	}
	return found
}

// skipCall consumes one of the words and the parenthesis after it, if both are there.
func (p *parser) skipCall(words ...string) bool {
	found := p.tok.IsWord(words...) && p.peek().IsSign("(")
	if found {
		p.advance()
		p.advance()
	}
	return found
}

func (p *parser) unsupported(construct, remedy string) {
	p.unsupportedAt(p.tok.Span, construct, remedy)
}

func (p *parser) unsupportedAt(span fault.Span, construct, remedy string) {
	p.refuse(fault.SQLUnsupported, span, construct+" is not supported", remedy)
}

// checkSQLLimit fails if n exceeds limit. The message has a verb for the limit.
func (p *parser) checkSQLLimit(n, limit int, message string) {
	if n > limit {
		p.refuse(fault.SQLLimit, p.tok.Span, fmt.Sprintf(message, limit), "simplify it, or move parts of it into other views")
	}
}

// nest enters a level of nesting, which unnest leaves. The outermost level does not count.
func (p *parser) nest() {
	p.checkSQLLimit(p.depth, MaxSQLNesting, "the query is nested more than %d levels deep")
	p.depth++
}

func (p *parser) unnest() { p.depth-- }

func (p *parser) countOperand() {
	p.sql.operands++
	p.checkSQLLimit(p.sql.operands, MaxSQLOperands, "the query has more than %d SELECTs and tables")
}

func (p *parser) countSQLNode() {
	p.nodes++
	p.checkSQLLimit(p.nodes, MaxNodes, "the statement has more than %d names, values and operators")
}

// sqlText returns the text from start to the last consumed token.
func (p *parser) sqlText(start int) ast.SQLText {
	if !p.sql.interactive {
		p.checkPrintable(start)
	}
	return ast.SQLText{Value: p.src[start:p.end], Span: p.spanFrom(start)}
}

// checkPrintable rejects control characters since start, because SQL is shown to others as written.
func (p *parser) checkPrintable(start int) {
	for i, r := range p.src[start:p.end] {
		if plain.Acts(r) && r != '\t' && r != '\n' && !strings.HasPrefix(p.src[start+i:], "\r\n") {
			p.refuse(fault.LexInvalid, fault.Span{Offset: start + i, Length: utf8.RuneLen(r)},
				fmt.Sprintf("the SQL text contains the control character U+%04X", r),
				fmt.Sprintf(`remove it, or write the string as U&'\%04X'`, r))
		}
	}
}

func (p *parser) atSQLName() bool { return isSQLName(p.tok) }

func isSQLName(t lex.Token) bool {
	return t.Kind == lex.Backquoted || t.Kind == lex.Word && !sqlReserved[strings.ToUpper(t.Text)]
}

// sqlName parses a quoted name, or a word that is not reserved.
func (p *parser) sqlName(class string) ast.SQLName {
	if !p.atSQLName() {
		p.expected.add(class, groupClass)
		p.fail()
	}
	return p.anySQLName(class)
}

// anySQLName parses a name where no keyword can appear.
func (p *parser) anySQLName(class string) ast.SQLName {
	p.expected.add(class, groupClass)
	name := ast.SQLName{Text: p.nameText(p.tok), Span: p.tok.Span}
	if p.tok.Kind == lex.Word {
		name.Text = strings.ToLower(name.Text)
	} else if p.tok.Kind != lex.Backquoted {
		p.fail()
	}
	p.checkLength(lex.Token{Text: name.Text, Span: name.Span})
	p.countSQLNode()
	p.recordName(class)
	p.advance()
	return name
}

// sqlNames parses a list of columns in parentheses.
func (p *parser) sqlNames() (names []ast.SQLName) {
	p.expectSign("(")
	p.sqlList(func() { names = append(names, p.anySQLName(ClassColumn)) })
	p.expectSign(")")
	return names
}

// nameOrString parses a new name, which may also be in single quotes.
func (p *parser) nameOrString() ast.SQLName {
	if p.tok.Kind == lex.String && p.tok.Text != "" && plain.Line(p.tok.Text) == p.tok.Text {
		p.tok.Kind = lex.Backquoted
	}
	return p.anySQLName(classNewName)
}

// alias parses `[[AS] name]`.
func (p *parser) alias() ast.SQLName {
	if p.accept("AS") {
		return p.nameOrString()
	}
	if !p.atSQLName() || notAliases[p.keyword()] || p.atStatementSuffix() || p.atWords("WITHIN", "INTERVAL") ||
		p.atRestorePoint() {
		return ast.SQLName{}
	}
	p.name = p.tok.Text
	p.wordEnd = p.tok.Span.End()
	return p.anySQLName(classNewName)
}

func (p *parser) atStatementSuffix() bool {
	return p.atWords("FORMAT", "JSON", "TEXT") || p.atWords("EMIT", "FINAL") || p.sql.inWrite && p.is("RETURNING")
}

// prefixAlias parses an optional `name:`.
func (p *parser) prefixAlias() (name ast.SQLName) {
	if p.atSQLName() && p.peek().IsSign(":") {
		name = p.sqlName(classNewName)
		p.advance()
	}
	return name
}

// oneOrList parses one item, or a list of them in parentheses.
func (p *parser) oneOrList(item func()) {
	if !p.acceptSign("(") {
		item()
		return
	}
	p.sqlList(item)
	p.expectSign(")")
}

// sqlList parses items that are separated by commas. The last may be followed by a comma.
func (p *parser) sqlList(item func()) {
	item()
	for p.acceptSign(",") && !p.tok.IsSign(")") && !p.tok.IsSign("]") && !p.tok.IsSign("}") {
		item()
	}
}

// clauseList is sqlList for a list that the next clause ends.
func (p *parser) clauseList(item func()) {
	item()
	for p.acceptSign(",") {
		p.offerSQLExpr()
		if p.atClauseEnd() {
			return
		}
		item()
	}
}

func (p *parser) atClauseEnd() bool {
	return p.tok.Kind == lex.EOF || p.tok.IsSign(";") || p.tok.IsSign(")") ||
		p.tok.IsWord("FROM", "WHERE", "HAVING", "QUALIFY", "LIMIT", "UNION", "INTERSECT", "EXCEPT") ||
		p.atWords("GROUP", "BY") || p.atWords("ORDER", "BY")
}

// sqlHint is the hint for a syntax error in SQL.
func (p *parser) sqlHint() string {
	word := p.keyword()
	wantsName := p.expected.hasClass(ClassTable) || p.expected.hasGroup(groupExpression)
	if p.hides() {
		return ""
	}
	if wantsName && word == "SELECT" && p.peek().Kind != lex.Sign && !p.peek().IsWord("FROM") {
		return "a subquery needs parentheses of its own"
	}
	if wantsName && sqlReserved[word] {
		return word + ` is a keyword; as a name it needs quotes: "` + p.tok.Text + `"`
	}
	if p.end == p.wordEnd { // the last token was an alias without AS
		if near := nearest(strings.ToUpper(p.name), p.expected.words()); near != "" {
			return "`" + p.name + "` was read as an alias; did you mean `" + near + "`?"
		}
	}
	if p.tok.IsWord("WHERE", "GROUP", "HAVING", "QUALIFY", "ORDER") && p.expected.hasClass(";") {
		return "the order of clauses is FROM, WHERE, GROUP BY, HAVING, QUALIFY, ORDER BY, LIMIT"
	}
	if near := nearest(word, p.expected.words()); word != "" && near != "" && !sqlReserved[word] {
		return "did you mean `" + near + "`?"
	}
	if p.end == p.wordEnd && p.advice == "" {
		return "`" + p.name + "` was read as an alias; is a comma or an operator missing before it?"
	}
	return cmp.Or(p.notes[word], p.advice)
}

// atStrayQuote reports whether the current token seems to run from a stray quote to the opening quote of a
// later statement. The next tokens are then the contents of a string, which may be a password.
func (p *parser) atStrayQuote() bool {
	if p.tok.Kind != lex.String && p.tok.Kind != lex.Backquoted {
		return false
	}
	_, rest, _ := strings.Cut(p.tok.Text, ";")
	return lex.Next(rest, 0).IsWord("CREATE", "ALTER") || strings.Contains(rest, "\n")
}
