// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/flow/relay/owner"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// gate pauses the routes into some relays, and returns when all that they have admitted has reached the
// shards of the consumers in scope. Rows cross up to two links on that way, from the producer to the
// relay's owner and from there to the consumer. A barrier follows each.
func (p *pause) gate(ctx context.Context, names []ident.Name) error {
	relays := make(map[ident.Name]bool)
	for _, name := range names {
		if !p.gated[name] {
			p.gated[name], relays[name] = true, true
		}
	}
	if len(relays) == 0 {
		return nil
	}

	p.pauseWriters(relays)
	if !p.changes[0].from.domain.Split() {
		return nil
	}
	if err := p.drainLinks(ctx, func(l link) bool { return relays[l.Relay] && l.Side == outbox }); err != nil {
		return err
	}
	return p.drainLinks(ctx, func(l link) bool { return relays[l.Relay] && l.Side != outbox && p.feedsScope(l) })
}

// gateStoredRows pauses the relays around the result tables that change, in a split domain.
//
// Shards install a change at different times. The stored rows for a new reader could thus reach a
// shard that does not know that reader yet, and would be lost. So each node admits nothing to those
// relays until it has installed the change. Rows that are already on their way may stay there, so a
// failing sink delays nothing.
func (p *pause) gateStoredRows(ctx context.Context) error {
	change := p.changes[0]
	relays := make(map[ident.Name]bool)
	for _, plan := range change.plans(action.inPlace) {
		if sendsStoredRows(plan) {
			for _, name := range slices.Concat(inputsOf(plan), p.whole.outputs[plan]) {
				relays[name] = true
			}
		}
	}
	if len(relays) == 0 || !change.from.domain.Split() {
		return nil
	}
	// Another node may still need these relays for its drain.
	if _, err := p.barrier.pass(ctx, p.flush); err != nil {
		return err
	}
	p.pauseWriters(relays)
	p.pauseInlets(func(l link) bool { return relays[l.Relay] })
	return nil
}

// pauseWriters pauses the routes from the operators of this node into some relays.
func (p *pause) pauseWriters(relays map[ident.Name]bool) {
	for name := range relays {
		for _, c := range p.running(p.whole.writers[name]) {
			for r, producer := range c.outputs {
				if r.relay == name {
					p.pauseRoute(c.x, producer)
				}
			}
		}
	}
}

// feedsScope reports whether a link from a relay leads to an operator that the pause drains.
func (p *pause) feedsScope(l link) bool {
	d := p.changes[0].from.domain
	return slices.ContainsFunc(p.whole.readers[l.Relay], func(plan *model.Node) bool {
		return p.scope[plan.Ref] != notDrained && inboxOf(plan) == l.Side &&
			slices.ContainsFunc(tasksOf(plan), func(task ident.Task) bool { return d.ShardOfTask(task) == l.To })
	})
}

// drainLinks waits until the receiving ends of some links have admitted every batch, and pauses them.
func (p *pause) drainLinks(ctx context.Context, chosen func(link) bool) error {
	for _, change := range p.changes {
		for l, out := range change.from.outlets {
			if chosen(l) && !p.staysBlocked(l) && !poll(ctx, func() bool { return !out.Status().Moving() }) {
				return p.linkTimeout(change, l)
			}
		}
	}
	if _, err := p.barrier.pass(ctx, p.flush); err != nil {
		return err
	}
	p.pauseInlets(chosen)
	return nil
}

// blockedFact has the name of a relay. The number of a shard follows it.
const blockedFact = "blocked %s in "

// blockedInboxes returns a blockedFact for each emitter of changes outside the scope whose sink fails or hangs.
func (p *pause) blockedInboxes() (facts []string) {
	for _, change := range p.changes {
		for c := range change.from.emitters {
			writesChanges := c.plan.Attached && change.from.graph.Emitter(c.ref.Name).Changes != nil
			if writesChanges && p.scope[c.ref] == notDrained && (c.blocksDrain() || c.sinkHangs()) {
				facts = append(facts, fmt.Sprintf(blockedFact+"%d", inputsOf(c.plan)[0], change.from.shard))
			}
		}
	}
	return facts
}

// hasBlockedEmitter reports whether such an emitter reads a result table.
func (p *pause) hasBlockedEmitter(table *model.Node) bool {
	prefix := fmt.Sprintf(blockedFact, table.Routes[0].Relay.Ref.Name)
	return slices.ContainsFunc(p.scopeFacts, func(fact string) bool { return strings.HasPrefix(fact, prefix) })
}

// staysBlocked reports whether a link leads to such an emitter, and would drain only for readers that are
// dropped. They do without its rows, as they do without those that wait in the result table.
func (p *pause) staysBlocked(l link) bool {
	prefix := fmt.Sprintf(blockedFact, l.Relay)
	isBlocked := func(fact string) bool {
		shard, ok := strings.CutPrefix(fact, prefix)
		return ok && (l.Side == outbox || shard == strconv.Itoa(int(l.To)))
	}
	needsRows := func(plan *model.Node) bool {
		return p.scope[plan.Ref] != notDrained && p.changes[0].actions[plan.Ref] != remove
	}
	return p.relocation == nil && slices.ContainsFunc(p.scopeFacts, isBlocked) &&
		!slices.ContainsFunc(p.whole.readers[l.Relay], needsRows)
}

// pauseInlets pauses the receiving ends of some links on this node.
func (p *pause) pauseInlets(chosen func(link) bool) {
	for _, change := range p.changes {
		for l, in := range change.from.inlets {
			if chosen(l) {
				p.pauseRoute(change.x, in.Producer)
			}
		}
	}
}

// linkTimeout returns the error for a link that did not drain.
func (p *pause) linkTimeout(change shardChange, l link) error {
	var readers []string
	for _, plan := range p.whole.readers[l.Relay] {
		readers = append(readers, keyOf(plan.Ref).In("").String())
	}
	node := change.from.domain.Shard(l.To).Owner()
	text := "it did not drain in time, because node " + node.String() + " does not take its rows"
	if len(readers) > 0 {
		text += "; it feeds " + strings.Join(readers[:min(len(readers), maxNamed)], ", ")
	}
	return errBusy(change.from.graph.Relay(l.Relay).Ref, text)
}

func (p *pause) pauseRoute(x *execution, route *owner.Producer) {
	route.Pause()
	p.undoLater(x, func() {
		// An execution that ended during a change may lack one of the relay's readers, and the others
		// alone would acknowledge the waiting rows. Closing the relay fails them instead.
		if !x.ended() {
			route.Resume()
		}
	})
}
