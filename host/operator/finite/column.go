// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// columnOf returns a column without nulls that shares the memory of values.
func columnOf[T int32 | int64](t arrow.DataType, values []T) arrow.Array {
	buffers := []*memory.Buffer{nil, memory.NewBufferBytes(viewAs[byte](values))}
	return array.MakeFromData(array.NewData(t, len(values), buffers, nil, 0, 0))
}

// bytesOf returns the size of the rows [from, to) of some columns.
func bytesOf(columns []arrow.Array, from, to int) (bytes int64) {
	for _, column := range columns {
		bytes += int64(batch.ValueBytes(column.Data(), from, to))
	}
	return bytes
}

// sliceColumns returns the rows [from, to) of some columns, without copying them.
func sliceColumns(columns []arrow.Array, from, to int) []arrow.Array {
	sliced := make([]arrow.Array, len(columns))
	for i, column := range columns {
		sliced[i] = array.NewSlice(column, int64(from), int64(to))
	}
	return sliced
}

func newDecoder(fields []types.Field) *rowcodec.Decoder {
	columnTypes := make([]arrow.DataType, len(fields))
	for i, field := range fields {
		columnTypes[i] = field.Type.Arrow()
	}
	return rowcodec.NewDecoder(columnTypes)
}

// recordOf returns a record with the given columns, for the functions of package batch.
func recordOf(columns []arrow.Array, rows int) arrow.RecordBatch {
	fields := make([]arrow.Field, len(columns))
	for i, column := range columns {
		fields[i] = arrow.Field{Type: column.DataType(), Nullable: true}
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, int64(rows))
}

// valuesOf returns the values of a column whose type has the size of T, without copying them.
func valuesOf[T any](data arrow.ArrayData) []T {
	if data.Len() == 0 { // it may have no buffers
		return nil
	}
	return viewAs[T](data.Buffers()[1].Bytes())[data.Offset():][:data.Len()]
}

// viewAs returns the memory of a slice as elements of another type. Neither type may have pointers.
func viewAs[To, From any](s []From) []To {
	n := len(s) * sizeOf[From]() / sizeOf[To]()
	return unsafe.Slice((*To)(unsafe.Pointer(unsafe.SliceData(s))), n)
}

func sizeOf[T any]() int {
	var value T
	return int(unsafe.Sizeof(value))
}

// textsOf returns the buffers of a STRING or BYTES column that has rows. Row i is texts[offsets[i]:offsets[i+1]].
func textsOf(data arrow.ArrayData) (offsets []int32, texts []byte) {
	buffers := data.Buffers()
	if buffers[2] != nil {
		texts = buffers[2].Bytes()
	}
	return viewAs[int32](buffers[1].Bytes())[data.Offset():][:data.Len()+1], texts
}
