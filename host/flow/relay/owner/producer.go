// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/batch"
)

// Producer is one operator's route into a relay. Pausing it applies backpressure to that operator
// alone, so that the relay's consumers can drain and be swapped without the operator noticing.
type Producer struct {
	owner  *Owner
	pauses int // guarded by owner.mu
}

// waiter is a publication that has not been admitted. from is nil if it cannot be paused.
type waiter struct {
	*batch.Publication
	from *Producer
}

// NewProducer returns a new route into the relay. It needs no cleanup.
func (o *Owner) NewProducer() *Producer { return &Producer{owner: o} }

// Publish is Owner.Publish, except that the publication also waits while the producer is paused.
func (p *Producer) Publish(pub *batch.Publication) bool { return p.owner.publish(pub, p) }

// Discards reports whether the relay drops its rows at present, because it has no consumer and no tap.
func (p *Producer) Discards() bool {
	o := p.owner
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.mu.subs) == 0 && o.discards.Load()
}

// Discard counts a batch of so many rows as published if the relay would drop it, and reports whether
// it has. Otherwise the caller must publish the batch.
func (p *Producer) Discard(rows int) bool {
	if !p.Discards() {
		return false
	}
	p.owner.batches.Add(1)
	p.owner.rows.Add(uint64(rows))
	return true
}

// Pause stops the admission of the producer's batches, including those that already wait for room.
// Calls nest; each needs one Resume.
func (p *Producer) Pause() {
	o := p.owner
	o.mu.Lock()
	defer o.mu.Unlock()
	if p.pauses++; !o.mu.closed {
		p.moveLocked(&o.mu.waiting, &o.mu.paused)
	}
}

// Paused reports whether a Pause is in effect.
func (p *Producer) Paused() bool {
	p.owner.mu.Lock()
	defer p.owner.mu.Unlock()
	return p.pauses > 0
}

// Resume undoes one Pause. The waiting batches are admitted in their original order.
func (p *Producer) Resume() {
	o := p.owner
	o.mu.Lock()
	if p.pauses--; p.pauses == 0 {
		p.moveLocked(&o.mu.paused, &o.mu.waiting)
	}
	o.mu.Unlock()
	o.admitWaiting()
}

// moveLocked moves the producer's publications to the end of another queue.
func (p *Producer) moveLocked(from, to *[]waiter) {
	for _, w := range *from {
		if w.from == p {
			*to = append(*to, w)
		}
	}
	*from = slices.DeleteFunc(*from, func(w waiter) bool { return w.from == p })
}
