// SPDX-License-Identifier: Apache-2.0

package arrowcodec

import (
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/batch"
)

// A packed payload has some of up to MaxPackedRows consecutive rows of a file. Unlike an Arrow message, it
// keeps dictionaries and has no bytes for unread columns. Numbers are little-endian.
//
//	1 byte    packedMark
//	2 bytes   the number of rows that the payload covers
//	2 bytes   the number of rows that it has
//	2 each    their indexes among those covered, ascending, unless it has all
//
// If it has any rows, the columns follow. Each begins with a byte for its encoding. Unless it is blank,
// 4 bytes give the length of an Arrow message that has its values or its dictionary as the only column.
// A dictionary is followed by the index of each row's entry.
const (
	packedMark       = '#'
	packedHeaderSize = 5

	// MaxPackedRows is the most rows that a payload can cover.
	MaxPackedRows = 8 * codec.GroupRows
	// MaxUnpackedBytes bounds the text that the dictionaries of a payload expand to.
	MaxUnpackedBytes = 8 << 20
)

// The encodings of a packed column. That of a dictionary is also the size of an index.
const (
	blankColumn = iota
	byteIndexes
	shortIndexes
	plainColumn
)

// A Vector is a column that may have a dictionary. The zero value stands for batch.Blank.
type Vector struct {
	Values arrow.Array
	// Indexes, unless nil, has the index in Values of each row's value.
	Indexes []int32
}

// A Packer writes packed payloads. The zero value is ready for use.
type Packer struct {
	encoder arrowipc.Encoder
	picks   []int32
}

// Append appends the payload with some rows, in ascending order, of columns that have covered rows each.
// alloc provides temporary memory.
func (p *Packer) Append(dst []byte, columns []Vector, covered int, rows []uint32, alloc memory.Allocator) ([]byte, error) {
	dst = append(dst, packedMark)
	dst = binary.LittleEndian.AppendUint16(dst, uint16(covered))
	dst = binary.LittleEndian.AppendUint16(dst, uint16(len(rows)))
	if len(rows) == 0 {
		return dst, nil
	}
	selected := arrow.GetData[int32](arrow.GetBytes(rows))
	if len(rows) < covered {
		dst = appendIndexes(dst, selected, shortIndexes)
	}
	for _, column := range columns {
		if len(rows) < covered {
			column.Indexes = p.pick(column.Indexes, selected)
		}
		var err error
		dst, err = p.appendColumn(dst, column, alloc)
		if err != nil {
			return nil, err
		}
	}
	return dst, nil
}

// pick returns the Vector.Indexes of some rows. The result is valid until the next call.
func (p *Packer) pick(indexes, rows []int32) []int32 {
	if indexes == nil {
		return rows
	}
	p.picks = slices.Grow(p.picks[:0], len(rows))[:len(rows)]
	for i, row := range rows {
		p.picks[i] = indexes[row]
	}
	return p.picks
}

func (p *Packer) appendColumn(dst []byte, column Vector, alloc memory.Allocator) ([]byte, error) {
	// A dictionary is sent with each payload, so it must be much smaller than its rows.
	const minRowsPerEntry = 4
	values, encoding := column.Values, byte(plainColumn)
	switch {
	case values == nil:
		return append(dst, blankColumn), nil
	case column.Indexes == nil:
	case values.Len()*minRowsPerEntry > len(column.Indexes):
		values = batch.TakeColumn(values, column.Indexes, alloc)
		defer values.Release()
	case values.Len() <= 1<<8:
		encoding = byteIndexes
	default:
		encoding = shortIndexes
	}
	schema := arrow.NewSchema([]arrow.Field{{Type: values.DataType(), Nullable: true}}, nil)
	record := array.NewRecordBatch(schema, []arrow.Array{values}, int64(values.Len()))
	defer record.Release()
	parts, size, err := p.encoder.Encode(record)
	dst = binary.LittleEndian.AppendUint32(append(dst, encoding), uint32(size))
	for _, part := range parts {
		dst = append(dst, part...)
	}
	if encoding != plainColumn {
		dst = appendIndexes(dst, column.Indexes, int(encoding))
	}
	return dst, err
}

func appendIndexes(dst []byte, indexes []int32, size int) []byte {
	start := len(dst)
	dst = slices.Grow(dst, size*len(indexes))[:start+size*len(indexes)]
	if size == byteIndexes {
		out := dst[start:][:len(indexes)]
		for i, index := range indexes {
			out[i] = byte(index)
		}
		return dst
	}
	for i, index := range indexes {
		binary.LittleEndian.PutUint16(dst[start+2*i:], uint16(index))
	}
	return dst
}

func isPacked(payload []byte) bool {
	return len(payload) >= packedHeaderSize && payload[0] == packedMark
}

// PackedRows returns the number of rows that a packed payload has, and 0 for any other payload.
func PackedRows(payload []byte) int {
	if !isPacked(payload) {
		return 0
	}
	return int(binary.LittleEndian.Uint16(payload[3:]))
}
