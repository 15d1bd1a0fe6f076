// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Aggregates that are added to a view without its history get an aggregator and a replay of their own.
// Both keep running if those aggregates are removed again. Their losses therefore have marks of their
// own, and count for the view only while its query uses that aggregator.

func isAdded(r ast.Retained) bool { return r.AddedCalls != nil }

// AddedAggregators returns the records of the added aggregators that the query of a view uses.
func AddedAggregators(definitions catalog.Catalog, view ident.Ref) (used []ast.Retained) {
	compiled := astutil.CompiledOf(definitions.Find(view))
	if len(compiled.Partial) == 0 {
		return nil
	}
	above := definitions.AllUpstream(ident.Ref{Domain: view.Domain, Kind: ident.KindRelay, Name: view.Name})

	// In a view of windows, even a removed aggregate is upstream. An aggregate with a new spelling may be in
	// any aggregator.
	respelled := slices.ContainsFunc(compiled.Partial, func(call string) bool {
		return !slices.ContainsFunc(compiled.Retained, func(r ast.Retained) bool {
			return isAdded(r) && slices.Contains(r.Partial, call) && slices.Contains(above, r.Operator.In(view.Domain))
		})
	})
	inQuery := func(call string) bool { return slices.Contains(compiled.Partial, call) }
	for _, r := range compiled.Retained {
		mayBeUsed := compiled.Updating || respelled || slices.ContainsFunc(r.Partial, inQuery)
		if isAdded(r) && mayBeUsed && slices.Contains(above, r.Operator.In(view.Domain)) {
			used = append(used, r)
		}
	}
	return used
}

// addedAggregatorOf returns the added aggregator that a part of a view feeds, or that it is.
func addedAggregatorOf(definitions catalog.Catalog, part ident.Ref) (_ ident.Ref, ok bool) {
	compiled := astutil.CompiledOf(definitions.Find(definitions.Declared(part)))
	if compiled.Pending != nil && ast.IsPending(definitions.Find(part)) {
		compiled = compiled.Pending.Compiled
	}
	for _, r := range compiled.Retained {
		aggregator := r.Operator.In(part.Domain)
		if isAdded(r) && slices.Contains(definitions.AllUpstream(aggregator), part) {
			return aggregator, true
		}
	}
	return ident.Ref{}, false
}

// MarkedPart returns the part whose mark gets the losses of another, if that serves added aggregates. It is
// their aggregator, except that an ingestor has its own mark.
func MarkedPart(definitions catalog.Catalog, part ident.Ref) (_ ident.Ref, ok bool) {
	aggregator, ok := addedAggregatorOf(definitions, part)
	if part.Kind == ident.KindIngestor {
		return part, ok
	}
	return aggregator, ok
}

// FeedsRemovedAggregates reports whether a part of a view serves only added aggregates that its query
// no longer has.
func FeedsRemovedAggregates(definitions catalog.Catalog, part ident.Ref) bool {
	aggregator, ok := addedAggregatorOf(definitions, part)
	isUsed := func(r ast.Retained) bool { return r.Operator == astutil.ObjectOf(aggregator) }
	return ok && !slices.ContainsFunc(AddedAggregators(definitions, definitions.Declared(part)), isUsed)
}

// ReplayedTables returns the tables that a view reads with ingestors of its own, apart from those of its
// added aggregators.
func ReplayedTables(definitions catalog.Catalog, view ident.Ref) (tables []ast.Object) {
	compiled := astutil.CompiledOf(definitions.Find(view))
	if !slices.ContainsFunc(compiled.Retained, isAdded) {
		return compiled.Replayed
	}
	for part := range definitions.Parts(view) {
		ingestor, ok := definitions.Find(part).(*ast.CreateIngestor)
		if !ok || ast.IsPending(ingestor) {
			continue
		}
		if _, added := addedAggregatorOf(definitions, part); !added {
			tables = append(tables, ast.Object{Kind: ident.KindTable, Name: sqlparts.TableOf(definitions, ingestor)})
		}
	}
	return tables
}
