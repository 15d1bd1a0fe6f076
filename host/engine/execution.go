// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/budget"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/lanes"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/node/connector"
	"github.com/nervix-go/nervix/host/node/runtime"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/relay/owner"
	"github.com/nervix-go/nervix/host/timekeeper"
)

// The physical intervals of an execution.
const (
	upkeepEvery  = 100 * time.Millisecond // reports of life and the TTL scan
	drainPoll    = 2 * time.Millisecond
	resumeFirst  = 100 * time.Millisecond // backoff of sources that are missing when a running domain resumes (Q57)
	resumeLatest = 5 * time.Second
)

var errStopped = errors.New("the domain has stopped")

// execution is one generation of one domain on this node.
type execution struct {
	engine     *Engine
	domain     ident.Domain
	generation ident.Generation
	graph      *model.Graph
	clock      *timekeeper.Handle

	seat    *seat
	built   *registry.Domain // as it was then
	tenure  ident.Revision
	lease   *connector.Lease       // nil on a node without peers
	sinksAt osclock.Deadline       // no sink is opened before
	revoked atomic.Pointer[string] // why

	// Lanes and their working memory are its own, so that a panic leaves nothing half done that another domain uses.
	exec    *lanes.Executor
	benches runtime.Benches
	alloc   *budget.Account
	failure atomic.Pointer[fault.Error]

	relays     map[ident.Name]*owner.Owner
	components []placed            // in the order of graph.Nodes
	saves      []*guestCheckpoints // one a guest
	history    *history

	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup

	// opening bounds the attempts to open sinks and sources; none of them outlives stopOpening.
	opening     context.Context
	stopOpening context.CancelFunc
	openers     sync.WaitGroup

	ready       chan struct{} // closed when the start has an outcome
	missing     error         // what a resumed execution could not open at first; written before ready is closed
	startErr    error         // written before ready is closed
	interrupted atomic.Bool   // the start was cut short, which says nothing about the domain
	opened      atomic.Bool   // the start succeeded
	sinksClosed atomic.Bool   // every connector has said so
	ending      atomic.Bool
	ended       chan struct{} // closed when end is through
	removed     chan struct{} // closed when the engine has forgotten it
}

func newExecution(e *Engine, graph *model.Graph, d *registry.Domain) *execution {
	x := &execution{
		engine: e, domain: graph.Domain, generation: d.Generation, built: d, tenure: d.Ownership.OwnerEpoch, graph: graph,
		relays: make(map[ident.Name]*owner.Owner, len(graph.Relays)),
		ready:  make(chan struct{}), ended: make(chan struct{}), removed: make(chan struct{}),
	}
	if e.config.Leased {
		x.lease = connector.NewLease(vtime.Boot{})
	}
	x.exec = lanes.Recovering(e.config.Lanes, x.panicked)
	x.alloc = e.budget.Open()
	x.benches = runtime.NewBenches(x.exec, x.alloc, func(b []byte) { _, _ = rand.Read(b) })
	x.history = newHistory()
	x.ctx, x.cancel = context.WithCancel(e.ctx)
	x.opening, x.stopOpening = context.WithCancel(x.ctx)
	return x
}

// start opens sinks, then sources, in the background. With resume a source that is missing is tried again until it is there.
func (x *execution) start(resume bool) {
	x.keepRosters()
	x.work.Go(func() {
		defer x.contain()
		osclock.Every(x.ctx, upkeepEvery, x.upkeep)
	})
	x.openers.Go(func() {
		defer close(x.ready)
		defer x.contain()
		if x.failed() == nil {
			x.startErr = x.open(resume)
			x.opened.Store(x.startErr == nil)
			x.interrupted.Store(x.startErr != nil && x.opening.Err() != nil && x.failed() == nil)
		}
	})
}

func (x *execution) open(resume bool) error {
	steps := []func() error{
		func() error { return osclock.WaitUntil(x.opening, x.sinksAt) },
		func() error { return x.beginEach(resume, hasSink) },
		func() error { return x.beginEach(resume, hasModule) },
		func() error { return x.beginEach(resume, hasSource) },
	}
	if x.sinksAt.Left() > 0 { // modules are compiled while a former owner may still write
		steps[0], steps[1], steps[2] = steps[2], steps[0], steps[1]
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (x *execution) beginEach(resume bool, r role) error {
	for _, m := range x.components {
		if m.role() != r {
			continue
		}
		if err := x.begin(resume, string(r), m.Start); err != nil {
			return err
		}
	}
	return nil
}

// begin opens one source or sink. What is refused when a running domain resumes is no failed start: it is tried until it is there (Q57).
func (x *execution) begin(resume bool, what string, start func(context.Context) error) error {
	err := start(x.opening)
	if err == nil || !resume || x.opening.Err() != nil {
		return err
	}
	x.missing = errors.Join(x.missing, err)
	x.engine.config.Log.Warn("a "+what+" is missing and is tried again", "domain", x.domain, "error", err)
	x.openers.Go(func() {
		defer x.contain()
		for wait := resumeFirst; ; wait = min(2*wait, resumeLatest) {
			if osclock.Wait(x.opening, wait) != nil || start(x.opening) == nil {
				return
			}
		}
	})
	return nil
}

// upkeep reports waiting rows as alive and releases branches whose TTL is over.
func (x *execution) upkeep() {
	if x.lease.Lapsed() {
		x.revoke("its lease has run out, as no quorum answers in time")
		return
	}
	if err := x.alloc.Err(); err != nil && x.failure.CompareAndSwap(nil, err) {
		x.engine.config.Log.Error("the domain is stopped because it exceeds the memory budget", "domain", x.domain, "error", err)
		x.engine.mu.Lock()
		x.engine.mu.failures[x.domain] = err
		x.engine.mu.Unlock()
		x.cancel()
		return
	}
	at := osclock.Mono()
	now := at.NS()
	x.sample(at)
	for _, r := range x.relays {
		r.Touch(now)
		r.Scan()
	}
	for _, m := range x.components {
		m.Touch(now)
		if r, ok := m.component.(reader); ok {
			r.Node().Scan()
		}
	}
}

// stopIntake ends the source sessions, and the attempts to open more; admitted rows go on.
func (x *execution) stopIntake(ctx context.Context) {
	x.stopOpening()
	x.openers.Wait()
	var wait sync.WaitGroup
	for _, i := range x.ingestors() {
		wait.Go(func() {
			defer x.contain()
			if err := i.StopIntake(ctx); err != nil {
				x.engine.config.Log.Warn("a source did not close in time", "domain", x.domain, "error", err)
			}
		})
	}
	wait.Wait()
}

// flush publishes what routes and emitters hold, without waiting for their size or deadline.
func (x *execution) flush() {
	for _, m := range x.components {
		m.Flush()
	}
}

// end fails what is left and lets go of everything. It is final; a second caller waits for the first. Each step stands
// alone, so that after a panic every sink and source is still let go of.
func (x *execution) end(ctx context.Context) {
	if x.ending.Swap(true) {
		select {
		case <-x.ended:
		case <-ctx.Done():
		}
		return
	}
	defer close(x.ended)
	defer x.alloc.Close()
	x.cancel()
	x.stopIntake(ctx)
	closed := true
	for _, m := range x.components {
		if r, ok := m.component.(reader); ok {
			x.abandon(r.Node())
		}
		err := errStopped // stays after a panic
		if x.guarded(func() { err = m.End(ctx, errStopped) }); err != nil {
			if m.role() == hasSink {
				closed = false
				x.engine.unclosed.Store(true)
			}
			x.engine.config.Log.Warn("a "+string(m.role())+" did not close in time", "domain", x.domain, "error", err)
		}
	}
	x.sinksClosed.Store(closed)
	for _, r := range x.relays {
		x.guarded(r.Close)
	}
	x.clock.End()
	x.work.Wait()
	x.guarded(x.keepFinalTraffic)
}

// abandon takes a node off its relays and fails the rows that it has.
func (x *execution) abandon(n *runtime.Node) {
	defer x.contain()
	n.Close(errStopped)
	n.Abandon(errStopped)
}

// setCapacities brings the relays to the capacities of a newer graph.
func (x *execution) setCapacities(graph *model.Graph) {
	defer x.contain()
	for _, plan := range graph.Relays {
		if r := x.relays[plan.Ref.Name]; r != nil {
			r.SetCapacity(plan.Capacity)
		}
	}
}
