// SPDX-License-Identifier: Apache-2.0

// Package catalog holds the definitions of a domain with the indexes by which a change finds what it
// concerns. It validates nothing: a definition may name what does not exist.
package catalog

import (
	"cmp"
	"iter"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/sorted"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Catalog is immutable, and a change costs the logarithm of its size. Questions ignore the domain of a reference. With only Domain set it is empty.
type Catalog struct {
	Domain ident.Domain

	definitions sorted.Map[key, ast.Definition]
	renamed     sorted.Map[key, ident.Name] // by storage name, for the definitions whose name differs from it
	uses        sorted.Map[use, struct{}]
	writers     sorted.Map[writer, struct{}]
	traits      sorted.Map[traitEntry, struct{}]
	logged      sorted.Map[loggedTable, ident.Name] // the relay of each
}

type key struct {
	kind ident.Kind
	name ident.Name
}

func keyOf(ref ident.Ref) key { return key{ref.Kind, ref.Name} }

func (k key) Compare(o key) int {
	if k.kind != o.kind {
		return cmp.Compare(k.kind, o.kind)
	}
	return strings.Compare(string(k.name), string(o.name))
}

// role is what a definition does with an object that it names.
type role uint8

const (
	needs role = iota
	reads
	writes
	belongs // to a table or view
	indexes // a table or view, whose key has no kind
)

type use struct {
	of   key
	role role
	by   key
}

func (u use) Compare(o use) int {
	if order := u.of.Compare(o.of); order != 0 {
		return order
	}
	return cmp.Or(cmp.Compare(u.role, o.role), u.by.Compare(o.by))
}

// New makes the catalog of definitions in any order.
func New(domain ident.Domain, definitions []ast.Definition) Catalog {
	c := Catalog{Domain: domain}
	for _, def := range definitions {
		c = c.With(def)
	}
	return c
}

// Ref names a definition in this domain.
func (c Catalog) Ref(def ast.Definition) ident.Ref { return c.ref(key{def.DefKind(), def.DefName()}) }

func (c Catalog) ref(k key) ident.Ref { return ident.Ref{Domain: c.Domain, Kind: k.kind, Name: k.name} }

// Find returns a definition; nil if there is none.
func (c Catalog) Find(ref ident.Ref) ast.Definition { return c.definitions.At(keyOf(ref)) }

// FindStored returns the definition of a kind that has a storage name, or nil.
func (c Catalog) FindStored(kind ident.Kind, storageName ident.Name) ast.Definition {
	name := cmp.Or(c.renamed.At(key{kind, storageName}), storageName)
	def := c.definitions.At(key{kind, name})
	if def == nil || def.Head().StoredAs() != storageName {
		return nil
	}
	return def
}

// StoredWithPrefix yields the definitions of a kind whose storage name has a prefix and differs from
// their name.
func (c Catalog) StoredWithPrefix(kind ident.Kind, prefix ident.Name) iter.Seq[ast.Definition] {
	return func(yield func(ast.Definition) bool) {
		for stored, name := range c.renamed.From(key{kind, prefix}) {
			matches := stored.kind == kind && strings.HasPrefix(string(stored.name), string(prefix))
			if !matches || !yield(c.definitions.At(key{kind, name})) {
				return
			}
		}
	}
}

// HasRenamed reports whether the name of any definition differs from its storage name.
func (c Catalog) HasRenamed() bool { return c.renamed.Len() > 0 }

// All yields the definitions by kind and name.
func (c Catalog) All() iter.Seq[ast.Definition] {
	return func(yield func(ast.Definition) bool) {
		for _, def := range c.definitions.All() {
			if !yield(def) {
				return
			}
		}
	}
}

// OfKind yields the definitions of a kind by name.
func (c Catalog) OfKind(kind ident.Kind) iter.Seq[ast.Definition] {
	return func(yield func(ast.Definition) bool) {
		for k, def := range c.definitions.From(key{kind: kind}) {
			if k.kind != kind || !yield(def) {
				return
			}
		}
	}
}

// Named finds the first object of any kind that has a name.
func (c Catalog) Named(name ident.Name) (ident.Ref, bool) {
	for from, more := (key{}), true; more; {
		more = false
		for first := range c.definitions.From(from) {
			if k := (key{first.kind, name}); c.definitions.Has(k) {
				return c.ref(k), true
			}
			from, more = key{kind: first.kind + 1}, true
			break
		}
	}
	return ident.Ref{}, false
}

// Referrers yields the definitions that name an object; twice one that uses it in two ways.
func (c Catalog) Referrers(ref ident.Ref) iter.Seq[ident.Ref] {
	return c.users(keyOf(ref), needs, writes)
}

func (c Catalog) users(of key, first, last role) iter.Seq[ident.Ref] {
	return func(yield func(ident.Ref) bool) {
		for u := range c.uses.From(use{of: of, role: first}) {
			if u.of != of || u.role > last {
				return
			}
			if u.by == writeLogKey && !c.definitions.Has(writeLogKey) { // a change adds it after its tables
				continue
			}
			if !yield(c.ref(u.by)) {
				return
			}
		}
	}
}

// With adds or replaces a definition.
func (c Catalog) With(def ast.Definition) Catalog {
	ref := c.Ref(def)
	c = c.Without(ref)
	c.definitions = c.definitions.With(keyOf(ref), def)
	if stored := def.Head().StorageName; stored != "" {
		c.renamed = c.renamed.With(key{ref.Kind, stored}, ref.Name)
	}
	for _, u := range usesBy(def) {
		c.uses = c.uses.With(u, struct{}{})
	}
	for _, w := range c.writersThrough(def) {
		c.writers = c.writers.With(w, struct{}{})
	}
	for _, e := range traitsOf(def) {
		c.traits = c.traits.With(e, struct{}{})
	}
	if table, ok := asLogged(def); ok {
		c.logged = c.logged.With(table, table.relay())
	}
	return c
}

// Without removes a definition if it is there.
func (c Catalog) Without(ref ident.Ref) Catalog {
	def := c.Find(ref)
	if def == nil {
		return c
	}
	for _, w := range c.writersThrough(def) {
		c.writers = c.writers.Without(w)
	}
	for _, e := range traitsOf(def) {
		c.traits = c.traits.Without(e)
	}
	if table, ok := asLogged(def); ok {
		c.logged = c.logged.Without(table)
	}
	for _, u := range usesBy(def) {
		c.uses = c.uses.Without(u)
	}
	// If the new name of a renamed definition was added first, the entry is no longer that of ref.
	if stored := (key{ref.Kind, def.Head().StorageName}); c.renamed.At(stored) == ref.Name {
		c.renamed = c.renamed.Without(stored)
	}
	c.definitions = c.definitions.Without(keyOf(ref))
	return c
}

// usesBy returns the entries of Catalog.uses that last as long as a definition.
func usesBy(def ast.Definition) (list []use) {
	by := key{def.DefKind(), def.DefName()}
	if g := def.Head().Generated; g != nil {
		list = append(list, use{key{g.Owner.Kind, g.Owner.Name}, belongs, by})
	}
	if index, ok := def.(*ast.CreateIndex); ok {
		list = append(list, use{key{name: index.Relation.Name}, indexes, by})
	}
	if table, ok := asLogged(def); ok {
		list = append(list, use{key{ident.KindRelay, table.relay()}, writes, writeLogKey})
	}
	in, out := RelaysOf(def)
	if ast.IsWriteLog(def) { // its tables have those entries
		out = nil
	}
	flows := make(map[key]bool)
	for how, names := range [...][]ident.Name{reads: in, writes: out} {
		for _, name := range names {
			relay := key{ident.KindRelay, name}
			list, flows[relay] = append(list, use{relay, role(how), by}), true
		}
	}
	for _, r := range def.References() {
		if of := (key{r.Kind, r.Name}); !flows[of] {
			list = append(list, use{of, needs, by})
		}
	}
	return list
}
