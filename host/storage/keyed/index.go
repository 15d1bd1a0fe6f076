// SPDX-License-Identifier: Apache-2.0

package keyed

import "slices"

const (
	refBits  = 36
	tagBits  = 64 - refBits
	refMask  = 1<<refBits - 1
	minSlots = 64

	// slotBatch is the number of slots that are moved together.
	slotBatch = 256
)

// index is a hash table of records with linear probing. A slot holds the top bits of the key's hash
// and a ref, or 0. The home of a slot follows from those bits alone, so resizing reads no record, and
// it writes the new slots almost sequentially.
type index struct {
	slots []uint64
	used  int
	// expected is a number of slots up to which the index grows in larger steps.
	expected int
}

func (x *index) home(hashOrSlot uint64) int {
	return int(hashOrSlot >> refBits * uint64(len(x.slots)) >> tagBits)
}

func (x *index) next(i int) int {
	if i++; i == len(x.slots) {
		return 0
	}
	return i
}

// find returns the slot and the record of key, or the free slot for it and 0.
func (x *index) find(a *arena, hash uint64, key []byte) (int, ref) {
	for i := x.home(hash); ; i = x.next(i) {
		slot := x.slots[i]
		if slot == 0 {
			return i, 0
		}
		if (slot^hash)>>refBits == 0 {
			r := ref(slot & refMask)
			if k, _, _ := splitRecord(a.record(r)); string(k) == string(key) {
				return i, r
			}
		}
	}
}

// slotOf returns the slot of an indexed record.
func (x *index) slotOf(hash uint64, r ref) int {
	i := x.home(hash)
	for ref(x.slots[i]&refMask) != r {
		i = x.next(i)
	}
	return i
}

// set fills or replaces a slot. Like remove, it invalidates all slot numbers.
func (x *index) set(i int, hash uint64, r ref) {
	free := x.slots[i] == 0
	x.slots[i] = hash&^refMask | uint64(r)
	if free {
		if x.used++; x.used*5 > len(x.slots)*4 {
			x.resize(max(len(x.slots)*7/4, min(4*len(x.slots), x.expected)))
		}
	}
}

// remove empties a slot, and moves later ones back so that no probe sequence has a gap.
func (x *index) remove(hole int) {
	for i := x.next(hole); x.slots[i] != 0; i = x.next(i) {
		home := x.home(x.slots[i])
		if hole < i && (home <= hole || home > i) || hole > i && home <= hole && home > i {
			x.slots[hole], hole = x.slots[i], i
		}
	}
	x.slots[hole] = 0
	x.used--
}

// shrink releases memory if most slots are free.
func (x *index) shrink() {
	if len(x.slots) > 16*minSlots && x.used*8 < len(x.slots) {
		x.resize(max(2*x.used, minSlots))
	}
}

// makeResident returns n zero elements of a size in bytes, after writing to each page. A fresh page
// that is read first faults twice, and the second fault interrupts the other CPUs.
func makeResident[T any](n, size int) []T {
	const pageBytes = 4096
	var zero T
	s := make([]T, n)
	for i := 0; i < n; i += pageBytes / size {
		s[i] = zero
	}
	return s
}

func (x *index) resize(n int) {
	old := x.slots
	x.slots = makeResident[uint64](n, 8)
	var filled [slotBatch]uint64
	for batch := range slices.Chunk(old, slotBatch) {
		var count uint64
		for _, slot := range batch { // without a branch, which could not be predicted
			filled[count%slotBatch] = slot
			count += (slot | -slot) >> 63
		}
		x.reinsert(filled[:count])
	}
}

func (x *index) reinsert(slots []uint64) {
	for _, slot := range slots {
		i := x.home(slot)
		for x.slots[i] != 0 {
			i = x.next(i)
		}
		x.slots[i] = slot
	}
}

// retain removes the records of all chunks n with keep[n] == 0, in one pass over the slots. The other
// elements of keep must be 1, and keep[0] must be 0.
//
// The pass starts at a free slot, which no probe sequence crosses. So each slot is reinserted at or
// before its old position, in the part that has been visited.
func (x *index) retain(keep []uint8) {
	var kept [slotBatch]uint64
	free := slices.Index(x.slots, 0)
	x.used = 0
	for _, part := range [...][]uint64{x.slots[free:], x.slots[:free]} {
		for batch := range slices.Chunk(part, slotBatch) {
			var count uint
			for _, slot := range batch {
				kept[count%slotBatch] = slot
				count += uint(keep[ref(slot&refMask).chunk()])
			}
			clear(batch)
			x.reinsert(kept[:count])
			x.used += int(count)
		}
	}
}

// warm reads the first slots of some searches into the CPU cache. The caller must store the result, or
// the compiler drops the reads.
func (x *index) warm(hashes []uint64) (sum uint64) {
	const probes = 5
	last := len(x.slots) - 1
	for _, hash := range hashes {
		home := x.home(hash)
		sum += x.slots[home] + x.slots[min(home+probes, last)]
	}
	return sum
}
