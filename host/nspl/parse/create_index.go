// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// MaxIndexColumns limits the columns of one index.
const MaxIndexColumns = 32

// createIndex parses what follows CREATE INDEX. It accepts the clauses of PostgreSQL that cannot change a result.
func (p *parser) createIndex(start int, head ast.Create) ast.Statement {
	s := &ast.CreateIndex{Create: head}
	p.skipWord("CONCURRENTLY")
	s.IfNotExists = p.acceptIfNotExists() || s.IfNotExists
	s.Unnamed = !s.IfNotExists && p.accept("ON")
	if !s.Unnamed {
		s.Name = p.sqlObject(ident.KindIndex)
		s.Labels = p.optionalLabels()
		p.expect("ON")
	}
	p.expected.add(ClassTable, groupClass)
	s.Relation = p.sqlObject(ident.KindTable)
	if p.skipWord("USING") && !p.skipWord("BTREE", "HASH") {
		p.unsupported("this index method", "remove USING; an index is ordered, like a B-tree")
	}
	p.expectSign("(")
	p.sqlList(func() {
		p.checkSQLLimit(len(s.Columns)+1, MaxIndexColumns, "the index has more than %d columns")
		s.Columns = append(s.Columns, p.indexColumn())
	})
	p.expectSign(")")
	if p.tok.IsWord("WHERE", "INCLUDE", "WITH", "TABLESPACE") {
		p.unsupported(p.keyword()+" on an index", "remove the clause; to index some of the rows, select them in a view")
	}
	p.checkPrintable(start)
	if s.Unnamed {
		s.Name = ast.Ident{Name: defaultIndexName(s), Span: s.Relation.Span}
	}
	s.Node = p.from(start)
	return s
}

func (p *parser) indexColumn() ast.SQLName {
	if p.tok.IsSign("(") || p.peek().IsSign("(") {
		p.unsupported("an index on an expression", "compute it as a column of a view, and index that")
	}
	name := p.anySQLName(ClassColumn)
	p.skipWord("TEXT_PATTERN_OPS", "VARCHAR_PATTERN_OPS") // all text is ordered by its bytes
	p.sortKey(nil)                                        // an index selects rows, and never sorts a result
	return name
}

// defaultIndexName returns a name such as orders_customer_idx, as PostgreSQL chooses it.
func defaultIndexName(s *ast.CreateIndex) ident.Name {
	const maxStem = 59 // PostgreSQL's names have 63 bytes
	_, stem := ast.CutSchema(string(s.Relation.Name))
	for _, column := range s.Columns {
		if isObjectName(column.Text) {
			stem += "_" + strings.ToLower(column.Text)
		}
	}
	return ident.Name(stem[:min(len(stem), maxStem)] + "_idx")
}
