// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/fifo"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/clock/timekeeper"
	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/engine/pauseplan"
	"github.com/nervix-go/nervix/host/flow/budget"
	"github.com/nervix-go/nervix/host/flow/epoch/driver"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/region"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/upstream"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
)

var errStopped = errors.New("the domain has stopped")

// execution is one run of a shard on this node. Nothing in it is reused by a later execution.
type execution struct {
	engine *Engine
	shard  ident.ShardID
	built  *registry.Domain // the revision it began with, which fixes its generation and ownership epoch
	clock  *timekeeper.Handle
	serial uint64 // from sampleSerial

	lease        *connector.Lease // nil on a node without peers
	leaseExpired func()

	// Lanes and their working memory are not shared, so a panic cannot corrupt another domain.
	exec    *lanes.Executor
	benches runtime.Benches
	alloc   *budget.Account
	failure atomic.Pointer[fault.Error]

	evaluations evaluations
	schedule    upkeepSchedule
	tableOrder  tableOrder // used by the reconciler

	topology atomic.Pointer[topology] // stored by the reconciler, with traffic.mu held
	// pauseStep is the step that a pause is executing, or nil.
	pauseStep atomic.Pointer[pauseplan.Step]
	quiesced  atomic.Pointer[diff] // the change that Quiesce has drained for, until it resumes
	traffic   traffic
	tables    tables
	hub       upstream.Hub
	streams   streams
	epochs    epochs
	region    *region.Region // may be nil

	changedAt atomic.Int64                // when topology was last stored, in monotonic nanoseconds
	repeating atomic.Pointer[[]ident.Ref] // see mayRepeat

	// changing is held while components stop or start outside of teardown.
	changing  fifo.Mutex
	polling   *taskGroup // asks other shards for their progress; guarded by changing
	pollers   atomic.Pointer[[]*progressPoller]
	lingering lingering
	// releasedFor is the beginning of the last relocation that stopped components of the current topology, or 0 if
	// none has. It is guarded by changing.
	releasedFor ident.Revision
	// accepting is set once links may bring rows. It is guarded by engine.mu.
	accepting       bool
	peersDelivering atomic.Bool // a sink of another shard is slow but working

	// Each context ends no later than the one before it.
	authority context.Context // ends when the execution is revoked or the engine closes
	abort     context.CancelFunc
	tasks     *taskGroup // ends when the execution starts to close or panics
	intake    *taskGroup // ends when it stops accepting rows

	started <-chan struct{} // closed when result is final
	result  startResult
	opened  atomic.Int64 // counts the components whose first attempt to open has ended

	closing      sync.Once
	closed       <-chan struct{} // closed when closeErr is final
	closeErr     error
	sinkUnclosed func()        // reports that a sink may still be writing
	removed      chan struct{} // closed when the reconciler has let go of the execution
}

// startResult is the outcome of opening an execution's components. It is zero if the start was
// interrupted, which says nothing about the domain.
type startResult struct {
	opened   bool
	err      error
	retrying error // what a resumed execution could not open at the first attempt
}

func newExecution(e *Engine, shard ident.ShardID, d *registry.Domain) *execution {
	x := &execution{engine: e, shard: shard, built: d, serial: sampleSerial.Add(1), removed: make(chan struct{})}
	if e.config.Leased {
		x.lease = connector.NewLease(vtime.Boot{})
	}
	x.clock = e.config.Clocks.Retain(shard.Domain, d.Generation)
	x.streams.feed = e.taps.NewFeed(shard.Domain, x.clock.Now)
	x.exec = lanes.Recovering(e.config.Lanes, x.panicked)
	x.alloc = e.budget.Open()
	x.benches = runtime.NewBenches(x.exec, x.alloc, e.config.Simulation.random)
	x.evaluations.x = x
	x.benches.SetMeters(x.evaluations.newMeter)
	x.authority, x.abort = context.WithCancel(e.ctx)
	x.tasks = x.newTaskGroup(x.authority)
	x.intake = x.newTaskGroup(x.tasks.ctx)
	x.hub.Streams = e.streamsOf(d)
	x.hub.Now = func() int64 { return osclock.UTC().NS() }
	x.epochs.Shard = driver.NewShard(func() int64 {
		now, _ := x.clock.Now() // operators do not run without a clock
		return now.NS()
	})
	x.epochs.ungrouped = make(map[*instance]*component)
	x.region = x.newRegion()
	x.hub.Skew = d.Pacing.Skew
	x.topology.Store(&topology{graph: &model.Graph{}, whole: outline.Empty()})
	return x
}

// current returns the topology that runs now.
func (x *execution) current() *topology { return x.topology.Load() }

// find returns a running component, or nil. x may be nil.
func (x *execution) find(task ident.Task) *component {
	if x == nil {
		return nil
	}
	return x.current().find(task)
}

func (x *execution) ended() bool { return x.tasks.ctx.Err() != nil }

// start opens the components in the background. With resume, one that cannot be opened is retried
// instead of failing the start. No sink is opened before sinksAt.
func (x *execution) start(resume bool, sinksAt vtime.Boot) {
	t := x.current()
	x.tasks.spawn(func(ctx context.Context) { osclock.Every(ctx, upkeepInterval, x.upkeep) })
	x.started = x.intake.spawn(func(ctx context.Context) {
		if result := t.open(ctx, resume, deadlineAt(sinksAt)); result.opened || ctx.Err() == nil {
			x.result = result
		}
		x.engine.mu.Lock()
		defer x.engine.mu.Unlock()
		x.accepting = x.result.opened
		x.engine.broadcastLocked()
	})
}

// open starts the sinks first and the sources last, so that no row waits for a component to open.
func (t *topology) open(ctx context.Context, resume bool, sinksAt osclock.Deadline) (result startResult) {
	order := []role{sink, processor, source}
	if sinksAt.Left() > 0 { // use the wait to load the processors' code
		order = []role{processor, sink, source}
	}
	if t.domain != nil && t.domain.Flushing { // a broken sink delays only the rows that go to it
		order, resume = order[:2], true
	}
	for _, r := range order {
		if r == sink {
			if err := osclock.WaitUntil(ctx, sinksAt); err != nil {
				return startResult{err: err}
			}
		}
		for _, c := range t.withRole(r) {
			if err := c.open(); err != nil {
				if !resume || ctx.Err() != nil {
					return startResult{err: err}
				}
				result.retrying = errors.Join(result.retrying, err)
				c.retryOpen(err)
			}
		}
	}
	for _, c := range t.components {
		c.restore()
	}
	result.opened = true
	return result
}

// startResult returns the outcome of the start, if there is one yet.
func (x *execution) startResult() (_ startResult, done bool) {
	select {
	case <-x.started:
		return x.result, true
	default:
		return startResult{}, false
	}
}

// interrupted reports whether the execution was stopped before its start had an outcome.
func (x *execution) interrupted() bool {
	result, done := x.startResult()
	return done && !result.opened && result.err == nil && x.failed() == nil
}

func (x *execution) extendLease(until vtime.Boot) {
	if x.lease != nil {
		x.lease.Extend(until)
	}
}

// revoke stops the sources and sinks from working and interrupts any drain. It does not block.
func (x *execution) revoke() {
	x.abort()
	if x.lease != nil {
		x.lease.Revoke()
	}
}

// closeContext returns a context for closing connectors. It lasts for timeout, but at least for
// closeTimeout, and ends closeTimeout after the execution loses its authority.
func (x *execution) closeContext(timeout time.Duration) (context.Context, func()) {
	ctx, cancel := osclock.WithTimeout(context.Background(), max(timeout, closeTimeout))
	stop := context.AfterFunc(x.authority, func() {
		_ = osclock.Wait(ctx, closeTimeout)
		cancel()
	})
	return ctx, func() {
		stop()
		cancel()
	}
}

// close fails the remaining rows and releases everything but the lanes. It returns the errors of the
// sinks that did not finish within timeout. It may be called more than once.
func (x *execution) close(timeout time.Duration) error {
	ctx, cancel := x.closeContext(timeout)
	defer cancel()
	defer x.revoke()
	x.closing.Do(func() {
		closed := make(chan struct{})
		x.closed = closed
		go func() {
			defer close(closed)
			x.closeErr = x.teardown(ctx)
		}()
	})
	// A panic may have left a lock held, in which case the teardown never finishes.
	if err := receive(ctx, x.closed); err != nil && x.failed() != nil {
		return err
	}
	<-x.closed
	return x.closeErr
}

// teardown guards each step separately, so that every connector is closed even after a panic.
func (x *execution) teardown(ctx context.Context) error {
	defer x.alloc.Close()
	x.tasks.cancel()
	x.changing.Lock() // waits for a relocation that is stopping components
	defer x.changing.Unlock()
	x.cutInlets()
	x.stopIntake(ctx)
	x.closeSources(ctx, closeTimeout/2) // leaves time for the sinks
	x.guarded(x.streams.close)
	t := x.current()
	err := x.stopComponents(ctx, t.components)
	// The relays close first, so that the consumers which leave make no room for waiting batches.
	for _, r := range t.relays.All() {
		x.guarded(r.Close)
	}
	for _, out := range t.outlets {
		x.guarded(func() { out.Retire(errStopped) })
	}
	x.clock.End()
	if x.polling != nil {
		x.polling.stop()
	}
	if x.epochs.following != nil {
		x.epochs.following.stop()
	}
	x.tasks.stop()
	x.guarded(x.storeFinalTraffic)
	return err
}

// stopIntake stops the sources from reading and ends all attempts to open components. Rows in flight continue.
func (x *execution) stopIntake(ctx context.Context) {
	x.intake.stop()
	var wg sync.WaitGroup
	for _, c := range x.current().components {
		wg.Go(func() { c.stopIntake(ctx) })
	}
	wg.Wait()
}

// closeSources closes the sources that stayed open after stopIntake to acknowledge rows.
func (x *execution) closeSources(ctx context.Context, timeout time.Duration) {
	ctx, cancel := osclock.WithTimeout(ctx, timeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, c := range x.current().withRole(source) {
		wg.Go(func() {
			defer x.contain()
			c.warnUnclosed(c.op.(sourceRunner).CloseSource(ctx))
		})
	}
	wg.Wait()
}

// stopComponents stops components and returns the errors of the sinks among them. The sinks stop last
// and concurrently, because each may need all the time that ctx allows.
//
// Sources with rows in flight must come first, as they do in topology.components. Otherwise the
// remaining readers of a relay could acknowledge rows that a stopped one never saw.
func (x *execution) stopComponents(ctx context.Context, components []*component) error {
	for _, c := range components {
		if c.role != sink {
			_ = c.stop(ctx) // logged; only sinks have effects that outlast the execution
		}
	}
	errs := make([]error, len(components))
	var wg sync.WaitGroup
	for i, c := range components {
		if c.role == sink {
			wg.Go(func() { errs[i] = c.stop(ctx) })
		}
	}
	wg.Wait()
	err := errors.Join(errs...)
	if err != nil {
		x.sinkUnclosed()
		x.engine.sinkUnclosed.Store(true)
	}
	return err
}

// save calls write to store positions or traffic, and calls durable when this node and the shard's
// replicas have the result. If the ownership epoch has ended, durable is never called: the execution
// is about to be revoked, and its sources must not be acknowledged.
func (x *execution) save(changed state.Selection, write func() state.Ticket, durable func(error)) {
	replicas := x.engine.config.Standby
	if replicas == nil {
		write().Notify(durable)
		return
	}
	replicas.Primary(x.built, x.shard.Shard).Save(changed, write, func(err error) {
		if !fault.Has(err, fault.StateNotOwner) {
			durable(err)
		}
	})
}
