// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"slices"
	"time"
)

const (
	// maxBacklogBytes bounds the rows that wait for the branches of one dealer: with so many it begins no further bundle. sliceOverhead is what a
	// batch counts beside its rows.
	maxBacklogBytes = 16 << 20
	sliceOverhead   = 1 << 10
	// patience is how long a dealer waits for branches that fall behind before it takes them to stand still.
	patience = 50 * time.Millisecond
)

// backlog accounts for the batches that a dealer gave to branches and that these have not begun. It decides when the next bundle may be dealt.
//
// Branches that work but fall behind set the pace, so that the relay fills, batches upstream grow and a drain stays short. A branch that stands
// still must not: its rows pile up here, bounded in bytes, and the others go on.
type backlog struct {
	branches []*Branch // those with arrivals
	bytes    int64
	owed     int // the sum over the branches
}

// backlogEntry is the part of a backlog that lies in a branch.
type backlogEntry struct {
	index int
	owed  int  // batches that it is to begin before the next bundle is dealt
	still bool // it began none since the dealer's patience ended
}

func (k *backlog) full() bool { return k.bytes >= maxBacklogBytes }

// open says that the next bundle may be dealt.
func (k *backlog) open() bool { return k.owed == 0 && !k.full() }

// pushed counts the newest arrival of a branch. One may wait for free; beyond that the branch owes up to two for one, so that it catches up.
func (k *backlog) pushed(b *Branch, bytes int64) {
	k.bytes += bytes
	before := b.arrivals.len() - 1
	if before == 0 {
		b.backlog.index = len(k.branches)
		k.branches = append(k.branches, b)
	} else if !b.backlog.still {
		k.owe(b, min(2, before))
	}
}

// popped counts that a branch has begun a batch.
func (k *backlog) popped(b *Branch, bytes int64) {
	k.bytes -= bytes
	k.owe(b, max(0, b.backlog.owed-1))
	b.backlog.still = false
	if b.arrivals.len() > 0 {
		return
	}
	last := len(k.branches) - 1
	moved := k.branches[last]
	k.branches[b.backlog.index], moved.backlog.index = moved, b.backlog.index
	k.branches = slices.Delete(k.branches, last, last+1)
}

// giveUp stops waiting for the branches that are behind.
func (k *backlog) giveUp() {
	for _, b := range k.branches {
		if b.backlog.owed > 0 {
			k.owe(b, 0)
			b.backlog.still = true
		}
	}
}

func (k *backlog) owe(b *Branch, batches int) {
	k.owed += batches - b.backlog.owed
	b.backlog.owed = batches
}
