// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"bytes"
	"slices"
)

// A Walk visits the entries of a table in the order of their records, which needs neither sorted keys nor
// lookups. The table may change between its parts. Each entry that exists throughout is visited exactly
// once, with the value that it has then.
//
// Every such entry that is still to visit has either a live record in an unvisited range, or its key in
// displaced. New records are outside those ranges.
type Walk struct {
	tables *Tables
	table  Table
	// unvisited is indexed by chunk number. The ranges before next are empty.
	unvisited []offsetRange
	next      int
	displaced [][]byte
	closed    func() bool
}

type offsetRange struct{ from, to int }

// StartWalk returns a Walk over all branches, or nil if entries are spilled. Changes are tracked for it
// until closed returns true, which any user of the Tables may call.
func (s *Tables) StartWalk(t Table, closed func() bool) *Walk {
	if s.spill.any() {
		return nil
	}
	a := &s.arena
	w := &Walk{tables: s, table: t, closed: closed, unvisited: make([]offsetRange, len(a.chunks))}
	for n := range a.chunks {
		w.unvisited[n].to = len(a.chunks[n].data)
	}
	a.dropClosedWalks()
	a.walks = append(a.walks, w)
	return w
}

// Reads reports whether the walk was started on a state.
func (w *Walk) Reads(state State) bool { return state == State(w.tables) }

// Continue visits entries until yield returns false or it has passed limit records. It reports whether
// none is left. yield must not change entries.
func (w *Walk) Continue(limit int, yield func(b Branch, subkey, value []byte) bool) (done bool) {
	for ; w.next < len(w.unvisited); w.next++ {
		// A read by yield can spill the chunk, which empties the range.
		data, rest := w.tables.arena.chunks[w.next].data, &w.unvisited[w.next]
		for rest.from < rest.to {
			record := data[rest.from:]
			key, value, size := splitRecord(record)
			rest.from += size
			limit--
			if w.wants(record[0], key) && !yield(branchOf(key), key[prefixLen(key):], value) || limit <= 0 {
				return false
			}
		}
	}
	for ; len(w.displaced) > 0 && limit > 0; limit-- {
		key := w.displaced[0]
		w.displaced = w.displaced[1:]
		b, subkey := branchOf(key), key[prefixLen(key):]
		if value, ok := w.tables.Get(b, w.table, subkey); ok && !yield(b, subkey, value) {
			return false
		}
	}
	return len(w.displaced) == 0
}

func (w *Walk) wants(flags byte, key []byte) bool {
	return flags&(flagDead|flagDeleted) == 0 && tableOf(key) == w.table
}

// displace keeps the key of a record that is about to disappear, and returns the size of the record.
func (w *Walk) displace(record []byte) int {
	key, _, size := splitRecord(record)
	if w.wants(record[0], key) {
		w.displaced = append(w.displaced, bytes.Clone(key))
	}
	return size
}

func (a *arena) dropClosedWalks() {
	a.walks = slices.DeleteFunc(a.walks, func(w *Walk) bool { return w.closed() })
}

// displaceRecord informs the walks before a record is killed.
func (a *arena) displaceRecord(r ref) {
	a.dropClosedWalks()
	for _, w := range a.walks {
		if int(r.chunk()) >= len(w.unvisited) {
			continue
		}
		if rest := w.unvisited[r.chunk()]; rest.from <= r.offset() && r.offset() < rest.to {
			w.displace(a.record(r))
		}
	}
}

// displaceChunk informs the walks before a chunk is released.
func (a *arena) displaceChunk(n uint32) {
	a.dropClosedWalks()
	for _, w := range a.walks {
		if int(n) >= len(w.unvisited) {
			continue
		}
		for rest := &w.unvisited[n]; rest.from < rest.to; {
			rest.from += w.displace(a.chunks[n].data[rest.from:])
		}
	}
}
