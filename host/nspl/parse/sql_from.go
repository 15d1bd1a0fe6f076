// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"cmp"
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
	for p.acceptSign(",") && !p.atTrailingComma() {
		right := p.fromOperand()
		// UNNEST reads the columns on its left, so it cannot begin a join of its own.
		if !right.Call.IsCall("unnest") {
			right = p.joins(right)
		}
		crossed := &ast.FromItem{Node: p.from(start), Join: &ast.Join{Left: left, Right: right}}
		left = p.joins(crossed)
		crossed.Join.Comma = left != crossed
	}
	return left
}

func (p *parser) atTrailingComma() bool { return p.tok.Kind != lex.EOF && p.atClauseEnd() }

// joins parses the joins that follow left, if any.
func (p *parser) joins(left *ast.FromItem) *ast.FromItem {
	for {
		join := &ast.Join{Left: left}
		cross := p.accept("CROSS JOIN")
		if !cross && !p.joinType(join) {
			return left
		}
		join.Right = p.fromOperand()
		if !cross && !join.Natural && p.tok.IsWord("JOIN", "INNER", "LEFT", "RIGHT", "FULL", "CROSS", "NATURAL") {
			join.Right = p.joins(join.Right) // as in a JOIN b JOIN c ON .. ON ..
		}
		switch {
		case cross, join.Natural:
		case p.accept("ON"):
			join.On = p.sqlExpr()
		default:
			p.expect("USING")
			join.Using = p.sqlNames()
		}
		join.Within = p.within()
		left = &ast.FromItem{Node: p.from(left.Span.Offset), Join: join}
	}
}

// within parses an optional `WITHIN interval`.
func (p *parser) within() *ast.SQLExpr {
	if !p.accept("WITHIN") {
		return nil
	}
	return p.asInterval(p.sqlExpr())
}

// joinType parses the keywords up to JOIN, and reports whether there are any.
func (p *parser) joinType(join *ast.Join) bool {
	start := p.tok.Span.Offset
	join.AsOf = p.accept("ASOF")
	join.Natural = !join.AsOf && p.accept("NATURAL")
	for t := ast.InnerJoin; t <= ast.AntiJoin; t++ {
		if p.accept(t.String()) {
			join.Type = t
			break
		}
	}
	if join.Type != ast.InnerJoin {
		p.skipWord("OUTER")
	}
	if p.is("POSITIONAL") {
		p.unsupported("POSITIONAL JOIN", "number the rows of each side with ROW_NUMBER, and join on that")
	}
	if p.tok.Span.Offset == start {
		return p.accept("JOIN")
	}
	p.expect("JOIN")
	return true
}

// fromOperand parses a table with its alias, and the clauses that make another table of it.
func (p *parser) fromOperand() *ast.FromItem {
	start := p.tok.Span.Offset
	prefix := p.prefixAlias()
	item := p.fromTable()
	for {
		p.restorePoint(item)
		p.systemTime(item)
		if item.Call.IsCall(RecordFunctions...) && p.beginsColumnDefinitions(p.tok) {
			p.columnDefinitions(item)
		} else if alias := cmp.Or(p.alias(), prefix); alias.Text != "" {
			if item.Join != nil {
				item = &ast.FromItem{Query: &ast.Query{Node: item.Node, Selects: []*ast.Select{selectAll(item)}}}
			}
			item.Alias = alias
			if p.tok.IsSign("(") {
				item.Columns = p.sqlNames()
			}
		}
		p.restorePoint(item)
		p.systemTime(item)
		p.rejectSample()
		item.Node = p.from(start)
		switch {
		case p.skipCall("PIVOT"):
			item = &ast.FromItem{Pivot: p.pivotSuffix(item)}
		case p.skipWord("UNPIVOT"):
			item = &ast.FromItem{Unpivot: p.unpivotSuffix(item)}
		case p.skipCall("MATCH_RECOGNIZE"):
			item = &ast.FromItem{Match: p.matchRecognize(item)}
		default:
			return item
		}
		p.countOperand()
	}
}

// RecordFunctions are PostgreSQL's functions whose columns the query defines, as in
// `json_to_record(doc) AS r(id int)`. Each definition becomes a further argument of the call: a cast of the
// column's name, which is marked as implied, to its type.
var RecordFunctions = []string{"json_to_record", "jsonb_to_record", "json_to_recordset", "jsonb_to_recordset"}

// beginsColumnDefinitions reports whether `[AS] [alias] (name type` begins at t.
func (p *parser) beginsColumnDefinitions(t lex.Token) bool {
	if t.IsWord("AS") {
		t = lex.After(p.src, t)
	}
	if isSQLName(t) && !notAliases[strings.ToUpper(t.Text)] {
		t = lex.After(p.src, t)
	}
	afterName := lex.After(p.src, lex.After(p.src, t))
	return t.IsSign("(") && afterName.Kind != lex.Sign
}

// columnDefinitions parses the alias and the columns of one of the RecordFunctions.
func (p *parser) columnDefinitions(item *ast.FromItem) {
	p.skipWord("AS")
	if !p.tok.IsSign("(") {
		item.Alias = p.anySQLName(classNewName)
	}
	p.expectSign("(")
	p.sqlList(func() {
		name := p.anySQLName(classNewName)
		key := p.sqlNode(name.Span.Offset, ast.SQLString, name.Text)
		key.Implied = true
		item.Call.Args = append(item.Call.Args, p.sqlCast(name.Span.Offset, "cast", key))
	})
	p.expectSign(")")
}

func (p *parser) systemTime(item *ast.FromItem) {
	if item.SystemTime == nil && p.skipWords("FOR", "SYSTEM_TIME") {
		p.expect("AS OF")
		item.SystemTime = p.sqlExpr()
	}
}

func (p *parser) rejectSample() {
	if p.is("TABLESAMPLE") || p.atWords("USING", "SAMPLE") {
		p.unsupported("sampling", "filter by a key, as in WHERE id % 100 = 0")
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
	for _, function := range []string{"TUMBLE", "HOP", "CUMULATE", "SESSION", "UNNEST"} {
		p.expected.add(function, groupNone)
	}
	lateral := p.skipWord("LATERAL")
	if p.is("ONLY") && lex.After(p.src, p.peek()).IsSign(".") { // without the schema, these are a table and its alias
		p.advance()
	}
	if p.tok.IsWord("PG_CATALOG", "INFORMATION_SCHEMA") && lex.After(p.src, lex.After(p.src, p.peek())).IsSign("(") {
		p.skipCatalogSchema()
		p.skipInformationSchema()
	}
	first := p.tok
	item := &ast.FromItem{}
	switch {
	case p.atValues():
		p.advance()
		item.Values = p.valueRows()
	case p.tok.Kind == lex.String:
		item.Path = new(p.text())
	case p.acceptSign("("), p.skipCall("TABLE"):
		item = p.parenthesizedTable()
		p.expectSign(")")
	case p.skipCall("TUMBLE", "HOP", "CUMULATE", "SESSION"):
		item.Window = p.windowTable(strings.ToLower(first.Text))
	case p.skipCall(fileFunctions...):
		if p.tok.IsSign("[") {
			p.unsupported("a list of paths", "write a glob such as 'logs/*.csv', or combine the files with UNION ALL BY NAME")
		}
		item.Path = new(p.text())
		if p.tok.IsSign(",") {
			item.Call = p.fileOptions(first)
		}
		p.expectSign(")")
		item.Path.Span = p.spanFrom(first.Span.Offset)
	case p.atFunctionTable():
		item.Function = p.functionTable()
	case p.atSQLName() && p.peek().IsSign("("):
		name := p.anySQLName("function")
		p.advance()
		item.Call = p.plainCall(first.Span.Offset, strings.ToLower(name.Text), nil)
		p.expectSign(")")
		item.Ordinality = p.skipWords("WITH", "ORDINALITY")
	default:
		item.Name = p.tableName()
		p.restorePoint(item)
		if item.Point == nil && p.tok.Span.End() == len(p.src) { // for completion; it would lengthen many messages
			p.expected.add("AT RESTORE POINT", groupNone)
		}
	}
	item.Node = p.from(first.Span.Offset)
	item.Lateral = item.Lateral || lateral && (item.Query != nil || item.Values != nil)
	return item
}

// fileOptions parses each `, name = value` after the path of a function such as read_csv. It returns
// them as the named arguments of a call.
func (p *parser) fileOptions(function lex.Token) *ast.SQLExpr {
	call := p.sqlNode(function.Span.Offset, ast.SQLCall, strings.ToLower(function.Text))
	for p.acceptSign(",") {
		call.Names = append(call.Names, p.anySQLName("option"))
		if !p.skipSign(":=") && !p.skipSign("=>") {
			p.expectSign("=")
		}
		call.Args = append(call.Args, p.sqlExpr())
	}
	return call
}

// tableName parses the name of an object. As elsewhere in NSPL, it may contain - and . without quotes.
func (p *parser) tableName() ast.SQLName {
	p.joinNameParts()
	return p.sqlName(ClassTable)
}

// parenthesizedTable parses the query or join that follows a parenthesis.
func (p *parser) parenthesizedTable() *ast.FromItem {
	p.expected.add("SELECT", groupNone)
	if p.atQuery() {
		return &ast.FromItem{Query: p.query()}
	}
	if p.atReportStatement() {
		p.unsupported(strings.ToUpper(p.tok.Text)+" as a subquery", "make it the last statement of `nervixd sql`")
	}
	item := p.fromOperand()
	if item.Query == nil || item.Alias.Text != "" || !p.atQuerySuffix() {
		return p.joins(item)
	}
	// Only now is it known that the subquery began a longer query.
	return &ast.FromItem{Query: p.finishQuery(item.Span.Offset, selectFromQuery(item.Query))}
}

// atReportStatement reports whether DESCRIBE or SUMMARIZE begins here. A table may have such a name,
// but in parentheses a join would follow it.
func (p *parser) atReportStatement() bool {
	if !p.tok.IsWord("DESCRIBE", "SUMMARIZE") {
		return false
	}
	operand := p.peek()
	return operand.IsWord("SELECT", "FROM", "WITH") || !operand.IsSign(")") && lex.After(p.src, operand).IsSign(")")
}

// windowParameters has Flink's names for the parameters of each window function.
var windowParameters = map[string][]string{
	"tumble":   {"DATA", "TIMECOL", "SIZE"},
	"hop":      {"DATA", "TIMECOL", "SLIDE", "SIZE"},
	"cumulate": {"DATA", "TIMECOL", "STEP", "SIZE"},
	"session":  {"DATA", "TIMECOL", "GAP"},
}

// windowTable parses the arguments of TUMBLE, HOP, CUMULATE or SESSION, and the closing parenthesis.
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
	if function != "session" && p.acceptSign(",") {
		if strings.EqualFold(p.tok.Text, "OFFSET") && p.peek().IsSign("=>") { // Flink needs the name in quotes
			p.advance()
			p.advance()
		}
		w.Alignment = p.sqlExpr()
	}
	p.advising(usage, func() { p.expectSign(")") })
	return w
}

func (p *parser) windowInput(w *ast.WindowTable) {
	p.skipWord("TABLE")
	w.Input = p.fromTable()
	if w.Function != "session" || !p.accept("PARTITION BY") {
		return
	}
	w.PartitionBy = p.sqlExpr().RowElements()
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
