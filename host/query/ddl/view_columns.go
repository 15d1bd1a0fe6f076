// SPDX-License-Identifier: Apache-2.0

package ddl

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/rename"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/query"
)

// AdaptViews must follow the last change of a rewrite. It fails if a view may use a dropped column. New columns need
// no check, because the model keeps views from reading them.
//
// A view is stored as text. If it may use the old or the new name of a renamed column, it is replaced with one that
// has the same columns. The model keeps its state unless its values change, as those of to_jsonb(t) do.
//
// That would silently change the meaning of an outdated view, so it fails for one. explainOutdated is
// model.OutdatedViews.Explain for the committed definitions.
func (d *Draft) AdaptViews(r *Rewrite, explainOutdated func(view ident.Name) string) error {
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
	for _, reader := range readersIn(d.Catalog, r.before) {
		view, ok := reader.(*ast.CreateView)
		if ok && mayUse(view, dropped) {
			return errViewDepends("VIEW " + string(view.DefName()))
		}
		if !ok || !mayUse(view, renamed) {
			continue
		}
		if stored := d.Stored(view); stored != nil && explainOutdated(stored.DefName()) != "" {
			return query.NewError(fault.ObjectReferenced,
				"VIEW "+string(view.DefName())+" depends on a renamed column, and must be corrected first",
				explainOutdated(stored.DefName()))
		}
		adapted := d.withNewNames(view, table, kept, newNames)
		if adapted == nil {
			return errViewDepends("VIEW " + string(view.DefName()))
		}
		adapted.OrReplace = true
		if text := print.Statement(adapted); !slices.Contains(r.adaptedViews, text) {
			r.adaptedViews = append(r.adaptedViews, text)
		}
	}
	return nil
}

// withNewNames returns a view that follows the renamed columns of a table, or nil if there is none. columns has
// the old names of all that remain.
func (d *Draft) withNewNames(
	view *ast.CreateView, table ident.Name, columns []string, newNames map[string]string,
) *ast.CreateView {
	if adapted := rename.WithColumnReferences(d.Catalog, view, table, newNames); adapted != nil {
		return adapted
	}

	// A subquery supplies the old names, as in (SELECT b AS a FROM t) AS t. Those must not become keys of JSON.
	needsNewNames := false
	usedColumns := func(q *ast.Query, item *ast.FromItem) []string {
		if d.Catalog.InputName(item) != table {
			return nil
		}
		needsNewNames = needsNewNames || q.ConvertsRowToJSON(item, columns)
		return q.UsedColumns(item, columns)
	}
	adapted := rename.WithRenamedColumns(d.Catalog, view, usedColumns, newNames)
	if needsNewNames {
		return nil
	}
	return adapted
}

func errViewDepends(subject string) error {
	return query.NewError(fault.ObjectReferenced, subject+" depends on a changed column",
		"drop the view first, and create it again in the same transaction")
}
