// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
)

// seat is the place of one domain on this node, whoever owns the domain. Its goroutine installs the revisions of the domain and begins and ends
// its executions, so no domain waits for another.
type seat struct {
	fence  time.Duration // of the newest revision; under engine.mu
	engine *Engine
	name   ident.Domain
	wake   chan struct{} // holds at most one token

	// Under engine.mu.
	committed *registry.Domain // as the newest revision has it; nil when it is dropped
	pending   *registry.State  // that revision, until it is installed
	reached   ident.Revision   // what is installed, while one is pending
	tenure    *tenure          // nil on all nodes but the owner
	resumes   bool             // the generation has run before, here or elsewhere
	stepping  bool
	unbuilt   error // why the last step could build no execution

	installed *registry.Domain // the goroutine's own
}

func (e *Engine) newSeatLocked(name ident.Domain, installed *registry.Domain) *seat {
	s := &seat{engine: e, name: name, wake: make(chan struct{}, 1), committed: installed, installed: installed, resumes: true}
	e.mu.seats[name] = s
	e.installers.Go(s.run)
	return s
}

// offerLocked leaves a revision for the goroutine, in place of one that it has not taken yet. first says that the process begins with it.
func (s *seat) offerLocked(next *registry.State, first bool) {
	if s.pending == nil {
		s.reached = s.engine.mu.handed
	}
	now := next.Domains[s.name]
	if !sameGeneration(s.committed, now) {
		s.resumes = first
	} else if !sameTenure(s.committed, now) {
		s.resumes = true
	}
	s.committed, s.pending = now, next
	s.followOwnershipLocked(first)
	s.poke()
}

func sameGeneration(a, b *registry.Domain) bool {
	return a != nil && b != nil && a.Created == b.Created && a.Generation == b.Generation
}

// poke asks for a step; it does not block.
func (s *seat) poke() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// run makes steps until the domain is gone or the engine closes. A domain that cannot be built is tried again (G-011).
func (s *seat) run() {
	e := s.engine
	retry := osclock.NewAlarm(time.Hour)
	defer retry.Stop()
	for pause := resumeFirst; ; {
		select {
		case <-s.wake:
		case <-retry.C():
		case <-e.ctx.Done():
			if x := e.execution(s.name); x != nil {
				s.end(x)
			}
			return
		}
		switch gone, err := s.step(); {
		case gone:
			return
		case err != nil:
			e.config.Log.Error("the domain could not be built; it is tried again", "domain", s.name, "error", err)
			retry.Reset(pause)
			pause = min(2*pause, resumeLatest)
		default:
			pause = resumeFirst
		}
	}
}

// step brings the domain to what is committed. An execution that ends drains first, because admitted work still reads the clock of its generation;
// then the clock is that of the revision; then what starts finds it in place (C-024, C-050).
func (s *seat) step() (gone bool, err error) {
	e := s.engine
	e.mu.Lock()
	next, now, x := s.pending, s.committed, e.mu.executions[s.name]
	released := s.tenure != nil && s.tenure.releasedTo != 0
	s.stepping = true
	e.mu.Unlock()

	if x != nil && (released || !x.continues(s.installed, now)) {
		s.stop(x)
		x = nil
	}
	if next != nil {
		s.install(next)
	}
	if x == nil {
		err = s.begin(now)
	} else if next != nil {
		err = x.follow(now)
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	defer e.announceLocked()
	s.stepping, s.unbuilt = false, err
	if next != nil {
		s.reached = next.Revision
	}
	if s.pending == next {
		s.pending = nil
	}
	if gone = now == nil && s.pending == nil; gone {
		delete(e.mu.seats, s.name)
	}
	return gone, err
}

// install puts the clock of a revision in place and forgets what the revision drops.
func (s *seat) install(next *registry.State) {
	e, before, now := s.engine, s.installed, next.Domains[s.name]
	s.installed = now
	e.freeGuestState(before, next)
	e.forget(before, now)
	if now != nil {
		e.config.Clocks.InstallDomain(s.name, new(now.Clock()), next.Revision)
		return
	}
	e.config.Clocks.InstallDomain(s.name, nil, next.Revision)
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.mu.graphs, s.name)
	delete(e.mu.failures, s.name)
}

// begin builds and starts an execution, if the domain may run here.
func (s *seat) begin(d *registry.Domain) error {
	e := s.engine
	e.mu.Lock()
	t, admitted := s.tenure, s.admitsLocked(d)
	if admitted {
		delete(e.mu.failures, s.name)
	}
	e.mu.Unlock()
	if !admitted {
		return nil
	}
	graph, err := e.Graph(d)
	if err != nil {
		return err
	}
	x, err := e.wire(graph, d)
	x.seat, x.sinksAt = s, t.sinksAt

	e.mu.Lock()
	e.mu.executions[s.name] = x
	x.renew(e.mu.read, e.mu.until)
	admitted = err == nil && s.admitsLocked(d) // building took time
	if admitted {
		x.start(s.resumes)
	} else {
		x.interrupted.Store(true)
	}
	e.mu.Unlock()
	e.supervisors.Go(x.supervise)
	if !admitted {
		s.end(x)
	}
	return err
}

// stop ends an execution: intake first, then a bounded drain, then what is left fails and stays unacknowledged. One that is revoked gets no drain.
func (s *seat) stop(x *execution) {
	bounded, cancel := osclock.WithTimeout(x.ctx, stopDrain)
	defer cancel()
	if why := x.revoked.Load(); why != nil {
		s.engine.config.Log.Warn("the domain ends on this node; what had not settled is read again", "domain", s.name, "reason", *why)
	} else if !x.drain(bounded) {
		s.engine.config.Log.Warn("the domain stopped before everything had settled; those rows are read again after START", "domain", s.name)
	}
	s.end(x)
}

// end lets go of an execution, also when the node stops meanwhile: connectors are told in order that their sinks and sources end.
func (s *seat) end(x *execution) {
	e, patience := s.engine, stopDrain
	if e.ctx.Err() != nil {
		patience = sessionsEnd
	}
	ctx, cancel := osclock.WithTimeout(context.Background(), patience)
	defer cancel()
	x.end(ctx)
	e.remove(x)
	if x.lease != nil {
		x.lease.Revoke()
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	s.resumes = s.resumes || x.opened.Load() && sameGeneration(x.built, s.committed)
	if s.tenure != nil && !x.sinksClosed.Load() {
		s.tenure.silentAt = osclock.After(s.fence)
	}
}

// continues says whether the execution goes on under the next state of its domain.
func (x *execution) continues(before, now *registry.Domain) bool {
	return x.revoked.Load() == nil && x.engine.runs(now) && sameGeneration(x.built, now) && !x.missedPause(before, now)
}

// missedPause says that a processor changes that does not stand still: its pause was that of an earlier execution, or of a leader that is gone.
func (x *execution) missedPause(before, now *registry.Domain) bool {
	if x.lease == nil || x.failed() != nil {
		return false
	}
	for _, plan := range x.graph.WASMs {
		key := registry.Key{Kind: ident.KindWASM, Name: plan.Ref.Name}
		old, l := before.Lifetimes(key.Name), now.Lifetimes(key.Name)
		same := before.Definitions.At(key).Text == now.Definitions.At(key).Text && old.Epoch() == l.Epoch() && old.Highest == l.Highest
		if !same && !x.guest(key.Name).Paused() {
			return true
		}
	}
	return false
}

// follow applies what may change while an execution runs.
func (x *execution) follow(d *registry.Domain) error {
	graph, err := x.engine.Graph(d)
	if err != nil {
		return err
	}
	defer x.contain()
	x.setCapacities(graph)
	for _, plan := range graph.WASMs {
		x.guest(plan.Ref.Name).Follow(plan, d.Lifetimes(plan.Ref.Name))
	}
	return nil
}
