// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
)

// Release brings a domain to rest for its committed Successor: admitted rows are settled, guests flushed, positions and checkpoints replicated,
// sources and sinks closed. The caller then proposes the release. Because it cannot always know what became of that, the domain stands still until
// a revision shows another tenure or successor. After an error, such as the end of ctx, the domain runs on. Release may be repeated.
func (e *Engine) Release(ctx context.Context, domain ident.Domain, since ident.Revision) error {
	r := release{engine: e}
	refuse := func(why string, cause error) error {
		return fault.New(fault.DomainBusy, "engine.Release", ident.Ref{Kind: ident.KindDomain, Name: domain}, why, cause)
	}
	if err := e.await(ctx, func() bool { return r.findLocked(domain, since) }); err != nil {
		return refuse("it has no successor, or its state is still being prepared", err)
	}
	if r.tenure == nil {
		return errNotRunning(domain)
	}
	select {
	case r.tenure.turn <- struct{}{}:
		defer func() { <-r.tenure.turn }()
	case <-ctx.Done():
		return refuse("another move is under way", context.Cause(ctx))
	}
	// Sources stay open until all has settled, so that giving up costs nothing.
	if x := e.execution(domain); x != nil {
		x.hold(true)
		defer x.hold(false)
		if !x.settle(ctx) && x.ctx.Err() == nil {
			return refuse("it stays where it runs, because its rows did not settle: "+x.outstanding(), context.Cause(ctx))
		}
		x.flushRosters(ctx)
	}
	if err := r.letGo(ctx); err != nil {
		return refuse("it stays where it runs: closing its sinks and waiting for its replicas was not finished", err)
	}
	return nil
}

// release is one call of Release.
type release struct {
	engine *Engine
	seat   *seat
	tenure *tenure
	domain *registry.Domain
}

// findLocked says whether the move can begin, or never will: then there is no tenure.
func (r *release) findLocked(domain ident.Domain, since ident.Revision) bool {
	s := r.engine.mu.seats[domain]
	if s == nil || s.tenure == nil || s.committed.Ownership.OwnerEpoch != since {
		r.tenure = nil
		return r.engine.mu.handed > since
	}
	r.seat, r.tenure, r.domain = s, s.tenure, s.committed
	return s.tenure.prepared && s.committed.Ownership.Successor != 0
}

// letGo has the seat end the execution and begin no other, and waits until nobody can write any more.
func (r *release) letGo(ctx context.Context) error {
	e, s, t, successor := r.engine, r.seat, r.tenure, r.domain.Ownership.Successor
	e.mu.Lock()
	repeated := t.releasedTo == successor
	if s.tenure == t && s.committed.Ownership.Successor == successor {
		t.releasedTo = successor
	}
	e.mu.Unlock()
	s.poke()

	var silentAt osclock.Deadline
	calledOff := func() bool { return s.tenure != t || t.releasedTo != successor }
	err := e.await(ctx, func() bool {
		silentAt = t.silentAt
		return calledOff() || !s.stepping && e.mu.executions[s.name] == nil
	})
	if err == nil && e.config.Replicated != nil {
		err = e.config.Replicated(ctx, r.domain)
	}
	if err == nil {
		err = osclock.WaitUntil(ctx, silentAt)
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	if calledOff() {
		return errCalledOff
	}
	if err != nil && !repeated { // else the release may be proposed already
		t.releasedTo = 0
		s.poke()
	}
	return err
}

var errCalledOff = errors.New("the move was called off")

// hold keeps all ingestors from taking payloads up, or lets them.
func (x *execution) hold(on bool) {
	defer x.contain()
	for _, i := range x.ingestors() {
		if x.ctx.Err() == nil {
			i.Hold(on)
		}
	}
}
