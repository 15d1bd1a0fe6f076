// SPDX-License-Identifier: Apache-2.0

package resulttable

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// The tables. Integers are varints, and bytes are preceded by their length.
const (
	// entries has, by key: marked:u8 overflowed negative candidate*, where a candidate is
	// weight sent order:bytes row:bytes. In a Distinct table, an empty value stands for the row that
	// the key encodes, sent once.
	entries keyed.Table = iota
	// overflow has the candidates that do not fit in their entry, by key and order. None of them is sent.
	overflow
	// backfills has the progress of each of model.ResultTable.Backfills in a branch; see machine.backfill.
	backfills
)

// maxInline is the number of unsent candidates in an entry. There are more only if rows conflict or are
// reordered, so an update usually costs one lookup.
const maxInline = 3

// candidate is one of the rows that have a key.
type candidate struct {
	weight int64
	// sent is the number of its copies that the view's readers have. It is at most 1 except in a multiset.
	sent int64
	// order is the sort key of the fields outside the key, and identifies the candidate.
	order []byte
	row   []byte
}

func (c *candidate) append(dst []byte) []byte {
	dst = binary.AppendVarint(binary.AppendVarint(dst, c.weight), c.sent)
	dst = append(binary.AppendVarint(dst, int64(len(c.order))), c.order...)
	return append(binary.AppendVarint(dst, int64(len(c.row))), c.row...)
}

// entry is the state of one key while it is being used. Its buffers are reused for the next.
type entry struct {
	// keyRows is nil unless values can be empty.
	keyRows *rowcodec.KeyDecoder

	state  keyed.State
	branch keyed.Branch
	key    []byte

	marked bool
	inline []candidate
	// overflowed counts the candidates in the table overflow, and negative those of all with a negative weight.
	overflowed, negative int64
	// err is set for good if a stored value is malformed.
	err error

	// arena holds the bytes of the candidates.
	arena, subkey, encoded []byte
}

func newEntry(plan *model.ResultTable) entry {
	if !plan.Distinct {
		return entry{}
	}
	return entry{keyRows: rowcodec.NewKeyDecoder(plan.Rows.Values.Arrow())}
}

// load reads the entry of a key, which is empty if there is none. key must stay valid until store.
func (e *entry) load(state keyed.State, b keyed.Branch, key []byte) (exists bool) {
	value, exists := state.Get(b, entries, key)
	e.decode(state, b, key, value)
	return exists
}

func (e *entry) decode(state keyed.State, b keyed.Branch, key, value []byte) {
	e.state, e.branch, e.key = state, b, key
	e.marked, e.overflowed, e.negative = false, 0, 0
	e.inline, e.arena = e.inline[:0], e.arena[:0]
	if len(value) == 0 {
		if e.keyRows != nil && e.err == nil { // such a table is only scanned, so the entry exists
			e.arena, e.err = e.keyRows.AppendRow(e.arena, key)
			e.inline = append(e.inline, candidate{weight: 1, sent: 1, row: e.arena})
		}
		return
	}
	e.marked = value[0] != 0
	rest := e.keep(value[1:])
	e.overflowed = e.cutInt(&rest)
	e.negative = e.cutInt(&rest)
	for len(rest) > 0 && e.err == nil {
		e.inline = append(e.inline, e.cutCandidate(&rest))
	}
}

// keep returns a copy of b that is valid until the next entry is loaded.
func (e *entry) keep(b []byte) []byte {
	from := len(e.arena)
	e.arena = append(e.arena, b...)
	return e.arena[from:]
}

func (e *entry) cutInt(rest *[]byte) int64 {
	v, n := binary.Varint(*rest)
	if n <= 0 {
		e.err = rowcodec.ErrMalformed
		return 0
	}
	*rest = (*rest)[n:]
	return v
}

func (e *entry) cutBytes(rest *[]byte) (b []byte) {
	size := e.cutInt(rest)
	if uint64(size) > uint64(len(*rest)) {
		e.err = rowcodec.ErrMalformed
		return nil
	}
	b, *rest = (*rest)[:size], (*rest)[size:]
	return b
}

func (e *entry) cutCandidate(rest *[]byte) candidate {
	return candidate{weight: e.cutInt(rest), sent: e.cutInt(rest), order: e.cutBytes(rest), row: e.cutBytes(rest)}
}

func (e *entry) overflowKey(order []byte) []byte {
	e.subkey = append(append(e.subkey[:0], e.key...), order...)
	return e.subkey
}

// find returns the candidate of a row, which it moves into the entry or creates with weight 0. The result
// is valid until the next call.
func (e *entry) find(order, row []byte) *candidate {
	for i := range e.inline {
		if bytes.Equal(e.inline[i].order, order) {
			return &e.inline[i]
		}
	}
	c := candidate{order: e.keep(order), row: e.keep(row)}
	if e.overflowed > 0 {
		if value, ok := e.state.Get(e.branch, overflow, e.overflowKey(order)); ok {
			c.weight = e.cutInt(&value)
			e.state.Delete(e.branch, overflow, e.subkey)
			e.overflowed--
		}
	}
	e.inline = append(e.inline, c)
	return &e.inline[len(e.inline)-1]
}

func (e *entry) add(c *candidate, weight int64) {
	if c.weight < 0 {
		e.negative--
	}
	c.weight += weight
	if c.weight < 0 {
		e.negative++
	}
}

// greatest returns the greatest candidate that is present, or zero. No weight may be negative.
func (e *entry) greatest() (best candidate) {
	if e.overflowed > 0 {
		best = e.lastOverflowed()
	}
	for _, c := range e.inline {
		if c.weight > 0 && (best.weight == 0 || bytes.Compare(c.order, best.order) > 0) {
			best = c
		}
	}
	return best
}

func (e *entry) lastOverflowed() (last candidate) {
	e.state.Scan(e.branch, overflow, e.key, stateful.PrefixEnd(e.overflowKey(nil)), true, func(_, value []byte) bool {
		value = e.keep(value)
		last = e.cutCandidate(&value)
		return false
	})
	return last
}

// lastSent returns the candidate that the readers have, or nil.
func (e *entry) lastSent() *candidate {
	for i := range e.inline {
		if e.inline[i].sent > 0 {
			return &e.inline[i]
		}
	}
	return nil
}

// store writes the entry back, or deletes it if nothing is left.
func (e *entry) store() {
	unsent := 0
	e.inline = slices.DeleteFunc(e.inline, func(c candidate) bool {
		if c.sent > 0 || c.weight == 0 {
			return c.sent == 0
		}
		unsent++
		if unsent > maxInline {
			e.encoded = c.append(e.encoded[:0])
			e.state.Put(e.branch, overflow, e.overflowKey(c.order), e.encoded)
			e.overflowed++
		}
		return unsent > maxInline
	})
	if len(e.inline) == 0 && e.overflowed == 0 && !e.marked {
		e.state.Delete(e.branch, entries, e.key)
		return
	}
	value := append(e.encoded[:0], 0)
	if e.marked {
		value[0] = 1
	}
	value = binary.AppendVarint(binary.AppendVarint(value, e.overflowed), e.negative)
	for i := range e.inline {
		value = e.inline[i].append(value)
	}
	e.encoded = value
	e.state.Put(e.branch, entries, e.key, value)
}
