// SPDX-License-Identifier: Apache-2.0

// Package lease renews the lease of a node by linearizable reads and probes the other nodes. The rule is in schedule.Witness and ADR 0013.
package lease

import (
	"context"
	"log/slog"
	"sync"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/peer"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/schedule"
)

// Log is the replicated log as this node has it.
type Log interface {
	// Read gives a state with everything that any node had applied when it was called.
	Read(ctx context.Context) (*registry.State, error)
	State() *registry.State
	Term() uint64
	// Resign passes the lead on, if this node has it.
	Resign(ctx context.Context, to ident.Node) error
}

// Config is what a Holder works with.
type Config struct {
	Self    peer.Caller
	Log     Log
	Network peer.Network
	// Renewed is told after each good read until when the ownership in it may be acted on. Calls overlap, in any order, and must not block.
	Renewed func(read *registry.State, until vtime.Boot)
	// Full says that this node has no room for copies of state; nil is never. It must not block.
	Full func() bool
	// UTC is the system clock that is compared with those of the others; nil is the real one.
	UTC    func() vtime.UTC
	Logger *slog.Logger
}

// Holder is the lease of this node, and its peer.Liveness. Its methods may be called concurrently.
type Holder struct {
	cfg     Config
	stop    context.CancelFunc
	workers sync.WaitGroup
	hurry   chan struct{}
	mu      struct {
		sync.Mutex
		witness *schedule.Witness
		peers   map[ident.Node]peer.Health // as last announced by changed
		full    map[ident.Node]bool        // as last answered
		changed chan struct{}
	}
}

// Start begins to read and to probe. The caller closes the result before the log.
func Start(cfg Config) *Holder {
	if cfg.UTC == nil {
		cfg.UTC = osclock.UTC
	}
	ctx, stop := context.WithCancel(context.Background())
	h := &Holder{cfg: cfg, stop: stop, hurry: make(chan struct{}, 1)}
	h.mu.witness, h.mu.peers, h.mu.changed = schedule.NewWitness(cfg.Self.Node), map[ident.Node]peer.Health{}, make(chan struct{})
	h.mu.full = map[ident.Node]bool{}
	cfg.Network.Receive(probeTopic, h.answer)
	cfg.Network.Receive(answerTopic, h.hear)
	h.workers.Go(func() { h.run(ctx) })
	h.workers.Go(func() { h.report(ctx) })
	h.workers.Go(func() { h.yieldLead(ctx) })
	return h
}

// Close ends reads and probes; the lease runs out by itself.
func (h *Holder) Close() {
	h.stop()
	h.workers.Wait()
}

// Hurry reads and probes at once, beside the rounds.
func (h *Holder) Hurry() {
	select {
	case h.hurry <- struct{}{}:
	default:
	}
}

func (h *Holder) run(ctx context.Context) {
	round := osclock.NewAlarm(0)
	defer round.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-h.hurry:
		case <-round.C():
			round.Reset(schedule.Round)
			h.beginRound()
		}
		h.workers.Go(func() { h.read(ctx) })
		h.probe()
	}
}

func (h *Holder) read(ctx context.Context) {
	ctx, cancel := osclock.WithTimeout(ctx, schedule.Lease)
	defer cancel()
	started := osclock.Boot()
	state, err := h.cfg.Log.Read(ctx)
	if err != nil {
		return
	}
	h.mu.Lock()
	until := h.mu.witness.Read(started, osclock.Boot())
	h.mu.Unlock()
	h.cfg.Renewed(state, until)
}

// Good says that this node has a lease at this moment.
func (h *Holder) Good() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.mu.witness.Good(osclock.Boot())
}

// Standing judges a member in the present term.
func (h *Holder) Standing(n ident.Node) schedule.Standing {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := osclock.Boot()
	h.mu.witness.Term(h.cfg.Log.Term(), now)
	return h.mu.witness.Standing(n, now)
}
