// SPDX-License-Identifier: Apache-2.0

package keyedtable

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A change is applied at once if it directly follows the last one of its stream. After a gap it is stored
// and acknowledged. The missing rows may be late, or may never come: they were compacted away, rejected, or
// belong to another table. The stream's floor decides. Every row below it is acknowledged, and so is either
// stored here or not meant for this table. Usually the ingestor reports how many of the missing rows are for other
// tables, and a gap of only those is none.

// rowsPerStep bounds the held changes or stored rows that one step visits.
const rowsPerStep = 8192

// stream is how far the changes of one source partition have been applied.
type stream struct {
	id origin.Stream
	// nextSequence and nextIndex exceed those of the last applied origin by one.
	nextSequence, nextIndex uint64
	// number is the greatest change.number so far, and rekeyed is set if the last change was OpRekey.
	number  uint64
	rekeyed bool
	// held counts its entries in heldChanges, and awaited is the floor at which the first is due.
	held, awaited uint64
	// cancelled has the ranges of OpResume from which a row may still arrive or be held.
	cancelled []sequenceRange

	// The fields below are not stored. used means that the current step has read floor.
	floor uint64
	used  bool
}

// sequenceRange excludes both its bounds.
type sequenceRange struct{ after, before uint64 }

// dueAt returns the floor from which nothing before o can be missing. foreign is that of its change.
func (st *stream) dueAt(o origin.Origin, foreign uint64) uint64 {
	pairOpen := st.rekeyed && st.number == 0 // without numbers, both halves of a rekey share one payload
	switch {
	case o.Index == 0 && o.Sequence == st.nextSequence+foreign && !pairOpen:
		return 0
	case o.Index == 0:
		return o.Sequence
	case o.Sequence+1 == st.nextSequence && uint64(o.Index) == st.nextIndex:
		return 0
	}
	return o.Sequence + 1
}

// openStream returns a stream with its floor. Rows without an origin share one that never has a gap.
func (m *machine) openStream(s *stateful.Step, id origin.Stream) *stream {
	st := m.streams[id]
	if st == nil {
		st = &stream{id: id}
		m.streams[id] = st
		for other := range m.streams { // lets storeStreams remove the one that it replaces
			m.openStream(s, other)
		}
	}
	if !st.used {
		st.used, st.floor = true, origin.Ended
		if id != 0 {
			st.floor = s.Upstream.Floor(id)
		}
	}
	return st
}

func (m *machine) storeStreams(s *stateful.Step) {
	for id, st := range m.streams {
		if !st.used {
			continue
		}
		st.used = false
		if st.held == 0 { // the driver skips rows below the floor
			st.cancelled = slices.DeleteFunc(st.cancelled, func(r sequenceRange) bool { return r.before <= st.floor })
		}
		if st.held == 0 && st.floor == origin.Ended && !st.rekeyed {
			delete(m.streams, id)
			s.State.Delete(m.branch, streams, streamKey(id))
		} else {
			s.State.Put(m.branch, streams, streamKey(id), st.append(nil))
		}
	}
}

// receive applies a change or holds it.
func (m *machine) receive(s *stateful.Step, st *stream, o origin.Origin, c *change) {
	if c.op == descriptor.OpResume {
		// This cannot wait for its turn: acknowledging it lets the floor pass the cancelled rows.
		st.cancelled = append(st.cancelled, sequenceRange{c.number, o.Sequence})
	}
	due := st.dueAt(o, c.foreign)
	takesTurns := c.number == 0 && !m.plan.Changes.Captured && st.id != 0
	if st.held == 0 && due <= st.floor && (!takesTurns || len(m.turns.queue) == 0) {
		m.advance(s, st, o, c)
		return
	}
	if st.held == 0 || due < st.awaited {
		st.awaited = due
	}
	st.held++
	if takesTurns {
		m.turns.add(o)
	}
	m.encoded = c.append(m.encoded[:0])
	s.State.Put(m.branch, heldChanges, originKey(o), m.encoded)
}

// advance applies the change that is next in its stream, unless it is cancelled or was applied before.
func (m *machine) advance(s *stateful.Step, st *stream, o origin.Origin, c *change) {
	if o.Sequence+1 >= st.nextSequence {
		st.nextSequence, st.nextIndex = o.Sequence+1, uint64(o.Index)+1
	}
	cancels := func(r sequenceRange) bool { return r.after < o.Sequence && o.Sequence < r.before }
	repeated := c.number != 0 && c.number <= st.number
	if c.op != descriptor.OpResume && !repeated && !slices.ContainsFunc(st.cancelled, cancels) {
		m.apply(s, st, c)
	}
}

// Awaited implements stateful.Sequencer.
func (m *machine) Awaited(state keyed.State) (floors []origin.Origin) {
	if _, exists := state.Find(nil); !exists {
		return nil
	}
	if !m.loaded || m.header.sweepBefore != 0 {
		return []origin.Origin{{}}
	}
	if len(m.turns.queue) > 0 {
		first := origin.Origin{Stream: m.turns.queue[0].stream}
		if st := m.streams[first.Stream]; st != nil && st.held > 0 {
			first.Sequence = st.awaited
		}
		return []origin.Origin{first}
	}
	for _, st := range m.streams {
		if st.held > 0 {
			floors = append(floors, origin.Origin{Stream: st.id, Sequence: st.awaited})
		}
	}
	return floors
}

// Continue implements stateful.Sequencer.
func (m *machine) Continue(s *stateful.Step) {
	m.load(s.State)
	if m.header.sweepBefore != 0 {
		m.sweep(s)
		return
	}
	if len(m.turns.queue) > 0 {
		m.takeTurns(s)
		return
	}
	// A stream that has ended has the highest floor, and so goes before its successor.
	var next *stream
	for id, st := range m.streams {
		if st.held == 0 {
			continue
		}
		m.openStream(s, id)
		if (s.Final || st.awaited <= st.floor) && (next == nil || st.floor > next.floor) {
			next = st
		}
	}
	if next != nil {
		m.release(s, next, math.MaxUint64)
	}
}

// takeTurns releases held changes turn by turn, until one is not due or the step should yield.
func (m *machine) takeTurns(s *stateful.Step) {
	for taken := 0; len(m.turns.queue) > 0 && !mustYield(s, taken); taken++ {
		next := m.turns.queue[0]
		if !m.release(s, m.openStream(s, next.stream), next.through) {
			return
		}
		m.turns.pop()
	}
}

// release applies the held changes of a stream up to the sequence through, until one is not due or the step
// should yield. It reports whether none of them is left.
func (m *machine) release(s *stateful.Step, st *stream, through uint64) (finished bool) {
	var c change
	var stored []byte
	visited, exhausted, beyond := 0, true, false
	prefix := streamKey(st.id)
	s.State.Scan(m.branch, heldChanges, prefix, stateful.PrefixEnd(streamKey(st.id)), false, func(key, value []byte) bool {
		o := origin.Origin{Stream: st.id, Sequence: binary.BigEndian.Uint64(key[8:]), Index: binary.BigEndian.Uint32(key[16:])}
		stored = append(stored[:0], value...)
		m.check(c.decode(stored))
		st.awaited = st.dueAt(o, c.foreign)
		beyond = o.Sequence > through
		if beyond || st.awaited > st.floor && !s.Final || mustYield(s, visited) {
			exhausted = false
			return false
		}
		visited++
		s.State.Delete(m.branch, heldChanges, key)
		st.held--
		if st.floor != origin.Ended || !s.Upstream.Abandoned(o) {
			m.advance(s, st, o, &c)
		}
		return true
	})
	if exhausted {
		st.held = 0
	}
	return exhausted || beyond
}

// mustYield reports whether a scan should leave its next entry to another step.
func mustYield(s *stateful.Step, visited int) bool {
	return visited >= rowsPerStep || visited > 0 && s.ShouldYield()
}
