// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/state"
)

// Primary is the time in which this node owns a domain; all writes of the domain go through it. Its methods may be called from any goroutine, and
// only Flush blocks. Callbacks run exactly once, from any goroutine, and must not block. When it is over they are told state.not_owner.
type Primary struct {
	*holding
	ctx      context.Context
	number   uint64
	ready    chan struct{} // closed when the store has the state to go on with
	losses   Losses        // written before that
	sequence atomic.Uint64 // stamps the positions that are sent
	replicas atomic.Int32
	work     sync.WaitGroup

	mu struct {
		sync.Mutex
		committed *registry.Domain
		open      bool
		feeds     []*feed
		backlog   backlog
	}
}

func newTenure(ctx context.Context, h *holding, d *registry.Domain) *Primary {
	t := &Primary{holding: h, ctx: ctx, number: uint64(tenureOf(d)), ready: make(chan struct{})}
	t.mu.committed = d
	return t
}

// stampsPerRun is how many stamps of positions a process takes for itself, so that they rise over restarts without a write for each.
const stampsPerRun = 1 << 40

func (t *Primary) run() {
	if !insist(t.ctx, t.log, "the state of a domain is not ready on its owner yet", t.prepare) {
		return
	}
	t.change(func() {
		t.mu.open = true
		t.assignLocked()
	})
	close(t.ready)
	<-t.ctx.Done()
	t.change(func() { t.mu.open = false })
	t.work.Wait()
}

// prepare gathers once in a tenure: a node that replays the recovery has written since (H-033).
func (t *Primary) prepare() error {
	switch o, mark := t.committed().Ownership, t.marked(); {
	case !o.Recovering:
	case mark.Positions.OwnerEpoch == t.number:
		t.losses.Unknown = !mark.Filled
	default:
		if err := t.gather(o); err != nil {
			return err
		}
	}
	return t.remark(nil, false, func(m *state.Mark) {
		if m.Positions.OwnerEpoch != t.number {
			m.Positions = state.Stamp{OwnerEpoch: t.number}
		}
		t.sequence.Store(m.Positions.Revision)
		m.Positions.Revision += stampsPerRun
		m.Filled = !t.losses.Unknown
	}).Wait(t.ctx)
}

func (t *Primary) committed() *registry.Domain {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.committed
}

func (t *Primary) follow(d *registry.Domain, wanted int) {
	t.replicas.Store(int32(min(len(d.Ownership.Replicas), wanted)))
	t.change(func() {
		if t.mu.committed = d; t.mu.open {
			t.assignLocked()
		}
	})
}

// assignLocked gives each assigned replica a feed. A fresh one owes every write that still waits.
func (t *Primary) assignLocked() {
	old := t.mu.feeds
	t.mu.feeds = nil
	for _, r := range t.mu.committed.Ownership.Replicas {
		r.Complete = false
		if i := slices.IndexFunc(old, func(f *feed) bool { return f.replica == r }); i >= 0 {
			t.mu.feeds = append(t.mu.feeds, old[i])
			old = slices.Delete(old, i, i+1)
			continue
		}
		ctx, cancel := context.WithCancel(t.ctx)
		f := &feed{t: t, replica: r, cancel: cancel, wake: make(chan struct{}, 1), order: make(turn, 1), confirmed: t.mu.backlog.first}
		t.mu.feeds = append(t.mu.feeds, f)
		t.work.Go(func() { f.run(ctx) })
	}
	for _, f := range old {
		f.cancel()
	}
}

// Err is nil until the tenure is over.
func (t *Primary) Err() error {
	if t.ctx.Err() != nil {
		return errNotOwner(t.domain)
	}
	return nil
}

// Replicas is how many are assigned, without one that a move adds for its time.
func (t *Primary) Replicas() int { return int(t.replicas.Load()) }

// Losses tells what a forced recovery could not carry on.
func (t *Primary) Losses() Losses { return t.losses }

// Put stores a checkpoint here and then at the replicas; the zero checkpoint frees the place. The wait follows the schedule, has no deadline, and
// fails with state.replication if it ends with fewer replicas than floor. c.State must never change.
func (t *Primary) Put(p operator.StateKey, c operator.Checkpoint, floor int, done func(error)) *Write {
	w := &Write{t: t, record: state.NewRecord(p, t.number, c), floor: floor, done: done}
	if t.admit(w) {
		t.store.PutRecord(w.record, w.stored)
	}
	return w
}

// Clear gives a place the empty state, before the tenure has written to it. Unlike a deletion that is newer than every other copy.
func (t *Primary) Clear(p operator.StateKey, done func(error)) {
	if w := (&Write{t: t, record: t.emptied(p), done: done}); t.admit(w) {
		t.store.CopyRecord(w.record, w.stored)
	}
}

func (t *Primary) emptied(p operator.StateKey) state.Record {
	return state.NewRecord(p, t.number, operator.Checkpoint{Revision: 1})
}

// Save calls write, which changes the selected positions or traffic in the node's store, and then stores them at the replicas.
func (t *Primary) Save(changed state.Selection, write func() state.Ticket, done func(error)) {
	if w := (&Write{t: t, changed: changed, done: done}); t.admit(w) {
		write().Notify(w.stored)
	}
}

// Flush waits until the replicas have every position, the traffic, and each checkpoint that is durable here.
func (t *Primary) Flush(ctx context.Context) error {
	done := make(chan error, 1)
	t.Save(state.Selection{All: true}, func() state.Ticket { return t.remark(nil, false, func(*state.Mark) {}) }, func(err error) { done <- err })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return errReplication("the replicas of domain "+string(t.domain)+" have not confirmed its last state", context.Cause(ctx))
	}
}

// admit lets a write go to the store, or ends it.
func (t *Primary) admit(w *Write) bool {
	t.mu.Lock()
	open := t.mu.open && t.ctx.Err() == nil
	if open {
		t.work.Add(1)
	}
	t.mu.Unlock()
	if !open {
		w.done(errNotOwner(t.domain))
	}
	return open
}

// Waiting tells, for each branch of a processor whose checkpoint waits for replicas, how many have it.
func (t *Primary) Waiting(processor ident.Name) map[string]int {
	t.mu.Lock()
	defer t.mu.Unlock()
	confirmed := make(map[string]int)
	for _, w := range t.mu.backlog.writes {
		if p, ok := w.record.StateKey(); ok && p.Processor == processor {
			confirmed[p.Branch] = len(t.mu.feeds) - len(w.owingLocked())
		}
	}
	return confirmed
}
