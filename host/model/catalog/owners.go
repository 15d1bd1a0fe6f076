// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"iter"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Parts yields the definitions that a table or view owns, by kind and name.
func (c Catalog) Parts(owner ident.Ref) iter.Seq[ident.Ref] {
	return c.users(keyOf(owner), belongs, belongs)
}

// Declared returns the table or view that owns an object, or else the object itself.
func (c Catalog) Declared(ref ident.Ref) ident.Ref {
	if def := c.Find(ref); ast.IsGenerated(def) {
		return ast.OwnerOf(def).In(ref.Domain)
	}
	return ref
}

// HasSQL reports whether there is any table or view.
func (c Catalog) HasSQL() bool {
	for first := range c.definitions.From(key{kind: ident.KindTable}) {
		return ast.IsSQL(first.kind)
	}
	return false
}

// HasReader reports whether an operator reads a relay.
func (c Catalog) HasReader(relay ident.Name) bool {
	for range c.users(key{ident.KindRelay, relay}, reads, reads) {
		return true
	}
	return false
}

// Idle reports whether def is the ingestor of a table without a key or a reader. It does not run.
func (c Catalog) Idle(def ast.Definition) bool {
	owner := ast.OwnerOf(def)
	return owner.Kind == ident.KindTable && def.DefKind() == ident.KindIngestor && !c.NeedsRows(owner.Name) &&
		ast.AsKeyedTable(c.Find(owner.In(c.Domain))) == nil
}

// NeedsRows reports whether anything depends on the ingestor of a table: a reader of its rows or of its dead
// letters, or a view that replays it and so gets replayed letters.
func (c Catalog) NeedsRows(table ident.Name) bool {
	if c.HasReader(table) {
		return true
	}
	name := ast.ErrorPolicyOf(c.Find(c.ref(key{ident.KindTable, table}))).To.Name
	letters := c.ref(key{ident.KindView, name})
	for part := range c.Parts(letters) {
		if store := ast.LetterStoreOf(c.Find(part)); store != nil && len(store.Senders) > 1 {
			return true
		}
		for reader := range c.users(keyOf(part), reads, reads) {
			if c.Declared(reader) != letters {
				return true
			}
		}
	}
	return false
}

// PartDefinitions returns the definitions of Parts in a new slice.
func (c Catalog) PartDefinitions(owner ident.Ref) (parts []ast.Definition) {
	for ref := range c.Parts(owner) {
		parts = append(parts, c.Find(ref))
	}
	return parts
}
