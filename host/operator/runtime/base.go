// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Targets are where one route leads: its relay, and the relay of its error records (nil unless the
// policy is SEND TO).
type Targets struct{ Relay, Error Target }

// Setup is what every operator is built from. Only Base.Reconfigure changes it afterwards.
type Setup struct {
	Plan    *model.Node
	Targets []Targets // one per route; nil after Base.ReplaceRoutes
	Clock   Clock
	Lanes   *lanes.Executor
	Benches Benches
	Alloc   memory.Allocator
	Log     *slog.Logger
	// Subtask is the part of the operator that is being built.
	Subtask ident.Subtask
	// Losses is nil unless skipped rows can make a table, view or emitter incomplete.
	Losses LossRecorder
	// Epochs connects the operator to its epoch group. It may be nil in tests.
	Epochs epoch.Port
	// FlushesAtOnce is Route.FlushesAtOnce for all routes.
	FlushesAtOnce bool
}

// NewRoute returns a route to a relay, or nil if relay is nil.
func (s *Setup) NewRoute(relay *model.Relay, target Target, flush model.Flush) *Route {
	if relay == nil {
		return nil
	}
	return &Route{
		Relay: relay.Ref, Subtasks: relay.Parallelism, Target: target, Schema: relay.Schema.Arrow(), Flush: flush,
		Clock: s.Clock, Alloc: s.Alloc, DropsKeys: relay.Branch == nil, FlushesAtOnce: s.FlushesAtOnce,
	}
}

// Base is embedded by the operators that read relays. It holds their routes and counters, and
// implements all that the engine needs from an operator that buffers rows only in outlets.
type Base struct {
	Setup
	// Routes and ErrorRoutes have one entry for each route of the plan; the latter nil unless its
	// policy is SEND TO.
	Routes, ErrorRoutes []*Route

	node      *Node
	tentative *tentativeFailures // may be nil
	received  []Traffic          // one per input
	growths   []routeGrowth      // by route; see GrowthOf
	filtered  atomic.Uint64
	mu        sync.Mutex
	rejected  map[string]uint64
}

// NewBase returns an operator with no inputs attached. c says how its work is divided; the fields that
// follow from s are filled in.
func NewBase(s Setup, c Config, handler Handler) *Base {
	c.Ref, c.Lanes, c.Alloc, c.Inputs = s.Plan.Ref, s.Lanes, s.Alloc, len(s.Plan.Inputs)
	c.Growth += Growth(s.Plan)
	c.Ordered = readsOrdered(s.Plan)
	b := &Base{Setup: s, node: NewNode(c, handler), received: make([]Traffic, c.Inputs), rejected: make(map[string]uint64)}
	b.node.setup = &b.Setup
	b.tentative = newTentativeFailures(b)
	for i, r := range s.Plan.Routes {
		b.Routes = append(b.Routes, s.NewRoute(r.Relay, s.Targets[i].Relay, r.Flush))
		b.ErrorRoutes = append(b.ErrorRoutes, s.NewRoute(r.Policy.Relay, s.Targets[i].Error, r.Flush))
	}
	return b
}

// Node is the part that relays talk to.
func (b *Base) Node() *Node { return b.node }

// Start has nothing to open.
func (b *Base) Start(context.Context) error { return nil }

// Touch is Node.Touch.
func (b *Base) Touch(monoNS int64) {
	b.node.Touch(monoNS)
	b.tentative.tick(monoNS)
}

// Flush is Node.ForceFlush.
func (b *Base) Flush() { b.node.ForceFlush() }

// Activity is Working while the node is busy. An operator that keeps rows elsewhere must override it.
func (b *Base) Activity() Activity { return Working.If(b.node.Busy()) }

// End fails the rows that Node.Abandon has not released.
func (b *Base) End(_ context.Context, reason error) error {
	b.tentative.abandon(reason)
	return nil
}

// Quiet implements Handler for units of work that stay as long as the node.
func (b *Base) Quiet(*Branch) bool { return false }

// Receive counts a batch and reads the domain time for it. If the clock cannot be read, it fails the
// batch and returns false.
func (b *Base) Receive(input int, in *batch.Batch) (now vtime.Logical, ok bool) {
	b.received[input].Count(in.Rows())
	snapshot, err := b.Clock.Snapshot()
	if err != nil {
		in.Fail(err)
	}
	return snapshot.Now, err == nil
}

// NewFaults returns the policy of a route for one unit of work.
func (b *Base) NewFaults(route int, l *lanes.Lane, holder Holder) *Faults {
	r := &b.Plan.Routes[route]
	f := &Faults{
		Node: b.Plan.Ref, Route: route, Policy: &r.Policy, Log: b.Log, Input: b.Plan.InputSchema, Output: r.Relay.Schema,
		Count: b.Reject, Warnings: b.Warnings(), Definition: b.Plan.Definition, Losses: b.Losses,
		tentative: b.tentative, node: b.node,
	}
	if !ast.IsGenerated(b.Plan.Definition) {
		f.Relay = r.Relay.Ref
	}
	if b.ErrorRoutes[route] != nil {
		f.Outlet = NewOutlet(b.ErrorRoutes[route], l, holder, b.node.Alive(l))
	}
	return f
}

// Warnings returns the record of the rows that the operator skipped under WARN.
func (b *Base) Warnings() *Warnings { return &b.node.warnings }

// Reject counts failed rows.
func (b *Base) Reject(class string, rows int) {
	b.mu.Lock()
	b.rejected[class] += uint64(rows)
	b.mu.Unlock()
}

// Counts is a copy of the counters that every node has.
type Counts struct {
	// Received counts what each input, or the source, brought; Sent what each route published, or the
	// sink confirmed.
	Received, Sent []Passed
	// Filtered counts the rows that WHERE dropped before the routes, RouteFiltered those that each
	// route dropped.
	Filtered      uint64
	RouteFiltered []uint64
	// Rejected counts failed rows by class.
	Rejected map[string]uint64
	// Warned counts the failed rows that WARN skipped. LastWarning explains the latest of them.
	Warned      uint64
	LastWarning string
}

// Counts returns the counters. It is safe for concurrent use.
func (b *Base) Counts() (c Counts) {
	for i := range b.received {
		c.Received = append(c.Received, b.received[i].Passed())
	}
	c.Warned, c.LastWarning = b.Warnings().Read()
	c.Filtered = b.filtered.Load()
	b.mu.Lock()
	defer b.mu.Unlock()
	c.Sent, c.RouteFiltered = slices.Grow(c.Sent, len(b.Routes)), slices.Grow(c.RouteFiltered, len(b.Routes))
	for _, r := range b.Routes {
		c.Sent, c.RouteFiltered = append(c.Sent, r.Sent.Passed()), append(c.RouteFiltered, r.Filtered.Load())
	}
	c.Rejected = maps.Clone(b.rejected)
	return c
}
