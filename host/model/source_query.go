// SPDX-License-Identifier: Apache-2.0

package model

import (
	"maps"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// BoundedIngestor returns a plan that reads what the source of an append-only table holds now, and
// then finishes. It belongs to no consumer group. The result is nil for any other name, and if the
// source cannot be read again.
func (g *Graph) BoundedIngestor(name ident.Name) *Ingestor {
	table, ok := g.catalog.Relation(name).(*ast.CreateTable)
	node := g.NodeOrIdle(ident.KindIngestor, name)
	if !ok || len(table.Key) > 0 || node == nil {
		return nil
	}
	shared := node.whole.(*Ingestor)
	plan := *shared
	source := &plan.Source
	if !source.Traits.Replayable || source.Terms == nil {
		return nil
	}
	source.Endless, source.Instances = false, 1
	source.Options = map[string]string{}
	maps.Copy(source.Options, shared.Source.Options)
	for _, option := range []string{descriptor.Follow, descriptor.Group, descriptor.Instances} {
		delete(source.Options, option)
	}
	switch {
	case source.Terms.Finite:
	case source.Traits.Bounded:
		source.Options[descriptor.BoundedOption] = "true"
	default:
		return nil
	}
	return &plan
}

// ReadableFromSources reports whether a query can compute the rows of a relation that stores none.
// That holds for a table with a BoundedIngestor, for a stateless view of only such tables, for a view of
// constants, and for a view that is computed when it is read.
func (g *Graph) ReadableFromSources(name ident.Name) bool {
	view, ok := g.catalog.Relation(name).(*ast.CreateView)
	if !ok {
		return g.BoundedIngestor(name) != nil
	}
	if view.Compiled != nil && (view.Compiled.Computed || view.Compiled.HasOnlyConstants()) {
		return true
	}
	if view.Compiled == nil || !g.isStateless(g.catalog.Ref(view)) {
		return false
	}
	hasTable := false
	for _, used := range view.Compiled.Uses { // this includes the inputs of the views among them
		switch used.Kind {
		case ident.KindView:
			if !g.isStateless(used.In(g.Domain)) {
				return false
			}
		case ident.KindTable, ident.KindRelay:
			if g.BoundedIngestor(used.Name) == nil {
				return false
			}
			hasTable = true
		}
	}
	return hasTable
}

// isStateless reports whether each row of a view depends on only one row of its input.
func (g *Graph) isStateless(view ident.Ref) bool {
	for part := range g.catalog.Parts(view) {
		// Expanders and pacers store rows only until they have sent them.
		if ast.StateOf(part.Kind) != ast.Stateless && part.Kind != ident.KindExpander && part.Kind != ident.KindPacer {
			return false
		}
	}
	return true
}
