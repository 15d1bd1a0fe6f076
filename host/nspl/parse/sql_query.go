// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"slices"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// anyStatement parses a statement without its semicolon.
func (p *parser) anyStatement() ast.Statement {
	start := p.tok.Span.Offset
	if p.tok.BeginsQuery() {
		return parseQuery(p, start)
	}
	if s := p.setOwner(start); s != nil {
		return s
	}
	if p.atSetting() {
		change := p.settingChange()
		return &ast.SetSetting{Node: p.from(start), SettingChange: change}
	}
	p.rejectPhrases(unsupportedStatements)
	return choose(p, statements).parse(p, start)
}

// parseQuery parses a query that stands alone, or a write after WITH. It begins at start, even if the first
// word has been consumed.
func parseQuery(p *parser, start int) ast.Statement {
	p.tok = lex.First(p.src, start)
	stmt := p.queryOrWrite()
	if s, ok := stmt.(*ast.QueryStatement); ok {
		s.Format = p.format()
		s.Node = p.from(start)
	}
	return stmt
}

func (p *parser) outermostQuery() *ast.Query { return p.finishOutermost(p.query()) }

func (p *parser) finishOutermost(q *ast.Query) *ast.Query {
	q.Final = p.accept("EMIT FINAL")
	if p.skipWords("USING", "TIME") {
		p.expect("ZONE")
		q.Zone = p.text().Value
	}
	q.Text = p.sqlText(q.Span.Offset)
	return q
}

// atQuery reports whether a query begins here, other than with a parenthesis.
func (p *parser) atQuery() bool {
	return p.tok.IsWord("SELECT", "WITH", "FROM") || p.atValues() || p.atPivotStatement() || p.atTableQuery()
}

// atTableQuery reports whether `TABLE name` begins here, and not Flink's TABLE(..).
func (p *parser) atTableQuery() bool { return p.is("TABLE") && !p.peek().IsSign("(") }

func (p *parser) atValues() bool { return p.is("VALUES") && p.peek().IsSign("(") }

// atQuerySuffix reports whether the subquery before the current token is only the start of a longer query.
func (p *parser) atQuerySuffix() bool {
	return p.tok.IsWord("UNION", "INTERSECT", "EXCEPT", "ORDER", "LIMIT", "FETCH", "OFFSET")
}

func (p *parser) query() *ast.Query {
	start := p.tok.Span.Offset
	return p.queryAfter(start, p.withClause())
}

// withClause parses an optional WITH.
func (p *parser) withClause() (with []ast.NamedQuery) {
	recursive := false
	if p.accept("WITH") {
		recursive = p.skipWord("RECURSIVE")
		p.list(func() { with = append(with, p.namedQuery()) })
	}
	for i, named := range with {
		with[i].Recursive = recursive && named.Query.ReadsNamed(with, i)
		with[i].ReadsLater = recursive && slices.ContainsFunc(named.Query.Tables(), func(item *ast.FromItem) bool {
			return slices.ContainsFunc(with[i+1:], func(later ast.NamedQuery) bool { return later.Name.Text == item.Name.Text })
		})
		if with[i].Recursive && !p.sql.interactive && !p.sql.inPlainView {
			p.unsupportedAt(named.Name.Span, "WITH RECURSIVE", "write one join for each level, or generate rows with range")
		}
	}
	return with
}

// queryAfter parses what follows the WITH clause of a query that began at start.
func (p *parser) queryAfter(start int, with []ast.NamedQuery) *ast.Query {
	q := p.finishQuery(start, p.setOperand())
	q.With = with
	return q
}

// parenthesizedQuery parses `(query)`.
func (p *parser) parenthesizedQuery() *ast.Query {
	p.nest()
	defer p.unnest()
	p.expectSign("(")
	q := p.query()
	p.expectSign(")")
	return q
}

// finishQuery parses what follows the first operand of a query.
func (p *parser) finishQuery(start int, first *ast.Select) *ast.Query {
	q := &ast.Query{Selects: p.intersections(first)}
	for {
		keyword := "UNION"
		if p.accept("EXCEPT") || p.skipWord("MINUS") {
			keyword = "EXCEPT"
		} else if !p.accept("UNION") {
			break
		}
		operator := p.setOperator(keyword)
		operand := p.setOperand()
		// INTERSECT binds more tightly, so its operands form a query of their own.
		if selects := p.intersections(operand); len(selects) > 1 {
			operand = selectFromQuery(&ast.Query{Node: p.from(operand.Span.Offset), Selects: selects})
		}
		operand.Operator = operator
		q.Selects = append(q.Selects, operand)
	}
	if p.accept("ORDER BY") {
		q.OrderBy = p.sortKeys(true)
	}
	p.offset(q)
	p.limit(q)
	p.offset(q)
	if p.atWords("FOR", "UPDATE", "SHARE", "NO", "KEY") {
		q.Locking = p.locking()
	}
	q.Node = p.from(start)
	return q
}

// locking parses FOR UPDATE or one of its weaker forms. NOWAIT has no effect, since nothing waits.
func (p *parser) locking() *ast.Locking {
	if !p.sql.interactive {
		p.unsupported("locking rows", lockHint)
	}
	start, locking := p.tok.Span.Offset, &ast.Locking{}
	p.advance()
	if !p.accept("UPDATE") && !p.accept("NO KEY UPDATE") && !p.accept("KEY SHARE") {
		p.expect("SHARE")
	}
	if p.accept("OF") {
		p.list(func() { locking.Of = append(locking.Of, p.sqlName(ClassTable)) })
	}
	if p.is("SKIP") {
		p.unsupported("SKIP LOCKED", lockHint)
	}
	p.skipWord("NOWAIT")
	locking.Node = p.from(start)
	return locking
}

// intersections returns first and the operands that INTERSECT adds to it.
func (p *parser) intersections(first *ast.Select) []*ast.Select {
	selects := []*ast.Select{first}
	for p.accept("INTERSECT") {
		operator := p.setOperator("INTERSECT")
		operand := p.setOperand()
		operand.Operator = operator
		selects = append(selects, operand)
	}
	return selects
}

// setOperator parses the words after the keyword of a set operation.
func (p *parser) setOperator(keyword string) ast.SetOperator {
	operator := ast.SetOperator{Keyword: keyword, All: p.accept("ALL")}
	if !operator.All {
		p.skipWord("DISTINCT")
	}
	operator.ByName = keyword == "UNION" && p.accept("BY NAME")
	return operator
}

// selectFromQuery returns `SELECT * FROM (q)`.
func selectFromQuery(q *ast.Query) *ast.Select {
	return selectAll(&ast.FromItem{Node: q.Node, Query: q})
}

// selectAll returns `SELECT * FROM item`.
func selectAll(item *ast.FromItem) *ast.Select {
	star := &ast.SQLExpr{Node: item.Node, Kind: ast.SQLStar, Star: &ast.Star{}}
	return &ast.Select{Node: item.Node, Items: []ast.SelectItem{{Node: item.Node, Expr: star}}, From: item}
}

func (p *parser) namedQuery() ast.NamedQuery {
	named := ast.NamedQuery{Name: p.sqlName(classNewName)}
	if p.tok.IsSign("(") {
		named.Columns = p.sqlNames()
	}
	if p.atWords("USING", "KEY") {
		p.unsupported("WITH RECURSIVE", "write one join for each level")
	}
	p.expect("AS")
	if p.skipWord("NOT") || p.is("MATERIALIZED") {
		p.expect("MATERIALIZED")
	}
	if p.peek().IsWord("INSERT", "UPDATE", "DELETE") {
		p.unsupportedAt(p.peek().Span, "a write inside WITH", "run the writes one after another in a transaction")
	}
	named.Query = p.parenthesizedQuery()
	return named
}

func (p *parser) limit(q *ast.Query) {
	switch {
	case p.accept("LIMIT"):
		if p.skipWord("ALL") {
			return
		}
		p.sql.inLimit = true
		q.Limit = p.sqlExpr()
		p.sql.inLimit = false
		q.Percent = p.skipSign("%") || p.skipWord("PERCENT")
	case p.skipWord("FETCH"):
		start := p.tok.Span.Offset
		if !p.accept("NEXT") {
			p.expect("FIRST")
		}
		q.Limit = p.sqlNode(start, ast.SQLNumber, "1")
		if !p.tok.IsWord("ROW", "ROWS") {
			q.Limit = p.sqlExpr()
		}
		if !p.accept("ROW") {
			p.expect("ROWS")
		}
		q.WithTies = p.accept("WITH TIES")
		if !q.WithTies {
			p.expect("ONLY")
		}
	}
}

// atLimitPercent reports whether the current token is the % of `LIMIT 10%`.
func (p *parser) atLimitPercent() bool {
	if !p.sql.inLimit || !p.tok.IsSign("%") {
		return false
	}
	next := p.peek()
	return next.Kind != lex.Int && !next.IsSign("(")
}

func (p *parser) offset(q *ast.Query) {
	if q.Offset == nil && p.accept("OFFSET") {
		q.Offset = p.sqlExpr()
		p.skipWord("ROW", "ROWS")
	}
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
	switch {
	case !p.accept("NULLS"):
	case p.accept("LAST"):
		key.NullsLast = key.Descending
	default:
		p.expect("FIRST")
		key.NullsFirst = true
	}
	return key
}

// setOperand parses a query without WITH, set operations, ORDER BY and LIMIT, or any query in parentheses.
func (p *parser) setOperand() *ast.Select {
	p.countOperand()
	start := p.tok.Span.Offset
	item := &ast.FromItem{}
	switch {
	case p.tok.IsSign("("):
		q := p.parenthesizedQuery()
		if len(q.Selects) == 1 && q.With == nil && q.OrderBy == nil && !q.Limited() {
			return q.Selects[0]
		}
		return selectFromQuery(q)
	case p.skipWord("VALUES"):
		item.Values = p.valueRows()
	case p.skipWord("PIVOT"):
		item.Pivot = p.pivotStatement()
	case p.skipWord("UNPIVOT"):
		item.Unpivot = p.unpivotStatement()
	case p.skipWord("TABLE"):
		item.Name = p.tableName()
		p.restorePoint(item)
	default:
		return p.selectClauses()
	}
	item.Node = p.from(start)
	return selectAll(item)
}

// valueRows parses what follows VALUES.
func (p *parser) valueRows() (rows [][]*ast.SQLExpr) {
	p.clauseList(func() {
		p.expectSign("(")
		rows = append(rows, p.sqlExprs(")"))
	})
	return rows
}

// selectClauses parses a SELECT, which may begin with its FROM clause.
func (p *parser) selectClauses() *ast.Select {
	start := p.tok.Span.Offset
	s := &ast.Select{}
	if p.skipWord("FROM") {
		s.From = p.fromClause()
	}
	switch {
	case p.accept("SELECT"):
		p.selectList(s)
	case s.From != nil:
		s = selectAll(s.From)
	default:
		p.fail()
	}
	if p.is("INTO") {
		p.unsupported("SELECT INTO", tableAsHint)
	}
	if s.From == nil && p.accept("FROM") {
		s.From = p.fromClause()
	}
	s.Where = p.conditionAfter("WHERE")
	if p.accept("GROUP BY") {
		p.groupBy(s)
	}
	s.Having = p.conditionAfter("HAVING")
	p.windowClause(s)
	s.Qualify = p.conditionAfter("QUALIFY")
	p.windowClause(s)
	p.rejectSample()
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
	if p.sql.interactive && p.is("FROM") && s.From == nil && !s.Distinct { // PostgreSQL's rows can have no columns
		return
	}
	s.Items = p.selectItems()
}

func (p *parser) selectItems() (items []ast.SelectItem) {
	p.clauseList(func() { items = append(items, p.selectItem()) })
	return items
}

func (p *parser) selectItem() ast.SelectItem {
	start := p.tok.Span.Offset
	item := ast.SelectItem{Alias: p.prefixAlias()}
	p.expected.add("*", groupNone)
	item.Expr = p.sqlExpr()
	if item.Alias.Text == "" && (item.Expr.Kind != ast.SQLStar || p.is("AS")) {
		item.Alias = p.alias()
	}
	if item.Alias.Text == "" && p.atReservedAlias() {
		item.Alias = p.anySQLName(classNewName)
	}
	item.Node = p.from(start)
	return item
}

// namedItem parses `value AS name`.
func (p *parser) namedItem(value func() *ast.SQLExpr, class string) ast.SelectItem {
	start := p.tok.Span.Offset
	item := ast.SelectItem{Expr: value()}
	p.expect("AS")
	item.Alias = p.anySQLName(class)
	item.Node = p.from(start)
	return item
}

// star parses what follows `*` or `of.*`.
func (p *parser) star(start int, of *ast.SQLExpr) *ast.SQLExpr {
	star := &ast.Star{Of: of}
	if p.accept("EXCLUDE") || p.atExceptColumns() && p.skipWord("EXCEPT") {
		p.oneOrList(func() { star.Exclude = append(star.Exclude, p.sqlColumn()) })
	}
	if p.skipWord("REPLACE") {
		p.oneOrList(func() { star.Replace = append(star.Replace, p.namedItem(p.sqlExpr, ClassColumn)) })
	}
	if p.skipWord("RENAME") {
		p.oneOrList(func() { star.Rename = append(star.Rename, p.namedItem(p.sqlColumn, classNewName)) })
	}
	x := p.sqlNode(start, ast.SQLStar, "")
	x.Star = star
	return x
}

// atExceptColumns distinguishes `* EXCEPT (column)` from the set operation.
func (p *parser) atExceptColumns() bool {
	first := lex.After(p.src, p.peek())
	return p.is("EXCEPT") && p.peek().IsSign("(") && isSQLName(first) && !first.IsWord("VALUES")
}
