// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// fromClause parses what follows FROM. Commas and joins are applied from left to right, except that
// JOIN binds more tightly.
func (p *parser) fromClause() *ast.FromItem {
	start := p.tok.Span.Offset
	left := p.joins(p.fromOperand())
	for p.acceptSign(",") {
		right := p.fromOperand()
		// UNNEST reads the columns on its left, so it cannot begin a join of its own.
		if right.Unnest == nil {
			right = p.joins(right)
		}
		left = p.joins(&ast.FromItem{Node: p.from(start), Join: &ast.Join{Left: left, Right: right}})
	}
	return left
}

// joins parses the joins that follow left, if any.
func (p *parser) joins(left *ast.FromItem) *ast.FromItem {
	for {
		join := &ast.Join{Left: left}
		cross := p.accept("CROSS JOIN")
		if !cross && !p.joinType(join) {
			return left
		}
		join.Right = p.fromOperand()
		switch {
		case cross:
		case p.accept("ON"):
			join.On = p.sqlExpr()
		default:
			p.expect("USING")
			join.Using = p.sqlNames()
		}
		left = &ast.FromItem{Node: p.from(left.Span.Offset), Join: join}
	}
}

// joinType parses the keywords up to JOIN, and reports whether there are any.
func (p *parser) joinType(join *ast.Join) bool {
	start := p.tok.Span.Offset
	join.AsOf = p.accept("ASOF")
	for t := ast.InnerJoin; t <= ast.FullJoin; t++ {
		if p.accept(t.String()) {
			join.Type = t
			break
		}
	}
	if join.Type != ast.InnerJoin {
		p.skipWord("OUTER")
	}
	switch p.keyword() {
	case "NATURAL", "POSITIONAL":
		p.unsupported(p.keyword()+" JOIN", "name the columns: JOIN t USING (a, b)")
	case "SEMI":
		p.unsupported("SEMI JOIN", "write JOIN (SELECT DISTINCT k FROM t) USING (k)")
	case "ANTI":
		p.unsupported("ANTI JOIN", antiJoinRemedy)
	}
	if p.tok.Span.Offset == start {
		return p.accept("JOIN")
	}
	p.expect("JOIN")
	return true
}

// fromOperand parses a table with its alias.
func (p *parser) fromOperand() *ast.FromItem {
	item := p.fromTable()
	p.rejectTableSuffix()
	if alias := p.alias(); alias.Text != "" {
		if item.Join != nil {
			all := &ast.Select{Node: item.Node, Items: []ast.SelectItem{{Node: item.Node}}, From: item}
			item = &ast.FromItem{Node: item.Node, Query: &ast.Query{Node: item.Node, Selects: []*ast.Select{all}}}
		}
		item.Alias = alias
		if p.tok.IsSign("(") {
			item.Columns = p.sqlNames()
		}
	}
	p.rejectTableSuffix()
	item.Node = p.from(item.Span.Offset)
	return item
}

func (p *parser) rejectTableSuffix() {
	switch {
	case p.is("FOR") && p.peek().IsWord("SYSTEM_TIME"):
		p.unsupported("FOR SYSTEM_TIME", "write ASOF JOIN r ON l.k = r.k AND l.ts >= r.ts, or join a hash map")
	case p.is("MATCH_RECOGNIZE"):
		p.unsupported("MATCH_RECOGNIZE", "compare a row with earlier ones by LAG, or join the table with itself")
	case p.tok.IsWord("PIVOT", "UNPIVOT"):
		p.unsupported(p.keyword(), "make columns with SUM(x) FILTER (WHERE ..), and rows with UNION ALL")
	case p.is("TABLESAMPLE"), p.is("USING") && p.peek().IsWord("SAMPLE"):
		p.unsupported("sampling", "filter by a key, as in WHERE id % 100 = 0")
	case p.is("WITH") && p.peek().IsWord("ORDINALITY"):
		p.unsupported("WITH ORDINALITY", "read an element by its position, as in items[1]")
	}
}

// fileFunctions are DuckDB's functions that mean the same as a quoted path.
var fileFunctions = strings.Fields(
	"read_json read_json_auto read_ndjson read_ndjson_auto read_csv read_csv_auto read_parquet read_avro")

// fromTable parses a table without its alias.
func (p *parser) fromTable() *ast.FromItem {
	p.nest()
	defer p.unnest()
	p.countOperand()
	p.expected.add(ClassTable, groupClass)
	for _, function := range []string{"TUMBLE", "HOP", "SESSION", "UNNEST"} {
		p.expected.add(function, groupNone)
	}
	first := p.tok
	item := &ast.FromItem{}
	switch {
	case p.is("LATERAL"):
		p.unsupported("LATERAL", "write CROSS JOIN UNNEST(list) AS u(x), or join a subquery on an equality")
	case p.tok.Kind == lex.String:
		item.Path = new(p.text())
	case p.acceptSign("("), p.skipCall("TABLE"):
		item = p.parenthesizedTable()
		p.expectSign(")")
	case p.skipCall("UNNEST"):
		item.Unnest = p.sqlExpr()
		p.expectSign(")")
	case p.skipCall("TUMBLE", "HOP", "SESSION"):
		item.Window = p.windowTable(strings.ToLower(first.Text))
	case p.skipCall(fileFunctions...):
		item.Path = new(p.text())
		if p.tok.IsSign(",") {
			p.unsupported("an option of "+first.Text,
				"remove it, because the header, the delimiter and the types are detected; or declare them with CREATE TABLE")
		}
		p.expectSign(")")
		item.Path.Span = p.spanFrom(first.Span.Offset)
	default:
		item.Name = p.tableName()
	}
	item.Node = p.from(first.Span.Offset)
	return item
}

// tableName parses the name of an object. As elsewhere in NSPL, it may contain - and . without quotes.
func (p *parser) tableName() ast.SQLName {
	if longer := lex.AsName(p.src, p.tok); longer.Span.Length > p.tok.Span.Length {
		p.tok = longer
	}
	name := p.sqlName(ClassTable)
	if p.tok.IsSign("(") {
		p.unsupportedAt(name.Span, "the table function "+strings.ToUpper(name.Text), "use TUMBLE, HOP, SESSION or UNNEST")
	}
	return name
}

// parenthesizedTable parses the query or join that follows a parenthesis.
func (p *parser) parenthesizedTable() *ast.FromItem {
	p.expected.add("SELECT", groupNone)
	if p.atQuery() {
		return &ast.FromItem{Query: p.query()}
	}
	item := p.fromOperand()
	continues := p.tok.IsWord("UNION", "INTERSECT", "EXCEPT", "ORDER", "LIMIT", "FETCH", "OFFSET")
	if item.Query == nil || item.Alias.Text != "" || !continues {
		return p.joins(item)
	}
	// Only now is it known that the subquery began a longer query.
	outer := p.sql.windows
	p.sql.windows = windowScope{}
	q := &ast.Query{Selects: []*ast.Select{selectAll(item.Query)}}
	p.finishQuery(q, item.Span.Offset)
	p.sql.windows = outer
	return &ast.FromItem{Query: q}
}

// windowParameters has Flink's names for the parameters of each window function.
var windowParameters = map[string][]string{
	"tumble":  {"DATA", "TIMECOL", "SIZE"},
	"hop":     {"DATA", "TIMECOL", "SLIDE", "SIZE"},
	"session": {"DATA", "TIMECOL", "GAP"},
}

// windowTable parses the arguments of TUMBLE, HOP or SESSION, and the closing parenthesis.
func (p *parser) windowTable(function string) *ast.WindowTable {
	parameters := windowParameters[function]
	intervals := parameters[2:]
	usage := fmt.Sprintf("write %s(table, time, %s)", strings.ToUpper(function), strings.ToLower(strings.Join(intervals, ", ")))
	w := &ast.WindowTable{Function: function, Intervals: make([]*ast.SQLExpr, len(intervals))}
	for missing := slices.Clone(parameters); len(missing) > 0; {
		i := 0
		if p.peek().IsSign("=>") {
			i = slices.IndexFunc(missing, p.accept)
			if i < 0 {
				p.fail()
			}
			p.advance()
		}
		switch missing[i] {
		case "DATA":
			p.windowInput(w)
		case "TIMECOL":
			w.Time = p.sqlExpr()
			if w.Time.Kind == ast.SQLCall && w.Time.Text == "descriptor" && len(w.Time.Args) == 1 {
				w.Time = w.Time.Args[0]
			}
		default:
			w.Intervals[slices.Index(intervals, missing[i])] = p.asInterval(p.sqlExpr())
		}
		missing = slices.Delete(missing, i, i+1)
		if len(missing) > 0 {
			p.advising(usage, func() { p.expectSign(",") })
		}
	}
	if p.tok.IsSign(",") {
		p.unsupported("an offset of "+strings.ToUpper(function), usage+"; for local days, group by date_trunc with AT TIME ZONE")
	}
	p.expectSign(")")
	return w
}

func (p *parser) windowInput(w *ast.WindowTable) {
	p.skipWord("TABLE")
	w.Input = p.fromTable()
	if w.Function != "session" || !p.accept("PARTITION BY") {
		return
	}
	w.PartitionBy = rowElements(p.sqlExpr())
	// Without parentheses, the keys end where only the time and the gap are left.
	for range p.remainingArguments() - 2 {
		p.expectSign(",")
		w.PartitionBy = append(w.PartitionBy, p.sqlExpr())
	}
}

// remainingArguments counts the commas before the parenthesis that closes the current call.
func (p *parser) remainingArguments() (n int) {
	depth := 0
	for t := p.tok; depth >= 0 && t.Kind != lex.EOF && !t.IsSign(";"); t = lex.After(p.src, t) {
		switch {
		case t.IsSign("("), t.IsSign("["):
			depth++
		case t.IsSign(")"), t.IsSign("]"):
			depth--
		case t.IsSign(",") && depth == 0:
			n++
		}
	}
	return n
}
