// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// cancelOnStall returns a context that also ends when no row has moved for stopDrain. It keeps a broken
// sink from delaying a change to a stopped domain for the whole drain timeout.
func (x *execution) cancelOnStall(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	x.tasks.spawn(func(context.Context) {
		defer cancel()
		var before uint64
		if x.ended() {
			return
		}
		deadline := osclock.After(stopDrain)
		for range osclock.Ticks(ctx, 100*time.Millisecond) {
			t := x.current()
			moved := t.admissions()
			if moved != before || t.delivering() {
				before, deadline = moved, osclock.After(stopDrain)
			}
			if deadline.Left() <= 0 || x.ended() {
				return
			}
		}
	})
	return ctx, cancel
}

// rereadable reports whether a source would deliver the same rows again to a new data directory. Brokers
// and replication slots keep their own positions, and endpoints and polled sources have no history.
func rereadable(s *model.Source) bool {
	if s.Traits.Replayable {
		return s.Options["group"] == ""
	}
	return !s.Endless || s.Terms == nil || s.Terms.Finite
}

// unrebuildable returns the operators with state that depends on a source which is not rereadable,
// upstream first.
func (t *topology) unrebuildable() []*component {
	var sources []*model.Node
	for _, c := range t.ofKind(ident.KindIngestor) {
		if !rereadable(&t.graph.Ingestor(c.ref.Name).Source) {
			sources = append(sources, c.plan)
		}
	}
	downstream := t.whole.Downstream(sources)
	return slices.DeleteFunc(slices.Clone(t.upstreamFirst()), func(c *component) bool {
		return c.stateful() == nil || !slices.ContainsFunc(downstream, func(n *model.Node) bool { return n.Ref == c.ref })
	})
}

// Unrebuildable lists the running operators and materialized relays whose state could not be rebuilt
// without the data directory, because their sources do not deliver rows twice.
func (e *Engine) Unrebuildable() (refs []ident.Ref) {
	e.eachHealthy(func(x *execution) {
		for _, c := range x.current().unrebuildable() {
			if ref := x.current().graph.Catalog().Declared(c.ref); !slices.Contains(refs, ref) {
				refs = append(refs, ref)
			}
		}
	})
	return refs
}

// EmitUnrebuildable stops the sources for good and makes the Unrebuildable operators emit the rows that
// they hold; open windows are marked as partial. Call it before DrainUntil if the data directory will be
// discarded. The error names the operators that had not finished when ctx ended.
func (e *Engine) EmitUnrebuildable(ctx context.Context) (err error) {
	e.eachHealthy(func(x *execution) {
		t := x.current()
		for _, c := range t.unrebuildable() {
			state := c.observe().State
			if state == nil || state.Forwards || len(c.plan.Routes) == 0 {
				continue
			}
			x.stopIntake(ctx)
			x.settle(ctx, false) // the results of operators upstream must be in the state first
			if c.stateful().Retire(ctx, t.flush) != nil {
				const text = "it could not emit the rows that it holds, and they are lost; use --data to keep them"
				err = errors.Join(err, fault.New(fault.DomainBusy, "engine", c.ref, text, nil))
			}
		}
	})
	return err
}
