// SPDX-License-Identifier: Apache-2.0

// Package changecodec decodes the payloads of a table with a key into the changes that package bundled
// defines.
package changecodec

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/jsontext"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

// Schema returns the schema of the changes of some rows. It has their fields, all optional, and then
// bundled.ChangeOp and bundled.ChangeOmitted.
func Schema(rows *types.Schema) *types.Schema {
	fields := slices.Clone(rows.Fields())
	for i := range fields {
		fields[i].Optional = true
	}
	return types.NewSchema(rows.Name(), append(fields,
		types.Field{Name: bundled.ChangeOp, Type: types.Of(types.I64)},
		types.Field{Name: bundled.ChangeOmitted, Type: types.Of(types.String), Optional: true}))
}

// NewUpserts returns a decoder that makes an upsert of each row of another one, and a delete of each
// bundled.Tombstone. changes is the Schema of those rows.
func NewUpserts(rows codec.Decoder, changes *types.Schema) codec.Decoder {
	return &upserts{rows, changes}
}

type upserts struct {
	rows   codec.Decoder
	schema *types.Schema
}

// Configure passes on the options, except that every field is read.
func (u *upserts) Configure(o codec.Options) {
	o.Unread = nil
	codec.Configure(u.rows, o)
}

// SetLayout implements codec.LayoutDecoder.
func (u *upserts) SetLayout(layout []byte) {
	if d, ok := u.rows.(codec.LayoutDecoder); ok {
		d.SetLayout(layout)
	}
}

// Decode implements codec.Decoder.
func (u *upserts) Decode(mem memory.Allocator, payloads *array.Binary, rows []int32) (codec.Decoded, error) {
	if rows == nil {
		rows = jsontext.AllRows(payloads.Len())
	}
	isTombstone := func(row int32) bool { return string(payloads.Value(int(row))) == bundled.Tombstone }
	records := slices.DeleteFunc(slices.Clone(rows), isTombstone)
	decoded, err := u.rows.Decode(mem, payloads, records)
	if err != nil {
		return decoded, err
	}
	defer decoded.Release()
	out := decoded
	out.Columns, out.Rows = nil, nil
	if decoded.Left > 0 {
		out.Left = len(rows) - slices.Index(rows, records[len(records)-decoded.Left])
	}

	// picks has the index of each change among the decoded rows, or for a tombstone that of a null row after them.
	var picks []int32
	ops := array.NewInt64Builder(mem)
	defer ops.Release()
	add := func(payload int32, pick int, op int64) {
		out.Rows, picks = append(out.Rows, payload), append(picks, int32(pick))
		ops.Append(op)
	}
	next := 0
	for _, row := range rows[:len(rows)-out.Left] {
		if isTombstone(row) {
			add(row, decoded.Len(), bundled.OpTombstone)
		}
		for ; next < decoded.Len() && decoded.Rows[next] == row; next++ {
			add(row, next, bundled.OpUpsert)
		}
	}
	for i, f := range u.schema.Fields()[:u.schema.Len()-2] {
		var column arrow.Array
		if decoded.Len() == 0 {
			column = nulls(mem, f.Type.Arrow(), len(picks))
		} else {
			column, err = withNulls(mem, decoded.Columns[i], picks)
		}
		if err != nil {
			out.Release()
			return codec.Decoded{}, err
		}
		out.Columns = append(out.Columns, column)
	}
	out.Columns = append(out.Columns, ops.NewArray(), nulls(mem, arrow.BinaryTypes.String, len(picks)))
	return out, nil
}

func nulls(mem memory.Allocator, t arrow.DataType, n int) arrow.Array {
	b := array.NewBuilder(mem, t)
	defer b.Release()
	b.AppendNulls(n)
	return b.NewArray()
}

// withNulls returns all rows of a column, and a null wherever picks has its length.
func withNulls(mem memory.Allocator, column arrow.Array, picks []int32) (arrow.Array, error) {
	if len(picks) == column.Len() {
		column.Retain()
		return column, nil
	}
	null := nulls(mem, column.DataType(), 1)
	defer null.Release()
	padded, err := array.Concatenate([]arrow.Array{column, null}, mem)
	if err != nil {
		return nil, err
	}
	defer padded.Release()
	return batch.TakeColumn(padded, picks, mem), nil
}
