// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"bytes"
	"fmt"
	"strconv"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"

	"github.com/nervix-go/nervix/host/codec/arrowcodec"
	"github.com/nervix-go/nervix/test/kit/require"
)

// columnOf returns a record of one column. value returns the text of a row, or array.NullValueStr.
func columnOf(t *testing.T, f arrow.Field, rows int, value func(row int) string) arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema([]arrow.Field{f}, nil))
	for row := range rows {
		require.NoError(t, b.Field(0).AppendValueFromString(value(row)))
	}
	return b.NewRecordBatch()
}

// checkWriter writes a record in parts of step rows. It checks that the source reads the same values, and
// that the statistics equal those of the library's writer. It returns which row groups have a dictionary.
func checkWriter(t *testing.T, record arrow.RecordBatch, step int64) (dictionaries []bool) {
	t.Helper()
	var ours, theirs bytes.Buffer
	w, err := newFileWriter(record.Schema(), &ours)
	require.NoError(t, err)
	for from := int64(0); from < record.NumRows(); from += step {
		require.NoError(t, w.WriteBuffered(record.NewSlice(from, min(from+step, record.NumRows()))))
	}
	require.NoError(t, w.Close())

	layout := arrowcodec.Layout{Schema: record.Schema()}
	r, err := openFile(bytes.NewReader(ours.Bytes()), object{size: int64(ours.Len())}, layout, 0)
	require.NoError(t, err)
	for row := int64(0); row < record.NumRows(); row = r.next {
		b, err := r.read(row)
		require.NoError(t, err)
		if !array.RecordEqual(r.record(b), record.NewSlice(row, r.next)) {
			t.Fatalf("the block at row %d differs", row)
		}
	}

	table := array.NewTableFromRecords(record.Schema(), []arrow.RecordBatch{record})
	plain := parquet.NewWriterProperties(parquet.WithDictionaryDefault(false))
	require.NoError(t, pqarrow.WriteTable(table, &theirs, groupRows, plain, pqarrow.DefaultWriterProps()))
	reference, err := file.NewParquetReader(bytes.NewReader(theirs.Bytes()))
	require.NoError(t, err)
	for i, group := range r.file.MetaData().RowGroups {
		got, want := group.Columns[0].MetaData, reference.MetaData().RowGroups[i].Columns[0].MetaData
		if !got.Statistics.Equals(want.Statistics) {
			t.Errorf("row group %d has the statistics %v, want %v", i, got.Statistics, want.Statistics)
		}
		dictionaries = append(dictionaries, got.GetDictionaryPageOffset() > 0)
	}
	return dictionaries
}

func TestWriterKeepsValuesAndStatistics(t *testing.T) {
	types := arrow.PrimitiveTypes
	for _, c := range []struct {
		t          arrow.DataType
		values     []string
		dictionary bool
	}{
		{types.Int8, []string{"1", "-128", "127"}, true},
		{types.Uint8, []string{"1", "255", "0"}, true},
		{types.Int16, []string{"1", "-32768", "32767"}, true},
		{types.Uint16, []string{"1", "65535", "0"}, true},
		{types.Int32, []string{"1", "-2147483648", "2147483647"}, true},
		{types.Uint32, []string{"2", "4294967295", "1"}, true},
		{types.Int64, []string{"1", "-9223372036854775808", "9223372036854775807"}, true},
		{types.Uint64, []string{"2", "18446744073709551615", "1"}, true},
		{arrow.FixedWidthTypes.Timestamp_ns, []string{"2031-01-02T03:04:05.123456789Z", "1960-01-01T00:00:00Z"}, true},
		{arrow.BinaryTypes.String, []string{"a", "", "é", "8 bytes.", "eleven byte", "exactly 16 bytes", "more than 16 bytes"}, true},
		{arrow.BinaryTypes.String, []string{""}, true},
		{arrow.BinaryTypes.Binary, []string{"AQ==", "/w=="}, true},
		{types.Float32, []string{"1.5", "-2"}, false},
		{types.Float64, []string{"0", "Inf"}, false},
		{arrow.FixedWidthTypes.Boolean, []string{"true", "false", "false"}, false},
		{&arrow.Decimal128Type{Precision: 20, Scale: 2}, []string{"1.25", "-3.50"}, false},
	} {
		// These are all nulls, a null in every fifth row, and no nulls in an optional and a required column.
		for _, nullEvery := range []int{1, 5, 0, -1} {
			t.Run(fmt.Sprint(c.t, nullEvery), func(t *testing.T) {
				record := columnOf(t, arrow.Field{Name: "v", Type: c.t, Nullable: nullEvery >= 0}, 2500, func(row int) string {
					if nullEvery > 0 && row%nullEvery == 0 {
						return array.NullValueStr
					}
					return c.values[row%len(c.values)]
				})
				checkWriter(t, record.NewSlice(1, 8), 3) // too few rows for a dictionary
				for _, step := range []int64{13, 2500} {
					if got := checkWriter(t, record, step); got[0] != (c.dictionary && nullEvery != 1) {
						t.Errorf("dictionary: %v", got)
					}
				}
			})
		}
	}
}

func TestWriterChoosesTheEncodingOfEachRowGroup(t *testing.T) {
	for _, dataType := range []arrow.DataType{arrow.PrimitiveTypes.Int64, arrow.BinaryTypes.String} {
		field := arrow.Field{Name: "v", Type: dataType, Nullable: true}
		record := columnOf(t, field, 2*groupRows+100, func(row int) string {
			return strconv.Itoa(row % []int{maxEntries, maxEntries + 1, 3}[row/groupRows])
		})
		if got := fmt.Sprint(checkWriter(t, record, 50_000)); got != "[true false true]" {
			t.Errorf("%s: dictionaries: %s", dataType, got)
		}
	}
}

func TestMinimumCoversBatchesOfEmptyStrings(t *testing.T) {
	for dataType, texts := range map[arrow.DataType][]string{
		arrow.BinaryTypes.String:               {"", "a"},
		arrow.ListOf(arrow.BinaryTypes.String): {`[""]`, `["a"]`},
	} {
		field := arrow.Field{Name: "v", Type: dataType}
		var output bytes.Buffer
		w, err := newFileWriter(arrow.NewSchema([]arrow.Field{field}, nil), &output)
		require.NoError(t, err)
		for _, text := range texts {
			record := columnOf(t, field, 1, func(int) string { return text })
			leaf := record.Column(0).Data()
			if len(leaf.Children()) > 0 {
				leaf = leaf.Children()[0]
			}
			if text == texts[0] {
				leaf.Buffers()[2] = memory.NewBufferBytes(nil)
			}
			require.NoError(t, w.WriteBuffered(record))
		}
		require.NoError(t, w.Close())
		r, err := file.NewParquetReader(bytes.NewReader(output.Bytes()))
		require.NoError(t, err)
		if least := r.MetaData().RowGroups[0].Columns[0].MetaData.Statistics.MinValue; len(least) > 0 {
			t.Errorf("%s: the minimum is %q", dataType, least)
		}
	}
}
