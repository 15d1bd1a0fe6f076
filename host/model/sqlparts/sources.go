// SPDX-License-Identifier: Apache-2.0

package sqlparts

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Endless reports whether a source of a relay may never finish.
func Endless(definitions catalog.Catalog, relay ident.Name) (endless bool) {
	start := ident.Ref{Domain: definitions.Domain, Kind: ident.KindRelay, Name: relay}
	catalog.Closure([]ident.Ref{start}, func(ref ident.Ref, add func(ident.Ref)) {
		switch def := definitions.Find(ref).(type) {
		case *ast.CreateGenerator:
			endless = true
		case *ast.CreateIngestor:
			terms := definitions.Client(def).Terms()
			endless = endless || terms == nil || terms.Source == nil || EndlessSource(terms.Source, def.Source.Options.Texts())
		}
		for next := range definitions.Upstream(ref) {
			add(next)
		}
	})
	return endless
}

// EndlessSource reports whether a source with some options may never finish.
func EndlessSource(terms *descriptor.Source, options map[string]string) bool {
	return !terms.Finite || descriptor.Value(terms.Options, options, descriptor.Follow) == "true"
}

// CanRewind reports whether an ingestor's source starts at its oldest record if it gets no position.
func CanRewind(definitions catalog.Catalog, ingestor ast.Definition) bool {
	return definitions.Client(ingestor).Traits().Replayable
}

// CanReplay reports whether a second ingestor would read all records of a table. One in the same consumer
// group would take records away from the first.
func CanReplay(definitions catalog.Catalog, ref ident.Ref) bool {
	table, ok := definitions.Find(ref).(*ast.CreateTable)
	return ok && CanRewind(definitions, table) && astutil.ConsumerGroup(&ast.CreateIngestor{Source: table.Source}) == ""
}

// TakesSnapshot reports whether an ingestor or table has SNAPSHOT.
func TakesSnapshot(def ast.Definition) bool {
	source, _ := ast.ConnectionOf(def)
	if source == nil || source.Options.Texts()[descriptor.SnapshotOption] != "true" {
		return false
	}
	table, isTable := def.(*ast.CreateTable)
	return isTable && table.Captured() || source.Form.HasSourceOption(descriptor.SnapshotOption)
}

// TableOf returns the table whose source a generated ingestor reads.
func TableOf(definitions catalog.Catalog, ingestor *ast.CreateIngestor) ident.Name {
	owner := ast.OwnerOf(ingestor)
	compiled := astutil.CompiledOf(definitions.Find(owner.In("")))
	if ast.IsPending(ingestor) && compiled.Pending != nil {
		compiled = compiled.Pending.Compiled
	}
	for _, table := range compiled.Replayed {
		recorded := definitions.FindStored(ident.KindTable, ingestor.Generated.Table)
		if recorded != nil && recorded.DefName() != table.Name { // two tables can have the same source
			continue
		}
		shared, ok := definitions.Find(ident.Ref{Kind: ident.KindIngestor, Name: table.Name}).(*ast.CreateIngestor)
		if ok && astutil.Shape(shared.Source.Connection) == astutil.Shape(ingestor.Source.Connection) {
			return table.Name
		}
	}
	return owner.Name
}

// StoredTableOf is TableOf, but returns the storage name of the table.
func StoredTableOf(definitions catalog.Catalog, ingestor *ast.CreateIngestor) ident.Name {
	name := TableOf(definitions, ingestor)
	if table := definitions.Find(ident.Ref{Kind: ident.KindTable, Name: name}); table != nil {
		return table.Head().StoredAs()
	}
	return name
}
