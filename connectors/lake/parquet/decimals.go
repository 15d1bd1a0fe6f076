// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/schema"
)

// newDecimalReader returns a reader for decimals of up to 128 bits, or nil if their length varies.
func newDecimalReader(column *schema.Column) scalarReader {
	switch column.PhysicalType() {
	case parquet.Types.Int32:
		return new(integerDecimalReader[int32])
	case parquet.Types.Int64:
		return new(integerDecimalReader[int64])
	case parquet.Types.FixedLenByteArray:
		if n := column.TypeLength(); n > 0 && n <= arrow.Decimal128SizeBytes {
			return new(binaryDecimalReader)
		}
	}
	return nil
}

// integerDecimalReader reads decimals that are stored as integers.
type integerDecimalReader[T int32 | int64] struct {
	stored numberReader[T]
	values []decimal128.Num
}

func (r *integerDecimalReader[T]) read(chunk file.ColumnChunkReader, t arrow.DataType, n int) (arrow.Array, error) {
	stored, err := r.stored.read(chunk, arrow.GetDataType[T](), n)
	if err != nil {
		return nil, err
	}
	r.values = slices.Grow(r.values[:0], n)[:n]
	widenIntegers(r.values, r.stored.values)
	return newArray(t, n, stored.NullN(), r.stored.bits, arrow.GetBytes(r.values)), nil
}

// binaryDecimalReader reads decimals that are stored as big-endian bytes.
type binaryDecimalReader struct {
	stored [1024]parquet.FixedLenByteArray
	levels [1024]int16
	values []decimal128.Num
	bits   []byte
}

func (r *binaryDecimalReader) read(chunk file.ColumnChunkReader, t arrow.DataType, n int) (arrow.Array, error) {
	values, nulls := slices.Grow(r.values[:0], n), 0
	r.bits = allValid(r.bits, n)
	reader, defined := chunk.(*file.FixedLenByteArrayColumnChunkReader), chunk.Descriptor().MaxDefinitionLevel()
	for len(values) < n {
		clear(r.stored[:]) // some of the library's decoders would write to the pages that these refer to
		rows, present, err := reader.ReadBatchInPage(int64(min(n-len(values), len(r.stored))), r.stored[:], r.levels[:], nil)
		if err != nil || rows == 0 {
			return nil, cmp.Or(err, errTooFewValues)
		}
		nulls += int(rows) - present
		stored := r.stored[:present]
		for _, level := range r.levels[:rows] {
			if level == defined {
				values, stored = append(values, bigEndianDecimal(stored[0])), stored[1:]
			} else {
				bitutil.ClearBit(r.bits, len(values))
				values = append(values, decimal128.Num{})
			}
		}
	}
	r.values = values
	return newArray(t, n, nulls, r.bits, arrow.GetBytes(values)), nil
}

// widenDecimals fills out from aligned values in plain encoding.
func widenDecimals(out []decimal128.Num, plain []byte, column *schema.Column) {
	switch column.PhysicalType() {
	case parquet.Types.Int32:
		widenIntegers(out, arrow.GetData[int32](plain))
	case parquet.Types.Int64:
		widenIntegers(out, arrow.GetData[int64](plain))
	default:
		width := column.TypeLength()
		for i := range out {
			out[i] = bigEndianDecimal(plain[i*width:][:width])
		}
	}
}

func widenIntegers[T int32 | int64](out []decimal128.Num, values []T) {
	for i, v := range values[:len(out)] {
		out[i] = decimal128.New(int64(v)>>63, uint64(v))
	}
}

// bigEndianDecimal converts 1 to 16 bytes in two's complement.
func bigEndianDecimal(b []byte) decimal128.Num {
	n := len(b)
	if n > 8 {
		return decimal128.New(int64(binary.BigEndian.Uint64(b))>>(128-8*n), binary.BigEndian.Uint64(b[n-8:]))
	}
	if cap(b) < 8 {
		b = append(make([]byte, 0, 8), b...)
	}
	v := int64(binary.BigEndian.Uint64(b[:8])) >> (64 - 8*n)
	return decimal128.New(v>>63, uint64(v))
}
