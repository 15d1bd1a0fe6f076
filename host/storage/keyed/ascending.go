// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"bytes"
	"slices"
	"sort"
)

// Snapshots and serial keys insert in ascending order, and most of those entries are never read. For the
// first table of a MostlyCold state, a key above all earlier ones therefore needs no lookup. A long run of
// them goes to chunks that the index does not cover, and that spill as soon as they are merged.
//
// Such a chunk is sorted and has only live records. The first lookup within its range of keys adds it to
// the index, which makes it an ordinary chunk. The first scan of the table does that for all of them.
const (
	// minAscendingRun is the number of ascending keys after which the next ones stay out of the index.
	minAscendingRun = 1024
	// maxUnindexedChunks is the number of such chunks beyond which the lane starts to spill.
	maxUnindexedChunks = 12 << 20 / chunkBytes
	// From then on, a merge is requested for every chunksPerMerge of them. Waiting for more would only
	// take memory, because they replace nothing.
	chunksPerMerge = 8 << 20 / chunkBytes
)

// ascending tracks the greatest keys of the first table.
type ascending struct {
	// highest is at least every key of the table, including spilled entries and tombstones.
	highest []byte
	// run counts the keys that have raised highest. A lookup in the newest chunk sets it back.
	run int
	// unindexed has the last record of each chunk outside the index, in the order of their keys.
	unindexed []ref
}

// aboveHighest reports whether a key of table t is known to be greater than all that it has had.
func (s *Tables) aboveHighest(t Table, key []byte) bool {
	return t == 0 && s.config.MostlyCold && bytes.Compare(key, s.ascending.highest) > 0
}

// noteKey must be called for each key that is added to table t.
func (s *Tables) noteKey(t Table, key []byte) {
	if s.aboveHighest(t, key) {
		s.ascending.highest = append(s.ascending.highest[:0], key...)
		s.ascending.run++
	}
}

// appendUnindexed adds an entry if it continues an ascending run, and reports whether it has.
func (s *Tables) appendUnindexed(t Table, key, value []byte) bool {
	a, tr := &s.ascending, &s.traits[t]
	if a.run < minAscendingRun || tr.inKeySet || !tr.sorted {
		return false
	}
	if recordSize(len(key), len(value)) > largeBytes || !s.aboveHighest(t, key) {
		return false
	}
	s.noteChange(t)
	r, dst := s.arena.add(tailAscending, flagFresh, key, len(value))
	copy(dst, value)
	if r.offset() == 0 {
		s.arena.chunks[r.chunk()].unindexed = true
		a.unindexed = append(a.unindexed, r)
	}
	a.unindexed[len(a.unindexed)-1] = r
	a.highest = append(a.highest[:0], key...)
	s.counts[t]++
	s.bytes += int64(len(key) + len(value))
	return true
}

// indexCovering indexes the chunk whose range has key, and reports whether there was one.
func (s *Tables) indexCovering(key []byte) bool {
	a := &s.ascending
	i := sort.Search(len(a.unindexed), func(i int) bool {
		last, _, _ := splitRecord(s.arena.record(a.unindexed[i]))
		return bytes.Compare(key, last) <= 0
	})
	if i == len(a.unindexed) {
		return false
	}
	n := a.unindexed[i].chunk()
	first, _, _ := splitRecord(s.arena.chunks[n].data)
	if bytes.Compare(key, first) < 0 {
		return false
	}
	s.indexChunk(n)
	a.unindexed = slices.Delete(a.unindexed, i, i+1)
	return true
}

// indexAll leaves no chunk outside the index.
func (s *Tables) indexAll() {
	for _, last := range s.ascending.unindexed {
		s.indexChunk(last.chunk())
	}
	s.ascending.unindexed = nil
}

// indexChunk adds the records of an unindexed chunk to the index, and closes the chunk.
func (s *Tables) indexChunk(n uint32) {
	a := &s.arena
	a.each(n, func(r ref, _ byte, key, _ []byte) bool {
		hash := hashKey(key)
		slot, _ := s.index.find(a, hash, key)
		s.index.set(slot, hash, r)
		return true
	})
	a.chunks[n].unindexed = false
	if a.tails[tailAscending] == n {
		// Workloads that update their latest rows would otherwise leave many chunks almost empty.
		a.tails[tailAscending] = 0
		a.chunks[n].open = false
		s.ascending.run = -16 * minAscendingRun
	}
}

// unindexedAwaitMerge reports whether enough unindexed chunks have been committed since the last request.
func (s *Tables) unindexedAwaitMerge() bool {
	chunks := s.ascending.unindexed
	if !s.spill.active || len(chunks) < chunksPerMerge {
		return false
	}
	return s.arena.chunks[chunks[len(chunks)-chunksPerMerge].chunk()].delta > s.spill.requested
}

// spillUnindexed spills the unindexed chunks that are full and merged.
func (s *Tables) spillUnindexed() {
	if len(s.ascending.unindexed) == 0 || !s.spill.active {
		return
	}
	merged := s.merged()
	var chunks []uint32
	for _, last := range s.ascending.unindexed {
		c := &s.arena.chunks[last.chunk()]
		if !c.open && c.sealed == len(c.data) && max(c.delta, s.spill.since) <= merged {
			chunks = append(chunks, last.chunk())
		}
	}
	if len(chunks) > 0 {
		s.spillChunks(chunks, true)
	}
}
