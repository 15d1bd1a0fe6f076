// SPDX-License-Identifier: Apache-2.0

// Package convert changes the types of Arrow columns between those of NSPL, Parquet and Iceberg.
// Unlike a cast, it reports each value that does not fit, so that only its row fails.
//
// Results are garbage collected and may share memory with their input.
package convert

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
)

// Fail receives a row whose value cannot be converted. The reason is a predicate, such as "is null",
// and does not quote the value. A row may be reported more than once.
type Fail func(row int, reason string)

// Func converts a column. The values of failed rows are undefined.
type Func func(column arrow.Array, fail Fail) arrow.Array

// To returns the conversion of a type to that of a field, or nil if there is none.
func To(from arrow.DataType, to arrow.Field) Func { return Rules{}.To(from, to) }

// To is like the function To, for a column with these rules.
func (r Rules) To(from arrow.DataType, to arrow.Field) Func {
	values := r.between(from, to.Type)
	if values == nil || to.Nullable {
		return values
	}
	return func(column arrow.Array, fail Fail) arrow.Array {
		if column.NullN() > 0 {
			for row := range column.Len() {
				if column.DataType().ID() == arrow.NULL || column.IsNull(row) {
					fail(row, "is null, but a value is required")
				}
			}
		}
		return values(column, fail)
	}
}

// Borrow returns a view of a column that holds no reference to it, and is valid only as long as the
// column is. Conversions never release their input, so they would keep its memory from being reused.
func Borrow(column arrow.Array) arrow.Array { return array.MakeFromData(borrow(column.Data())) }

func borrow(d arrow.ArrayData) arrow.ArrayData {
	buffers, children := make([]*memory.Buffer, len(d.Buffers())), make([]arrow.ArrayData, len(d.Children()))
	for i, b := range d.Buffers() {
		if b != nil {
			buffers[i] = memory.NewBufferBytes(b.Bytes())
		}
	}
	for i, child := range d.Children() {
		children[i] = borrow(child)
	}
	return array.NewData(d.DataType(), d.Len(), buffers, children, d.NullN(), d.Offset())
}

// Nulls returns a column of n nulls.
func Nulls(t arrow.DataType, n int) arrow.Array {
	b := array.NewBuilder(memory.DefaultAllocator, t)
	b.AppendNulls(n)
	return b.NewArray()
}

func (r Rules) between(from, to arrow.DataType) Func {
	fromList, isList := from.(arrow.ListLikeType)
	switch ext, isExtension := from.(arrow.ExtensionType); {
	case from.ID() == arrow.NULL:
		return func(c arrow.Array, _ Fail) arrow.Array { return Nulls(to, c.Len()) }
	case from.ID() == arrow.STRUCT && to.ID() == arrow.STRUCT:
		return r.structs(from.(*arrow.StructType), to.(*arrow.StructType))
	case from.ID() == arrow.MAP && to.ID() == arrow.MAP:
		return r.lists(fromList, to.(arrow.ListLikeType))
	case isList && from.ID() != arrow.MAP && (to.ID() == arrow.LIST || to.ID() == arrow.FIXED_SIZE_LIST):
		return r.lists(fromList, to.(arrow.ListLikeType))
	case isExtension && !isUUID(from):
		if f := r.between(ext.StorageType(), to); f != nil {
			return func(c arrow.Array, fail Fail) arrow.Array { return f(c.(array.ExtensionArray).Storage(), fail) }
		}
		return nil
	}
	if arrow.IsNested(from.ID()) || arrow.IsNested(to.ID()) {
		return nil
	}
	return r.scalars(from, to)
}

func (r Rules) lists(from, to arrow.ListLikeType) Func {
	convertItems := r.To(from.Elem(), to.ElemField())
	if convertItems == nil {
		return nil
	}
	return func(column arrow.Array, fail Fail) arrow.Array {
		list, n := column.(array.ListLike), column.Len()
		if n == 0 {
			return Nulls(to, 0)
		}
		first, _ := list.ValueOffsets(0)
		offsets := make([]int32, n+1)
		for row := range n {
			_, end := list.ValueOffsets(row)
			offsets[row+1] = int32(end - first)
		}
		items := array.NewSlice(list.ListValues(), first, first+int64(offsets[n]))
		if to.ID() != arrow.FIXED_SIZE_LIST && column.NullN() > 0 {
			items = emptyNulls(column, items, offsets)
		}
		items = convertItems(items, func(item int, reason string) {
			if next, _ := slices.BinarySearch(offsets, int32(item+1)); column.IsValid(next - 1) {
				fail(next-1, "has an element that "+reason)
			}
		})
		buffers := []*memory.Buffer{validity(column)}
		if fixed, ok := to.(*arrow.FixedSizeListType); ok {
			items = fixLengths(column, items, offsets, fixed.Len(), fail)
		} else {
			buffers = append(buffers, memory.NewBufferBytes(arrow.GetBytes(offsets)))
		}
		return array.MakeFromData(array.NewData(to, n, buffers, []arrow.ArrayData{items.Data()}, column.NullN(), 0))
	}
}

// emptyNulls removes the items of null lists, which the Parquet writer rejects, and updates offsets.
func emptyNulls(column, items arrow.Array, offsets []int32) arrow.Array {
	var picks []int32
	for row, item := 0, int32(0); row < column.Len(); row++ {
		for ; item < offsets[row+1]; item++ {
			if column.IsValid(row) {
				picks = append(picks, item)
			}
		}
		offsets[row+1] = int32(len(picks))
	}
	switch len(picks) {
	case items.Len():
		return items
	case 0:
		return array.NewSlice(items, 0, 0)
	}
	return batch.TakeColumn(items, picks, memory.DefaultAllocator)
}

// fixLengths returns size items for every row of a list column, as a fixed-size list needs them even
// for its null and failed rows.
func fixLengths(column, items arrow.Array, offsets []int32, size int32, fail Fail) arrow.Array {
	regular := true
	for row := range column.Len() {
		if offsets[row+1]-offsets[row] != size {
			if regular = false; column.IsValid(row) {
				fail(row, "is a list of another length than the ARRAY")
			}
		}
	}
	if regular {
		return items
	}
	picks := make([]int32, column.Len()*int(size))
	if items.Len() == 0 {
		return Nulls(items.DataType(), len(picks))
	}
	for row := range int32(column.Len()) {
		if offsets[row+1]-offsets[row] == size {
			for i := range size {
				picks[row*size+i] = offsets[row] + i
			}
		}
	}
	return batch.TakeColumn(items, picks, memory.DefaultAllocator)
}

// validity returns the null bitmap of a column, starting at bit 0, or nil if it has no nulls.
func validity(column arrow.Array) *memory.Buffer {
	if column.NullN() == 0 {
		return nil
	}
	bits := make([]byte, bitutil.BytesForBits(int64(column.Len())))
	bitutil.CopyBitmap(column.NullBitmapBytes(), column.Data().Offset(), column.Len(), bits, 0)
	return memory.NewBufferBytes(bits)
}
