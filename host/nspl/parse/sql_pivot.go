// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"strings"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// atPivotStatement reports whether PIVOT or UNPIVOT begins a query here. The words can also name a column.
func (p *parser) atPivotStatement() bool {
	if !p.tok.IsWord("PIVOT", "UNPIVOT") {
		return false
	}
	next := p.peek()
	return next.Kind == lex.String || next.IsSign("(") || isSQLName(next) && sqlLevels[strings.ToUpper(next.Text)] == 0
}

// pivotStatement parses `table [ON columns] [USING aggregates] [GROUP BY keys]`.
func (p *parser) pivotStatement() *ast.Pivot {
	pivot := &ast.Pivot{Input: p.joins(p.fromOperand())}
	if p.accept("ON") {
		p.clauseList(func() { pivot.On = append(pivot.On, p.pivotColumn()) })
	}
	if p.accept("USING") {
		pivot.Using = p.selectItems()
	}
	p.pivotGroups(pivot)
	return pivot
}

// pivotSuffix parses `aggregates FOR columns [GROUP BY keys])`.
func (p *parser) pivotSuffix(input *ast.FromItem) *ast.Pivot {
	pivot := &ast.Pivot{Input: input, Using: p.selectItems()}
	p.expect("FOR")
	for pivot.On == nil || !p.atClauseEnd() {
		pivot.On = append(pivot.On, p.pivotColumn())
	}
	p.pivotGroups(pivot)
	p.expectSign(")")
	return pivot
}

func (p *parser) pivotGroups(pivot *ast.Pivot) {
	if p.accept("GROUP BY") {
		p.clauseList(func() { pivot.GroupBy = append(pivot.GroupBy, p.sqlExpr().RowElements()...) })
	}
}

func (p *parser) pivotColumn() ast.PivotColumn {
	column := ast.PivotColumn{Expr: p.nestedBinary(sqlLevelOther)}
	if !p.accept("IN") || !p.acceptSign("(") || p.atQuery() {
		p.unsupportedAt(column.Expr.Span, "PIVOT without a list of values",
			"the columns must be known before any row is read; write ON column IN ('a', 'b')")
	}
	column.Values = p.selectItems()
	p.expectSign(")")
	// A bare word is a string, and keeps its case.
	for _, item := range column.Values {
		for _, value := range item.Expr.RowElements() {
			if value.Kind == ast.SQLColumn && len(value.Names) == 1 {
				*value = ast.SQLExpr{Node: value.Node, Kind: ast.SQLString, Text: p.writtenCase(value.Names[0])}
			}
		}
	}
	return column
}

// writtenCase returns a name in the case in which it was written.
func (p *parser) writtenCase(name ast.SQLName) string {
	if written := p.src[name.Span.Offset:name.Span.End()]; strings.EqualFold(written, name.Text) {
		return written
	}
	return name.Text
}

// unpivotStatement parses `table ON columns [INTO NAME name VALUE names]`.
func (p *parser) unpivotStatement() *ast.Unpivot {
	u := &ast.Unpivot{Input: p.joins(p.fromOperand())}
	p.expect("ON")
	u.On = p.unpivotColumns()
	if !p.accept("INTO NAME") {
		u.Name = ast.SQLName{Text: "name"}
		u.Values = []ast.SQLName{{Text: "value"}}
		return u
	}
	u.Name = p.nameOrString()
	if !p.skipWord("VALUES") {
		p.expect("VALUE")
	}
	p.clauseList(func() { p.unpivotValues(u) })
	return u
}

// unpivotSuffix parses `[INCLUDE NULLS] (names FOR name IN (columns))`.
func (p *parser) unpivotSuffix(input *ast.FromItem) *ast.Unpivot {
	u := &ast.Unpivot{Input: input}
	u.IncludeNulls = !p.accept("EXCLUDE NULLS") && p.accept("INCLUDE NULLS")
	p.expectSign("(")
	p.unpivotValues(u)
	p.expect("FOR")
	u.Name = p.nameOrString()
	p.expect("IN")
	p.expectSign("(")
	u.On = p.unpivotColumns()
	p.expectSign(")")
	p.expectSign(")")
	return u
}

func (p *parser) unpivotValues(u *ast.Unpivot) {
	p.oneOrList(func() { u.Values = append(u.Values, p.nameOrString()) })
}

// unpivotColumns parses the columns that become rows. A string names a column. An alias becomes a value,
// so it keeps its case.
func (p *parser) unpivotColumns() []ast.SelectItem {
	items := p.selectItems()
	for i, item := range items {
		items[i].Alias.Text = p.writtenCase(item.Alias)
		for _, x := range item.Expr.RowElements() {
			if x.Kind == ast.SQLString {
				*x = ast.SQLExpr{Node: x.Node, Kind: ast.SQLColumn, Names: []ast.SQLName{{Text: x.Text, Span: x.Span}}}
			}
		}
	}
	return items
}
