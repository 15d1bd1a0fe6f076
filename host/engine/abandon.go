// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// abandonGrace is how long a drain waits for a dropped emitter whose sink begins to fail during the pause.
// It leaves time to replace a broken connection.
const abandonGrace = 3 * time.Second

// abandons reports whether the change drops an emitter whose sink is failing, and for whose rows no source
// waits. A drain could only stall the other readers of its relays until it times out.
func (d *diff) abandons(c *component) bool {
	e := c.emitter()
	if e == nil || d.actions[c.ref] != remove || c.plan.Attached && d.droppedTableOf(c.ref.Name) == nil {
		return false
	}
	if c.plan.Attached && c.isOnlySlow() {
		return false
	}
	return e.Observe().Status == "ERROR" || c.openError() != nil
}

// isOnlySlow reports whether an emitter has no error. Its status is ERROR even then, if it has waited for long.
func (c *component) isOnlySlow() bool {
	return c.openError() == nil && !c.emitter().Observe().Failing()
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

// abandonLate abandons a dropped emitter whose sink was not yet failing in findScope, and reports whether
// it did. An idle emitter notices an outage only with its next write, which the drain itself may cause.
// The scope stays as it is, because the nodes derive their barriers from it.
func (p *pause) abandonLate(c *component) bool {
	change := p.changes[0]
	if !change.abandons(c) || c.isOnlySlow() {
		return false
	}
	c.warnAbandoned()
	if table := change.droppedTableOf(c.ref.Name); table != nil {
		p.abandoned[table.Ref] = true
	}
	return true
}

// shareAbandoned exchanges the abandoned tables, which may run on other nodes than their emitters.
func (p *pause) shareAbandoned(ctx context.Context) error {
	change := p.changes[0]
	if !change.has(func(a action) bool { return a == remove }) {
		return nil
	}
	var facts []string
	for table := range p.abandoned {
		facts = append(facts, abandonTableFact+string(table.Name))
	}
	facts, err := p.barrier.pass(ctx, p.flush, facts...)
	for _, fact := range facts {
		if name, ok := strings.CutPrefix(fact, abandonTableFact); ok {
			table := ident.Ref{Domain: change.x.shard.Domain, Kind: ident.KindResultTable, Name: ident.Name(name)}
			p.abandoned[table] = true
		}
	}
	return err
}
