// SPDX-License-Identifier: Apache-2.0

package rename

import (
	"strings"

	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// WithColumns returns a copy of a view that reads (SELECT a, b FROM t) in place of each operand t of
// FROM for which columnsOf returns some names. It returns nil if the syntax allows no subquery there.
// columnsOf gets the operand and the whole query that it is a part of.
func WithColumns(
	c catalog.Catalog, view *ast.CreateView, columnsOf func(*ast.Query, *ast.FromItem) []string,
) *ast.CreateView {
	return WithRenamedColumns(c, view, columnsOf, nil)
}

// WithRenamedColumns is WithColumns for a table whose columns get new names. If newNames maps a to c, the view reads
// (SELECT c AS a, b FROM t).
func WithRenamedColumns(
	c catalog.Catalog, view *ast.CreateView, columnsOf func(*ast.Query, *ast.FromItem) []string, newNames map[string]string,
) *ast.CreateView {
	text := print.Statement(view)
	tree, _ := parse.Statement(text) // it was printed just now
	query := tree.(*ast.CreateView).Query

	// The input of a table function can have an alias only within parentheses.
	isArgument := map[*ast.FromItem]bool{}
	ast.InspectSQL(query, func(node any) bool {
		switch node := node.(type) {
		case *ast.WindowTable:
			isArgument[node.Input] = true
		case *ast.FunctionTable:
			isArgument[node.Input] = true
		}
		return true
	})
	var edits []textEdit
	for _, item := range query.Tables() {
		var columns []string
		for _, name := range columnsOf(query, item) {
			column := print.SQLName(name)
			if newName, isRenamed := newNames[name]; isRenamed {
				column = print.SQLName(newName) + " AS " + column
			}
			columns = append(columns, column)
		}
		if columns == nil {
			continue
		}
		span := item.Name.Span
		subquery := "(SELECT " + strings.Join(columns, ", ") + " FROM " + text[span.Offset:span.End()] + ")"
		if item.Alias.Text == "" {
			subquery += " AS " + print.SQLName(impliedAlias(c, item))
			if isArgument[item] {
				subquery = "(" + subquery + ")"
			}
		}
		if !isArgument[item] && lex.SQL(text, item.Span.Offset).IsWord("TABLE") { // the query `TABLE t`
			span, subquery = item.Span, "SELECT * FROM "+subquery
		}
		edits = append(edits, textEdit{span, subquery})
	}
	return withEditedQuery(view, text, edits)
}

// withEditedQuery returns a copy of a view with the query that its printed text has after some edits.
// It returns nil if that text is invalid.
func withEditedQuery(view *ast.CreateView, text string, edits []textEdit) *ast.CreateView {
	tree, errs := parse.Statement(applyEdits(text, edits))
	if len(errs) > 0 {
		return nil
	}
	edited := *view
	edited.Query = astutil.CloneWithoutSpans(tree).(*ast.CreateView).Query
	return &edited
}

// impliedAlias returns the name that qualifies the columns of a table without an alias.
func impliedAlias(c catalog.Catalog, item *ast.FromItem) string {
	if strings.EqualFold(item.Name.Text, string(c.InputName(item))) {
		return item.Name.Text
	}
	return item.Name.Unqualified().Text
}
