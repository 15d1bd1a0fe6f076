// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"bytes"
	"cmp"
	"slices"
)

// slotsPerRemoval is the number of slots that index.retain passes in the time of one index.remove.
const slotsPerRemoval = 16

// evict spills the oldest merged chunks if more than allowed bytes are in use.
func (s *Tables) evict(allowed int64, reuse bool) {
	a, merged := &s.arena, s.merged()
	if s.memory() <= allowed || !s.spill.active || merged < s.spill.since {
		return
	}
	var candidates []uint32
	for n := range a.chunks {
		if c := &a.chunks[n]; c.data != nil && c.sealed >= len(c.data) && c.delta <= merged {
			candidates = append(candidates, uint32(n))
		}
	}
	if len(candidates) == 0 {
		return
	}
	slices.SortFunc(candidates, func(x, y uint32) int { return cmp.Compare(a.chunks[x].born, a.chunks[y].born) })

	target := allowed - s.evictionSlack(allowed)
	chunks := 0
	for freed := int64(0); chunks < len(candidates) && s.memory()-freed > target; chunks++ {
		freed += int64(cap(a.chunks[candidates[chunks]].data))
	}
	s.spillChunks(candidates[:chunks], reuse)
}

// spillChunks removes merged chunks from memory.
func (s *Tables) spillChunks(chunks []uint32, reuse bool) {
	a := &s.arena
	var indexed []uint32
	records := 0
	for _, n := range chunks {
		count := s.noteChunkSpilled(n)
		if !a.chunks[n].unindexed {
			indexed = append(indexed, n)
			records += count
		}
	}
	s.unindex(indexed, records)
	for _, n := range chunks {
		a.release(n, reuse)
	}
	released := func(last ref) bool { return a.chunks[last.chunk()].data == nil }
	s.ascending.unindexed = slices.DeleteFunc(s.ascending.unindexed, released)
	s.evictions++
	s.spill.filters = nil // they may be older than the chunks
	s.index.shrink()
	s.allowance()
}

// evictionSlack returns how many bytes evict frees beyond what it must, so that it runs rarely. That
// is much while spilled entries are hardly read back, because large evictions cost less per entry.
func (s *Tables) evictionSlack(allowed int64) int64 {
	if w := s.working; w.base > 0 && w.extra < w.base/8 {
		return allowed / 2
	}
	// A small commit must stay short.
	return min(allowed/32, 4<<20, 512<<10+s.arena.allocated-s.growth.start)
}

// noteChunkSpilled counts the entries of a merged chunk as spilled, and removes them from the sorted
// sets. It returns the number of the chunk's records in the index.
func (s *Tables) noteChunkSpilled(n uint32) (records int) {
	s.working.extra -= int64(s.arena.chunks[n].live)
	// Consecutive expiring entries tend to have one branch and time. Only the first of such a run
	// takes the general path.
	var runPrefix []byte
	var run timeBucket
	endRun := func() {
		if run.entries > 0 {
			s.spill.entries += run.entries
			s.spill.times[tableOf(runPrefix)].add(run)
		}
	}
	// Likewise, only the first of the ascending keys of a sorted table can change the bounds of what is spilled.
	var lastSorted []byte
	s.arena.each(n, func(_ ref, flags byte, key, value []byte) bool {
		records++
		if flags&flagDeleted != 0 {
			return true
		}
		if runPrefix != nil && bytes.HasPrefix(key, runPrefix) && timeOf(value) == run.latest {
			run.entries++
			run.bytes += int64(len(key) + len(value))
			return true
		}
		tr := &s.traits[tableOf(key)]
		if continuesTable(lastSorted, key) {
			s.spill.entries++
			s.loadedRangeOf(tableOf(key)).exclude(key)
		} else {
			s.noteSpilled(key, value)
		}
		if tr.sorted {
			lastSorted = key
		}
		switch {
		case tr.inKeySet:
			s.removeSorted(key)
		case tr.expiring:
			endRun()
			runPrefix, run = key[:prefixLen(key)], timeBucket{latest: timeOf(value)}
		}
		return true
	})
	endRun()
	return records
}

// continuesTable reports whether key is greater than previous, which may be nil, and has its branch and table.
func continuesTable(previous, key []byte) bool {
	return bytes.HasPrefix(previous, key[:prefixLen(key)]) && bytes.Compare(previous, key) < 0
}

// unindex removes all records of some chunks from the index. records is their number.
func (s *Tables) unindex(chunks []uint32, records int) {
	if records*slotsPerRemoval >= s.index.slots {
		keep := bytes.Repeat([]byte{1}, len(s.arena.chunks))
		keep[0] = 0
		for _, n := range chunks {
			keep[n] = 0
		}
		s.index.retain(keep)
		return
	}
	var hashes []uint64
	var refs []ref
	for _, n := range chunks {
		hashes, refs = hashes[:0], refs[:0]
		s.arena.each(n, func(r ref, _ byte, key, _ []byte) bool {
			hashes = append(hashes, hashKey(key))
			refs = append(refs, r)
			return true
		})
		s.sink = s.index.warm(hashes)
		for i, r := range refs {
			s.index.remove(s.index.slotOf(hashes[i], r), hashes[i])
		}
	}
}
