// SPDX-License-Identifier: Apache-2.0

package arrowcodec

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

func FuzzPackedPayload(f *testing.F) {
	schema := arrow.NewSchema([]arrow.Field{
		{Name: "text", Type: arrow.BinaryTypes.String, Nullable: true}, {Name: "unread", Type: arrow.BinaryTypes.String},
	}, nil)
	entries, _, _ := array.FromJSON(memory.DefaultAllocator, arrow.BinaryTypes.String, strings.NewReader(`["a", null]`))
	columns := []Vector{{Values: entries, Indexes: []int32{0, 1, 1, 0, 0, 0, 1, 0, 1}}, {}}
	for _, rows := range [][]uint32{{}, {2, 3}, {0, 1, 2, 3, 4, 5, 6, 8}} {
		payload, err := new(Packer).Append(nil, columns, 9, rows, memory.DefaultAllocator)
		if err != nil {
			f.Fatal(err)
		}
		for i := range payload {
			damaged := slices.Clone(payload)
			damaged[i] += 2
			f.Add(damaged)
			f.Add(payload[:i+1])
		}
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		mem := memory.NewCheckedAllocator(memory.DefaultAllocator)
		defer mem.AssertSize(t, 0)
		payloads := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
		payloads.Append(payload)
		d, err := NewBatchDecoder(schema).Decode(mem, payloads.NewBinaryArray(), nil)
		defer d.Release()
		if err != nil || !slices.IsSorted(d.Indexes) || d.Omitted > 0 && len(slices.Compact(d.Indexes)) != d.Len() {
			t.Fatalf("%+v, %v", d, err)
		}
		for _, column := range d.Columns {
			if column.Len() != d.Len() || !utf8.ValidString(column.String()) {
				t.Fatalf("%d rows have the column %v", d.Len(), column)
			}
		}
	})
}
