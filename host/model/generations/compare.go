// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Unchanged reports whether some objects and all that they depend on are as in the base.
func (d Domain) Unchanged(refs []ident.Ref) bool {
	same := true
	catalog.Closure(refs, func(ref ident.Ref, add func(ident.Ref)) {
		old, next := d.Before.Find(ref), d.After.Find(ref)
		same = same && old != nil && next != nil && (old == next || astutil.FixedShape(old) == astutil.FixedShape(next))
		if same {
			for _, dependency := range d.After.Dependencies(next) {
				add(dependency)
			}
		}
	})
	return same
}

// ChangesFunction reports whether the changes replace a UDF or routine that one of the definitions calls.
func (d Domain) ChangesFunction(callers []ast.Definition) bool {
	var functions []ident.Ref
	for _, def := range callers {
		functions = append(functions, d.After.Dependencies(def)...)
	}
	return !d.Unchanged(slices.DeleteFunc(functions, func(ref ident.Ref) bool {
		return ref.Kind != ident.KindUDF && ref.Kind != ident.KindRoutine || d.Before.Find(ref) == nil
	}))
}

// changesGuest reports whether a table function that a view calls gets another module or other columns.
func (d Domain) changesGuest(view *ast.CreateView) bool {
	return slices.ContainsFunc(d.After.Dependencies(view), func(ref ident.Ref) bool {
		old, existed := d.Before.Find(ref).(*ast.CreateFunction)
		next, exists := d.After.Find(ref).(*ast.CreateFunction)
		if !existed || !exists {
			return false
		}
		was, is := old.Processor(), next.Processor()
		sameModule := was.Resource.Name == is.Resource.Name && was.Version.Number == is.Version.Number &&
			was.File.Value == is.File.Value
		return !sameModule || astutil.Shape(old.Columns) != astutil.Shape(next.Columns)
	})
}

// OnlyGainsColumns reports whether a table has new nullable columns, and otherwise reads its records as before.
func (d Domain) OnlyGainsColumns(ref ident.Ref) bool {
	old, _ := d.Before.Find(ref).(*ast.CreateTable)
	next, _ := d.After.Find(ref).(*ast.CreateTable)
	if old == nil || next == nil {
		return false
	}
	added := AddedColumns(old, next)
	return len(added) > 0 && len(AddedColumns(next, old)) == 0 && !ChangesValues(old, next) &&
		!slices.ContainsFunc(added, func(column ast.TableColumn) bool { return column.NotNull }) &&
		astutil.Shape(old.Watermark) == astutil.Shape(next.Watermark) &&
		old.Decode.Format == next.Decode.Format && old.Decode.Codec.Name == next.Decode.Codec.Name
}

// ChangesValues reports whether a record may get another value in a column that both tables have, or
// another event time.
func ChangesValues(old, next *ast.CreateTable) bool {
	if old.Watermark != nil && next.Watermark != nil && old.Watermark.Column.Text != next.Watermark.Column.Text {
		return true
	}
	columns := make(map[string]string, len(old.Columns))
	for _, column := range old.Columns {
		columns[column.Name.Text] = astutil.Shape(column)
	}
	return slices.ContainsFunc(next.Columns, func(column ast.TableColumn) bool {
		before, existed := columns[column.Name.Text]
		return existed && before != astutil.Shape(column)
	})
}

// AddedColumns returns the columns of next that old lacks.
func AddedColumns(old, next *ast.CreateTable) []ast.TableColumn {
	return slices.DeleteFunc(slices.Clone(next.Columns), func(column ast.TableColumn) bool {
		return slices.ContainsFunc(old.Columns, func(o ast.TableColumn) bool { return o.Name.Text == column.Name.Text })
	})
}
