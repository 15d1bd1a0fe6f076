// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

const tableCommandHint = "use a database with DIALECT postgres, on the PostgreSQL port"

// TableCommand parses one statement. It returns nil and no error if that is no ast.TableCommand.
func TableCommand(src string) (command ast.TableCommand, _ fault.Diagnostics) {
	p := newParser(src)
	p.tok = lex.SQL(src, 0)
	defect := p.attempt(func() {
		command = p.tableCommand()
		if command != nil && !p.atEnd() {
			p.fail()
		}
	})
	if defect != nil {
		return nil, fault.Diagnostics{*defect}
	}
	return command, nil
}

func (p *parser) tableCommand() ast.TableCommand {
	start := p.tok.Span.Offset
	switch {
	case p.skipWords("CREATE", "TABLE"):
		return p.createTableAs(start)
	case p.skipWords("CREATE", "UNIQUE"):
		return p.createUniqueIndex(start)
	case p.skipWords("CREATE", "INDEX"):
		return p.ignoredIndex(start)
	case p.skipWords("ALTER", "TABLE"):
		return p.changeTable()
	case p.skipWords("ALTER", "SEQUENCE"):
		return p.alterSequence()
	case p.skipWords("CREATE", "SEQUENCE"):
		return p.createSequence()
	case p.skipWords("DROP", "SEQUENCE"):
		return p.dropSequence()
	case p.skipWords("COMMENT", "ON"):
		return p.comment()
	case p.skipWord("VACUUM", "ANALYZE"):
		p.recover()
		return &ast.Maintenance{}
	case p.skipWord("GRANT"):
		return p.ignoredGrant()
	}
	return nil
}

// ignoredGrants has ast.Ignored.Notice for each kind of object.
var ignoredGrants = map[string]string{
	"SEQUENCE": "the GRANT has no effect: INSERT on a table includes its sequences, and nextval needs the privilege WRITE",
	"FUNCTION": "the GRANT has no effect: every role can call functions",
	"TYPE":     "the GRANT has no effect: every role can use types",
}

// ignoredGrant parses what follows GRANT, or returns nil if the object has privileges. A REVOKE stays an error,
// because the role would keep its access.
func (p *parser) ignoredGrant() ast.TableCommand {
	for p.skipWord("ALL", "PRIVILEGES", "SELECT", "UPDATE", "USAGE", "EXECUTE") {
		p.skipSign(",")
	}
	if !p.skipWord("ON") {
		return nil
	}
	notice := ignoredGrants[p.keyword()]
	if notice == "" || !isSQLName(p.peek()) || p.peek().IsWord("TO") { // the word may be the name of a table
		return nil
	}
	p.advance()
	for more := true; more; more = p.acceptSign(",") {
		p.countOperand()
		p.sqlObject(ident.KindTable)
		p.optionalSignature()
	}
	p.expect("TO")
	p.nameList(p.grantee)
	return &ast.Ignored{Notice: notice}
}

func (p *parser) comment() ast.TableCommand {
	s := &ast.Comment{}
	switch {
	case p.skipWord("TABLE", "VIEW", "INDEX"), p.skipWords("MATERIALIZED", "VIEW"):
		s.Name = p.sqlObject(ident.KindTable)
	case p.skipWord("COLUMN"):
		s.Name, s.Column = p.qualifiedColumn()
	case p.skipWord("TYPE"):
		s.Kind, s.Name = ident.KindType, p.existingName(ident.KindType)
	case p.skipWord("FUNCTION", "ROUTINE"):
		s.Kind, s.Name = ident.KindRoutine, p.existingName(ident.KindRoutine)
		p.optionalSignature()
	default:
		p.unsupported("a comment on this kind of object", "comment on a table, view, column, index, type or function")
	}
	p.expect("IS")
	if !p.accept("NULL") {
		s.Text = p.text().Value
	}
	return s
}

// qualifiedColumn parses `[schema.]table.column`.
func (p *parser) qualifiedColumn() (table ast.Ident, column ast.SQLName) {
	column = p.anySQLName(ClassTable)
	table.Span = column.Span
	p.expectSign(".")
	var qualifiers []string
	for more := true; more; more = p.acceptSign(".") {
		qualifiers = append(qualifiers, column.Text)
		column = p.anySQLName(ClassColumn)
	}
	table.Name = ident.Name(strings.ToLower(strings.Join(qualifiers, ".")))
	return table, column
}

func (p *parser) createTableAs(start int) ast.TableCommand {
	s := &ast.CreateTableAs{IfNotExists: p.acceptIfNotExists()}
	s.Name = p.sqlObject(ident.KindTable)
	if second := lex.After(p.src, p.peek()); p.tok.IsSign("(") && (second.IsSign(",") || second.IsSign(")")) {
		s.Columns = p.sqlNames()
	}
	p.skipStorageOptions()
	if !p.skipWord("AS") {
		return nil
	}
	p.sql.interactive = true
	s.Query = p.outermostQuery()
	if p.skipWord("WITH") {
		s.NoData = p.accept("NO")
		p.expect("DATA")
	}
	s.Interactive = p.interactive(start)
	return s
}

// ignoredIndex parses what follows CREATE INDEX, or returns nil unless that has an unsupported clause.
// No result depends on an index that is not unique.
func (p *parser) ignoredIndex(start int) ast.TableCommand {
	defect := p.attempt(func() { p.createIndex(start, ast.Create{}) })
	if defect == nil || defect.Code != fault.SQLUnsupported {
		return nil
	}
	p.recover()
	return &ast.Ignored{Notice: "no index was created, because " + defect.Message}
}

func (p *parser) createUniqueIndex(start int) ast.TableCommand {
	p.expect("INDEX")
	index := p.createIndex(start, ast.Create{}).(*ast.CreateIndex)
	unique := ast.Unique{Columns: index.Columns, Index: true}
	if !index.Unnamed {
		unique.Name = Spelling(p.src, index.Name)
	}
	change := ast.TableChange{Action: ast.AddElement, Optional: index.IfNotExists}
	p.addUnique(&change.Added, unique)
	return &ast.ChangeTable{Name: index.Relation, Changes: []ast.TableChange{change}}
}

func (p *parser) restartSequence(name ast.Ident, column ast.SQLName) ast.TableCommand {
	s := &ast.RestartSequence{Name: name, Column: column}
	p.expect("RESTART")
	if p.skipWord("WITH") || !p.atEnd() {
		s.Next = new(p.sequenceNumber())
	}
	return s
}

func (p *parser) changeTable() ast.TableCommand {
	s := &ast.ChangeTable{IfExists: p.acceptIfExists()}
	p.skipWord("ONLY")
	s.Name = p.sqlObject(ident.KindTable)
	if !p.tok.IsWord("ADD", "DROP", "RENAME", "ALTER", "VALIDATE", "REPLICA", "CLUSTER") || p.atWords("RENAME", "TO") {
		return nil
	}
	for more := true; more; more = p.acceptSign(",") {
		p.countOperand()
		var c ast.TableChange
		switch {
		case p.skipTableTuning():
			continue
		case p.accept("ADD"):
			p.skipWord("COLUMN")
			c.Action, c.Optional = ast.AddElement, p.acceptIfNotExists()
			p.addedElement(&c.Added)
			if len(c.Added.Checks) > 0 { // the rows are checked anyway
				p.skipWords("NOT", "VALID")
			}
		case p.skipWords("VALIDATE", "CONSTRAINT"):
			c.Action, c.Name = ast.ValidateConstraint, p.anySQLName(ClassColumn)
		case p.accept("DROP"):
			c = p.droppedElement()
		case p.accept("RENAME"):
			c.Action = ast.RenameColumn
			if p.skipWord("CONSTRAINT") {
				c.Action = ast.RenameConstraint
			}
			c.Name = p.changedColumn()
			p.expect("TO")
			c.Text = p.anySQLName(classNewName).Text
		default:
			p.expect("ALTER")
			c.Name = p.changedColumn()
			if p.is("RESTART") && s.Changes == nil { // the rows stay as they are
				return p.restartSequence(s.Name, c.Name)
			}
			if p.skipColumnTuning() {
				continue
			}
			p.columnChange(&c)
		}
		s.Changes = append(s.Changes, c)
	}
	return s
}

// skipTableTuning skips REPLICA IDENTITY or CLUSTER ON, which cannot change a result, and reports whether it has.
func (p *parser) skipTableTuning() bool {
	switch {
	case p.skipWords("REPLICA", "IDENTITY"):
		if !p.accept("DEFAULT") && !p.accept("FULL") && !p.accept("NOTHING") {
			p.expect("USING INDEX")
			p.sqlObject(ident.KindIndex)
		}
	case p.skipWords("CLUSTER", "ON"):
		p.sqlObject(ident.KindIndex)
	default:
		return false
	}
	return true
}

// skipColumnTuning is skipTableTuning for what follows `ALTER COLUMN name`.
func (p *parser) skipColumnTuning() bool {
	switch {
	case p.skipWords("SET", "STATISTICS"):
		p.skipSign("-")
		p.number()
	case p.skipWords("SET", "STORAGE"), p.skipWords("SET", "COMPRESSION"):
		p.anySQLName(classNewName)
	default:
		return false
	}
	return true
}

func (p *parser) changedColumn() ast.SQLName {
	p.skipWord("COLUMN")
	return p.anySQLName(ClassColumn)
}

func (p *parser) addedElement(added *ast.CreateTable) {
	start := p.tok.Span.Offset
	p.tableElement(added)
	if added.Like != nil || added.Watermark != nil || len(added.Columns) > 0 && added.Columns[0].Computed != nil {
		p.unsupportedAt(p.spanFrom(start), "adding this to a table", "add a plain column or a constraint")
	}
	for i, column := range added.Columns {
		added.Columns[i].Type = narrowIntegers(column)
	}
}

func (p *parser) droppedElement() ast.TableChange {
	c := ast.TableChange{Action: ast.DropConstraint}
	if !p.accept("CONSTRAINT") {
		p.skipWord("COLUMN")
		c.Action = ast.DropColumn
	}
	c.Optional = p.acceptIfExists()
	c.Name = p.anySQLName(ClassColumn)
	p.skipWord("CASCADE", "RESTRICT")
	return c
}

// columnChange parses what follows `ALTER COLUMN name`.
func (p *parser) columnChange(c *ast.TableChange) {
	switch {
	case p.skipWords("SET", "NOT"):
		p.expect("NULL")
		c.Action = ast.SetNotNull
	case p.skipWords("DROP", "NOT"):
		p.expect("NULL")
		c.Action = ast.DropNotNull
	case p.skipWords("SET", "DEFAULT"):
		start := p.tok.Span.Offset
		p.sql.inDefault = true
		c.Default = p.sqlExpr()
		p.sql.inDefault = false
		c.Action, c.Text = ast.SetColumnDefault, p.src[start:p.end]
	case p.atWords("ADD", "GENERATED"):
		p.advance()
		c.Action, c.Identity = ast.AddIdentity, p.identity()
	case p.skipWords("DROP", "IDENTITY"):
		c.Action = ast.DropIdentity
		p.acceptIfExists()
	case p.skipWords("DROP", "DEFAULT"):
		c.Action = ast.SetColumnDefault
	case p.skipWords("SET", "DATA"), p.is("TYPE"):
		p.expect("TYPE")
		start := p.tok.Span.Offset
		p.sqlType()
		c.Action, c.Text = ast.SetColumnType, p.src[start:p.end]
		if p.accept("USING") {
			c.Using = p.sqlExprText()
		}
	default:
		p.unsupported("this change of a column", "change its TYPE, DEFAULT, NOT NULL or IDENTITY")
	}
}

func (p *parser) sqlExprText() string {
	start := p.tok.Span.Offset
	p.sqlExpr()
	return p.src[start:p.end]
}
