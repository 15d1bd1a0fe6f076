// SPDX-License-Identifier: Apache-2.0

package keyed

import "bytes"

// A scan reads spilled entries in parts, which end at loadBatch entries or loadBytes.
const (
	loadBatch = 128
	loadBytes = 2 << 20
)

// Scan implements State.
func (s *Tables) Scan(b Branch, t Table, from, to []byte, descending bool, yield func(subkey, value []byte) bool) {
	s.scan(b, t, from, to, descending, true, yield)
}

// ScanKeys implements State.
func (s *Tables) ScanKeys(b Branch, t Table, from []byte, yield func(subkey, value []byte) bool) {
	s.scan(b, t, from, nil, false, false, yield)
}

func (s *Tables) scan(b Branch, t Table, from, to []byte, descending, values bool, yield func(subkey, value []byte) bool) {
	if s.counts[t] == 0 {
		return
	}
	// The bounds are kept on a stack, because yield may scan too. The end of a table is the prefix of
	// the next table number, which never overflows.
	start := len(s.bounds)
	s.bounds = append(appendPrefix(s.bounds, b, t), from...)
	mid := len(s.bounds)
	if to == nil {
		s.bounds = appendPrefix(s.bounds, b, t+1)
	} else {
		s.bounds = append(appendPrefix(s.bounds, b, t), to...)
	}
	lo, hi := s.bounds[start:mid:mid], s.bounds[mid:len(s.bounds):len(s.bounds)]
	s.scans++
	if s.traits[t].sorted {
		s.sortKeys(t)
		s.scanSorted(b, lo, hi, descending, values, yield)
	} else {
		s.scanAll(lo, hi, yield)
	}
	s.scans--
	s.bounds = s.bounds[:start]
}

// sortKeys adds the keys of a table to the sorted sets, unless they are there. That costs more than
// all else in an insertion, and many large tables are never scanned, so it waits for the first scan.
func (s *Tables) sortKeys(t Table) {
	if s.presorting.visited != nil && s.presorting.table == t {
		s.presort(len(s.arena.chunks))
	}
	if s.traits[t].inKeySet {
		return
	}
	s.beginKeySet(t)
	keys := sorter{items: make([]mergeItem, 0, min(int(s.counts[t]), int(s.index.used)))}
	for n := range s.arena.chunks {
		keys.chunks = append(keys.chunks, s.arena.chunks[n].data)
		s.arena.each(uint32(n), func(r ref, flags byte, key, _ []byte) bool {
			if flags&flagDeleted == 0 && tableOf(key) == t {
				keys.items = append(keys.items, mergeItem{sortWord(key), r.chunk(), uint32(r.offset())})
			}
			return true
		})
	}
	_ = keys.merge(keys.items, make([]mergeItem, len(keys.items)), 0, func(key, _ []byte, _ bool) error {
		s.setBytes += s.setOf(key).insert(key)
		return nil
	})
}

// beginKeySet makes the sorted sets follow the changes of a table.
func (s *Tables) beginKeySet(t Table) {
	s.traits[t].inKeySet = true
	if t == 0 {
		s.indexAll()
	}
}

// scanSorted alternates between loading a part of the range and visiting that part in memory.
func (s *Tables) scanSorted(b Branch, lo, hi []byte, descending, values bool, yield func(subkey, value []byte) bool) {
	prefix, set := prefixLen(lo), s.setOf(lo)
	visited := 0
	visit := func(key []byte) ([]byte, bool) {
		if !values { // a set never overwrites the bytes of its keys
			return key, yield(key[prefix:], nil)
		}
		visited++
		if visited%scanAhead == 0 && !descending && s.index.used > cachedEntries {
			s.warmRange(set, key, hi)
		}
		_, r := s.index.find(&s.arena, hashKey(key), key)
		key, value, _ := splitRecord(s.arena.record(r))
		return key, yield(key[prefix:], value)
	}
	for parts := 0; bytes.Compare(lo, hi) < 0; parts++ {
		if parts > 0 && s.scans == 1 { // an outer scan relies on what it has loaded
			s.evict(s.allowance(), false)
		}
		from, to := lo, hi
		if s.unexamined(b) {
			s.loadBranches([]Branch{b}, false)
		}
		if s.maybeSpilled(b) && !s.spill.resident[b] && !s.readAhead(lo, hi) {
			from, to = s.loadPart(lo, hi, descending)
		}
		if !set.walk(from, to, descending, visit) {
			return
		}
		if descending {
			hi = from
		} else {
			lo = to
		}
	}
}

// maxHorizons bounds the tables for which loadPart remembers its progress.
const maxHorizons = 1 << 14

// loadPart returns a nonempty part of [lo, hi), at the end where the scan starts, of which it has
// loaded all entries.
//
// A table's horizon is a key below which none of its entries is spilled. It saves reads for small
// tables. It also keeps a queue from rereading the entries that were deleted at its head.
func (s *Tables) loadPart(lo, hi []byte, descending bool) (from, to []byte) {
	prefix := lo[:prefixLen(lo)]
	horizon, known := s.spill.horizons[string(prefix)]
	if !known {
		if horizon = prefix; len(s.spill.horizons) >= maxHorizons {
			clear(s.spill.horizons)
		}
	}
	if !known || !descending && bytes.Equal(horizon, lo) {
		end := bytes.Clone(prefix)
		end[len(end)-1]++
		horizon = s.loadRange(horizon, end, false)
		s.spill.horizons[string(prefix)] = horizon
	}
	switch {
	case bytes.Compare(horizon, hi) >= 0:
		return lo, hi
	case descending:
		return s.loadRange(lo, hi, true), hi
	case bytes.Compare(lo, horizon) < 0:
		return lo, horizon
	default:
		return lo, s.loadRange(lo, hi, false)
	}
}

// loadRange loads up to loadBatch entries from one end of [lo, hi), and returns the bound it reached.
func (s *Tables) loadRange(lo, hi []byte, descending bool) (reached []byte) {
	if reached = hi; descending {
		reached = lo
	}
	n, size := 0, 0
	s.fail(s.config.Log.Scan(lo, hi, descending, func(key, value []byte) bool {
		s.loadScanned(key, value)
		n++
		size += len(key) + len(value)
		if n < loadBatch && size < loadBytes {
			return true
		}
		if reached = bytes.Clone(key); !descending {
			reached = append(reached, 0)
		}
		return false
	}))
	return reached
}

// scanAll scans a table that has no sorted keys. Spilled entries are visited without being loaded.
func (s *Tables) scanAll(lo, hi []byte, yield func(subkey, value []byte) bool) {
	var keys [][]byte
	for n := range s.arena.chunks {
		s.arena.each(uint32(n), func(_ ref, flags byte, key, _ []byte) bool {
			if flags&flagDeleted == 0 && bytes.Compare(lo, key) <= 0 && bytes.Compare(key, hi) < 0 {
				keys = append(keys, key)
			}
			return true
		})
	}
	var p place
	more, prefix := true, prefixLen(lo)
	for from := lo; more && s.spill.any() && from != nil && bytes.Compare(from, hi) < 0; {
		var page [][2][]byte
		page, from = s.readPage(from, hi)
		for _, entry := range page {
			s.locate(&p, entry[0])
			if more && p.ref == 0 && !s.hasExpired(entry[0], entry[1]) {
				more = yield(entry[0][prefix:], entry[1])
			}
		}
	}
	for _, key := range keys {
		if s.locate(&p, key); more && p.found {
			more = yield(key[prefix:], p.value)
		}
	}
}

// readPage returns copies of up to loadBatch keys and values of the Log, and where to continue, or nil
// at the end. Passing a scan's callback to the Log instead would move it to the heap for all scans.
func (s *Tables) readPage(from, to []byte) (page [][2][]byte, next []byte) {
	s.fail(s.config.Log.Scan(from, to, false, func(key, value []byte) bool {
		if len(page) == loadBatch {
			next = bytes.Clone(key)
			return false
		}
		page = append(page, [2][]byte{bytes.Clone(key), bytes.Clone(value)})
		return true
	}))
	return page, next
}
