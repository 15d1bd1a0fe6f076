// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/nervix-go/nervix/internal/simd"
)

const (
	maxLeafKeys = 256
	// Ascending keys fill a leaf up to filledLeafKeys, so that a later insertion need not split it.
	filledLeafKeys = maxLeafKeys - 16
	// minInsertionRun is the number of adjacent insertions from which keys count as ascending.
	minInsertionRun = 8
	// leafOverhead is the memory of a leaf beside its arrays.
	leafOverhead     = 88
	maxPrefetchBytes = 2 << 10
)

// keySet is a sorted set of keys: a list of leaves, of which only a sole one may be empty. The zero
// value is empty.
type keySet struct {
	leaves []*leaf
	// firstWords has the firstWord of each leaf. They decide most steps of a search without a read of
	// the leaf, which would miss the CPU cache three times.
	firstWords []uint64
	// version changes whenever cursors become invalid.
	version uint64
	// hint is where the last seek or walk ended, and may be out of range. Many searches end there
	// again, and a binary search misses the CPU cache at almost every step.
	hint cursor
	// insertionRun counts the last insertions that have each directly followed the hint.
	insertionRun int
}

type leaf struct {
	data    []byte // the keys in order of insertion, including removed ones; never overwritten
	spans   []span // sorted
	garbage int
}

type span struct{ from, to uint32 }

// cursor is a position in a keySet. pos may be the length of its leaf.
type cursor struct{ leaf, pos int }

func (l *leaf) key(i int) []byte { return l.data[l.spans[i].from:l.spans[i].to] }

// leadingWord returns the first eight bytes of a key, padded with zeros. Keys with different words
// sort as those do.
func leadingWord(key []byte) uint64 {
	var word [8]byte
	copy(word[:], key)
	return binary.BigEndian.Uint64(word[:])
}

// firstWord returns the leadingWord of the first key, or 0 if there is none.
func (l *leaf) firstWord() uint64 {
	if len(l.spans) == 0 {
		return 0
	}
	return leadingWord(l.key(0))
}

func (l *leaf) memory() int64 { return int64(leafOverhead + cap(l.data) + 8*cap(l.spans)) }

// prefetch asks for all keys of a small leaf, so that the cache misses of a binary search overlap.
func (l *leaf) prefetch() {
	if len(l.data) <= maxPrefetchBytes {
		simd.PrefetchSlice(l.spans)
		simd.Prefetch(l.data)
	}
}

// slice returns a new leaf with the keys from one position up to another.
func (l *leaf) slice(from, to int) *leaf {
	size := 0
	for _, s := range l.spans[from:to] {
		size += int(s.to - s.from)
	}
	data, spans := make([]byte, 0, size+size/4), make([]span, 0, (to-from)*5/4)
	for _, s := range l.spans[from:to] {
		start := uint32(len(data))
		data = append(data, l.data[s.from:s.to]...)
		spans = append(spans, span{start, uint32(len(data))})
	}
	return &leaf{data: data, spans: spans}
}

// cut moves the keys from a position on to a new leaf, which has room for maxLeafKeys of them.
func (l *leaf) cut(from int) *leaf {
	size := (len(l.data) - l.garbage) * maxLeafKeys / len(l.spans)
	next := &leaf{data: make([]byte, 0, size), spans: make([]span, 0, maxLeafKeys)}
	for pos := from; pos < len(l.spans); pos++ {
		next.insert(pos-from, l.key(pos))
	}
	l.spans = l.spans[:from]
	l.garbage += len(next.data)
	return next
}

func (l *leaf) insert(pos int, key []byte) {
	l.spans = append(l.spans, span{})
	copy(l.spans[pos+1:], l.spans[pos:])
	l.spans[pos] = span{uint32(len(l.data)), uint32(len(l.data) + len(key))}
	l.data = append(l.data, key...)
}

// seek returns the position of the first key that is not less than key. The set must have a leaf.
func (s *keySet) seek(key []byte) cursor {
	if s.isPosition(s.hint, key) {
		return s.hint
	}
	if s.hint.pos++; !s.isPosition(s.hint, key) { // ascending keys follow the one inserted last
		s.hint = s.search(key)
	}
	return s.hint
}

// isPosition reports whether search(key) would return c. It may report false wrongly.
func (s *keySet) isPosition(c cursor, key []byte) bool {
	if c.leaf >= len(s.leaves) || c.pos >= len(s.leaves[c.leaf].spans) {
		return false
	}
	l := s.leaves[c.leaf]
	switch order := bytes.Compare(l.key(c.pos), key); {
	case order <= 0:
		return order == 0
	case c.pos == 0:
		return c.leaf == 0
	default:
		return bytes.Compare(l.key(c.pos-1), key) < 0
	}
}

// end returns the position after the last key. The set must have a leaf.
func (s *keySet) end() cursor {
	return cursor{len(s.leaves) - 1, len(s.leaves[len(s.leaves)-1].spans)}
}

func (s *keySet) search(key []byte) cursor {
	word := leadingWord(key)
	lo, hi := 1, len(s.leaves)
	for lo < hi {
		mid := (lo + hi) / 2
		if first := s.firstWords[mid]; first < word || first == word && bytes.Compare(s.leaves[mid].key(0), key) <= 0 {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	c, l := cursor{leaf: lo - 1}, s.leaves[lo-1]
	l.prefetch()
	for hi = len(l.spans); c.pos < hi; {
		if mid := (c.pos + hi) / 2; bytes.Compare(l.key(mid), key) < 0 {
			c.pos = mid + 1
		} else {
			hi = mid
		}
	}
	return c
}

func (s *keySet) has(key []byte) bool {
	if len(s.leaves) == 0 {
		return false
	}
	c := s.end()
	if bytes.Compare(key, s.step(&c, true)) > 0 { // ascending keys need no search
		return false
	}
	c = s.seek(key)
	return bytes.Equal(s.step(&c, false), key)
}

// tryAppend is a faster insert for a key above all others, for which the last leaf has room. It reports false
// for any other key. It does not change the memory.
func (s *keySet) tryAppend(key []byte) bool {
	if len(s.leaves) == 0 {
		return false
	}
	l := s.leaves[len(s.leaves)-1]
	count, size := len(l.spans), len(l.data)
	hasRoom := count < min(filledLeafKeys, cap(l.spans)) && size+len(key) <= cap(l.data)
	if !hasRoom || count == 0 || bytes.Compare(l.key(count-1), key) >= 0 {
		return false
	}
	s.version++
	l.spans = append(l.spans, span{uint32(size), uint32(size + len(key))})
	l.data = append(l.data, key...)
	return true
}

// insert adds a key that is not in the set, and returns the change in memory.
func (s *keySet) insert(key []byte) (grown int64) {
	s.version++
	if len(s.leaves) == 0 {
		s.insertLeaf(0, new(leaf))
		grown = leafOverhead
	}
	c := s.end()
	ascending := c.pos == 0 || bytes.Compare(s.leaves[c.leaf].key(c.pos-1), key) < 0
	if !ascending {
		c, ascending = s.seekInsertion(key)
	}

	// Ascending keys continue in a new leaf. Halving the full one would copy each of them twice.
	l := s.leaves[c.leaf]
	if ascending && len(l.spans) >= filledLeafKeys && c.pos >= len(l.spans)/2 {
		l = l.cut(c.pos)
		s.insertLeaf(c.leaf+1, l)
		c = cursor{leaf: c.leaf + 1}
		grown = l.memory()
		s.insertionRun = 0
	}
	grown -= l.memory()
	l.insert(c.pos, key)
	if c.pos == 0 {
		s.firstWords[c.leaf] = leadingWord(key)
	}
	if n := len(l.spans); n > maxLeafKeys {
		right := l.slice(n/2, n)
		*l = *l.slice(0, n/2)
		s.insertLeaf(c.leaf+1, right)
		grown += right.memory()
	}
	return grown + l.memory()
}

// seekInsertion is seek for a new key. It also reports whether that continues a run of ascending keys, as in
// a sorted load into a table that has some entries already.
func (s *keySet) seekInsertion(key []byte) (_ cursor, ascending bool) {
	following := cursor{s.hint.leaf, s.hint.pos + 1}
	if s.insertionRun > 0 && s.isPosition(following, key) { // seek would test the hint itself first
		s.hint = following
	} else if c := s.seek(key); c != following {
		s.insertionRun = 0
		return c, false
	}
	s.insertionRun++
	return following, s.insertionRun >= minInsertionRun
}

func (s *keySet) insertLeaf(at int, l *leaf) {
	s.leaves = slices.Insert(s.leaves, at, l)
	s.firstWords = slices.Insert(s.firstWords, at, l.firstWord())
}

// remove deletes a key that is in the set, and returns the change in memory.
func (s *keySet) remove(key []byte) (grown int64) {
	s.version++
	c := s.seek(key)
	l := s.leaves[c.leaf]
	grown = -l.memory()
	l.spans = deleteAt(l.spans, c.pos)
	l.garbage += len(key)
	// A leaf that loses its first keys will probably lose the others too, so it is copied later.
	maxGarbage := len(l.data) / 2
	if c.pos == 0 {
		s.firstWords[c.leaf] = l.firstWord()
		maxGarbage = len(l.data) / 8 * 7
	}
	switch {
	case len(l.spans) == 0 && len(s.leaves) > 1:
		s.leaves, s.firstWords = deleteAt(s.leaves, c.leaf), deleteAt(s.firstWords, c.leaf)
		return grown
	case l.garbage > max(maxGarbage, 256):
		*l = *l.slice(0, len(l.spans))
	}
	return grown + l.memory()
}

// deleteAt removes an element. Near the start, it moves those before it instead of those after it. Spilling
// removes ascending keys, which would otherwise take quadratic time.
func deleteAt[T any](s []T, i int) []T {
	if i > len(s)/8 {
		return slices.Delete(s, i, i+1)
	}
	copy(s[1:], s[:i])
	clear(s[:1])
	return s[1:]
}

// walk calls visit for the keys in [from, to) until it returns false, and reports whether it never
// did. A nil to is open. visit may change the set, and returns a copy of its key that outlives that.
func (s *keySet) walk(from, to []byte, descending bool, visit func(key []byte) (stable []byte, more bool)) bool {
	if len(s.leaves) == 0 {
		return true
	}
	var c cursor
	switch {
	case !descending:
		c = s.seek(from)
	case to != nil:
		c = s.seek(to)
	default:
		c = s.end()
	}
	for skip := []byte(nil); ; {
		key := s.step(&c, descending)
		if key == nil || descending && bytes.Compare(key, from) < 0 || !descending && to != nil && bytes.Compare(key, to) >= 0 {
			return true
		}
		if skip != nil && bytes.Equal(key, skip) {
			continue
		}
		if s.hint = c; !descending {
			s.hint.pos--
		}
		version := s.version
		stable, more := visit(key)
		if !more {
			return false
		}
		if skip = nil; version != s.version {
			c, skip = s.seek(stable), stable
		}
	}
}

// step moves c over one key and returns it, or nil at the end.
func (s *keySet) step(c *cursor, descending bool) []byte {
	if descending {
		if c.pos == 0 {
			if c.leaf == 0 {
				return nil
			}
			*c = cursor{c.leaf - 1, len(s.leaves[c.leaf-1].spans)}
		}
		c.pos--
		return s.leaves[c.leaf].key(c.pos)
	}
	if c.pos == len(s.leaves[c.leaf].spans) {
		if c.leaf+1 == len(s.leaves) {
			return nil
		}
		*c = cursor{c.leaf + 1, 0}
	}
	c.pos++
	return s.leaves[c.leaf].key(c.pos - 1)
}
