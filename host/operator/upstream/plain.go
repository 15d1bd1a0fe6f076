// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"slices"

	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/origin"
)

// This file has the fast paths for plain rows: those that are the only row of a first delivery. Each handles
// the leading rows of a call and leaves the rest to the general code. It must produce exactly the state that
// the general code would, because a redelivered row takes the general path and must get the same origin.

// span returns the entries of the leading tokens that are first attempts of consecutive deliveries. It
// stops early at the end of a chunk. Callers use it to treat such rows together.
func (q *ring) span(tokens []uint64) []entry {
	if len(tokens) == 0 || ack.Attempt(tokens[0]) > 0 {
		return nil
	}
	entries := q.from(ack.Arrival(tokens[0]))
	return entries[:min(len(entries), ack.Consecutive(tokens))]
}

// arrivePlain is Arrive for the leading first deliveries of one reading that each have a sequence of
// their own. It returns their number.
func (r *Reader) arrivePlain(b *Batch, from int, tokens []uint64) int {
	q := &r.ring
	if len(tokens) == 0 || from >= len(b.plain) || r.Untracked ||
		ack.Attempt(tokens[0]) > 0 || ack.Arrival(tokens[0]) != q.end {
		return 0
	}
	for b.runs[0].end <= from {
		b.runs = b.runs[1:]
	}
	rd, offsets := b.runs[0].reading, b.plain[from:min(len(b.plain), b.runs[0].end, from+ack.Consecutive(tokens))]
	if rd == nil || rd.writer == nil {
		return 0
	}
	numbers, shift, byLine := offsets, uint64(0), b.Lines != nil
	if byLine {
		numbers, shift = b.Lines.Values()[from:][:len(offsets)], rd.head.Shift
	}
	entries, previous, n := q.reserved(), rd.arrived, 0
	for ; n < len(offsets); n++ {
		sequence := uint64(numbers[n]) + shift
		if offsets[n] < 0 || sequence == previous {
			break
		}
		e := &entries[n]
		if e.reading != rd {
			e.reading = rd
		}
		e.offset, e.sequence, e.before, e.greatest = offsets[n], sequence, origin.NoTime, origin.NoTime
		e.base, e.end, previous = 0, 0, sequence
		e.stamped, e.shares, e.rejected, e.withdrawn, e.byLine = false, false, false, false, byLine
	}
	q.extend(n)
	if byLine {
		rd.arrived = previous
	}
	return n
}

// stampPlain is Stamp for the leading rows that are each the first of a new sequence of one reading. It
// returns their number.
func (r *Reader) stampPlain(tokens []uint64, stamps []Stamp) int {
	entries := r.ring.span(tokens)
	if len(entries) == 0 || entries[0].reading == nil {
		return 0
	}
	rd, n := entries[0].reading, 0
	sequence := rd.head.Sequence
	for ; n < len(entries); n++ {
		e := &entries[n]
		if e.reading != rd || e.stamped || e.shares || e.rejected || e.offset == noOffset || e.sequence == sequence {
			break
		}
		e.stamped, e.end, sequence, stamps[n] = true, 1, e.sequence, Stamp{origin.NoTime, 0}
	}
	if n > 0 {
		s := &r.stamps
		rd.head.Sequence, rd.head.Index = sequence, 1
		s.token, s.entered, s.leads, s.index = tokens[n-1], true, true, 1
	}
	return n
}

// timePlain is Time for the leading rows that are each the first of a new delivery of one reading. It
// returns their number.
func (r *Reader) timePlain(stamps []Stamp, tokens []uint64, times []int64, limit int64) int {
	s, entries := &r.stamps, r.ring.span(tokens)
	if len(entries) == 0 || entries[0].reading == nil || s.timing && s.timed == tokens[0] {
		return 0
	}
	rd, n := entries[0].reading, 0
	running := rd.head.Time
	for ; n < len(entries) && entries[n].reading == rd; n++ {
		e := &entries[n]
		e.before, stamps[n].earlier = running, running
		if times[n] <= limit {
			running, e.greatest = max(running, times[n]), max(e.greatest, times[n])
		}
	}
	if running > rd.head.Time {
		r.noteAdvances(entries[:n], times[:n], running)
	}
	rd.head.Time, s.timed, s.timing = running, tokens[n-1], true
	return n
}

// skipSuperseded removes the oldest entries as long as the next one before end has a later sequence of the
// same reading. Settling that entry overwrites all they would have set, apart from the time and the count.
// The ring must have an entry before end.
func (r *Reader) skipSuperseded(end uint64) {
	q := &r.ring
	if c := &q.chunks[0]; c.packed != nil {
		r.skipInRange(c.packed, int(q.first-c.first), int(min(end-c.first, uint64(len(c.packed.offsets))))-1)
		return
	}
	entries := q.from(q.first)
	entries = entries[:min(uint64(len(entries)), end-q.first)]
	rd := entries[0].reading
	if rd == nil {
		return
	}
	time, n := rd.settled.Time, 0
	// settle restarts the index only when the sequence changes, so the last entry must differ from the settled one.
	for least := rd.settled.Sequence; n+1 < len(entries) && !rd.frozen; n++ {
		e, next := &entries[n], &entries[n+1]
		if e.withdrawn || next.withdrawn || next.reading != rd || next.offset == noOffset ||
			next.sequence <= max(e.sequence, least) {
			break
		}
		time = max(time, e.greatest)
	}
	if n > 0 && entries[0].offset == noOffset {
		rd.settled.count(n - 1)
	} else {
		rd.settled.count(n)
	}
	rd.settled.Time, rd.done = time, rd.done+n
	q.drop(n)
}

// skipInRange is skipSuperseded for the entries [from, to) of the first chunk.
func (r *Reader) skipInRange(packed *entryRange, from, to int) {
	rd := packed.head.reading
	if from == to || rd.frozen || packed.head.sequence+uint64(from) < rd.settled.Sequence {
		return
	}
	if packed.greatest != nil {
		rd.settled.Time = max(rd.settled.Time, slices.Max(packed.greatest[from:to]))
	}
	rd.done += to - from
	rd.settled.count(to - from)
	r.ring.drop(to - from)
}
