// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"encoding/binary"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
)

// A sortLevel is one criterion of a sort. Exactly one of its functions is set.
type sortLevel struct {
	// loadWords sets the word of each item, so that words sort as the criterion does.
	loadWords func(items []sortItem)
	// newEncoder is for a criterion that does not fit in a word.
	newEncoder func() stateful.OrderEncoder
	// boundary separates rows that first differ at this level.
	boundary Boundary
}

// appendLevels appends the levels that sort by a field: one for its nulls if it has any, and one for its values.
func appendLevels(levels []sortLevel, column arrow.Array, field model.SortField, boundary Boundary) []sortLevel {
	var invert uint64
	if field.Descending {
		invert = math.MaxUint64
	}
	load := wordLoader(column, invert)
	if load == nil {
		newEncoder := func() stateful.OrderEncoder { return stateful.NewOrderEncoder([]model.SortField{field}) }
		return append(levels, sortLevel{newEncoder: newEncoder, boundary: boundary})
	}
	if column.NullN() == 0 {
		return append(levels, sortLevel{loadWords: load, boundary: boundary})
	}
	loadNulls := func(items []sortItem) {
		for i := range items {
			items[i].word = bit(column.IsNull(int(items[i].row)) != field.NullsFirst)
		}
	}
	loadValues := func(items []sortItem) {
		// After the level of nulls, either all items are null or none is. In the first case their words are equal.
		if column.IsValid(int(items[0].row)) {
			load(items)
		}
	}
	levels = append(levels, sortLevel{loadWords: loadNulls, boundary: boundary})
	return append(levels, sortLevel{loadWords: loadValues, boundary: boundary})
}

// wordLoader returns sortLevel.loadWords for values that are not null, or nil if they do not fit in a word. The
// words are combined with invert by exclusive or.
func wordLoader(column arrow.Array, invert uint64) func([]sortItem) {
	switch data := column.Data(); data.DataType().ID() {
	case arrow.BOOL:
		return func(items []sortItem) {
			for i := range items {
				items[i].word = bit(column.(*array.Boolean).Value(int(items[i].row))) ^ invert
			}
		}
	case arrow.INT8:
		return integerLoader(valuesOf[int8](data), invert^signBit)
	case arrow.INT16:
		return integerLoader(valuesOf[int16](data), invert^signBit)
	case arrow.INT32, arrow.DATE32:
		return integerLoader(valuesOf[int32](data), invert^signBit)
	case arrow.INT64, arrow.TIMESTAMP, arrow.TIME64:
		return integerLoader(valuesOf[int64](data), invert^signBit)
	case arrow.UINT8:
		return integerLoader(valuesOf[uint8](data), invert)
	case arrow.UINT16:
		return integerLoader(valuesOf[uint16](data), invert)
	case arrow.UINT32:
		return integerLoader(valuesOf[uint32](data), invert)
	case arrow.UINT64:
		return integerLoader(valuesOf[uint64](data), invert)
	case arrow.FLOAT32:
		return floatLoader(valuesOf[float32](data), invert)
	case arrow.FLOAT64:
		return floatLoader(valuesOf[float64](data), invert)
	}
	return nil
}

const signBit = 1 << 63

func bit(set bool) uint64 {
	if set {
		return 1
	}
	return 0
}

func integerLoader[T arrow.IntType | arrow.UintType](values []T, invert uint64) func([]sortItem) {
	return func(items []sortItem) {
		for i := range items {
			items[i].word = uint64(values[items[i].row]) ^ invert
		}
	}
}

// floatLoader makes both zeros equal, and puts all NaNs last.
func floatLoader[T float32 | float64](values []T, invert uint64) func([]sortItem) {
	return func(items []sortItem) {
		for i := range items {
			v := float64(values[items[i].row])
			word := math.Float64bits(v) | signBit
			if v < 0 {
				word = ^word
			} else if math.IsNaN(v) {
				word = math.MaxUint64
			}
			items[i].word = word ^ invert
		}
	}
}

// encodedKeys has the keys of some items at a level with an encoder. No key is a prefix of another.
type encodedKeys struct {
	encoder stateful.OrderEncoder
	// Key i is bytes[ends[i]:ends[i+1]].
	bytes []byte
	ends  []int
}

// encode replaces the keys with those of items, and sets sortItem.key.
func (k *encodedKeys) encode(items []sortItem) {
	k.bytes, k.ends = k.bytes[:0], resized(k.ends, len(items)+1)
	k.ends[0] = 0
	for i := range items {
		k.bytes = k.encoder.Append(k.bytes, int(items[i].row))
		k.ends[i+1] = len(k.bytes)
		items[i].key = int32(i)
	}
}

func (k *encodedKeys) of(item sortItem) []byte { return k.bytes[k.ends[item.key]:k.ends[item.key+1]] }

// loadWords sets the words of items whose keys agree before offset. A word starts at the first byte in which
// any keys differ, and is padded with zeros. It returns the offset after the words.
func (k *encodedKeys) loadWords(items []sortItem, offset int) int {
	shared := k.of(items[0])[offset:]
	for i := 1; i < len(items) && len(shared) > 0; i++ {
		key := k.of(items[i])[offset:]
		n := 0
		for n < len(shared) && key[n] == shared[n] {
			n++
		}
		shared = shared[:n]
	}
	offset += len(shared)
	for i := range items {
		var word [8]byte
		copy(word[:], k.of(items[i])[offset:])
		items[i].word = binary.BigEndian.Uint64(word[:])
	}
	return offset + 8
}
