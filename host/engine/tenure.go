// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/schedule"
)

// tenure is one uninterrupted time in which this process owns a domain.
type tenure struct {
	began   *registry.Domain
	sinksAt osclock.Deadline // before it a former owner may still write
	cancel  context.CancelFunc
	turn    chan struct{} // holds a token during a Release

	// Under engine.mu.
	prepared   bool
	silentAt   osclock.Deadline // before it a former owner, or a sink of this one that did not close, may still write
	releasedTo ident.Node       // the successor for which the domain stands still; 0 for none
	unleased   bool             // nothing but a lease is missing
}

func (e *Engine) owns(d *registry.Domain) bool { return d != nil && d.Owner() == e.config.Node }

func sameTenure(a, b *registry.Domain) bool {
	return a != nil && b != nil && a.Created == b.Created && a.Owner() == b.Owner() && a.Ownership.OwnerEpoch == b.Ownership.OwnerEpoch
}

// followOwnershipLocked ends and begins tenures as the newest revision says.
func (s *seat) followOwnershipLocked(first bool) {
	e, d := s.engine, s.committed
	s.fence = schedule.TimingOf(s.pending).Fence
	if t := s.tenure; t != nil && !sameTenure(t.began, d) {
		t.cancel()
		s.tenure = nil
		if x := e.mu.executions[s.name]; x != nil && d != nil && d.Created == t.began.Created {
			x.revoke("it was given to " + d.Owner().String())
		}
	}
	if !e.owns(d) {
		return
	}
	if s.tenure == nil {
		s.beginTenureLocked(d)
	}
	if first && e.config.Leased {
		s.tenure.releasedTo = d.Ownership.Successor // the release of an earlier process may still be on its way into the log
	} else if s.tenure.releasedTo != d.Ownership.Successor {
		s.tenure.releasedTo = 0
	}
}

func (s *seat) beginTenureLocked(d *registry.Domain) {
	e := s.engine
	ctx, cancel := context.WithCancel(e.ctx)
	t := &tenure{began: d, sinksAt: osclock.After(0), cancel: cancel, turn: make(chan struct{}, 1), prepared: e.config.Prepare == nil}
	if d.Ownership.Forced {
		t.sinksAt = osclock.After(s.fence)
	}
	s.tenure, t.silentAt = t, t.sinksAt
	if !t.prepared {
		revision := s.pending.Revision
		e.installers.Go(func() { s.prepare(ctx, t, revision) })
	}
}

// prepare calls Config.Prepare until it succeeds, once an execution of an earlier tenure has ended.
func (s *seat) prepare(ctx context.Context, t *tenure, revision ident.Revision) {
	e := s.engine
	if e.Installed(ctx, s.name, revision) != nil {
		return
	}
	for pause := resumeFirst; ; pause = min(2*pause, time.Second) {
		e.mu.Lock()
		d := s.committed
		e.mu.Unlock()
		if ctx.Err() != nil {
			return
		}
		err := e.config.Prepare(ctx, d)
		if err == nil {
			break
		}
		if osclock.Wait(ctx, pause) == nil {
			e.config.Log.Warn("the state of the domain could not be prepared; it is tried again", "domain", s.name, "error", err)
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	t.prepared = true
	s.poke()
}

// admitsLocked says whether an execution of d may begin. What this process remembers is not enough: a good read has to show it (H-035).
func (s *seat) admitsLocked(d *registry.Domain) bool {
	e, t := s.engine, s.tenure
	if t == nil {
		return false
	}
	t.unleased = false
	recovering := d != nil && d.Ownership.Recovering && e.config.Prepare != nil
	if !e.runs(d) || !sameTenure(t.began, d) || !t.prepared || recovering || t.releasedTo != 0 || e.mu.retired {
		return false
	}
	if e.config.Leased {
		t.unleased = !s.confirmedLocked(d)
	}
	return !t.unleased
}

// confirmedLocked says that a good read shows the tenure of d, and that nothing newer than d has ended its generation.
func (s *seat) confirmedLocked(d *registry.Domain) bool {
	e, newest := s.engine, s.committed
	read := domainOf(e.mu.read, s.name)
	if !sameTenure(read, d) || !osclock.Boot().Before(e.mu.until) {
		return false
	}
	if e.mu.read.Revision > e.mu.handed {
		newest = read
	}
	return e.runs(newest) && sameGeneration(newest, d)
}

// Renew tells the state that a linearizable read gave, and the end of the lease that follows from the start of that read. The lease is good for the
// tenures that the state shows. Renew does not block; reads may be told in any order.
func (e *Engine) Renew(read *registry.State, until vtime.Boot) {
	e.mu.Lock()
	first := e.mu.read == nil
	if first || e.mu.until.Before(until) {
		e.mu.read, e.mu.until = read, until
	}
	for _, x := range e.mu.executions {
		x.renew(read, until)
	}
	for _, s := range e.mu.seats {
		if s.tenure != nil && s.tenure.unleased {
			s.poke()
		}
	}
	e.mu.Unlock()
	if first {
		e.config.Log.Info("a quorum has confirmed what this node owns", "revision", uint64(read.Revision))
	}
}

// tellOfAdmission says, at the start of a node, that running domains wait for the first good read (D-037).
func (e *Engine) tellOfAdmission(s *registry.State) {
	e.mu.Lock()
	waits := e.config.Leased && e.mu.read == nil
	e.mu.Unlock()
	for _, d := range s.Domains {
		if waits && e.runs(d) {
			e.config.Log.Warn("no domain runs here until a quorum has confirmed what this node owns", "revision", uint64(s.Revision))
			return
		}
	}
}

func (x *execution) renew(read *registry.State, until vtime.Boot) {
	if x.lease != nil && sameTenure(x.built, domainOf(read, x.domain)) {
		x.lease.Extend(until)
	}
}

// revoke ends the execution without a drain; it does not block. The seat builds another one when the domain may run here again.
func (x *execution) revoke(why string) {
	x.revoked.CompareAndSwap(nil, &why)
	x.cancel()
	if x.lease != nil {
		x.lease.Revoke()
	}
	x.seat.poke()
}
