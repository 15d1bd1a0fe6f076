// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"slices"
	"strings"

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
	"LIKE": sqlLevelLike, "ILIKE": sqlLevelLike, "SIMILAR": sqlLevelLike,
	"||": sqlLevelOther, "~": sqlLevelOther, "!~": sqlLevelOther,
	"->": sqlLevelOther, "->>": sqlLevelOther, "&": sqlLevelOther, "|": sqlLevelOther,
	"+": sqlLevelAdd, "-": sqlLevelAdd, "*": sqlLevelMul, "/": sqlLevelMul, "//": sqlLevelMul, "%": sqlLevelMul,
	"^": sqlLevelPower, "**": sqlLevelPower, "AT": sqlLevelZone, "COLLATE": sqlLevelZone,
}

// sqlOperatorCalls has the operators that stand for a function.
var sqlOperatorCalls = map[string]string{
	"^": "pow", "**": "pow", "~": "regexp_full_match", "->": "json_extract", "->>": "json_extract_string",
	"&": "bitwise_and", "|": "bitwise_or",
}

var sqlOperatorWords = []string{"AND", "OR", "IS", "IN", "NOT", "BETWEEN", "LIKE", "ILIKE", "AT TIME ZONE"}

// sqlNode returns an expression that began at start and ends with the last consumed token.
func (p *parser) sqlNode(start int, kind ast.SQLExprKind, text string, args ...*ast.SQLExpr) *ast.SQLExpr {
	p.countSQLNode()
	x := &ast.SQLExpr{Node: p.from(start), Kind: kind, Text: text, Args: args}
	if p.sql.heights == nil {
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

// repeat returns a deep copy of x for a reduction that needs it again. The copy counts toward MaxNodes,
// so that nested reductions cannot grow exponentially.
func (p *parser) repeat(x *ast.SQLExpr) *ast.SQLExpr {
	if x == nil {
		return nil
	}
	const bytesPerNode = 64
	p.nodes += len(x.Names) + len(x.Text)/bytesPerNode
	clone := p.sqlNode(0, x.Kind, x.Text, p.repeatAll(x.Args)...)
	args := clone.Args
	*clone = *x
	clone.Args = args
	clone.Filter = p.repeat(x.Filter)
	clone.Over = p.repeatWindow(x.Over)
	return clone
}

func (p *parser) repeatAll(list []*ast.SQLExpr) (clones []*ast.SQLExpr) {
	for _, x := range list {
		clones = append(clones, p.repeat(x))
	}
	return clones
}

func (p *parser) sqlExpr() *ast.SQLExpr { return p.sqlBinary(sqlLevelOr) }

// sqlBinary parses an expression whose operators have at least the given level.
func (p *parser) sqlBinary(least int) *ast.SQLExpr {
	p.nest()
	defer p.unnest()
	start := p.tok.Span.Offset
	x := p.sqlUnary()
	for {
		for _, word := range sqlOperatorWords {
			p.expected.add(word, groupOperator)
		}
		operator := p.keyword()
		if p.tok.Kind == lex.Sign {
			operator = p.tok.Text
		}
		switch level := sqlLevels[operator]; {
		case level < least:
			return x
		case level == sqlLevelIs:
			x = p.sqlIs(start, x)
		case level == sqlLevelLike:
			negated := p.skipWord("NOT")
			x = p.negatedIf(negated, p.sqlPredicate(start, x))
		default:
			x = p.sqlInfix(start, x, operator)
		}
	}
}

func (p *parser) sqlInfix(start int, left *ast.SQLExpr, operator string) *ast.SQLExpr {
	if operator == "COLLATE" {
		p.unsupported("COLLATE", "strings compare by their bytes; use lower(s) to ignore case")
	}
	p.advance()
	if operator == "AT" {
		p.expect("TIME ZONE")
	}
	if operator == "=" && p.skipCall("ANY") {
		list := p.sqlExpr()
		p.expectSign(")")
		return p.sqlNode(start, ast.SQLCall, "list_contains", list, left)
	}
	right := p.sqlBinary(sqlLevels[operator] + 1)
	switch operator {
	case "=", "==":
		return p.sqlEqual(start, left, right)
	case "<>":
		operator = "!="
	case "AT":
		operator = "at time zone"
	case "!~":
		return p.negatedIf(true, p.sqlNode(start, ast.SQLCall, sqlOperatorCalls["~"], left, right))
	}
	if function := sqlOperatorCalls[operator]; function != "" {
		return p.sqlNode(start, ast.SQLCall, function, left, right)
	}
	return p.sqlOperator(start, strings.ToLower(operator), left, right)
}

// sqlEqual returns left = right. Two rows of one length are compared element by element.
func (p *parser) sqlEqual(start int, left, right *ast.SQLExpr) *ast.SQLExpr {
	lefts, rights := rowElements(left), rowElements(right)
	if len(lefts) != len(rights) {
		return p.sqlOperator(start, "=", left, right)
	}
	x := p.sqlOperator(start, "=", lefts[0], rights[0])
	for i := 1; i < len(lefts); i++ {
		x = p.sqlOperator(start, "and", x, p.sqlOperator(start, "=", lefts[i], rights[i]))
	}
	return x
}

// rowElements returns the elements of (a, b, ..), or else x alone.
func rowElements(x *ast.SQLExpr) []*ast.SQLExpr {
	if x.Kind == ast.SQLCall && x.Text == "row" && len(x.Args) > 0 {
		return x.Args
	}
	return []*ast.SQLExpr{x}
}

func (p *parser) sqlIs(start int, x *ast.SQLExpr) *ast.SQLExpr {
	word := p.keyword()
	p.advance()
	if word != "IS" {
		return p.negatedIf(word == "NOTNULL", p.sqlOperator(start, "is null", x))
	}
	negated := p.accept("NOT")
	value := p.tok
	switch {
	case p.accept("NULL"), p.skipWord("UNKNOWN"):
		return p.negatedIf(negated, p.sqlOperator(start, "is null", x))
	case p.accept("TRUE"), p.accept("FALSE"):
		truth := p.sqlNode(value.Span.Offset, ast.SQLBool, strings.ToLower(value.Text))
		return p.negatedIf(!negated, p.sqlOperator(start, "is distinct from", x, truth))
	}
	p.expect("DISTINCT FROM")
	return p.negatedIf(negated, p.sqlOperator(start, "is distinct from", x, p.sqlBinary(sqlLevelCompare)))
}

// sqlPredicate parses an operator that NOT may precede, with its right side.
func (p *parser) sqlPredicate(start int, x *ast.SQLExpr) *ast.SQLExpr {
	word := strings.ToLower(p.tok.Text)
	switch {
	case p.skipWord("NULL"):
		return p.sqlOperator(start, "is null", x)
	case p.accept("BETWEEN"):
		low := p.sqlBinary(sqlLevelOther)
		p.expect("AND")
		return p.sqlOperator(start, word, x, low, p.sqlBinary(sqlLevelOther))
	case p.accept("LIKE"), p.accept("ILIKE"):
		pattern := p.sqlBinary(sqlLevelOther)
		if p.skipWord("ESCAPE") {
			return p.sqlNode(start, ast.SQLCall, word+"_escape", x, pattern, p.sqlBinary(sqlLevelOther))
		}
		return p.sqlOperator(start, word, x, pattern)
	case p.accept("SIMILAR TO"):
		return p.sqlNode(start, ast.SQLCall, sqlOperatorCalls["~"], x, p.sqlBinary(sqlLevelOther))
	}
	p.expect("IN")
	if p.acceptSign("(") {
		return p.sqlIn(start, x, p.sqlExprs(")"))
	}
	list := p.sqlBinary(sqlLevelOther)
	return p.sqlNode(start, ast.SQLCall, "list_contains", list, x)
}

// sqlIn returns x IN (choices). A row is compared with each choice element by element, and as in
// DuckDB its nulls equal nulls.
func (p *parser) sqlIn(start int, x *ast.SQLExpr, choices []*ast.SQLExpr) *ast.SQLExpr {
	if len(rowElements(x)) == 1 {
		return p.sqlOperator(start, "in", slices.Insert(choices, 0, x)...)
	}
	// The balanced tree keeps a long list within MaxSQLHeight.
	if middle := len(choices) / 2; middle > 0 {
		return p.sqlOperator(start, "or", p.sqlIn(start, x, choices[:middle]), p.sqlIn(start, p.repeat(x), choices[middle:]))
	}
	lefts, rights := rowElements(x), rowElements(choices[0])
	if len(lefts) != len(rights) {
		p.unsupportedAt(choices[0].Span, "comparing rows of different lengths", "list as many values as there are before IN")
	}
	differs := p.sqlOperator(start, "is distinct from", lefts[0], rights[0])
	for i := 1; i < len(lefts); i++ {
		differs = p.sqlOperator(start, "or", differs, p.sqlOperator(start, "is distinct from", lefts[i], rights[i]))
	}
	return p.sqlOperator(start, "not", differs)
}

// sqlExprs parses one or more expressions and the sign that closes their list.
func (p *parser) sqlExprs(closer string) (list []*ast.SQLExpr) {
	p.sqlList(func() { list = append(list, p.sqlExpr()) })
	p.expectSign(closer)
	return list
}

func (p *parser) offerSQLExpr() {
	for _, first := range []string{"expression", "CASE", "CAST", "FALSE", "INTERVAL", "NOT", "NULL", "TRUE"} {
		p.expected.add(first, groupExpression)
	}
}

func (p *parser) sqlUnary() *ast.SQLExpr {
	p.offerSQLExpr()
	start := p.tok.Span.Offset
	switch {
	case p.skipWord("NOT"):
		return p.sqlOperator(start, "not", p.sqlBinary(sqlLevelNot))
	case p.skipSign("-"):
		return p.sqlOperator(start, "negate", p.sqlBinary(sqlLevelSign))
	case p.skipSign("+"):
		return p.sqlBinary(sqlLevelSign)
	}
	for x := p.sqlPrimary(); ; {
		switch {
		case p.skipSign("::"):
			x = p.sqlCast(start, "cast", x)
		case p.skipSign("["):
			x = p.sqlSubscript(start, x)
		case p.skipSign("."):
			name := p.anySQLName(ClassColumn)
			x = p.sqlOperator(start, "index", x, p.sqlNode(name.Span.Offset, ast.SQLString, name.Text))
		default:
			return x
		}
	}
}

// sqlSubscript parses what follows the [ of x[index] or x[from:to]. Either bound may be omitted.
func (p *parser) sqlSubscript(start int, x *ast.SQLExpr) *ast.SQLExpr {
	bound := func(next, omitted string) *ast.SQLExpr {
		if p.tok.IsSign(next) {
			return p.sqlNode(start, ast.SQLNumber, omitted)
		}
		return p.sqlExpr()
	}
	from := bound(":", "1")
	if !p.skipSign(":") {
		p.expectSign("]")
		return p.sqlOperator(start, "index", x, from)
	}
	to := bound("]", "-1")
	p.expectSign("]")
	return p.sqlNode(start, ast.SQLCall, "array_slice", x, from, to)
}
