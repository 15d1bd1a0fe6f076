// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"bytes"
	"math"
	"math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
)

// NoKey is the number that KeyTable.Find gives to a key that is not in the table.
const NoKey = -1

// MaxKeys is the greatest number of keys in a KeyTable.
const MaxKeys = math.MaxInt32 - 1

// A KeyTable numbers distinct keys from 0, in the order of their first rows. For example, the rows
// "b", "a", "b", null get the numbers 0, 1, 0, 2.
//
// Keys are equal if their keys in package rowcodec are: null equals null, 0 equals -0, all NaNs are equal,
// and intervals compare by their length. A key may have columns of any type, or none. The types must be
// the same in all calls.
//
// It is a hash table with linear probing. Keys are converted and hashed a chunk of rows at a time, and
// their slots are then loaded in a loop without branches, so that the cache misses overlap.
//
// The zero value is an empty table. Calls of Find may run concurrently, but not with Insert.
type KeyTable struct {
	// A slot is 0 if it is empty. Otherwise it has the high half of a hash, followed by the number of the key
	// plus one. The high bits of a hash are also its position. At most half of the slots are in use.
	slots []uint64
	count int

	// words has width words for each key. See keyChunk for words and tails.
	words []uint64
	width int
	// widths divides those among the columns. The first Insert chooses it.
	widths []int
	// nested means that a column of the keys has a nested type.
	nested bool
	// tailEnds has the end of each key's tail in tails. It omits the keys after the last one with a tail.
	tails    []byte
	tailEnds []int
}

const (
	minSlots = 16
	// cachedSlots is the size up to which a table is expected to stay in the processor's cache.
	cachedSlots = 1 << 14
	numberMask  = 1<<32 - 1
)

// Len returns the number of keys.
func (t *KeyTable) Len() int { return t.count }

// BytesWith estimates the memory of the table once it has so many further keys. It omits the bytes of those
// that are long texts or nested values.
func (t *KeyTable) BytesWith(keys int) int64 {
	slots := len(t.slots)
	if t.count+keys > t.Cap() {
		slots = 2 << bits.Len(uint(t.count+keys-1))
	}
	return int64(8*(slots+slots/2*max(t.width, 1)+cap(t.tailEnds)) + cap(t.tails))
}

// Cap returns the number of keys that fit before the table doubles its memory.
func (t *KeyTable) Cap() int { return len(t.slots) / 2 }

// Insert sets numbers[i] to the number of the key in row i, and adds the keys that are new. It reads
// len(numbers) rows. The caller must keep the table within MaxKeys.
func (t *KeyTable) Insert(keys []arrow.Array, numbers []int32) { t.lookUp(keys, 0, numbers, true) }

// Find is like Insert, but gives NoKey to new keys instead of adding them.
func (t *KeyTable) Find(keys []arrow.Array, numbers []int32) { t.lookUp(keys, 0, numbers, false) }

// lookUp numbers the rows that start at from.
func (t *KeyTable) lookUp(keys []arrow.Array, from int, numbers []int32, insert bool) {
	if t.count == 0 && !insert {
		fill(numbers, NoKey)
		return
	}
	if t.slots == nil {
		t.widths = keyWidths(keys)
		for _, width := range t.widths {
			t.width += width
		}
		t.nested = slices.ContainsFunc(keys, func(column arrow.Array) bool { return arrow.IsNested(column.DataType().ID()) })
		t.grow()
	}
	chunk := newKeyChunk(keys, t.widths)
	defer chunk.release()
	for first := 0; first < len(numbers); first += chunkRows {
		part := numbers[first:min(first+chunkRows, len(numbers))]
		chunk.load(from+first, len(part))
		if len(t.slots) > cachedSlots {
			t.prefetch(chunk)
		}
		for row := t.probe(chunk, part, 0, insert); row < len(part); row = t.probe(chunk, part, row, insert) {
			t.grow()
		}
	}
}

// shift returns the number of low bits of a hash that are not part of its position.
func (t *KeyTable) shift() uint { return uint(bits.LeadingZeros64(uint64(len(t.slots)-1))) & 63 }

// prefetch loads the first slot of each row, then the key in that slot, and then its tail.
func (t *KeyTable) prefetch(chunk *keyChunk) {
	slots, shift := t.slots, t.shift()
	var sum uint64
	for _, hash := range chunk.hashes {
		sum += slots[hash>>shift]
	}
	words, width := t.words, t.width
	for _, hash := range chunk.hashes {
		slot := slots[hash>>shift]
		var at int
		if (slot^hash)>>32 == 0 {
			at = max(int(slot&numberMask)-1, 0) * width
		}
		sum += words[at] + words[at+width-1] // the key may span two cache lines
	}
	if len(chunk.tails) > 0 && len(t.tails) > 0 {
		sum += t.prefetchTails(chunk)
	}
	chunk.loaded = sum
}

// prefetchTails loads the first and last byte of the tails. The table must have one.
func (t *KeyTable) prefetchTails(chunk *keyChunk) (sum uint64) {
	slots, shift, tails, ends := t.slots, t.shift(), t.tails, t.tailEnds
	for _, hash := range chunk.hashes {
		slot := slots[hash>>shift]
		var number int
		if (slot^hash)>>32 == 0 {
			number = min(max(int(slot&numberMask)-1, 0), len(ends)-1)
		}
		from, to := ends[max(number-1, 0)], ends[number]
		sum += uint64(tails[min(from, len(tails)-1)]) + uint64(tails[max(to-1, 0)])
	}
	return sum
}

// probe numbers the rows of a chunk from first on. It stops at a new key that does not fit, and returns that
// row, or else len(numbers).
func (t *KeyTable) probe(chunk *keyChunk, numbers []int32, first int, insert bool) int {
	slots, shift, mask := t.slots, t.shift(), uint64(len(t.slots)-1)
	width, hasTails := t.width, len(t.tailEnds) > 0 || len(chunk.tails) > 0
rows:
	for row := first; row < len(numbers); row++ {
		hash := chunk.hashes[row]
		key := chunk.words[row*width:][:width]
		at := hash >> shift
		for ; slots[at] != 0; at = (at + 1) & mask {
			if (slots[at]^hash)>>32 != 0 {
				continue
			}
			number := int(slots[at]&numberMask) - 1
			if equalWords(key, t.words[number*width:]) && (!hasTails || bytes.Equal(chunk.tail(row), t.tail(number))) {
				numbers[row] = int32(number)
				continue rows
			}
		}
		if !insert {
			numbers[row] = NoKey
			continue
		}
		if t.count == t.Cap() {
			return row
		}
		numbers[row] = int32(t.count)
		t.words = append(t.words, key...)
		if hasTails {
			t.addTail(chunk.tail(row))
		}
		t.count++
		slots[at] = hash&^numberMask | uint64(t.count)
	}
	return len(numbers)
}

// equalWords reports whether stored starts with key.
func equalWords(key, stored []uint64) bool {
	var difference uint64
	for i, word := range key {
		difference |= word ^ stored[i]
	}
	return difference == 0
}

func (t *KeyTable) tail(number int) []byte {
	switch {
	case number >= len(t.tailEnds):
		return nil
	case number == 0:
		return t.tails[:t.tailEnds[0]]
	}
	return t.tails[t.tailEnds[number-1]:t.tailEnds[number]]
}

// addTail stores the tail of the key that is being added.
func (t *KeyTable) addTail(tail []byte) {
	if len(tail) == 0 {
		return
	}
	t.tailEnds = withRoom(t.tailEnds, t.count+1-len(t.tailEnds))
	for len(t.tailEnds) < t.count {
		t.tailEnds = append(t.tailEnds, len(t.tails))
	}
	t.tails = append(withRoom(t.tails, len(tail)), tail...)
	t.tailEnds = append(t.tailEnds, len(t.tails))
}

// grow doubles the table. Slots are nearly in the order of their hashes, so it reads and writes them sequentially.
func (t *KeyTable) grow() {
	old := t.slots
	t.slots = make([]uint64, max(2*len(old), minSlots))
	t.words = append(make([]uint64, 0, t.Cap()*t.width), t.words...)
	slots, shift, mask := t.slots, t.shift(), uint64(len(t.slots)-1)
	for _, slot := range old {
		if slot == 0 {
			continue
		}
		at := slot >> shift
		for slots[at] != 0 {
			at = (at + 1) & mask
		}
		slots[at] = slot
	}
}

// withRoom returns s with the capacity for n more elements. Unlike slices.Grow, it doubles large slices too.
func withRoom[T any](s []T, n int) []T {
	if len(s)+n <= cap(s) {
		return s
	}
	return append(make([]T, 0, max(len(s)+n, 2*cap(s))), s...)
}

// resized returns a slice of n elements with arbitrary values, in the memory of s if that suffices.
func resized[T any](s []T, n int) []T { return withRoom(s[:0], n)[:n] }

func fill[T any](s []T, value T) {
	for i := range s {
		s[i] = value
	}
}
