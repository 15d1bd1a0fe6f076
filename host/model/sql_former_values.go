// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A table without an ast.Layout comes from a release in which some functions and casts gave other results.
// Its stored rows and the state of its views hold those results, also as keys and event times. So when such a
// table is compiled again, as for a wider glob or a further column, its columns keep their stored expressions.

// keepFormerValues copies the stored expressions of a table without a layout into its ingestor, if that is
// among the newly generated definitions. The table's columns must have kept their types and their SQL.
func (c *candidate) keepFormerValues(table *ast.CreateTable, generated []ast.Definition) {
	old, _ := c.base.Find(c.now.Ref(table)).(*ast.CreateTable)
	if old == nil || !c.decodesAlike(old, table) {
		return
	}
	relay := table.DefName()
	if len(table.Key) > 0 {
		relay += ast.ChangesSuffix
	}
	stored, storedSet := ingestorInto(relay, slices.Collect(c.base.OfKind(ident.KindIngestor)))
	next, nextSet := ingestorInto(relay, generated)
	if stored == nil || next == nil {
		return
	}

	// Each route starts with an assignment for each column. The plain ones tell what the decoded fields are
	// called now, which changes when tables join or leave a replication slot.
	values := map[string]ast.Expr{}
	for i, column := range old.Columns {
		values[column.Name.Text] = storedSet[i].Value
	}
	renamed := map[ident.Name]ident.Name{}
	for i, column := range table.Columns {
		if value := values[column.Name.Text]; value != nil && column.Computed == nil {
			renamed[firstInput(value)] = firstInput(nextSet[i].Value)
		}
	}

	for i, column := range table.Columns {
		value, target := values[column.Name.Text], &nextSet[i].Value
		if value == nil {
			continue
		}
		if len(table.Key) > 0 && column.Computed != nil {
			value, target = *unguarded(old, &value), unguarded(table, target)
		}
		*target = withRenamedInputs(value, renamed)
	}
	if table.Watermark != nil && stored.Timestamp.Expr != nil {
		next.Timestamp.Expr = withRenamedInputs(stored.Timestamp.Expr, renamed)
	}
}

// decodesAlike reports whether the expressions of old are valid over the records that next decodes. A key
// and a watermark decide which of their fields are optional.
func (c *candidate) decodesAlike(old, next *ast.CreateTable) bool {
	if len(old.Key) != len(next.Key) || (old.Watermark == nil) != (next.Watermark == nil) ||
		old.Decode.Format != next.Decode.Format || old.Source.Form != next.Source.Form {
		return false
	}
	fields := c.codecFields(c.now, next)
	for _, field := range c.codecFields(c.base, old) {
		if !slices.Contains(fields, field) {
			return false
		}
	}
	return true
}

// codecFields returns the shapes of the fields that a table's named codec produces, if it has one.
func (c *candidate) codecFields(definitions catalog.Catalog, table *ast.CreateTable) (shapes []string) {
	codec, ok := definitions.Find(c.ref(ident.KindCodec, table.Decode.Codec.Name)).(*ast.CreateCodec)
	if !ok {
		return nil
	}
	for _, ref := range codec.References() {
		schema, ok := definitions.Find(c.ref(ref.Kind, ref.Name)).(*ast.CreateSchema)
		if !ok {
			continue
		}
		for _, field := range schema.Fields {
			shapes = append(shapes, astutil.Shape(field))
		}
	}
	return shapes
}

// ingestorInto returns the ingestor that writes a relay and the assignments of that route, or nil.
func ingestorInto(relay ident.Name, definitions []ast.Definition) (*ast.CreateIngestor, []ast.Assignment) {
	for _, def := range definitions {
		ingestor, ok := def.(*ast.CreateIngestor)
		if !ok {
			continue
		}
		for _, route := range ingestor.Routes {
			if route.To.Name == relay {
				return ingestor, route.Construct.Set
			}
		}
	}
	return nil, nil
}

// unguarded returns the value of a computed column in a table with a key, without the CASE that skips
// deletes and the changes of other tables.
func unguarded(table *ast.CreateTable, value *ast.Expr) *ast.Expr {
	guard, ok := (*value).(*ast.Case)
	if ok && (table.Captured() || sqlapi.DecodesChanges(table)) {
		return &guard.Whens[0].Then
	}
	return value
}

// firstInput returns the first decoded field that x reads.
func firstInput(x ast.Expr) (name ident.Name) {
	ast.Walk(x, func(part ast.Expr) bool {
		if path, ok := part.(*ast.Path); ok && name == "" {
			name = path.Field.Name
		}
		return true
	})
	return name
}

// withRenamedInputs returns a copy of a stored expression that reads some decoded fields by new names.
func withRenamedInputs(x ast.Expr, renamed map[ident.Name]ident.Name) ast.Expr {
	copied, _ := parse.Expr(print.Expr(x)) // it is stored as this text
	ast.Walk(copied, func(part ast.Expr) bool {
		if path, ok := part.(*ast.Path); ok && path.Scope == ast.ScopeInput {
			path.Field.Name = cmp.Or(renamed[path.Field.Name], path.Field.Name)
		}
		return true
	})
	return copied
}
