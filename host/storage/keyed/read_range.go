// SPDX-License-Identifier: Apache-2.0

package keyed

import "bytes"

// ReadRange is an ascending Scan whose yield changes no entry. That lets it look up many entries at once.
func (s *Tables) ReadRange(b Branch, t Table, from, to []byte, yield func(subkey, value []byte) bool) {
	if to == nil && s.traits[t].sorted && s.maybeSpilled(b) && !s.suitsReloading() {
		s.readUncached(b, t, from, yield)
		return
	}
	// While anything is spilled, even a read by yield can change the sorted sets.
	if s.spill.active || s.spill.any() || !s.traits[t].inKeySet {
		s.Scan(b, t, from, to, false, yield)
		return
	}
	var buffer [64]byte
	end := appendPrefix(buffer[:0], b, t+1)
	if to != nil {
		end = append(appendPrefix(buffer[:0], b, t), to...)
	}
	start := s.makeKey(b, t, from)
	prefix, set := prefixLen(start), s.setOf(start)
	if len(set.leaves) == 0 {
		return
	}

	finder := recordFinder{tables: s}
	for c, last := set.seek(start), set.seek(end); c.leaf <= last.leaf; c = (cursor{c.leaf + 1, 0}) {
		leaf := set.leaves[c.leaf]
		count := len(leaf.spans)
		if c.leaf == last.leaf {
			count = last.pos
		}
		for ; c.pos < count; c.pos += scanAhead {
			for i, value := range finder.find(leaf, c.pos, min(count-c.pos, scanAhead)) {
				if !yield(leaf.key(c.pos + i)[prefix:], value) {
					return
				}
			}
		}
	}
}

// suitsReloading reports whether a long scan should move the spilled entries to memory. It should not
// if they are the majority, or if they do not all fit. In that case each would displace an older entry,
// often one that the scan has yet to visit, so it would reload and spill the whole table.
func (s *Tables) suitsReloading() bool {
	if s.spill.entries > int64(s.index.used) {
		return false
	}
	used := s.memory()
	needed := used + s.spill.entries*(used/int64(max(s.index.used, 1)))
	return needed <= min(s.config.Log.Allowance(used), maxLaneBytes)
}

// A recordFinder looks up ascending keys. Keys that were inserted in that order mostly have adjacent
// records, so it follows those through the arena, and searches the index only for the others.
type recordFinder struct {
	tables *Tables
	// following has the rest of the chunk in which the next record is expected. inOrder means that it
	// had most keys of the last call.
	following []byte
	inOrder   bool
	values    [scanAhead][]byte
}

// find returns the values for n keys of a leaf, which must be in memory. The result is valid until the next call.
func (f *recordFinder) find(l *leaf, first, n int) [][]byte {
	s := f.tables
	search := func(hash uint64, key []byte) []byte {
		_, r := s.index.find(&s.arena, hash, key)
		return s.arena.record(r)
	}
	if !f.inOrder {
		f.following = search(hashKey(l.key(first)), l.key(first))
	}

	var hashes [scanAhead]uint64
	missed := make([]int, 0, scanAhead)
	for i := range n {
		key := l.key(first + i)
		value, live := f.advance(key)
		f.values[i] = value
		if !live {
			hashes[i] = hashKey(key)
			s.hints = append(s.hints, hashes[i])
			missed = append(missed, i)
		}
	}
	f.inOrder = 2*len(missed) < n

	s.Warm()
	for _, i := range missed {
		_, f.values[i], _ = splitRecord(search(hashes[i], l.key(first+i)))
	}
	return f.values[:n]
}

// advance passes the next record if it has a key. live reports whether that is the key's current record.
func (f *recordFinder) advance(key []byte) (value []byte, live bool) {
	if len(f.following) == 0 {
		return nil, false
	}
	flags := f.following[0]
	next, value, size := splitRecord(f.following)
	if !bytes.Equal(next, key) {
		return nil, false
	}
	f.following = f.following[size:]
	return value, flags&(flagDead|flagDeleted) == 0
}
