// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"context"
	"log/slog"
	"sync"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/state"
)

// holding is this node's copy of one domain. One job at a time works on it: a tenure, a stream of the owner, or its removal. A job begins when
// the last write of the one before is durable, and that is the fence between owners.
type holding struct {
	copies *Copies
	store  Store
	log    *slog.Logger
	domain ident.Domain
	floor  ident.Revision // Seen at the start of the process

	// Guarded by the lock of copies.
	role   role
	tenure *Primary // while it owns
	cancel context.CancelFunc
	ended  chan struct{} // closed when the newest job has

	marking sync.Mutex
	mark    state.Mark
}

func (c *Copies) newHolding(domain ident.Domain, mark state.Mark) *holding {
	h := &holding{
		copies: c, store: c.config.Store, log: c.config.Log.With("domain", domain), domain: domain, floor: mark.Seen, mark: mark,
		cancel: func() {}, ended: make(chan struct{}),
	}
	close(h.ended)
	return h
}

func (h *holding) followLocked(s *registry.State) {
	if s.Revision < h.floor {
		return
	}
	d, next := s.Domains[h.domain], roleOf(s, h.domain, h.copies.config.Node)
	if next == h.role {
		if h.tenure != nil {
			h.tenure.follow(d, s.ReplicasWanted())
		}
		return
	}
	h.role, h.tenure = next, nil
	ctx := h.interruptLocked()
	switch next.part {
	case owning:
		h.tenure = newTenure(ctx, h, d)
		h.tenure.follow(d, s.ReplicasWanted())
		h.enqueueLocked(ctx, h.tenure.run)
	case surplus, gone:
		h.enqueueLocked(ctx, func() { h.drop(ctx, next.part) })
	}
}

// interruptLocked tells the newest job to end, and gives the context of the next.
func (h *holding) interruptLocked() (ctx context.Context) {
	h.cancel()
	ctx, h.cancel = context.WithCancel(h.copies.ctx)
	return ctx
}

// enqueueLocked runs a job after the others, unless it is interrupted by then.
func (h *holding) enqueueLocked(ctx context.Context, job func()) <-chan struct{} {
	before, ended := h.ended, make(chan struct{})
	h.ended = ended
	h.copies.work.Go(func() {
		defer close(ended)
		if <-before; ctx.Err() == nil {
			job()
		}
	})
	return ended
}

// remark changes the mark and stores it with an excerpt, which may be empty.
func (h *holding) remark(excerpt []state.Record, whole bool, change func(*state.Mark)) state.Ticket {
	seen := h.copies.state().Revision
	h.marking.Lock()
	defer h.marking.Unlock()
	h.mark.Seen = max(h.mark.Seen, seen)
	change(&h.mark)
	return h.store.CopyExcerpt(h.domain, excerpt, whole, h.mark)
}

// promise makes sure that no later run of this node acts on the copy by an older state than the present one.
func (h *holding) promise(ctx context.Context) error {
	return h.remark(nil, false, func(*state.Mark) {}).Wait(ctx)
}

func (h *holding) marked() state.Mark {
	h.marking.Lock()
	defer h.marking.Unlock()
	return h.mark
}

// drop frees the copy. The mark goes last, so that a start after a crash finishes the work.
func (h *holding) drop(ctx context.Context, why part) {
	err := h.remark(nil, true, func(m *state.Mark) { *m = state.Mark{Seen: m.Seen} }).Wait(ctx)
	if some, _ := h.store.ListRecords(h.domain, nil); err == nil && len(some) > 0 {
		swept := make(chan error, 1)
		h.store.SweepCheckpoints(func(p operator.StateKey) bool { return p.Domain == h.domain && ctx.Err() == nil }, func(err error) { swept <- err })
		err = <-swept
	}
	h.copies.mu.Lock()
	defer h.copies.mu.Unlock()
	switch {
	case ctx.Err() != nil:
	case err != nil:
		h.log.Warn("a copy of state that is not needed was not freed; the next start tries again", "error", err)
	case why == gone:
		h.store.PutMark(h.domain, state.Mark{})
		h.cancel()
		delete(h.copies.mu.domains, h.domain)
	}
}

// get reads one record. One that is damaged reads as none, and is not readable.
func (h *holding) get(key []byte) (r state.Record, readable bool, err error) {
	done := make(chan error, 1)
	h.store.GetRecord(key, func(got state.Record, err error) {
		r = got
		done <- err
	})
	if err = <-done; fault.Has(err, fault.StateUnreadable) {
		h.log.Warn("a checkpoint cannot be copied to another node", "error", err)
		return state.Record{Key: key}, false, nil
	}
	return r, err == nil, err
}

// put begins to store records of another node, and gives what waits until all are durable. That must be called.
func (h *holding) put(records []state.Record) (wait func() error) {
	for _, r := range records {
		if p, ok := r.StateKey(); !ok || p.Domain != h.domain || !r.Intact() {
			return func() error { return errReplication("a record is damaged or of another domain", nil) }
		}
	}
	answers := make(chan error, len(records))
	done := func(err error) { answers <- err }
	for _, r := range records {
		h.store.CopyRecord(r, done)
	}
	return func() (first error) {
		for range records {
			if err := <-answers; first == nil {
				first = err
			}
		}
		if fault.Has(first, fault.StateDiskFull) {
			h.copies.fullUntil.Store(new(osclock.After(fullFor)))
		}
		return first
	}
}
