// SPDX-License-Identifier: Apache-2.0

package main

// #include "rows.h"
import "C"

import (
	"strconv"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/wire"
)

// cAllocator makes the client read rows into C memory. The host keeps pointers to them after a call
// returns, which cgo forbids for Go memory. Allocate returns nil if there is no memory.
type cAllocator struct{}

func (cAllocator) Allocate(size int) []byte {
	p := C.rows_allocate(C.size_t(size))
	if p == nil {
		return nil
	}
	return unsafe.Slice((*byte)(p), size)
}

func (cAllocator) Reallocate(int, []byte) []byte { panic("received rows are never resized") }
func (cAllocator) Free(b []byte)                 { C.rows_free(unsafe.Pointer(unsafe.SliceData(b))) }

// heldRows is the Go half of a bundle. delivery is nil for the rows of a subscription.
type heldRows struct {
	rows     client.Rows
	delivery *client.Delivery
	session  *session
}

var bundles table[heldRows]

// arena hands out the text block of a C object.
type arena struct {
	block []byte
	used  int
}

// newArena creates an object with size bytes of extra room. It returns nil if there is no memory.
func newArena[T any](kind C.uint32_t, size int) (object *T, a arena) {
	p := C.object_new(kind, C.size_t(unsafe.Sizeof(*object)), C.size_t(size))
	if p == nil {
		return nil, a
	}
	return (*T)(p), arena{block: unsafe.Slice((*byte)(unsafe.Pointer((*C.object)(p).texts)), size)}
}

// carve returns n zeroed values. Call it before any text, to keep them aligned. The zeroing matters
// to Go: when a pointer is stored, the write barrier inspects the value that it replaces.
func carve[T any](a *arena, n int) []T {
	var value T
	room := a.block[a.used:][:n*int(unsafe.Sizeof(value))]
	clear(room)
	a.used += len(room)
	return unsafe.Slice((*T)(unsafe.Pointer(&room[0])), n)
}

// putText stores a text with a NUL and returns its offset.
func putText[T string | []byte](a *arena, text T) int {
	at := a.used
	a.used += copy(a.block[at:], text) + 1
	a.block[a.used-1] = 0
	return at
}

func (a *arena) text(text string) *C.char {
	return (*C.char)(unsafe.Pointer(&a.block[putText(a, text)]))
}

// formatOf returns the format string of the Arrow C data interface.
func formatOf(t arrow.DataType) string {
	switch t := t.(type) {
	case *arrow.FixedSizeListType:
		return "+w:" + strconv.Itoa(int(t.Len()))
	case *arrow.Decimal128Type:
		return "d:" + strconv.Itoa(int(t.Precision)) + "," + strconv.Itoa(int(t.Scale))
	case *arrow.TimestampType:
		return "tsn:" + t.TimeZone
	}
	return [...]string{arrow.BOOL: "b", arrow.INT8: "c", arrow.UINT8: "C", arrow.INT16: "s", arrow.UINT16: "S",
		arrow.INT32: "i", arrow.UINT32: "I", arrow.INT64: "l", arrow.UINT64: "L", arrow.FLOAT32: "f", arrow.FLOAT64: "g",
		arrow.STRING: "u", arrow.BINARY: "z", arrow.LIST: "+l", arrow.MAP: "+m", arrow.STRUCT: "+s",
		arrow.DATE32: "tdD", arrow.TIME64: "ttu", arrow.INTERVAL_MONTH_DAY_NANO: "tin"}[t.ID()]
}

// cellTypes has the nx_type of each Arrow type that a stream can have.
var cellTypes = map[arrow.Type]C.nx_type{
	arrow.INT8:                    C.NX_TYPE_INT,
	arrow.INT16:                   C.NX_TYPE_INT,
	arrow.INT32:                   C.NX_TYPE_INT,
	arrow.INT64:                   C.NX_TYPE_INT,
	arrow.UINT8:                   C.NX_TYPE_INT,
	arrow.UINT16:                  C.NX_TYPE_INT,
	arrow.UINT32:                  C.NX_TYPE_INT,
	arrow.UINT64:                  C.NX_TYPE_UINT,
	arrow.FLOAT32:                 C.NX_TYPE_DOUBLE,
	arrow.FLOAT64:                 C.NX_TYPE_DOUBLE,
	arrow.DECIMAL128:              C.NX_TYPE_DECIMAL,
	arrow.BOOL:                    C.NX_TYPE_BOOL,
	arrow.STRING:                  C.NX_TYPE_TEXT,
	arrow.BINARY:                  C.NX_TYPE_BYTES,
	arrow.DATE32:                  C.NX_TYPE_DATE,
	arrow.TIME64:                  C.NX_TYPE_TIME,
	arrow.TIMESTAMP:               C.NX_TYPE_TIMESTAMP,
	arrow.INTERVAL_MONTH_DAY_NANO: C.NX_TYPE_INTERVAL,
	arrow.LIST:                    C.NX_TYPE_LIST,
	arrow.FIXED_SIZE_LIST:         C.NX_TYPE_LIST,
	arrow.STRUCT:                  C.NX_TYPE_STRUCT,
	arrow.MAP:                     C.NX_TYPE_MAP,
}

// describeType sets the members of a field by which C reads and writes its values.
func describeType(f *C.field, t arrow.DataType) {
	f._type = cellTypes[t.ID()]
	switch t := t.(type) {
	case *arrow.FixedSizeListType:
		f.width = C.int32_t(t.Len())
	case *arrow.Decimal128Type:
		f.width, f.precision, f.scale = C.int32_t(t.Bytes()), C.uint8_t(t.Precision), C.uint8_t(t.Scale)
	case arrow.FixedWidthDataType:
		f.width = C.int32_t(t.BitWidth() / 8)
	}
}

// partsOf returns the children of a type.
func partsOf(t arrow.DataType) []arrow.Field {
	if nested, ok := t.(arrow.NestedType); ok {
		return nested.Fields()
	}
	return nil
}

// newLayout lists the fields of a schema breadth first. It returns nil if there is no memory.
func newLayout(schema *arrow.Schema) *C.layout {
	all, size := schema.Fields(), 0
	for i := 0; i < len(all); i++ {
		all = append(all, partsOf(all[i].Type)...)
		size += C.sizeof_field + len(all[i].Name) + len(formatOf(all[i].Type)) + 2
	}
	l, a := newArena[C.layout](C.KIND_LAYOUT, size)
	if l == nil {
		return nil
	}
	fields, child := carve[C.field](&a, len(all)), schema.NumFields()
	for i, f := range all {
		fields[i] = C.field{name: a.text(f.Name), format: a.text(formatOf(f.Type)),
			nullable: C.uint8_t(truth(f.Nullable)), withheld: C.uint8_t(truth(f.Metadata.FindKey(wire.WithheldKey) >= 0))}
		describeType(&fields[i], f.Type)
		if n := len(partsOf(f.Type)); n > 0 {
			fields[i].child = C.int32_t(child)
			fields[i].children = C.int32_t(n)
			child += n
		}
	}
	l.columns, l.count, l.fields = C.int32_t(schema.NumFields()), C.int32_t(len(all)), &fields[0]
	return l
}

// giveBundle describes rows to C without copying their values. It takes over the rows, even on failure.
func giveBundle(t *stream, b client.Bundle, delivery *client.Delivery) (*C.bundle, error) {
	count, size := 0, t.fields*C.sizeof_vector+len(b.Relay)+len(b.Key)+2
	for branch := range b.Branches() {
		count, size = count+1, size+C.sizeof_run+len(branch.Key)+1
	}
	u, a := newArena[C.bundle](C.KIND_BUNDLE, size)
	if u == nil {
		b.Release()
		return nil, errMemory
	}
	vectors, runs := carve[C.vector](&a, t.fields), carve[C.run](&a, count)
	describeBuffers(u, vectors, b.Record)
	u.vectors, u.runs, u.run_count = &vectors[0], &runs[0], C.int64_t(count)
	u.relay, u.lost = a.text(b.Relay), C.int64_t(b.Lost)
	for branch := range b.Branches() {
		runs[0].end = C.uint32_t(branch.To)
		if len(branch.Key) > 0 {
			runs[0].key = C.uint32_t(putText(&a, branch.Key))
		} else if b.Key != "" {
			runs[0].key = C.uint32_t(putText(&a, b.Key))
		}
		runs = runs[1:]
	}
	u.number = bundles.add(heldRows{b.Rows, delivery, t.session})
	return u, nil
}

// describeBuffers fills vectors in the order of newLayout. A record with rows lies in one block of
// cAllocator. The buffers of an empty array may be Go memory, so they are not used.
func describeBuffers(u *C.bundle, vectors []C.vector, record arrow.RecordBatch) {
	var room [16]arrow.ArrayData
	all := room[:0]
	for _, column := range record.Columns() {
		all = append(all, column.Data())
	}
	var low, high uintptr
	for i := 0; i < len(all); i++ {
		data, v := all[i], &vectors[i]
		all = append(all, data.Children()...)
		v.buffers[1], v.buffers[2] = unsafe.Pointer(&C.rows_nothing), unsafe.Pointer(&C.rows_nothing)
		if data.Len() == 0 {
			continue
		}
		v.length, v.offset = C.int64_t(data.Len()), C.int64_t(data.Offset())
		for k, buffer := range data.Buffers() {
			if buffer == nil || buffer.Len() == 0 {
				continue
			}
			v.buffers[k] = unsafe.Pointer(&buffer.Bytes()[0])
			if at := uintptr(v.buffers[k]); u.data == nil || at < low {
				u.data, low = (*C.char)(v.buffers[k]), at
			}
			high = max(high, uintptr(v.buffers[k])+uintptr(buffer.Len()))
		}
	}
	u.data_size = C.size_t(high - low)
}

// giveJSON returns the block described at bundle.json, or nil if there is no memory.
func giveJSON(rows client.Rows) *C.uint64_t {
	count := int(rows.Record.NumRows())
	offsets := make([]uint64, count+1)
	start := 8 * len(offsets)
	text := make([]byte, 0, 64*count)
	for row := range count {
		offsets[row] = uint64(start + len(text))
		text = append(rows.AppendJSON(text, row), 0)
	}
	offsets[count] = uint64(start + len(text))
	block := cAllocator{}.Allocate(start + len(text))
	if block == nil {
		return nil
	}
	copy(block, arrow.Uint64Traits.CastToBytes(offsets))
	copy(block[start:], text)
	return (*C.uint64_t)(unsafe.Pointer(&block[0]))
}
