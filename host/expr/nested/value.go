// SPDX-License-Identifier: Apache-2.0

// Package nested implements SQL's functions on lists, structs, maps and JSON text.
//
// A function computes one row at a time. It reads each argument as a Value, which points into an
// Arrow column, and appends its result to a Builder, so one implementation serves all element types.
// Package expr handles constants, selections and failed rows.
package nested

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// A Column is a view of Arrow data, which it borrows. It is not safe for concurrent use.
type Column struct {
	typ  types.Type
	data arrow.ArrayData
	// offset is the position of row 0 in the buffers, and width the size of a fixed-width value.
	offset, width int
	// valid is nil if there are no nulls.
	valid   []byte
	values  []byte
	offsets []int32
	// children are the members of a struct, or the one column with the elements of a list or map.
	children []*Column
	// keys is created by the first call of appendKey.
	keys *rowcodec.Encoder
}

// View returns a view of data, which has the type t.
func View(data arrow.ArrayData, t types.Type) *Column {
	buffer := func(i int) []byte {
		if buffers := data.Buffers(); i < len(buffers) && buffers[i] != nil && buffers[i].Len() > 0 {
			return buffers[i].Bytes()
		}
		return nil
	}
	c := &Column{typ: t, data: data, offset: data.Offset(), width: t.FixedBytes(), values: buffer(1)}
	if data.NullN() != 0 {
		c.valid = buffer(0)
	}
	if hasOffsets(t.Scalar) {
		c.offsets = arrow.GetData[int32](buffer(1))
		c.values = buffer(2)
	}
	for i, child := range childTypes(t) {
		c.children = append(c.children, View(data.Children()[i], child))
	}
	return c
}

func hasOffsets(s types.Scalar) bool {
	return s == types.String || s == types.Bytes || s == types.Vec || s == types.List || s == types.Map
}

func childTypes(t types.Type) (children []types.Type) {
	switch {
	case t.Scalar == types.Map:
		return []types.Type{t.Entry()}
	case t.IsList():
		return []types.Type{t.Item()}
	}
	for _, member := range t.Members {
		children = append(children, member.Type)
	}
	return children
}

// At returns the value in a row.
func (c *Column) At(row int) Value {
	if c.valid != nil && !bitutil.BitIsSet(c.valid, c.offset+row) {
		return Value{}
	}
	return Value{c, row}
}

// A Value is a row of a Column. The zero value is null, and also reads as a list without elements.
// A map reads as a list of structs, each with a key and a value.
type Value struct {
	column *Column
	row    int
}

// IsNull reports whether v is null.
func (v Value) IsNull() bool { return v.column == nil }

// span returns the positions of the elements of a list, or of the bytes of a string.
func (v Value) span() (from, to int) {
	c := v.column
	if c == nil {
		return 0, 0
	}
	i := c.offset + v.row
	if c.typ.Scalar == types.Array {
		return i * int(c.typ.Dims[0]), (i + 1) * int(c.typ.Dims[0])
	}
	return int(c.offsets[i]), int(c.offsets[i+1])
}

// Len returns the number of elements.
func (v Value) Len() int {
	from, to := v.span()
	return to - from
}

// At returns an element, counting from 0. It is null if there is none.
func (v Value) At(i int) Value {
	from, to := v.span()
	if i < 0 || i >= to-from {
		return Value{}
	}
	return v.column.children[0].At(from + i)
}

// elements iterates over the indexes and elements of a list.
func (v Value) elements(yield func(int, Value) bool) {
	from, to := v.span()
	for i := from; i < to; i++ {
		if !yield(i-from, v.column.children[0].At(i)) {
			return
		}
	}
}

// member returns a member of a struct. It is null if v is.
func (v Value) member(i int) Value {
	if v.IsNull() {
		return v
	}
	return v.column.children[i].At(v.column.offset + v.row)
}

// bytes returns the content of a string, or the memory of a fixed-width value.
func (v Value) bytes() []byte {
	c := v.column
	if c.offsets == nil {
		return c.values[(c.offset+v.row)*c.width:][:c.width]
	}
	from, to := v.span()
	return c.values[from:to]
}

// int returns the value of an I64.
func (v Value) int() int { return int(arrow.GetData[int64](v.bytes())[0]) }

// IsTrue reports whether a BOOL is neither false nor null.
func (v Value) IsTrue() bool {
	return !v.IsNull() && bitutil.BitIsSet(v.column.values, v.column.offset+v.row)
}

// Size returns the bytes that a copy of v takes, or 0 for null.
func (v Value) Size() int {
	if v.IsNull() {
		return 0
	}
	return batch.ValueBytes(v.column.data, v.row, v.row+1)
}

// appendKey appends the key by which operators group and sort v. It appends nothing for null.
func (v Value) appendKey(dst []byte) []byte {
	c := v.column
	if c == nil {
		return dst
	}
	if c.keys == nil {
		c.keys = &rowcodec.Encoder{}
		c.keys.Reset([]arrow.Array{borrow(c.data)})
	}
	return c.keys.AppendKey(dst, v.row)
}

// borrow returns an array that shares the memory of data without retaining it, and so needs no release.
// It has its own header, because counting nulls writes to that while others may read the same batch.
func borrow(data arrow.ArrayData) arrow.Array { return array.MakeFromData(borrowData(data)) }

func borrowData(data arrow.ArrayData) arrow.ArrayData {
	buffers := make([]*memory.Buffer, len(data.Buffers()))
	for i, buffer := range data.Buffers() {
		if buffer != nil {
			buffers[i] = memory.NewBufferBytes(buffer.Bytes())
		}
	}
	var children []arrow.ArrayData
	for _, child := range data.Children() {
		children = append(children, borrowData(child))
	}
	return array.NewData(data.DataType(), data.Len(), buffers, children, data.NullN(), data.Offset())
}
