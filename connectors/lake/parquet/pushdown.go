// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"bytes"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/bounds"
)

// skipUnread replaces columns with empty values. A required field is still read if it may have nulls,
// because those reject their rows.
func (r *fileReader) skipUnread(fields []int) {
	for _, i := range fields {
		c, f := &r.columns[i], r.schema.Field(i)
		// Even the empty values of an ARRAY can be large.
		if c.convert == nil || f.Type.ID() == arrow.FIXED_SIZE_LIST || !f.Nullable && r.mayHaveNulls(c) {
			continue
		}
		*c = column{unread: true}
		if !f.Nullable && arrow.IsNested(f.Type.ID()) {
			b := array.NewBuilder(memory.DefaultAllocator, f.Type)
			b.AppendEmptyValues(int(min(r.file.NumRows(), blockRows)))
			c.constant = b.NewArray()
		}
	}
}

func (r *fileReader) mayHaveNulls(c *column) bool {
	if len(c.field.Children) > 0 {
		return true
	}
	for group := range r.file.MetaData().RowGroups {
		if c.field.Field.Nullable && r.statistics(group, c).nulls != 0 {
			return true
		}
	}
	return false
}

// chunkStatistics describes the values of a scalar column in one row group.
type chunkStatistics struct {
	nulls int64 // -1 if unknown
	// least and greatest are bounds in plain encoding, or nil if unknown.
	least, greatest []byte
}

func (r *fileReader) statistics(group int, c *column) chunkStatistics {
	s, footer, leaf := chunkStatistics{nulls: -1}, r.file.MetaData(), c.field.ColIndex
	chunk := footer.RowGroups[group].Columns[leaf].MetaData
	if chunk == nil || chunk.Statistics == nil {
		return s
	}
	if chunk.Statistics.NullCount != nil {
		s.nulls = *chunk.Statistics.NullCount
	}
	// Bounds have a defined meaning only together with the order of their column.
	if leaf < len(footer.ColumnOrders) && footer.ColumnOrders[leaf].IsSetTYPE_ORDER() {
		s.least, s.greatest = chunk.Statistics.MinValue, chunk.Statistics.MaxValue
	}
	return s
}

// mayOverlap reports whether the current row group may have a value in a range.
func (r *fileReader) mayOverlap(wanted bounds.Range) bool {
	c := &r.columns[wanted.Field]
	switch {
	case c.unread:
		return true
	case c.constant != nil:
		key := bounds.KeyOf(c.constant, 0)
		return key == nil && wanted.NaN || key != nil && wanted.Overlaps(key, key)
	case c.convert == nil: // all values are null
		return false
	case len(c.field.Children) > 0:
		return true
	}
	s := r.statistics(r.group, c)
	if s.nulls == r.rows && r.schema.Field(wanted.Field).Nullable {
		return false
	}
	least, greatest := r.boundKey(c, s.least), r.boundKey(c, s.greatest)
	if least == nil || greatest == nil || bytes.Compare(least, greatest) > 0 || wanted.Overlaps(least, greatest) {
		return true
	}
	return wanted.NaN && arrow.IsFloating(c.field.Field.Type.ID()) && r.mayHaveNaN(c)
}

// mayHaveNaN reads one column of the current row group, because statistics leave NaN out.
func (r *fileReader) mayHaveNaN(c *column) bool {
	defer func() { r.content.chunks = nil }()
	if c.prepare(r) != nil || c.openValues(r) != nil {
		return true
	}
	for left := r.rows; left > 0; left -= r.step {
		values, _ := c.read(min(left, r.step)) // reading the row group reports the error
		found := true
		switch values := values.(type) {
		case *array.Float32:
			found = slices.ContainsFunc(values.Values(), func(v float32) bool { return math.IsNaN(float64(v)) })
		case *array.Float64:
			found = slices.ContainsFunc(values.Values(), math.IsNaN)
		}
		if found {
			return true
		}
	}
	return false
}

// boundKey converts a bound of the statistics as it would a value, and returns its key or nil. It accepts
// only types whose conversions keep the order.
func (r *fileReader) boundKey(c *column, plain []byte) bounds.Key {
	t, stored := c.field.Field.Type, r.file.MetaData().Schema.Column(c.field.ColIndex)
	buffers := []*memory.Buffer{nil}
	switch id := t.ID(); {
	case plain == nil:
		return nil
	case id == arrow.STRING || id == arrow.BINARY:
		offsets := arrow.GetBytes([]int32{0, int32(len(plain))})
		buffers = append(buffers, memory.NewBufferBytes(offsets), memory.NewBufferBytes(plain))
	case isNumber(id) && len(plain) == max(t.(arrow.FixedWidthDataType).Bytes(), 4):
		// A narrow integer is the start of its little-endian INT32.
		aligned := arrow.GetBytes(make([]uint64, 1))
		copy(aligned, plain)
		buffers = append(buffers, memory.NewBufferBytes(aligned))
	case id == arrow.DECIMAL128 && c.scalars != nil && len(plain) == storedWidth(stored):
		buffers = decodePlain(plain, 1, stored, t).Data().Buffers()
	default:
		return nil
	}
	valid := true
	converted := c.convert(array.MakeFromData(array.NewData(t, 1, buffers, nil, 0, 0)), func(int, string) { valid = false })
	// Text has another order than the numbers that it spells.
	if !valid || arrow.IsBaseBinary(t.ID()) != arrow.IsBaseBinary(converted.DataType().ID()) {
		return nil
	}
	return bounds.KeyOf(converted, 0)
}

// isNumber reports whether Parquet stores a type as a plain integer or float with the same value.
func isNumber(id arrow.Type) bool {
	return arrow.IsInteger(id) || id == arrow.FLOAT32 || id == arrow.FLOAT64 || id == arrow.TIMESTAMP || id == arrow.DATE32
}
