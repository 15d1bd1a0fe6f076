// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"sync/atomic"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/lanes"
)

// A lane works so many batches of one branch, or until it has worked so many rows, before other tasks and goroutines get their turn.
const (
	turns    = 8
	turnRows = 8192
)

// Branch is one unit of work of a node: the isolated execution of a concrete key, of a partition of keys, or of all rows. Its lane alone touches
// it, apart from the arrivals.
type Branch struct {
	// Key is the concrete branch; nil in unbranched, stateless and merged nodes.
	Key *batch.Key
	// State belongs to the node kind.
	State any

	node    *Node
	lane    *lanes.Lane
	leaving atomic.Bool // it gave way to newer branches

	// Guarded by node.mu.
	arrivals arrivals
	dealer   *dealer // who brings its rows; nil without a key
	backlog  backlogEntry
	queued   bool // a task is posted, running, or the branch is parked with work left

	// Lane only.
	opened bool
	parked int // publications that wait for a place
	idle   bool
}

// Lane is where the branch is worked.
func (b *Branch) Lane() *lanes.Lane { return b.lane }

// Run works what has arrived. It implements lanes.Task.
func (b *Branch) Run(l *lanes.Lane) {
	if !b.opened {
		b.opened = true
		b.node.handler.Open(l, b)
	}
	for batches, rows := 0, 0; batches < turns && rows < turnRows; batches++ {
		if b.parked > 0 {
			b.idle = true // unpark posts again
			return
		}
		a, more := b.nextPortion()
		if !more {
			b.tryLeaving(l)
			return
		}
		rows += a.batch.Rows()
		b.node.handler.Handle(l, b, a.input, a.batch)
	}
	l.Post(b)
}

// arriveLocked queues a batch and says whether the branch has to be posted to its lane.
func (b *Branch) arriveLocked(a arrival) (post bool) {
	b.arrivals.push(a)
	if b.queued {
		return false
	}
	b.queued = true
	b.node.mu.working++
	return true
}

// next takes the oldest arrival and tells its relay, or its dealer, that work begins. more is false when nothing is left; the branch is unqueued then.
func (b *Branch) next() (a arrival, more bool) {
	n := b.node
	n.mu.Lock()
	if b.arrivals.len() == 0 {
		b.queued = false
		n.mu.working--
		n.mu.Unlock()
		return arrival{}, false
	}
	a = b.arrivals.pop()
	if b.dealer != nil {
		b.dealer.begunLocked(b, a)
		n.mu.Unlock()
		return a, true
	}
	in := n.inputs[a.input]
	resume := in.refused
	in.waiting, in.refused = false, false
	up := in.up
	n.mu.Unlock()
	up.Started(a.seq)
	if resume {
		up.Resume()
	}
	return a, true
}

// park stops the branch from taking work until unpark; it is called on the lane.
func (b *Branch) park() { b.parked++ }

// unpark is called on the lane.
func (b *Branch) unpark(l *lanes.Lane) {
	b.parked--
	if b.parked == 0 && b.idle {
		b.idle = false
		l.Post(b)
	} else if b.parked == 0 {
		b.tryLeaving(l)
	}
}

// tryLeaving ends a branch that gave way as soon as its work is done: a bundle may have many more keys than MAX INSTANCES.
func (b *Branch) tryLeaving(l *lanes.Lane) {
	if b.leaving.Load() {
		l.Post(lanes.Func(func(l *lanes.Lane) { b.node.leave(l, b) }))
	}
}
