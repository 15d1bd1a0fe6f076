// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// An entry stands for the rows with one key. Its value in the Store is
//
//	weight:varint position:uvarint primarySize:uvarint payload
//
// See Input for the last two.
type entry struct {
	key []byte
	// weight is negative after an early retraction. Such an entry counts as absent.
	weight int64
	// position is that of the row that created the entry.
	position    uint64
	primarySize int
	payload     []byte
}

// value returns the stored arguments without their null bitmap. It is empty for a null.
func (e *entry) value() []byte { return e.payload[min(1, len(e.payload)):] }

// copies returns how often the aggregate sees an entry of some weight.
func (a *Aggregate) copies(weight int64) int64 {
	if a.Distinct {
		weight = min(weight, 1)
	}
	return max(weight, 0)
}

// positionSize returns the number of bytes by which the key of an entry extends that of its item.
func (a *Aggregate) positionSize() int {
	if a.positioned {
		return 8
	}
	return 0
}

func (acc *Accumulator) readEntry(key, value []byte) (e entry, ok bool) {
	r := reader{rest: value, failed: len(key) < acc.aggregate.positionSize()}
	e = entry{key: key, weight: r.varint(), position: r.uvarint()}
	ok = acc.readPayload(&r, &e)
	return e, ok
}

// readPayload reads the end of an item or entry, and reports whether the whole is valid.
func (acc *Accumulator) readPayload(r *reader, e *entry) bool {
	a := acc.aggregate
	primarySize := r.uvarint()
	e.primarySize = int(primarySize)
	e.payload = r.rest
	skipsNulls := len(a.required) == len(a.Args)
	if r.failed || primarySize > uint64(len(e.key)) || skipsNulls && len(e.value()) < a.payloadSize {
		acc.malformed = true
	}
	return !acc.malformed
}

// insert adds the weight of an item to its entry.
func (acc *Accumulator) insert(e entry) {
	a := acc.aggregate
	if a.positioned {
		position := e.position
		if a.reversed {
			position = ^position
		}
		acc.key = binary.BigEndian.AppendUint64(append(acc.key[:0], e.key...), position)
		e.key = acc.key
	}
	if a.Grows() {
		acc.addWeight(e)
		return
	}

	// No row is ever removed, so a value beyond the limit can never become part of the result.
	if a.Bounded() && acc.count > 0 && len(acc.own.blocks) > 0 {
		if best := &acc.own.blocks[0][0]; acc.precedes(e, best) {
			best.key = append(best.key[:0], e.key...)
			best.value = e.appendValue(best.value[:0])
		}
		return
	}
	acc.addWeight(e)
	for acc.count > a.limit && !acc.malformed {
		var last entry
		acc.scan(nil, true, func(e entry) bool {
			last = entry{key: slices.Clone(e.key), weight: -min(e.weight, acc.count-a.limit)}
			return false
		})
		if last.weight == 0 {
			acc.malformed = true
			return
		}
		acc.addWeight(last)
	}
}

func (e *entry) appendValue(dst []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendVarint(dst, e.weight), e.position)
	return append(binary.AppendUvarint(dst, uint64(e.primarySize)), e.payload...)
}

// addWeight changes, creates or deletes the entry with the key of change. It keeps the count, the totals and
// the cursors in step with the entries.
func (acc *Accumulator) addWeight(change entry) {
	a := acc.aggregate
	e := change
	e.weight = 0
	if stored, found := acc.store.Get(change.key); found {
		var ok bool
		e, ok = acc.readEntry(change.key, stored)
		repeated := a.Distinct && !a.mode.removes() && change.weight > 0
		if !ok || repeated {
			return
		}
	}
	added := a.copies(e.weight+change.weight) - a.copies(e.weight)
	if acc.Leaders != nil {
		acc.noteChange(e.key[:e.primarySize], added)
	}
	if added != 0 {
		acc.addToTotals(e.value(), added)
	}
	for i := range acc.cursors {
		if bytes.Compare(e.key, acc.cursors[i].key) < 0 {
			acc.cursors[i].below += added
		}
	}

	e.weight += change.weight
	if e.weight == 0 {
		acc.store.Delete(e.key)
		return
	}
	acc.value = e.appendValue(acc.value[:0])
	acc.store.Put(e.key, acc.value)
}

// scan is Store.Scan for the entries that are present. Their weight is their number of copies.
func (acc *Accumulator) scan(bound []byte, descending bool, yield func(entry) bool) {
	acc.store.Scan(bound, descending, func(key, value []byte) bool {
		e, ok := acc.readEntry(key, value)
		e.weight = acc.aggregate.copies(e.weight)
		return ok && (e.weight == 0 || yield(e))
	})
}

// entries yields the entries that are present, in order. Each is valid until the next.
func (acc *Accumulator) entries(yield func(entry) bool) { acc.scan(nil, false, yield) }

// A cursor is a place among the entries whose rank is known. The zero value is the start.
type cursor struct {
	// below counts the copies of the entries before key, which need not have an entry itself.
	below int64
	key   []byte
}

// appendRanked appends the value of a rank, counted from 0, and leaves the cursor there. It visits only the
// entries in between, of which there is at most about one for each row that has changed since the last call.
func (acc *Accumulator) appendRanked(dst []byte, c *cursor, rank int64) []byte {
	found := false
	descending := rank < c.below
	acc.key = append(acc.key[:0], c.key...)
	acc.scan(acc.key, descending, func(e entry) bool {
		if descending {
			c.below -= e.weight
		}
		found = c.below <= rank && rank < c.below+e.weight
		if found {
			c.key = append(c.key[:0], e.key...)
			dst = append(dst, e.value()...)
		} else if !descending {
			c.below += e.weight
		}
		return !found
	})
	if !found {
		acc.malformed = true
		return append(dst, make([]byte, acc.aggregate.payloadSize)...)
	}
	return dst
}
