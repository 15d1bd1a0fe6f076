// SPDX-License-Identifier: Apache-2.0

package mirrors

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A mirror adds three kinds of column to those of its source. SELECT * omits them.
//
//   - A table without a key gets ast.RowIDField.
//   - A text column has the source's text of a column whose type cannot hold all values, such as the
//     year 9999 in a TIMESTAMP. The target is written from it. Only a table that has had such a value
//     gets any, because they cost space and time. See withConvertedTexts for the exception.
//   - An alias keeps the former name of a renamed column for its views.

// textSuffix follows the name of a column in that of its text column.
const textSuffix = "__text"

func columnIndex(t descriptor.SourceTable, name string) int {
	return slices.IndexFunc(t.Columns, func(c descriptor.SourceColumn) bool { return c.Name == name })
}

// withRowID adds the key of a keyless table.
func withRowID(t descriptor.SourceTable) descriptor.SourceTable {
	if t.Keyless {
		t.Key = []string{string(ast.RowIDField)}
		t.Columns = append(slices.Clip(t.Columns), descriptor.SourceColumn{Name: t.Key[0], Type: "VARCHAR"})
	}
	return t
}

// withoutCopies removes the text columns and aliases.
func withoutCopies(t descriptor.SourceTable) descriptor.SourceTable {
	t.Columns = slices.DeleteFunc(slices.Clone(t.Columns), func(c descriptor.SourceColumn) bool { return c.CopyOf != "" })
	return t
}

// successorIndex returns the index of the column that has a name, or else has had it last, or -1.
func successorIndex(t descriptor.SourceTable, name string) int {
	if at := columnIndex(t, name); at >= 0 {
		return at
	}
	return slices.IndexFunc(t.Columns, func(c descriptor.SourceColumn) bool {
		return len(c.FormerNames) > 0 && c.FormerNames[len(c.FormerNames)-1] == name
	})
}

// withColumnsOf returns next, which has no copies, with each column of old in its place. That lets
// the table keep its rows. A renamed column becomes an alias.
func withColumnsOf(old, next descriptor.SourceTable) descriptor.SourceTable {
	var columns []descriptor.SourceColumn
	for _, was := range old.Columns {
		is := next.Columns[successorIndex(next, cmp.Or(was.CopyOf, was.Name))]
		switch {
		case was.AsText:
			is = descriptor.SourceColumn{Name: was.Name, Type: was.Type, CopyOf: is.Name, AsText: true}
		case is.Name != was.Name:
			is = aliasOf(is, was.Name)
		}
		columns = append(columns, is)
	}
	for _, is := range next.Columns {
		if columnIndex(old, is.Name) < 0 {
			columns = append(columns, is)
		}
	}
	next.Columns = columns
	return next
}

func aliasOf(c descriptor.SourceColumn, name string) descriptor.SourceColumn {
	return descriptor.SourceColumn{
		Name: name, Type: c.Type, CopyOf: c.Name, Comparison: c.Comparison, Labels: c.Labels,
		PostgresType: c.PostgresType, HasPostgresType: c.HasPostgresType,
	}
}

// withAliasesOf adds the aliases of old to a table that is reset, so that its views stay valid.
func withAliasesOf(old, next descriptor.SourceTable) descriptor.SourceTable {
	for _, was := range old.Columns {
		at := successorIndex(next, was.CopyOf)
		if at >= 0 && !was.AsText && columnIndex(next, was.Name) < 0 {
			next.Columns = append(slices.Clip(next.Columns), aliasOf(next.Columns[at], was.Name))
		}
	}
	return next
}

// nameConflict explains that the source has a column with the name of a copy, or returns "".
func nameConflict(old, now descriptor.SourceTable) string {
	for _, c := range old.Columns {
		if c.CopyOf != "" && columnIndex(now, c.Name) >= 0 {
			return "it has a new column " + c.Name + ", but that name stands for " + c.CopyOf
		}
	}
	return ""
}

// withTexts adds the missing text columns. Another system than the source's gains only timestamps by them.
func withTexts(t descriptor.SourceTable, s sides) descriptor.SourceTable {
	for i, c := range t.Columns {
		isNarrower := c.Type == "DATE" || strings.HasPrefix(c.Type, "DECIMAL") || strings.HasSuffix(c.Type, "[]")
		hasSourceType := c.SourceType != ""
		wanted := c.Type == "TIMESTAMP" && (hasSourceType || s.fromPlugin) || isNarrower && hasSourceType && s.copiesTypes
		if !wanted || c.ID == droppedID || slices.Contains(t.Key, c.Name) || t.Columns[t.ValueIndex(i)].AsText {
			continue
		}
		t = withText(t, c.Name)
	}
	return t
}

// withText adds the text column for the column with a name.
func withText(t descriptor.SourceTable, name string) descriptor.SourceTable {
	text := descriptor.SourceColumn{Name: name + textSuffix, Type: "VARCHAR", CopyOf: name, AsText: true}
	for columnIndex(t, text.Name) >= 0 {
		text.Name += "_"
	}
	t.Columns = append(slices.Clip(t.Columns), text)
	return t
}

// forTarget removes what a table has recorded for an earlier target, if that of a mirror cannot use it.
func forTarget(t descriptor.SourceTable, s sides) descriptor.SourceTable {
	if !s.swapsTables {
		t.History.Replacement = descriptor.Replacement{}
	}
	if s.hasTarget && !s.copiesTypes {
		t.Columns = slices.DeleteFunc(slices.Clone(t.Columns), func(c descriptor.SourceColumn) bool {
			if !c.AsText {
				return false
			}
			original := t.Columns[columnIndex(t, c.CopyOf)]
			return original.Type != "TIMESTAMP" && !infer.ConvertsText(original)
		})
	}
	return t
}
