// SPDX-License-Identifier: Apache-2.0

package channel

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/lineage"
)

// Receiver is the receiving end of a channel. The zero value is ready to receive. It is not safe for
// concurrent use. Its methods queue reports, which the driver fetches with Take.
type Receiver struct {
	seq      uint64 // of the last batch
	admitted uint64 // the last batch that the relay has admitted
	freed    uint64 // the last batch of the previous slot
	full     bool   // the slot is complete
	// deliveries are those with unresolved rows, and partial those among them with rows to report.
	deliveries map[uint64]*Delivery
	partial    []*Delivery
	reports    []Report
}

// Delivery is a tracked batch on the receiving node. It starts with one holder of all its rows, and
// Divide adds holders of some rows. A row is resolved when it has no holder.
type Delivery struct {
	seq     uint64
	rows    uint32
	whole   bool    // the first holder has not released it
	parts   int     // the other holders
	holders []int32 // of each row, apart from the first holder; nil until Divide
	// resolved lists the rows that the next partial Ack reports.
	resolved []uint32
	touched  bool
}

// Receive accepts the next batch. It returns nil if the batch is not tracked, and an error if the
// sender has broken the protocol.
func (r *Receiver) Receive(h Head) (*Delivery, error) {
	switch {
	case h.Seq != r.seq+1 || h.Rows == 0:
		return nil, fmt.Errorf("the peer sent batch %d with %d rows after batch %d", h.Seq, h.Rows, r.seq)
	case r.full || h.More && h.Seq-r.freed >= MaxSlotBatches:
		return nil, errors.New("the peer sent more batches than the slot holds")
	}
	if r.seq, r.full = h.Seq, !h.More; !h.Tracked {
		return nil, nil
	}
	if r.deliveries == nil {
		r.deliveries = make(map[uint64]*Delivery)
	}
	d := &Delivery{seq: h.Seq, rows: h.Rows, whole: true}
	r.deliveries[h.Seq] = d
	return d, nil
}

// Admit records that the relay has admitted the oldest batch in the slot, or that it was rejected.
func (r *Receiver) Admit() {
	r.admitted++
	r.freeSlot()
}

func (r *Receiver) freeSlot() {
	if r.full && r.admitted == r.seq && len(r.deliveries) < MaxUnresolved {
		r.full, r.freed = false, r.seq
		r.reports = append(r.reports, Report{Kind: Admitted, Seq: r.seq})
	}
}

// Divide adds a holder of some rows. The caller must hold them already.
func (r *Receiver) Divide(d *Delivery, rows lineage.Members) {
	if d.holders == nil {
		d.holders = make([]int32, d.rows)
	}
	d.parts++
	for i := range rows.Len() {
		d.holders[rows.At(i)]++
	}
}

// ReleaseWhole removes the first holder.
func (r *Receiver) ReleaseWhole(d *Delivery) {
	if d.whole = false; r.finish(d) {
		return
	}
	for row, holders := range d.holders {
		if holders == 0 {
			r.resolve(d, uint32(row))
		}
	}
}

// ReleasePart removes a holder that Divide has added for the same rows.
func (r *Receiver) ReleasePart(d *Delivery, rows lineage.Members) {
	if d.parts--; r.finish(d) {
		return
	}
	for i := range rows.Len() {
		row := rows.At(i)
		if d.holders[row]--; d.holders[row] == 0 && !d.whole {
			r.resolve(d, row)
		}
	}
}

// finish acknowledges the rest of a delivery if it has no holder, and reports whether it did.
func (r *Receiver) finish(d *Delivery) bool {
	if d.whole || d.parts > 0 {
		return false
	}
	delete(r.deliveries, d.seq)
	d.resolved = nil
	r.reports = append(r.reports, Report{Kind: Ack, Seq: d.seq})
	r.freeSlot()
	return true
}

func (r *Receiver) resolve(d *Delivery, row uint32) {
	if len(d.resolved) == 0 {
		r.partial = append(r.partial, d)
	}
	d.resolved = append(d.resolved, row)
}

// Fail reports rows as failed. The caller must hold them.
func (r *Receiver) Fail(d *Delivery, members lineage.Members, reason error) {
	r.fail(Nack, d, members, reason)
}

// FailApplied is Fail for a holder outside the epoch group.
func (r *Receiver) FailApplied(d *Delivery, members lineage.Members, reason error) {
	r.fail(NackApplied, d, members, reason)
}

// Apply reports that the last holder in the epoch group has been removed. It does nothing if that has
// resolved the delivery.
func (r *Receiver) Apply(d *Delivery) {
	if r.deliveries[d.seq] != nil {
		r.reports = append(r.reports, Report{Kind: Applied, Seq: d.seq})
	}
}

func (r *Receiver) fail(kind Kind, d *Delivery, members lineage.Members, reason error) {
	rows := make([]uint32, members.Len())
	for i := range rows {
		rows[i] = members.At(i)
	}
	slices.Sort(rows)
	report := Report{Kind: kind, Seq: d.seq, Rows: rangesOf(rows)}
	if reason != nil {
		text := reason.Error()
		report.Reason = strings.ToValidUTF8(text[:min(len(text), maxReason)], "")
	}
	if f, ok := errors.AsType[*fault.Error](reason); ok {
		report.Code = f.Code
	}
	r.reports = append(r.reports, report)
}

// Touch marks a delivery as alive for the next Progress.
func (r *Receiver) Touch(d *Delivery) { d.touched = true }

// HasPartial reports whether rows wait for AckPartial.
func (r *Receiver) HasPartial() bool { return len(r.partial) > 0 }

// AckPartial acknowledges the resolved rows of deliveries that also have others. Each such report
// costs the sender time in proportion to the batch, so the driver gathers them for a moment.
func (r *Receiver) AckPartial() {
	for _, d := range r.partial {
		if slices.Sort(d.resolved); len(d.resolved) > 0 {
			r.reports = append(r.reports, Report{Kind: Ack, Seq: d.seq, Rows: rangesOf(d.resolved)})
			d.resolved = d.resolved[:0]
		}
	}
	r.partial = nil
}

// Tick must be called every ProgressInterval. A batch that waits for admission counts as alive.
func (r *Receiver) Tick() {
	if r.Idle() {
		return
	}
	report := Report{Kind: Progress}
	for seq, d := range r.deliveries {
		if d.touched || seq > r.admitted {
			d.touched, report.Alive = false, append(report.Alive, seq)
		}
	}
	slices.Sort(report.Alive)
	r.reports = append(r.reports, report)
}

// InFlight reports whether the slot holds a batch.
func (r *Receiver) InFlight() bool { return r.seq != r.freed }

// Unresolved returns the number of deliveries.
func (r *Receiver) Unresolved() int { return len(r.deliveries) }

// Idle reports whether the channel can end in order once the queued reports are sent.
func (r *Receiver) Idle() bool { return !r.InFlight() && len(r.deliveries) == 0 }

// Pending reports whether Take would return anything.
func (r *Receiver) Pending() bool { return len(r.reports) > 0 }

// Take appends the queued reports to dst. They must be sent in order.
func (r *Receiver) Take(dst []Report) []Report {
	dst = append(dst, r.reports...)
	clear(r.reports)
	r.reports = r.reports[:0]
	return dst
}
