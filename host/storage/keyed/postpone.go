// SPDX-License-Identifier: Apache-2.0

package keyed

import "slices"

// A Log that does not outlive the process is needed only for spilling. Until memory is short, its Tables
// postpone their commits: the records stay dirty, and are changed in place.
//
// The postponed records would make too large a delta, so the following commits take them in parts. That
// gives up atomicity, and the Log is not a valid state until Postponed is false.

// Postpone replaces Commit if there is enough memory, and reports whether it has. Like Commit, it frees
// garbage and invalidates all returned slices.
func (s *Tables) Postpone() bool {
	if s.err != nil || s.config.Log == nil || !s.HasRoom() || int64(s.arena.rewrittenBytes) > s.commitBytes() {
		return false
	}
	s.reclaimDirty()
	s.index.shrink()
	s.resetGrowth()
	s.postponed = true
	return true
}

// Postponed reports whether changes from before a call of Postpone still need a commit.
func (s *Tables) Postponed() bool { return s.postponed }

// reclaimDirty frees the sparse chunks of which nothing is committed, by moving their changes to other
// dirty chunks. Nothing is spilled, so the index has no tombstones.
func (s *Tables) reclaimDirty() {
	a := &s.arena
	list := a.sparse
	a.sparse = nil
	var freed []uint32
	for _, n := range list {
		c := &a.chunks[n]
		if !c.isSparse() || c.sealed > 0 || c.tombs > 0 || c.pending {
			a.sparse = append(a.sparse, n)
			continue
		}
		freed = append(freed, n)
		a.each(n, func(r ref, flags byte, key, value []byte) bool {
			moved, dst := a.add(tailChanged, flags, key, len(value))
			copy(dst, value)
			hash := hashKey(key)
			s.index.set(s.index.slotOf(hash, r), hash, moved)
			return true
		})
	}
	// The chunks are released last, so that none of their numbers is listed as dirty twice.
	for _, n := range freed {
		a.chunks[n].sparse = false
		a.release(n, true)
	}
	if len(freed) > 0 {
		a.dirty = slices.DeleteFunc(a.dirty, func(n uint32) bool { return a.chunks[n].data == nil })
	}
}

// withhold removes the dirty chunks beyond the first limit bytes from the next delta, and returns them.
// Chunks with pending tombstones stay, because those must precede any later record of their keys.
func (a *arena) withhold(limit int64) (withheld []uint32) {
	a.dirty = slices.DeleteFunc(a.dirty, func(n uint32) bool {
		c := &a.chunks[n]
		if limit <= 0 && !c.pending {
			withheld = append(withheld, n)
			return true
		}
		limit -= int64(len(c.data) - c.sealed)
		return false
	})
	return withheld
}
