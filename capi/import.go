// SPDX-License-Identifier: Apache-2.0

package main

// #include "rows.h"
import "C"

import (
	"fmt"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/wire"
)

// maxElements bounds offset + length, so that sizes in bytes cannot overflow.
const maxElements = 1 << 40

// importRecord returns a view of the host's struct array, which must not be used after the call
// that passed it. It checks everything needed to read the buffers safely; the client then checks
// nulls and UTF-8. An ArrowArray carries neither types nor buffer sizes, so two types with the same
// number of buffers and children cannot be told apart.
func importRecord(schema *arrow.Schema, rows *C.struct_ArrowArray) (arrow.RecordBatch, error) {
	invalid := func(format string, args ...any) error {
		return newFailure(C.NX_ERR_SCHEMA, fault.BatchInvalid, fmt.Sprintf(format, args...))
	}
	if rows.length < 1 || rows.length > client.MaxBatchRows {
		return nil, invalid("the batch has %d rows; it must have 1 to 65,536", rows.length)
	}
	if problem := checkShape(rows, 1, schema.NumFields(), "a struct array of the ingestor's fields"); problem != "" {
		return nil, invalid("the batch %s", problem)
	}
	from, n := int(rows.offset), int(rows.length)
	if validity := validityOf(rows, n); validity != nil && bitutil.CountSetBits(validity.Bytes(), from, n) != n {
		return nil, invalid("the batch has a null row; only fields can be null")
	}
	columns := make([]arrow.Array, schema.NumFields())
	for i, child := range unsafe.Slice(rows.children, len(columns)) {
		field := schema.Field(i)
		data, problem := importData(field.Type, child, from, from+n)
		if problem != "" {
			return nil, invalid("column %s %s", field.Name, problem)
		}
		columns[i] = array.MakeFromData(array.NewSliceData(data, int64(from), int64(from+n)))
	}
	return array.NewRecordBatch(schema, columns, int64(n)), nil // the buffers have no owner to release
}

// checkShape returns what is wrong with the structure of an array, or "".
func checkShape(a *C.struct_ArrowArray, buffers, children int, want any) (problem string) {
	switch {
	case a == nil:
		return "is missing"
	case a.dictionary != nil:
		return "is dictionary-encoded; send plain values"
	case int64(a.n_buffers) != int64(buffers) || int64(a.n_children) != int64(children):
		return fmt.Sprintf("has %d buffers and %d children, and %v has %d and %d",
			a.n_buffers, a.n_children, want, buffers, children)
	case a.buffers == nil:
		return "has a NULL list of buffers"
	case children > 0 && a.children == nil:
		return "has a NULL list of children"
	case a.length < 0 || a.offset < 0 || a.length > maxElements || a.offset > maxElements-a.length:
		return fmt.Sprintf("has the invalid offset %d or length %d", a.offset, a.length)
	case a.null_count > 0 && *a.buffers == nil:
		return "has nulls but no validity buffer"
	}
	return ""
}

func view(p unsafe.Pointer, size int) *memory.Buffer {
	if p == nil {
		return nil
	}
	return memory.NewBufferBytes(unsafe.Slice((*byte)(p), size))
}

// validityOf returns the validity buffer of the first n elements, or nil if none is null.
func validityOf(a *C.struct_ArrowArray, n int) *memory.Buffer {
	if a.null_count == 0 {
		return nil
	}
	return view(*a.buffers, (int(a.offset)+n+7)/8)
}

// importData returns the first `to` elements of an array. Only those from `from` on are validated,
// and only those may be read.
func importData(t arrow.DataType, a *C.struct_ArrowArray, from, to int) (data arrow.ArrayData, problem string) {
	parts := partsOf(t)
	count := len(t.Layout().Buffers)
	if problem = checkShape(a, count, len(parts), t); problem != "" {
		return nil, problem
	}
	if int(a.length) < to {
		return nil, fmt.Sprintf("has %d values where %d are needed", a.length, to)
	}
	pointers, offset := unsafe.Slice(a.buffers, count), int(a.offset)
	if to == 0 { // an empty array may have NULL buffers
		pointers, offset = []unsafe.Pointer{nil, unsafe.Pointer(&C.rows_nothing), nil}[:count], 0
	}
	if count > 1 && pointers[1] == nil {
		return nil, "has a NULL data or offsets buffer"
	}
	buffers := make([]*memory.Buffer, count)
	first, last := 0, 0 // the range of bytes or list elements
	switch t := t.(type) {
	case *arrow.FixedSizeListType:
		if offset+to > maxElements/int(t.Len()) {
			return nil, fmt.Sprintf("has the invalid offset %d", a.offset)
		}
		first, last = (offset+from)*int(t.Len()), (offset+to)*int(t.Len())
	case *arrow.StructType:
		first, last = offset+from, offset+to
	case arrow.FixedWidthDataType:
		buffers[1] = view(pointers[1], ((offset+to)*t.BitWidth()+7)/8)
	default:
		if to-from > wire.MaxRowsMessage/4 {
			return nil, "has more list elements than fit into 4 MiB"
		}
		buffers[1] = view(pointers[1], 4*(offset+to+1))
		offsets := unsafe.Slice((*int32)(pointers[1]), offset+to+1)[offset+from:]
		for i, at := range offsets {
			if int(at) < last {
				return nil, fmt.Sprintf("has a negative or decreasing offset at index %d", from+i)
			}
			last = int(at)
		}
		if first = int(offsets[0]); parts == nil {
			if buffers[2] = view(pointers[2], last); buffers[2] == nil && last > 0 {
				return nil, "has a NULL data buffer"
			}
		}
	}
	var children []arrow.ArrayData
	for i, part := range parts {
		child, problem := importData(part.Type, unsafe.Slice(a.children, len(parts))[i], first, last)
		if problem != "" {
			return nil, "has a child array that " + problem
		}
		children = append(children, child)
	}
	if t.ID() == arrow.MAP { // Arrow panics unless these are known to have no nulls
		for _, d := range []arrow.ArrayData{children[0], children[0].Children()[0]} {
			if bits := d.Buffers()[0]; bits != nil && bitutil.CountSetBits(bits.Bytes(), d.Offset(), d.Len()) < d.Len() {
				return nil, "has a null entry or key"
			}
			d.(*array.Data).SetNullN(0)
		}
	}
	nulls := 0
	if to > 0 {
		if buffers[0] = validityOf(a, to); buffers[0] != nil {
			nulls = array.UnknownNullCount
		}
	}
	return array.NewData(t, to, buffers, children, nulls, offset), ""
}
