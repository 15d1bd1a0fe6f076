// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"maps"
	"math"
	"slices"

	"github.com/nervix-go/nervix/host/flow/branch"
	"github.com/nervix-go/nervix/host/flow/lanes"
)

// Alive is the list of outlets of this node that hold rows on a lane.
func (n *Node) Alive(l *lanes.Lane) *Alive { return &n.alive[l.Index()] }

// Touch reports every buffered row as alive. The engine calls it on a physical interval.
func (n *Node) Touch(monoNS int64) {
	n.warnings.Expire(monoNS)
	n.mu.Lock()
	for _, d := range n.dispatchers {
		d.touchLocked(monoNS)
	}
	n.mu.Unlock()
	if !n.buffersRows() {
		return
	}
	n.onBusyLanes(func(a *Alive, _ *lanes.Lane) {
		a.Touch(monoNS)
		a.Each(func(o *Outlet) {
			if c := releasedBy(o); c != nil {
				c.released.Lineage.Touch(monoNS)
			}
		})
	})
}

// ForceFlush publishes what routes hold without waiting for size or deadline.
func (n *Node) ForceFlush() {
	n.onBusyLanes(func(a *Alive, l *lanes.Lane) { a.Each(func(o *Outlet) { o.Flush(l) }) })
}

func (n *Node) onBusyLanes(visit func(*Alive, *lanes.Lane)) {
	for i := range n.alive {
		a := &n.alive[i]
		if a.Len() > 0 {
			n.exec.At(i).Post(lanes.Func(func(l *lanes.Lane) { visit(a, l) }))
		}
	}
}

// Busy reports whether a batch is queued or in progress, or an outlet holds rows. Each stage counts
// rows before the previous one stops counting them, so Busy never returns false too early.
func (n *Node) Busy() bool {
	n.mu.Lock()
	working := n.mu.working
	n.mu.Unlock()
	return working > 0 || n.buffersRows()
}

// buffersRows reports whether some outlet holds rows.
func (n *Node) buffersRows() bool {
	for i := range n.alive {
		if n.alive[i].Len() > 0 {
			return true
		}
	}
	return false
}

// Branches is the number of branches the node knows.
func (n *Node) Branches() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.branches.Len()
}

// Scan evicts the idle branches whose TTL has expired. Others stay until a later scan.
func (n *Node) Scan() {
	if n.now == nil {
		return
	}
	now, ok := n.now()
	if !ok {
		return
	}
	n.mu.Lock()
	n.reportKeysLocked()
	overdue := n.mu.branches.Overdue(now)
	leaving := slices.Collect(maps.Values(n.mu.leaving))
	n.mu.Unlock()
	for _, e := range overdue {
		b := e.Value
		b.lane.Post(lanes.Func(func(l *lanes.Lane) {
			if b.collecting() || !n.handler.Quiet(b) {
				return
			}
			n.mu.Lock()
			over := !b.queued && n.mu.branches.Over(e, now)
			if over {
				n.mu.branches.Remove(e)
			}
			n.mu.Unlock()
			if over {
				n.evicted(l, b)
			}
		}))
	}
	for _, b := range leaving {
		b.lane.Post(lanes.Func(func(l *lanes.Lane) { n.leave(l, b) }))
	}
}

// leave evicts a displaced branch unless its key has returned. A busy one is left for the next scan.
func (n *Node) leave(l *lanes.Lane, b *Branch) {
	if b.collecting() || !n.handler.Quiet(b) {
		return
	}
	n.mu.Lock()
	gone := !b.queued && n.mu.leaving[b.Key.Text] == b
	if gone {
		delete(n.mu.leaving, b.Key.Text)
	}
	n.mu.Unlock()
	if gone {
		n.evicted(l, b)
	}
}

func (n *Node) evicted(l *lanes.Lane, b *Branch) {
	if h, ok := n.handler.(Evictor); ok && b.opened {
		h.Evicted(l, b)
	}
}

// Close leaves the relays. Batches that were already taken are still processed.
func (n *Node) Close(reason error) {
	n.mu.Lock()
	n.mu.closed = true
	n.reportKeysLocked()
	ups := n.upstreamsLocked()
	n.mu.Unlock()
	for _, up := range ups {
		up.Leave(reason)
	}
}

// Abandon fails all rows that the operator still holds. Close must have been called.
func (n *Node) Abandon(reason error) {
	defer n.warnings.Expire(math.MaxInt64)
	n.mu.Lock()
	var dropped []arrival
	n.mu.abandoned = reason
	drop := func(b *Branch) { dropped = append(dropped, b.arrivals.take()...) }
	for _, b := range n.shares {
		drop(b)
	}
	for _, d := range n.dispatchers {
		dropped = append(dropped, d.abandonLocked()...)
	}
	n.mu.branches.All(func(e *branch.Entry[*Branch]) { drop(e.Value) })
	for _, b := range n.mu.leaving {
		drop(b)
	}
	n.mu.Unlock()
	for _, a := range dropped {
		a.batch.Fail(reason)
	}
	// This comes last and covers every lane, because a batch in progress may still reach an outlet.
	n.PostAll(func(l *lanes.Lane) {
		n.Alive(l).Each(func(o *Outlet) {
			o.Drop(l, reason, nil)
			if c := releasedBy(o); c != nil {
				c.released.Fail(reason)
				c.admit(l)
			}
		})
	})
}
