// SPDX-License-Identifier: Apache-2.0

// Package changecodec decodes the payloads of a table with a key into the changes that package descriptor
// defines.
package changecodec

import (
	"bytes"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/jsontext"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Schema returns the schema of the changes of some rows. It has their fields, all optional, and then
// descriptor.ChangeOp and descriptor.ChangeOmitted.
func Schema(rows *types.Schema) *types.Schema {
	fields := slices.Clone(rows.Fields())
	for i := range fields {
		fields[i].Optional = true
	}
	return types.NewSchema(rows.Name(), append(fields,
		types.Field{Name: descriptor.ChangeOp, Type: types.Of(types.I64)},
		types.Field{Name: descriptor.ChangeOmitted, Type: types.Of(types.String), Optional: true}))
}

// UpsertOptions describes the payloads of NewUpserts that are deletes.
type UpsertOptions struct {
	// Tombstones means that the source has record keys, and sends descriptor.Tombstone.
	Tombstones bool
	// Snapshots means that the source may send descriptor.BeginSnapshot and descriptor.EndSnapshot.
	Snapshots bool
	// Flattened means that a row with one of DeleteMarkers can be a delete. Format is then JSON or Avro.
	Flattened bool
	Format    codec.Format
	// Relaxed, if not nil, decodes the same rows but requires no field, since a delete has only its key.
	Relaxed codec.Decoder
	// Keys, if not nil, is like Relaxed for rows in another format than JSON. It decodes the payloads that
	// start with descriptor.DeletePrefix.
	Keys codec.Decoder
	// Columns describes the fields of the rows. If it is set, Debezium's placeholder for an unchanged
	// large value counts as omitted.
	Columns []Column
}

// NewUpserts returns a decoder that makes an upsert or a delete of each row of another one. changes is
// the Schema of those rows.
func NewUpserts(rows codec.Decoder, changes *types.Schema, o UpsertOptions) codec.Decoder {
	return &upserts{UpsertOptions: o, rows: rows, schema: changes}
}

type upserts struct {
	UpsertOptions
	rows    codec.Decoder
	schema  *types.Schema
	deletes deleteFinder
}

// Configure passes on the options, except that every field is read.
func (u *upserts) Configure(o codec.Options) {
	o.Unread = nil
	codec.Configure(u.rows, o)
	codec.Configure(u.Relaxed, o)
	codec.Configure(u.Keys, o)
}

// SetLayout implements codec.LayoutDecoder.
func (u *upserts) SetLayout(layout []byte) {
	if d, ok := u.rows.(codec.LayoutDecoder); ok {
		d.SetLayout(layout)
	}
	if layout == nil {
		layout = u.Format.Layout
	}
	if u.Flattened && u.Format.Name == "avro" {
		u.deletes.avro.selectLayout(layout)
	}
}

// Framing returns that of the rows. A record with a key is never split into several.
func (u *upserts) Framing() framing.Kind {
	if d, ok := u.rows.(interface{ Framing() framing.Kind }); ok && !u.Tombstones {
		return d.Framing()
	}
	return framing.Lines
}

// MissingFields names the optional fields that the selected layout lacks.
func (u *upserts) MissingFields() []string {
	if d, ok := u.rows.(interface{ MissingFields() []string }); ok {
		return d.MissingFields()
	}
	return nil
}

// Decode implements codec.Decoder.
func (u *upserts) Decode(mem memory.Allocator, payloads *array.Binary, rows []int32) (codec.Decoded, error) {
	if rows == nil {
		rows = jsontext.AllRows(payloads.Len())
	}
	if u.Keys == nil || len(rows) == 0 {
		return u.decodeRun(mem, payloads, rows, false)
	}
	// Keys and rows have different decoders, so one call takes only one of the two.
	isKey := func(row int32) bool {
		return bytes.HasPrefix(payloads.Value(int(row)), []byte(descriptor.DeletePrefix))
	}
	areKeys, end := isKey(rows[0]), 1
	for end < len(rows) && isKey(rows[end]) == areKeys {
		end++
	}
	out, err := u.decodeRun(mem, payloads, rows[:end], areKeys)
	out.Left += len(rows) - end
	return out, err
}

// decodeRun is Decode for payloads that are all for Keys, or none.
func (u *upserts) decodeRun(mem memory.Allocator, payloads *array.Binary, rows []int32, areKeys bool) (codec.Decoded, error) {
	isMarker := func(row int32) bool { return u.markerOp(payloads.Value(int(row))) != 0 }
	records := rows
	if (u.Tombstones || u.Snapshots) && slices.ContainsFunc(rows, isMarker) {
		records = slices.DeleteFunc(slices.Clone(rows), isMarker)
	}
	var deletes map[int32]bool
	if u.Flattened && !areKeys {
		deletes = u.deletes.find(payloads, records)
	}
	decoder := u.rows
	if areKeys {
		decoder = u.Keys
	} else if len(deletes) > 0 && u.Relaxed != nil { // the table then rejects the upserts that lack a value
		decoder = u.Relaxed
	}
	decoded, err := decoder.Decode(mem, payloads, records)
	if err != nil {
		return decoded, err
	}
	defer decoded.Release()
	out := decoded
	out.Columns = nil
	out.Rows = make([]int32, 0, len(rows))
	if decoded.Left > 0 {
		out.Left = len(rows) - slices.Index(rows, records[len(records)-decoded.Left])
	}

	// The other values of a delete do not matter. If it cannot be decoded, its record key finds the row.
	ofDelete := func(r codec.Reject) bool { return deletes[r.Row] }
	out.Nulled = slices.DeleteFunc(out.Nulled, ofDelete)
	if u.Tombstones {
		out.Rejects = slices.DeleteFunc(out.Rejects, ofDelete)
	}

	// picks has the index of each change among the decoded rows, or for a marker that of a null row after them.
	picks := make([]int32, 0, len(rows))
	ops := array.NewInt64Builder(mem)
	defer ops.Release()
	ops.Reserve(len(rows))
	add := func(payload int32, pick int, op int64) {
		out.Rows, picks = append(out.Rows, payload), append(picks, int32(pick))
		ops.Append(op)
	}
	next := 0
	for _, row := range rows[:len(rows)-out.Left] {
		first := next
		op := int64(descriptor.OpUpsert)
		if areKeys || len(deletes) > 0 && deletes[row] {
			op = descriptor.OpDelete
		}
		for ; next < decoded.Len() && decoded.Rows[next] == row; next++ {
			add(row, next, op)
		}
		switch {
		case next > first:
		case isMarker(row):
			add(row, decoded.Len(), u.markerOp(payloads.Value(int(row))))
		case op == descriptor.OpDelete && u.Tombstones:
			add(row, decoded.Len(), descriptor.OpTombstone)
		}
	}
	for i, f := range u.schema.Fields()[:u.schema.Len()-2] {
		var column arrow.Array
		if decoded.Len() == 0 {
			column = batch.Nulls(f.Type.Arrow(), len(picks), mem)
		} else {
			column, err = withNulls(mem, decoded.Columns[i], picks)
		}
		if err != nil {
			out.Release()
			return codec.Decoded{}, err
		}
		out.Columns = append(out.Columns, column)
	}
	out.Columns = append(out.Columns, ops.NewArray(), batch.Nulls(arrow.BinaryTypes.String, len(picks), mem))
	u.omitPlaceholders(mem, &out)
	return out, nil
}

// markerOp returns the operation of a marker, which is a payload without a row. It returns 0 for others.
func (u *upserts) markerOp(payload []byte) int64 {
	switch {
	case u.Tombstones && string(payload) == descriptor.Tombstone:
		return descriptor.OpTombstone
	case u.Snapshots && string(payload) == descriptor.BeginSnapshot:
		return descriptor.OpBeginSnapshot
	case u.Snapshots && string(payload) == descriptor.EndSnapshot:
		return descriptor.OpEndSnapshot
	}
	return 0
}

// withNulls returns all rows of a column, and a null wherever picks has its length.
func withNulls(mem memory.Allocator, column arrow.Array, picks []int32) (arrow.Array, error) {
	if len(picks) == column.Len() {
		column.Retain()
		return column, nil
	}
	null := batch.Nulls(column.DataType(), 1, mem)
	defer null.Release()
	padded, err := array.Concatenate([]arrow.Array{column, null}, mem)
	if err != nil {
		return nil, err
	}
	defer padded.Release()
	return batch.TakeColumn(padded, picks, mem), nil
}
