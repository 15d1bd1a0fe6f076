// SPDX-License-Identifier: Apache-2.0

package ack

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/internal/simd"
)

const (
	// maxInlineBytes is the longest position in ring.positions, where each delivery takes as much space
	// as the longest.
	maxInlineBytes = 128
	// longLength is the delivery.length of a position in ring.long.
	longLength = 255
)

// delivery is one source delivery of a window. It is eight bytes, because there may be a hundred thousand of them.
type delivery struct {
	pending int32
	attempt uint16
	state   state
	length  uint8 // of its position, or longLength
}

type state uint8

const (
	filling  state = iota // rows of the attempt are still being counted
	sealed                // all rows are counted, some are under way
	failed                // waits for its backoff
	awaiting              // the source was asked for it again
	settled               // succeeded
)

// ring is a queue of deliveries numbered by arrival, with their positions beside them. It grows by doubling and never moves otherwise.
type ring struct {
	base      uint64 // arrival number of the oldest
	len       int
	items     []delivery // a power of two
	positions []byte     // stride bytes an item
	stride    int
	long      []longPosition // in order of arrival
}

// longPosition is a position of more than maxInlineBytes.
type longPosition struct {
	arrival uint64
	bytes   []byte
}

// findLong returns the index of the first entry of r.long that has not arrived before n.
func (r *ring) findLong(n uint64) int {
	i, _ := slices.BinarySearchFunc(r.long, n, func(p longPosition, n uint64) int { return cmp.Compare(p.arrival, n) })
	return i
}

const firstItems = 256

func (r *ring) holds(n uint64) bool { return n-r.base < uint64(r.len) } // below base it wraps

func (r *ring) at(n uint64) *delivery { return &r.items[n&uint64(len(r.items)-1)] }

// prefetch brings up to n of the oldest deliveries into the CPU cache.
func (r *ring) prefetch(n int) {
	n = min(n, r.len)
	first := r.items[r.base&uint64(max(len(r.items)-1, 0)):]
	simd.PrefetchSlice(first[:min(n, len(first))])
	simd.PrefetchSlice(r.items[:max(n-len(first), 0)])
}

func (r *ring) position(n uint64) []byte {
	if r.at(n).length == longLength {
		return r.long[r.findLong(n)].bytes
	}
	at := int(n&uint64(len(r.items)-1)) * r.stride
	return r.positions[at : at+int(r.at(n).length)]
}

// push appends a delivery and returns its arrival number.
func (r *ring) push(position []byte) uint64 {
	if len(position) > maxInlineBytes {
		n := r.push(nil)
		r.at(n).length = longLength
		r.long = append(r.long, longPosition{n, bytes.Clone(position)})
		return n
	}
	if r.len == len(r.items) || len(position) > r.stride {
		r.grow(len(position), 1)
	}
	n := r.base + uint64(r.len)
	r.len++
	*r.at(n) = delivery{length: uint8(len(position))}
	copy(r.positions[int(n&uint64(len(r.items)-1))*r.stride:], position)
	return n
}

// pushRun appends count deliveries, and returns the first arrival number. Their positions follow each other,
// and each has length bytes, at most maxInlineBytes.
func (r *ring) pushRun(positions []byte, length, count int) uint64 {
	if r.len+count > len(r.items) || length > r.stride {
		r.grow(length, count)
	}
	first := r.base + uint64(r.len)
	r.len += count
	fresh := delivery{length: uint8(length)}
	for at := int(first & uint64(len(r.items)-1)); count > 0; at = 0 { // twice where the run wraps
		items, slots := r.items[at:min(at+count, len(r.items))], r.positions[at*r.stride:]
		for i := range items {
			items[i] = fresh
		}
		if length == r.stride {
			copy(slots, positions)
		} else {
			for i := range items {
				copy(slots[i*r.stride:], positions[i*length:][:length])
			}
		}
		positions, count = positions[len(items)*length:], count-len(items)
	}
	return first
}

// grow doubles the ring until it has room for more, and widens the positions when one is longer than all before.
func (r *ring) grow(length, more int) {
	next := ring{base: r.base, len: r.len, stride: max(r.stride, length), long: r.long}
	size := len(r.items)
	for r.len+more > size {
		size = max(firstItems, 2*size)
	}
	next.items = make([]delivery, size)
	next.positions = make([]byte, size*next.stride)
	for n := r.base; r.holds(n); {
		from, to := int(n&uint64(len(r.items)-1)), int(n&uint64(size-1))
		count := 1
		if next.stride == r.stride { // the new ring wraps only where the old one does
			count = min(len(r.items)-from, r.len-int(n-r.base))
		}
		copy(next.items[to:], r.items[from:from+count])
		copy(next.positions[to*next.stride:], r.positions[from*r.stride:(from+count)*r.stride])
		n += uint64(count)
	}
	*r = next
}

// drop forgets the oldest count deliveries.
func (r *ring) drop(count int) {
	r.base += uint64(count)
	r.len -= count
	dropped := r.findLong(r.base)
	clear(r.long[:dropped])
	r.long = r.long[dropped:]
}

// Shrink frees the memory of a window that is empty.
func (w *Window) Shrink() {
	if r := &w.ring; r.len == 0 && len(w.ended) == 0 {
		r.items, r.positions, r.long = nil, nil, nil
	}
}

// find returns the delivery of a token, or nil if the token's attempt is over.
func (r *ring) find(token uint64) *delivery {
	if n := token >> attemptBits; r.holds(n) && r.at(n).attempt == uint16(token) {
		return r.at(n)
	}
	return nil
}
