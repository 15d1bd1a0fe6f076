// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

func parseCreateView(p *parser, _ ast.Ident) created { return p.view(false) }

func parseCreateMaterializedView(p *parser, _ ast.Ident) created { return p.view(true) }

func (p *parser) view(materialized bool) *ast.CreateView {
	s := &ast.CreateView{Materialized: materialized, Parallelism: p.parallelism()}
	var columns []ast.SQLName
	if p.tok.IsSign("(") {
		start := p.tok.Span.Offset
		columns = p.sqlNames()
		p.checkPrintable(start)
	}
	if p.accept("PRIMARY KEY") {
		start := p.tok.Span.Offset
		s.Key = p.sqlNames()
		p.checkPrintable(start)
		p.accept("NOT ENFORCED")
	}
	p.optionalRetention(&s.Create)
	s.OnError = p.sqlMessagePolicy(false)
	p.optionalRetention(&s.Create)
	at := p.tok.Span
	s.NotMaterialized = !materialized && p.accept("NOT MATERIALIZED")
	if s.NotMaterialized && s.HasStorageClause() {
		p.unsupportedAt(at, "NOT MATERIALIZED with PARALLELISM, PRIMARY KEY, RETENTION or ON MESSAGE ERROR",
			"remove those clauses; such a view stores no rows and runs no operators")
	}
	s.AcceptLoss = p.accept("ACCEPT LOSS")
	p.expect("AS")
	p.sql.inPlainView = !materialized
	s.Query = p.outermostQuery()
	s.Query.Columns = columns
	p.sql.inPlainView = false
	if materialized {
		p.withData()
	}
	return s
}

// withData skips WITH DATA after a materialized view.
func (p *parser) withData() {
	if p.atWords("WITH", "NO") && !p.expandNoData() {
		p.unsupported("WITH NO DATA", "remove it; a view is always current")
	}
	p.skipWords("WITH", "DATA")
}

const tableAsHint = "write CREATE MATERIALIZED VIEW name AS query"

func parseCreateTable(p *parser, _ ast.Ident) created {
	s := &ast.CreateTable{Parallelism: p.parallelism()}
	p.optionalRetention(&s.Create)
	if p.is("AS") {
		p.unsupported("CREATE TABLE AS", tableAsHint+", or "+tableCommandHint)
	}
	start := p.tok.Span.Offset
	p.expectSign("(")
	p.sqlList(func() { p.tableElement(s) })
	p.expectSign(")")
	s.Text = p.sqlText(start)

	const example = "name the source and its format, as in FROM FILE 'orders.ndjson' DECODE JSON"
	p.skipStorageOptions()
	p.optionalRetention(&s.Create)
	if p.is("WITH") {
		p.unsupported("CREATE TABLE WITH options", example)
	}
	if p.tok.IsWord("PARTITION", "INHERITS", "TABLESPACE") {
		p.unsupported(p.keyword()+" on a table", "remove the clause")
	}
	if !p.accept("FROM") {
		p.advice = example
		if s.Like != nil {
			p.fail()
		}
		s.Writable = true
		for i, column := range s.Columns {
			s.Columns[i].Type = narrowIntegers(column)
		}
		s.AddHiddenKey()
		return s
	}
	p.rejectWriteClauses(s, "in a table with a source")
	s.Source = p.source()
	traits := s.Source.Form.Traits()
	switch {
	case s.Source.Form == "" && s.Captured():
		if p.accept("DECODE") {
			s.Decode = p.tableCoding(s.Like != nil)
		}
	case s.Captured():
		if p.is("DECODE") {
			p.unsupported("DECODE on a "+traits.SystemName+" table with a key",
				"name its source instead: SNAPSHOT TABLE 'schema.table'")
		}
	case traits.Captures && s.Source.Options.Find(descriptor.TableOption) != nil:
		p.unsupportedAt(s.Source.Span, "following a "+traits.SystemName+" table without a PRIMARY KEY",
			"add PRIMARY KEY (column, ...) to the columns, as the source table has it")
	case s.Source.Form != ast.ClientRows:
		p.expect("DECODE")
		s.Decode = p.tableCoding(s.Like != nil)
	}
	s.OnError = p.sqlMessagePolicy(s.Source.Form == ast.ClientEndpoint)
	p.optionalRetention(&s.Create)
	return s
}

// narrowIntegers returns the type of a column in a writable table. An INTEGER, alone or in a list,
// has 32 bits there, because drivers choose the type of a value by the width of its column.
func narrowIntegers(column ast.TableColumn) types.Type {
	if !slices.Equal(column.TypeNames, []string{"INTEGER"}) || column.Type.Has(types.Struct) {
		return column.Type
	}
	return column.Type.Replace(types.I64, types.I32)
}

func (p *parser) tableElement(s *ast.CreateTable) {
	p.expected.add("LIKE SOURCE", groupNone)
	if p.is("LIKE") && p.peek().IsWord("SOURCE") {
		p.likeSource(s)
		return
	}
	p.expected.add("PRIMARY KEY", groupNone)
	var constraint string
	if p.is("CONSTRAINT") && p.beginsTableConstraint(lex.After(p.src, p.peek())) {
		constraint = p.constraintName()
	}
	if p.skipCall("CHECK") {
		p.checkConstraint(s, constraint)
		return
	}
	if p.beginsTableConstraint(p.tok) && p.skipWord("UNIQUE") {
		isIndex := p.skipWord("INDEX")
		p.addUnique(s, ast.Unique{Name: constraint, Index: isIndex, Columns: p.sqlNames()})
		return
	}
	if p.beginsTableConstraint(p.tok) && p.is("FOREIGN") {
		at := p.tok.Span
		p.skipWords("FOREIGN", "KEY")
		p.foreignKey(s, at, ast.ForeignKey{Name: constraint, Columns: p.sqlNames()})
		return
	}
	if p.acceptPrimaryKey(s) {
		s.Key, s.KeyName = p.sqlNames(), constraint
		p.accept("NOT ENFORCED")
		return
	}
	p.expected.add("WATERMARK FOR", groupNone)
	if !p.is("WATERMARK") || !p.peek().IsWord("FOR") {
		s.Columns = append(s.Columns, p.tableColumn(s))
		return
	}
	if s.Watermark != nil {
		p.unsupported("a second WATERMARK", "a table has one event time; remove one of the clauses")
	}
	s.Watermark = p.watermark()
}

// beginsTableConstraint distinguishes a constraint from a column, whose name can be any of its keywords.
func (p *parser) beginsTableConstraint(t lex.Token) bool {
	next := lex.After(p.src, t)
	if t.IsWord("PRIMARY", "FOREIGN") {
		return next.IsWord("KEY") && lex.After(p.src, next).IsSign("(")
	}
	return t.IsWord("UNIQUE", "CHECK") && next.IsSign("(") || t.IsWord("UNIQUE") && next.IsWord("INDEX")
}

// constraintName parses an optional `CONSTRAINT name`.
func (p *parser) constraintName() string {
	if !p.skipWord("CONSTRAINT") {
		return ""
	}
	return p.anySQLName(classNewName).Text
}

func (p *parser) likeSource(s *ast.CreateTable) {
	if s.Like != nil {
		p.unsupported("a second LIKE SOURCE", "remove it")
	}
	start := p.tok.Span.Offset
	p.expect("LIKE SOURCE")
	s.Like = &ast.LikeSource{IncludingTypes: p.accept("INCLUDING TYPES")}
	if p.accept("EXCLUDE") {
		s.Like.Exclude = p.sqlNames()
	}
	s.Like.Node = p.from(start)
}

// addedColumn parses what follows ADD COLUMN.
func (p *parser) addedColumn() ast.AddedColumn {
	start := p.tok.Span.Offset
	var table ast.CreateTable
	column := p.tableColumn(&table)
	table.Columns = append(table.Columns, column)
	p.rejectWriteClauses(&table, "on an added column")
	if column.NotNull || len(table.Key) > 0 {
		p.unsupportedAt(column.Span, "adding a column with NOT NULL or PRIMARY KEY",
			"remove the constraint; earlier rows have no value for the column")
	}
	return ast.AddedColumn{Column: column, Text: p.sqlText(start)}
}

// acceptPrimaryKey consumes the keywords PRIMARY KEY if they follow.
func (p *parser) acceptPrimaryKey(s *ast.CreateTable) bool {
	if !p.is("PRIMARY") || !p.peek().IsWord("KEY") {
		return false
	}
	if len(s.Key) > 0 {
		p.unsupported("a second PRIMARY KEY", "list the columns of a composite key together: PRIMARY KEY (a, b)")
	}
	return p.accept("PRIMARY KEY")
}

func (p *parser) tableColumn(s *ast.CreateTable) ast.TableColumn {
	start := p.tok.Span.Offset
	c := ast.TableColumn{Name: p.anySQLName(classNewName)}
	if !p.is("AS") {
		p.declaredType(&c, start)
	}
	p.columnConstraints(s, &c)
	if p.accept("AS") {
		c.Computed = p.sqlExpr()
		p.columnConstraints(s, &c)
	}
	c.NotNull = c.NotNull || c.Identity != nil
	if p.skipWord("COMMENT") {
		p.text()
	}
	c.Node = p.from(start)
	return c
}

// declaredType parses the type of a column whose declaration begins at the offset start.
func (p *parser) declaredType(c *ast.TableColumn, start int) {
	p.skipCatalogSchema()
	c.Date = p.is("DATE")
	p.sql.typeNames = nil
	c.Zoned = p.distinctTypeName() == "TIMESTAMPTZ"
	p.columnType(c)
	c.TypeNames = p.sql.typeNames
	c.Spelling = p.sql.spelling
	c.JSON = slices.Contains(c.TypeNames, "JSON")
	if c.JSON && !c.Type.IsScalar() {
		p.unsupportedAt(p.spanFrom(start), "JSON inside the type of a column",
			"declare the whole column as JSON, and cast it in the query")
	}
	c.Date = c.Date && c.Type.IsScalar()
}

// columnConstraints parses the constraints of a column, in any order.
func (p *parser) columnConstraints(s *ast.CreateTable, c *ast.TableColumn) {
	for {
		name := p.constraintName()
		hasValue := c.Default != nil || c.Identity != nil || c.Generated != nil
		switch {
		case !c.NotNull && p.accept("NOT NULL"):
			c.NotNull = true
		case !c.NotNull && p.skipWord("NULL"):
		case !hasValue && p.skipWord("DEFAULT"):
			p.columnDefault(c)
		case p.skipCall("CHECK"):
			p.checkConstraint(s, name)
		case !c.Sensitive && p.accept("SENSITIVE"):
			c.Sensitive = true
		case p.acceptPrimaryKey(s):
			s.Key, s.KeyName = []ast.SQLName{c.Name}, name
		case p.is("COLLATE"):
			p.collation()
		case !hasValue && p.is("GENERATED"):
			p.generated(c)
		case p.skipWord("UNIQUE"):
			p.addUnique(s, ast.Unique{Name: name, Columns: []ast.SQLName{c.Name}})
		case p.is("REFERENCES"):
			p.foreignKey(s, p.tok.Span, ast.ForeignKey{Name: name, Columns: []ast.SQLName{c.Name}})
		case p.is("METADATA"):
			p.unsupported(p.keyword()+" on a column",
				"remove it; a view can fill in values with COALESCE and test them with WHERE")
		case name != "":
			p.fail()
		default:
			return
		}
	}
}

// columnDefault parses what follows DEFAULT.
func (p *parser) columnDefault(c *ast.TableColumn) {
	start := p.tok.Span.Offset
	p.sql.inDefault = true
	value := p.nestedBinary(sqlLevelOther)
	p.sql.inDefault = false
	if value.Kind != ast.SQLNull {
		c.Default, c.DefaultText = value, p.src[start:p.end]
	}
}

// checkConstraint parses what follows `CHECK (`. name may be empty.
func (p *parser) checkConstraint(s *ast.CreateTable, name string) {
	start := p.tok.Span.Offset
	condition := p.sqlExpr()
	s.Checks = append(s.Checks, ast.Check{Name: name, Condition: condition, Text: p.src[start:p.end]})
	p.expectSign(")")
}

// rejectWriteClauses fails if a table has a clause that only applies to writes.
func (p *parser) rejectWriteClauses(s *ast.CreateTable, place string) {
	const hint = "remove it; a view can fill in values with COALESCE and test them with WHERE"
	for _, column := range s.Columns {
		if column.Default != nil {
			p.unsupportedAt(column.Default.Span, "DEFAULT "+place, hint)
		}
		if column.Generated != nil {
			p.unsupportedAt(column.Generated.Span, "GENERATED "+place,
				"compute the column in a view, or write `name AS expression` in a table with FROM")
		}
		if column.Identity != nil {
			p.unsupportedAt(column.Span, "SERIAL or IDENTITY "+place, "declare the column as BIGINT")
		}
	}
	if len(s.Uniques) > 0 {
		p.unsupportedAt(s.Uniques[0].Columns[0].Span, "UNIQUE "+place, constraintHint)
	}
	if len(s.Checks) > 0 {
		p.unsupportedAt(s.Checks[0].Condition.Span, "CHECK "+place, hint)
	}
}

func (p *parser) watermark() *ast.Watermark {
	start := p.tok.Span.Offset
	p.expect("WATERMARK FOR")
	w := &ast.Watermark{Column: p.anySQLName(ClassColumn)}
	p.expect("AS")
	if again := p.anySQLName(ClassColumn); !strings.EqualFold(again.Text, w.Column.Text) {
		p.unsupportedAt(again.Span, "a WATERMARK that is not derived from its own column",
			"write WATERMARK FOR ts AS ts - INTERVAL '5' SECOND; for processing time, declare the column as ts AS now()")
	}
	if p.acceptSign("-") {
		w.Delay = p.sqlBinary(sqlLevelMul)
	}
	if p.accept("IDLE TIMEOUT") {
		w.IdleTimeout = p.asInterval(p.sqlExpr())
	}
	w.Node = p.from(start)
	return w
}

// skipMaterialized lets other statements than CREATE write MATERIALIZED VIEW for VIEW.
func (p *parser) skipMaterialized() {
	if p.is("MATERIALIZED") && p.peek().IsWord("VIEW") {
		p.advance()
	}
}
