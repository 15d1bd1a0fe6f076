// SPDX-License-Identifier: Apache-2.0

package infer

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A TypeChoice decides between the two types that a source can report for a column. For example, a
// connector describes an int4 with the Type BIGINT and the PostgresType integer.
type TypeChoice uint8

const (
	// CommonTypes chooses Type, and forgets PostgresType. It is for DuckDB's dialect.
	CommonTypes TypeChoice = iota
	// CommonTypesWithWarning chooses Type. It keeps PostgresType where that would give other results, so
	// that queries can warn. It is for PostgreSQL's dialect without INCLUDING TYPES.
	CommonTypesWithWarning
	// SourceTypes chooses PostgresType, for INCLUDING TYPES.
	SourceTypes
	// SourceTypesForTarget is SourceTypes for a mirror into another system. A timestamp key that the connector
	// describes as text, because it has a value such as the year 9999, stays text so that the target gets it.
	SourceTypesForTarget
)

// ChoiceFor returns the choice for a table or mirror in a dialect.
func ChoiceFor(dialect ast.Dialect, includingTypes bool) TypeChoice {
	switch {
	case dialect != ast.Postgres:
		return CommonTypes
	case includingTypes:
		return SourceTypes
	}
	return CommonTypesWithWarning
}

// Apply returns a copy of what a connector has reported, in which the choice is recorded.
func (choice TypeChoice) Apply(source descriptor.SourceTable) descriptor.SourceTable {
	source.Columns = slices.Clone(source.Columns)
	for i := range source.Columns {
		c := &source.Columns[i]
		typed, usable := usableType(*c, slices.Contains(source.Key, c.Name))
		if !usable && choice == SourceTypes && typed.Type.Scalar.Timestamp() {
			// The connector describes a key as text once it has a distant value, but this column holds that.
			c.Type, usable = "TIMESTAMP", true
		}
		c.HasPostgresType = usable && choice >= SourceTypes
		switch {
		case c.HasPostgresType && typed.Type.Leaf().Integer(): // sinks get the narrow values too
			c.Type = TypeName(typed.Type)
		case c.HasPostgresType:
		case !usable, choice == CommonTypes, behavior(typed) == "":
			c.PostgresType = ""
		}
	}
	return source
}

// usableType parses the PostgresType of a column, and reports whether a table can have it.
func usableType(c descriptor.SourceColumn, inKey bool) (_ ast.TableColumn, usable bool) {
	typed, errs := parse.ColumnType(c.PostgresType)
	switch {
	case len(errs) > 0:
		return typed, false
	case typed.JSON:
		return typed, !inKey // equal documents can have different texts
	case convertsText(c, typed):
		// A value may not fit. A key cannot become null, and a mirror keeps the text only of a scalar.
		return typed, !inKey && typed.Type.IsScalar()
	}
	return typed, true
}

// convertsText reports whether typed is a number or time, although the source describes c as text.
func convertsText(c descriptor.SourceColumn, typed ast.TableColumn) bool {
	return strings.HasPrefix(c.Type, "VARCHAR") && typed.Type.Leaf() != types.String
}

// ConvertsText reports whether a table stores a number or time for a column whose Type is text.
func ConvertsText(c descriptor.SourceColumn) bool {
	typed, _ := parse.ColumnType(c.PostgresType)
	return c.HasPostgresType && convertsText(c, typed)
}

// SameBehavior reports whether the views of a table stay valid if one column replaces another of the same Type.
func SameBehavior(a, b descriptor.SourceColumn) bool {
	chosen := func(c descriptor.SourceColumn) string {
		if !c.HasPostgresType {
			return ""
		}
		typed, _ := parse.ColumnType(c.PostgresType)
		return behavior(typed)
	}
	return chosen(a) == chosen(b)
}

// behavior returns a text that is equal for two types if queries treat them alike. It is empty for varchar
// and timestamptz, which behave like the common types. Their limits matter only for writes.
func behavior(typed ast.TableColumn) string {
	switch {
	case typed.Zoned, typed.TextLength() != 0 && typed.Spelling.Name == "":
		return ""
	case typed.Type.Has(types.Datetime, types.Time):
		return typed.Type.String()
	}
	return typed.TypeText
}

// sourceTypedColumn returns the declaration of a column with HasPostgresType.
func sourceTypedColumn(c descriptor.SourceColumn, at ast.Node) ast.TableColumn {
	column, _ := parse.ColumnType(c.PostgresType) // Apply has parsed it
	column.Node, column.Name = at, ast.SQLName{Text: c.Name, Span: at.Span}
	column.SourceTyped = true
	return column
}

// TypeWarning returns the warning about some tables that lack INCLUDING TYPES, or "" if they need none. It
// continues a sentence that names their object.
func TypeWarning(tables ...*ast.CreateTable) string {
	for _, table := range tables {
		for i := range table.Columns {
			if source := table.OtherSourceType(i); source != "" {
				return " gives columns other types than their source, such as the " + source + " `" +
					table.Columns[i].Name.Text + "`, so queries can have other results; add INCLUDING TYPES"
			}
		}
	}
	return ""
}
