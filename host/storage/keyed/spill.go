// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"bytes"
	"fmt"
)

// maxLaneBytes bounds the memory of one lane, so that chunk numbers fit a ref.
const maxLaneBytes = 8 << 30

// spill describes the entries that are only in the Log.
type spill struct {
	// While active is set, tombstones stay in the index until they have been merged. Those of deltas
	// up to since did not, so nothing is spilled before these deltas have been merged.
	active bool
	since  uint64

	entries int64
	// tables is set for those that may have spilled entries.
	tables [256]bool
	// below bounds the branch ids with spilled entries, so that new branches never read the Log.
	below    [Groups]uint64
	filters  []Filter          // of the Log; nil until a lookup needs them
	horizons map[string][]byte // by prefix; see loadPart
	// resident is true for a branch of which nothing is spilled, and false for one that is too large to
	// be loaded whole. Any element may be missing.
	resident map[Branch]bool
	times    map[Table]*timeHistogram // none is empty

	short       bool   // the last commit could not spill enough
	requested   uint64 // the newest delta whose merge was requested
	unrequested int64  // bytes of the deltas since
	value       []byte // scratch
}

func (sp *spill) memory() int64 {
	return int64(96*len(sp.horizons) + residentBytes*len(sp.resident))
}

// any reports whether there may be spilled entries.
func (sp *spill) any() bool { return sp.entries > 0 || len(sp.times) > 0 }

func (s *Tables) maybeSpilled(b Branch) bool {
	return s.spill.any() && b.id() < s.spill.below[b.Group()]
}

// allowance returns the bytes of memory that the lane may use.
func (s *Tables) allowance() int64 {
	allowed := min(s.config.Log.Allowance(s.memory()), maxLaneBytes)
	if w := &s.working; w.base > 0 {
		w.extra = min(max(w.extra, 0), allowed)
		return min(allowed, w.base+w.extra)
	}
	return allowed
}

// workingSet limits the memory of a state that is MostlyCold or has Expiring tables. The limit grows
// while more than one in reloadWeight of the spilled bytes is read back, and shrinks otherwise. The
// zero value sets no limit.
type workingSet struct{ base, extra int64 }

const (
	baseWorkingSetBytes = 64 << 20 // for all lanes together
	reloadWeight        = 64
	// reloadBytes bounds the weighted part of an entry, because most of the cost is that of one read.
	reloadBytes = 1 << 10
)

func newWorkingSet(c Config) workingSet {
	if c.Form == nil { // one lane has all entries
		return workingSet{base: baseWorkingSetBytes}
	}
	return workingSet{base: baseWorkingSetBytes / int64(c.Lanes)}
}

// validate reports whether a stored entry fits its table, and fails the state if not.
func (s *Tables) validate(key, value []byte) bool {
	if !ValidKey(key) {
		s.fail(errUnreadable("a stored entry has a malformed key"))
		return false
	}
	t := tableOf(key)
	tr := &s.traits[t]
	if !tr.defined || len(value) < int(tr.minValue) || len(key)-prefixLen(key) < int(tr.minSubkey) {
		s.fail(errUnreadable(fmt.Sprintf("a stored entry of table %d is damaged or from a newer version", t)))
		return false
	}
	return true
}

// admit adds a merged entry to memory, which has nothing at p.
func (s *Tables) admit(p *place, value []byte) {
	r, dst := s.arena.add(tailMerged, 0, p.key, len(value))
	copy(dst, value)
	s.index.set(p.slot, p.hash, r)
	if s.traits[tableOf(p.key)].inKeySet {
		s.setBytes += s.setOf(p.key).insert(p.key)
	}
}

// loadScanned adds an entry that a scan of the Log returned, unless memory overrides it.
func (s *Tables) loadScanned(key, value []byte) {
	var p place
	s.locate(&p, key)
	if p.ref == 0 {
		s.reload(&p, value)
	}
}

// loadIfSpilled reads the entry at p from the Log, and updates p if there is one.
func (s *Tables) loadIfSpilled(p *place, b Branch) {
	if !s.spill.tables[tableOf(p.key)] || s.isLoaded(p.key) || !s.mayBeStored(p.hash) || s.spill.resident[b] {
		return
	}
	if s.loadedRanges != nil {
		loaded := s.readAhead(p.key, nil)
		s.locateHashed(p, p.key, p.hash)
		if loaded {
			return
		}
	}
	value, ok, err := s.config.Log.Get(s.spill.value[:0], p.key)
	s.fail(err)
	if err == nil && ok {
		s.spill.value = value
		s.reload(p, value)
		s.locateHashed(p, p.key, p.hash)
	}
}

// reload moves a spilled entry to memory, which has nothing at p. It skips one that has expired.
func (s *Tables) reload(p *place, value []byte) {
	if !s.validate(p.key, value) || s.hasExpired(p.key, value) {
		return
	}
	s.admit(p, value)
	t, size := tableOf(p.key), int64(len(p.key)+len(value))
	s.working.extra += max(size, reloadWeight*min(size, reloadBytes))
	if s.traits[t].expiring {
		if h := s.spill.times[t]; h == nil || !h.remove(timeOf(value), size) {
			// Its bucket has expired, but the cutoff went back before the Log dropped the entry.
			s.counts[t]++
			s.bytes += size
			return
		}
	}
	s.spill.entries--
}

// loadAll counts the stored entries, and loads them until memory is short.
func (s *Tables) loadAll() {
	var groups []Range
	for g := s.config.Lane; g < Groups; g += s.config.Lanes {
		r := Range{From: []byte{byte(g)}}
		if g+1 < Groups {
			r.To = []byte{byte(g + 1)}
		}
		groups = append(groups, r)
	}
	full, births := false, uint64(0)
	s.fail(ScanRanges(s.config.Log, groups, func(_ int, key, value []byte) bool {
		if s.err != nil || !s.validate(key, value) {
			return false
		}
		s.noteKey(tableOf(key), key)
		s.counts[tableOf(key)]++
		s.bytes += int64(len(key) + len(value))
		if !full && births != s.arena.births { // leave room for new entries
			full, births = s.memory() > s.allowance()/4*3, s.arena.births
		}
		if full {
			s.spill.active = true
			s.noteSpilled(key, value)
			return true
		}
		var p place
		s.locate(&p, key)
		s.admit(&p, value)
		return true
	}))
	s.allowance()
}

// noteSpilled records that an entry is only in the Log.
func (s *Tables) noteSpilled(key, value []byte) {
	sp, t := &s.spill, tableOf(key)
	if sp.horizons == nil {
		sp.horizons = make(map[string][]byte)
		sp.times = make(map[Table]*timeHistogram)
	}
	sp.entries++
	sp.tables[t] = true
	s.loadedRangeOf(t).exclude(key)
	sp.below[key[0]] = max(sp.below[key[0]], idOf(key)+1)
	if b := branchOf(key); sp.resident[b] {
		delete(sp.resident, b)
	}
	tr := &s.traits[t]
	if tr.expiring {
		h := sp.times[t]
		if h == nil {
			h = new(timeHistogram)
			sp.times[t] = h
		}
		h.add(timeBucket{timeOf(value), 1, int64(len(key) + len(value))})
	}
	if prefix := key[:prefixLen(key)]; tr.inKeySet && bytes.Compare(key, sp.horizons[string(prefix)]) < 0 {
		sp.horizons[string(prefix)] = bytes.Clone(key)
	}
}

// limitMemory starts, continues or ends spilling. It runs right after the changes were sealed.
func (s *Tables) limitMemory() {
	sp, allowed := &s.spill, s.allowance()
	if !sp.any() && sp.horizons != nil {
		*sp = spill{active: true, since: sp.since, requested: sp.requested, unrequested: sp.unrequested}
	}
	manyUnread := len(s.ascending.unindexed) > maxUnindexedChunks
	switch used := s.memory(); {
	case (used > allowed || manyUnread) && !sp.active:
		sp.active, sp.since = true, s.deltas
	case used < allowed/2 && !manyUnread && !sp.any():
		sp.active = false
	}
	// Ascending inserts need no filters, so those wait for the first lookup of a spilled key.
	indexed := s.memory() - int64(len(s.ascending.unindexed))*chunkBytes
	if log, ok := s.config.Log.(FilteredLog); ok && (indexed > allowed/4 || s.memory() > allowed) {
		log.ExpectFilters()
	}
	s.index.expected = int(min(s.working.base, allowed) / 4 / 8) // a quarter of the working set
	s.spillUnindexed()
	s.evict(allowed, true)
	sp.short = s.memory() > allowed && (sp.requested < sp.since || sp.unrequested > allowed/16)
}

// minGarbageBytes returns the least size of this lane's deltas that is worth an early merge. Each merge
// writes the live entries again, so it is most of what the store keeps in memory for all lanes together.
func (s *Tables) minGarbageBytes() int64 {
	return min(max(s.allowance()/16, 2<<20), 32<<20/int64(s.config.Lanes))
}

// requestMerge asks the Log to merge if that would let enough be spilled, or if the deltas are mostly
// overwritten entries. Those are cheapest to merge while the store still has them in memory.
func (s *Tables) requestMerge() {
	sp := &s.spill
	garbage := sp.unrequested > 4*s.bytes && sp.unrequested > s.minGarbageBytes()
	if (sp.short || garbage || s.unindexedAwaitMerge()) && sp.requested < s.deltas {
		sp.requested, sp.unrequested = s.deltas, 0
		s.config.Log.Compact()
	}
}
