// SPDX-License-Identifier: Apache-2.0

package channel

import (
	"errors"
	"fmt"
	"time"

	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// Head announces a batch.
type Head struct {
	// Seq counts the batches of a channel from 1.
	Seq  uint64
	Rows uint32
	// Tracked is set if the sender waits for acknowledgements.
	Tracked bool
	// More is set if the next batch belongs to the same slot.
	More bool
}

// ErrClosed is returned by Sender.Handle when the receiver has ended the channel in order.
var ErrClosed = errors.New("the channel is closed")

// Sender is the sending end of a channel. The zero value is ready to send. It is not safe for
// concurrent use. After any error except ErrClosed, only Touch and Fail may be called.
type Sender struct {
	seq        uint64 // of the last batch
	full       bool   // the slot waits for Admitted
	deliveries map[uint64]*sent
	heard      vtime.Mono // of the last report, or of the first batch after the channel was idle
}

// sent is an unresolved delivery.
type sent struct {
	lineage lineage.Lineage
	rows    uint32
	at      vtime.Mono
	// held lists the rows that are not acknowledged. It is nil until the first partial Ack.
	held []uint32
	// ticks counts the calls of Tick, up to the one that narrows the lineage.
	ticks uint8
}

// Ready reports whether the slot takes another batch.
func (s *Sender) Ready() bool { return !s.full }

// Unresolved returns the number of deliveries.
func (s *Sender) Unresolved() int { return len(s.deliveries) }

// OldestAge returns the time since the oldest delivery was sent, or 0 if there is none.
func (s *Sender) OldestAge(now vtime.Mono) (age time.Duration) {
	for _, d := range s.deliveries {
		age = max(age, now.Sub(d.at))
	}
	return age
}

// Idle reports whether the channel can end without losing a row or an acknowledgement.
func (s *Sender) Idle() bool { return !s.full && len(s.deliveries) == 0 }

// Send puts a batch of at least one row into the slot and takes ownership of its lineage. The sender
// must be Ready. With more, the caller must send another batch, up to MaxSlotBatches in all.
func (s *Sender) Send(l lineage.Lineage, rows uint32, more bool, now vtime.Mono) Head {
	if s.Idle() {
		s.heard = now
	}
	s.seq, s.full = s.seq+1, !more
	if l.Tracked() {
		if s.deliveries == nil {
			s.deliveries = make(map[uint64]*sent)
		}
		s.deliveries[s.seq] = &sent{lineage: l, rows: rows, at: now}
	}
	return Head{Seq: s.seq, Rows: rows, Tracked: l.Tracked(), More: more}
}

// Handle applies a report to the lineages.
func (s *Sender) Handle(r Report, now vtime.Mono) error {
	s.heard = now
	switch r.Kind {
	case Admitted:
		if !s.full || r.Seq != s.seq {
			return fmt.Errorf("the peer admitted batch %d, which is not in flight", r.Seq)
		}
		s.full = false
	case Ack, Nack, Applied, NackApplied:
		return s.resolve(r)
	case Progress:
		for _, seq := range r.Alive {
			if d := s.deliveries[seq]; d != nil {
				d.lineage.Touch(now.NS())
			}
		}
	case Close:
		if !s.Idle() {
			return errors.New("the peer closed the channel while a batch was on its way")
		}
		return ErrClosed
	}
	return nil
}

func (s *Sender) resolve(r Report) error {
	d := s.deliveries[r.Seq]
	if d == nil || len(r.Rows) > 0 && r.Rows[len(r.Rows)-1].To > d.rows {
		return fmt.Errorf("the peer reported rows of batch %d that are not unresolved", r.Seq)
	}
	if r.Kind == Applied {
		held := d.lineage
		d.lineage = held.Applied()
		held.Settle()
		return nil
	}
	if r.Kind != Ack {
		holder := d.lineage
		if r.Kind == NackApplied {
			holder = holder.Applied()
			defer holder.Settle()
		}
		var rows []uint32
		for _, failed := range r.Rows {
			for row := failed.From; row < failed.To; row++ {
				rows = append(rows, row)
			}
		}
		holder.FailRows(rows, failure{r.Reason, r.Code})
		return nil
	}
	if r.Rows != nil && d.release(r.Rows) {
		return nil
	}
	delete(s.deliveries, r.Seq)
	d.lineage.Settle()
	return nil
}

// release acknowledges some rows and reports whether others remain. If not, the lineage is unchanged.
func (d *sent) release(acked []Range) bool {
	if d.held == nil {
		d.held = make([]uint32, d.rows)
		for i := range d.held {
			d.held[i] = uint32(i)
		}
	}
	kept := d.held[:0]
	for _, row := range d.held {
		for len(acked) > 0 && acked[0].To <= row {
			acked = acked[1:]
		}
		if len(acked) == 0 || row < acked[0].From {
			kept = append(kept, row)
		}
	}
	if d.held = kept; len(kept) > 0 {
		d.lineage = d.lineage.Keep(kept, int(d.rows))
	}
	return len(kept) > 0
}

// Tick must be called about every ProgressInterval. It returns an error after MaxSilence.
//
// A batch that was filtered on its way here still holds all rows of its source block. Tick narrows
// the deliveries that have lasted for a whole interval, so that rows which an operator retains do
// not delay their siblings. Short deliveries are spared that cost.
func (s *Sender) Tick(now vtime.Mono) error {
	for _, d := range s.deliveries {
		if d.ticks < 2 {
			if d.ticks++; d.ticks == 2 && d.held == nil {
				d.lineage, _ = d.lineage.Narrow()
			}
		}
	}
	if !s.Idle() && now.Sub(s.heard) >= MaxSilence {
		return fmt.Errorf("the peer has not reported for %v", MaxSilence)
	}
	return nil
}

// Touch reports all deliveries as alive. It keeps the sources of a broken channel from redelivering.
func (s *Sender) Touch(now vtime.Mono) {
	for _, d := range s.deliveries {
		d.lineage.Touch(now.NS())
	}
}

// Fail fails all deliveries and ends the sender.
func (s *Sender) Fail(reason error) {
	for _, d := range s.deliveries {
		d.lineage.Fail(reason)
	}
	s.deliveries, s.full = nil, false
}
