// SPDX-License-Identifier: Apache-2.0

// Package outputs builds the columns, lineage and watermarks of the rows that a guest emits, from the
// input rows that they refer to.
package outputs

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/operator/wasmproc/inputs"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// Columns returns the columns of an output, reusing the slice columns. Generated columns are shared,
// input columns follow the selection, and uninitialized ones are nil. The caller must release them.
func Columns(
	list inputs.Retained, columns []arrow.Array, g *protocol.Group, out *protocol.Bound, sel *protocol.Selection,
	alloc memory.Allocator,
) []arrow.Array {
	columns = slices.Grow(columns[:0], len(out.Columns))[:len(out.Columns)]
	copied := false
	for i, c := range out.Columns {
		columns[i] = nil
		switch {
		case c.Source == protocol.Generated:
			columns[i] = g.Generated.Column(int(c.Index))
			columns[i].Retain()
		case c.Source == protocol.Input && sel.Class == protocol.SelectAll:
			columns[i] = list.Find(sel.Batch).Record.Column(int(c.Index))
			columns[i].Retain()
		case c.Source == protocol.Input && sel.Class == protocol.SelectSlice:
			columns[i] = array.NewSlice(list.Find(sel.Batch).Record.Column(int(c.Index)), int64(sel.First), int64(sel.First+sel.Count))
		case c.Source == protocol.Input:
			copied = true
		}
	}
	if copied {
		copyColumns(list, columns, out.Columns, sel, alloc)
	}
	return columns
}

// copyColumns copies the input columns of a selection that is not a contiguous range of one batch.
func copyColumns(
	list inputs.Retained, columns []arrow.Array, sources []protocol.Column, sel *protocol.Selection,
	alloc memory.Allocator,
) {
	from := stretches(list, sel)
	var fields []arrow.Field
	var indexes []int // of the fields in the input
	at := make(map[uint32]int)
	for _, c := range sources {
		if c.Source != protocol.Input {
			continue
		}
		if _, known := at[c.Index]; !known {
			at[c.Index] = len(fields)
			fields, indexes = append(fields, list.Schema().Field(int(c.Index))), append(indexes, int(c.Index))
		}
	}
	record := takeFields(fields, indexes, from, alloc)
	defer record.Release()
	for i, c := range sources {
		if c.Source == protocol.Input {
			columns[i] = record.Column(at[c.Index])
			columns[i].Retain()
		}
	}
}

// stretch is some rows of one input batch.
type stretch struct {
	in   *inputs.Batch
	rows []uint32
}

func stretches(list inputs.Retained, sel *protocol.Selection) []stretch {
	if sel.Class == protocol.SelectRows {
		return []stretch{{list.Find(sel.Batch), sel.Rows}}
	}
	var out []stretch
	rows := make([]uint32, len(sel.Places))
	start := 0
	for i, p := range sel.Places {
		rows[i] = p.Row
		if i+1 == len(sel.Places) || sel.Places[i+1].Batch != p.Batch {
			out = append(out, stretch{list.Find(p.Batch), rows[start : i+1 : i+1]})
			start = i + 1
		}
	}
	return out
}

func takeFields(fields []arrow.Field, indexes []int, from []stretch, alloc memory.Allocator) arrow.RecordBatch {
	schema := arrow.NewSchema(fields, nil)
	pieces := make([]batch.Piece, len(from))
	for i, f := range from {
		columns := make([]arrow.Array, len(indexes))
		for k, c := range indexes {
			columns[k] = f.in.Record.Column(c)
		}
		pieces[i] = batch.Piece{Record: array.NewRecordBatch(schema, columns, int64(f.in.Rows)), Rows: f.rows, Low: f.in.Low, High: f.in.Low}
	}
	record, _, _ := batch.Gather(schema, pieces, alloc)
	return record
}

// Release releases columns, skipping nil ones.
func Release(columns []arrow.Array) {
	for _, c := range columns {
		if c != nil {
			c.Release()
		}
	}
}

// CopiedBytes is the size of the strings, bytes and lists in the input columns of a selection. It stops
// counting above most.
func CopiedBytes(list inputs.Retained, sel *protocol.Selection, columns []protocol.Column, most int64) (total int64) {
	counted := make(map[uint32]bool)
	for _, c := range columns {
		if c.Source != protocol.Input || counted[c.Index] || !variable(list.Schema().Field(int(c.Index)).Type) {
			continue
		}
		counted[c.Index] = true
		for _, part := range stretches(list, sel) {
			column := part.in.Record.Column(int(c.Index)).Data()
			for _, row := range part.rows {
				if total += int64(batch.ValueBytes(column, int(row), int(row)+1)); total > most {
					return total
				}
			}
		}
	}
	return total
}

func variable(t arrow.DataType) bool {
	return t.ID() == arrow.STRING || t.ID() == arrow.BINARY || batch.IsNested(t)
}
