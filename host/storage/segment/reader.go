// SPDX-License-Identifier: Apache-2.0

package segment

import (
	"bytes"
	"slices"
)

// Reader reads stacks. Between calls it caches the last blocks of each segment, but does not use
// their files. The zero value is ready to use. It is neither reentrant nor safe for concurrent use.
type Reader struct {
	cursors []cursor // one for each layer
	// order has the indexes of the cursors that have a record, sorted by precedes.
	order []int
	end   []byte // scratch
}

// bind points the cursors at the layers of a stack.
func (r *Reader) bind(stack Stack) {
	if len(r.cursors) != len(stack) {
		r.cursors = make([]cursor, len(stack))
	}
	for i, layer := range stack {
		c := &r.cursors[i]
		if c.Segment != layer.Segment {
			*c = cursor{}
		}
		c.Layer = layer
	}
}

// Get returns the value of a key, which is valid until the next call.
func (r *Reader) Get(stack Stack, key []byte) (value []byte, found bool, _ error) {
	r.bind(stack)
	r.end = append(append(r.end[:0], key...), 0)
	for i, layer := range slices.Backward(stack) {
		if f := layer.filter.Load(); f != nil && !f.MayContain(key) {
			continue
		}
		c := &r.cursors[i]
		if c.seek(key, r.end, false) {
			value, deleted := c.value()
			if deleted {
				break
			}
			return value, true, nil
		}
		if c.err != nil {
			return nil, false, c.err
		}
	}
	return nil, false, nil
}

// Scan calls yield for the entries with from <= key < to until it returns false. A nil to is open.
// The slices are valid during the call.
func (r *Reader) Scan(stack Stack, from, to []byte, descending bool, yield func(key, value []byte) bool) error {
	return r.merge(stack, from, to, descending, func(key, value []byte, deleted bool) bool {
		return deleted || yield(key, value)
	})
}

// merge is like Scan, but also yields the keys whose newest record is a deletion.
func (r *Reader) merge(stack Stack, from, to []byte, descending bool, yield func(_, _ []byte, deleted bool) bool) error {
	r.bind(stack)
	r.order = r.order[:0]
	for i := range r.cursors {
		if c := &r.cursors[i]; c.seek(from, to, descending) {
			r.order = slices.Insert(r.order, 0, i)
			r.reorder(0)
		} else if c.err != nil {
			return c.err
		}
	}
	for len(r.order) > 0 {
		c := &r.cursors[r.order[0]]
		value, deleted := c.value()
		if !yield(c.key, value, deleted) {
			break
		}
		// Older records of the key are skipped first, because advancing c invalidates its key.
		for len(r.order) > 1 {
			if older := &r.cursors[r.order[1]]; older.prefix != c.prefix || !bytes.Equal(older.key, c.key) {
				break
			}
			if err := r.advance(1); err != nil {
				return err
			}
		}
		if err := r.advance(0); err != nil {
			return err
		}
	}
	return nil
}

// advance moves the cursor at a position of r.order to its next record.
func (r *Reader) advance(position int) error {
	c := &r.cursors[r.order[position]]
	if c.next() {
		r.reorder(position)
	} else {
		r.order = slices.Delete(r.order, position, position+1)
	}
	return c.err
}

// reorder moves the cursor at a position of r.order behind those that precede it.
func (r *Reader) reorder(position int) {
	order, moved := r.order, r.order[position]
	for ; position+1 < len(order) && r.precedes(order[position+1], moved); position++ {
		order[position] = order[position+1]
	}
	order[position] = moved
}

// precedes orders two cursors by key in the direction of the scan, and then from new to old.
func (r *Reader) precedes(i, j int) bool {
	a, b := &r.cursors[i], &r.cursors[j]
	if a.prefix != b.prefix {
		return (a.prefix < b.prefix) == (a.step > 0)
	}
	order := bytes.Compare(a.key, b.key) * a.step
	return order < 0 || order == 0 && i > j
}
