// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Closure lists the given objects and all that next leads to from them, each once.
func Closure(from []ident.Ref, next func(ref ident.Ref, add func(ident.Ref))) (all []ident.Ref) {
	seen := make(map[ident.Ref]bool, len(from))
	add := func(ref ident.Ref) {
		if !seen[ref] {
			seen[ref] = true
			all = append(all, ref)
		}
	}
	for _, ref := range from {
		add(ref)
	}
	for i := 0; i < len(all); i++ {
		next(all[i], add)
	}
	return all
}

// CompareRefs orders references by kind and name.
func CompareRefs(a, b ident.Ref) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
}

// Dependencies lists what a definition names, each once, sorted.
func (c Catalog) Dependencies(def ast.Definition) []ident.Ref {
	var refs []ident.Ref
	for _, r := range def.References() {
		refs = append(refs, c.ref(key{r.Kind, r.Name}))
	}
	slices.SortFunc(refs, CompareRefs)
	return slices.Compact(refs)
}

// HasDependencies reports whether all objects exist that a definition names.
func (c Catalog) HasDependencies(def ast.Definition) bool {
	return !slices.ContainsFunc(c.Dependencies(def), func(ref ident.Ref) bool { return c.Find(ref) == nil })
}

// SchemaOf returns the schema of a relay, branch or codec, or nil if either does not exist.
func (c Catalog) SchemaOf(kind ident.Kind, name ident.Name) (schema *ast.CreateSchema) {
	def := c.definitions.At(key{kind, name})
	if def == nil {
		return nil
	}
	for _, ref := range def.References() {
		if ref.Kind == ident.KindSchema {
			schema, _ = c.definitions.At(key{ref.Kind, ref.Name}).(*ast.CreateSchema)
		}
	}
	return schema
}

// RelayFields returns the declared fields of a relay, or nil if it or its schema does not exist.
func (c Catalog) RelayFields(relay ident.Name) []ast.FieldDecl {
	if schema := c.SchemaOf(ident.KindRelay, relay); schema != nil {
		return schema.Fields
	}
	return nil
}
