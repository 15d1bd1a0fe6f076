// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// fieldOf names a field of a schema after the changes.
type fieldOf struct{ schema, field ident.Name }

// retractFieldRenames corrects originsAfterReplace, which sees only the schema, once all changes are
// known. A field is new after all if the routes that write it give it another value than they gave its
// predecessor, as when a branch key changes from one input field to another.
func (c *candidate) retractFieldRenames() {
	for { // a field that is new makes its copies downstream new too
		guesses := c.guessedFieldRenames()
		if len(guesses) == 0 {
			return
		}
		newFields := map[ident.Name][]ident.Name{} // by schema
		for f, confirmed := range c.compareWriters(guesses) {
			if !confirmed {
				newFields[f.schema] = append(newFields[f.schema], f.field)
			}
		}
		if len(newFields) == 0 {
			return
		}
		for schema, fields := range newFields {
			old, next := c.schemaVersions(schema)
			origins := storedOrigins(old, next)
			for _, field := range fields {
				delete(origins, field)
			}
			e := c.entry(c.ref(ident.KindSchema, schema))
			e.def = withFieldOrigins(old, next, origins)
			e.written, c.now = e.def, c.now.With(e.def)
		}
	}
}

// schemaVersions returns a schema before and after the changes. Either may be nil.
func (c *candidate) schemaVersions(name ident.Name) (old, next *ast.CreateSchema) {
	ref := c.ref(ident.KindSchema, name)
	old, _ = c.base.Find(ref).(*ast.CreateSchema)
	next, _ = c.now.Find(ref).(*ast.CreateSchema)
	return old, next
}

// guessedFieldRenames returns the old name of each field that counts as renamed without a RENAME FIELD.
func (c *candidate) guessedFieldRenames() map[fieldOf]ident.Name {
	guesses := map[fieldOf]ident.Name{}
	for ref := range c.touched {
		if ref.Kind != ident.KindSchema {
			continue
		}
		old, next := c.schemaVersions(ref.Name)
		if old == nil || next == nil || c.entry(ref).altered {
			continue
		}
		guessed := originsAfterReplace(old, next)
		for field, origin := range storedOrigins(old, next) {
			if field != origin && guessed[field] == origin {
				guesses[fieldOf{ref.Name, field}] = origin
			}
		}
	}
	return guesses
}

// compareWriters reports for each guess whether some route gives the field the same value under both
// names. It leaves out fields that no route writes both before and after the changes.
func (c *candidate) compareWriters(guesses map[fieldOf]ident.Name) map[fieldOf]bool {
	confirmed := map[fieldOf]bool{}
	for def := range c.now.All() {
		oldDef := c.base.Find(c.now.Ref(def))
		if oldDef == nil || !def.DefKind().Runtime() {
			continue
		}
		before := writtenSchemas(c.base, oldDef)
		for _, next := range writtenSchemas(c.now, def) {
			for _, old := range before {
				if old.relay != next.relay || old.isKey != next.isKey || old.schema != next.schema {
					continue
				}
				for f, origin := range guesses {
					if f.schema == next.schema {
						confirmed[f] = confirmed[f] || c.sameValue(old.value(origin), next.value(f.field), next.visible)
					}
				}
			}
		}
	}
	return confirmed
}

// writtenSchema is the row or the branch key that a route constructs.
type writtenSchema struct {
	relay, schema ident.Name
	isKey         bool
	set           []ast.Assignment
	// visible has the schemas whose fields the assignments can read.
	visible []ident.Name
}

// writtenSchemas lists what the routes of an operator construct.
func writtenSchemas(definitions catalog.Catalog, def ast.Definition) (list []writtenSchema) {
	schemasOf := func(kind ident.Kind, name ident.Name) (names []ident.Name) {
		if schema := definitions.SchemaOf(kind, name); schema != nil {
			names = append(names, schema.DefName())
		}
		return names
	}
	var read []ident.Name
	for _, r := range def.References() {
		if r.Kind == ident.KindCodec || r.Kind == ident.KindBranch || r.Flow == ast.Reads || r.Flow == ast.ReadsState {
			read = append(read, schemasOf(r.Kind, r.Name)...)
		}
	}
	astutil.EachStruct(def, func(part any) {
		route, ok := part.(*ast.Route)
		if !ok {
			return
		}
		relay := route.To.Name
		row := schemasOf(ident.KindRelay, relay)
		visible := slices.Concat(read, row)
		for _, schema := range row {
			list = append(list, writtenSchema{relay: relay, schema: schema, set: route.Construct.Set, visible: visible})
		}
		if route.Branch.Branch == nil || len(route.Branch.Set) == 0 {
			return
		}
		for _, schema := range schemasOf(ident.KindBranch, route.Branch.Branch.Name) {
			list = append(list, writtenSchema{relay, schema, true, route.Branch.Set, visible})
		}
	})
	return list
}

// value returns the expression of a field. One that is not assigned is copied from the field of its name.
func (w writtenSchema) value(field ident.Name) ast.Expr {
	for _, a := range slices.Backward(w.set) {
		if a.Field.Name == field {
			return a.Value
		}
	}
	return &ast.Path{Field: ast.Ident{Name: field}}
}

// sameValue reports whether two expressions differ only in fields that the visible schemas rename.
func (c *candidate) sameValue(old, next ast.Expr, visible []ident.Name) bool {
	oldShape, oldFields := withoutFields(old)
	nextShape, nextFields := withoutFields(next)
	return oldShape == nextShape && slices.EqualFunc(oldFields, nextFields, func(from, to ident.Name) bool {
		return from == to || c.renamesField(visible, from, to)
	})
}

// renamesField reports whether some of the schemas rename a field, and none has the two names for
// different fields.
func (c *candidate) renamesField(schemas []ident.Name, from, to ident.Name) (renamed bool) {
	has := func(s *ast.CreateSchema, name ident.Name) bool {
		_, ok := sameNames(s, s)[name]
		return ok
	}
	for _, schema := range schemas {
		old, next := c.schemaVersions(schema)
		if old == nil || next == nil || !has(old, from) || !has(next, to) {
			continue
		}
		if storedOrigins(old, next)[to] != from {
			return false
		}
		renamed = true
	}
	return renamed
}

// withoutFields returns the shape of an expression without the fields that it reads, and those fields in order.
func withoutFields(x ast.Expr) (outline string, fields []ident.Name) {
	x = astutil.CloneWithoutSpans(x)
	astutil.EachStruct(x, func(part any) {
		if path, ok := part.(*ast.Path); ok {
			fields = append(fields, path.Field.Name)
			*path = ast.Path{}
		}
	})
	return astutil.Shape(x), fields
}
