// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// mayAbandon reports whether the change drops an emitter for whose rows no source waits.
func (d *diff) mayAbandon(c *component) bool {
	return c.emitter() != nil && d.actions[c.ref] == remove && (!c.plan.Attached || d.droppedTableOf(c.ref.Name) != nil)
}

// abandons reports whether such an emitter is dropped without a drain, because its sink is failing.
// A drain could only stall the other readers of its relays until it times out. A detached emitter is
// also abandoned if its sink has accepted nothing for long.
func (d *diff) abandons(c *component) bool {
	return d.mayAbandon(c) && (c.sinkFails() || !c.plan.Attached && c.emitter().Observe().Status == "ERROR")
}

// droppedTableOf returns the result table whose changes an emitter writes, if the change drops that table
// and all that reads it. Otherwise it returns nil.
func (d *diff) droppedTableOf(emitter ident.Name) *model.Node {
	o, plan := d.from.whole, d.from.graph.Emitter(emitter)
	writers := o.writers[plan.Inputs[0].Relay.Ref.Name]
	if plan.Changes == nil || len(writers) != 1 || writers[0].Ref.Kind != ident.KindResultTable {
		return nil
	}
	stays := func(plan *model.Node) bool { return d.actions[plan.Ref] != remove }
	if slices.ContainsFunc(o.downstream(writers), stays) {
		return nil
	}
	return writers[0]
}

func (c *component) warnAbandoned() {
	c.x.engine.config.Log.Warn("an emitter is dropped while its sink fails; its rows are not written",
		"domain", c.ref.Domain, "emitter", c.ref.Name)
}

// abandon removes an emitter from the scope, with the dropped operators that cannot drain without it.
func (p *pause) abandon(emitter ident.Name) {
	change := p.changes[0]
	delete(p.scope, ident.Ref{Domain: change.x.shard.Domain, Kind: ident.KindEmitter, Name: emitter})
	table := change.droppedTableOf(emitter)
	if table == nil {
		return
	}
	// The table runs until the change, and acknowledges the rows from upstream.
	delete(p.scope, table.Ref)
	p.abandoned[table.Ref] = true

	// Its other emitters may share a link that the failing one blocks.
	for _, reader := range p.whole.readers[table.Routes[0].Relay.Ref.Name] {
		if change.from.domain.Split() && reader.Ref.Kind == ident.KindEmitter {
			delete(p.scope, reader.Ref)
		}
	}
}
