// SPDX-License-Identifier: Apache-2.0

package keyed

import "github.com/nervix-go/nervix/internal/simd"

// A lookup in a large table misses the CPU cache at its slot, and at its record if there is one.
// A lookup in a KeyList prefetches these for the keys that follow by the given distances.
const slotDistance, recordDistance = 16, 8

// KeyList holds keys of one table that are looked up in order, which is faster than separate calls. From
// the first lookup until Reset, it must get no further keys. The zero value is ready for Reset.
type KeyList struct {
	table  Table
	data   []byte
	ends   []int    // of each key in data
	hashes []uint64 // set by the first lookup
}

// Reset empties the list, and selects the table of its keys.
func (l *KeyList) Reset(t Table) {
	l.table, l.data, l.ends, l.hashes = t, l.data[:0], l.ends[:0], l.hashes[:0]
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

// UpdateAt returns the value of key i of a list for modification, or false if there is none.
func (s *Tables) UpdateAt(l *KeyList, i int) (value []byte, ok bool) {
	var p place
	s.lookUpAt(&p, l, i)
	if !p.found || s.arena.isDirty(p.ref) {
		return p.value, p.found
	}
	value = s.write(&p, l.table, len(p.value))
	copy(value, p.value)
	return value, true
}

func (s *Tables) lookUpAt(p *place, l *KeyList, i int) {
	if len(l.hashes) == 0 {
		for n := range l.ends {
			l.hashes = append(l.hashes, hashKey(l.key(n)))
			if n < slotDistance {
				s.index.prefetchSlots(l.hashes[n])
			}
		}
	}
	if n := i + slotDistance; n < len(l.hashes) {
		s.index.prefetchSlots(l.hashes[n])
		s.prefetchFilters(l.hashes[n])
	}
	if n := i + recordDistance; n < len(l.hashes) {
		s.prefetchRecord(l.hashes[n])
	}
	s.locateHashed(p, l.key(i), l.hashes[i])
	if p.ref == 0 && s.spill.any() {
		if b := branchOf(p.key); s.maybeSpilled(b) {
			s.loadIfSpilled(p, b)
		}
	}
}

// prefetchSlots covers two cache lines, because the search for an absent key often leaves the first.
func (x *index) prefetchSlots(hash uint64) {
	slots := x.slots[x.home(hash):]
	simd.PrefetchSlice(slots[:min(len(slots), 1+cacheLine/8)])
}

// prefetchRecord prefetches the record of a key if its slot is the first or second of its search. Looking
// further would cost absent keys more than it saves the others.
func (s *Tables) prefetchRecord(hash uint64) {
	x := &s.index
	home := x.home(hash)
	for _, slot := range [...]uint64{x.slots[home], x.slots[x.next(home)]} {
		if (slot^hash)>>refBits == 0 && slot != 0 {
			rec := s.arena.record(ref(slot & refMask))
			simd.Prefetch(rec[:min(len(rec), cacheLine+1)])
		}
	}
}
