// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/compute"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/connectors/lake/convert"
)

// concatenate copies records into one. It returns nil if there are none.
func concatenate(records []arrow.RecordBatch) (_ arrow.RecordBatch, err error) {
	if len(records) == 0 {
		return nil, nil
	}
	var rows int64
	for _, r := range records {
		rows += r.NumRows()
	}
	columns := make([]arrow.Array, records[0].NumCols())
	for c := range columns {
		parts := tabulate(len(records), func(i int) arrow.Array { return records[i].Column(c) })
		if columns[c], err = array.Concatenate(parts, memory.DefaultAllocator); err != nil {
			return nil, err
		}
	}
	return array.NewRecordBatch(records[0].Schema(), columns, rows), nil
}

// filterRows returns the rows for which keep is true: nil if there are none, and record itself for all.
func filterRows(ctx context.Context, record arrow.RecordBatch, keep []bool) (_ arrow.RecordBatch, err error) {
	if !slices.Contains(keep, true) {
		return nil, nil
	}
	if !slices.Contains(keep, false) {
		return record, nil
	}
	builder := array.NewInt32Builder(memory.DefaultAllocator)
	builder.Reserve(len(keep))
	for row, kept := range keep {
		if kept {
			builder.UnsafeAppend(int32(row))
		}
	}
	rows := builder.NewArray()
	columns := make([]arrow.Array, record.NumCols())
	for i, column := range record.Columns() {
		if id := column.DataType().ID(); arrow.IsNested(id) || id == arrow.EXTENSION {
			columns[i], err = spliceRuns(column, keep, false)
		} else {
			columns[i], err = compute.TakeArray(context.WithoutCancel(ctx), column, rows)
		}
		if err != nil {
			return nil, err
		}
	}
	return array.NewRecordBatch(record.Schema(), columns, int64(rows.Len())), nil
}

// spliceRuns copies the values of any type for which keep is true. The others become null if asNull is set,
// and are otherwise left out.
func spliceRuns(column arrow.Array, keep []bool, asNull bool) (arrow.Array, error) {
	var runs []arrow.Array
	for start, end := 0, 1; start < len(keep); end++ {
		if end < len(keep) && keep[end] == keep[start] {
			continue
		}
		if keep[start] {
			runs = append(runs, array.NewSlice(column, int64(start), int64(end)))
		} else if asNull {
			runs = append(runs, convert.Nulls(column.DataType(), end-start))
		}
		start = end
	}
	return array.Concatenate(runs, memory.DefaultAllocator)
}
