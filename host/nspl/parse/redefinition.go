// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"encoding/hex"
	"math"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// atRedefinition reports whether ast.AlterColumns follows, and not the change of a column named "columns".
func (p *parser) atRedefinition() bool {
	return p.atWords("ALTER", "COLUMNS") && lex.After(p.src, p.peek()).IsSign("(")
}

// redefinition parses ast.AlterColumns.
func (p *parser) redefinition() (change ast.Redefinition) {
	p.skipWords("ALTER", "COLUMNS")
	start := p.tok.Span.Offset
	var table ast.CreateTable
	p.expectSign("(")
	p.sqlList(func() { p.tableElement(&table) })
	p.expectSign(")")
	change.Elements = p.sqlText(start)

	p.expect("FROM")
	p.expectSign("(")
	p.sqlList(func() { p.columnSource(&change) })
	p.expectSign(")")
	return change
}

// columnSource adds the source of the next column to a change.
func (p *parser) columnSource(change *ast.Redefinition) {
	if p.skipWord("NULL") {
		change.Added = append(change.Added, ast.ColumnFill{})
		return
	}
	if change.Added == nil && p.tok.Kind == lex.Int {
		position := min(p.number().Value, math.MaxInt32)
		change.Kept = append(change.Kept, int(position)-1)
		return
	}
	fill := ast.ColumnFill{SQL: string(p.hexText())}
	p.expect("AS")
	fill.Encoded = p.hexText()
	change.Added = append(change.Added, fill)
}

// hexText parses a string of hexadecimal digits that is not empty.
func (p *parser) hexText() []byte {
	decoded, err := hex.DecodeString(p.tok.Text)
	if err != nil || len(decoded) == 0 {
		p.fail()
	}
	p.text()
	return decoded
}
