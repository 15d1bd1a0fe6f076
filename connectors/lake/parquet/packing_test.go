// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"bytes"
	"io"
	"maps"
	"slices"
	"strconv"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/arrowcodec"
	"github.com/nervix-go/nervix/host/kernel/bounds"
)

// packingRows spans two blocks of one row group, and a second group.
const packingRows, packingGroup = 12_000, 11_000

// writeColumn returns a file with one column. Its values repeat, except in the second block.
func writeColumn(t testing.TB, typ arrow.DataType, options ...parquet.WriterProperty) (memoryStore, arrow.RecordBatch) {
	schema := arrow.NewSchema([]arrow.Field{{Name: "v", Type: typ, Nullable: true}}, nil)
	b := array.NewRecordBuilder(memory.DefaultAllocator, schema)
	for row := range packingRows {
		text := strconv.Itoa(row*7%300 - 150)
		switch {
		case row > 5000 && row%11 == 0:
			text = array.NullValueStr
		case row > 9000 && row < packingGroup:
			text = strconv.Itoa(row)
		case row/100%9 == 0:
			text = "5"
		}
		if err := b.Field(0).AppendValueFromString(text); err != nil {
			t.Fatal(err)
		}
	}
	record := b.NewRecordBatch()
	var file bytes.Buffer
	properties := parquet.NewWriterProperties(append(options, parquet.WithDataPageSize(700), parquet.WithBatchSize(333))...)
	table := array.NewTableFromRecords(schema, []arrow.RecordBatch{record})
	if err := pqarrow.WriteTable(table, &file, packingGroup, properties, pqarrow.DefaultWriterProps()); err != nil {
		t.Fatal(err)
	}
	return memoryStore{data: file.Bytes()}, record
}

// A deliveredRow is the value of a row and its origin, as the host derives them.
type deliveredRow struct {
	value           string
	sequence, index int
}

// deliver returns the valid rows that a file yields, by their numbers.
func deliver(t testing.TB, m memoryStore, layout arrowcodec.Layout) (rows map[int]deliveredRow, _ error) {
	c, err := newCutter(t.Context(), m, &partition{object{size: int64(len(m.data))}, 1}, layout, limitsOf(1<<20, 1<<25))
	rows, decoder := map[int]deliveredRow{}, arrowcodec.NewBatchDecoder(layout.Schema)
	for next := int64(0); err == nil && next <= packingRows; {
		var pieces []piece
		pieces, err = c.cut(next, false)
		for _, p := range pieces {
			next = p.end()
			if p.message == nil {
				continue
			}
			payloads := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
			payloads.Append(*p.message)
			d, err := decoder.Decode(memory.DefaultAllocator, payloads.NewBinaryArray(), nil)
			if err != nil || len(d.Rejects) > 0 {
				t.Fatalf("%+v: %v %v", p.position, err, d.Rejects)
			}
			for i := range d.Len() {
				index := i
				if d.Omitted > 0 {
					index = int(d.Indexes[i])
				}
				number, within := int(p.First)+index, index%codec.GroupRows
				rows[number] = deliveredRow{d.Columns[0].ValueStr(i), number - within, within}
			}
		}
	}
	return rows, err
}

func TestPackingKeepsValuesAndOrigins(t *testing.T) {
	for name, options := range map[string][]parquet.WriterProperty{
		"plain":         {parquet.WithDictionaryDefault(false)},
		"plain numbers": {parquet.WithDictionaryDefault(false), parquet.WithStoreDecimalAsInteger(true)},
		"dictionary":    nil,
		"pages v2":      {parquet.WithDataPageVersion(parquet.DataPageV2), parquet.WithStoreDecimalAsInteger(true)},
		"fallback":      {parquet.WithDictionaryPageSizeLimit(6000)},
	} {
		for _, typ := range []arrow.DataType{
			arrow.PrimitiveTypes.Int32, arrow.PrimitiveTypes.Float64, arrow.BinaryTypes.String,
			&arrow.Decimal128Type{Precision: 8, Scale: 2}, &arrow.Decimal128Type{Precision: 15, Scale: 2},
			&arrow.Decimal128Type{Precision: 30, Scale: 20},
		} {
			t.Run(name+" "+typ.String(), func(t *testing.T) {
				m, record := writeColumn(t, typ, options...)
				checkPacking(t, m, record.Schema(), record.Column(0), true)
			})
		}
	}
}

// Invalid rows cut a block irregularly, and must do so whether or not the filter keeps them.
func TestInvalidRowsPreventPacking(t *testing.T) {
	m, record := writeColumn(t, arrow.PrimitiveTypes.Int32)
	for _, f := range []arrow.Field{
		{Name: "v", Type: arrow.PrimitiveTypes.Int32}, {Name: "v", Type: arrow.PrimitiveTypes.Int8, Nullable: true},
	} {
		checkPacking(t, m, arrow.NewSchema([]arrow.Field{f}, nil), record.Column(0), false)
	}
}

func checkPacking(t *testing.T, m memoryStore, schema *arrow.Schema, values arrow.Array, valid bool) {
	read := func(p arrowcodec.Pushdown) map[int]deliveredRow {
		rows, err := deliver(t, m, arrowcodec.Layout{Schema: schema, Pushdown: p})
		if err != io.EOF {
			t.Fatal(err)
		}
		return rows
	}
	all := read(arrowcodec.Pushdown{})
	if (len(all) == packingRows) != valid || !maps.Equal(all, read(arrowcodec.Pushdown{Packed: true})) {
		t.Fatalf("got %d rows, or others when they are packed", len(all))
	}
	equal := func(row int) bounds.Condition {
		key := bounds.KeyOf(values, row)
		return bounds.Condition{Range: &bounds.Range{From: key, To: key.Next()}}
	}
	filtered := read(arrowcodec.Pushdown{Packed: true, Rows: bounds.Or(equal(0), equal(101))})
	for number, row := range all {
		var want deliveredRow
		if !valid || row.value == all[0].value || row.value == all[101].value {
			want = row
		}
		if row.value != values.ValueStr(number) || filtered[number] != want {
			t.Fatalf("row %d is %s; got %v, and %v with the filter", number, values.ValueStr(number), row, filtered[number])
		}
	}
}

func FuzzDictionaryPages(f *testing.F) {
	m, record := writeColumn(f, arrow.BinaryTypes.String)
	for at := 4; at < len(m.data); at += len(m.data) / 20 {
		f.Add(uint(at), []byte{0xff, 0x7f})
	}
	f.Fuzz(func(t *testing.T, at uint, damage []byte) {
		data := slices.Clone(m.data)
		copy(data[at%uint(len(data)):], damage)
		layout := arrowcodec.Layout{Schema: record.Schema(), Pushdown: arrowcodec.Pushdown{Packed: true}}
		_, _ = deliver(t, memoryStore{data: data}, layout) // the host must accept whatever precedes an error
	})
}

func TestRunsOfEveryWidth(t *testing.T) {
	for width := 1; width <= 16; width++ {
		var indexes []uint16
		for i := range 77 {
			indexes = append(indexes, uint16(i*40503)>>(16-width))
		}
		d, got := runDecoder{rest: appendIndexes(nil, indexes, width)[1:], width: uint(width)}, make([]int32, len(indexes))
		same := func(a int32, b uint16) bool { return a == int32(b) }
		if !d.read(got[:13], 1<<width) || !d.read(got[13:], 1<<width) || !slices.EqualFunc(got, indexes, same) {
			t.Errorf("width %d: got %v, want %v", width, got, indexes)
		}
	}
}
