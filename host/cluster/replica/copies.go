// SPDX-License-Identifier: Apache-2.0

// Package replica keeps the state of each domain on its owner and its replicas. It moves records and positions without knowing what they mean.
//
// A write counts when the owner and every assigned replica have synchronized it. The owner stores it first, then feeds it to each replica over one
// stream (feed.go, serve.go), beside whatever else that replica lacks. A node that takes a domain by force gathers from the copies that survive
// (gather.go). docs/internals/adr/0014-replicas.md says why that loses nothing.
package replica

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/peer"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/state"
)

// Store is the part of *state.Store that holds copies.
type Store interface {
	PutRecord(state.Record, func(error))
	CopyRecord(state.Record, func(error))
	GetRecord(key []byte, done func(state.Record, error))
	ListRecords(domain ident.Domain, behind []byte) ([]state.Record, error)
	SweepCheckpoints(superseded func(operator.StateKey) bool, done func(error))
	Excerpt(ident.Domain, state.Selection) []state.Record
	CopyExcerpt(domain ident.Domain, excerpt []state.Record, whole bool, m state.Mark) state.Ticket
	PutMark(ident.Domain, state.Mark) state.Ticket
	Marks() map[ident.Domain]state.Mark
}

// Config is what the copies of a node are built from.
type Config struct {
	Node    ident.Node
	Store   Store
	Network peer.Network
	// Complete commits that a replica of d is filled, unless tenure or assignment have changed. It is repeated after an error.
	Complete func(ctx context.Context, d *registry.Domain, r registry.Replica) error
	// Layout returns the shards of a domain. If it is nil, the domain itself is asked.
	Layout func(*registry.Domain) Layout
	Log    *slog.Logger
}

// Copies is what one node has of the state of all domains. Its methods may be called from any goroutine.
type Copies struct {
	config    Config
	ctx       context.Context
	cancel    context.CancelFunc
	work      sync.WaitGroup
	fullUntil atomic.Pointer[osclock.Deadline]

	mu struct {
		sync.Mutex
		state   *registry.State
		domains map[ident.Domain]*holding
		changed chan struct{} // closed by the next Follow
	}
}

// New serves the network from now on, and does nothing else before Follow. The store stays the caller's, to close after Close.
func New(config Config) *Copies {
	c := &Copies{config: config}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.mu.domains, c.mu.changed = make(map[ident.Domain]*holding), make(chan struct{})
	for name, mark := range config.Store.Marks() {
		c.mu.domains[name] = c.newHolding(name, mark)
	}
	config.Network.Handle(operation, c.serve)
	return c
}

// fullFor is how long a refusal for lack of room is remembered. Afterwards the node may be tried again.
const fullFor = 30 * time.Second

// Full says that the disk has lately had no room for the copy of a checkpoint.
func (c *Copies) Full() bool {
	until := c.fullUntil.Load()
	return until != nil && until.Left() > 0
}

// Close fails what waits for replicas, and waits for the writes under way.
func (c *Copies) Close() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.work.Wait()
}

// Follow tells a committed state; revisions may be skipped, and an older one is ignored. It does not block.
func (c *Copies) Follow(s *registry.State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil || c.mu.state != nil && s.Revision <= c.mu.state.Revision {
		return
	}
	c.mu.state = s
	for name := range s.Domains {
		if c.mu.domains[name] == nil {
			c.mu.domains[name] = c.newHolding(name, state.Mark{})
		}
	}
	for _, h := range c.mu.domains {
		h.followLocked(s)
	}
	close(c.mu.changed)
	c.mu.changed = make(chan struct{})
}

func (c *Copies) state() *registry.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.state
}

// reach waits until the node has a role for a domain by this revision or a later one.
func (c *Copies) reach(ctx context.Context, domain ident.Domain, revision ident.Revision) error {
	for {
		c.mu.Lock()
		s, h, changed := c.mu.state, c.mu.domains[domain], c.mu.changed
		c.mu.Unlock()
		if s != nil && s.Revision >= revision && (h == nil || s.Revision >= h.floor) {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-c.ctx.Done():
			return errNotOwner(domain)
		}
	}
}

// Own waits until the store has the state that the tenure of d goes on with. It fails with state.not_owner once that tenure is over.
func (c *Copies) Own(ctx context.Context, d *registry.Domain, shard ident.Shard) (*Primary, error) {
	if err := c.reach(ctx, d.Name, tenureOf(d)); err != nil {
		return nil, err
	}
	t := c.Primary(d, shard)
	select {
	case <-t.ready:
		return t, t.Err()
	case <-t.ctx.Done():
		return nil, errNotOwner(d.Name)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// Primary gives again what Own gave, without waiting. One that is over refuses everything.
func (c *Copies) Primary(d *registry.Domain, shard ident.Shard) *Primary {
	c.mu.Lock()
	defer c.mu.Unlock()
	if h := c.mu.domains[d.Name]; h != nil && h.tenure != nil && h.role.tenure == tenureOf(d) {
		return h.tenure
	}
	over, end := context.WithCancel(c.ctx)
	end()
	return newTenure(over, c.newHolding(d.Name, state.Mark{}), d)
}

func errNotOwner(domain ident.Domain) error {
	return fault.New(fault.StateNotOwner, "replica", ident.Ref{}, "this node does not own domain "+string(domain)+" any more", nil)
}

func errReplication(detail string, cause error) error {
	return fault.New(fault.StateReplication, "replica", ident.Ref{}, detail, cause)
}

// retryEvery is the pause before a node is asked again; tellEvery is the least time between two warnings of the same.
const (
	retryEvery = 100 * time.Millisecond
	tellEvery  = time.Minute
)

// insist repeats an attempt until it succeeds or ctx ends, and says which.
func insist(ctx context.Context, log *slog.Logger, warning string, attempt func() error) bool {
	for quiet := osclock.After(0); ; {
		err := attempt()
		if err == nil || osclock.Wait(ctx, retryEvery) != nil {
			return err == nil
		}
		if quiet.Left() <= 0 {
			log.Warn(warning, "error", err)
			quiet = osclock.After(tellEvery)
		}
	}
}
