// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// branchesPerTask is the number of branches that a dispatcher serves before it yields its lane.
const branchesPerTask = 256

// dispatcher splits the bundles of one partition by key for a stateful operator. The operator is busy
// from the offer of a bundle until the last branch has its rows. The dispatcher never runs a branch
// itself, because that can take seconds.
type dispatcher struct {
	node *Node
	lane *lanes.Lane

	// Guarded by node.mu.
	arrivals  arrivals
	backlog   backlog
	splitting lineage.Lineage // borrowed, for signs of life
	queued    bool            // its task is posted or running, or it is paused
	paused    bool            // until the backlog is open

	// Lane only.
	splitter splitter
	input    int
	turn     []arrival
	timer    lanes.Timer
}

func (d *dispatcher) arriveLocked(a arrival) {
	d.arrivals.push(a)
	if !d.queued {
		d.queued = true
		d.node.mu.working++
		d.lane.Post(d)
	}
}

// begunLocked records that a branch has started a dispatched batch.
func (d *dispatcher) begunLocked(b *Branch, a arrival) {
	d.backlog.popped(b, a.bytes)
	d.wakeLocked()
}

func (d *dispatcher) wakeLocked() {
	if d.paused && d.backlog.open() {
		d.paused = false
		d.lane.Post(d)
	}
}

// Account implements lanes.ChargedTask.
func (d *dispatcher) Account() *lanes.Account { return &d.node.account }

// Run serves up to branchesPerTask branches. It implements lanes.Task.
func (d *dispatcher) Run(l *lanes.Lane) {
	l.Disarm(&d.timer)
	for left := branchesPerTask; left > 0; left -= d.dispatch(left) {
		if d.splitter.bundle == nil && !d.take(l) {
			return
		}
	}
	l.Post(d)
}

// take starts splitting the oldest bundle. It returns false if there is none or the backlog is closed.
func (d *dispatcher) take(l *lanes.Lane) bool {
	n := d.node
	n.mu.Lock()
	if d.arrivals.len() == 0 {
		d.queued = false
		n.mu.working--
		n.mu.Unlock()
		return false
	}
	if !d.backlog.open() {
		d.paused = true
		n.mu.Unlock()
		l.Arm(&d.timer, stallTimeout, (*stallTimer)(d))
		return false
	}
	a := d.arrivals.pop()
	d.splitting = a.batch.Lineage
	up := n.inputs[a.input].up
	n.mu.Unlock()
	d.input = a.input
	d.splitter.take(a.batch)
	up.Started(a.seq)
	return true
}

// stallTimer is the task that runs when a dispatcher has waited for stallTimeout.
type stallTimer dispatcher

// Run implements lanes.Task.
func (i *stallTimer) Run(*lanes.Lane) {
	d := (*dispatcher)(i)
	d.node.mu.Lock()
	defer d.node.mu.Unlock()
	d.backlog.markStalled()
	d.wakeLocked()
}

// dispatch passes rows of the current bundle to at most most branches and returns their number.
func (d *dispatcher) dispatch(most int) int {
	d.turn = d.turn[:0]
	for d.splitter.bundle != nil && len(d.turn) < most {
		b := d.splitter.next()
		d.turn = append(d.turn, arrival{
			batch: b, input: d.input, bytes: batch.Piece{Record: b.Record}.Bytes() + 16*int64(b.Rows()) + sliceOverhead,
		})
		if d.splitter.segmentDone() {
			break
		}
	}
	if reason := d.enqueue(); reason != nil {
		for _, a := range d.turn {
			a.batch.Fail(reason)
		}
		for d.splitter.bundle != nil {
			d.splitter.next().Fail(reason)
		}
	}
	clear(d.turn)
	return len(d.turn)
}

// enqueue queues the batches of d.turn at their branches, or returns why the operator was abandoned.
func (d *dispatcher) enqueue() (abandoned error) {
	n := d.node
	var now vtime.Logical
	if n.now != nil {
		now, _ = n.now()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if d.splitter.bundle == nil {
		d.splitting = lineage.Lineage{}
	}
	if n.mu.abandoned != nil {
		return n.mu.abandoned
	}
	for _, a := range d.turn {
		b := n.branchLocked(a.batch.Sole(), now)
		b.dispatcher = d
		if b.arriveLocked(a) {
			b.lane.Post(b)
		}
		d.backlog.pushed(b, a.bytes)
	}
	if d.splitter.segmentDone() {
		// The branches were used in the order of their first rows, but EVICT LRU goes by the last.
		for _, key := range d.splitter.byLastRow {
			if n.mu.branches.Find(key) != nil {
				n.mu.branches.Accept(key, now)
			}
		}
	}
	return nil
}

// touchLocked reports as alive the rows that have left the relay and wait for their branch.
func (d *dispatcher) touchLocked(monoNS int64) {
	d.splitting.Touch(monoNS)
	for _, b := range d.backlog.branches {
		for _, a := range b.arrivals.all() {
			a.batch.Lineage.Touch(monoNS)
		}
	}
}

// abandonLocked returns the waiting bundles and clears the backlog. The next Run fails the bundle that
// is being split.
func (d *dispatcher) abandonLocked() []arrival {
	d.backlog, d.splitting = backlog{}, lineage.Lineage{}
	d.wakeLocked()
	return d.arrivals.take()
}
