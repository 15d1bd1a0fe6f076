// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/rename"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// PinColumns returns a query that means in d.After what that of a view has meant in an earlier
// catalog. It fails if there is none, as when an input has lost a column that the view selects.
//
// A view is stored as text, whose names are resolved whenever it is compiled. A new column of an
// input could thus join a * or a NATURAL JOIN, or hide a column of an outer query. If it would, the
// input is pinned to its former columns:
//
//	SELECT DISTINCT * FROM purchases
//
// becomes
//
//	SELECT DISTINCT * FROM (SELECT customer FROM purchases) AS purchases
//
// The text then keeps its meaning in rebuilds, exports and backups. Otherwise the result is view.Query.
//
// As in PostgreSQL, to_jsonb(t) gets the new columns of t. Such an input cannot be pinned, so each * over
// it is replaced with its former columns instead.
func (p *Planner) PinColumns(d Domain, earlier catalog.Catalog, view *ast.CreateView) (*ast.Query, fault.Diagnostics) {
	columns, changed := remainingColumns(earlier, d.After, view)
	if len(changed) == 0 {
		return view.Query, nil
	}
	c := &compilation{Domain: d, planner: p}
	generation := astutil.CompiledOf(d.Before.Find(d.After.Ref(view))).Generation
	plan := func(definitions catalog.Catalog, view *ast.CreateView) map[ident.Ref]string {
		return c.planText(definitions, view, generation, func(ident.Ref) bool { return false })
	}
	intended, unpinned := plan(earlier, view), plan(d.After, view)
	if len(intended) == 0 || maps.Equal(intended, unpinned) {
		return view.Query, nil
	}

	// The plans also differ if an input has changed in other ways. So each catalog compares the two
	// texts: they must agree in the earlier one, and the pinned one is needed if they no longer do.
	// A listed column cannot be dropped, so unused ones are left out unless the plan needs them, as for a key.
	all := func(q *ast.Query, item *ast.FromItem) []string {
		remaining := columns[d.After.InputName(item)]
		if q.ConvertsRowToJSON(item, remaining) {
			return nil
		}
		return remaining
	}
	used := func(q *ast.Query, item *ast.FromItem) []string { return q.UsedColumns(item, all(q, item)) }
	var pinned *ast.CreateView
	isEquivalent := false
	if listed, ok := listColumnsOfJSONRows(earlier, d.After, view, columns); ok {
		pinned = rename.WithColumns(d.After, listed, used)
		isEquivalent = pinned != nil && maps.Equal(intended, plan(earlier, pinned))
		if !isEquivalent {
			pinned = rename.WithColumns(d.After, listed, all)
			isEquivalent = pinned != nil && maps.Equal(intended, plan(earlier, pinned))
		}
	}
	switch {
	case isEquivalent && !maps.Equal(unpinned, plan(d.After, pinned)):
		return pinned.Query, nil
	case isEquivalent, len(unpinned) == 0: // the compiler has a better message
		return view.Query, nil
	}
	err := fault.At(fault.StageResolve, fault.SQLName, view.Name.Span,
		"it depends on columns of "+object(changed[0])+" that change",
		"replace the view later in the same transaction, or drop it first")
	err.Related = changed
	return view.Query, fault.Diagnostics{err}
}

// listColumnsOfJSONRows returns a view in which no * covers a changed input whose rows become JSON. ok is
// false if that cannot keep the meaning of the view. remaining is the result of remainingColumns.
func listColumnsOfJSONRows(
	earlier, now catalog.Catalog, view *ast.CreateView, remaining map[ident.Name][]string,
) (listed *ast.CreateView, ok bool) {
	becomesJSON := func(q *ast.Query, item *ast.FromItem) bool {
		columns := remaining[now.InputName(item)]
		return columns != nil && q.ConvertsRowToJSON(item, columns)
	}
	for _, item := range view.Query.Tables() {
		if becomesJSON(view.Query, item) && mayRebindIn(now, view, item, allColumnsOf(earlier, now.InputName(item))) {
			return nil, false
		}
	}
	listed = rename.WithExpandedStars(now, view, func(q *ast.Query, item *ast.FromItem) []string {
		if !becomesJSON(q, item) {
			return nil
		}
		name := now.InputName(item)
		starred, _ := columnsOf(earlier, name)
		return slices.DeleteFunc(starred, func(column string) bool { return !slices.Contains(remaining[name], column) })
	})
	return listed, listed != nil
}

// MayRebindName reports whether a name in a view can stand for another column than in an earlier
// catalog. That excludes a * that only gains or loses columns. It reads only the text, so the result
// can be true although the view keeps its meaning.
func MayRebindName(earlier, now catalog.Catalog, view *ast.CreateView) bool {
	for _, item := range view.Query.Tables() {
		name := now.InputName(item)
		if mayRebindIn(now, view, item, allColumnsOf(earlier, name)) {
			return true
		}
	}
	return false
}

// mayRebindIn is MayRebindName for one operand of FROM, given its earlier columns.
func mayRebindIn(now catalog.Catalog, view *ast.CreateView, item *ast.FromItem, before []string) bool {
	after := allColumnsOf(now, now.InputName(item))
	if before == nil || after == nil || slices.Equal(before, after) {
		return false
	}
	// The names in `t (a, b)` go by position.
	renamed := min(len(item.Columns), len(before), len(after))
	if !slices.Equal(before[:renamed], after[:renamed]) {
		return true
	}
	return slices.ContainsFunc(slices.Concat(before, after), func(column string) bool {
		return countSpellings(before, column) != countSpellings(after, column) && looksUp(now, view, item, column)
	})
}

// countSpellings counts the columns that have a name in any case.
func countSpellings(columns []string, name string) (count int) {
	for _, column := range columns {
		if strings.EqualFold(column, name) {
			count++
		}
	}
	return count
}

// looksUp reports whether a view may search for a name among several operands of FROM, one of which is item.
func looksUp(definitions catalog.Catalog, view *ast.CreateView, item *ast.FromItem, column string) (found bool) {
	isColumn := func(name ast.SQLName) bool { return strings.EqualFold(name.Text, column) }
	hasColumn := func(other *ast.FromItem) bool {
		return other != item && countSpellings(allColumnsOf(definitions, definitions.InputName(other)), column) > 0
	}
	ast.InspectSQL(view.Query, func(node any) bool {
		switch node := node.(type) {
		case *ast.SQLExpr:
			found = found || node.Kind == ast.SQLColumn && isColumn(node.Names[0])
		case *ast.Join:
			mayCompare := node.Natural && (mentions(view.Query, column) || slices.ContainsFunc(view.Query.Tables(), hasColumn))
			found = found || mayCompare || slices.ContainsFunc(node.Using, isColumn)
		}
		return !found
	})
	return found
}

func allColumnsOf(definitions catalog.Catalog, name ident.Name) []string {
	starred, hidden := columnsOf(definitions, name)
	return slices.Concat(starred, hidden)
}

// remainingColumns lists the inputs of a view whose columns differ between two catalogs. For each,
// it returns the earlier columns that the view could see and that still exist, in their earlier order.
func remainingColumns(
	earlier, now catalog.Catalog, view *ast.CreateView,
) (columns map[ident.Name][]string, changed []ident.Ref) {
	columns = map[ident.Name][]string{}
	for _, name := range now.InputNames(view) {
		starred, hidden := columnsOf(earlier, name)
		starredNow, hiddenNow := columnsOf(now, name)
		if starred == nil || starredNow == nil || slices.Equal(starred, starredNow) && slices.Equal(hidden, hiddenNow) {
			continue
		}
		hidden = slices.DeleteFunc(hidden, func(column string) bool { return !mentions(view.Query, column) })
		columns[name] = slices.DeleteFunc(slices.Concat(starred, hidden), func(column string) bool {
			return !slices.Contains(starredNow, column) && !slices.Contains(hiddenNow, column)
		})
		changed = append(changed, now.Ref(now.Relation(name)))
	}
	return columns, changed
}

// columnsOf returns the columns of a table or view that * includes, and those that a query must name.
func columnsOf(definitions catalog.Catalog, name ident.Name) (starred, hidden []string) {
	switch def := definitions.Relation(name).(type) {
	case *ast.CreateTable:
		for i, column := range def.Columns {
			if i < len(def.DeclaredColumns()) && !def.AddedByMirror(i) {
				starred = append(starred, column.Name.Text)
			} else {
				hidden = append(hidden, column.Name.Text)
			}
		}
	case *ast.CreateView:
		for _, f := range definitions.RelayFields(name) {
			describesChange := f.Name.Name == ast.OpField || f.Name.Name == ast.CopyField
			if !describesChange || !astutil.CompiledOf(def).Updating {
				starred = append(starred, cmp.Or(f.ExternalName, string(f.Name.Name)))
			}
		}
	}
	return starred, hidden
}

// mentions reports whether a query has a name that may be that of a column.
func mentions(q *ast.Query, column string) (found bool) {
	astutil.EachStruct(q, func(node any) {
		if name, ok := node.(*ast.SQLName); ok && strings.EqualFold(name.Text, column) {
			found = true
		}
	})
	return found
}
