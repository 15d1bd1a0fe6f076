// SPDX-License-Identifier: Apache-2.0

package wasmop

import (
	"cmp"
	"context"
	"crypto/rand"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/standby"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/wasmproc"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/checkpoints"
)

// Operator is a running WASM processor.
type Operator struct {
	*wasmproc.Processor
	backend *Backend
	ref     ident.Ref
	env     operator.Env
	store   *timedStore
	tracker *standby.Tracker // nil on a node without peers
	// timeouts is nil if no state outlives the process, or nothing can be marked.
	timeouts *timeoutRecord

	installed atomic.Pointer[revision]
	// pausedKeys are the branches that were live at the last pause. A replacement inherits them.
	pausedKeys atomic.Pointer[[]*batch.Key]
	inherited  []*batch.Key
	// unseeded is set if the stored list of live branches is from before a rescale.
	unseeded bool
	seeding  sync.Once
}

var _ operator.Stateful = (*Operator)(nil)

// revision is what one committed revision says about a processor.
type revision struct {
	plan      *model.WASM
	lifetimes *registry.Lifetimes
}

// New builds a processor that has no inputs attached yet.
func (b *Backend) New(plan *model.WASM, s runtime.Setup, env operator.Env) (*Operator, error) {
	d, ref := env.Domain, plan.Ref
	o := &Operator{backend: b, ref: ref, env: env, store: &timedStore{Checkpoints: b.config.Checkpoints, failed: env.Failed}}
	o.env.Predecessor, o.env.Rescaled = nil, nil // a chain of replaced operators must not stay reachable
	if b.node.Standby != nil {
		o.store.Checkpoints = checkpoints.New(b.node.Store, b.node.Log).During(b.node.Standby.Primary(d, env.Shard))
	}
	private := *plan
	private.Node = *s.Plan
	var err error
	o.Processor, err = wasmproc.New(wasmproc.Config{
		Plan: &private, Subtask: env.Subtask, Targets: s.Targets, Modules: b.config.Modules,
		Checkpoints: o.store, Resets: resets{o}, Losses: s.Losses,
		DomainCreated: uint64(d.Created), DomainType: d.Pace.String(),
		Created: uint64(d.Definitions.At(registry.Key{Kind: ref.Kind, Name: ref.Name}).Created),
		Schemas: plan.Schemas(), Lifetimes: d.Lifetimes(ref.Name),
		Clock: s.Clock, Now: env.Clock.Now, Lanes: s.Lanes, Benches: s.Benches, Alloc: s.Alloc, Log: s.Log,
		Random: func(b []byte) { _, _ = rand.Read(b) },
	})
	if err != nil {
		return nil, err
	}
	if s.Losses != nil && !b.node.Transient {
		o.timeouts = &timeoutRecord{op: o, losses: s.Losses, lock: make(chan struct{}, 1)}
	}
	o.inherit(env.Predecessor, plan)
	for _, old := range env.Rescaled {
		o.inherit(old, plan)
		o.unseeded = true
	}
	context.AfterFunc(env.Context, o.CloseDetached)
	o.installed.Store(&revision{plan, d.Lifetimes(ref.Name)})
	context.AfterFunc(env.Context, env.Clock.Notify(o.Recheck))
	if b.node.Standby != nil {
		o.tracker = b.node.Standby.Track(d, ident.Task{Ref: ref, Subtask: env.Subtask}, o.Processor)
	}
	return o, nil
}

// inherit takes over those live branches of a replaced operator that belong to o's subtask, and their
// guests that wait for timeouts.
func (o *Operator) inherit(from operator.Stateful, plan *model.WASM) {
	old, ok := from.(*Operator)
	if ok && o.timeouts != nil && old.timeouts.checked.Load() {
		o.timeouts.checked.Store(true)
	}
	if !ok || !old.installed.Load().plan.Branch.SameStoredKeys(plan.Branch) {
		return
	}
	o.Inherit(old.Processor)
	var form *batch.KeyForm
	if plan.Branch != nil {
		form = batch.NewKeyForm(plan.Branch.StorageName(), plan.Branch.Schema)
	}
	for _, key := range *cmp.Or(old.pausedKeys.Load(), new([]*batch.Key)) {
		if form != nil { // the fields of the key may have new names
			key = form.Unpack(key.Text, []byte(key.Packed()))
		}
		if !o.env.Subtask.Parallel() || o.env.Subtask.Holds(key.Group()) {
			o.inherited = append(o.inherited, key)
		}
	}
}

// seed stores the inherited branches after a rescale, because the subtask may move before it revives them.
func (o *Operator) seed(ctx context.Context) {
	o.seeding.Do(func() {
		if o.unseeded && o.tracker != nil {
			o.tracker.Seed(ctx, o.inherited)
		}
	})
}

// NeedsPause reports whether a change of plan concerns the processor's guests, which must be paused
// for that.
func NeedsPause(old, next *model.WASM) bool {
	return old.Module != next.Module || old.MaxFuel != next.MaxFuel || old.MaxMemory != next.MaxMemory ||
		old.GlobalLog != next.GlobalLog || old.ResetRejected != next.ResetRejected
}

// Pause implements operator.Stateful.
func (o *Operator) Pause(ctx context.Context, next model.Module) (resume func(), err error) {
	p, err := o.Processor.Pause(ctx)
	if err != nil {
		return nil, err
	}
	resume = func() {
		o.pausedKeys.Store(nil)
		p.Resume(o.env.Context)
	}
	if err := p.Alter(ctx, cmp.Or(next, o.installed.Load().plan.Module)); err != nil {
		resume()
		return nil, err
	}
	o.pausedKeys.Store(new(o.Processor.Instances()))
	return resume, nil
}

// End stores the timeoutRecord while the guests still exist, and then ends the processor.
func (o *Operator) End(ctx context.Context, reason error) error {
	if o.timeouts != nil {
		o.timeouts.finish(ctx)
	}
	return o.Processor.End(ctx, reason)
}

// Drain implements operator.Stateful.
func (o *Operator) Drain() bool { return o.Quiesce() }

// Retire implements operator.Stateful. Guests have no keyed state, and emit their rows in Pause.
func (o *Operator) Retire(context.Context, func()) error { return nil }

// Idle implements operator.Stateful. The upkeep also evicts the branches of guests.
func (o *Operator) Idle() bool { return false }

// Observation has only the restarts of guests. A failing guest blocks its source, which reports that.
func (o *Operator) Observation(runtime.Detail) runtime.Observation {
	return runtime.Observation{GuestRestarts: o.GuestRestarts()}
}

// Deadlines has the earliest timeout that a guest waits for. It must not be called on a lane.
func (o *Operator) Deadlines(int64) runtime.Deadlines {
	d := runtime.NoDeadlines()
	d.Domain = o.NextTimeout()
	return d
}

// Wake makes the guests run the timeouts that are due.
func (o *Operator) Wake() { o.Recheck() }

// RetentionHints implements operator.Stateful.
func (o *Operator) RetentionHints() (drain, timer string) {
	return "its guests keep rows after nervix_flush; emit or decide every held row there",
		"let the guest release rows on a timeout"
}

// Snapshot implements operator.Stateful. Guest state is checkpointed after every callback, so only
// the list of live branches and the timeoutRecord remain to be stored.
func (o *Operator) Snapshot(ctx context.Context) {
	o.seed(ctx)
	if o.timeouts != nil {
		_ = o.timeouts.update(ctx) // no checkpoint depends on it
	}
	if o.tracker != nil {
		o.tracker.Flush(ctx)
	}
}

// Restore implements operator.Stateful. A branch that is not restored here is restored by its next row.
func (o *Operator) Restore(ctx, intake context.Context) {
	var recording sync.WaitGroup
	defer recording.Wait()
	if o.timeouts != nil {
		recording.Go(func() { o.timeouts.run(ctx) })
	}
	o.seed(ctx)
	if len(o.inherited) > 0 {
		retry(intake, func(ctx context.Context) error { return o.Revive(ctx, o.inherited) })
		o.inherited = nil
	}
	if o.tracker != nil {
		o.tracker.Run(ctx, intake)
	}
}

// CanInstall implements operator.Stateful. A change finds the processor unpaused if the pause was
// made on an earlier execution, or for a leader that has since been replaced.
func (o *Operator) CanInstall(d *registry.Domain, g *model.Graph) bool {
	old, l := o.installed.Load(), d.Lifetimes(o.ref.Name)
	// Without peers no pause is ever lost. Should a reset arrive unannounced all the same, each stale
	// instance is discarded at its next checkpoint.
	sameState := old.lifetimes.Epoch() == l.Epoch() && (old.lifetimes.Highest == l.Highest || o.tracker == nil)
	return o.Paused() || (sameState || o.resetsOtherSubtask(old.lifetimes, l)) &&
		!NeedsPause(old.plan, model.Find[model.WASM](g, o.ref.Name))
}

// resetsOtherSubtask reports whether two revisions differ only by the reset of a branch that o does not hold.
func (o *Operator) resetsOtherSubtask(old, now *registry.Lifetimes) bool {
	if old.Epoch() != now.Epoch() || !singleReset(old, now) || len(now.Reset.Branch) < 2 {
		return false
	}
	group, err := strconv.ParseUint(now.Reset.Branch[:2], 16, 8) // a fingerprint begins with the key group
	return err == nil && !o.env.Subtask.Holds(uint8(group))
}

// Install implements operator.Stateful.
func (o *Operator) Install(d *registry.Domain, g *model.Graph) {
	next := &revision{model.Find[model.WASM](g, o.ref.Name), d.Lifetimes(o.ref.Name)}
	o.installed.Store(next)
	o.Follow(next.plan, next.lifetimes)
}

// Instances implements operator.Stateful.
func (o *Operator) Instances() int { return o.Node().Branches() }

// retry calls f with exponential backoff until it succeeds or ctx ends.
func retry(ctx context.Context, f func(context.Context) error) {
	backoff := osclock.Backoff{Min: 100 * time.Millisecond, Max: 5 * time.Second}
	for f(ctx) != nil {
		if osclock.Wait(ctx, backoff.Next()) != nil {
			return
		}
	}
}
