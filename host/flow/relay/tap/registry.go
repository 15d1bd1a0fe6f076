// SPDX-License-Identifier: Apache-2.0

package tap

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/flow/relay/owner"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
)

// Registry holds the taps and feeds of a node. The zero value is empty and safe for concurrent use.
type Registry struct {
	// Crowded reports whether the rows of the node exceed their budget, so that taps must queue less. It may
	// be nil, and must be set before the first use.
	Crowded func() bool

	mu    sync.Mutex
	taps  map[ident.Domain]map[*Tap]struct{}
	feeds map[ident.Domain][]*Feed
}

// queueBytes returns how much a tap may queue now.
func (r *Registry) queueBytes() int64 {
	if r.Crowded != nil && r.Crowded() {
		return crowdedQueueBytes
	}
	return QueueBytes
}

// Open returns a tap that receives every batch admitted from now on, in any execution, as long as the
// relay has the same contract. The caller must close it.
func (r *Registry) Open(plan *model.Subscription) *Tap {
	t := &Tap{
		registry: r, plan: plan, contract: plan.Relay.Contract(), ready: make(chan struct{}, 1), room: make(chan struct{}, 1),
	}
	domain := plan.Relay.Ref.Domain
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.taps == nil {
		r.taps = make(map[ident.Domain]map[*Tap]struct{})
	}
	if r.taps[domain] == nil {
		r.taps[domain] = make(map[*Tap]struct{})
	}
	r.taps[domain][t] = struct{}{}
	for _, f := range r.feeds[domain] {
		f.attachLocked(t)
	}
	return t
}

// Feed connects the taps of a domain to the relays of one execution.
type Feed struct {
	registry *Registry
	domain   ident.Domain
	now      func() (vtime.Logical, bool)
	drains   atomic.Int32

	// Guarded by registry.mu.
	graph  *model.Graph
	relays func(ident.Name) []*owner.Owner
}

// NewFeed returns a feed without relays. now returns domain time. The caller must close the feed.
func (r *Registry) NewFeed(domain ident.Domain, now func() (vtime.Logical, bool)) *Feed {
	return &Feed{registry: r, domain: domain, now: now}
}

// Connect attaches the taps to the relays of a graph, and detaches those whose relay is gone or has
// another contract. relays returns the subtasks that the execution owns. No row of that graph may have been
// published yet.
func (f *Feed) Connect(graph *model.Graph, relays func(ident.Name) []*owner.Owner) {
	r := f.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.feeds == nil {
		r.feeds = make(map[ident.Domain][]*Feed)
	}
	if f.graph == nil {
		r.feeds[f.domain] = append(r.feeds[f.domain], f)
	}
	f.graph, f.relays = graph, relays
	for t := range r.taps[f.domain] {
		f.attachLocked(t)
	}
}

func (f *Feed) attachLocked(t *Tap) {
	name := t.plan.Relay.Ref.Name
	if plan := f.graph.Relay(name); plan != nil && plan.Contract() == t.contract {
		t.attachLocked(f, f.relays(name))
	} else {
		t.attachLocked(f, nil)
	}
}

// Drain keeps the taps from blocking their relays until end is called. They queue up to DrainBytes
// meanwhile, and count the rows beyond that as lost. Calls may overlap.
func (f *Feed) Drain() (end func()) {
	f.drains.Add(1)
	r := f.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	for t := range r.taps[f.domain] {
		t.resume()
	}
	return func() { f.drains.Add(-1) }
}

// Close detaches the taps, after they have taken or counted what the relays still hold for them.
func (f *Feed) Close() {
	defer f.Drain()()
	r := f.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	if f.graph == nil { // its domain could not be built
		return
	}
	r.feeds[f.domain] = slices.DeleteFunc(r.feeds[f.domain], func(other *Feed) bool { return other == f })
	if len(r.feeds[f.domain]) == 0 {
		delete(r.feeds, f.domain)
	}
	for t := range r.taps[f.domain] {
		t.attachLocked(f, nil)
	}
}
