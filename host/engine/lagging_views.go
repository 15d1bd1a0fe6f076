// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// mayLag reports whether the operator may fall behind, so that the writers of its epoch group need not wait for it.
func (i *instance) mayLag() bool {
	return i.delaysCommits.Load() && !i.x.engine.config.Transient
}

// publishedDownstream implements stateful.Config.Published.
func (i *instance) publishedDownstream(state *epoch.State) (newest epoch.Number) {
	whole := i.x.current().whole
	plan := whole.ByRef(i.ref)
	if plan == nil {
		return 0
	}
	untilTable := func(n *model.Node) []ident.Name {
		if n.Ref.Kind == ident.KindResultTable {
			return nil
		}
		return whole.Outputs(n)
	}
	for _, n := range outline.Reachable([]*model.Node{plan}, whole.Readers, untilTable) {
		if n.Ref.Kind == ident.KindResultTable {
			newest = max(newest, state.View(n.Ref.Name).Published)
		}
	}
	return newest
}

// lookupLags implements stateful.Config.LookupLags.
func (i *instance) lookupLags() bool {
	operators := i.lookupInputs.Load()
	return operators != nil && i.x.epochs.Lagging(*operators)
}
