// SPDX-License-Identifier: Apache-2.0

package bounds

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
)

// Select removes from a list of rows those whose values are not in r, and returns the shortened list.
// It may keep others too, such as all values of a type without keys.
func (r Range) Select(values arrow.Array, rows []uint32) []uint32 {
	rows = dropNulls(values, rows)
	if len(r.Among) > 0 {
		rows = r.Among.selectMembers(values, rows)
	}
	if len(rows) == 0 || r.From == nil && r.To == nil {
		return rows
	}
	data := values.Data()
	switch data.DataType().ID() {
	case arrow.INT8:
		return selectIntegers[int8](r, data, rows)
	case arrow.INT16:
		return selectIntegers[int16](r, data, rows)
	case arrow.INT32, arrow.DATE32:
		return selectIntegers[int32](r, data, rows)
	case arrow.INT64, arrow.TIMESTAMP:
		return selectIntegers[int64](r, data, rows)
	case arrow.FLOAT32:
		return selectFloats[float32](r, data, rows)
	case arrow.FLOAT64:
		return selectFloats[float64](r, data, rows)
	case arrow.DECIMAL128:
		return selectDecimals(r, data, rows)
	case arrow.STRING:
		return selectStrings(r, values.(*array.String), rows)
	}
	return rows
}

func dropNulls(values arrow.Array, rows []uint32) []uint32 {
	if values.NullN() == 0 {
		return rows
	}
	valid, offset, kept := values.NullBitmapBytes(), values.Data().Offset(), 0
	for _, row := range rows {
		rows[kept] = row
		kept += oneIf(bitutil.BitIsSet(valid, offset+int(row)))
	}
	return rows[:kept]
}

// oneIf compiles to an instruction without a branch.
func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}

// wordBounds returns inclusive bounds for the signed integers in r.
func (r Range) wordBounds() (low, high int64) {
	const size = 8 // a longer key is the result of Next
	low, high = math.MinInt64, math.MaxInt64
	if len(r.From) >= size {
		low = r.From.firstWord()
		low += int64(oneIf(len(r.From) > size && low < math.MaxInt64))
	}
	if len(r.To) >= size {
		high = r.To.firstWord()
		high -= int64(oneIf(len(r.To) == size && high > math.MinInt64))
	}
	return low, high
}

// firstWord reverses signedKey.
func (k Key) firstWord() int64 { return int64(binary.BigEndian.Uint64(k) ^ 1<<63) }

type signed interface{ int8 | int16 | int32 | int64 }

func selectIntegers[T signed](r Range, data arrow.ArrayData, rows []uint32) []uint32 {
	low, high := r.wordBounds()
	values, kept := arrow.GetValues[T](data, 1), 0
	for _, row := range rows {
		rows[kept] = row
		kept += oneIf(uint64(int64(values[row])-low) <= uint64(high-low))
	}
	return rows[:kept]
}

func selectFloats[T float32 | float64](r Range, data arrow.ArrayData, rows []uint32) []uint32 {
	low, high := r.wordBounds()
	values, kept := arrow.GetValues[T](data, 1), 0
	for _, row := range rows {
		value := float64(values[row])
		inside := uint64(floatOrdinal(value)-low) <= uint64(high-low)
		if math.IsNaN(value) {
			inside = r.NaN
		}
		rows[kept] = row
		kept += oneIf(inside)
	}
	return rows[:kept]
}

func selectDecimals(r Range, data arrow.ArrayData, rows []uint32) []uint32 {
	values := arrow.GetValues[decimal128.Num](data, 1)
	for _, side := range []struct {
		bound Key
		below uint64 // 1 if the values below the bound are kept
	}{{r.From, 0}, {r.To, 1}} {
		const size = 16
		if len(side.bound) < size {
			continue
		}
		high, low := binary.BigEndian.Uint64(side.bound), binary.BigEndian.Uint64(side.bound[8:])
		next, kept := uint64(oneIf(len(side.bound) > size)), 0
		for _, row := range rows {
			_, borrow := bits.Sub64(values[row].LowBits(), low, next)
			_, borrow = bits.Sub64(uint64(values[row].HighBits())^1<<63, high, borrow)
			rows[kept] = row
			kept += oneIf(borrow == side.below)
		}
		rows = rows[:kept]
	}
	return rows
}

func selectStrings(r Range, values *array.String, rows []uint32) []uint32 {
	from, to := string(r.From[min(1, len(r.From)):]), string(r.To[min(1, len(r.To)):])
	return slices.DeleteFunc(rows, func(row uint32) bool {
		value := values.Value(int(row))
		return value < from || r.To != nil && value >= to
	})
}
