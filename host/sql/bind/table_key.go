// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// reservedFields cannot be columns of a table with a key.
var reservedFields = []ident.Name{
	ast.OpField, ast.WeightField, ast.ReadersField,
	descriptor.ChangeOp, descriptor.ChangeTable, descriptor.ChangeNumber, descriptor.ChangeOmitted, descriptor.ChangeRecordKey,
}

// checkKeyedClauses rejects the clauses that a table with a key cannot have.
func (b *Binder) checkKeyedClauses(t *ast.CreateTable) {
	switch {
	case t.Watermark != nil && t.HasHiddenKey():
		b.FailAt(t.Watermark.Span, fault.SQLUnsupported, "WATERMARK is not supported on a writable table",
			"remove it, or read a source with FROM; only append-only rows have an event time")
	case t.Watermark != nil:
		b.FailAt(t.Watermark.Span, fault.SQLUnsupported, "WATERMARK is not supported on a table with a key",
			"remove it; only append-only rows have an event time")
	case t.Source.Mode != "" && !ast.Windowed(t.Source.Mode):
		b.FailAt(t.Source.Span, fault.SQLUnsupported,
			"NO_ACK is not supported on a table with a key, which must not lose a change", "remove MODE")
	case t.Captured() && t.Source.Options.Find(descriptor.TableOption) == nil:
		b.FailAt(t.Source.Span, fault.SQLName, "the table does not name its source table",
			"end the source with SNAPSHOT TABLE 'schema.table'")
	}
}

// checkWritableColumns rejects the columns that a table without a source cannot have.
func (b *Binder) checkWritableColumns(t *ast.CreateTable) {
	for _, column := range t.DeclaredColumns() {
		switch {
		case column.Computed != nil:
			b.FailAt(column.Span, fault.SQLUnsupported, "a computed column is not supported in a table without FROM",
				"compute it in a view")
		case plan.FieldName(column.Name.Text) == ast.RowIDField:
			b.FailAt(column.Span, fault.SQLName, "the name `"+column.Name.Text+"` is reserved in a table without FROM",
				"choose another name")
		}
	}
}

// bindTableKey sets the key of a table, whose columns are then never null.
func (b *Binder) bindTableKey(t *plan.Table, columns []binding) {
	def := t.Definition
	t.Key = b.primaryKey(def.Key, columns)
	for i, f := range t.Fields {
		column := def.Columns[i]
		switch {
		case slices.Contains(reservedFields, f.Name):
			b.FailAt(column.Span, fault.SQLName, "the name `"+string(f.Name)+"` is reserved in a table with a key",
				"leave the column out")
		case !slices.Contains(t.Key, i):
			continue
		case f.Value.IsVolatile():
			b.FailAt(column.Span, fault.SQLVolatile, "the key could have another value when its row is changed",
				"take it from the source")
		case column.Computed != nil && (def.Captured() || def.Decode.Format == ast.InlineDebezium):
			b.FailAt(column.Span, fault.SQLUnsupported,
				"a computed column cannot be in the key of a table that follows a database",
				"use the key of the source table")
		}
		t.Fields[i].Type.Optional = false
	}
}
