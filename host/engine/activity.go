// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/flow/relay/remote"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// inFlight has the flags of which one is set while any row is in flight.
const inFlight = runtime.Busy | runtime.Waiting

// activity returns the activity of the operator and of the binders that rows pass before it.
func (c *component) activity() (a runtime.Activity) {
	for _, b := range c.binders {
		a |= b.Activity()
	}
	return a | c.op.Activity()
}

// activity returns the activity of all operators and relays. It must not be called on a lane.
func (t *topology) activity() runtime.Activity {
	var probes []func() runtime.Activity
	for _, c := range t.withRole(source) {
		probes = append(probes, c.activity)
	}
	for _, r := range t.relays.All() {
		probes = append(probes, func() runtime.Activity {
			o := r.Observe()
			return runtime.Working.If(o.Depth > 0 || o.Waiting > 0)
		})
	}
	// Upstream comes first, because an operator that finishes can make timers due downstream.
	for _, c := range t.upstreamFirst() {
		if c.role != source {
			probes = append(probes, c.activity)
		}
	}
	return probeAll(probes, t.admissions)
}

// probeAll returns the union of the probes. It misses no row, although rows move meanwhile.
//
// The probes cover the sources, then the relays, then the other operators. Each place counts a row
// before the previous one stops counting it, so a row can escape only by entering a relay that was
// already probed. That changes the number of admissions.
func probeAll(probes []func() runtime.Activity, admissions func() uint64) (all runtime.Activity) {
	before := admissions()
	for _, probe := range probes {
		all |= probe()
	}
	return all | runtime.Working.If(admissions() != before)
}

// admissions returns the number of batches that all relays have admitted. It also increases whenever
// rows in REQUIRED WAIT may continue.
func (t *topology) admissions() (n uint64) {
	for _, r := range t.relays.All() {
		n += r.Observe().Batches
	}
	for _, c := range t.components {
		for _, b := range c.binders {
			n += b.Wakeups()
		}
	}
	return n
}

var activityRequest = peer.Request[run, drainStatus]{
	Operation: peer.Operation{Name: "engine.activity", Class: peer.Control, Slots: 64}, Timeout: 2 * time.Second,
}

// drainStatus describes the rows in some executions. Its field names are part of the peer protocol.
type drainStatus struct {
	// Admissions changes whenever a row passes from one place to the next.
	Admissions uint64
	// Reading is set if a source may still bring rows. Moving is set if a row is on its way, and
	// Unresolved if one is not acknowledged.
	Reading, Moving, Unresolved bool
	// Retained is set if operators keep rows although they were drained. Parked is set if rows wait
	// for materialized state or for the consumers of an emitter, which does not fail a drain.
	Retained, Parked bool
	// Delivering is set if a sink is slow but working.
	Delivering bool
	// Cut is set if a channel is broken or a node does not respond.
	Cut bool
}

func (s *drainStatus) add(other drainStatus) {
	s.Admissions += other.Admissions
	s.Reading = s.Reading || other.Reading
	s.Moving = s.Moving || other.Moving
	s.Unresolved = s.Unresolved || other.Unresolved
	s.Retained = s.Retained || other.Retained
	s.Parked = s.Parked || other.Parked
	s.Delivering = s.Delivering || other.Delivering
	s.Cut = s.Cut || other.Cut
}

// flushAndProbe flushes the execution and returns its status, which covers its links if withLinks is set.
func (x *execution) flushAndProbe(withLinks bool) drainStatus {
	t := x.current()
	t.flush()
	x.epochs.Flush()
	before := t.admissions()
	a := x.activity(t)
	a |= runtime.Working.If(x.engine.losses.Flush(x.shard.Domain))
	var links remote.Status
	if withLinks {
		links = x.linkStatus()
	}
	// An outbox retries its shed results for ever, but they are stored for the next owner. The rows of
	// the sources must be acknowledged first; in a split domain, stuckAfter leaves time for that.
	shedding := x.streams.shedding.Load() > 0 && (withLinks || !anyBusy(t.withRole(source)))
	return drainStatus{
		Admissions: before + x.epochs.Activity().Updates,
		Reading:    x.intake.ctx.Err() == nil && len(t.withRole(source)) > 0,
		// A row that left a link before that was probed has been admitted by a relay.
		Moving:     a.Has(runtime.Moving) || links.Moving() || t.admissions() != before,
		Unresolved: a.Has(inFlight) || links.Busy(),
		Retained:   a.Has(runtime.Retaining),
		Parked:     a.Has(runtime.Waiting) || shedding,
		Delivering: t.delivering(),
		Cut:        links.Broken,
	}
}

// answerActivity flushes the executions of a run on this node and returns their status.
func (e *Engine) answerActivity(_ context.Context, r run) (all drainStatus, _ error) {
	for _, x := range e.executionsIn(r) {
		x.guarded(func() { all.add(x.flushAndProbe(true)) })
	}
	return all, nil
}

// probeOwners flushes all shards of the domain and returns their status.
func (x *execution) probeOwners(ctx context.Context) (all drainStatus) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, node := range x.current().domain.Owners() {
		wg.Go(func() {
			s, err := callOwner(ctx, x.engine, node, activityRequest, (*Engine).answerActivity, runOf(x.built))
			if err != nil {
				s = drainStatus{Cut: true}
			}
			mu.Lock()
			defer mu.Unlock()
			all.add(s)
		})
	}
	wg.Wait()
	x.peersDelivering.Store(all.Delivering)
	return all
}

// anyBusy reports whether any of the operators is busy.
func anyBusy(components []*component) bool {
	return slices.ContainsFunc(components, func(c *component) bool { return c.op.Activity().Has(runtime.Busy) })
}
