// SPDX-License-Identifier: Apache-2.0

package resulttable

import (
	"bytes"
	"cmp"
	"encoding/binary"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/keyedtable"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// The tables. Integers are varints, and bytes are preceded by their length.
const (
	// entries has, by key: flags:u8 versions overflowed negative candidate*, where versions belongs to a
	// versioned.History and a candidate is weight sent order:bytes row:bytes. In a Distinct table, the value
	// may be empty or end after versions. It then stands for the row that the key encodes, which has been
	// sent unless the key is queued.
	entries keyed.Table = iota
	// overflow has the candidates that do not fit in their entry, by key and order. None of them is sent.
	overflow
	// backfills has the progress of each of model.ResultTable.Backfills in a branch; see machine.backfill.
	backfills
	// differences has, by key, what the sinks have from an earlier generation minus what this one has sent:
	// candidate*. Their order is empty or one of the marks in differences.go.
	differences
	// exports has the progress of the scans of a branch for the next generation; see exporter.
	exports
)

// flagMarked is the only bit of an entry's flags that does not belong to its history.
const flagMarked = 1

// maxInline is the number of unsent candidates in an entry. There are more only if rows conflict or are
// reordered, so an update usually costs one lookup.
const maxInline = 3

// candidate is one of the rows that have a key.
type candidate struct {
	weight int64
	// sent is the number of its copies that the view's readers have. It is at most 1 except in a multiset.
	sent int64
	// order is the sort key of the fields outside the key, and identifies the candidate. It is empty for a
	// row that had been retracted when a pass sent it.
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
	keyRows  *rowcodec.KeyDecoder
	multiset bool

	state  keyed.State
	branch keyed.Branch
	key    []byte

	// marked means that the key has changed without epochs, and waits for EmitChange.
	marked bool
	// implied means that the only candidate is not stored, because the key encodes it.
	implied bool
	history versioned.History
	inline  []candidate
	// overflowed counts the candidates in the table overflow, and negative those of all with a negative weight.
	overflowed, negative int64
	// err is set for good if a stored value is malformed.
	err error

	// arena holds the bytes of the candidates.
	arena, subkey, encoded []byte
}

func newEntry(plan *model.ResultTable) entry {
	if !plan.Distinct {
		return entry{multiset: plan.Multiset}
	}
	return entry{keyRows: rowcodec.NewKeyDecoder(plan.Rows.Values.Arrow())}
}

// NewEntryDecoder returns a decoder for the entries of any result table.
func NewEntryDecoder(plan *model.ResultTable) versioned.EntryDecoder {
	if plan.Changes != nil {
		return keyedtable.NewEntryDecoder(plan)
	}
	e := newEntry(plan)
	return func(state keyed.State, b keyed.Branch, key, value []byte) (versioned.Version, *versioned.History, error) {
		e.err = nil
		e.decode(state, b, key, value)
		current := e.current()
		e.state = nil // the decoder may outlive it
		return current, &e.history, e.err
	}
}

// load reads the entry of a key, which is empty if there is none. key must stay valid until store.
func (e *entry) load(state keyed.State, b keyed.Branch, key []byte) (exists bool) {
	value, exists := state.Get(b, entries, key)
	if exists {
		e.decode(state, b, key, value)
	} else {
		e.reset(state, b, key)
	}
	return exists
}

// reset makes e the empty entry of a key.
func (e *entry) reset(state keyed.State, b keyed.Branch, key []byte) {
	e.state, e.branch, e.key = state, b, key
	e.marked, e.implied = false, false
	e.overflowed, e.negative = 0, 0
	e.inline, e.arena = e.inline[:0], e.arena[:0]
	e.history.Reset()
}

// decode makes e a copy of a stored entry.
func (e *entry) decode(state keyed.State, b keyed.Branch, key, value []byte) {
	e.reset(state, b, key)
	var flags byte
	if len(value) > 0 {
		flags, value = value[0], value[1:]
	}
	e.marked = flags&flagMarked != 0
	versions, rest, err := versioned.CutVersions(flags, e.keep(value))
	if err != nil {
		e.err = err
		return
	}

	e.implied = len(rest) == 0 && e.keyRows != nil
	if e.implied {
		from := len(e.arena)
		e.arena, err = e.keyRows.AppendRow(e.arena, key)
		e.inline = append(e.inline, candidate{weight: 1, sent: 1, row: e.arena[min(from, len(e.arena)):]})
	} else {
		e.overflowed = e.cutInt(&rest)
		e.negative = e.cutInt(&rest)
		for len(rest) > 0 && e.err == nil {
			e.inline = append(e.inline, e.cutCandidate(&rest))
		}
	}
	if flags > flagMarked || err != nil {
		e.err = cmp.Or(e.err, err, e.history.Decode(flags, versions, e.sharedRow(), e.sharedRow()))
	}
	if e.implied && e.history.Queued() {
		e.inline[0].sent = 0
	}
}

// sharedRow returns the row that a version most likely equals. The oldest candidate is usually the one sent.
func (e *entry) sharedRow() []byte {
	if len(e.inline) == 0 {
		return nil
	}
	return e.inline[0].row
}

// current returns what the key holds. While a retraction waits for its insertion, that is what was last sent.
func (e *entry) current() versioned.Version {
	if e.negative > 0 {
		return e.sent()
	}
	c := e.greatest()
	if !e.multiset {
		c.weight = min(c.weight, 1)
	}
	return versioned.Version{Row: c.row, Copies: c.weight}
}

// at returns what the key held in a pinned epoch, or in versioned.Current.
func (e *entry) at(n epoch.Number) versioned.Version {
	if v, ok := e.history.At(n); ok {
		return v
	}
	return e.current()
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

// replaceRow stores a row that compares as equal to that of c, as 1 month and 30 days do. c is invalid afterwards.
func (e *entry) replaceRow(c *candidate, row []byte) {
	sent := e.sent()
	c.row = e.keep(row)
	// This may append the sent row with an empty order. If c has that order too, find still returns c.
	e.setSent(sent)
}

// greatest returns the greatest candidate that is present, or zero.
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
		if c := e.cutCandidate(&value); c.weight > 0 {
			last = c
		}
		return last.weight == 0
	})
	return last
}

// sent returns what the emitters have.
func (e *entry) sent() versioned.Version {
	for i := range e.inline {
		if c := &e.inline[i]; c.sent > 0 {
			return versioned.Version{Row: c.row, Copies: c.sent}
		}
	}
	return versioned.Version{}
}

// setSent records what the emitters have. v must stay valid until store.
func (e *entry) setSent(v versioned.Version) {
	missing := v.Copies > 0
	for i := range e.inline {
		c := &e.inline[i]
		c.sent = 0
		if missing && (e.multiset || bytes.Equal(c.row, v.Row)) {
			c.sent, missing = v.Copies, false
		}
	}
	if missing {
		e.inline = append(e.inline, candidate{sent: v.Copies, row: v.Row})
	}
}

// store writes the entry back, or deletes it if nothing is left.
func (e *entry) store(s *versioned.Step) {
	s.BeforeWrite(e.branch, e.key)
	defer s.AfterWrite(e.branch, e.key)
	if e.compact() {
		e.state.Put(e.branch, entries, e.key, e.encode())
	} else {
		e.state.Delete(e.branch, entries, e.key)
	}
}

// compact drops the candidates that are neither present nor sent, and moves those beyond maxInline to the table
// overflow. It reports whether the entry is still needed.
func (e *entry) compact() (needed bool) {
	kept, unsent := 0, 0
	for i := range e.inline {
		switch c := &e.inline[i]; {
		case c.sent > 0:
		case c.weight == 0:
			continue
		case unsent < maxInline:
			unsent++
		default:
			e.encoded = c.append(e.encoded[:0])
			e.state.Put(e.branch, overflow, e.overflowKey(c.order), e.encoded)
			e.overflowed++
			continue
		}
		if kept < i {
			e.inline[kept] = e.inline[i]
		}
		kept++
	}
	e.inline = e.inline[:kept]
	return kept > 0 || e.overflowed > 0 || e.marked || e.history.Needed()
}

// encode returns the stored form, which is valid until the next call.
func (e *entry) encode() []byte {
	flags := e.history.Flags()
	if e.marked {
		flags |= flagMarked
	}
	if e.implied && flags == 0 {
		return nil
	}
	value := e.history.Append(append(e.encoded[:0], flags), e.sharedRow(), e.sharedRow())
	if !e.implied {
		value = binary.AppendVarint(binary.AppendVarint(value, e.overflowed), e.negative)
		for i := range e.inline {
			value = e.inline[i].append(value)
		}
	}
	e.encoded = value
	return value
}

// releaseScratch drops the buffers that a large row has grown. The entry must be loaded again before its next use.
func (e *entry) releaseScratch() {
	released := keyed.ReleaseScratch(&e.arena, &e.subkey, &e.encoded)
	e.history.ReleaseScratch(released)
	if released {
		e.key, e.inline = nil, nil
	}
}
