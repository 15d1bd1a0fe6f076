// SPDX-License-Identifier: Apache-2.0

package convert

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

const outsideYears = "is outside the years 1677 to 2262"

// Rules say which columns hold times although their type does not show it.
type Rules struct {
	// Int96 means that binary values of 12 bytes are Parquet's INT96 timestamps.
	Int96 bool
	// Epoch, if not 0, is the unit of integers that count from 1970.
	Epoch time.Duration
	// DropMembers allows a struct to lose the members that the result does not have.
	DropMembers bool
	// Overwrite allows a conversion to modify its input, which saves a copy of timestamps.
	Overwrite bool
}

// Name is like the function Name, for a column with these rules.
func (r Rules) Name(t arrow.DataType) string {
	if r.Int96 && t.ID() == arrow.FIXED_SIZE_BINARY {
		return "DATETIME"
	}
	return Name(t)
}

// scalars returns the conversion between two types that are not lists, or nil.
func (r Rules) scalars(from, to arrow.DataType) Func {
	fixed, isFixed := from.(*arrow.FixedSizeBinaryType)
	int96 := r.Int96 && isFixed && fixed.ByteWidth == 12
	switch {
	case int96 && to.ID() == arrow.TIMESTAMP:
		return func(c arrow.Array, fail Fail) arrow.Array { return fromInt96(c.(*array.FixedSizeBinary), to, fail) }
	case int96 && to.ID() == arrow.DATE32:
		return chain(r.scalars(from, arrow.FixedWidthTypes.Timestamp_ns), arrow.FixedWidthTypes.Timestamp_ns, to)
	case int96:
		return nil
	case r.Overwrite && from.ID() == arrow.TIMESTAMP && to.ID() == arrow.TIMESTAMP && tick(from) != tick(to):
		return func(c arrow.Array, fail Fail) arrow.Array {
			return rescaleTimes(c, to, arrow.GetValues[int64](c.Data(), 1), unlessNull(c, fail))
		}
	case r.Epoch != 0 && arrow.IsInteger(from.ID()) && to.ID() == arrow.TIMESTAMP:
		return chain(scalars(from, arrow.PrimitiveTypes.Int64), r.timestamps(), to)
	case r.Epoch != 0 && from.ID() == arrow.TIMESTAMP && to.ID() == arrow.INT64:
		rescale := scalars(from, r.timestamps())
		return func(c arrow.Array, fail Fail) arrow.Array { return retype(rescale(c, fail), to) }
	}
	return scalars(from, to)
}

// chain reads the result of first as values of the type via, and converts those.
func chain(first Func, via, to arrow.DataType) Func {
	second := scalars(via, to)
	return func(c arrow.Array, fail Fail) arrow.Array { return second(retype(first(c, fail), via), fail) }
}

func (r Rules) timestamps() *arrow.TimestampType {
	unit := arrow.Second
	for unit < arrow.Nanosecond && unit.Multiplier() > r.Epoch {
		unit++
	}
	return &arrow.TimestampType{Unit: unit, TimeZone: "UTC"}
}

// Stored returns the Parquet type of a DATETIME in the unit Epoch. Parquet has no timestamps in seconds.
func (r Rules) Stored() arrow.DataType {
	if r.Epoch == time.Second {
		return arrow.PrimitiveTypes.Int64
	}
	return r.timestamps()
}

// fromInt96 converts the nanoseconds of a day, followed by its Julian day number, to Unix nanoseconds.
func fromInt96(c *array.FixedSizeBinary, to arrow.DataType, fail Fail) arrow.Array {
	const julian1970, daySeconds = 2440588, 86400
	earliest, latest := time.Unix(0, math.MinInt64), time.Unix(0, math.MaxInt64)
	values := make([]int64, c.Len())
	for row := range values {
		if c.IsNull(row) {
			continue
		}
		v := c.Value(row)
		days := int64(int32(binary.LittleEndian.Uint32(v[8:]))) - julian1970
		t := time.Unix(days*daySeconds, int64(binary.LittleEndian.Uint64(v)))
		if t.Before(earliest) || t.After(latest) {
			fail(row, outsideYears)
		}
		values[row] = t.UnixNano()
	}
	return withValues(c, to, values)
}
