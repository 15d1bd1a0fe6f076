// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// anyStatement parses a statement without its semicolon.
func (p *parser) anyStatement() ast.Statement {
	start := p.tok.Span.Offset
	switch {
	case p.is("INSERT"):
		p.unsupported("INSERT", "a table gets its rows from its source; to write a result, use CREATE VIEW and CREATE EMITTER")
	case p.is("COPY"):
		p.unsupported("COPY",
			"to write a result, use CREATE VIEW v AS .. and CREATE EMITTER e FROM v TO FILE 'out.csv' ENCODE CSV")
	case p.tok.InSQL():
		return parseQuery(p, start)
	}
	return choose(p, statements).parse(p, start)
}

// parseQuery parses a query that stands alone, from start even if its first word has been consumed.
func parseQuery(p *parser, start int) ast.Statement {
	p.tok = lex.First(p.src, start)
	s := &ast.QueryStatement{Query: p.outermostQuery()}
	s.Format = p.format()
	s.Node = p.from(start)
	return s
}

func (p *parser) outermostQuery() *ast.Query {
	q := p.query()
	q.Text = p.sqlText(q.Span.Offset)
	return q
}

func (p *parser) atQuery() bool { return p.tok.IsWord("SELECT", "WITH", "FROM", "VALUES") }

func (p *parser) query() *ast.Query {
	p.nest()
	defer p.unnest()
	outer := p.sql.windows
	start := p.tok.Span.Offset
	q := &ast.Query{}
	if p.accept("WITH") {
		if p.is("RECURSIVE") {
			p.unsupported("WITH RECURSIVE", "write one join for each level")
		}
		p.list(func() { q.With = append(q.With, p.namedQuery()) })
	}
	q.Selects = []*ast.Select{p.unionOperand()}
	p.finishQuery(q, start)
	p.sql.windows = outer
	return q
}

// finishQuery parses what follows the first SELECT of q.
func (p *parser) finishQuery(q *ast.Query, start int) {
	for p.accept("UNION") {
		all := p.accept("ALL")
		if !all {
			p.skipWord("DISTINCT")
		}
		if p.is("BY") {
			p.unsupported("UNION BY NAME", "select the columns in the same order on both sides")
		}
		q.Selects = append(q.Selects, p.unionOperand())
		if !all {
			distinct := selectAll(&ast.Query{Node: p.from(start), Selects: q.Selects})
			distinct.Distinct = true
			q.Selects = []*ast.Select{distinct}
		}
	}
	switch p.keyword() {
	case "INTERSECT":
		p.unsupported("INTERSECT", "join the two queries on all columns, and write SELECT DISTINCT")
	case "EXCEPT", "MINUS":
		p.unsupported(p.keyword(), antiJoinRemedy)
	}
	if p.accept("ORDER BY") {
		q.OrderBy = p.sortKeys(true)
		p.resolveWindows()
	}
	q.Limit = p.limit()
	if p.is("OFFSET") {
		p.unsupported("OFFSET", "number the rows: QUALIFY ROW_NUMBER() OVER (ORDER BY x) BETWEEN 11 AND 20")
	}
	q.Node = p.from(start)
}

const antiJoinRemedy = "write a LEFT JOIN, and keep the rows WHERE the key of the right side IS NULL"

// selectAll returns `SELECT * FROM (q)`.
func selectAll(q *ast.Query) *ast.Select {
	return &ast.Select{Node: q.Node, Items: []ast.SelectItem{{Node: q.Node}}, From: &ast.FromItem{Node: q.Node, Query: q}}
}

func (p *parser) namedQuery() ast.NamedQuery {
	named := ast.NamedQuery{Name: p.sqlName(classNewName)}
	if p.tok.IsSign("(") {
		named.Columns = p.sqlNames()
	}
	p.expect("AS")
	if p.skipWord("NOT") || p.is("MATERIALIZED") {
		p.expect("MATERIALIZED")
	}
	p.expectSign("(")
	named.Query = p.query()
	p.expectSign(")")
	return named
}

func (p *parser) limit() *ast.Uint {
	switch {
	case p.accept("LIMIT"):
		if p.skipWord("ALL") {
			return nil
		}
		return new(p.number())
	case p.skipWord("FETCH"):
		n := ast.Uint{Value: 1, Span: p.tok.Span}
		if !p.accept("NEXT") {
			p.expect("FIRST")
		}
		if p.tok.Kind == lex.Int {
			n = p.number()
		}
		if !p.accept("ROW") {
			p.expect("ROWS")
		}
		p.expect("ONLY")
		return &n
	}
	return nil
}

func (p *parser) sortKeys(allowAll bool) (keys []ast.SortKey) {
	if allowAll && p.accept("ALL") {
		return []ast.SortKey{p.sortKey(nil)}
	}
	p.clauseList(func() { keys = append(keys, p.sortKey(p.sqlExpr())) })
	return keys
}

func (p *parser) sortKey(x *ast.SQLExpr) ast.SortKey {
	key := ast.SortKey{Expr: x}
	key.Descending = !p.accept("ASC") && p.accept("DESC")
	if p.accept("NULLS") && !p.accept("LAST") {
		p.expect("FIRST")
		key.NullsFirst = true
	}
	return key
}

// unionOperand parses a SELECT, which may begin with its FROM clause, or a query in parentheses.
func (p *parser) unionOperand() *ast.Select {
	p.countOperand()
	p.sql.windows = windowScope{}
	if p.skipSign("(") {
		q := p.query()
		p.expectSign(")")
		return selectAll(q)
	}
	if p.is("VALUES") {
		p.unsupported("VALUES", "put the rows in a file, and read it as a table or a hash map")
	}
	start := p.tok.Span.Offset
	s := &ast.Select{}
	if p.skipWord("FROM") {
		s.From = p.fromClause()
	}
	switch {
	case p.accept("SELECT"):
		p.selectList(s)
	case s.From != nil:
		s.Items = []ast.SelectItem{{Node: p.from(start)}}
	default:
		p.fail()
	}
	if s.From == nil && p.accept("FROM") {
		s.From = p.fromClause()
	}
	s.Where = p.conditionAfter("WHERE")
	if p.accept("GROUP BY") {
		p.groupBy(s)
	}
	s.Having = p.conditionAfter("HAVING")
	p.windowClause()
	s.Qualify = p.conditionAfter("QUALIFY")
	p.windowClause()
	p.resolveWindows()
	s.Node = p.from(start)
	return s
}

func (p *parser) conditionAfter(keyword string) *ast.SQLExpr {
	if !p.accept(keyword) {
		return nil
	}
	return p.sqlExpr()
}

func (p *parser) selectList(s *ast.Select) {
	s.Distinct = !p.skipWord("ALL") && p.accept("DISTINCT")
	if s.Distinct && p.skipWord("ON") {
		p.expectSign("(")
		s.Distinct, s.DistinctOn = false, p.sqlExprs(")")
	}
	p.clauseList(func() { s.Items = append(s.Items, p.selectItem()) })
}

func (p *parser) selectItem() (item ast.SelectItem) {
	start := p.tok.Span.Offset
	p.countSQLNode()
	next := p.peek()
	if p.atSQLName() && next.IsSign(".") && lex.After(p.src, next).IsSign("*") {
		item.Table = p.sqlName(ClassColumn)
		p.advance()
	}
	switch {
	case p.acceptSign("*"):
		item.Exclude = p.excludedColumns()
		item.Replace = p.replacedColumns()
	case p.atSQLName() && next.IsSign(":"):
		item.Alias = p.sqlName(classNewName)
		p.advance()
		item.Expr = p.sqlExpr()
	default:
		item.Expr = p.sqlExpr()
		item.Alias = p.alias()
	}
	item.Node = p.from(start)
	return item
}

func (p *parser) excludedColumns() (names []ast.SQLName) {
	switch {
	case !p.accept("EXCLUDE"):
	case p.tok.IsSign("("):
		names = p.sqlNames()
	default:
		names = append(names, p.sqlName(ClassColumn))
	}
	if p.tok.IsWord("RENAME", "EXCEPT") {
		p.unsupported("* "+p.keyword(), "write * EXCLUDE (column), and then any new columns")
	}
	return names
}

// replacedColumns parses an optional `REPLACE (expression AS column, ..)`.
func (p *parser) replacedColumns() (items []ast.SelectItem) {
	if !p.skipWord("REPLACE") {
		return nil
	}
	p.expectSign("(")
	p.sqlList(func() {
		start := p.tok.Span.Offset
		value := p.sqlExpr()
		p.expect("AS")
		column := p.sqlName(ClassColumn)
		items = append(items, ast.SelectItem{Node: p.from(start), Expr: value, Alias: column})
	})
	p.expectSign(")")
	return items
}

func (p *parser) groupBy(s *ast.Select) {
	s.GroupByAll = p.accept("ALL")
	if s.GroupByAll {
		return
	}
	const remedy = "write one query for each grouping, and combine them with UNION ALL"
	p.clauseList(func() {
		switch {
		case p.tok.IsWord("ROLLUP", "CUBE") && p.peek().IsSign("("):
			p.unsupported(p.keyword(), remedy)
		case p.is("GROUPING") && p.peek().IsWord("SETS"):
			p.unsupported("GROUPING SETS", remedy)
		}
		s.GroupBy = append(s.GroupBy, rowElements(p.sqlExpr())...)
	})
	if p.is("WITH") && p.peek().IsWord("ROLLUP", "CUBE") {
		p.advance()
		p.unsupported(p.keyword(), remedy)
	}
}
