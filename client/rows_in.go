// SPDX-License-Identifier: Apache-2.0

package client

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// maxJSONBytes bounds the text of one SendJSON call.
const maxJSONBytes = 64 << 20

func checkRowCount(rows int) *Error {
	if rows >= 1 && rows <= MaxBatchRows {
		return nil
	}
	return failure(ErrSchema, fmt.Sprintf("the batch has %d rows; it must have 1 to 65,536", rows), nil)
}

// checkColumns compares names and types. It ignores declared nullability, which most Arrow
// libraries set by default; the values are checked for nulls later.
func checkColumns(fields []types.Field, rows arrow.RecordBatch) *Error {
	if int(rows.NumCols()) != len(fields) {
		return failure(ErrSchema, fmt.Sprintf("the batch has %d columns, and the ingestor has %d fields",
			rows.NumCols(), len(fields)), nil)
	}
	for i, f := range fields {
		if name := rows.ColumnName(i); name != string(f.Name) {
			return failure(ErrSchema, fmt.Sprintf("column %d is named %q, and the ingestor expects %q", i, name, f.Name), nil)
		}
		if got := rows.Column(i).DataType(); !hasType(got, f.Type) {
			return failure(ErrSchema, fmt.Sprintf("column %s has the Arrow type %s, and %s needs %s",
				f.Name, got, f.Type, f.Type.Arrow()), nil)
		}
	}
	return nil
}

func hasType(got arrow.DataType, want types.Type) bool {
	switch t := got.(type) {
	case *arrow.TimestampType:
		return want.Scalar == types.Datetime && t.Unit == arrow.Nanosecond
	case *arrow.ListType:
		return (want.Scalar == types.Vec || want.Scalar == types.List) && hasType(t.Elem(), want.Item())
	case *arrow.MapType:
		return want.Scalar == types.Map && t.KeyType().ID() == arrow.STRING && hasType(t.ItemType(), want.Item())
	case *arrow.StructType:
		return want.Scalar == types.Struct && slices.EqualFunc(t.Fields(), want.Members,
			func(f arrow.Field, m types.Member) bool { return f.Name == m.Name && hasType(f.Type, m.Type) })
	case *arrow.FixedSizeListType:
		return want.Scalar == types.Array && uint32(t.Len()) == want.Dims[0] && hasType(t.Elem(), want.Item())
	}
	return want.IsScalar() && arrow.TypeEqual(got, want.Arrow())
}

// newRecord builds a record that takes over the references to its columns.
func newRecord(schema *arrow.Schema, columns []arrow.Array) arrow.RecordBatch {
	record := array.NewRecordBatch(schema, columns, int64(columns[0].Len()))
	for _, column := range columns {
		column.Release()
	}
	return record
}

// jsonReader decodes JSON lines with the node's JSON codec, under a strict wire schema that mirrors
// the fields.
type jsonReader struct {
	decoder codec.Decoder
	offsets []int32
}

func newJSONReader(fields []types.Field) (*jsonReader, *Error) {
	wire := make([]jsoncodec.WireField, len(fields))
	var times []jsoncodec.Encoding
	for i, f := range fields {
		key := &jsonpath.Path{Steps: []jsonpath.Step{{Key: f.External()}}}
		wire[i] = jsoncodec.WireField{Name: string(f.Name), Type: wireType(f.Type), Optional: f.Optional, Path: key}
		if f.Type.Leaf() == types.Datetime {
			times = append(times, jsoncodec.Encoding{Field: f.Name})
		}
	}
	plan, mismatches := jsoncodec.Bind(jsoncodec.Strict, wire, types.NewSchema("rows", fields), times, nil)
	if len(mismatches) > 0 {
		return nil, failure(ErrSchema, fmt.Sprintf("the schema has no JSON form: %v", mismatches[0]), nil)
	}
	return &jsonReader{decoder: plan.NewDecoder()}, nil
}

func wireType(t types.Type) jsoncodec.WireType {
	switch {
	case t.IsList():
		return jsoncodec.Array
	case t.IsNested():
		return jsoncodec.JSON
	case t.Scalar.Integer():
		return jsoncodec.Integer
	case t.Scalar.Float(), t.Scalar == types.Decimal:
		return jsoncodec.Number
	case t.Scalar == types.Bool:
		return jsoncodec.Boolean
	case t.Scalar == types.Bytes:
		return jsoncodec.Bytes
	}
	return jsoncodec.String
}

// read decodes lines in place. Each line is a payload with its newline, which JSON allows.
func (r *jsonReader) read(schema *arrow.Schema, lines []byte) (arrow.RecordBatch, *Error) {
	if len(lines) > maxJSONBytes {
		return nil, failure(ErrSchema, fmt.Sprintf("the JSON text has %d bytes, and the limit is 64 MiB", len(lines)), nil).
			coded(fault.BatchTooLarge)
	}
	// A blank line becomes leading space of the next payload, so payloads and rows correspond.
	r.offsets = append(r.offsets[:0], 0)
	count := 0
	for at := 0; at < len(lines); {
		line := lines[at:]
		if end := bytes.IndexByte(line, '\n'); end >= 0 {
			line = line[:end+1]
		}
		if at += len(line); line[0] > ' ' || len(bytes.Trim(line, " \t\r\n")) > 0 {
			if count++; count <= MaxBatchRows {
				r.offsets = append(r.offsets, int32(at))
			}
		}
	}
	if failed := checkRowCount(count); failed != nil {
		return nil, failed
	}
	data := array.NewData(arrow.BinaryTypes.Binary, count, []*memory.Buffer{nil,
		memory.NewBufferBytes(arrow.Int32Traits.CastToBytes(r.offsets)), memory.NewBufferBytes(lines)}, nil, 0, 0)
	decoded, err := r.decoder.Decode(memory.DefaultAllocator, array.NewBinaryData(data), nil)
	if err != nil {
		return nil, failure(ErrSchema, "", err)
	}
	if len(decoded.Rejects) > 0 {
		decoded.Release()
		first := decoded.Rejects[0]
		line := 1 + bytes.Count(lines[:r.offsets[first.Row+1]-1], []byte{'\n'})
		text := first.Text
		if first.Private != "" {
			text = first.Private // names the unknown key, which the caller wrote
		}
		return nil, failure(ErrSchema, fmt.Sprintf("line %d: %s", line, text), nil)
	}
	if decoded.Left > 0 {
		decoded.Release()
		return nil, failure(ErrSchema, fmt.Sprintf("%d rows take more than 4 MiB", count), nil).coded(fault.BatchTooLarge)
	}
	return newRecord(schema, decoded.Columns), nil
}
