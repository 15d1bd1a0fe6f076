// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"cmp"
	"slices"
	"strings"
)

// UsedColumns returns those of the columns of a table that q may read from one of its operands of
// FROM, in their order. It reads only the text, and so can return too many. It returns the
// first column if q reads none, because a subquery must select one.
func (q *Query) UsedColumns(item *FromItem, columns []string) []string {
	if !q.selectsByName(item) {
		return columns
	}
	alias := cmp.Or(item.Alias.Text, LastPart(item.Name.Text))
	named := map[string]bool{}
	wholeRow := false
	InspectSQL(q, func(node any) bool {
		switch node := node.(type) {
		case *Join:
			for _, name := range node.Using {
				named[strings.ToLower(name.Text)] = true
			}
		case *SQLExpr:
			if node.Kind != SQLColumn {
				break
			}
			// The first part can be a column, and so can one after the alias.
			isColumn := true
			for _, name := range node.Names {
				if isColumn {
					named[strings.ToLower(name.Text)] = true
				}
				isColumn = strings.EqualFold(name.Text, alias) || strings.EqualFold(name.Text, item.Name.Text)
			}
			wholeRow = wholeRow || isColumn // as in t.* and to_jsonb(t)
		}
		return true
	})
	if wholeRow {
		return columns
	}
	used := slices.DeleteFunc(slices.Clone(columns), func(column string) bool { return !named[strings.ToLower(column)] })
	if len(used) == 0 {
		return columns[:min(1, len(columns))]
	}
	return used
}

// ConvertsRowToJSON reports whether q may pass the whole row of an operand of FROM to a JSON function, as in
// to_jsonb(t). The result then has the names of the operand's columns, which the caller supplies.
func (q *Query) ConvertsRowToJSON(item *FromItem, columns []string) (found bool) {
	alias := cmp.Or(item.Alias.Text, LastPart(item.Name.Text))
	isAlias := func(e *SQLExpr) bool {
		return e != nil && e.Kind == SQLColumn && len(e.Names) == 1 && strings.EqualFold(e.Names[0].Text, alias)
	}
	isRow := func(e *SQLExpr) bool {
		return e.Kind == SQLStar && isAlias(e.Star.Of) || isAlias(e) && !slices.Contains(columns, alias)
	}

	// Another SELECT may use the alias for something else, as (SELECT a FROM t) AS t does.
	InspectSQL(q, func(node any) bool {
		sel, ok := node.(*Select)
		if !ok || !slices.Contains(sel.From.Operands(), item) {
			return true
		}
		InspectSQL(sel, func(node any) bool {
			call, ok := node.(*SQLExpr)
			isJSONCall := ok && call.Kind == SQLCall && strings.Contains(call.Text, "json")
			found = found || isJSONCall && slices.ContainsFunc(call.Args, isRow)
			return !found
		})
		return false
	})
	return found
}

// selectsByName reports whether item is a plain operand of a SELECT that has no *, NATURAL JOIN or
// other way to read a column without naming it or its table.
func (q *Query) selectsByName(item *FromItem) bool {
	var owner *Select
	var order []SortKey
	InspectSQL(q, func(node any) bool {
		if inner, ok := node.(*Query); ok {
			for _, sel := range inner.Selects {
				if sel.From.hasPlainOperand(item) {
					owner, order = sel, inner.OrderBy
				}
			}
		}
		return owner == nil
	})
	if owner == nil {
		return false
	}
	byName := true
	visit := func(node any) bool {
		switch node := node.(type) {
		case *Query: // its stars stand for its own operands
			return false
		case *SQLExpr:
			isBareStar := node.Kind == SQLStar && node.Star.Of == nil
			byName = byName && !isBareStar && node.Kind != SQLColumns && node.Kind != SQLPosition
		}
		return byName
	}
	InspectSQL(owner, visit)
	InspectSQL(order, visit)
	return byName
}

// Operands returns the operands that f joins, from left to right, or f itself if it is no join. f may be nil.
func (f *FromItem) Operands() []*FromItem {
	switch {
	case f == nil:
		return nil
	case f.Join == nil:
		return []*FromItem{f}
	}
	return append(f.Join.Left.Operands(), f.Join.Right.Operands()...)
}

// hasPlainOperand reports whether f is item, or joins it without NATURAL or new names. f may be nil.
func (f *FromItem) hasPlainOperand(item *FromItem) bool {
	switch {
	case f == nil || f.Columns != nil:
		return false
	case f.Join == nil:
		return f == item
	}
	return f.Alias.Text == "" && !f.Join.Natural &&
		(f.Join.Left.hasPlainOperand(item) || f.Join.Right.hasPlainOperand(item))
}
