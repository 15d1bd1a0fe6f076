// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
)

const (
	// readAhead bounds the checkpoints that have been read but not yet restored.
	readAhead = 128
	// limitPollInterval is how often the CPU time of a running restore is checked.
	limitPollInterval = 50 * time.Millisecond
)

// limits bound the CPU time of each worker of a validation. Zero means no limit.
type limits struct {
	branch time.Duration // one restore that exceeds it fails the validation
	total  time.Duration // all restores together that exceed it fail the validation
	window time.Duration // after it, the remaining branches are skipped and the validation succeeds
}

// limitError reports that limits.branch or limits.total was exceeded.
type limitError struct {
	what  string
	limit time.Duration
}

func (e *limitError) Error() string {
	return fmt.Sprintf("restoring %s takes more than %s of CPU time", e.what, e.limit)
}

// validateLive validates the checkpoints of an operator's live branches. It does nothing for a
// stopped domain, which must neither run user code nor read its clock.
func (s *Standby) validateLive(
	ctx context.Context, d *registry.Domain, op part, l limits,
) (unreadable []operator.StateKey, _ error) {
	if d.Status != registry.Running {
		return nil, nil
	}
	keys, err := s.liveBranches(ctx, d, op)
	if err != nil {
		return nil, err
	}
	r, err := s.validate(ctx, d, op, keys, l)
	return r.unreadable, err
}

type validationResult struct {
	unreadable []operator.StateKey
	branches   int           // the number that were not skipped
	spent      time.Duration // CPU time of all workers
	slowest    time.Duration // CPU time of the slowest branch
}

// A validation restores checkpoints into temporary instances. One goroutine reads the checkpoints,
// and one worker per core restores them.
type validation struct {
	op       operator.Recoverable
	restorer operator.Restorer
	now      vtime.Logical
	limits   limits

	ctx      context.Context
	fail     context.CancelCauseFunc
	skipRest atomic.Bool // the window has ended
	// A slot is taken before each read and freed after the restore. loaded has the same capacity,
	// so the store's callback never blocks.
	slots  chan struct{}
	loaded chan branch

	mu     sync.Mutex
	result validationResult
}

type branch struct {
	key         *batch.Key
	fingerprint string
	checkpoint  operator.Checkpoint
	err         error // from reading the checkpoint
}

// validate restores the checkpoints of the given branches. It returns at the first failure, without
// waiting for restores in progress: the operator's own limits end those, and Close waits for them.
func (s *Standby) validate(
	ctx context.Context, d *registry.Domain, op operator.Recoverable, keys []*batch.Key, l limits,
) (validationResult, error) {
	restorer, err := op.Load(ctx)
	if err != nil {
		return validationResult{}, err
	}
	now, readable := s.config.Clocks.Now(d)
	if !readable {
		keys = nil // nothing can run without a clock, and that is no reason for a reset
	}
	v := &validation{
		op: op, restorer: restorer, now: now, limits: l,
		slots: make(chan struct{}, readAhead), loaded: make(chan branch, readAhead),
	}
	v.ctx, v.fail = context.WithCancelCause(ctx)
	defer v.fail(nil)
	done := make(chan struct{})
	s.work.Go(func() {
		defer close(done)
		defer restorer.Release()
		var workers sync.WaitGroup
		for range workersFor(len(keys)) {
			workers.Go(v.work)
		}
		v.load(s.config.Store, keys)
		workers.Wait()
	})
	select {
	case <-done:
		return v.result, context.Cause(v.ctx)
	case <-v.ctx.Done():
		return validationResult{}, context.Cause(v.ctx)
	}
}

func workersFor(branches int) int { return max(1, min(branches, runtime.GOMAXPROCS(0))) }

func (v *validation) ended() bool { return v.skipRest.Load() || v.ctx.Err() != nil }

// load reads the checkpoints in the store's key order, so that neighbours share a block.
func (v *validation) load(store *state.Store, keys []*batch.Key) {
	all := make([]branch, len(keys))
	for i, key := range keys {
		all[i] = branch{key: key, fingerprint: v.op.Fingerprint(key)}
	}
	slices.SortFunc(all, func(a, b branch) int { return cmp.Compare(a.fingerprint, b.fingerprint) })
	var reads sync.WaitGroup
	defer close(v.loaded)
	defer reads.Wait()
	for _, b := range all {
		v.slots <- struct{}{}
		if v.ended() {
			return
		}
		reads.Add(1)
		store.GetCheckpoint(v.op.StateKey(b.fingerprint), func(c operator.Checkpoint, err error) {
			defer reads.Done()
			b.checkpoint, b.err = c, err
			v.loaded <- b
		})
	}
}

// work restores branches on a locked thread, whose CPU clock therefore measures nothing else. A
// second goroutine polls that clock, since a restore may not return for a long time.
func (v *validation) work() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	spent := osclock.ThreadTime()
	var started atomic.Int64 // the value of spent when the current branch began
	ctx, stop := context.WithCancel(v.ctx)
	var poller sync.WaitGroup
	defer poller.Wait()
	defer stop()
	poller.Go(func() {
		osclock.Every(ctx, limitPollInterval, func() {
			// Read the clock first. In the other order, a poller that is descheduled between the two
			// reads would charge several restores to one branch.
			total := spent()
			v.enforce(total-time.Duration(started.Load()), total)
		})
	})
	for b := range v.loaded {
		if !v.ended() {
			v.restore(b)
			total := spent()
			took := total - time.Duration(started.Swap(int64(total)))
			v.enforce(took, total)
			v.count(took)
		}
		<-v.slots
	}
}

// enforce applies the limits to a worker's CPU time, for its current branch and in total.
func (v *validation) enforce(current, total time.Duration) {
	switch l := v.limits; {
	case l.branch > 0 && current > l.branch:
		v.fail(&operator.UnrestorableError{Err: &limitError{"one branch", l.branch}})
	case l.total > 0 && total > l.total:
		v.fail(&operator.UnrestorableError{Err: &limitError{"the live branches under --recovery-budget", l.total}})
	case l.window > 0 && total > l.window:
		v.skipRest.Store(true)
	}
}

func (v *validation) count(took time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.result.branches++
	v.result.spent += took
	v.result.slowest = max(v.result.slowest, took)
}

func (v *validation) restore(b branch) {
	switch {
	case state.IsCorrupt(b.err):
		v.mu.Lock()
		defer v.mu.Unlock()
		v.result.unreadable = append(v.result.unreadable, v.op.StateKey(b.fingerprint))
	case b.err != nil:
		v.fail(b.err)
	case len(b.checkpoint.State) > 0:
		if err := v.restorer.Restore(b.key, b.checkpoint, v.now); err != nil {
			v.fail(err)
		}
	}
}
