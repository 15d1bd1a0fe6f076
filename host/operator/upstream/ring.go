// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"math"
	"sort"

	"github.com/nervix-go/nervix/host/flow/origin"
)

// minChunk is the least capacity of a chunk, and the least length of one that is worth packing.
const minChunk = 128

// ring holds the entries with arrival numbers from first to end, in chunks.
//
// Entries are read and written while their group is processed, and then usually not until they settle. So
// when the next group arrives, a chunk of uniform entries is packed into a range, and its memory, which is
// in the CPU cache, serves that group. A redelivery unpacks it again.
type ring struct {
	chunks     []chunk
	first, end uint64
	spare      []entry // the memory of a chunk that is gone
}

// chunk is consecutive entries, of which the leading ones may have settled. Either entries or packed is nil.
type chunk struct {
	first   uint64
	entries []entry
	packed  *entryRange
}

// entryRange stands for entries with consecutive sequences that differ from head only in offset and times.
type entryRange struct {
	head entry
	// offsets are relative to that of head. greatest is nil if no entry has a time.
	offsets  []uint32
	greatest []int64
}

// packEntries returns nil unless the entries form a range.
func packEntries(entries []entry) *entryRange {
	head, last := entries[0], &entries[len(entries)-1]
	if head.reading == nil || head.offset == noOffset || head.withdrawn || last.reading != head.reading ||
		last.sequence-head.sequence != uint64(len(entries)-1) {
		return nil
	}
	r := &entryRange{head: head, offsets: make([]uint32, len(entries))}
	if max(last.before, last.greatest) != origin.NoTime {
		r.greatest = make([]int64, len(entries))
	}
	before := head.before
	for n := range entries {
		e := &entries[n]
		distance := uint64(e.offset - head.offset)
		if e.reading != head.reading || e.sequence != head.sequence+uint64(n) || e.before != before ||
			e.base != head.base || e.end != head.end || e.entryFlags != head.entryFlags || distance > math.MaxUint32 {
			return nil
		}
		r.offsets[n], before = uint32(distance), max(before, e.greatest)
		if r.greatest != nil {
			r.greatest[n] = e.greatest
		}
	}
	return r
}

// at returns the nth entry, except for its field before.
func (r *entryRange) at(n int) entry {
	e := r.head
	e.offset += int64(r.offsets[n])
	e.sequence += uint64(n)
	if r.greatest != nil {
		e.greatest = r.greatest[n]
	}
	return e
}

func (c *chunk) unpack() {
	c.entries = make([]entry, len(c.packed.offsets))
	before := c.packed.head.before
	for n := range c.entries {
		e := c.packed.at(n)
		e.before, before = before, max(before, e.greatest)
		c.entries[n] = e
	}
	c.packed = nil
}

func (q *ring) holds(arrival uint64) bool { return arrival-q.first < q.end-q.first }

// chunkOf returns the chunk of an entry that the ring holds.
func (q *ring) chunkOf(arrival uint64) *chunk {
	n := len(q.chunks) - 1
	if arrival < q.chunks[n].first {
		n = sort.Search(n, func(i int) bool { return q.chunks[i+1].first > arrival })
	}
	return &q.chunks[n]
}

// from returns the entries from an arrival to the end of its chunk, which are valid until the next call of
// reserve. It returns nil for a delivery that is not tracked.
func (q *ring) from(arrival uint64) []entry {
	if !q.holds(arrival) {
		return nil
	}
	c := q.chunkOf(arrival)
	if c.packed != nil {
		c.unpack()
	}
	return c.entries[arrival-c.first:]
}

// at is from for one entry.
func (q *ring) at(arrival uint64) *entry {
	if entries := q.from(arrival); entries != nil {
		return &entries[0]
	}
	return nil
}

// oldest returns a copy of the first entry, except for its field before, or zero if there is none.
func (q *ring) oldest() entry {
	if q.first == q.end {
		return entry{}
	}
	c := &q.chunks[0]
	if c.packed != nil {
		return c.packed.at(int(q.first - c.first))
	}
	return c.entries[q.first-c.first]
}

// drop removes the oldest n entries. Afterwards the first chunk has the oldest entry, if there is one.
func (q *ring) drop(n int) {
	q.first += uint64(n)
	for len(q.chunks) > 1 && q.chunks[1].first <= q.first {
		if entries := q.chunks[0].entries; entries != nil {
			q.spare = entries
		}
		q.chunks[0] = chunk{}
		q.chunks = q.chunks[1:]
	}
}

// reserve makes room for n more entries in the last chunk.
func (q *ring) reserve(n int) {
	if len(q.chunks) > 0 {
		last := &q.chunks[len(q.chunks)-1]
		if len(last.entries) >= minChunk {
			last.packed = packEntries(last.entries)
		}
		if last.packed != nil {
			q.spare, last.entries = last.entries, nil
		} else if len(last.entries) < minChunk && len(last.entries)+n <= cap(last.entries) {
			return
		}
	}
	if cap(q.spare) < max(n, minChunk) {
		q.spare = make([]entry, max(n, minChunk))
	}
	q.chunks = append(q.chunks, chunk{first: q.end, entries: q.spare[:0]})
	q.spare = nil
	q.drop(0)
}

// reserved returns the room for further entries, which is not cleared. extend adds the first n of them.
func (q *ring) reserved() []entry {
	entries := q.chunks[len(q.chunks)-1].entries
	return entries[len(entries):cap(entries)]
}

func (q *ring) extend(n int) {
	last := &q.chunks[len(q.chunks)-1]
	last.entries = last.entries[:len(last.entries)+n]
	q.end += uint64(n)
}

// push adds one reserved entry. Unless the ring is empty, arrival must be its end.
func (q *ring) push(arrival uint64) *entry {
	if q.first == q.end {
		q.first, q.end = arrival, arrival
		q.chunks[0] = chunk{first: arrival, entries: q.chunks[0].entries[:0]}
	}
	e := &q.reserved()[0]
	q.extend(1)
	return e
}

func (q *ring) clear() { *q = ring{first: q.end, end: q.end} }
