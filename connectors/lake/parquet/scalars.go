// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/schema"
)

// scalarReader reads a column that is not in a list. Unlike the library's Arrow reader, it reuses its
// buffers and makes no call per value.
type scalarReader interface {
	// read returns the next n values of a chunk. They are valid until the next call.
	read(chunk file.ColumnChunkReader, t arrow.DataType, n int) (arrow.Array, error)
}

// maxExpandedBytes bounds the text of one column of a block.
const maxExpandedBytes = math.MaxInt32 / 2

var errTooFewValues = errors.New("it has too few values")

// newScalarReader returns a reader for a column of a type, or nil if there is none.
func newScalarReader(t arrow.DataType, column *schema.Column) scalarReader {
	physical := column.PhysicalType()
	if t.ID() == arrow.DECIMAL128 {
		return newDecimalReader(column)
	}
	if t.ID() == arrow.STRING || t.ID() == arrow.BINARY {
		return new(stringReader)
	}
	if !isPlainNumber(t, physical) {
		return nil
	}
	switch physical {
	case parquet.Types.Int32:
		return new(numberReader[int32])
	case parquet.Types.Int64:
		return new(numberReader[int64])
	case parquet.Types.Float:
		return new(numberReader[float32])
	case parquet.Types.Double:
		return new(numberReader[float64])
	}
	return nil
}

// isPlainNumber reports whether the values of an Arrow type are the plain encoding of a physical type.
func isPlainNumber(t arrow.DataType, physical parquet.Type) bool {
	return isNumber(t.ID()) && t.(arrow.FixedWidthDataType).Bytes() == physical.ByteSize()
}

// newArray returns an array that refers to the given buffers, of which the first is its validity bitmap.
func newArray(t arrow.DataType, length, nulls int, contents ...[]byte) arrow.Array {
	buffers := make([]*memory.Buffer, len(contents))
	for i, content := range contents {
		buffers[i] = memory.NewBufferBytes(content)
	}
	return array.MakeFromData(array.NewData(t, length, buffers, nil, nulls, 0))
}

// allValid returns a bitmap with n set bits, in the memory of bits if it fits.
func allValid(bits []byte, n int) []byte {
	bits = append(bits[:0], make([]byte, bitutil.BytesForBits(int64(n)))...)
	bitutil.SetBitsTo(bits, 0, int64(n), true)
	return bits
}

type numberReader[T int32 | int64 | float32 | float64] struct {
	values []T
	levels []int16
	bits   []byte
}

type numberChunk[T any] interface {
	ReadBatch(n int64, values []T, definitions, repetitions []int16) (rows int64, present int, err error)
}

func (r *numberReader[T]) read(chunk file.ColumnChunkReader, t arrow.DataType, n int) (arrow.Array, error) {
	r.values = slices.Grow(r.values[:0], n)[:n]
	r.levels = slices.Grow(r.levels[:0], n)[:n]
	r.bits = allValid(r.bits, n)
	rows, present, err := chunk.(numberChunk[T]).ReadBatch(int64(n), r.values, r.levels, nil)
	if err != nil || rows != int64(n) {
		return nil, cmp.Or(err, chunk.Err(), errTooFewValues)
	}
	// The values are dense. They move to their rows from the back, until no null precedes them.
	nulls, defined := n-present, chunk.Descriptor().MaxDefinitionLevel()
	for row := n - 1; row >= present; row-- {
		if r.levels[row] == defined {
			present--
			r.values[row] = r.values[present]
		} else {
			r.values[row] = 0
			bitutil.ClearBit(r.bits, row)
		}
	}
	return newArray(t, n, nulls, r.bits, arrow.GetBytes(r.values)), nil
}

type stringReader struct {
	values     [1024]parquet.ByteArray
	levels     [1024]int16
	offsets    []int32
	text, bits []byte
}

func (r *stringReader) read(chunk file.ColumnChunkReader, t arrow.DataType, n int) (arrow.Array, error) {
	offsets, text, nulls := append(slices.Grow(r.offsets[:0], n+1), 0), r.text[:0], 0
	r.bits = allValid(r.bits, n)
	strings, defined := chunk.(*file.ByteArrayColumnChunkReader), chunk.Descriptor().MaxDefinitionLevel()
	for len(offsets) <= n {
		wanted := int64(min(n+1-len(offsets), len(r.values)))
		rows, present, err := strings.ReadBatchInPage(wanted, r.values[:], r.levels[:], nil)
		if err != nil || rows == 0 {
			return nil, cmp.Or(err, errTooFewValues)
		}
		size := len(text)
		for _, value := range r.values[:present] {
			size += len(value)
		}
		if size > maxExpandedBytes {
			return nil, errors.New("consecutive values exceed 1 GiB")
		}
		first := len(offsets)
		offsets = offsets[:first+int(rows)]
		text = appendValues(slices.Grow(text, size-len(text)), offsets[first:], r.values[:present])
		// The ends are dense. They move to their rows from the back, until no null precedes them.
		nulls += int(rows) - present
		for row := int(rows) - 1; row >= present; row-- {
			offsets[first+row] = offsets[first+present-1]
			if r.levels[row] == defined {
				present--
			} else {
				bitutil.ClearBit(r.bits, first+row-1)
			}
		}
	}
	r.offsets, r.text = offsets, text
	return newArray(t, n, nulls, r.bits, arrow.GetBytes(offsets), text), nil
}

// appendValues appends values to text, which must have the capacity, and stores where each one ends.
func appendValues(text []byte, ends []int32, values []parquet.ByteArray) []byte {
	at := len(text)
	text = text[:cap(text)]
	for i, value := range values {
		// Two overlapping words cover a short value, and cost less than a call of copy.
		if n := len(value); 8 <= n && n <= 16 {
			to := text[at : at+n]
			*(*[8]byte)(to) = [8]byte(value)
			*(*[8]byte)(to[n-8:]) = [8]byte(value[n-8:])
		} else {
			copy(text[at:], value)
		}
		at += len(value)
		ends[i] = int32(at)
	}
	return text[:at]
}
