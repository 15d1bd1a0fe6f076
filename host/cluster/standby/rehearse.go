// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/node/wasmproc"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/state"
)

const (
	// readAhead is how many checkpoints are read before their guests are made. All are of live branches, which the node is about to hold anyway.
	readAhead   = 256
	budgetEvery = 50 * time.Millisecond
)

// unrestorable is a failure that lies with the guests or their state. Any other says nothing about them.
type unrestorable struct{ error }

func (u unrestorable) Unwrap() error { return u.error }

type overBudget time.Duration

func (b overBudget) Error() string {
	return fmt.Sprint("restoring the live branches takes more than ", time.Duration(b))
}

// rehearse restores the branches of a processor's roster. A stopped domain gets no guest call and no look at its clock (C-077).
func (s *Standby) rehearse(ctx context.Context, p processor, budget time.Duration) (unreadable []state.StateKey, _ error) {
	if p.domain.Status != registry.Running {
		return nil, nil
	}
	keys, err := s.listed(ctx, p)
	if err != nil {
		return nil, err
	}
	r, err := s.restore(ctx, p, keys, budget)
	return r.unreadable, err
}

func (s *Standby) read(ctx context.Context, place state.StateKey) (state.Checkpoint, error) {
	var found state.Checkpoint
	err := await(ctx, func(done func(error)) {
		s.config.Store.GetCheckpoint(place, func(c state.Checkpoint, err error) {
			found = c
			done(err)
		})
	})
	if err != nil {
		return state.Checkpoint{}, err
	}
	return found, nil
}

// restored is what a trial found.
type restored struct {
	unreadable []state.StateKey
	spent      time.Duration // processor time of all cores
}

// trial restores branches on all cores.
type trial struct {
	processor
	ctx    context.Context
	fail   context.CancelCauseFunc
	guest  func(*batch.Key, wasmproc.Saved) error
	budget time.Duration // 0 is none
	loaded chan branch
	room   chan struct{} // holds a value for each branch that is read and not restored

	mu     sync.Mutex
	result restored
}

type branch struct {
	key         *batch.Key
	fingerprint string
	saved       state.Checkpoint
	err         error
}

// restore makes and closes a guest for each key. It does not wait for a guest that overruns the budget; its fuel ends that.
func (s *Standby) restore(ctx context.Context, p processor, keys []*batch.Key, budget time.Duration) (restored, error) {
	module, err := s.config.Modules.Acquire(ctx, p.pin())
	if err != nil {
		return restored{}, err
	}
	now, readable := s.config.Now(p.domain)
	if !readable {
		keys = nil // which says nothing against the state
	}
	t := &trial{
		processor: p, guest: wasmproc.Rehearsal(p.plan, p.domain.Pace.String(), module, now), budget: budget,
		loaded: make(chan branch, readAhead), room: make(chan struct{}, readAhead),
	}
	t.ctx, t.fail = context.WithCancelCause(ctx)
	defer t.fail(nil)
	done := make(chan struct{})
	s.work.Go(func() {
		defer close(done)
		defer module.Release()
		var cores sync.WaitGroup
		for range coresFor(len(keys)) {
			cores.Go(t.work)
		}
		t.load(s.config.Store, keys)
		cores.Wait()
	})
	select {
	case <-done:
		return t.result, context.Cause(t.ctx)
	case <-t.ctx.Done():
		return restored{}, context.Cause(t.ctx)
	}
}

func coresFor(branches int) int { return min(branches, runtime.GOMAXPROCS(0)) }

// load reads the checkpoints in the order of the store.
func (t *trial) load(store *state.Store, keys []*batch.Key) {
	all := make([]branch, len(keys))
	for i, key := range keys {
		all[i] = branch{key: key, fingerprint: wasmproc.Fingerprint(key)}
	}
	slices.SortFunc(all, func(a, b branch) int { return cmp.Compare(a.fingerprint, b.fingerprint) })
	var reads sync.WaitGroup
	defer close(t.loaded)
	defer reads.Wait()
	for _, b := range all {
		select {
		case t.room <- struct{}{}:
		case <-t.ctx.Done():
			return
		}
		reads.Add(1)
		store.GetCheckpoint(t.place(b.fingerprint), func(c state.Checkpoint, err error) {
			defer reads.Done()
			b.saved, b.err = c, err
			t.loaded <- b
		})
	}
}

// work is the share of one core.
func (t *trial) work() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	spent := osclock.ThreadTime()
	watching, stop := context.WithCancel(t.ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer stop()
	watcher.Go(func() {
		osclock.Every(watching, budgetEvery, func() {
			if t.budget > 0 && spent() > t.budget {
				t.fail(unrestorable{overBudget(t.budget)})
			}
		})
	})
	for b := range t.loaded {
		if t.ctx.Err() == nil {
			t.try(b)
		}
		<-t.room
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.result.spent += spent()
}

func (t *trial) try(b branch) {
	switch {
	case fault.Has(b.err, fault.StateUnreadable):
		t.mu.Lock()
		defer t.mu.Unlock()
		t.result.unreadable = append(t.result.unreadable, t.place(b.fingerprint))
	case b.err != nil:
		t.fail(b.err)
	case len(b.saved.State) > 0:
		err := t.guest(b.key, wasmproc.Saved(b.saved))
		if fault.Has(err, fault.WasmStopped) || fault.Has(err, fault.WasmBudget) || fault.Has(err, fault.WasmMisuse) {
			t.fail(err) // of this node
		} else if err != nil {
			t.fail(unrestorable{err})
		}
	}
}
