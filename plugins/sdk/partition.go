// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Partitioned reports whether the emitter has PARTITION BY, so that the sink must divide its payloads
// with [Payloads.ByPartition].
func (r SinkRequest) Partitioned() bool { return r.ValueIndex(descriptor.PartitionColumn) >= 0 }

// ByPartition yields the payloads of each partition, in the order of their first ones. The directory
// is a relative path such as "day=1/city=Oslo", and is safe to append to the sink's own. The payloads
// are copies that stay valid after Publish. The sink's request must be Partitioned.
func (p Payloads) ByPartition() iter.Seq2[string, Payloads] {
	return func(yield func(directory string, part Payloads) bool) {
		column := int(p.batch.NumCols()) - 1 // the last of the VALUES, which only headers follow
		if p.headers != nil {
			column--
		}
		directories := p.batch.Column(column).(*array.String)
		var order []string
		rows := map[string][]int{}
		for row := range p.Len() {
			directory := directories.Value(row)
			if rows[directory] == nil {
				order = append(order, directory)
			}
			rows[directory] = append(rows[directory], row)
		}
		for _, directory := range order {
			columns := make([]arrow.Array, p.batch.NumCols())
			for c := range columns {
				columns[c] = take(p.batch.Column(c), rows[directory])
			}
			record := array.NewRecordBatch(p.batch.Schema(), columns, int64(len(rows[directory])))
			if !yield(columns[column].(*array.String).Value(0), Payloads{columnsOf(record), p.end}) {
				return
			}
		}
	}
}

// take copies some rows of a column into memory that needs no release.
func take(column arrow.Array, rows []int) arrow.Array {
	b := array.NewBuilder(memory.DefaultAllocator, column.DataType())
	b.Reserve(len(rows))
	if texts, ok := column.(array.BinaryLike); ok {
		size := 0
		for _, row := range rows {
			size += texts.ValueLen(row)
		}
		b.(interface{ ReserveData(int) }).ReserveData(size)
	}
	for _, row := range rows {
		appendValue(b, column, row)
	}
	return b.NewArray()
}

func appendValue(to array.Builder, from arrow.Array, row int) {
	if from.IsNull(row) {
		to.AppendNull()
		return
	}
	switch from := from.(type) {
	case *array.Uint64:
		to.(*array.Uint64Builder).Append(from.Value(row))
	case *array.Int64:
		to.(*array.Int64Builder).Append(from.Value(row))
	case *array.Float32:
		to.(*array.Float32Builder).Append(from.Value(row))
	case *array.Float64:
		to.(*array.Float64Builder).Append(from.Value(row))
	case *array.Decimal128:
		to.(*array.Decimal128Builder).Append(from.Value(row))
	case *array.Timestamp:
		to.(*array.TimestampBuilder).Append(from.Value(row))
	case *array.Binary:
		to.(*array.BinaryBuilder).Append(from.Value(row))
	case *array.String:
		to.(*array.StringBuilder).Append(from.Value(row))
	case *array.Struct:
		members := to.(*array.StructBuilder)
		members.Append(true)
		for i := range from.NumField() {
			appendValue(members.FieldBuilder(i), from.Field(i), row)
		}
	case array.ListLike:
		list := to.(array.ListLikeBuilder)
		list.Append(true)
		start, end := from.ValueOffsets(row)
		for i := start; i < end; i++ {
			appendValue(list.ValueBuilder(), from.ListValues(), int(i))
		}
	default: // the text of a bool or a small integer is exact
		_ = to.AppendValueFromString(from.ValueStr(row))
	}
}
