// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/lanes"
)

// dealAtOnce is how many branches a dealer serves before the other tasks of its lane get their turn.
const dealAtOnce = 256

// dealer takes the bundles of one partition apart for a node kind that keeps something for each branch. It counts as work of the node from the
// offer of a bundle until the last branch has its rows. It never runs a branch itself: a guest may keep its task for seconds.
type dealer struct {
	node *Node
	lane *lanes.Lane

	// Guarded by node.mu.
	arrivals arrivals
	backlog  backlog
	inHand   lineage.Lineage // borrowed, for signs of life
	queued   bool            // its task is posted or running, or it is paused
	paused   bool            // until the backlog is open

	// Lane only.
	hand  hand
	input int
	turn  []arrival
	timer lanes.Timer
}

func (d *dealer) arriveLocked(a arrival) {
	d.arrivals.push(a)
	if !d.queued {
		d.queued = true
		d.node.mu.working++
		d.lane.Post(d)
	}
}

// begunLocked says that a branch has begun a batch of this dealer.
func (d *dealer) begunLocked(b *Branch, a arrival) {
	d.backlog.popped(b, a.bytes)
	d.wakeLocked()
}

func (d *dealer) wakeLocked() {
	if d.paused && d.backlog.open() {
		d.paused = false
		d.lane.Post(d)
	}
}

// Run deals for one turn. It implements lanes.Task.
func (d *dealer) Run(l *lanes.Lane) {
	l.Disarm(&d.timer)
	for left := dealAtOnce; left > 0; left -= d.deal(left) {
		if d.hand.bundle == nil && !d.take(l) {
			return
		}
	}
	l.Post(d)
}

// take begins with the oldest bundle, if there is one and the backlog allows it.
func (d *dealer) take(l *lanes.Lane) bool {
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
		l.Arm(&d.timer, patience, (*impatience)(d))
		return false
	}
	a := d.arrivals.pop()
	d.inHand = a.batch.Lineage
	up := n.inputs[a.input].up
	n.mu.Unlock()
	d.input = a.input
	d.hand.take(a.batch)
	up.Started(a.seq)
	return true
}

// impatience is the task of a dealer that has waited long enough.
type impatience dealer

// Run implements lanes.Task.
func (i *impatience) Run(*lanes.Lane) {
	d := (*dealer)(i)
	d.node.mu.Lock()
	defer d.node.mu.Unlock()
	d.backlog.giveUp()
	d.wakeLocked()
}

// deal gives up to most branches their rows of the bundle in hand, and counts them.
func (d *dealer) deal(most int) int {
	d.turn = d.turn[:0]
	for d.hand.bundle != nil && len(d.turn) < most {
		b := d.hand.next()
		d.turn = append(d.turn, arrival{batch: b, input: d.input, bytes: batch.Piece{Record: b.Record}.Bytes() + 16*int64(b.Rows()) + sliceOverhead})
	}
	if reason := d.place(); reason != nil {
		for _, a := range d.turn {
			a.batch.Fail(reason)
		}
		for d.hand.bundle != nil {
			d.hand.next().Fail(reason)
		}
	}
	clear(d.turn)
	return len(d.turn)
}

// place queues the batches of the turn at their branches, or says why the node was abandoned.
func (d *dealer) place() (abandoned error) {
	n := d.node
	var now vtime.Logical
	if n.now != nil {
		now, _ = n.now()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if d.hand.bundle == nil {
		d.inHand = lineage.Lineage{}
	}
	if n.mu.abandoned != nil {
		return n.mu.abandoned
	}
	for _, a := range d.turn {
		b := n.branchLocked(a.batch.Sole(), now)
		b.dealer = d
		if b.arriveLocked(a) {
			b.lane.Post(b)
		}
		d.backlog.pushed(b, a.bytes)
	}
	return nil
}

// touchLocked reports the rows as alive that have left the relay and whose branch has not begun them.
func (d *dealer) touchLocked(monoNS int64) {
	d.inHand.Touch(monoNS)
	for _, b := range d.backlog.branches {
		for _, a := range b.arrivals.all() {
			a.batch.Lineage.Touch(monoNS)
		}
	}
}

// abandonLocked gives up the bundles that wait and forgets the backlog. The bundle in hand fails in the dealer's next turn.
func (d *dealer) abandonLocked() []arrival {
	d.backlog, d.inHand = backlog{}, lineage.Lineage{}
	d.wakeLocked()
	return d.arrivals.take()
}
