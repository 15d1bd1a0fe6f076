// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"slices"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/engine/barrier"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// repeatingEmitters returns the emitters that may have written rows which are still unacknowledged, and
// which the next execution therefore redelivers. Call it after a drain, while the sources are open.
func (t *topology) repeatingEmitters() []ident.Ref {
	var producers []ident.Ref
	for _, c := range t.ofKind(ident.KindIngestor) {
		if c.observe().Source.Unresolved > 0 {
			producers = append(producers, c.ref)
		}
	}
	for _, c := range t.components {
		if hasKeyedState(c.ref.Kind) && c.op.Activity().Has(runtime.Unacknowledged) {
			producers = append(producers, c.ref)
		}
	}
	return slices.DeleteFunc(t.graph.EmittersOf(producers...), func(ref ident.Ref) bool {
		if t.graph.Emitter(ref.Name).Sink.ExactlyOnce {
			return false // an earlier execution may have written them
		}
		local := t.byRef.At(ref)
		allLocal := len(local) == len(t.graph.Tasks(ref))
		return allLocal && !slices.ContainsFunc(local, func(c *component) bool { return c.totals().sent > 0 })
	})
}

// mayRepeat returns the repeatingEmitters at the end of the execution's drain, or nil before that. It
// omits those that skip redelivered rows.
func (x *execution) mayRepeat() []ident.Ref {
	if emitters := x.repeating.Load(); emitters != nil {
		return slices.DeleteFunc(slices.Clone(*emitters), func(ref ident.Ref) bool {
			plan := x.current().graph.Emitter(ref.Name)
			return plan != nil && plan.Sink.ExactlyOnce
		})
	}
	return nil
}

// drainedInto reports whether all rows that were sent to a stopping emitter are known to be acknowledged.
func (x *execution) drainedInto(emitter ident.Ref) bool {
	t, repeating := x.current(), x.repeating.Load()
	if !x.ended() { // a change replaces the emitter
		repeating = new(t.repeatingEmitters())
	}
	return repeating != nil && !t.domain.Split() && !slices.Contains(*repeating, emitter)
}

// checkSinks implements operator.Change.RequireSinks for the operators on this node. A sink that is slow
// to open counts as working.
func (p *pause) checkSinks(ctx context.Context) error {
	if !p.requireSinks {
		return nil
	}
	ctx, cancel := osclock.WithTimeout(ctx, stopDrain/2) // ends before cancelOnStall would end the pause
	defer cancel()

	shared := make(map[ident.Ref]bool)
	for _, change := range p.changes {
		for _, c := range change.from.components {
			if !change.retires(c) || c.observe().State.Rows <= 0 {
				continue
			}
			emitters := change.from.graph.EmittersOf(c.ref)
			for _, ref := range emitters {
				shared[ref] = shared[ref] || len(emitters) > 1
			}
		}
	}
	for _, change := range p.changes {
		for _, c := range change.from.ofKind(ident.KindEmitter) {
			if !shared[c.ref] || !change.actions[c.ref].stops() || change.from.graph.Emitter(c.ref.Name).ToClient() {
				continue
			}
			failing := func() bool { return c.openError() != nil || c.observe().Sink.Failing }
			poll(ctx, func() bool { return c.observe().Sink.Opened || failing() })
			if failing() {
				return barrier.Busy(c.ref, "its sink cannot be opened"+c.stallReason())
			}
		}
	}
	return nil
}
