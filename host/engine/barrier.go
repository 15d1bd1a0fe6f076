// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

const (
	// barrierFlush is how often a node flushes while it waits for the others, whose operators may
	// need acknowledgements from it.
	barrierFlush = 50 * time.Millisecond
	// failureWait is how long a node that gives up waits for the others to say what they were stuck on.
	failureWait = time.Second
	// arrivalLife is how long messages are kept for a pause that this node never takes part in.
	arrivalLife = 10 * time.Minute
)

var arrivalRequest = peer.Request[arrival, struct{}]{
	Operation: peer.Operation{Name: "engine.arrive", Class: peer.Control, Slots: 64}, Timeout: 2 * time.Second,
}

// pauseID identifies a pause in a cluster.
type pauseID struct {
	Domain ident.Domain
	Name   string
}

// arrival reports a node's progress in a pause to the other owners of the domain.
type arrival struct {
	Pause  pauseID
	Node   ident.Node
	Wiring wiring
	// Step counts the barriers that the node has reached. After describes the step before the last of them. Nodes of
	// release 0.5 leave it empty.
	Step  int
	After string `json:",omitempty"`
	// Facts are what the others must know about the node's operators.
	Facts []string `json:",omitempty"`
	// Failure is set if the node has given up.
	Failure *pauseFailure `json:",omitempty"`
}

// pauseFailure is why a node has given up.
type pauseFailure struct {
	Subject ident.Ref
	Text    string
	Cause   fault.Cause `json:",omitempty"`
	// Rank is 0 unless the time is up. It is then greater for a subject further downstream, which is the
	// more likely cause.
	Rank int
}

func (f *pauseFailure) err() error {
	err := fault.WithCause(errBusy(f.Subject, f.Text), f.Cause)
	if f.Rank > 0 {
		return fault.WithCause(err, fault.DrainTimedOut)
	}
	return err
}

// arrivals has the latest arrival of each node in one pause. Engine.mu guards it.
type arrivals struct {
	byNode  map[ident.Node]arrival
	facts   []string
	expires osclock.Deadline
}

func (e *Engine) arrive(_ context.Context, a arrival) (struct{}, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.DeleteFunc(e.mu.arrivals, func(_ pauseID, old *arrivals) bool { return old.expires.Left() <= 0 })
	all := e.mu.arrivals[a.Pause]
	if all == nil {
		all = &arrivals{byNode: make(map[ident.Node]arrival)}
		e.mu.arrivals[a.Pause] = all
	}
	if old := all.byNode[a.Node]; old.Failure == nil && (a.Step > old.Step || a.Failure != nil) {
		all.byNode[a.Node], all.facts = a, append(all.facts, a.Facts...)
	}
	all.expires = osclock.After(arrivalLife)
	e.broadcastLocked()
	return struct{}{}, nil
}

// barrier keeps the owners of a split domain in step during a pause. They all pass the same sequence
// of barriers, because they derive it from the same revision.
type barrier struct {
	engine *Engine
	peers  []ident.Node
	last   arrival // of this node
}

func (e *Engine) newBarrier(d *registry.Domain, name string) *barrier {
	return &barrier{
		engine: e, peers: slices.DeleteFunc(d.Owners(), func(n ident.Node) bool { return n == e.config.Node }),
		last: arrival{Pause: pauseID{d.Name, name}, Node: e.config.Node, Wiring: wiringOf(d)},
	}
}

// tell sends the last arrival to all peers, and retries until ctx ends.
func (b *barrier) tell(ctx context.Context) {
	var wg sync.WaitGroup
	for _, node := range b.peers {
		wg.Go(func() {
			for {
				_, err := arrivalRequest.Call(ctx, b.engine.config.Network, node, b.last)
				if err == nil || osclock.Wait(ctx, minBackoff) != nil {
					return
				}
			}
		})
	}
	wg.Wait()
}

// checkLocked returns a peer that has not reached this node's step, or 0, and the failure of any peer.
func (b *barrier) checkLocked() (missing ident.Node, err error) {
	all := cmp.Or(b.engine.mu.arrivals[b.last.Pause], &arrivals{})
	for _, node := range b.peers {
		switch a, ok := all.byNode[node]; {
		case a.Failure != nil:
			return 0, a.Failure.err()
		case ok && a.Wiring != b.last.Wiring:
			return 0, errBusy(domainRef(b.last.Pause.Domain), "its owners have just changed")
		case a.Step == b.last.Step && a.After != "" && b.last.After != "" && a.After != b.last.After:
			text := "node " + node.String() + " has planned another pause: it is past " + strconv.Quote(a.After)
			return 0, errBusy(domainRef(b.last.Pause.Domain), text)
		case a.Step < b.last.Step:
			missing = node
		}
	}
	return missing, nil
}

// watch returns a context that ends, with the failure as its cause, when a peer gives up.
func (b *barrier) watch(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	if len(b.peers) > 0 {
		id := &barrier{engine: b.engine, peers: b.peers, last: b.last}
		watcher.Go(func() {
			var err error
			if b.engine.await(ctx, func() bool { _, err = id.checkLocked(); return err != nil }) == nil {
				cancel(err)
			}
		})
	}
	return ctx, func() {
		cancel(nil)
		watcher.Wait()
	}
}

// pass waits until all peers have reached the next barrier, and calls waiting now and then meanwhile.
// after describes the step that precedes it. It returns the facts of this call and all that the peers have sent.
func (b *barrier) pass(ctx context.Context, after string, waiting func(), facts []string) (all []string, err error) {
	if len(b.peers) == 0 {
		return facts, nil
	}
	e := b.engine
	b.last.Step, b.last.After, b.last.Facts = b.last.Step+1, after, facts
	b.tell(ctx)
	var missing ident.Node
	passed := func() bool {
		if missing, err = b.checkLocked(); missing == 0 && err == nil {
			all = slices.Concat(facts, e.mu.arrivals[b.last.Pause].facts)
		}
		return missing == 0
	}
	for ctx.Err() == nil && e.ctx.Err() == nil {
		interval, cancel := osclock.WithTimeout(ctx, barrierFlush)
		late := e.await(interval, passed)
		cancel()
		if late == nil {
			return all, err
		}
		waiting()
	}
	return nil, errBusy(domainRef(b.last.Pause.Domain), "node "+cmp.Or(missing, b.peers[0]).String()+" did not drain in time")
}

// failuresLocked returns the failures of the peers.
func (b *barrier) failuresLocked() (all []*pauseFailure) {
	for _, node := range b.peers {
		if f := cmp.Or(b.engine.mu.arrivals[b.last.Pause], &arrivals{}).byNode[node].Failure; f != nil {
			all = append(all, f)
		}
	}
	return all
}

// end ends a pause that could not begin on this node.
func (b *barrier) end(err error) error { return b.finish(err, false, 0) }

// finish ends the pause on this node, and returns the error to report if it has failed. When the time is
// up, every node is stuck somewhere, but most only because of backpressure. They then exchange their
// errors and all report the most telling one. rank is 0 if this node cannot say where it is stuck.
func (b *barrier) finish(err error, timedOut bool, rank int) error {
	e := b.engine
	if timedOut {
		err = fault.WithCause(err, fault.DrainTimedOut)
	}
	if len(b.peers) == 0 {
		return err
	}
	defer func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		delete(e.mu.arrivals, b.last.Pause)
	}()
	if err == nil {
		return nil
	}
	e.mu.Lock()
	theirs := b.failuresLocked()
	e.mu.Unlock()
	if len(theirs) > 0 && theirs[0].Rank == 0 {
		return theirs[0].err()
	}

	own := &pauseFailure{Subject: domainRef(b.last.Pause.Domain), Text: "on node " + e.NodeName() + ": " + err.Error()}
	if f, ok := err.(*fault.Error); ok && f.Code == fault.DomainBusy {
		own.Subject, own.Text = f.Subject, f.Detail
	}
	own.Cause = fault.CauseOf(err)
	if timedOut || len(theirs) > 0 {
		own.Rank = 1 + rank
	}
	ctx, cancel := osclock.WithTimeout(e.ctx, failureWait)
	defer cancel()
	b.last.Failure = own
	b.tell(ctx)
	if own.Rank == 0 {
		return own.err()
	}
	_ = e.await(ctx, func() bool { // a peer that says nothing is left out
		theirs = b.failuresLocked()
		return len(theirs) == len(b.peers)
	})
	return slices.MaxFunc(append(theirs, own), func(a, b *pauseFailure) int {
		return cmp.Or(cmp.Compare(a.Rank, b.Rank), cmp.Compare(len(a.Text), len(b.Text)), cmp.Compare(a.Text, b.Text))
	}).err()
}

// errBusy returns the error of a pause that has failed.
func errBusy(subject ident.Ref, why string) error {
	return fault.New(fault.DomainBusy, "engine.Quiesce", subject, why, nil)
}
