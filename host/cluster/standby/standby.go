// SPDX-License-Identifier: Apache-2.0

// Package standby makes a node ready to take the guests of a domain over. A replica keeps their modules compiled. A successor, and a node that
// replaces a lost owner, restore the branches that were live into guests on trial. The owner tells them which those are (roster.go).
package standby

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/cluster/replica"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/state"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// DefaultBudget is what a forced recovery may spend on restoring the guests of one processor, on each core. It is processor time: a machine
// that is busy or frozen must not cost state.
const DefaultBudget = 5 * time.Second

// The words of a recorded recovery.
const (
	resetMissing  = "wasm_processor:missing_checkpoint"
	resetConflict = "wasm_processor:conflict"
)

// Config is what a standby is built from.
type Config struct {
	Node    ident.Node
	Copies  *replica.Copies
	Store   *state.Store
	Modules protocol.Modules
	Graph   func(*registry.Domain) (*model.Graph, error)
	// Now reads the clock of a running domain.
	Now func(*registry.Domain) (now vtime.Logical, readable bool)
	// Propose commits a fact of this node. One that is stale is no error.
	Propose func(context.Context, registry.Body) error
	// Budget is 0 for DefaultBudget.
	Budget time.Duration
	Log    *slog.Logger
}

// Standby is that of one node. Its methods may be called from any goroutine.
type Standby struct {
	config Config
	state  atomic.Pointer[registry.State]
	wake   chan struct{} // holds one value when state has changed
	cancel context.CancelFunc
	work   sync.WaitGroup
}

// New starts a standby.
func New(c Config) *Standby {
	c.Budget = cmp.Or(c.Budget, DefaultBudget)
	ctx, cancel := context.WithCancel(context.Background())
	s := &Standby{config: c, wake: make(chan struct{}, 1), cancel: cancel}
	s.work.Go(func() { s.keepCompiled(ctx) })
	return s
}

// Close releases the modules, and waits for guests that still restore. No other call may be under way.
func (s *Standby) Close() {
	s.cancel()
	s.work.Wait()
}

// Follow tells the standby and its copies the newest committed state. It does not block.
func (s *Standby) Follow(committed *registry.State) {
	s.config.Copies.Follow(committed)
	s.state.Store(committed)
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Primary is what the owner of d writes through after Prepare.
func (s *Standby) Primary(d *registry.Domain) *replica.Primary { return s.config.Copies.Primary(d) }

// Prepare makes the state of d usable on its owner. After a forced change it records what that goes on with. An error has recorded nothing, or
// it is unknown whether; Prepare is repeated then.
func (s *Standby) Prepare(ctx context.Context, d *registry.Domain) error {
	t, err := s.config.Copies.Own(ctx, d)
	if err != nil || !d.Ownership.Recovering {
		return err
	}
	processors, err := s.processors(d)
	if err != nil {
		return err
	}
	end := &registry.EndRecovery{Domain: d.Name, OwnerEpoch: d.Ownership.OwnerEpoch}
	for _, p := range processors {
		outcome, err := s.recover(ctx, t, p)
		if err != nil {
			return err
		}
		end.Recovered = append(end.Recovered, outcome)
	}
	if t.Losses().Unknown {
		s.config.Log.Warn("no complete copy of the state has survived its owner; sources and branches without state begin anew", "domain", d.Name)
	}
	return s.config.Propose(ctx, end)
}

func (s *Standby) recover(ctx context.Context, t *replica.Primary, p processor) (registry.Recovered, error) {
	outcome := registry.Recovered{Key: p.key()}
	log := s.config.Log.With("domain", p.domain.Name, "processor", p.plan.Ref.Name)
	unreadable, err := s.rehearse(ctx, p, s.config.Budget)
	if _, failed := errors.AsType[unrestorable](err); failed {
		log.Error("the guests cannot be restored after the loss of their owner; every branch begins anew", "error", err)
		outcome.Resets, outcome.All = []string{resetMissing}, true
		return outcome, nil
	}
	for i := 0; i < len(unreadable) && err == nil; i++ {
		err = await(ctx, func(done func(error)) { t.Clear(unreadable[i], done) })
	}
	losses, causes := t.Losses(), make(map[string]bool)
	if losses.Unknown {
		causes[resetMissing] = true
	}
	for cause, places := range map[string][]state.StateKey{resetMissing: append(unreadable, losses.Missing...), resetConflict: losses.Conflicts} {
		for _, place := range places {
			if place == p.place(place.Branch) && place.Branch != rosterBranch {
				log.Warn("a branch begins anew after the loss of its owner", "branch", cmp.Or(place.Branch, "unbranched"), "cause", cause)
				causes[cause] = true
			}
		}
	}
	outcome.Resets = slices.Sorted(maps.Keys(causes))
	return outcome, err
}

// Prove restores the live branches of d from this node's copy, before a planned move leads here. The owner runs on meanwhile.
func (s *Standby) Prove(ctx context.Context, d *registry.Domain) error {
	processors, err := s.processors(d)
	for _, p := range processors {
		unreadable, err := s.rehearse(ctx, p, 0)
		if err != nil {
			return err
		}
		if len(unreadable) > 0 {
			return fault.New(fault.StateUnreadable, "standby.Prove", p.plan.Ref, "a checkpoint cannot be read on "+s.config.Node.String(), nil)
		}
	}
	return err
}

// await waits for the callback of a request.
func await(ctx context.Context, request func(done func(error))) error {
	answer := make(chan error, 1)
	request(func(err error) { answer <- err })
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
