// SPDX-License-Identifier: Apache-2.0

package rename

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// WithExpandedStars returns a view that lists the columns of some operands of FROM wherever a * selects
// them. If columnsOf returns a and b for t, and nothing for u,
//
//	SELECT * FROM t, u   becomes   SELECT t.a, t.b, u.* FROM t, u
//
// It returns nil if such a * has options, or covers an operand without a name or a join that merges columns.
func WithExpandedStars(
	c catalog.Catalog, view *ast.CreateView, columnsOf func(*ast.Query, *ast.FromItem) []string,
) *ast.CreateView {
	text := print.Statement(view)
	tree, _ := parse.Statement(text) // it was printed just now
	query := tree.(*ast.CreateView).Query

	x := starExpander{catalog: c, columns: map[*ast.FromItem][]string{}}
	for _, item := range query.Tables() {
		names := slices.Clone(columnsOf(query, item))
		for i := range min(len(item.Columns), len(names)) {
			names[i] = item.Columns[i].Text
		}
		if names != nil {
			x.listed = append(x.listed, item)
			x.columns[item] = names
		}
	}
	ast.InspectSQL(query, func(node any) bool {
		if sel, ok := node.(*ast.Select); ok {
			for _, selected := range sel.Items {
				x.expand(sel.From, selected)
			}
		}
		return true
	})
	if x.failed {
		return nil
	}
	return withEditedQuery(view, text, x.edits)
}

// A starExpander collects the edits of WithExpandedStars.
type starExpander struct {
	catalog catalog.Catalog
	// listed has the operands whose columns are to be listed, and columns has those.
	listed  []*ast.FromItem
	columns map[*ast.FromItem][]string
	edits   []textEdit
	failed  bool
}

// expand replaces an item of a select list if it is a * that covers a listed operand.
func (x *starExpander) expand(from *ast.FromItem, selected ast.SelectItem) {
	if selected.Expr.Kind != ast.SQLStar {
		return
	}
	star, operands := selected.Expr.Star, from.Operands()
	if star.Of != nil {
		operands = x.namedBy(star.Of, slices.Concat(operands, x.listed)) // it may name one of an outer query
	}
	if !slices.ContainsFunc(operands, func(item *ast.FromItem) bool { return x.columns[item] != nil }) {
		return
	}
	hasOptions := len(star.Exclude)+len(star.Replace)+len(star.Rename) > 0
	x.failed = x.failed || hasOptions || star.Of == nil && mergesColumns(from)

	var items []string
	for _, item := range operands {
		name := x.nameOf(item)
		x.failed = x.failed || name == ""
		if x.columns[item] == nil {
			items = append(items, print.SQLName(name)+".*")
		}
		for _, column := range x.columns[item] {
			items = append(items, print.SQLName(name)+"."+print.SQLName(column))
		}
	}
	x.edits = append(x.edits, textEdit{selected.Span, strings.Join(items, ", ")})
}

// namedBy returns the first of some operands that the qualifier of a * names, or none.
func (x *starExpander) namedBy(qualifier *ast.SQLExpr, operands []*ast.FromItem) []*ast.FromItem {
	for _, item := range operands {
		if qualifier.Kind == ast.SQLColumn && strings.EqualFold(qualifier.Names[len(qualifier.Names)-1].Text, x.nameOf(item)) {
			return []*ast.FromItem{item}
		}
	}
	return nil
}

// nameOf returns the name that qualifies the columns of an operand, or "" if it has none.
func (x *starExpander) nameOf(item *ast.FromItem) string {
	if item.Alias.Text != "" || item.Name.Text == "" {
		return item.Alias.Text
	}
	return impliedAlias(x.catalog, item)
}

// mergesColumns reports whether the columns of a join can differ from those of its operands.
func mergesColumns(from *ast.FromItem) bool {
	j := from.Join
	if j == nil {
		return false
	}
	return j.Natural || j.Using != nil || from.Alias.Text != "" || mergesColumns(j.Left) || mergesColumns(j.Right)
}
