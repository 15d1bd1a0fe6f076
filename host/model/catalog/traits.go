// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"cmp"
	"iter"
	"math"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// trait is a property by which the catalog finds definitions without visiting the others of their kind.
type trait uint8

const (
	partitioned trait = iota
	exactlyOnce
	materialized
	followsWatermark
	hasSource
	tableSerial
	feedSerial
	derivedName
)

// traitEntry records that a definition has a trait. The entries of a trait are ordered by descending
// serial, then by name, and then by definition. Most traits use neither serial nor name.
type traitEntry struct {
	trait  trait
	serial int
	name   string
	of     key
}

func (e traitEntry) Compare(o traitEntry) int {
	if e.trait != o.trait {
		return cmp.Compare(e.trait, o.trait)
	}
	return cmp.Or(cmp.Compare(o.serial, e.serial), cmp.Compare(e.name, o.name), e.of.Compare(o.of))
}

// traitsOf returns the entries of Catalog.traits that last as long as a definition.
func traitsOf(def ast.Definition) (entries []traitEntry) {
	of := key{def.DefKind(), def.DefName()}
	addIf := func(has bool, t trait) {
		if has {
			entries = append(entries, traitEntry{trait: t, of: of})
		}
	}
	addIf(IsPartitioned(def), partitioned)
	addIf(ast.IsExactlyOnce(def), exactlyOnce)
	addIf(astutil.UsesWatermark(def), followsWatermark)
	if g := def.Head().Generated; g != nil && g.Feed != nil && g.Feed.LastSerial > 0 {
		entries = append(entries, traitEntry{trait: feedSerial, serial: g.Feed.LastSerial, of: of})
	}

	switch def := def.(type) {
	case *ast.CreateRelay:
		addIf(def.Materialized, materialized)
	case *ast.CreateTable:
		addIf(!def.Writable, hasSource)
		if def.Compiled != nil && def.Compiled.LastSerial > 0 {
			entries = append(entries, traitEntry{trait: tableSerial, serial: def.Compiled.LastSerial, of: of})
		}
		for _, name := range def.DerivedNames() {
			entries = append(entries, traitEntry{trait: derivedName, name: name, of: of})
		}
	}
	return entries
}

// having yields the definitions that have a trait without a serial, by kind and name.
func (c Catalog) having(t trait, name string) iter.Seq[ident.Ref] {
	return func(yield func(ident.Ref) bool) {
		for e := range c.traits.From(traitEntry{trait: t, name: name}) {
			if e.trait != t || e.name != name || !yield(c.ref(e.of)) {
				return
			}
		}
	}
}

// highestSerial returns the highest serial among the entries of a trait, or 0 if it has none.
func (c Catalog) highestSerial(t trait) int {
	for e := range c.traits.From(traitEntry{trait: t, serial: math.MaxInt}) {
		if e.trait == t {
			return e.serial
		}
		break
	}
	return 0
}

// HasPartitioned reports whether any emitter has PARTITION BY.
func (c Catalog) HasPartitioned() bool {
	for range c.having(partitioned, "") {
		return true
	}
	return false
}

// ExactlyOnceEmitters yields the emitters with MODE EXACTLY ONCE, ordered by name.
func (c Catalog) ExactlyOnceEmitters() iter.Seq[ident.Ref] { return c.having(exactlyOnce, "") }

// MaterializedRelays yields the relays WITH MATERIALIZED STATE, ordered by name.
func (c Catalog) MaterializedRelays() iter.Seq[ident.Ref] { return c.having(materialized, "") }

// WatermarkUsers yields the operators for which astutil.UsesWatermark holds, by kind and name.
func (c Catalog) WatermarkUsers() iter.Seq[ident.Ref] { return c.having(followsWatermark, "") }

// TablesWithSource yields the tables that are not writable, ordered by name.
func (c Catalog) TablesWithSource() iter.Seq[ident.Ref] { return c.having(hasSource, "") }

// TablesDeriving yields the tables of all namespaces that have a name among their
// ast.CreateTable.DerivedNames, such as "orders_pkey".
func (c Catalog) TablesDeriving(name string) iter.Seq[ident.Ref] { return c.having(derivedName, name) }

// LastTableSerial returns the highest ast.Compiled.LastSerial of any table, or 0.
func (c Catalog) LastTableSerial() int { return c.highestSerial(tableSerial) }

// LastFeedSerial returns the highest ast.Feed.LastSerial of any operator, or 0.
func (c Catalog) LastFeedSerial() int { return c.highestSerial(feedSerial) }
