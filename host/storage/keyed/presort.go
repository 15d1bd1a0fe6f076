// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"cmp"
	"slices"
)

// presortChunks is the number of chunks by which a call of PrepareScan advances.
const presortChunks = 2

// presorting is the progress of PrepareScan. Meanwhile the sorted sets follow all insertions and
// deletions in the table, but may lack the keys in unvisited chunks. A record moves only to an open
// chunk, so those are visited last.
//
// Closed chunks are visited from the oldest, because the keys of a table often ascend with time, and a
// set then only appends them. The numbers of chunks have no such order once some have been reused.
type presorting struct {
	table Table
	// visited has the chunks that are done, by chunk.born. It is nil unless a table is being sorted.
	visited map[uint64]bool
	// pending has closed chunks that are not visited, oldest first. Any may have been released since.
	pending []listedChunk
	// births is arena.births at the last call.
	births uint64
}

// A listedChunk identifies a chunk, even if its number is reused.
type listedChunk struct {
	number uint32
	born   uint64
}

// PrepareScan does a bounded part of the sorting that the first Scan of a table would do at once, and reports
// whether none is left. The table may be changed or scanned between calls.
func (s *Tables) PrepareScan(t Table) (done bool) {
	p := &s.presorting
	if !s.traits[t].inKeySet && p.visited == nil {
		s.beginKeySet(t)
		*p = presorting{table: t, visited: make(map[uint64]bool), births: s.arena.births}
	}
	if p.visited != nil {
		s.presort(presortChunks + int(s.arena.births-p.births)) // it must outpace the writes
	}
	return p.visited == nil && s.traits[t].inKeySet
}

// presort visits up to limit closed chunks. If none is left, it visits the open ones and ends the sorting.
func (s *Tables) presort(limit int) {
	p := &s.presorting
	p.births = s.arena.births
	for {
		if len(p.pending) == 0 { // further chunks may have been closed
			p.pending = s.unvisitedChunks(false)
		}
		if len(p.pending) == 0 {
			break
		}
		if limit <= 0 {
			return
		}
		if s.presortChunk(p.pending[0]) {
			limit--
		}
		p.pending = p.pending[1:]
	}
	for _, c := range s.unvisitedChunks(true) {
		s.presortChunk(c)
	}
	p.visited, p.pending = nil, nil
}

// unvisitedChunks returns either the open or the closed chunks that are still to be sorted, oldest first.
func (s *Tables) unvisitedChunks(open bool) (chunks []listedChunk) {
	for n := range s.arena.chunks {
		c := &s.arena.chunks[n]
		if c.data != nil && c.open == open && !s.presorting.visited[c.born] {
			chunks = append(chunks, listedChunk{uint32(n), c.born})
		}
	}
	slices.SortFunc(chunks, func(a, b listedChunk) int { return cmp.Compare(a.born, b.born) })
	return chunks
}

// presortChunk adds the keys of a chunk to the sorted sets. It reports false if the chunk was released.
func (s *Tables) presortChunk(c listedChunk) bool {
	if s.arena.chunks[c.number].born != c.born {
		return false
	}
	p := &s.presorting
	p.visited[c.born] = true
	s.arena.each(c.number, func(_ ref, flags byte, key, _ []byte) bool {
		if flags&flagDeleted != 0 || tableOf(key) != p.table {
			return true
		}
		if set := s.setOf(key); !set.tryAppend(key) && !set.has(key) {
			s.setBytes += set.insert(key)
		}
		return true
	})
	return true
}

// removeSorted removes a key from its sorted set, which has it unless PrepareScan is unfinished.
func (s *Tables) removeSorted(key []byte) {
	if set := s.setOf(key); s.presorting.visited == nil || set.has(key) {
		s.setBytes += set.remove(key)
	}
}

// ExpectScans keeps an empty table sorted from the start. Its first Scan would otherwise search the records
// of all tables.
func (s *Tables) ExpectScans(t Table) {
	if tr := &s.traits[t]; s.counts[t] == 0 && tr.sorted && !tr.inKeySet {
		tr.set = uint8(expectedScansSet)
		s.beginKeySet(t)
	}
}
