// SPDX-License-Identifier: Apache-2.0

// Package owners moves domains between nodes; host/schedule decides where to.
//
//	judge.go    the leader replaces lost owners and replicas
//	move.go     any node begins a planned move by committing a successor, and waits for its end
//	release.go  the owner carries that move out
//	drain.go    DRAIN NODE and the hand-over of a node that stops
//
// All progress is in the log, so a move outlives whoever asked for it and any leader.
package owners

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/peer"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
	"github.com/nervix-go/nervix/host/schedule"
)

// Log is the replicated log as this node has it; dragon.Log documents the methods.
type Log interface {
	State() *registry.State
	Watch(f func(*registry.State)) (stop func())
	Leadership() (leader ident.Node, term uint64, changed <-chan struct{})
	Propose(ctx context.Context, entry []byte) (registry.Result, error)
	ProposeIn(ctx context.Context, term uint64, entry []byte) (registry.Result, error)
	Resign(ctx context.Context, to ident.Node) error
}

// Lease is the lease of this node and what its probes found; lease.Holder documents the methods.
type Lease interface {
	Good() bool
	Standing(ident.Node) schedule.Standing
	Full(ident.Node) bool
	Hurry()
}

// Config is what a Controller works with. Its functions are called concurrently.
type Config struct {
	Self    peer.Caller
	Log     Log
	Lease   Lease
	Network peer.Network
	// Lacks lists the connectors, roots and files of a domain that this node has not.
	Lacks func(*registry.Domain) []string
	// Prove shows that this node, a complete replica, can go on with the state of a domain.
	Prove func(context.Context, *registry.Domain) error
	// Release drains a domain of this node and keeps it still until the move ends. After an error it runs on.
	Release func(ctx context.Context, domain ident.Domain, tenure ident.Revision) error
	Logger  *slog.Logger
}

const (
	// glance is the time between two looks at what changes without an entry: standings, lease, leadership.
	glance = 50 * time.Millisecond
	// breath lies between two passes over all domains, however fast entries come.
	breath = 5 * time.Millisecond
	// stepTimeout bounds the preparation of a move, and again its drain (H-017).
	stepTimeout = time.Minute
)

// Controller is the part of one node in placing domains. Its methods may be called concurrently.
type Controller struct {
	cfg     Config
	stop    context.CancelFunc
	unwatch func()
	workers sync.WaitGroup
	// committed is closed and replaced by each newer state.
	committed atomic.Pointer[chan struct{}]
	// judging has the domains for which a judgement is under way.
	judging sync.Map
	// handedOver and drained are the steps of a shutdown.
	handedOver, drained atomic.Bool
}

// Start follows the log until Close.
func Start(cfg Config) *Controller {
	ctx, stop := context.WithCancel(context.Background())
	s := &Controller{cfg: cfg, stop: stop}
	s.committed.Store(new(make(chan struct{})))
	s.unwatch = cfg.Log.Watch(func(*registry.State) { close(*s.committed.Swap(new(make(chan struct{})))) })
	s.serve()
	s.workers.Go(func() { s.judge(ctx) })
	s.workers.Go(func() { s.obey(ctx) })
	return s
}

// Close ends judgements and releases, and waits for them.
func (s *Controller) Close() {
	s.stop()
	s.workers.Wait()
	s.unwatch()
}

// until asks done after entries and at each glance. The error is the cause of ctx.
func (s *Controller) until(ctx context.Context, done func(*registry.State) bool) error {
	alarm := osclock.NewAlarm(glance)
	defer alarm.Stop()
	for {
		committed := *s.committed.Load()
		if done(s.cfg.Log.State()) {
			return nil
		}
		alarm.Reset(glance)
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-alarm.C():
		case <-committed:
			_ = osclock.Wait(ctx, breath)
		}
	}
}

// while gives a context that ends with the first error of check. The caller calls end.
func (s *Controller) while(ctx context.Context, check func(*registry.State) error) (_ context.Context, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		var err error
		_ = s.until(ctx, func(state *registry.State) bool { err = check(state); return err != nil })
		cancel(err)
	})
	return ctx, func() { cancel(nil); watcher.Wait() }
}

func (s *Controller) plan(state *registry.State) *schedule.Plan {
	plan := schedule.New(state, s.cfg.Lease.Standing)
	plan.Full = s.full(state)
	return plan
}

func (s *Controller) full(state *registry.State) []ident.Node {
	return slices.DeleteFunc(state.NodeIDs(), func(n ident.Node) bool { return !s.cfg.Lease.Full(n) })
}

func entry(b registry.Body) []byte {
	return stored.EncodeCommand(&registry.Command{UTC: osclock.UTC(), Body: b})
}

// commit proposes a body that may be repeated, until it has a result or ctx ends.
func (s *Controller) commit(ctx context.Context, b registry.Body) (registry.Result, error) {
	for {
		res, err := s.cfg.Log.Propose(ctx, entry(b))
		if err == nil || osclock.Wait(ctx, glance) != nil {
			return res, err
		}
	}
}

func failed(code fault.Code, detail string) error {
	return fault.New(code, "", ident.Ref{}, detail, nil)
}
