// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/lanes"
)

// Holder is what stands still while a publication waits for a place: the branch of a node, or an ingestor.
type Holder interface {
	Park()
	Unpark(l *lanes.Lane)
}

// Park stops the branch from taking work.
func (b *Branch) Park() { b.park() }

// Unpark lets the branch go on.
func (b *Branch) Unpark(l *lanes.Lane) { b.unpark(l) }

// Outlet is the buffer of one route in one unit of work (nspl 10.5), for all its branches: they leave together, at the deadline of the first row.
// It lives on one lane.
type Outlet struct {
	route  *Route
	sorter *sorter // nil unless the route builds keys
	lane   *lanes.Lane
	holder Holder
	alive  *Alive

	pieces     []batch.Piece
	lineage    lineage.Chain
	deliveries []uint64
	rows       int
	scale      scale

	due     Deadline
	pubs    []batch.Publication // one for each batch that a flush can make
	waiting int                 // those that wait for a place
	again   bool                // a flush came meanwhile

	prev, next *Outlet // in alive
}

// NewOutlet makes the empty buffer of a route. alive lists it while it holds rows.
func NewOutlet(route *Route, lane *lanes.Lane, holder Holder, alive *Alive) *Outlet {
	o := &Outlet{route: route, lane: lane, holder: holder, alive: alive}
	o.due.Reached = o.Flush
	o.pubs = []batch.Publication{{Admitted: func() { lane.Post(lanes.Func(o.admitted)) }}}
	return o
}

// Add buffers rows with the lineage that names them; both pass to the outlet. now is the execution snapshot of the rows. A piece
// without rows ends at once. The keys of all pieces must be of one partition.
func (o *Outlet) Add(l *lanes.Lane, p batch.Piece, lin lineage.Lineage, now vtime.Logical) {
	if p.Len() == 0 { // nothing to wait for; buffered, it would never be flushed
		p.Release()
		lin.Settle()
		return
	}
	o.lineage.Extend(lin, p.Len())
	o.add(l, p, now)
}

// AddDeliveries buffers ingested rows; row i of the piece belongs to deliveries[i]. The slice is copied.
func (o *Outlet) AddDeliveries(l *lanes.Lane, p batch.Piece, deliveries []uint64, now vtime.Logical) {
	if p.Len() == 0 {
		p.Release()
		return
	}
	o.deliveries = append(o.deliveries, deliveries...)
	o.add(l, p, now)
}

func (o *Outlet) add(l *lanes.Lane, p batch.Piece, now vtime.Logical) {
	o.alive.link(o)
	o.pieces = append(o.pieces, p)
	o.rows += p.Len()
	if o.scale.full(o) || Tight(o.route.Alloc) || o.sorter != nil && o.sorter.full() {
		o.Flush(l)
	} else if len(o.pieces) == 1 {
		o.due.Arm(l, o.route.Flush, o.route.Clock, now)
	}
}

// Flush publishes what is buffered. If the relay has no place, the holder is parked until it has.
func (o *Outlet) Flush(l *lanes.Lane) {
	if o.rows == 0 {
		return
	}
	if o.waiting > 0 {
		o.again = true
		return
	}
	if o.sorter != nil && o.scale.mixed {
		o.publishSorted()
	} else {
		o.publish(o.joined())
	}
	if o.reset(l); o.waiting > 0 {
		o.holder.Park()
	}
}

// joined makes one batch of the pieces, in their order, and releases them.
func (o *Outlet) joined() *batch.Batch {
	lin, groups := o.lineage.Take(), batch.JoinGroups(o.pieces)
	if o.route.Track != nil {
		lin = o.route.Track(slices.Clone(o.deliveries))
	}
	if o.sorter != nil {
		groups = slices.Clone(o.sorter.keys.Round())
	}
	record, low, high := batch.Gather(o.route.Schema, o.pieces, o.route.Alloc)
	return batch.NewBundle(record, groups, lin, low, high)
}

func (o *Outlet) publish(b *batch.Batch) {
	o.route.Sent.Count(b.Rows())
	pub := &o.pubs[o.waiting]
	if pub.Batch = b; o.route.Target.Publish(pub) {
		pub.Batch = nil
	} else {
		o.waiting++
	}
}

// reset empties the buffer; its pieces and lineage have ended or moved on.
func (o *Outlet) reset(l *lanes.Lane) {
	o.due.Disarm(l)
	clear(o.pieces)
	o.pieces, o.deliveries, o.rows = o.pieces[:0], o.deliveries[:0], 0
	o.scale.reset()
	if o.sorter != nil {
		o.sorter.reset()
	}
	if o.waiting == 0 {
		o.alive.unlink(o)
	}
}

// admitted goes on after a wait, when the last publication of the flush has its place; it runs on the outlet's lane.
func (o *Outlet) admitted(l *lanes.Lane) {
	if o.waiting--; o.waiting > 0 {
		return
	}
	for i := range o.pubs {
		o.pubs[i].Batch = nil
	}
	if o.rows == 0 {
		o.alive.unlink(o)
	}
	if o.again {
		o.again = false
		o.Flush(l)
	}
	o.holder.Unpark(l)
}

// Empty says that the outlet holds nothing and nothing of it waits for a place.
func (o *Outlet) Empty() bool { return o.rows == 0 && o.waiting == 0 }

// Drop fails what is buffered: the node ends and cannot deliver it. fail is told the deliveries of an ingest outlet.
func (o *Outlet) Drop(l *lanes.Lane, reason error, fail func(deliveries []uint64)) {
	if o.rows == 0 {
		return
	}
	for _, p := range o.pieces {
		p.Release()
	}
	if fail != nil {
		fail(o.deliveries)
	}
	o.lineage.Take().Fail(reason)
	o.reset(l)
}
