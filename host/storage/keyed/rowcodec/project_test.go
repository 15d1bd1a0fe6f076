// SPDX-License-Identifier: Apache-2.0

package rowcodec

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestProject(t *testing.T) {
	var fields []arrow.Field
	for i, typ := range []arrow.DataType{
		arrow.BinaryTypes.String, arrow.PrimitiveTypes.Int64, arrow.PrimitiveTypes.Int16, arrow.FixedWidthTypes.Boolean,
		&arrow.Decimal128Type{Precision: 9, Scale: 2}, arrow.ListOf(arrow.BinaryTypes.String),
	} {
		fields = append(fields, arrow.Field{Name: string(rune('a' + i)), Type: typ, Nullable: true})
	}
	schema := arrow.NewSchema(fields, nil)
	record, _, err := array.RecordFromJSON(memory.DefaultAllocator, schema, strings.NewReader(`[
		{"a": "7 bytes", "b": -1, "c": 2, "d": true, "e": "1.25", "f": ["x", null]}, {}, {"a": ""},
		{"a": "`+strings.Repeat("long", 50)+`", "b": 3, "f": []}]`))
	require.NoError(t, err)
	var encoder Encoder
	encoder.Reset(record.Columns())

	for subset := 1; subset < 1<<len(fields); subset++ {
		var selected []int
		for i := range fields {
			if subset>>i&1 != 0 {
				selected = append(selected, i)
			}
		}
		p := NewProjector(schema, selected)

		// A row that is cut short must not borrow the bytes of the next.
		first := encoder.AppendRow(nil, 0)
		for size := 0; size < len(first) && slices.Contains(selected, len(fields)-1); size++ {
			p.Add(first[:size])
			p.Add(first)
			_, err := p.Finish(memory.DefaultAllocator)
			require.Equal(t, errors.Is(err, ErrMalformed), true)
		}

		for row := range int(record.NumRows()) {
			p.Add(encoder.AppendRow(nil, row))
		}
		got, err := p.Finish(memory.DefaultAllocator)
		require.NoError(t, err)
		for i, column := range selected {
			if !array.Equal(got[i], record.Column(column)) {
				t.Errorf("got %v, want %v", got[i], record.Column(column))
			}
		}
	}
}

// Ten columns need a second byte of null flags.
func TestProjectWideRows(t *testing.T) {
	var fields []arrow.Field
	for _, name := range "abcdefghij" {
		fields = append(fields, arrow.Field{Name: string(name), Type: arrow.PrimitiveTypes.Int64, Nullable: true})
	}
	schema := arrow.NewSchema(fields, nil)
	rows := strings.NewReader(`[{"i": 1, "j": 2}, {"a": 3, "b": 4}]`)
	record, _, err := array.RecordFromJSON(memory.DefaultAllocator, schema, rows)
	require.NoError(t, err)
	var encoder Encoder
	encoder.Reset(record.Columns())
	first, second := encoder.AppendRow(nil, 0), encoder.AppendRow(nil, 1)

	p := NewProjector(schema, []int{9})
	p.Add(first)
	p.Add(second)
	got, err := p.Finish(memory.DefaultAllocator)
	require.NoError(t, err)
	require.Equal(t, got[0].String(), "[2 (null)]")

	// No later column can notice that the last integer is cut short.
	p.Add(first[:len(first)-1])
	p.Add(second)
	_, err = p.Finish(memory.DefaultAllocator)
	require.Equal(t, errors.Is(err, ErrMalformed), true)
}
