// SPDX-License-Identifier: Apache-2.0

// Package owners moves shards between nodes. Package schedule decides where they go.
//
// Every node runs a Controller. On the leader it replaces failed owners and replicas (failover.go)
// and returns shards to their preferred owners (balance.go). An owner gives away the shards whose
// connectors it lacks (connectors.go).
//
// Every planned move is a relocation, which can split, move and merge shards at once:
//
//  1. Any node commits the plan, which adds the future holders as replicas (arrange.go).
//  2. The leader waits until they have caught up, and the new owners have verified the state
//     (relocation.go). The domain keeps running.
//  3. The leader has all owners drain and stop what moves, and flush it to the replicas.
//  4. The leader commits EndRelocation, which applies the plan or cancels it.
//
// All progress is in the log, so a move survives both its requester and a change of leader.
package owners

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/placement"
	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
)

// Log is this node's replica of the Raft log; dragon.Log documents the methods.
type Log interface {
	State() *registry.State
	Watch(f func(*registry.State)) (stop func())
	Leadership() (leader ident.Node, term uint64, changed <-chan struct{})
	Propose(ctx context.Context, entry []byte) (registry.Result, error)
	ProposeIn(ctx context.Context, term uint64, entry []byte) (registry.Result, error)
	Resign(ctx context.Context, to ident.Node) error
}

// Lease is this node's lease and failure detector; lease.Holder documents the methods.
type Lease interface {
	Valid() bool
	Condition(ident.Node) schedule.Condition
	Refresh()
}

// Engine runs the shards that this node owns.
type Engine interface {
	// Relocate drains and stops what the domain's relocation moves from this node, and keeps it stopped
	// until the relocation ends. It is called on all owners at once, and may be repeated.
	Relocate(context.Context, *registry.Domain) error
	// Instances returns the live instances of stateful operators for each shard that runs here.
	Instances() map[ident.ShardID]int
}

// Standby holds this node's copies of state.
type Standby interface {
	// Prove checks that this node, a complete replica, can restore the state of a shard.
	Prove(context.Context, *registry.Domain, ident.Shard) error
	// Flush waits until the replicas have all state of a shard that this node owns.
	Flush(context.Context, *registry.Domain, ident.Shard) error
}

// Requirements evaluates what the definitions of a domain require of their nodes.
type Requirements interface {
	// Missing returns the connectors, directories and files that a shard needs and this node lacks.
	Missing(registry.Shard) []string
	// MissingConnectors returns the entries of Missing that are connectors.
	MissingConnectors(registry.Shard) []string
	// Needs is Missing for each operator of a domain that lacks something.
	Needs(*registry.Domain) map[registry.Key][]string
	// Rules evaluates the placement rules of a domain.
	Rules(*registry.Domain) (*placement.Rules, error)
}

// Config holds the dependencies of a Controller. They must be safe for concurrent use.
type Config struct {
	Self         peer.Caller
	Log          Log
	Lease        Lease
	Network      peer.Network
	Engine       Engine
	Standby      Standby
	Requirements Requirements
	// Capacity is this node's limit on the sum of Engine.Instances, or 0 for none.
	Capacity int
	Logger   *slog.Logger
}

const (
	// pollInterval is how often state outside the log is checked: probes, lease and leadership.
	pollInterval = 50 * time.Millisecond
	// debounce is the least time between two passes over all shards, however fast entries commit.
	debounce = 5 * time.Millisecond
	// stepTimeout limits the preparation of a move and, separately, its drain.
	stepTimeout = time.Minute
)

// Controller is one node's part in placing shards. It is safe for concurrent use.
type Controller struct {
	cfg     Config
	stop    context.CancelFunc
	unwatch func()
	workers sync.WaitGroup
	// committed is notified whenever a newer state is applied.
	committed osclock.Signal
	// repairing is the set of shards that have a repair in progress.
	repairing sync.Map
	// balancing holds a token during an automatic move or a REBALANCE, which would undo each other.
	balancing chan struct{}
	usage     atomic.Pointer[schedule.Usage]
	// severed is Usage.Severed, which only the leader knows.
	severed   atomic.Pointer[map[ident.Domain]string]
	ownership atomic.Pointer[ownership]
	// handedOver and drained record the steps of a shutdown.
	handedOver, drained atomic.Bool

	mu struct {
		sync.Mutex
		// reserved holds targets that are chosen but may not be committed yet. Without it, concurrent
		// moves would all choose the same least loaded node.
		reserved map[ident.ShardID]ident.Node
		balancer *schedule.Balancer
		broken   schedule.BrokenLinks
	}
}

// Start starts a Controller, which follows the log until Close.
func Start(cfg Config) *Controller {
	ctx, stop := context.WithCancel(context.Background())
	c := &Controller{cfg: cfg, stop: stop, balancing: make(chan struct{}, 1)}
	c.mu.reserved, c.mu.balancer = map[ident.ShardID]ident.Node{}, schedule.NewBalancer()
	c.mu.broken = schedule.BrokenLinks{}
	c.usage.Store(&schedule.Usage{})
	c.severed.Store(new(map[ident.Domain]string))
	c.ownership.Store(&ownership{})
	c.unwatch = cfg.Log.Watch(func(*registry.State) { c.committed.Notify() })
	c.serve()
	c.workers.Go(func() { c.repairLoop(ctx) })
	c.workers.Go(func() { c.ownershipLoop(ctx) })
	c.workers.Go(func() { c.balanceLoop(ctx) })
	c.workers.Go(func() { c.relocationLoop(ctx) })
	c.workers.Go(func() { osclock.Every(ctx, usageInterval, func() { c.reuniteAll(ctx) }) })
	c.workers.Go(func() { c.usageLoop(ctx) })
	c.workers.Go(func() { c.connectorLoop(ctx) })
	return c
}

// Close cancels all background work and waits for it.
func (c *Controller) Close() {
	c.stop()
	c.workers.Wait()
	c.unwatch()
}

// until calls done after commits and every pollDelay, until it returns true or ctx ends.
func (c *Controller) until(ctx context.Context, done func(*registry.State) bool) error {
	alarm := osclock.NewAlarm(pollInterval)
	defer alarm.Stop()
	for attempt := range osclock.Attempts(ctx, 0) {
		committed := c.committed.Chan()
		if done(c.cfg.Log.State()) {
			return nil
		}
		alarm.Reset(c.pollDelay())
		select {
		case <-ctx.Done():
		case <-alarm.C():
			attempt.Interval = 0
		case <-committed:
			attempt.Interval = debounce
		}
	}
	return context.Cause(ctx)
}

// pollDelay returns pollInterval, or more on a worker, where no failover waits for a poll.
func (c *Controller) pollDelay() time.Duration {
	if c.isWorker() {
		return 5 * pollInterval
	}
	return pollInterval
}

// while returns a context that is cancelled with the first error of check. The caller must call end.
func (c *Controller) while(ctx context.Context, check func(*registry.State) error) (_ context.Context, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		var err error
		_ = c.until(ctx, func(state *registry.State) bool { err = check(state); return err != nil })
		cancel(err)
	})
	return ctx, func() { cancel(nil); watcher.Wait() }
}

func (c *Controller) status(n ident.Node) schedule.Status { return c.cfg.Lease.Condition(n).Status }

func (c *Controller) timing() schedule.Timing { return schedule.TimingOf(c.cfg.Log.State()) }

func (c *Controller) plan(state *registry.State) *schedule.Plan {
	usage := *c.usage.Load()
	usage.Severed = *c.severed.Load()
	return schedule.New(state, c.cfg.Lease.Condition, usage)
}

// reserve returns a current plan in which the reservations of other shards count as load, and
// reserves the best candidate for sh. The caller must call unreserve when the move has ended.
func (c *Controller) reserve(sh registry.Shard) *schedule.Plan {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.mu.reserved, sh.ID)
	plan := c.reservedPlanLocked(c.cfg.Log.State())
	if candidates := plan.Candidates(sh); len(candidates) > 0 {
		c.mu.reserved[sh.ID] = candidates[0]
	}
	return plan
}

// reservedPlanLocked returns a plan in which all reservations count as load.
func (c *Controller) reservedPlanLocked(state *registry.State) *schedule.Plan {
	plan := c.plan(state)
	for id, to := range c.mu.reserved {
		if other, exists := state.Shard(id); exists && other.Successor == 0 && other.Domain.Relocation == nil {
			plan.Reserve(other, to)
		}
	}
	return plan
}

func (c *Controller) unreserve(id ident.ShardID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.mu.reserved, id)
}

func (c *Controller) logger(id ident.ShardID) *slog.Logger {
	if id.Shard != 0 {
		return c.cfg.Logger.With("domain", string(id.Domain), "shard", id.Shard)
	}
	return c.cfg.Logger.With("domain", string(id.Domain))
}

func entry(b registry.Body) []byte {
	return stored.EncodeCommand(&registry.Command{UTC: osclock.UTC(), Body: b})
}

// commit proposes an idempotent command until it has a result or ctx ends. A stale result is not an
// error.
func (c *Controller) commit(ctx context.Context, b registry.Body) (err error) {
	for range osclock.Attempts(ctx, pollInterval) {
		if _, err = c.cfg.Log.Propose(ctx, entry(b)); err == nil {
			break
		}
	}
	return err
}

func failed(code fault.Code, detail string) error {
	return fault.New(code, "", ident.Ref{}, detail, nil)
}
