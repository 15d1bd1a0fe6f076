// SPDX-License-Identifier: Apache-2.0

// Package engine assembles a node from its ports and runs the graphs that committed revisions name on it. wire.go is the record's path
// from top to bottom: read it first.
//
// An execution is one generation of one running domain. It is built completely before anything flows, and it ends as a whole; nothing in it
// is ever attached to a successor. While it runs, relays change their capacity, and WASM processors their module, limits, policies and
// state lifetimes (alter.go, reset.go).
//
// Each domain has a seat, whose goroutine alone begins and ends its executions (seat.go). In a cluster they also need a tenure and a lease
// (tenure.go), which a planned move gives up (release.go).
package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/budget"
	"github.com/nervix-go/nervix/host/checkpoints"
	"github.com/nervix-go/nervix/host/cluster/standby"
	"github.com/nervix-go/nervix/host/describe"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/node/connector"
	"github.com/nervix-go/nervix/host/node/wasmproc"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/recycler"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/state"
	"github.com/nervix-go/nervix/host/timekeeper"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// stopDrain is how long STOP lets admitted work settle before it fails the rest; failed rows stay unacknowledged at their source.
const stopDrain = 5 * time.Second

// Config is what a node's engine is built from.
type Config struct {
	Node    ident.Node
	Sources connector.Sources
	Sinks   connector.Sinks
	Store   *state.Store
	Log     *slog.Logger
	// Clocks is domain time on this node; nil makes a keeper of its own.
	Clocks *timekeeper.Keeper
	// Modules gives compiled guest modules; Checkpoints keeps guest state, nil in Store.
	Modules     protocol.Modules
	Checkpoints wasmproc.Checkpoints
	// Transient says that Store is thrown away with the node: guest state stays in memory, and totals are not kept.
	Transient bool
	// Outdated, if set, is asked once of each domain that runs in the first revision. True keeps it from resuming: it waits for a STOP.
	Outdated func(*registry.Domain) bool
	// StopGuests interrupts guests that still run when the node closes; nil where there are none.
	StopGuests func(context.Context) error
	// PositionFields names the numbers in a position of a connector kind, in order; nil for an unknown kind.
	PositionFields func(kind string) []string
	// Members adds leader, nodes and links to SHOW CLUSTER STATUS; nil adds nothing.
	Members func(*registry.State, *describe.ClusterStatus)
	// Lanes is the number of lanes of each execution; 0 means GOMAXPROCS.
	Lanes int
	// RowBudget is the bytes of rows beyond which the node stops buffering; 0 means budget.DefaultRows.
	RowBudget int64
	// Standby replicates what executions store, and is told every revision; nil without peers. Prepare must call its Prepare.
	Standby *standby.Standby
	// Leased says that the node has peers: a domain runs only under a lease that Renew keeps.
	Leased bool
	// Prepare makes the positions and checkpoints of a domain usable on its owner, and ends Ownership.Recovering. It is called once for a tenure in
	// each process, for stopped domains too, and again after an error; ctx ends with the tenure. Nil: there is nothing to prepare.
	Prepare func(ctx context.Context, d *registry.Domain) error
	// Replicated waits until the replicas have all that is stored of a domain. Nil: there are none.
	Replicated func(ctx context.Context, d *registry.Domain) error
}

// sessionsEnd is how long Close waits for connectors to let go; who hangs is killed later, and the lanes still have time to end.
const sessionsEnd = 3 * time.Second

// Engine runs executions. Install, Installed and Ready implement control's installer.
type Engine struct {
	config      Config
	outdated    []*registry.Domain // written before there is a seat
	halts       chan operator.Halt
	supervisors sync.WaitGroup // one an execution
	installers  sync.WaitGroup // one a seat, and its preparations
	budget      *budget.Budget

	// starting bounds the life of start attempts.
	ctx    context.Context
	cancel context.CancelFunc

	resets resetRequests

	unclosed atomic.Bool // see SinkUnclosed

	mu struct {
		sync.Mutex
		executions map[ident.Domain]*execution
		graphs     map[ident.Domain]graphAt
		failures   map[ident.Domain]error
		seats      map[ident.Domain]*seat
		handed     ident.Revision  // the newest that Install has brought
		changed    chan struct{}   // closed when that has moved, or a seat has made a step
		read       *registry.State // of the newest good read
		until      vtime.Boot      // the end of the lease that it gave
		retired    bool            // nothing begins any more
	}
}

// New starts an engine without executions.
func New(c Config) *Engine {
	if c.Clocks == nil {
		c.Clocks = timekeeper.New(timekeeper.Config{})
	}
	switch {
	case c.Checkpoints != nil:
	case c.Transient:
		c.Checkpoints = wasmproc.NewMemory()
	default:
		c.Checkpoints = checkpoints.New(c.Store, c.Log)
	}
	e := &Engine{config: c, halts: make(chan operator.Halt), budget: budget.New(cmp.Or(c.RowBudget, budget.DefaultRows), &recycler.Allocator{})}
	e.ctx, e.cancel = context.WithCancel(context.Background())
	e.resets.some = make(chan struct{}, 1)
	e.mu.executions = make(map[ident.Domain]*execution)
	e.mu.graphs = make(map[ident.Domain]graphAt)
	e.mu.failures = make(map[ident.Domain]error)
	e.mu.seats = make(map[ident.Domain]*seat)
	e.mu.changed = make(chan struct{})
	return e
}

// Budget counts the rows of all executions.
func (e *Engine) Budget() *budget.Budget { return e.budget }

// NodeName is the name of this node in inspections and metrics.
func (e *Engine) NodeName() string { return e.config.Node.String() }

// Retire lets no further execution begin, whatever is committed or renewed (D-015). Those that run go on.
func (e *Engine) Retire() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.mu.retired = true
	e.announceLocked()
}

// Outstanding says where the work of a domain is that a drain has left.
func (e *Engine) Outstanding(domain ident.Domain) string { return e.execution(domain).outstanding() }

// Drain stops intake everywhere and lets admitted work settle until ctx ends. It reports what did not settle, by domain.
func (e *Engine) Drain(ctx context.Context) []ident.Domain {
	all := e.all()
	drained := make([]bool, len(all))
	var wait sync.WaitGroup
	for i, x := range all { // side by side: a sink that stands still must not use up the time of other domains
		wait.Go(func() { drained[i] = x.drain(ctx) })
	}
	wait.Wait()
	var unsettled []ident.Domain
	for i, x := range all {
		if !drained[i] {
			unsettled = append(unsettled, x.domain)
		}
	}
	return unsettled
}

// Close ends every execution and the lanes. What had not settled fails: it stays unacknowledged at its source.
func (e *Engine) Close(ctx context.Context) error {
	e.cancel()
	ended := within(ctx, e.installers.Wait)
	var guests error
	if e.config.StopGuests != nil {
		guests = e.config.StopGuests(ctx) // before the lanes, which wait for calls under way
	}
	if err := cmp.Or(ended, errors.Join(guests, within(ctx, e.supervisors.Wait))); err != nil {
		return fmt.Errorf("guests or lanes did not end in time: %w", err)
	}
	return nil
}

// within waits for f until ctx ends; then f goes on by itself.
func within(ctx context.Context, f func()) error {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// remove forgets an execution that has ended.
func (e *Engine) remove(x *execution) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.mu.executions[x.domain] == x {
		delete(e.mu.executions, x.domain)
		close(x.removed)
	}
}

func (e *Engine) all() []*execution {
	e.mu.Lock()
	defer e.mu.Unlock()
	out := make([]*execution, 0, len(e.mu.executions))
	for _, x := range e.mu.executions {
		out = append(out, x)
	}
	return out
}

func (e *Engine) execution(domain ident.Domain) *execution {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.mu.executions[domain]
}

// domainOf finds a domain in a state; nil if there is none.
func domainOf(s *registry.State, name ident.Domain) *registry.Domain {
	if s == nil {
		return nil
	}
	return s.Domains[name]
}
