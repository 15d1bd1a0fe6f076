// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"encoding/binary"
	"hash/maphash"
	"math/bits"
	"math/rand/v2"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// A column chunk gets a dictionary only within these limits.
const (
	minRowsPerEntry    = 8
	maxEntries         = 4096
	maxDictionaryBytes = 1 << 20
)

// dictionary is the encoding of a column that has few distinct values.
type dictionary struct {
	entries int
	plain   []byte   // the entries in plain encoding
	indexes []uint16 // of the entry of each value that is not null
}

// build replaces the content of d, and reports whether the column should use it. That excludes columns
// with no values or too many, and types other than integers, timestamps and strings.
func (d *dictionary) build(parts []arrow.Array, rows int) bool {
	d.plain, d.indexes = d.plain[:0], slices.Grow(d.indexes[:0], rows)
	limit := min(rows/minRowsPerEntry, maxEntries)
	switch parts[0].DataType().ID() {
	case arrow.INT8:
		d.entries = indexIntegers[int8, int32](d, parts, limit)
	case arrow.UINT8:
		d.entries = indexIntegers[uint8, int32](d, parts, limit)
	case arrow.INT16:
		d.entries = indexIntegers[int16, int32](d, parts, limit)
	case arrow.UINT16:
		d.entries = indexIntegers[uint16, int32](d, parts, limit)
	case arrow.INT32, arrow.UINT32:
		d.entries = indexIntegers[int32, int32](d, parts, limit)
	case arrow.INT64, arrow.UINT64, arrow.TIMESTAMP:
		d.entries = indexIntegers[int64, int64](d, parts, limit)
	case arrow.STRING, arrow.BINARY:
		d.entries = indexStrings(d, parts, limit)
	default:
		d.entries = 0
	}
	return d.entries > 0
}

// indexIntegers fills d and returns the number of its entries, or 0 if that would exceed limit.
func indexIntegers[T int8 | uint8 | int16 | uint16 | int32 | int64, Physical int32 | int64](
	d *dictionary, parts []arrow.Array, limit int,
) int {
	known, seed := newEntrySet[Physical](limit), rand.Uint64()
	indexes := d.indexes
	for _, part := range parts {
		nulls := nullsOf(part)
		for row, value := range arrow.GetValues[T](part.Data(), 1) {
			if nulls.has(row) {
				continue
			}
			high, low := bits.Mul64(uint64(value)^seed, 0x9e3779b97f4a7c15)
			index := known.index(Physical(value), high^low)
			if index == limit {
				return 0
			}
			indexes = append(indexes, uint16(index))
		}
	}
	d.plain, d.indexes = append(d.plain, arrow.GetBytes(known.entries)...), indexes
	return len(known.entries)
}

// indexStrings is indexIntegers for strings and binary values.
func indexStrings(d *dictionary, parts []arrow.Array, limit int) int {
	known, seed := newEntrySet[string](limit), maphash.MakeSeed()
	indexes := d.indexes
	for _, part := range parts {
		nulls, values := nullsOf(part), array.NewBinaryData(part.Data())
		defer values.Release()
		for row := range values.Len() {
			if nulls.has(row) {
				continue
			}
			value := values.ValueString(row)
			index := known.index(value, maphash.String(seed, value))
			if index == limit {
				return 0
			}
			indexes = append(indexes, uint16(index))
		}
	}
	for _, entry := range known.entries {
		if len(d.plain)+len(entry) > maxDictionaryBytes {
			return 0
		}
		d.plain = binary.LittleEndian.AppendUint32(d.plain, uint32(len(entry)))
		d.plain = append(d.plain, entry...)
	}
	d.indexes = indexes
	return len(known.entries)
}

// entrySet numbers distinct values. It is a hash table with linear probing that never grows, and so is
// cheaper than a map.
type entrySet[T comparable] struct {
	entries []T
	slots   []uint16 // 1 + the index of an entry, or 0; the length is a power of two
}

// newEntrySet returns a set for up to limit+1 entries.
func newEntrySet[T comparable](limit int) *entrySet[T] {
	return &entrySet[T]{slots: make([]uint16, 2<<bits.Len(uint(limit)))}
}

// index returns the index of a value, which it adds if it is new.
func (s *entrySet[T]) index(value T, hash uint64) int {
	for ; ; hash++ {
		slot := &s.slots[hash&uint64(len(s.slots)-1)]
		if *slot == 0 {
			s.entries = append(s.entries, value)
			*slot = uint16(len(s.entries))
		}
		if index := int(*slot) - 1; s.entries[index] == value {
			return index
		}
	}
}
