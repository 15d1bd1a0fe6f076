// SPDX-License-Identifier: Apache-2.0

package nested

import (
	"encoding/binary"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// A Builder collects the values of a column. A nested value is built by appending its parts to the
// children, and then calling End.
//
// Unlike Arrow's builders, it charges a meter before it grows, and can drop an incomplete value.
// It holds only garbage-collected memory, so the meter may panic at any time.
type Builder struct {
	typ    types.Type
	width  int
	length int
	// The buffers have Arrow's layout.
	valid, values, offsets []byte
	children               []*Builder
	account                *account
}

// An account is shared by a Builder and its descendants.
type account struct {
	row *builtin.Row
	// written counts all bytes that were appended.
	written int
}

// NewBuilder returns an empty builder that reports its memory and work to the meter of row.
func NewBuilder(t types.Type, row *builtin.Row) *Builder { return newBuilder(t, &account{row: row}) }

func newBuilder(t types.Type, a *account) *Builder {
	b := &Builder{typ: t, width: t.FixedBytes(), account: a}
	if hasOffsets(t.Scalar) {
		b.offsets = make([]byte, 4)
	}
	for _, child := range childTypes(t) {
		b.children = append(b.children, newBuilder(child, a))
	}
	return b
}

// Len returns the number of complete values.
func (b *Builder) Len() int { return b.length }

// Written returns the number of bytes appended so far, including those that Truncate has dropped.
func (b *Builder) Written() int { return b.account.written }

// Elements returns the builder of the elements of a list, or of the entries of a map.
func (b *Builder) Elements() *Builder { return b.children[0] }

// extend adds n bytes of unspecified content to a buffer, and returns them.
func (b *Builder) extend(buffer *[]byte, n int) []byte {
	old := *buffer
	if n > cap(old)-len(old) {
		size := max(len(old)+n, 2*cap(old), 64)
		b.account.row.Meter.Charge(size - cap(old))
		old = append(make([]byte, 0, size), old...)
	}
	b.account.written += n
	b.account.row.Spend(n)
	*buffer = old[:len(old)+n]
	return (*buffer)[len(old):]
}

func (b *Builder) appendBit(bitmap *[]byte, bit bool) {
	if b.length%8 == 0 {
		b.extend(bitmap, 1)[0] = 0
	}
	bitutil.SetBitTo(*bitmap, b.length, bit)
}

// End completes a value whose parts have been appended.
func (b *Builder) End() { b.end(true) }

func (b *Builder) end(valid bool) {
	b.appendBit(&b.valid, valid)
	b.length++
	if b.offsets == nil {
		return
	}
	end := len(b.values)
	if b.children != nil {
		end = b.Elements().length
	}
	binary.NativeEndian.PutUint32(b.extend(&b.offsets, 4), uint32(end))
}

// AppendNull appends a null.
func (b *Builder) AppendNull() { b.appendZero(false) }

func (b *Builder) appendZero(valid bool) {
	switch {
	case b.offsets != nil:
	case b.typ.Scalar == types.Bool:
		b.appendBit(&b.values, false)
	case b.typ.Scalar == types.Array:
		for range b.typ.Dims[0] {
			b.Elements().appendZero(true) // the elements of an ARRAY are never null
		}
	case b.typ.Scalar == types.Struct:
		for _, member := range b.children {
			member.AppendNull()
		}
	default:
		clear(b.extend(&b.values, b.width))
	}
	b.end(valid)
}

// Append copies a value of the builder's type.
func (b *Builder) Append(v Value) {
	switch {
	case v.IsNull():
		b.AppendNull()
	case b.typ.Scalar == types.Bool:
		b.appendBool(v.IsTrue())
	case b.children == nil:
		b.appendBytes(v.bytes())
	case b.typ.Scalar == types.Struct:
		for i, member := range b.children {
			member.Append(v.member(i))
		}
		b.End()
	default:
		b.appendElements(v)
		b.End()
	}
}

// appendElements adds the elements of a list to the incomplete list.
func (b *Builder) appendElements(list Value) {
	for _, element := range list.elements {
		b.Elements().Append(element)
	}
}

// AppendInt appends an I64.
func (b *Builder) AppendInt(n int) {
	binary.NativeEndian.PutUint64(b.extend(&b.values, 8), uint64(n))
	b.End()
}

func (b *Builder) appendBool(value bool) {
	b.appendBit(&b.values, value)
	b.End()
}

// appendBytes appends a string, or the memory of a fixed-width value.
func (b *Builder) appendBytes(value []byte) {
	copy(b.extend(&b.values, len(value)), value)
	b.End()
}

// Truncate keeps the first n values, and drops the parts of an incomplete one.
func (b *Builder) Truncate(n int) {
	b.length = n
	b.valid = b.valid[:(n+7)/8]
	// end is the length of the children or, if there are none, of the values in bytes.
	end := n
	switch {
	case b.offsets != nil:
		b.offsets = b.offsets[:4*(n+1)]
		end = int(binary.NativeEndian.Uint32(b.offsets[4*n:]))
	case b.typ.Scalar == types.Array:
		end = n * int(b.typ.Dims[0])
	case b.typ.Scalar == types.Bool:
		end = (n + 7) / 8
	case b.children == nil:
		end = n * b.width
	}
	if b.children == nil {
		b.values = b.values[:end]
	}
	for _, child := range b.children {
		child.Truncate(end)
	}
}

// Size returns the bytes that Finish allocates.
func (b *Builder) Size() int {
	size := len(b.valid) + len(b.values) + len(b.offsets)
	for _, child := range b.children {
		size += child.Size()
	}
	return size
}

// Finish moves the values to an array, which the caller releases. It does not charge the meter.
func (b *Builder) Finish(alloc memory.Allocator) arrow.Array {
	data := b.data(b.typ.Arrow(), alloc)
	defer data.Release()
	b.Truncate(0)
	return array.MakeFromData(data)
}

func (b *Builder) data(t arrow.DataType, alloc memory.Allocator) arrow.ArrayData {
	clone := func(content []byte) *memory.Buffer {
		buffer := memory.NewResizableBuffer(alloc)
		buffer.Resize(len(content))
		copy(buffer.Bytes(), content)
		return buffer
	}
	buffers := make([]*memory.Buffer, 1, 3)
	nulls := b.length - bitutil.CountSetBits(b.valid, 0, b.length)
	if nulls > 0 {
		buffers[0] = clone(b.valid)
	}
	if b.offsets != nil {
		buffers = append(buffers, clone(b.offsets))
	}
	var children []arrow.ArrayData
	if parent, ok := t.(arrow.NestedType); ok {
		for i, field := range parent.Fields() {
			children = append(children, b.children[i].data(field.Type, alloc))
			defer children[i].Release()
		}
	} else {
		buffers = append(buffers, clone(b.values))
	}
	defer memory.ReleaseBuffers(buffers)
	return array.NewData(t, b.length, buffers, children, nulls, 0)
}
