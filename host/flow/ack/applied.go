// SPDX-License-Identifier: Apache-2.0

package ack

import "github.com/nervix-go/nervix/host/kernel/lineage"

// ApplyOwner is an Owner that needs the second outcome of its blocks; see lineage.Applier.
type ApplyOwner interface {
	// BlockApplied is called once, before BlockSettled, when the operators of the epoch group have released
	// the block. Every member is then applied, except those of the failures without Failure.Applied.
	BlockApplied(b *Block)
}

// Applied implements lineage.Applier.
func (b *Block) Applied(members lineage.Members) lineage.Run { return b.whole.Applied(members) }

// Applied implements lineage.Applier.
func (p *Part) Applied(members lineage.Members) lineage.Run {
	if p.applied {
		p.Hold(1)
		return lineage.Run{Block: p, Members: members}
	}
	return p.addChild(members, true)
}

// AllApplied reports whether no operator of the epoch group has failed a member.
func (b *Block) AllApplied() bool {
	for f := b.Failures(); f != nil; f = f.next {
		if !f.Applied {
			return false
		}
	}
	return true
}

// MayDefer implements lineage.Deferrer.
func (p *Part) MayDefer() bool { return p.applied && p.block.MayDefer() }

// Outlasts reports, during BlockApplied, whether the block has other holders. If not, it settles at once.
func (b *Block) Outlasts() bool { return b.parts.Load() > 1 }
