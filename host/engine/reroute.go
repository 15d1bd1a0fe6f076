// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// sendsStoredRows reports whether an operator can gain readers that start from its state.
func sendsStoredRows(plan *model.Node) bool {
	kind := plan.Ref.Kind
	return kind == ident.KindResultTable || kind == ident.KindAggregator && ast.IsGenerated(plan.Definition)
}

// reroutesLive reports whether an operator changes its routes while it runs. A restart would load its whole state.
func reroutesLive(plan *model.Node) bool {
	return sendsStoredRows(plan) && ast.OwnerOf(plan.Definition).Kind == ident.KindView || ast.IsWriteLog(plan.Definition)
}

// compareRoutes is compareWiring for such an operator. It is drained unless it only gains routes.
func compareRoutes(old, next *model.Node) action {
	before, after := *old, *next
	before.Routes, after.Routes = nil, nil
	common, _ := model.CommonRoutes(old.Routes, next.Routes)
	switch shorter := min(len(old.Routes), len(next.Routes)); {
	case !before.SameWiring(&after):
		return recreate
	case slices.EqualFunc(old.Routes[common:], next.Routes[common:shorter], model.Route.SameRelays):
		return reconfigure
	}
	return reconfigureDrained
}

// onlyGainsReaders reports whether a result table or write log changes without losing a route. Its present
// readers need not drain then; see pause.gateStoredRows.
func (d *diff) onlyGainsReaders(plan *model.Node) bool {
	return (sendsStoredRows(plan) || keyOf(plan.Ref) == writeLogKey) && d.actions[plan.Ref] == reconfigure
}
