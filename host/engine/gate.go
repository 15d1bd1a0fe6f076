// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/engine/barrier"
	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/flow/relay/owner"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// pauseWriters pauses the routes from the operators of this node into some relays.
func (p *pause) pauseWriters(relays map[ident.Name]bool) {
	writers := make(map[*model.Node]bool) // the write log has a route into each writable table
	for name := range relays {
		for _, plan := range p.whole.Writers(name) {
			writers[plan] = true
		}
	}
	for _, c := range p.running(slices.Collect(maps.Keys(writers))) {
		for r, producer := range c.outputs.All() {
			if relays[r.relay] {
				p.pauseRoute(c.x, producer)
			}
		}
	}
}

// feedsScope reports whether a link from a relay leads to an operator that the pause drains.
func (p *pause) feedsScope(l link) bool {
	d := p.changes[0].from.domain
	return slices.ContainsFunc(p.whole.Readers(l.Relay), func(plan *model.Node) bool {
		return p.scope.drains(plan) && inboxOf(plan) == l.Side &&
			slices.ContainsFunc(outline.TasksOf(plan), func(task ident.Task) bool { return d.ShardOfTask(task) == l.To })
	})
}

// drainLinks waits until the receiving ends of some links have admitted every batch.
func (p *pause) drainLinks(ctx context.Context, chosen func(link) bool) error {
	for _, change := range p.changes {
		for l, out := range change.from.outlets {
			if chosen(l) && !poll(ctx, func() bool { return !out.Status().Moving() }) {
				return p.linkTimeout(change, l)
			}
		}
	}
	return nil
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
	for _, plan := range p.whole.Readers(l.Relay) {
		readers = append(readers, keyOf(plan.Ref).In("").String())
	}
	node := change.from.domain.Shard(l.To).Owner()
	text := "it did not drain in time, because node " + node.String() + " does not take its rows"
	if len(readers) > 0 {
		text += "; it feeds " + strings.Join(readers[:min(len(readers), maxNamed)], ", ")
	}
	return barrier.Busy(change.from.graph.Relay(l.Relay).Ref, text)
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
