// SPDX-License-Identifier: Apache-2.0

package ack

import (
	"sync/atomic"

	"github.com/nervix-go/nervix/host/kernel/lineage"
)

// PartOwner is an Owner that lets members succeed before their whole block has settled.
type PartOwner interface {
	// PartReleased is called once for each part of a divided block, the whole included, after its last release, and in no order.
	PartReleased(p *Part)
}

// Part is some members of a block with holds and a sign of life of their own. Parts form a tree below the whole block, and those of different
// holders may overlap: a member succeeds when no part that has it is held. Holders count nothing by member; the window does, when a part is
// released and hands its members on to the parts that were divided from it.
type Part struct {
	block   *Block
	members lineage.Members // numbered as in the block
	applied bool            // see lineage.Applier
	holds   atomic.Int64
	touched atomic.Int64
	child   atomic.Pointer[Part] // the newest part divided from this one
	sibling *Part                // the one divided before this one

	// Owner's bookkeeping, see Window.
	slot     int32
	released bool
}

var _ lineage.Divisible = (*Part)(nil)

func (p *Part) begin(b *Block, members lineage.Members, monoNS int64) {
	p.block, p.members = b, members
	p.holds.Store(1)
	p.touched.Store(monoNS)
	b.parts.Add(1)
	if !p.applied {
		b.unapplied.Add(1)
	}
}

// Divide implements lineage.Divisible.
func (p *Part) Divide(members lineage.Members) lineage.Run { return p.divide(p, members) }

// divide makes a part below p, unless the members are all it has; self is the block as which runs name p.
func (p *Part) divide(self lineage.Block, members lineage.Members) lineage.Run {
	if members.List == nil && members.Step == 1 && members.Len() == p.members.Len() {
		p.Hold(1)
		return lineage.Run{Block: self, Members: members}
	}
	return p.addChild(members, p.applied)
}

// addChild returns a new part below p, with one hold.
func (p *Part) addChild(members lineage.Members, applied bool) lineage.Run {
	c := &Part{applied: applied}
	c.begin(p.block, members, p.touched.Load())
	for {
		if c.sibling = p.child.Load(); p.child.CompareAndSwap(c.sibling, c) {
			return lineage.Run{Block: c, Members: members}
		}
	}
}

// Hold adds n holds.
func (p *Part) Hold(n int) { p.holds.Add(int64(n)) }

// Release gives one hold back. A release too many is a defect of ours and panics, because a delivery would otherwise be acknowledged while
// its rows are still on their way.
func (p *Part) Release() {
	left := p.holds.Add(-1)
	if left < 0 {
		panic("ack: a block was released more often than held")
	}
	if left > 0 {
		return
	}
	b := p.block
	if !p.applied && b.unapplied.Add(-1) == 0 {
		if o, ok := b.owner.(ApplyOwner); ok {
			o.BlockApplied(b)
		}
	}
	if p != &b.whole || p.child.Load() != nil {
		if o, ok := b.owner.(PartOwner); ok {
			o.PartReleased(p)
		}
	}
	if b.parts.Add(-1) == 0 {
		b.owner.BlockSettled(b)
	}
}

// Fail records failed members in the block.
func (p *Part) Fail(members lineage.Members, reason error) {
	p.block.fail(&Failure{Members: members, Reason: reason, Applied: p.applied})
}

// Touch reports the members as alive, and no others. A late reading does not undo a newer one.
func (p *Part) Touch(monoNS int64) {
	for {
		last := p.touched.Load()
		if last >= monoNS || p.touched.CompareAndSwap(last, monoNS) {
			return
		}
	}
}

// latest is the newest sign of life of p and the parts below it.
func (p *Part) latest() int64 {
	at := p.touched.Load()
	for c := p.child.Load(); c != nil; c = c.sibling {
		at = max(at, c.latest())
	}
	return at
}

// tokens gives the deliveries of the members, for reading.
func (p *Part) tokens() []uint64 {
	m := p.members
	if m.List == nil && m.Step == 1 {
		return p.block.Deliveries[m.First : m.First+m.Rows]
	}
	out := make([]uint64, m.Len())
	for i := range out {
		out[i] = p.block.Deliveries[m.At(i)]
	}
	return out
}
