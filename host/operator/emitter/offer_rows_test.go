// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

func TestScatteredRowsAreOfferedInFewRecords(t *testing.T) {
	schema := arrow.NewSchema([]arrow.Field{{Name: "row", Type: arrow.PrimitiveTypes.Uint32}}, nil)
	b := array.NewRecordBuilder(memory.DefaultAllocator, schema)
	var want, got []uint32
	for row := range uint32(1000) {
		b.Field(0).(*array.Uint32Builder).Append(row)
		if row%3 > 0 {
			want = append(want, row)
		}
	}
	pieces := (&offer{record: b.NewRecordBatch()}).appendRows(nil, want)
	for _, piece := range pieces {
		got = append(got, piece.Column(0).(*array.Uint32).Values()...)
	}
	if len(pieces) > 20 || !slices.Equal(got, want) {
		t.Errorf("%d records have the rows %v", len(pieces), got)
	}
}
