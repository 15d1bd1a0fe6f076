// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/fifo"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/lag"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/region"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

const (
	// housekeepingInterval is how often an idle unit expires entries and forgets settled origins.
	housekeepingInterval = time.Second
	// lastCommitTimeout is how long End waits for the last commit. Without it, the results that were
	// acknowledged last are sent again after a restart.
	lastCommitTimeout = 2 * time.Second
	pollInterval      = time.Millisecond
)

// Config is what an operator is built from.
type Config struct {
	runtime.Setup
	Spec     Spec
	Upstream origin.Upstream
	// Open returns one log of the operator's stored state for each partition. If Open is nil, the state
	// is kept in memory only.
	Open func(ctx context.Context, partitions int) ([]keyed.Log, error)
	// Region, if set, commits the operator's state together with that of others. It requires Open, and
	// excludes Unwritten, Spec.Forwards and Spec.EventTime.
	Region *region.Region
	// MayLag, if set, reports whether the operator may begin to lag; see Spec.Lag. It is called on a lane, for each
	// run. Zero LagLimits stand for lag.DefaultLimits.
	MayLag    func() bool
	LagLimits lag.Limits
	// SimulatedPairTime makes each unit of Step.Work take that long, for a simulation in virtual time.
	SimulatedPairTime time.Duration
	// SimulatedLoadStep, if set, makes the operator sort even the smallest load. It is called on the lane before each
	// step that takes rows from a load queue.
	SimulatedLoadStep func()
	// Published, if set, returns the newest published epoch of the views downstream.
	Published func(*epoch.State) epoch.Number
	// LookupLags, if set, reports whether the table of a lookup lags. Its rows then belong to no epoch.
	LookupLags func() bool
	// DiskLow, if set, reports that a unit that lags must not add to its views.
	DiskLow func() bool
	// StoreBusy, if set, reports whether background work must wait so that the commits of writers need not.
	StoreBusy func() bool
	// LagsForever makes an operator that can queue its input drop that instead; see ast.ViewChanges.Discarded.
	LagsForever bool
	// Unwritten is set if the store is discarded with the process. Under Spec.DefersWrites, changes are then
	// written only to free memory, and before a pause or the end. It counts the units that have acknowledged
	// rows which the store lacks. The state must not be opened again unless it is zero.
	Unwritten *atomic.Int32
	// Discarded, if set, reports that the state will not be opened again, so that it can stay unwritten.
	Discarded func() bool
	// Fail is called when state can no longer be read or stored. Nothing is acknowledged afterwards.
	Fail func(error)
	// Failed, if set, returns an error once nothing may be stored any more.
	Failed func() error
	// Upgrading, if set, reports whether a node of the previous release may have to read the state.
	Upgrading func() bool
	// Missed, if set, describes the rows that the sources had read before the operator was added: their
	// greatest event time or origin.NoTime, and whether there were any of unknown time. It is called if there
	// is no stored state, until its answer is complete. It must not wait.
	Missed func() (latest int64, untimed, complete bool)
}

// Operator is a running operator with keyed state. It takes no input before Start has succeeded.
// Its methods are safe for concurrent use, and those with a context must not be called on a lane.
type Operator struct {
	*runtime.Base
	config Config
	// built is the plan that the operator was built with. Start reads it off the lanes, while a live
	// change may overwrite Plan; such a change keeps the definition of the state.
	built *model.Node
	form  *batch.KeyForm // nil if unbranched
	units []*unit
	kept  []atomic.Pointer[keptState] // by unit; nil between its start and its end
	// spec and branching change live, possibly during a step that has left its lane.
	spec      atomic.Pointer[Spec]
	branching atomic.Pointer[model.Branch]
	// routeGrowth is the factor by which the routes multiply a result, or 0 if that is small.
	routeGrowth atomic.Int64

	// watermark has the lateness subtracted and never decreases. The units share it, so that they agree
	// on which rows are late.
	watermark  atomic.Int64
	paused     atomic.Int32 // counts the pauses in effect
	throttled  atomic.Int32 // counts the calls of Throttle in effect
	buffering  atomic.Int32 // counts the calls of BufferInput in effect
	queueHolds atomic.Int32 // counts the calls of HoldQueue in effect
	retiring   atomic.Bool
	closing    atomic.Bool
	ticks      atomic.Int64 // the monotonic time of the last housekeeping

	keepsMemory   atomic.Bool // see KeepMemory
	silenceLogged atomic.Bool // see logSilence
	conflictMark  conflictMark

	resetAt atomic.Int64 // see Step.ResetAt
	joining joining
	aging   aging

	writer  *origin.Writer         // set before the units start
	changed atomic.Pointer[func()] // notifies the operators downstream
	// inherited has the streams of the results that were stored before a rescale. Several subtasks may
	// hold results of one such stream, so none raises its floor. It is set before the units start.
	inherited map[origin.Stream]*origin.Writer
	// inputs and inputTags have one entry for each input. They are set before the units start.
	inputs    []storedInput
	inputTags []origin.Stream

	lifecycle  fifo.Mutex // serializes Start and End
	logs       []keyed.Log
	started    bool
	stopNotify func()

	// mu guards next and the status of every unit.
	mu   sync.Mutex
	next uint64 // the number of the next result row
}

// New builds an operator without inputs attached.
func New(c Config) *Operator {
	built := *c.Plan
	built.Inputs, built.Routes = slices.Clone(built.Inputs), slices.Clone(built.Routes)
	o := &Operator{config: c, built: &built}
	config := runtime.Config{Stateless: true, Growth: c.Spec.inputGrowth()}
	if c.Spec.Retain == 0 {
		config.MaxInstances = c.Plan.Branch.InstancesOf(c.Subtask)
	}
	if c.Region != nil { // for the filters of the inputs; recordLoss must not wait for a commit
		c.Losses = c.Region.DelayLosses(c.Losses)
	}
	// An epoch or a pass waits for the results of a view, and those of a changeset leave together anyway.
	c.FlushesAtOnce = c.FlushesAtOnce || ast.IsGenerated(c.Plan.Definition)
	o.Base = runtime.NewBase(c.Setup, config, o)
	o.spec.Store(&c.Spec)
	o.setRouteGrowth(runtime.Growth(c.Plan))
	o.watermark.Store(origin.NoTime)
	o.branching.Store(c.Plan.Branch)
	if b := c.Plan.Branch; b != nil {
		o.form = batch.NewKeyForm(b.StorageName(), b.Schema)
	}
	branches := o.Node().Units(o.form != nil)
	o.kept = make([]atomic.Pointer[keptState], len(branches))
	for i, b := range branches {
		o.units = append(o.units, newUnit(o, i, len(branches), b))
	}
	return o
}

// Open implements runtime.Handler. The units exist from the start, because timers need no input.
func (o *Operator) Open(*lanes.Lane, *runtime.Branch) {}

// Handle implements runtime.Handler.
func (o *Operator) Handle(l *lanes.Lane, b *runtime.Branch, input int, in *batch.Batch) {
	b.State.(*unit).accept(l, input, in)
}

// Forwards reports whether input rows pass through the operator with their acknowledgements.
func (o *Operator) Forwards() bool { return o.config.Spec.Forwards }

// Start restores the stored state and starts the units. It may be called again after an error.
func (o *Operator) Start(ctx context.Context) error {
	o.lifecycle.Lock()
	defer o.lifecycle.Unlock()
	if o.started || o.closing.Load() {
		return nil
	}
	if err := o.checkEntrySize(); err != nil {
		return err
	}
	restored, err := o.restore(ctx)
	if err != nil {
		return err
	}
	o.started = true
	for i, u := range o.units {
		u.lane.Call(func(l *lanes.Lane) { u.start(l, restored[i]) })
	}
	if !o.Forwards() {
		o.changed.Store(new(o.config.Upstream.Publish(output{o})))
		o.stopNotify = o.config.Upstream.Notify(o.progressChanged)
	}
	o.Wake()
	return nil
}

// Wake makes the units check their timers. It must be called when the domain clock changes its rate.
func (o *Operator) Wake() {
	for _, u := range o.units {
		u.wake()
	}
}

// Touch reports the rows that wait for a commit as alive, and drives the work that depends on no event.
func (o *Operator) Touch(monoNS int64) {
	if snapshot, err := o.Clock.Snapshot(); err == nil && o.age(snapshot.Now.NS()) {
		o.Wake()
	}
	housekeeping := monoNS-o.ticks.Load() >= int64(housekeepingInterval)
	if housekeeping {
		o.ticks.Store(monoNS)
	} else if !slices.ContainsFunc(o.units, (*unit).active) {
		return
	}
	o.Base.Touch(monoNS)
	for _, u := range o.units {
		if s := u.read(); housekeeping || s.holding || s.ticking {
			u.lane.Post(u.Account().Task(func(l *lanes.Lane) { u.tick(l, monoNS, housekeeping) }))
		}
	}
}

// Idle reports whether Touch has nothing to do until the operator gets input. An operator with a large state is
// never idle, because it must spill when others need the memory.
func (o *Operator) Idle() bool {
	const maxIdleBytes = 1 << 20
	_, lifetime := o.lifetimes()
	ages := lifetime > 0 || o.spec.Load().Span > 0
	return !ages && !slices.ContainsFunc(o.units, (*unit).active) && o.sum().bytes < maxIdleBytes
}

// Reconfigure switches to a plan with the same relays and compatible state. The caller must have
// stopped all lanes.
func (o *Operator) Reconfigure(next *model.Node, spec Spec) {
	growth := o.GrowthOf(next)
	o.ReconfigureWith(next, growth+spec.inputGrowth())
	o.setRouteGrowth(growth)
	o.branching.Store(next.Branch)
	o.spec.Store(&spec)
	// A new Differ or extension may have rows to send. The operator must be busy even before its lanes
	// run again.
	o.mu.Lock()
	for _, u := range o.units {
		u.status.differing = u.status.started && u.changes != nil
		if u.status.started && u.extension != nil {
			u.status.extension = spec.Extension.Reconfigured(u.status.extension)
		}
	}
	o.mu.Unlock()
	o.Wake()
}

// Retire evicts every branch, so that the machines emit what they hold. It returns when the results
// are durable. The operator must get no input meanwhile. While an outbox is full, Retire keeps calling
// flush, which should flush the operators downstream.
func (o *Operator) Retire(ctx context.Context, flush func()) error {
	// Windows that the watermark has passed must leave first, or they would be marked as partial.
	if snapshot, err := o.Clock.Snapshot(); err == nil && o.spec.Load().EventTime {
		o.readProgress(snapshot.Now.NS(), origin.Idleness{}) // a unit with a full outbox has not read it
	}
	watermark := o.watermark.Load()
	if err := o.awaitFlushing(ctx, flush, func(s status) bool {
		return watermark == origin.NoTime || s.nextEvent == never || s.nextEvent > watermark
	}); err != nil {
		return err
	}
	for _, u := range o.units { // should the change be rejected, the rest of each window is partial
		u.lane.Call(func(*lanes.Lane) { o.raiseResetAt(u.meta.latest) })
	}
	o.retiring.Store(true)
	defer o.retiring.Store(false)
	return o.awaitFlushing(ctx, flush, func(s status) bool { return s.branches == 0 && !s.moving })
}

// awaitFlushing is await that also calls flush while a unit's outbox is full.
func (o *Operator) awaitFlushing(ctx context.Context, flush func(), done func(status) bool) error {
	return o.await(ctx, func(s status) bool {
		if s.full {
			flush()
		}
		return done(s)
	})
}

// Pause stops input and timers, and returns when the state is durable and all results have reached
// their relays. After an error the operator is running. Otherwise the caller must call resume once.
func (o *Operator) Pause(ctx context.Context) (resume func(), err error) {
	o.paused.Add(1)
	resume = func() {
		o.paused.Add(-1)
		o.Wake()
	}
	if err := o.await(ctx, func(s status) bool { return !s.moving && s.flushed }); err != nil {
		resume()
		return nil, err
	}
	return resume, nil
}

// Throttle lets a unit work only while input waits for it, until release is called. What the operator
// would emit meanwhile stays in its state, and does not make it busy.
func (o *Operator) Throttle() (release func()) {
	o.throttled.Add(1)
	return func() {
		o.throttled.Add(-1)
		o.Wake()
	}
}

// await flushes the routes until done holds for every unit that has started.
func (o *Operator) await(ctx context.Context, done func(status) bool) error {
	for _, u := range o.units {
		finished := false
		for range osclock.Attempts(ctx, pollInterval) {
			var s status
			u.lane.Call(func(l *lanes.Lane) {
				u.Run(l)
				s = u.read()
				s.moving = s.moving || u.stepping
				s.flushed = o.Node().Alive(l).Len() == 0
			})
			finished = !s.started || done(s)
			if finished {
				break
			}
			o.Flush()
		}
		if !finished {
			text := "it did not commit its state and send its results in time"
			return fault.New(fault.DomainBusy, "stateful.Pause", o.Plan.Ref, text, context.Cause(ctx))
		}
	}
	return nil
}

// End commits what is left, fails the input that is not durable and releases the state. Results that
// were not acknowledged stay in the stored outbox.
func (o *Operator) End(ctx context.Context, reason error) error {
	o.lifecycle.Lock()
	defer o.lifecycle.Unlock()
	if o.closing.Swap(true) {
		return nil
	}
	if o.stopNotify != nil {
		o.stopNotify()
	}
	last, cancel := osclock.WithTimeout(ctx, lastCommitTimeout)
	defer cancel()
	if o.config.Unwritten != nil && o.config.Unwritten.Load() > 0 {
		last = ctx // these rows would not be redelivered
	}
	if o.failed() == nil {
		_ = o.await(last, func(s status) bool { return !s.committing }) // a restart repeats what is lost
	}
	for _, u := range o.units {
		for range osclock.Attempts(context.WithoutCancel(ctx), pollInterval) {
			stepping := false // a step that reads from the disk needs its log
			u.lane.Call(func(l *lanes.Lane) {
				u.reason = reason
				u.Run(l)
				stepping = u.stepping || u.userCode.detached != nil
			})
			if !stepping {
				break
			}
		}
	}
	o.closeLogs()
	return nil
}

func (o *Operator) failed() error {
	if o.config.Failed == nil {
		return nil
	}
	return o.config.Failed()
}

// Parts returns the number of partitions of the state.
func (o *Operator) Parts() int { return len(o.units) }

// PartOf returns the partition of a key, which is nil for unbranched rows.
func (o *Operator) PartOf(key *batch.Key) int { return int(key.Group()) % len(o.units) }

// View calls f with the state of a partition, which f must not change or keep. It waits for a step in
// progress, so the state may include changes that are not durable yet. It returns false without
// calling f before the state is restored and after End.
func (o *Operator) View(part int, f func(keyed.State)) (loaded bool) {
	u := o.units[part]
	u.stateMu.Lock()
	defer u.stateMu.Unlock()
	if u.state == nil {
		return false
	}
	f(u.state)
	return true
}

// readProgress returns the progress upstream, and raises the watermark to it.
func (o *Operator) readProgress(now int64, idle origin.Idleness) origin.Progress {
	spec := o.spec.Load()
	if !spec.EventTime {
		idle.AwaitTimers = idle.AwaitTimers || spec.Idle.AwaitTimers
		p := o.config.Upstream.Progress(now, idle)
		if spec.Awaits != nil && spec.Awaits.Lookup {
			final := p.Final
			p = o.config.Upstream.InputProgress(0, now, idle)
			p.Final = final
		}
		return p
	}
	own := spec.Idle
	own.Memo = idle.Memo
	p := o.followPeers(o.config.Upstream.Progress(now, own), now, own)
	if p.Known && p.Time >= math.MinInt64+int64(spec.Lateness) {
		o.raiseWatermark(p.Time - int64(spec.Lateness))
	}
	return p
}

func (o *Operator) raiseWatermark(to int64) {
	for {
		if old := o.watermark.Load(); old >= to || o.watermark.CompareAndSwap(old, to) {
			return
		}
	}
}
