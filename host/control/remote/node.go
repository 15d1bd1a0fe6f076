// SPDX-License-Identifier: Apache-2.0

// Package remote spreads the control plane over the nodes of a cluster.
//
//	session ── any node ── relay.go ──> leader ── owner.go, hold.go ──> owner of the domain
//
// A change runs on the leader, in a control.Control that lives for one term (term.go), so a change of leader is to it what a restart is to a node
// alone. The node that was asked sends the request again, under the same reference, until some leader has answered. What needs the machine or the
// execution of a domain is asked of its owner. Every question may be asked twice.
package remote

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/peer"
	"github.com/nervix-go/nervix/host/registry"
)

// Log is the replicated log of a node that is not alone; dragon.Log satisfies it.
type Log interface {
	control.Log
	// Leadership gives the leader that is known here and its term, both 0 for none, and a channel that is closed when they may have changed.
	Leadership() (leader ident.Node, term uint64, changed <-chan struct{})
	// Read gives a state with all that was committed before the call. It tries until ctx ends.
	Read(ctx context.Context) (*registry.State, error)
	// ProposeIn is one try of Propose that is void unless this node leads in the term.
	ProposeIn(ctx context.Context, term uint64, entry []byte) (registry.Result, error)
}

// Config has the ports of a Node; all are required.
type Config struct {
	Log      Log
	Network  peer.Network
	Liveness peer.Liveness
	// Control is what the node would use alone. Its ports are what other nodes ask of this one.
	Control control.Config
}

// Node is the control plane of one node of a cluster.
type Node struct {
	cfg     Config
	self    ident.Node
	control *control.Control
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	group   sync.WaitGroup
	term    atomic.Pointer[term] // nil while this node does not lead
	doubts  doubts
	mu      struct {
		sync.Mutex
		closed bool
		holds  map[holdID]*hold
	}
}

// Open is control.Open for a node of a cluster. From then on the node answers the others, and leads whenever the log says so.
func Open(ctx context.Context, cfg Config) (_ *Node, err error) {
	n := &Node{cfg: cfg, self: cfg.Control.Node.ID}
	n.mu.holds = map[holdID]*hold{}
	n.ctx, n.cancel = context.WithCancel(context.WithoutCancel(ctx))
	own := cfg.Control
	own.Others = n
	if own.Connectors != nil {
		own.Connectors = n.connectors
	}
	if n.control, err = control.Open(ctx, own); err != nil {
		n.cancel()
		return nil, err
	}
	for _, q := range []interface{ serveOn(*Node) }{
		execute, bound, installed, ready, inspect, check, offered, feeds, prepareModule, engage, persist, release, wanted,
	} {
		q.serveOn(n)
	}
	n.group.Go(n.lead)
	return n, nil
}

// Control takes the requests of the sessions of this node.
func (n *Node) Control() *control.Control { return n.control }

// Close closes Control too, and waits for all that the node does for others.
func (n *Node) Close() {
	n.mu.Lock()
	n.mu.closed = true
	n.mu.Unlock()
	n.cancel()
	n.control.Close()
	n.group.Wait()
}

// enter counts work that Close waits for; false after Close.
func (n *Node) enter() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.mu.closed {
		n.group.Add(1)
	}
	return !n.mu.closed
}

// glance is how often a wait looks whether it still has a reason, and the pause between two tries.
const glance = 20 * time.Millisecond

// while gives a context that ends when wanted no longer holds, or the node closes. wanted is not called after stop.
func (n *Node) while(ctx context.Context, wanted func() bool) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		defer cancel()
		for osclock.Wait(ctx, glance) == nil && n.ctx.Err() == nil && wanted() {
		}
	})
	return ctx, func() {
		cancel()
		watcher.Wait()
	}
}
