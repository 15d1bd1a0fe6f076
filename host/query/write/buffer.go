// SPDX-License-Identifier: Apache-2.0

package write

import (
	"bytes"
	"hash/maphash"
	"slices"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

var keySeed = maphash.MakeSeed()

// A layer is a set of changes with distinct keys, in the encoding of the write log. A statement fills
// it, and then it never changes. The zero value is empty.
type layer struct {
	data []byte
	// slots is a hash table with linear probing.
	slots []layerSlot
	count int
}

// layerSlot refers to a change. With its hash, probing and growing need not decode other changes.
type layerSlot struct {
	hash uint32
	// position is an offset in layer.data plus one, or 0 if the slot is free.
	position uint32
}

func hashKey(key []byte) uint32 { return uint32(maphash.Bytes(keySeed, key)) }

func (l *layer) get(key []byte) (writelog.Change, bool) {
	if l.count == 0 {
		return writelog.Change{}, false
	}
	hash, mask := hashKey(key), uint32(len(l.slots)-1)
	for i := hash & mask; l.slots[i].position != 0; i = (i + 1) & mask {
		if l.slots[i].hash != hash {
			continue
		}
		if c, _ := writelog.DecodeChange(l.data[l.slots[i].position-1:]); bytes.Equal(c.Key, key) {
			return c, true
		}
	}
	return writelog.Change{}, false
}

func (l *layer) has(key []byte) bool {
	_, ok := l.get(key)
	return ok
}

// add copies a change whose key the layer does not have.
func (l *layer) add(c writelog.Change) {
	if 4*l.count >= 3*len(l.slots) {
		old := l.slots
		l.slots = make([]layerSlot, max(8, 2*len(old)))
		for _, slot := range old {
			if slot.position != 0 {
				l.place(slot)
			}
		}
	}
	l.place(layerSlot{hashKey(c.Key), uint32(len(l.data)) + 1})
	l.data = c.Append(growBuffer(l.data, len(c.Key)+len(c.Row)))
	l.count++
}

// place stores a slot in the first free one of its probe sequence.
func (l *layer) place(slot layerSlot) {
	mask := uint32(len(l.slots) - 1)
	i := slot.hash & mask
	for l.slots[i].position != 0 {
		i = (i + 1) & mask
	}
	l.slots[i] = slot
}

// growBuffer makes room for n more bytes. It doubles a buffer of moderate size, which append would
// grow by a quarter and so copy four times as much.
func growBuffer(data []byte, n int) []byte {
	const maxStepBytes = 2 << 20
	if cap(data)-len(data) >= n {
		return data
	}
	return slices.Grow(data, max(n, min(len(data), maxStepBytes)))
}

// A buffer has the writes of a transaction to one table. It is immutable, so savepoints and open
// cursors share it without a copy.
type buffer struct {
	table *table
	// truncated is writelog.TableWrites.Truncated.
	truncated epoch.Number
	// layers has the oldest first, and a change hides older ones of its key. Each layer is less than
	// half as large as the one before, which bounds their number and the cost of merging them.
	layers []*layer
}

// get returns the last change of a key.
func (b buffer) get(key []byte) (writelog.Change, bool) {
	for _, l := range slices.Backward(b.layers) {
		if c, ok := l.get(key); ok {
			return c, true
		}
	}
	return writelog.Change{}, false
}

// changes yields the last change of each key, in the order in which those were made.
func (b buffer) changes(yield func(writelog.Change) bool) {
	for i, l := range b.layers {
		newer := buffer{layers: b.layers[i+1:]}
		for _, c := range writelog.Changes(l.data) {
			if _, hidden := newer.get(c.Key); !hidden && !yield(c) {
				return
			}
		}
	}
}

// with returns the buffer with further changes.
func (b buffer) with(l *layer) buffer {
	if l.count == 0 {
		return b
	}
	keep, size := len(b.layers), len(l.data)
	for keep > 0 && 2*size >= len(b.layers[keep-1].data) {
		keep--
		size += len(b.layers[keep].data)
	}
	if keep < len(b.layers) {
		newest := buffer{layers: append(slices.Clip(b.layers[keep:]), l)}
		l = &layer{data: make([]byte, 0, size)}
		for c := range newest.changes {
			l.add(c)
		}
	}
	b.layers = append(b.layers[:keep:keep], l)
	return b
}

// writes returns the buffer as the log takes it.
func (b buffer) writes() writelog.TableWrites {
	w := writelog.TableWrites{Table: b.table.LoggedTable, Name: b.table.name(), Truncated: b.truncated}
	if len(b.layers) == 1 {
		w.Changes = b.layers[0].data
		return w
	}
	for c := range b.changes {
		w.Changes = c.Append(w.Changes)
	}
	return w
}

// convert returns the buffer for a later definition of its table. The added columns are null.
func (b buffer) convert(to *table) (_ buffer, err error) {
	from := b.table
	b.table = to
	if from.Columns == to.Columns {
		return b, nil
	}
	mapping := rowcodec.Mapping{Sources: fieldIndexes(from.fields, to.fieldNames(to.all))}
	for _, f := range from.fields {
		mapping.Columns = append(mapping.Columns, rowcodec.EncodingOf(f.Type.Arrow()))
	}
	converted := new(layer)
	var row []byte
	for c := range b.changes {
		row, err = mapping.Append(row[:0], c.Row)
		if err != nil {
			return b, err
		}
		c.Row = row
		converted.add(c)
	}
	b.layers = []*layer{converted}
	return b, nil
}
