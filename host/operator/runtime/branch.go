// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"sync/atomic"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
)

// A branch yields its lane after this many batches or rows.
const (
	turns    = 8
	turnRows = 8192
)

// Branch is an operator's unit of work: one key, one partition of keys, or all rows. Apart from its
// arrivals, only its lane may access it.
type Branch struct {
	// Key is the concrete branch; nil in unbranched, stateless and merged nodes.
	Key *batch.Key
	// State belongs to the operator kind.
	State any

	node    *Node
	lane    *lanes.Lane
	leaving atomic.Bool // it was displaced by newer branches

	// Guarded by node.mu.
	arrivals   arrivals
	dispatcher *dispatcher // who brings its rows; nil without a key
	backlog    backlogEntry
	queued     bool // a task is posted, running, or the branch is parked with work left

	// Lane only.
	collectors []collector // one per input, or nil if COLLECT was never used
	opened     bool
	parked     int // publications that wait for room in a relay
	idle       bool
}

// Lane returns the lane that runs the branch.
func (b *Branch) Lane() *lanes.Lane { return b.lane }

// Account implements lanes.ChargedTask.
func (b *Branch) Account() *lanes.Account { return &b.node.account }

// Run processes the queued batches. It implements lanes.Task.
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
		a, more := b.nextCollected(l)
		if !more {
			if a, more = b.nextPortion(); !more {
				b.tryLeaving(l)
				return
			}
			if b.collect(l, a) {
				continue
			}
		}
		rows += a.batch.Rows()
		b.node.handler.Handle(l, b, a.input, a.batch)
	}
	l.Post(b)
}

// arriveLocked queues a batch and reports whether the branch has to be posted to its lane.
func (b *Branch) arriveLocked(a arrival) (post bool) {
	b.arrivals.push(a)
	return b.queueLocked()
}

// queueLocked marks the branch as having work and reports whether it has to be posted to its lane.
func (b *Branch) queueLocked() (post bool) {
	if b.queued {
		return false
	}
	b.queued = true
	b.node.mu.working++
	return true
}

// next removes the oldest arrival and notifies its relay or dispatcher. If there is none, it marks the
// branch as not queued and returns false.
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
	if b.dispatcher != nil {
		b.dispatcher.begunLocked(b, a)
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

// tryLeaving evicts a displaced branch as soon as it is idle. Waiting for the next scan is not enough,
// because one bundle may have many more keys than MAX INSTANCES.
func (b *Branch) tryLeaving(l *lanes.Lane) {
	if b.leaving.Load() {
		l.Post(lanes.Func(func(l *lanes.Lane) { b.node.leave(l, b) }))
	}
}
