// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A field has a storage name as an object does, and a rename keeps it. The fingerprints of keyed state
// and the text of branch keys contain only storage names, so renaming a field rewrites no state.

// fieldOrigins maps each field of a changed schema to the name that it had before. New fields are absent.
type fieldOrigins map[ident.Name]ident.Name

// sameNames pairs the fields that have one name in both schemas.
func sameNames(old, next *ast.CreateSchema) fieldOrigins {
	existed := make(map[ident.Name]bool, len(old.Fields))
	for _, f := range old.Fields {
		existed[f.Name.Name] = true
	}
	origins := fieldOrigins{}
	for _, f := range next.Fields {
		if existed[f.Name.Name] {
			origins[f.Name.Name] = f.Name.Name
		}
	}
	return origins
}

// originsAfterAlter follows the RENAME FIELD operations of an ALTER.
func originsAfterAlter(old *ast.CreateSchema, ops []ast.AlterOp) fieldOrigins {
	origins := sameNames(old, old)
	for _, op := range ops {
		if op.Verb != ast.RenameField {
			continue
		}
		from, to := ident.Name(op.Target.Value), ident.Name(op.Value.(ast.Text).Value)
		origin, existed := origins[from]
		delete(origins, from)
		delete(origins, to) // of a dropped field
		if existed {
			origins[to] = origin
		}
	}
	return origins
}

// originsAfterReplace compares two texts of a schema. A field counts as renamed if a new name stands in
// the place of one that is gone, with the same type and nullability. See also retractFieldRenames.
func originsAfterReplace(old, next *ast.CreateSchema) fieldOrigins {
	origins := sameNames(old, next)
	index := make(map[ident.Name]int, len(old.Fields))
	for i, f := range old.Fields {
		index[f.Name.Name] = i
	}
	taken := make([]bool, len(old.Fields))
	for name := range origins {
		taken[index[name]] = true
	}
	place := 0 // the old field after the last one that was paired
	for _, f := range next.Fields {
		if i, existed := index[f.Name.Name]; existed {
			place = i + 1
			continue
		}
		if place == len(old.Fields) || taken[place] {
			continue
		}
		if gone := old.Fields[place]; gone.Optional == f.Optional && gone.Type.Equal(f.Type) {
			origins[f.Name.Name], taken[place] = gone.Name.Name, true
			place++
		}
	}
	return origins
}

// withFieldOrigins returns next with the storage names of the fields that it continues. A new field gets
// one that the old schema does not use.
func withFieldOrigins(old, next *ast.CreateSchema, origins fieldOrigins) ast.Definition {
	before := storageInfoOf(old).Fields
	taken := make(map[ident.Name]bool, len(old.Fields))
	for _, f := range old.Fields {
		taken[cmp.Or(before[f.Name.Name], f.Name.Name)] = true
	}
	info := storageInfo{Fields: map[ident.Name]ident.Name{}}
	for _, f := range next.Fields {
		origin, continues := origins[f.Name.Name]
		stored := cmp.Or(before[origin], origin)
		if !continues {
			stored = astutil.FreeName(f.Name.Name, func(name ident.Name) bool { return taken[name] })
			taken[stored] = true
		}
		if stored != f.Name.Name {
			info.Fields[f.Name.Name] = stored
		}
	}
	return withStorageInfo(next, info.encode())
}

// withFieldNames returns the definition of a CREATE. If that replaces a schema, its fields get the storage
// names of the old fields that they correspond to.
func (c *candidate) withFieldNames(def ast.Definition) ast.Definition {
	old, ok := c.base.Find(c.now.Ref(def)).(*ast.CreateSchema)
	if !ok {
		return def
	}
	next := def.(*ast.CreateSchema)
	return withFieldOrigins(old, next, originsAfterReplace(old, next))
}

// storedOrigins pairs the fields that have one storage name in both schemas.
func storedOrigins(old, next *ast.CreateSchema) fieldOrigins {
	before, after := storageInfoOf(old).Fields, storageInfoOf(next).Fields
	oldNames := make(map[ident.Name]ident.Name, len(old.Fields))
	for _, f := range old.Fields {
		oldNames[cmp.Or(before[f.Name.Name], f.Name.Name)] = f.Name.Name
	}
	origins := fieldOrigins{}
	for _, f := range next.Fields {
		if origin, ok := oldNames[cmp.Or(after[f.Name.Name], f.Name.Name)]; ok {
			origins[f.Name.Name] = origin
		}
	}
	return origins
}

// renamedFields describes the fields that have another name in next than in old, or returns "".
func renamedFields(old, next *ast.CreateSchema) string {
	origins := storedOrigins(old, next)
	var notes []string
	for _, f := range next.Fields {
		name := f.Name.Name
		if was, ok := origins[name]; ok && was != name {
			notes = append(notes, "field "+string(was)+" is renamed to "+string(name)+" and keeps its stored values")
		}
	}
	return strings.Join(notes, "; ")
}

// storedExpr returns an expression of the operator with the storage names of objects and fields.
func (n *node) storedExpr(x ast.Expr) ast.Expr {
	x = n.b.c.storedExpr(x)
	if !n.readsRenamedFields() {
		return x
	}
	x = astutil.Clone(x)
	astutil.EachStruct(x, n.useStorageName)
	return x
}

// storedWindow is storedExpr for the definition of a window. Only the arguments of its aggregates are
// meaningful afterwards.
func (n *node) storedWindow() *ast.CreateWindow {
	def := n.b.c.storedForm(n.e.def)
	if n.readsRenamedFields() {
		def = astutil.Clone(def)
		astutil.EachStruct(def, n.useStorageName)
	}
	return def.(*ast.CreateWindow)
}

func (n *node) readsRenamedFields() bool {
	schemas := []*types.Schema{n.input, n.left, n.right}
	if n.branch != nil {
		schemas = append(schemas, n.branch.Schema)
	}
	for _, d := range n.dependencies {
		schemas = append(schemas, d.Relay.Schema)
	}
	return slices.ContainsFunc(schemas, func(s *types.Schema) bool { return s != nil && s.HasRenamedFields() })
}

// useStorageName replaces the name of the field that a path reads, in place. It ignores other parts.
func (n *node) useStorageName(part any) {
	path, ok := part.(*ast.Path)
	if !ok {
		return
	}
	schema := n.schemaRead(path)
	if schema == nil {
		return
	}
	if i, found := schema.Index(path.Field.Name); found {
		path.Field.Name = schema.Field(i).StoredAs()
	}
}

// schemaRead returns the schema that has the field of a path in stored form, or nil.
func (n *node) schemaRead(path *ast.Path) *types.Schema {
	switch path.Scope {
	case ast.ScopeBare, ast.ScopeInput, ast.ScopeMessage:
		return n.input
	case ast.ScopeLeft:
		return n.left
	case ast.ScopeRight:
		return n.right
	case ast.ScopeBranch:
		if n.branch != nil {
			return n.branch.Schema
		}
	case ast.ScopeRelayState:
		for _, d := range n.dependencies {
			if d.Relay.StorageName() == path.Relay.Name {
				return d.Relay.Schema
			}
		}
	}
	return nil
}
