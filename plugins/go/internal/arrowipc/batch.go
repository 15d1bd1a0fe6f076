// SPDX-License-Identifier: Apache-2.0

package arrowipc

import "encoding/binary"

// Buffers returns the number of rows of an encapsulated record batch, and the buffers of all its columns
// in order. They alias b.
func Buffers(b []byte) (rows int, buffers [][]byte, err error) {
	m, err := only(b, headerRecordBatch)
	if err != nil {
		return 0, nil, err
	}
	if m.meta.has(m.header, 3) {
		return 0, nil, refused("the record batch is compressed")
	}
	length := m.meta.int64(m.header, 0, 0)
	first, n := m.meta.vector(m.header, 2, 16)
	size := int64(len(m.body))
	// Each row of a sink has an ID, so there are fewer rows than bytes.
	if m.meta.bad || length < 0 || length > size {
		return 0, nil, invalid("the record batch metadata is damaged")
	}
	buffers = make([][]byte, n)
	for i := range buffers {
		offset, bytes := m.meta.i64(first+16*i), m.meta.i64(first+16*i+8)
		if offset < 0 || bytes < 0 || offset > size-bytes {
			return 0, nil, invalid("a buffer is not within the body")
		}
		buffers[i] = m.body[offset:][:bytes:bytes]
	}
	return int(length), buffers, nil
}

// Uint64Column is a column of integers without nulls. Its methods are those of Arrow's array.
type Uint64Column struct{ values []byte }

// NewUint64Column returns a column that aliases a buffer of values.
func NewUint64Column(rows int, values []byte) (*Uint64Column, error) {
	if len(values)/8 < rows {
		return nil, invalid("a column has too few values")
	}
	return &Uint64Column{values[:8*rows]}, nil
}

// Len returns the number of rows.
func (c *Uint64Column) Len() int { return len(c.values) / 8 }

// Value returns the value of a row.
func (c *Uint64Column) Value(row int) uint64 { return binary.LittleEndian.Uint64(c.values[8*row:]) }

// BinaryColumn is a column of byte strings, in which a null is empty. Its methods are those of Arrow's array.
type BinaryColumn struct {
	offsets []int32
	values  []byte
}

// NewBinaryColumn checks and copies a buffer of offsets. The column aliases values.
func NewBinaryColumn(rows int, offsets, values []byte) (*BinaryColumn, error) {
	c := &BinaryColumn{make([]int32, rows+1), values}
	if rows == 0 {
		return c, nil
	}
	if len(offsets)/4 <= rows {
		return nil, invalid("a column has too few offsets")
	}
	previous := int32(0)
	for i := range c.offsets {
		offset := int32(binary.LittleEndian.Uint32(offsets[4*i:]))
		if offset < previous || int(offset) > len(values) {
			return nil, invalid("the offsets of a column decrease, or exceed its values")
		}
		c.offsets[i], previous = offset, offset
	}
	return c, nil
}

// Value returns the value of a row.
func (c *BinaryColumn) Value(row int) []byte { return c.values[c.offsets[row]:c.offsets[row+1]] }

// ValueOffsets returns the start of each value, and the end of the last.
func (c *BinaryColumn) ValueOffsets() []int32 { return c.offsets }

// ValueBytes returns all values, one after another.
func (c *BinaryColumn) ValueBytes() []byte {
	return c.values[c.offsets[0]:c.offsets[len(c.offsets)-1]]
}
