// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// AffectedItems returns the places where a query reads a table, and may depend on whether that has one
// of some columns.
func (c Catalog) AffectedItems(q *ast.Query, table ident.Name, columns []string) (items []*ast.FromItem) {
	tables := q.Tables()
	var aliases []string
	ast.InspectSQL(q, func(node any) bool {
		if item, ok := node.(*ast.FromItem); ok {
			aliases = append(aliases, aliasOf(item))
		}
		return true
	})

	var visitFrom func(*ast.FromItem, *ast.Select, []ast.SortKey)
	visitFrom = func(item *ast.FromItem, sel *ast.Select, order []ast.SortKey) {
		switch {
		case item == nil:
		case item.Join != nil:
			visitFrom(item.Join.Left, sel, order)
			visitFrom(item.Join.Right, sel, order)
		case slices.Contains(tables, item) && c.InputName(item) == table:
			if item.Columns != nil || mayUseColumns(sel, order, aliasOf(item), aliases, columns) {
				items = append(items, item)
			}
		}
	}
	ast.InspectSQL(q, func(node any) bool {
		if inner, ok := node.(*ast.Query); ok {
			for _, sel := range inner.Selects {
				visitFrom(sel.From, sel, inner.OrderBy)
			}
		}
		return true
	})
	return items
}

func aliasOf(item *ast.FromItem) string { return cmp.Or(item.Alias.Text, ast.LastPart(item.Name.Text)) }

// mayUseColumns reports whether a SELECT takes all columns of the table with an alias, or may name one of
// some columns. aliases are those of all operands of FROM in the whole query.
func mayUseColumns(sel *ast.Select, order []ast.SortKey, alias string, aliases, columns []string) bool {
	isAmong := func(names []string, name ast.SQLName) bool {
		return slices.ContainsFunc(names, func(other string) bool { return strings.EqualFold(other, name.Text) })
	}
	isColumn := func(name ast.SQLName) bool { return isAmong(columns, name) }
	mayRead := func(path []ast.SQLName) bool {
		for i, name := range path {
			// The path is t, t.c or s.t.c.
			if strings.EqualFold(name.Text, alias) && (i == len(path)-1 || isColumn(path[i+1])) {
				return true
			}
		}
		// It is c, or a member of that.
		return isColumn(path[0]) && (len(path) == 1 || !isAmong(aliases, path[0]))
	}

	found := slices.ContainsFunc(sel.Items, func(item ast.SelectItem) bool {
		return item.Expr.Kind == ast.SQLStar && item.Expr.Star.Of == nil
	})
	visit := func(node any) bool {
		switch node := node.(type) {
		case *ast.Join:
			found = found || node.Natural || slices.ContainsFunc(node.Using, isColumn)
		case *ast.SQLExpr:
			found = found || node.Kind == ast.SQLColumn && mayRead(node.Names)
		}
		return !found
	}
	ast.InspectSQL(sel, visit)
	ast.InspectSQL(order, visit)
	return found
}
