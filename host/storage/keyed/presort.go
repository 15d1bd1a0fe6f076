// SPDX-License-Identifier: Apache-2.0

package keyed

// presortChunks is the number of chunks by which a call of PrepareScan advances.
const presortChunks = 2

// presorting is the progress of PrepareScan. Meanwhile the sorted sets follow all insertions and deletions in the
// table, but may lack the keys in unvisited chunks. A record moves only to an open chunk, so those are visited last.
type presorting struct {
	table Table
	// visited has the chunks that are done, by chunk.born. It is nil unless a table is being sorted.
	visited map[uint64]bool
	// births is arena.births at the last call.
	births uint64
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
	for _, open := range [...]bool{false, true} {
		for n := range s.arena.chunks {
			c := &s.arena.chunks[n]
			if c.data == nil || c.open != open || p.visited[c.born] {
				continue
			}
			if limit <= 0 && !open {
				return
			}
			limit--
			p.visited[c.born] = true
			s.arena.each(uint32(n), func(_ ref, flags byte, key, _ []byte) bool {
				if flags&flagDeleted == 0 && tableOf(key) == p.table && !s.setOf(key).has(key) {
					s.setBytes += s.setOf(key).insert(key)
				}
				return true
			})
		}
	}
	p.visited = nil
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
	if s.counts[t] == 0 && s.traits[t].sorted {
		s.beginKeySet(t)
	}
}
