// SPDX-License-Identifier: Apache-2.0

package infer

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// WithInferred returns a copy of a table with LIKE SOURCE that also has the columns and the key of source.
// table must have only its declared columns. Each of those takes the place of the source's column of its name,
// or else follows them all. The result keeps source.
func WithInferred(table *ast.CreateTable, source *descriptor.SourceTable) (*ast.CreateTable, fault.Diagnostics) {
	if table.Like == nil {
		declared := *table
		declared.Inferred = source
		return &declared, nil
	}

	// Find the columns of the source that the declaration removes or replaces.
	excluded := map[int]bool{}
	for _, name := range table.Like.Exclude {
		at := FindColumn(source.Columns, name.Text)
		if at < 0 {
			return nil, SourceError(name.Span, "the source has no column `"+name.Text+"`", "remove it from EXCLUDE")
		}
		if len(table.Key) == 0 && slices.Contains(source.Key, source.Columns[at].Name) {
			return nil, SourceError(name.Span, "`"+name.Text+"` is part of the key of the source table",
				"remove it from EXCLUDE, or declare another PRIMARY KEY")
		}
		excluded[at] = true
	}
	overrides := map[int]ast.TableColumn{}
	var further []ast.TableColumn
	for _, column := range table.Columns {
		at := FindColumn(source.Columns, column.Name.Text)
		if _, repeated := overrides[at]; at < 0 || repeated {
			further = append(further, column)
			continue
		}
		column.Name.Text = source.Columns[at].Name // codecs need the exact spelling
		overrides[at] = column
	}

	// The source decides the order of the columns, and the key unless one is declared.
	span := table.Like.Span
	merged := *table
	merged.Inferred = source
	merged.Columns = nil
	for i, column := range source.Columns {
		if declared, ok := overrides[i]; ok {
			merged.Columns = append(merged.Columns, declared)
			continue
		}
		if excluded[i] {
			continue
		}
		if column.HasPostgresType {
			merged.Columns = append(merged.Columns, sourceTypedColumn(column, table.Like.Node))
			continue
		}
		typ, errs := parse.SQLType(column.Type)
		if len(errs) > 0 {
			return nil, SourceError(span, unknownTypeMessage(column),
				"declare it with a type, or list it after LIKE SOURCE EXCLUDE")
		}
		merged.Columns = append(merged.Columns, ast.TableColumn{
			Node: table.Like.Node, Name: ast.SQLName{Text: column.Name, Span: span}, Type: typ, Date: typ.Scalar == types.Date,
			JSON: column.RawJSON,
		})
	}
	merged.Columns = append(merged.Columns, further...)
	if len(table.Key) == 0 {
		for _, name := range source.Key {
			merged.Key = append(merged.Key, ast.SQLName{Text: name, Span: span})
		}
	}
	return &merged, nil
}

func unknownTypeMessage(c descriptor.SourceColumn) string {
	message := "no SQL type holds the values of the column `" + c.Name + "`"
	name := cmp.Or(c.Type, c.SourceType)
	if name == "" {
		return message + ", for which the connector reports no type"
	}
	return fmt.Sprintf("%s, for which the connector reports the type %.80q", message, name)
}

// InferredLike returns def with the inferred columns of old, so that the two can be compared. Unless both are
// tables with LIKE SOURCE, it returns def itself. old may be nil.
func InferredLike(def, old ast.Definition) ast.Definition {
	table, ok := def.(*ast.CreateTable)
	if !ok || table.Like == nil || table.Inferred != nil || old == nil || old.Head().Inferred == nil {
		return def
	}
	if merged, errs := WithInferred(table, old.Head().Inferred); errs == nil {
		return merged
	}
	return def
}

// FindColumn returns the index of a column, or -1. It ignores case unless one has the exact name.
func FindColumn(columns []descriptor.SourceColumn, name string) int {
	return astutil.FindName(columns, name, func(c descriptor.SourceColumn) string { return c.Name })
}

// UnfitReason returns why a table of a database cannot be followed, or "".
func UnfitReason(source descriptor.SourceTable) string {
	if source.Skipped == "" && len(source.Key) == 0 {
		return "it has no primary key"
	}
	return source.Skipped
}
