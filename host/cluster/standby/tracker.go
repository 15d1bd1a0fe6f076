// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/replica"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
)

const (
	// A changed list is written after listInterval plus listIntervalPerBranch for each branch, so
	// rewriting it takes a constant share of the CPU however long it is.
	listInterval          = 100 * time.Millisecond
	listIntervalPerBranch = 100 * time.Microsecond
	maxReviveBackoff      = 5 * time.Second
	// The cost of a restore is measured on up to sampleBranches. The next sample follows after
	// sampleIdleFactor times as long as the last one took, but not before sampleInterval.
	sampleBranches   = 32
	sampleInterval   = time.Second
	sampleIdleFactor = 200
)

// Tracker replicates the list of a running operator's live branches, and estimates how long a
// failover would take to restore them. It is safe for concurrent use.
//
// The list is only a hint. A branch that it omits keeps its checkpoint and is restored by its next
// row, so no acknowledgement waits for the list and failed writes are simply retried.
type Tracker struct {
	standby    *Standby
	primary    *replica.Primary
	ref        ident.Ref
	subtask    ident.Subtask
	live       operator.LiveBranches
	generation ident.Generation
	warning    atomic.Pointer[string]
	revived    atomic.Bool // until it is set, the stored list is more complete than live

	lock             chan struct{} // a cancellable mutex for the fields below
	written          uint64        // the turnover that the stored list reflects
	branches         int
	sample           []*batch.Key
	sampleDue        osclock.Deadline
	average, slowest time.Duration // CPU time per restore in the last sample
}

// Track returns a Tracker for a subtask in a shard that this node owns.
func (s *Standby) Track(d *registry.Domain, task ident.Task, live operator.LiveBranches) *Tracker {
	return &Tracker{
		standby: s, primary: s.Primary(d, d.ShardOfTask(task)), ref: task.Ref, subtask: task.Subtask, live: live,
		generation: d.Generation,
		lock:       make(chan struct{}, 1), sampleDue: osclock.After(0),
	}
}

// Warning explains why a failover would be slow or close to a limit. It is usually empty.
func (t *Tracker) Warning() string {
	if text := t.warning.Load(); text != nil {
		return *text
	}
	return ""
}

// Run revives the branches of the stored list, then keeps the list current until ctx ends. If intake
// ends during the first step, as it does when a drain begins, Run leaves the list unchanged.
func (t *Tracker) Run(ctx, intake context.Context) {
	retry := osclock.Backoff{Min: listInterval, Max: maxReviveBackoff}
	for t.revive(intake) != nil {
		if osclock.Wait(intake, retry.Next()) != nil {
			return
		}
	}
	t.revived.Store(true)
	for tick := range osclock.Ticks(ctx, listInterval) {
		tick.Interval = listInterval + time.Duration(t.update(ctx, true))*listIntervalPerBranch
	}
}

// Flush writes the list now. Call it before a planned move.
func (t *Tracker) Flush(ctx context.Context) {
	if t.revived.Load() {
		t.update(ctx, false)
	}
}

// Seed replaces the stored list with the branches that a subtask has taken over in a rescale. Call it
// before Run. The list then applies even if the subtask moves before it has revived them.
func (t *Tracker) Seed(ctx context.Context, keys []*batch.Key) {
	if _, op := t.committed(); op != nil && t.primary.Replicas() > 0 {
		_ = t.write(ctx, op, keys) // the list is only a hint
	}
}

func (t *Tracker) revive(ctx context.Context) error {
	d, op := t.committed()
	if op == nil || t.primary.Replicas() == 0 { // the list is not maintained without replicas
		return nil
	}
	keys, err := t.standby.liveBranches(ctx, d, part{op, t.subtask})
	if len(keys) == 0 {
		return err
	}
	return t.live.Revive(ctx, keys)
}

// update writes the list if it has changed. With sampling, it also takes a sample if one is due.
func (t *Tracker) update(ctx context.Context, sampling bool) (branches int) {
	select {
	case t.lock <- struct{}{}:
		defer func() { <-t.lock }()
	case <-ctx.Done():
		return 0
	}
	turnover := t.live.Turnover()
	changed, due := turnover != t.written, sampling && t.branches > 0 && t.sampleDue.Left() <= 0
	if t.primary.Replicas() == 0 || !changed && !due {
		return t.branches
	}
	d, op := t.committed()
	if op != nil && changed && t.write(ctx, op, t.live.Instances()) == nil {
		t.written = turnover
	}
	if op != nil && due {
		t.measure(ctx, d, op)
	}
	if text := t.assess(); text == "" {
		t.warning.Store(nil)
	} else if t.warning.Swap(&text) == nil {
		t.standby.config.Log.Warn("state is slow to restore", "domain", t.ref.Domain, "processor", t.ref.Name, "reason", text)
	}
	return t.branches
}

// committed returns the newest definition of the operator, or nil if the tracked run has ended.
func (t *Tracker) committed() (*registry.Domain, operator.Recoverable) {
	d := t.standby.state.Load().Domains[t.ref.Domain]
	if d == nil || d.Status != registry.Running || d.Generation != t.generation {
		return nil, nil
	}
	operators, _ := t.standby.config.Catalog.Operators(d) // the engine reports a graph that cannot be built
	for _, op := range operators {
		if op.Ref() == t.ref {
			return d, op
		}
	}
	return nil, nil
}

func (t *Tracker) write(ctx context.Context, op operator.Recoverable, keys []*batch.Key) error {
	t.branches, t.sample = len(keys), slices.Clone(keys[:min(len(keys), sampleBranches)])
	old, err := t.standby.readLiveList(ctx, part{op, t.subtask})
	// If ctx has ended, keys may lack branches that were closed by the shutdown. They must stay listed.
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	list := operator.Checkpoint{State: encodeLiveList(t.generation, keys), Revision: old.Revision + 1}
	return await(ctx, func(done func(error)) { t.primary.Put(part{op, t.subtask}.liveList(), list, 0, done) })
}

func (t *Tracker) measure(ctx context.Context, d *registry.Domain, op operator.Recoverable) {
	began, limit := osclock.Mono(), t.standby.config.RestoreLimit
	result, err := t.standby.validate(ctx, d, op, t.sample, limits{branch: limit, window: failoverWindow})
	t.sampleDue = osclock.After(max(sampleInterval, sampleIdleFactor*osclock.Mono().Sub(began)))
	t.average, t.slowest = result.spent/time.Duration(max(1, result.branches)), result.slowest
	if _, exceeded := errors.AsType[*limitError](err); exceeded {
		t.average, t.slowest = limit, limit
	}
}

// assess returns the text of Warning. It warns from half of each limit.
func (t *Tracker) assess() string {
	limit, budget := t.standby.config.RestoreLimit, t.standby.config.Budget
	if t.branches > 0 && t.slowest > limit/2 {
		return fmt.Sprintf("restoring one branch takes about %s, and beyond %s a failover resets all branches; "+
			"make the state smaller or faster to restore", t.slowest.Round(limit/50), limit)
	}
	consequence := "rows are delayed for up to that long after a failover"
	if budget > 0 {
		limit, consequence = budget, fmt.Sprintf("beyond --recovery-budget %s a failover resets them all", budget)
	}
	total := t.average * time.Duration(t.branches) / time.Duration(workersFor(t.branches))
	if total <= limit/2 {
		return ""
	}
	return fmt.Sprintf("restoring %d live branches takes about %s, and %s; "+
		"lower TTL or MAX INSTANCES, or make the state faster to restore", t.branches, total.Round(limit/50), consequence)
}
