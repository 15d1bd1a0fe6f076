// SPDX-License-Identifier: Apache-2.0

package ddl

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model/rename"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/query"
)

// AdaptViews must follow the last change of a rewrite. It fails if a view may use a dropped column. New columns need
// no check, because the model keeps views from reading them.
//
// A view is stored as text. If it may use the old or the new name of a renamed column, the table is copied and the view
// is replaced with one that reads the old names. After ALTER TABLE t RENAME a TO b, for example:
//
//	SELECT sum(a) FROM (SELECT b AS a FROM t) AS t
func (d *Draft) AdaptViews(r *Rewrite) error {
	// kept and dropped have the old names. renamed has both names of each column in newNames.
	var kept, dropped, renamed []string
	newNames := map[string]string{}
	for previous, column := range r.before.DeclaredColumns() {
		name := column.Name.Text
		i := slices.IndexFunc(r.origins, func(o origin) bool { return o.previous == previous })
		if i < 0 {
			dropped = append(dropped, name)
			continue
		}
		kept = append(kept, name)
		if newName := r.table.Columns[i].Name.Text; newName != name {
			newNames[name] = newName
			renamed = append(renamed, name, newName)
		}
	}

	table := r.before.DefName()
	mayUse := func(view *ast.CreateView, columns []string) bool {
		return len(columns) > 0 && len(d.Catalog.AffectedItems(view.Query, table, columns)) > 0
	}
	usedColumns := func(q *ast.Query, item *ast.FromItem) []string {
		if d.Catalog.InputName(item) != table {
			return nil
		}
		return q.UsedColumns(item, kept)
	}
	for _, reader := range readersIn(d.Catalog, r.before) {
		view, ok := reader.(*ast.CreateView)
		if ok && mayUse(view, dropped) {
			return errViewDepends("VIEW " + string(view.DefName()))
		}
		if !ok || !mayUse(view, renamed) {
			continue
		}
		adapted := rename.WithRenamedColumns(d.Catalog, view, usedColumns, newNames)
		if adapted == nil {
			return errViewDepends("VIEW " + string(view.DefName()))
		}
		adapted.OrReplace = true
		if text := print.Statement(adapted); !slices.Contains(r.adaptedViews, text) {
			r.adaptedViews, r.needsCopy = append(r.adaptedViews, text), true
		}
	}
	return nil
}

func errViewDepends(subject string) error {
	return query.NewError(fault.ObjectReferenced, subject+" depends on a changed column",
		"drop the view first, and create it again in the same transaction")
}
