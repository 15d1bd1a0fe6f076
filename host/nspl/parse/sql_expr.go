// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// The precedence levels of SQL, loosest first. They are those of DuckDB.
const (
	sqlLevelOr = iota + 1
	sqlLevelAnd
	sqlLevelNot
	sqlLevelIs
	sqlLevelCompare
	sqlLevelLike // also BETWEEN and IN
	sqlLevelOther
	sqlLevelAdd
	sqlLevelMul
	sqlLevelPower
	sqlLevelZone
	sqlLevelSign
)

var sqlLevels = map[string]int{
	"OR": sqlLevelOr, "AND": sqlLevelAnd, "IS": sqlLevelIs, "ISNULL": sqlLevelIs, "NOTNULL": sqlLevelIs,
	"=": sqlLevelCompare, "==": sqlLevelCompare, "!=": sqlLevelCompare, "<>": sqlLevelCompare,
	"<": sqlLevelCompare, "<=": sqlLevelCompare, ">": sqlLevelCompare, ">=": sqlLevelCompare,
	"NOT": sqlLevelLike, "BETWEEN": sqlLevelLike, "IN": sqlLevelLike,
	"LIKE": sqlLevelLike, "ILIKE": sqlLevelLike, "SIMILAR": sqlLevelLike, "GLOB": sqlLevelLike,
	"||": sqlLevelOther, "~": sqlLevelLike, "!~": sqlLevelLike,
	"->": sqlLevelOther, "->>": sqlLevelOther, "&": sqlLevelOther, "|": sqlLevelOther,
	"<<": sqlLevelOther, ">>": sqlLevelOther, "^@": sqlLevelOther, "&&": sqlLevelOther, "@>": sqlLevelOther,
	"<@": sqlLevelOther, "<->": sqlLevelOther, "<=>": sqlLevelOther, "~*": sqlLevelLike, "!~*": sqlLevelLike,
	"~~": sqlLevelLike, "!~~": sqlLevelLike, "~~*": sqlLevelLike, "!~~*": sqlLevelLike, "~~~": sqlLevelLike,
	"#>": sqlLevelOther, "#>>": sqlLevelOther, "#-": sqlLevelOther,
	"?": sqlLevelOther, "?|": sqlLevelOther, "?&": sqlLevelOther, "@?": sqlLevelOther, "@@": sqlLevelOther,
	"+": sqlLevelAdd, "-": sqlLevelAdd, "*": sqlLevelMul, "/": sqlLevelMul, "//": sqlLevelMul, "%": sqlLevelMul,
	"^": sqlLevelPower, "**": sqlLevelPower, "AT": sqlLevelZone, "COLLATE": sqlLevelZone,
}

// sqlOperatorCalls has the operators that stand for a function.
var sqlOperatorCalls = map[string]string{
	"^": "pow", "**": "pow", "->": "json_extract", "->>": "json_extract_string",
}

// sqlSynonyms maps operators to their name in the tree.
var sqlSynonyms = map[string]string{"==": "=", "<>": "!=", "~~~": "glob"}

var oppositeComparisons = map[string]string{"=": "!=", "!=": "=", "<": ">=", "<=": ">", ">": "<=", ">=": "<"}

var sqlOperatorWords = []string{"AND", "OR", "IS", "IN", "NOT", "BETWEEN", "LIKE", "ILIKE", "AT TIME ZONE"}

// sqlNode returns an expression that began at start and ends with the last consumed token.
func (p *parser) sqlNode(start int, kind ast.SQLExprKind, text string, args ...*ast.SQLExpr) *ast.SQLExpr {
	p.countSQLNode()
	x := p.newNode()
	*x = ast.SQLExpr{Node: p.from(start), Kind: kind, Text: text, Args: args}
	if p.sql.heights == nil && len(args) > 0 {
		p.sql.heights = map[*ast.SQLExpr]int{}
	}
	for _, arg := range args {
		p.sql.heights[x] = max(p.sql.heights[x], p.sql.heights[arg]+1)
	}
	p.checkSQLLimit(p.sql.heights[x], MaxSQLHeight, "the expression has a chain of more than %d operators")
	return x
}

func (p *parser) sqlOperator(start int, operator string, args ...*ast.SQLExpr) *ast.SQLExpr {
	return p.sqlNode(start, ast.SQLOperator, operator, args...)
}

func (p *parser) negatedIf(negated bool, x *ast.SQLExpr) *ast.SQLExpr {
	if negated {
		return p.sqlOperator(x.Span.Offset, "not", x)
	}
	return x
}

func (p *parser) sqlExpr() *ast.SQLExpr { return p.nestedBinary(sqlLevelOr) }

// nestedBinary is sqlBinary one level of nesting deeper. Only the operands of a binary operator, whose level
// is higher than its own, may be parsed without that.
func (p *parser) nestedBinary(least int) *ast.SQLExpr {
	p.nest()
	defer p.unnest()
	return p.sqlBinary(least)
}

// sqlBinary parses an expression whose operators have at least the given level.
func (p *parser) sqlBinary(least int) *ast.SQLExpr {
	start := p.tok.Span.Offset
	x := p.sqlUnary()
	if x.IsCall("row") && p.is("OVERLAPS") && (p.peek().IsSign("(") || p.peek().IsWord("ROW")) {
		x = p.overlaps(start, x)
	}
	for {
		for _, word := range sqlOperatorWords {
			p.expected.add(word, groupOperator)
		}
		p.unwrapOperator()
		operator := p.infixOperator()
		switch level := sqlLevels[operator]; {
		case level < least:
			return x
		case level == sqlLevelIs:
			x = p.sqlIs(start, x)
		case level == sqlLevelLike && p.tok.Kind == lex.Word:
			negated := p.skipWord("NOT")
			x = p.negatedIf(negated, p.sqlPredicate(start, x))
		default:
			x = p.sqlInfix(start, x, operator)
		}
	}
}

// overlaps parses the rest of `(a, b) OVERLAPS (c, d)`, and returns the call overlaps(a, b, c, d).
func (p *parser) overlaps(start int, left *ast.SQLExpr) *ast.SQLExpr {
	p.advance()
	right := p.nestedBinary(sqlLevelSign)
	if len(left.Args) != 2 || !right.IsCall("row") || len(right.Args) != 2 {
		p.refuse(fault.SyntaxUnexpected, p.spanFrom(start), "OVERLAPS needs two values on each side",
			"write (start, end) OVERLAPS (start, end)")
	}
	return p.sqlNode(start, ast.SQLCall, "overlaps", slices.Concat(left.Args, right.Args)...)
}

// infixOperator returns the current token as a key of sqlLevels, or "" if it is known to be no operator.
func (p *parser) infixOperator() string {
	switch {
	case p.atLimitPercent():
		return ""
	case p.is("GLOB"): // it can also be an alias
		if next := p.peek(); next.Kind != lex.String && !next.IsSign("(") && !next.IsWord("NULL") && !isSQLName(next) {
			return ""
		}
	case p.tok.IsSign(">") && p.peek().IsSign(">") && p.peek().Trivia.Length == 0:
		return ">>"
	case p.tok.IsSign("@") && (p.peek().IsSign("@") || p.peek().IsSign("?")) && p.peek().Trivia.Length == 0:
		return "@" + p.peek().Text
	case p.tok.Kind == lex.Sign:
		return p.tok.Text
	}
	return p.keyword()
}

func (p *parser) sqlInfix(start int, left *ast.SQLExpr, operator string) *ast.SQLExpr {
	if operator == "COLLATE" {
		p.collation()
		return left
	}
	p.advance()
	level := sqlLevels[operator]
	name := cmp.Or(sqlSynonyms[operator], strings.ToLower(operator))
	switch {
	case operator == ">>", operator == "@@", operator == "@?": // these are two tokens
		p.advance()
	case operator == "AT":
		p.expect("TIME ZONE")
		return p.sqlNode(start, ast.SQLCall, "timezone", p.sqlBinary(level+1), left)
	case level == sqlLevelCompare && p.skipCall("ANY", "SOME"):
		return p.sqlAny(start, left, name, p.parenthesized(p.end))
	case level == sqlLevelCompare && p.skipCall("ALL"):
		return p.negatedIf(true, p.sqlAny(start, left, oppositeComparisons[name], p.parenthesized(p.end)))
	}
	right := p.sqlBinary(level + 1)
	if function := sqlOperatorCalls[operator]; function != "" {
		return p.sqlNode(start, ast.SQLCall, function, left, right)
	}
	return p.sqlOperator(start, name, left, right)
}

// collation parses COLLATE with one of PostgreSQL's names for the order of bytes.
func (p *parser) collation() {
	keyword := p.tok.Span
	p.advance()
	p.skipCatalogSchema()
	isQuoted := p.tok.Kind == lex.Backquoted && slices.Contains([]string{"C", "POSIX", "default"}, p.tok.Text)
	if !isQuoted && !p.is("DEFAULT") {
		p.unsupportedAt(keyword, "COLLATE", "strings compare by their bytes; use lower(s) to ignore case")
	}
	p.advance()
}

// sqlAny returns `left comparison ANY (set)`, where set is a subquery or a list.
func (p *parser) sqlAny(start int, left *ast.SQLExpr, comparison string, set *ast.SQLExpr) *ast.SQLExpr {
	if set.Kind == ast.SQLOperator && set.Text == "list" {
		// A dump spells IN on a char(n) as = ANY (ARRAY['a'::bpchar]). There are no arrays of that type,
		// and its values compare like their text.
		for i, element := range set.Args {
			if element.Kind == ast.SQLCast && element.Spelling == (ast.TypeSpelling{Name: "CHAR"}) {
				set.Args[i] = p.castTo(element.Span.Offset, element, types.String)
				set.Args[i].Span = element.Span
			}
		}
	}
	if !isScalarSubquery(set) {
		return p.sqlNode(start, ast.SQLAny, comparison, left, set)
	}
	x := p.sqlNode(start, ast.SQLAny, comparison, left)
	x.Query = set.Query
	return x
}

func (p *parser) sqlIs(start int, x *ast.SQLExpr) *ast.SQLExpr {
	word := p.keyword()
	p.advance()
	if word != "IS" {
		return p.nullTest(start, x, word == "NOTNULL")
	}
	negated := p.accept("NOT")
	value := p.tok
	switch {
	case p.accept("NULL"), p.skipWord("UNKNOWN"):
		return p.nullTest(start, x, negated)
	case p.accept("TRUE"), p.accept("FALSE"):
		x = p.castTo(start, x, types.Bool)
		truth := p.sqlNode(value.Span.Offset, ast.SQLBool, strings.ToLower(value.Text))
		return p.negatedIf(!negated, p.sqlOperator(start, "is distinct from", x, truth))
	}
	p.expect("DISTINCT FROM")
	return p.negatedIf(negated, p.sqlOperator(start, "is distinct from", x, p.sqlBinary(sqlLevelCompare)))
}

func (p *parser) nullTest(start int, x *ast.SQLExpr, negated bool) *ast.SQLExpr {
	test := p.negatedIf(negated, p.sqlOperator(start, "is null", x))
	test.NotNullTest = negated
	return test
}

// sqlPredicate parses an operator that NOT may precede, with its right side.
func (p *parser) sqlPredicate(start int, x *ast.SQLExpr) *ast.SQLExpr {
	word := strings.ToLower(p.tok.Text)
	switch {
	case p.skipWord("NULL"):
		return p.sqlOperator(start, "is null", x)
	case p.accept("BETWEEN"):
		if !p.peek().IsWord("AND") && (p.peek().Kind != lex.Sign || p.peek().IsSign("(")) && p.skipWord("SYMMETRIC") {
			word = "between symmetric"
		}
		low := p.sqlBinary(sqlLevelOther)
		p.expect("AND")
		return p.sqlOperator(start, word, x, low, p.sqlBinary(sqlLevelOther))
	case p.accept("LIKE"), p.accept("ILIKE"):
		pattern := p.likePattern()
		if p.skipWord("ESCAPE") {
			return p.sqlOperator(start, word, x, pattern, p.sqlBinary(sqlLevelOther))
		}
		return p.sqlOperator(start, word, x, pattern)
	case p.accept("SIMILAR TO"):
		pattern := p.sqlBinary(sqlLevelOther)
		if p.is("ESCAPE") && p.peek().Kind == lex.String {
			p.advance()
			escaped := p.sqlNode(start, ast.SQLCall, "similar_to_escape", pattern, p.sqlBinary(sqlLevelOther))
			return p.sqlOperator(start, "~", x, escaped)
		}
		return p.sqlOperator(start, "similar to", x, pattern)
	case p.skipWord("GLOB"):
		return p.sqlOperator(start, word, x, p.sqlBinary(sqlLevelOther))
	}
	p.expect("IN")
	if !p.acceptSign("(") {
		return p.sqlNode(start, ast.SQLCall, "contains", p.sqlBinary(sqlLevelOther), x)
	}
	if p.skipSign(")") {
		// Nothing is in an empty list, but the result for null is still null.
		return p.sqlOperator(start, "and", p.sqlOperator(start, "is null", x), p.sqlNode(start, ast.SQLNull, ""))
	}
	choices := p.queryOrExprs()
	if len(choices) == 1 && isScalarSubquery(choices[0]) {
		return p.sqlAny(start, x, "=", choices[0])
	}
	return p.sqlOperator(start, "in", slices.Insert(choices, 0, x)...)
}

// sqlExprs parses one or more expressions and the sign that closes their list.
func (p *parser) sqlExprs(closer string) (list []*ast.SQLExpr) {
	p.sqlList(func() { list = append(list, p.sqlExpr()) })
	p.expectSign(closer)
	return list
}

func (p *parser) offerSQLExpr() {
	for _, first := range []string{"expression", "CASE", "CAST", "EXISTS", "FALSE", "INTERVAL", "NOT", "NULL", "TRUE"} {
		p.expected.add(first, groupExpression)
	}
}

func (p *parser) sqlUnary() *ast.SQLExpr {
	p.offerSQLExpr()
	start := p.tok.Span.Offset
	switch {
	case p.skipWord("NOT"):
		return p.sqlOperator(start, "not", p.nestedBinary(sqlLevelNot))
	case p.skipSign("-"):
		return p.sqlOperator(start, "negate", p.nestedBinary(sqlLevelSign))
	case p.skipSign("~"):
		return p.sqlOperator(start, "~", p.nestedBinary(sqlLevelAdd))
	case p.skipSign("@"):
		return p.sqlOperator(start, "@", p.nestedBinary(sqlLevelAdd))
	case p.skipSign("+"):
		return p.nestedBinary(sqlLevelSign)
	}
	for x := p.sqlPrimary(); ; {
		switch {
		case p.skipSign("::"):
			x = p.sqlCast(start, "cast", x)
		case p.skipSign("["):
			x = p.sqlSubscript(start, x)
		case p.skipSign("!"):
			x = p.sqlOperator(start, "!", x)
		case p.skipSign("."):
			if p.skipSign("*") {
				return p.star(start, x)
			}
			if p.atUserFunction(p.tok) {
				x = p.sqlCall(start, p.userFunction(), x)
				continue
			}
			name := p.anySQLName(ClassColumn)
			if p.tok.IsSign("(") {
				x = p.sqlCall(start, name, x)
				continue
			}
			x = p.sqlOperator(start, "index", x, p.sqlNode(name.Span.Offset, ast.SQLString, name.Text))
		default:
			return x
		}
	}
}

// sqlSubscript parses what follows the [ of x[index] or x[from:to:step]. Each part of a slice is optional.
func (p *parser) sqlSubscript(start int, x *ast.SQLExpr) *ast.SQLExpr {
	var from, to, step *ast.SQLExpr
	hasStep := p.skipSign("::")
	if !hasStep {
		if !p.tok.IsSign(":") {
			from = p.sqlExpr()
		}
		if !p.skipSign(":") {
			p.expectSign("]")
			return p.sqlOperator(start, "index", x, from)
		}
		if p.tok.IsSign("-") && p.peek().IsSign(":") { // x[from:-:step] omits the end
			p.advance()
		}
		if !p.tok.IsSign(":") && !p.tok.IsSign("]") {
			to = p.sqlExpr()
		}
		hasStep = p.skipSign(":")
	}
	if hasStep && !p.tok.IsSign("]") {
		step = p.sqlExpr()
	}
	p.expectSign("]")

	if step == nil {
		first := p.sqlNode(start, ast.SQLNumber, "1")
		last := p.sqlOperator(start, "negate", p.sqlNode(start, ast.SQLNumber, "1"))
		last.Implied = true
		return p.sqlNode(start, ast.SQLCall, "list_slice", x, cmp.Or(from, first), cmp.Or(to, last))
	}
	// The sign of the step decides which end an omitted bound means. An empty list stands for it.
	from = cmp.Or(from, p.sqlOperator(start, "list"))
	to = cmp.Or(to, p.sqlOperator(start, "list"))
	return p.sqlNode(start, ast.SQLCall, "list_slice", x, from, to, step)
}
