// SPDX-License-Identifier: Apache-2.0

package ack

import (
	"time"

	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// Begin registers a block whose rows are on their way; its Deliveries are tokens of this window.
func (w *Window) Begin(b *Block) { w.watch(&b.whole) }

func (w *Window) watch(p *Part) {
	p.slot = int32(len(w.live))
	w.live = append(w.live, p)
	if !p.applied {
		w.unappliedParts++
	}
}

// Failed takes up the failures a block reported since the last call.
func (w *Window) Failed(b *Block, now vtime.Mono) {
	newest := b.Failures()
	for f := newest; f != nil && f != b.seen; f = f.Next() {
		for i := range f.Members.Len() {
			w.failMember(f.Applied, b.Deliveries[f.Members.At(i)], f.Reason, true, now)
		}
	}
	b.seen = newest
}

// failMember is Fail. With applied, the epoch group does not need the redelivery.
func (w *Window) failMember(applied bool, token uint64, reason error, rowError bool, now vtime.Mono) {
	if applied {
		w.failAttempt(token, reason, rowError, now)
	} else {
		w.Fail(token, reason, rowError, now)
	}
}

// AllApplied reports whether the epoch group has applied the rows of all blocks. The owner of the
// blocks must be a PartOwner.
func (w *Window) AllApplied() bool { return w.unappliedParts == 0 && len(w.unapplied) == 0 }

// UnappliedFailure returns the error of a delivery that the epoch group needs again, or nil.
func (w *Window) UnappliedFailure() error {
	for n := range w.unapplied {
		return w.trouble[n].reason
	}
	return nil
}

// Settled ends a block: each member that was not failed counts for its delivery.
func (w *Window) Settled(b *Block, now vtime.Mono) { w.Released(&b.whole, now) }

// Released ends a part: each member that was not failed, and that no other part holds, counts for its delivery.
func (w *Window) Released(p *Part, now vtime.Mono) {
	w.Failed(p.block, now)
	p.released = true
	if !w.forget(p) {
		return // the part above it is still held; or it timed out, or its epoch ended
	}
	w.handOn(p)
	w.resolve(p.tokens())
}

// handOn makes deliveries wait for the parts below a released one that are still held.
func (w *Window) handOn(p *Part) {
	for c := p.child.Swap(nil); c != nil; c = c.sibling {
		if c.released {
			w.handOn(c)
			continue
		}
		w.watch(c)
		w.Expect(c.tokens()...)
	}
}

// forget says whether deliveries waited for the part.
func (w *Window) forget(p *Part) bool {
	if int(p.slot) >= len(w.live) || w.live[p.slot] != p {
		return false
	}
	last := len(w.live) - 1
	w.live[p.slot] = w.live[last]
	w.live[p.slot].slot = p.slot
	w.live[last] = nil
	w.live = w.live[:last]
	if !p.applied {
		w.unappliedParts--
	}
	return true
}

// Silent fails the deliveries of every block or part that gave no sign of life within ACK TIMEOUT; reason makes the error. They are forgotten:
// what still resolves them later resolves nothing.
func (w *Window) Silent(now vtime.Mono, reason func(silence time.Duration) error) int {
	expired := 0
	for i := 0; i < len(w.live); {
		p := w.live[i]
		silence := now.Sub(vtime.MonoFromNS(p.touched.Load()))
		if silence < w.timeout {
			i++
			continue
		}
		expired++
		err := reason(silence)
		w.forget(p)
		for _, token := range p.tokens() {
			w.failMember(p.applied, token, err, false, now)
		}
	}
	return expired
}

// InFlight is the number of blocks and parts on their way.
func (w *Window) InFlight() int { return len(w.live) }
