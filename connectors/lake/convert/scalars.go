// SPDX-License-Identifier: Apache-2.0

package convert

import (
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/extensions"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/google/uuid"

	"github.com/nervix-go/nervix/host/kernel/decimal"
)

const outOfRange = "is out of range"

func scalars(from, to arrow.DataType) Func {
	f, t := from.ID(), to.ID()
	isBytes, isDecimal := f == arrow.STRING || f == arrow.BINARY, f == arrow.DECIMAL128 || f == arrow.DECIMAL256
	_, toDecimal := DecimalType(to)
	var convert func(arrow.Array, arrow.DataType, Fail) arrow.Array
	switch {
	case isBytes && (t == arrow.STRING || t == arrow.BINARY):
		convert = texts
	case f == t && (arrow.IsInteger(f) || arrow.IsFloating(f) || f == arrow.BOOL):
		return func(c arrow.Array, _ Fail) arrow.Array { return c }
	case arrow.IsInteger(f) && arrow.IsInteger(t):
		convert = integers
	case (arrow.IsInteger(f) || arrow.IsFloating(f) || isDecimal) && (t == arrow.FLOAT32 || t == arrow.FLOAT64):
		convert = floats
	case tick(from) > 0 && t == arrow.DATE32:
		convert = toDates
	case (f == arrow.STRING || f == arrow.TIME32 || f == arrow.TIME64) && arrow.TypeEqual(to, arrow.FixedWidthTypes.Time64us):
		convert = toTimesOfDay
	case (f == arrow.STRING || arrow.TypeEqual(from, parquetInterval)) && t == arrow.INTERVAL_MONTH_DAY_NANO:
		convert = toIntervals
	case tick(from) > 0 && tick(to) > 0:
		convert = times
	case isDecimal && arrow.IsInteger(t):
		convert = decimalsToIntegers
	case (isDecimal || isUUID(from) || f == arrow.TIME32 || f == arrow.TIME64) && t == arrow.STRING,
		f == arrow.FIXED_SIZE_BINARY && t == arrow.BINARY:
		convert = format
	case (f == arrow.STRING || arrow.IsInteger(f) || arrow.IsFloating(f) || isDecimal) && toDecimal:
		convert = toDecimals
	case f == arrow.STRING && isUUID(to):
		convert = toUUIDs
	default:
		return nil
	}
	return func(c arrow.Array, fail Fail) arrow.Array {
		return convert(c, to, unlessNull(c, fail))
	}
}

// unlessNull returns a Fail that ignores the null rows of c, whose values are undefined.
func unlessNull(c arrow.Array, fail Fail) Fail {
	return func(row int, reason string) {
		if c.IsValid(row) {
			fail(row, reason)
		}
	}
}

func isUUID(t arrow.DataType) bool {
	_, ok := t.(*extensions.UUIDType)
	return ok
}

func retype(c arrow.Array, to arrow.DataType) arrow.Array {
	d := c.Data()
	return array.MakeFromData(array.NewData(to, d.Len(), d.Buffers(), nil, d.NullN(), d.Offset()))
}

func texts(c arrow.Array, to arrow.DataType, fail Fail) arrow.Array {
	if to.ID() == arrow.BINARY {
		return retype(c, to)
	}
	// The values are valid if their concatenation is, and none of them starts inside a character.
	s := retype(c, to).(*array.String)
	if s.Len() == 0 {
		return s
	}
	text, offsets := s.ValueBytes(), s.ValueOffsets()
	valid := utf8.Valid(text)
	for _, offset := range offsets {
		if at := int(offset - offsets[0]); at < len(text) && !utf8.RuneStart(text[at]) {
			valid = false
		}
	}
	for row := 0; !valid && row < s.Len(); row++ {
		if !utf8.ValidString(s.Value(row)) {
			fail(row, "is not valid UTF-8")
		}
	}
	return s
}

type integer interface {
	int8 | int16 | int32 | int64 | uint8 | uint16 | uint32 | uint64
}

type number interface{ integer | float32 | float64 }

// withValues returns a column with the nulls of c and the given values.
func withValues[T number | decimal128.Num](c arrow.Array, to arrow.DataType, values []T) arrow.Array {
	buffers := []*memory.Buffer{validity(c), memory.NewBufferBytes(arrow.GetBytes(values))}
	return array.MakeFromData(array.NewData(to, len(values), buffers, nil, c.NullN(), 0))
}

func cast[From, To number](c arrow.Array) []To {
	out := make([]To, c.Len())
	for i, v := range arrow.GetValues[From](c.Data(), 1) {
		out[i] = To(v)
	}
	return out
}

// widen returns a copy of the values of a numeric column.
func widen[T int64 | float64](c arrow.Array) []T {
	switch c.DataType().ID() {
	case arrow.INT8:
		return cast[int8, T](c)
	case arrow.INT16:
		return cast[int16, T](c)
	case arrow.INT32, arrow.DATE32:
		return cast[int32, T](c)
	case arrow.UINT8:
		return cast[uint8, T](c)
	case arrow.UINT16:
		return cast[uint16, T](c)
	case arrow.UINT32:
		return cast[uint32, T](c)
	case arrow.UINT64:
		return cast[uint64, T](c)
	case arrow.FLOAT32:
		return cast[float32, T](c)
	case arrow.FLOAT64:
		return cast[float64, T](c)
	}
	return cast[int64, T](c)
}

func integers(c arrow.Array, to arrow.DataType, fail Fail) arrow.Array {
	values := widen[int64](c)
	if c.DataType().ID() == arrow.UINT64 {
		for row, v := range values {
			if v < 0 {
				fail(row, outOfRange)
			}
		}
	}
	return fromInt64(c, to, values, fail)
}

func fromInt64(c arrow.Array, to arrow.DataType, values []int64, fail Fail) arrow.Array {
	switch to.ID() {
	case arrow.INT8:
		return withValues(c, to, narrow[int8](values, fail))
	case arrow.INT16:
		return withValues(c, to, narrow[int16](values, fail))
	case arrow.INT32, arrow.DATE32:
		return withValues(c, to, narrow[int32](values, fail))
	case arrow.UINT8:
		return withValues(c, to, narrow[uint8](values, fail))
	case arrow.UINT16:
		return withValues(c, to, narrow[uint16](values, fail))
	case arrow.UINT32:
		return withValues(c, to, narrow[uint32](values, fail))
	case arrow.UINT64:
		return withValues(c, to, narrow[uint64](values, fail))
	}
	return withValues(c, to, values)
}

func narrow[T integer](values []int64, fail Fail) []T {
	out := make([]T, len(values))
	for row, v := range values {
		if out[row] = T(v); int64(out[row]) != v || (out[row] < 0) != (v < 0) {
			fail(row, outOfRange)
		}
	}
	return out
}

// floats rounds to the nearest value.
func floats(c arrow.Array, to arrow.DataType, fail Fail) arrow.Array {
	var values []float64
	if id := c.DataType().ID(); arrow.IsInteger(id) || id == arrow.FLOAT32 || id == arrow.FLOAT64 {
		values = widen[float64](c)
	} else {
		values = make([]float64, c.Len())
		for row := range values {
			values[row] = floatAt(c, row)
		}
	}
	if to.ID() == arrow.FLOAT64 {
		return withValues(c, to, values)
	}
	out := make([]float32, len(values))
	for row, v := range values {
		if out[row] = float32(v); math.IsInf(float64(out[row]), 0) && !math.IsInf(v, 0) {
			fail(row, outOfRange)
		}
	}
	return withValues(c, to, out)
}

func floatAt(c arrow.Array, row int) float64 {
	switch c := c.(type) {
	case *array.Float16:
		return float64(c.Value(row).Float32())
	case *array.Decimal128:
		// One division of two exact operands is correctly rounded.
		v, scale := c.Value(row), int(c.DataType().(arrow.DecimalType).GetScale())
		if n := int64(v.LowBits()); v.HighBits() == n>>63 && -1<<53 < n && n < 1<<53 && 0 <= scale && scale <= 22 {
			return float64(n) / math.Pow10(scale)
		}
	}
	v, _ := strconv.ParseFloat(textAt(c, row), 64)
	return v
}

// tick returns the unit of a timestamp or date, and 0 for other types.
func tick(t arrow.DataType) time.Duration {
	switch t := t.(type) {
	case *arrow.TimestampType:
		return t.Unit.Multiplier()
	case *arrow.Date32Type:
		return 24 * time.Hour
	}
	return 0
}

// times rounds down. Timestamps without a time zone count as UTC.
func times(c arrow.Array, to arrow.DataType, fail Fail) arrow.Array {
	if tick(c.DataType()) == tick(to) {
		return retype(c, to)
	}
	return rescaleTimes(c, to, widen[int64](c), fail)
}

// rescaleTimes is times for different units. It overwrites values, which are those of c.
func rescaleTimes(c arrow.Array, to arrow.DataType, values []int64, fail Fail) arrow.Array {
	have, want := int64(tick(c.DataType())), int64(tick(to))
	if have > want {
		factor := have / want
		low, high := math.MinInt64/factor, math.MaxInt64/factor
		for row, v := range values {
			values[row] = v * factor
			if v < low || v > high {
				fail(row, outsideYears)
			}
		}
	} else {
		factor := want / have
		for row, v := range values {
			values[row] = v / factor
			if v%factor < 0 {
				values[row]--
			}
		}
	}
	return fromInt64(c, to, values, fail)
}

// textAt returns a value as text. Decimals keep all digits of their scale.
func textAt(c arrow.Array, row int) string {
	switch c := c.(type) {
	case *array.Decimal128:
		if _, ok := DecimalType(c.DataType()); ok {
			return string(decimal.AppendRow(nil, c.Data(), row))
		}
		return c.Value(row).ToString(c.DataType().(arrow.DecimalType).GetScale())
	case *array.Decimal256:
		return c.Value(row).ToString(c.DataType().(arrow.DecimalType).GetScale())
	case *array.FixedSizeBinary:
		return string(c.Value(row))
	case *array.Time32:
		return timeText(c, row, int64(c.Value(row)))
	case *array.Time64:
		return timeText(c, row, int64(c.Value(row)))
	}
	return c.ValueStr(row)
}

func format(c arrow.Array, to arrow.DataType, _ Fail) arrow.Array {
	b := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
	for row := range c.Len() {
		if c.IsNull(row) {
			b.AppendNull()
		} else {
			b.AppendString(textAt(c, row))
		}
	}
	return retype(b.NewArray(), to)
}

func decimalsToIntegers(c arrow.Array, to arrow.DataType, fail Fail) arrow.Array {
	values := make([]int64, c.Len())
	for row := range values {
		whole, fraction, _ := strings.Cut(textAt(c, row), ".")
		var err error
		if values[row], err = strconv.ParseInt(whole, 10, 64); err != nil {
			fail(row, outOfRange)
		} else if strings.Trim(fraction, "0") != "" {
			fail(row, "is not a whole number")
		}
	}
	return fromInt64(c, to, values, fail)
}

// toDecimals rounds half away from zero.
func toDecimals(c arrow.Array, to arrow.DataType, fail Fail) arrow.Array {
	t := to.(*arrow.Decimal128Type)
	precision, scale := int(t.Precision), int(t.Scale)
	valueAt := func(row int) (decimal.Value, bool) {
		v, err := decimal.Parse([]byte(textAt(c, row)), precision, scale)
		return v, err == nil
	}
	if from, ok := DecimalType(c.DataType()); ok {
		values := decimal.Values(c.Data())
		if int(from.Scale) == scale && decimal.AllFit(arrow.GetBytes(c.(*array.Decimal128).Values()), precision) {
			return retype(c, to)
		}
		valueAt = func(row int) (decimal.Value, bool) { return values[row].Rescale(int(from.Scale), precision, scale) }
	}
	out, misfit := make([]decimal128.Num, c.Len()), "is not a number that fits "+t.String()
	for row := range out {
		if v, ok := valueAt(row); ok {
			out[row] = decimal128.New(v.Hi, v.Lo)
		} else {
			fail(row, misfit)
		}
	}
	return withValues(c, to, out)
}

func toUUIDs(c arrow.Array, _ arrow.DataType, fail Fail) arrow.Array {
	b := extensions.NewUUIDBuilder(memory.DefaultAllocator)
	for row := range c.Len() {
		if id, err := uuid.Parse(c.ValueStr(row)); err == nil && c.IsValid(row) {
			b.Append(id)
		} else {
			b.AppendNull()
			fail(row, "is not a UUID")
		}
	}
	return b.NewArray()
}
