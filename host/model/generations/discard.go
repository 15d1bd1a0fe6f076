// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// DiscardedReason and DiscardedHint explain ast.ViewChanges.Discarded to users.
const (
	DiscardedReason = "it was lagging when the disk became nearly full, so its state was discarded"
	DiscardedHint   = "correct its query, or add space and run REFRESH MATERIALIZED VIEW"
)

// IsDiscarded reports whether def, which may be nil, is a view with ast.ViewChanges.Discarded.
func IsDiscarded(def ast.Definition) bool { return astutil.CompiledOf(def).Discarded }

// MayDiscard reports whether stored rows can reproduce the state of a view. That excludes a view with readers,
// because only its state records which rows they have.
func MayDiscard(definitions catalog.Catalog, view ident.Ref) bool {
	compiled := astutil.CompiledOf(definitions.Find(view))
	if !compiled.Updating || compiled.Discarded || compiled.Pending != nil || len(compiled.Retained) > 0 {
		return false
	}
	for range definitions.Referrers(view) {
		return false
	}

	// Rows may enter the view only from result tables, and must not leave it.
	for _, part := range definitions.PartDefinitions(view) {
		ref := definitions.Ref(part)
		_, isGuest := part.(*ast.CreateWASM)
		joiner, isJoin := part.(*ast.CreateJoiner)
		dependsOnTiming := isGuest || ref.Kind == ident.KindInvoker || isJoin && joiner.Current
		if dependsOnTiming || ref.Kind == ident.KindIngestor || ast.IsRetired(part) {
			return false
		}
		for input := range definitions.Upstream(ref) {
			if definitions.Declared(input) != view && !isWeightedFeed(definitions, input) {
				return false
			}
		}
		for reader := range definitions.Downstream(ref) {
			if ref.Kind == ident.KindRelay && definitions.Declared(reader) != view {
				return false
			}
		}
	}
	return true
}

// isWeightedFeed reports whether a relay carries the stored rows of a table with a key or of an updating view.
func isWeightedFeed(definitions catalog.Catalog, relay ident.Ref) bool {
	for _, f := range definitions.RelayFields(relay.Name) {
		if f.Name.Name == ast.WeightField {
			return ast.IsGenerated(definitions.Find(relay))
		}
	}
	return false
}
