// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"cmp"
	"iter"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/sorted"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

var writeLogKey = key{ident.KindExpander, ast.WriteLogName}

// loggedTable orders the compiled writable tables, oldest first. A rename keeps the order.
//
// The write log has a route to each of them, but its definition names only the first. The others are
// implied, so a new table changes no definition whose size depends on the number of tables:
//
//	stored:   write__log -> orders__changes
//	implied:  write__log -> items__changes
//
// Referrers, Upstream and Downstream follow both kinds of routes. A definition that release 0.6 has
// stored names all of them.
type loggedTable struct {
	serial         int
	storedAs, name ident.Name
	// claimsAll and revision are part of the key because the plan of the log depends on them.
	claimsAll bool
	revision  int
}

func (t loggedTable) Compare(o loggedTable) int {
	order := cmp.Or(cmp.Compare(t.serial, o.serial), cmp.Compare(t.storedAs, o.storedAs), cmp.Compare(t.name, o.name),
		cmp.Compare(t.revision, o.revision))
	switch {
	case order != 0 || t.claimsAll == o.claimsAll:
		return order
	case t.claimsAll:
		return 1
	default:
		return -1
	}
}

// ClaimsAll reports whether an update of a writable table must claim the values of all UNIQUE constraints,
// even unchanged ones. With a retention, its row may expire meanwhile, and another may take those values.
func ClaimsAll(table *ast.CreateTable) bool { return table.Retention != nil && len(table.Uniques) > 0 }

// asLogged returns the key of a compiled writable table. ok is false for any other definition.
func asLogged(def ast.Definition) (_ loggedTable, ok bool) {
	table := ast.AsWritableTable(def)
	if table == nil || table.Compiled == nil {
		return loggedTable{}, false
	}
	return loggedTable{table.Compiled.Serial, table.StoredAs(), table.DefName(), ClaimsAll(table), table.Revision()}, true
}

// relay returns the relay through which the table gets its changes.
func (t loggedTable) relay() ident.Name { return t.name + ast.ChangesSuffix }

// LoggedTables yields the name of each compiled writable table, oldest first, with the relay through
// which the write log reaches it.
func (c Catalog) LoggedTables() iter.Seq2[ident.Name, ident.Name] {
	return func(yield func(table, relay ident.Name) bool) {
		for table, relay := range c.logged.All() {
			if !yield(table.name, relay) {
				return
			}
		}
	}
}

// IsLogged reports whether the write log reaches a table through a relay.
func (c Catalog) IsLogged(relay ident.Name) bool {
	_, ok := c.loggedThrough(relay)
	return ok
}

// loggedThrough returns the key of the table that the write log reaches through a relay.
func (c Catalog) loggedThrough(relay ident.Name) (_ loggedTable, ok bool) {
	name, ok := strings.CutSuffix(string(relay), ast.ChangesSuffix)
	if !ok {
		return loggedTable{}, false
	}
	return asLogged(c.definitions.At(key{ident.KindTable, ident.Name(name)}))
}

// CompareLogged orders two relays as LoggedTables does. IsLogged must hold for both.
func (c Catalog) CompareLogged(a, b ident.Name) int {
	first, _ := c.loggedThrough(a)
	second, _ := c.loggedThrough(b)
	return first.Compare(second)
}

// SameLoggedTables reports whether two catalogs have the same writable tables under the same names, and
// with the same revisions and results of ClaimsAll. It is fast if one was derived from the other.
func (c Catalog) SameLoggedTables(other Catalog) bool {
	for range sorted.Changed(c.logged, other.logged) {
		return false
	}
	return true
}

// loggedRelays yields the relays that the write log writes.
func (c Catalog) loggedRelays(yield func(ident.Ref) bool) {
	for _, relay := range c.logged.All() {
		if !yield(c.ref(key{ident.KindRelay, relay})) {
			return
		}
	}
}

// References is def.References with the implied routes of the write log. It may list a relay twice.
func (c Catalog) References(def ast.Definition) []ast.Reference {
	references := def.References()
	if ast.IsWriteLog(def) {
		for _, relay := range c.logged.All() {
			references = append(references, ast.Reference{Kind: ident.KindRelay, Name: relay, Flow: ast.Writes})
		}
	}
	return references
}
