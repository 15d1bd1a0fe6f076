// SPDX-License-Identifier: Apache-2.0

package keyed

import "github.com/nervix-go/nervix/internal/simd"

// KeyList holds keys of one table that are looked up in order, which is faster than separate calls. From
// the first lookup until Reset, it must get no further keys. If that lookup is GetAt or UpdateAt, the
// Tables must not commit either. The zero value is ready for Reset.
type KeyList struct {
	table  Table
	data   []byte
	ends   []int    // of each key in data
	hashes []uint64 // set by the first lookup
	// maybeStored is false for the keys that the filters ruled out when Tables.evictions had the
	// value evictions. It is empty if no filters were tested.
	maybeStored []bool
	evictions   uint64
	// guesses has, for GetAt and UpdateAt, the first record with the hash of each key at that time, or 0.
	guesses []ref
}

// Reset empties the list, and selects the table of its keys.
func (l *KeyList) Reset(t Table) {
	l.table, l.data, l.ends, l.hashes = t, l.data[:0], l.ends[:0], l.hashes[:0]
	l.guesses = l.guesses[:0]
	ReleaseScratch(&l.data)
}

// Len returns the number of keys.
func (l *KeyList) Len() int { return len(l.ends) }

// Bytes returns the total length of the keys.
func (l *KeyList) Bytes() int { return len(l.data) }

// Full reports whether more keys would no longer fit in the CPU cache.
func (l *KeyList) Full() bool { return len(l.ends) >= 512 || len(l.data) >= 32<<10 }

// Begin starts a key of branch b. The caller appends the subkey to the result and passes that to End.
func (l *KeyList) Begin(b Branch) []byte { return appendPrefix(l.data, b, l.table) }

// End completes the key that Begin has started.
func (l *KeyList) End(data []byte) { l.data, l.ends = data, append(l.ends, len(data)) }

func (l *KeyList) key(i int) []byte {
	if i == 0 {
		return l.data[:l.ends[0]]
	}
	return l.data[l.ends[i-1]:l.ends[i]]
}

// At returns the branch and subkey of key i. The subkey is valid until Reset.
func (l *KeyList) At(i int) (Branch, []byte) {
	key := l.key(i)
	return branchOf(key), key[prefixLen(key):]
}

// GetAt is Get for key i of a list. Further lookups do not invalidate its result.
func (s *Tables) GetAt(l *KeyList, i int) (value []byte, ok bool) {
	if rec, value := s.guessed(l, i); rec != nil {
		return value, true
	}
	var p place
	s.lookUpAt(&p, l, i)
	return p.value, p.found
}

// InsertAt stores value under key i of a list, unless there is an entry already. In that case it returns
// the entry's value, which the caller must not modify.
func (s *Tables) InsertAt(l *KeyList, i int, value []byte) (old []byte, created bool) {
	var p place
	s.lookUpAt(&p, l, i)
	if p.found {
		return p.value, false
	}
	copy(s.write(&p, l.table, len(value)), value)
	return nil, true
}

// UpdateAt returns the value of key i of a list for modification, or false if there is none. The value
// stays valid until its entry is resized or deleted, or the Tables commit.
func (s *Tables) UpdateAt(l *KeyList, i int) (value []byte, ok bool) {
	if rec, value := s.guessed(l, i); rec != nil && s.editRecord(l.guesses[i], len(rec), l.table) {
		return value, true
	}
	var p place
	s.lookUpAt(&p, l, i)
	if !p.found || s.editInPlace(&p, l.table) {
		return p.value, p.found
	}
	value = s.write(&p, l.table, len(p.value))
	copy(value, p.value)
	return value, true
}

// ResizeAt sets the size of the value of key i of a list, and returns the value for the caller to fill.
// It creates the entry if there is none. The previous value stays readable until the next commit, unless it
// has the same size.
func (s *Tables) ResizeAt(l *KeyList, i, size int) []byte {
	var p place
	s.lookUpAt(&p, l, i)
	return s.write(&p, l.table, size)
}

// guessed returns the current record of key i and its value, or nil if the index must be searched.
// A record that was replaced or deleted since the guess has a flag, and only an eviction frees its chunk
// before the next commit.
func (s *Tables) guessed(l *KeyList, i int) (record, value []byte) {
	if len(l.hashes) == 0 {
		s.prepareLookups(l)
		s.guessRecords(l)
	}
	if i >= len(l.guesses) || l.guesses[i] == 0 || l.evictions != s.evictions {
		return nil, nil
	}
	record = s.arena.record(l.guesses[i])
	key, value, size := splitRecord(record)
	if record[0]&(flagDead|flagDeleted) != 0 || string(key) != string(l.key(i)) {
		return nil, nil
	}
	return record[:size], value
}

// guessRecords sets the guesses of a list whose keys mostly exist, and loads them into the CPU cache.
func (s *Tables) guessRecords(l *KeyList) {
	guesses := l.guesses
	for _, hash := range l.hashes {
		x := s.index.part(hash)
		i := x.home(hash)
		for (x.slots[i]^hash)>>refBits != 0 && x.slots[i] != 0 {
			i = x.next(i)
		}
		guesses = append(guesses, ref(x.slots[i]&refMask))
	}
	var sum byte
	for _, r := range guesses {
		if r != 0 {
			rec := s.arena.record(r)
			sum += rec[0] + rec[min(len(rec), cacheLine)-1]
		}
	}
	l.guesses = guesses
	s.sink = uint64(sum)
}

func (s *Tables) lookUpAt(p *place, l *KeyList, i int) {
	if len(l.hashes) == 0 {
		s.prepareLookups(l)
		s.prefetchRecords(l)
	}
	s.locateHashed(p, l.key(i), l.hashes[i])
	if p.ref != 0 || i < len(l.maybeStored) && !l.maybeStored[i] && l.evictions == s.evictions {
		return
	}
	if s.spill.any() && s.maybeSpilled(branchOf(p.key)) {
		s.loadIfSpilled(p, branchOf(p.key))
	}
}

// prepareLookups hashes the keys of a list, tests them against the filters, and loads their slots
// into the CPU cache. Each step has its own loop, because misses of the TLB overlap only if few
// instructions lie between them. That holds for prefetch instructions too.
func (s *Tables) prepareLookups(l *KeyList) {
	start := 0
	for _, end := range l.ends {
		l.hashes = append(l.hashes, hashKey(l.data[start:end]))
		start = end
	}
	l.maybeStored, l.evictions = l.maybeStored[:0], s.evictions
	if s.spill.filters != nil && !s.isLoaded(l.key(0)) { // a list that is read ahead ascends
		l.maybeStored = append(l.maybeStored, make([]bool, len(l.hashes))...)
		for _, f := range s.spill.filters {
			f.markCandidates(l.hashes, l.maybeStored)
		}
	}
	s.sink = s.index.warm(l.hashes)
}

// prefetchRecords is for a list whose keys are mostly absent. It examines only the first two slots of
// a search, because more would cost those keys more than it saves the others.
func (s *Tables) prefetchRecords(l *KeyList) {
	for _, hash := range l.hashes {
		x := s.index.part(hash)
		home := x.home(hash)
		slot := x.slots[home]
		if second := x.slots[x.next(home)]; (second^hash)>>refBits == 0 {
			slot = second
		}
		if (slot^hash)>>refBits == 0 && slot != 0 {
			rec := s.arena.record(ref(slot & refMask))
			simd.Prefetch(rec[:min(len(rec), cacheLine+1)])
		}
	}
}
