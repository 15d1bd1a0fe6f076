// SPDX-License-Identifier: Apache-2.0

package arrowcodec

import (
	"bytes"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/codec"
)

type batchDecoder struct {
	reader *arrowipc.Reader
	err    error
	packed unpacker
	rows   [MaxPackedRows]int32
}

// NewBatchDecoder returns a decoder for the payloads of a connector that decodes a columnar format
// itself. Each call of Decode copies and decodes one payload, and reports the others as left.
func NewBatchDecoder(schema *arrow.Schema) codec.Decoder {
	reader, err := arrowipc.NewReader(schema, arrowipc.Limits{MaxRows: codec.GroupRows})
	packed := unpacker{schema: schema, readers: make([]*arrowipc.Reader, schema.NumFields())}
	return &batchDecoder{reader: reader, err: err, packed: packed}
}

// Decode implements codec.Decoder.
func (d *batchDecoder) Decode(mem memory.Allocator, payloads *array.Binary, rows []int32) (out codec.Decoded, _ error) {
	row, count := int32(0), payloads.Len()
	if rows != nil {
		count = len(rows)
	}
	if d.err != nil || count == 0 {
		return out, d.err
	}
	out.Left = count - 1
	if rows != nil {
		row = rows[0]
	}
	payload, nulled := cutNulled(payloads.Value(int(row)), row)
	n, err := d.decodeColumns(mem, payload, &out)
	if err != nil {
		out.Release()
		reject := codec.Reject{Row: row, Reason: codec.Syntax, Text: "the connector sent invalid columns: " + err.Error()}
		return codec.Decoded{Left: out.Left, Rejects: []codec.Reject{reject}}, nil
	}
	out.Rows = d.rows[:n]
	fill(out.Rows, row)
	out.Nulled = nulled
	return out, nil
}

// decodeColumns adds the columns of a payload to out, and returns their length.
func (d *batchDecoder) decodeColumns(mem memory.Allocator, payload []byte, out *codec.Decoded) (int, error) {
	if isPacked(payload) {
		return PackedRows(payload), d.packed.unpack(mem, payload, out)
	}
	record, err := decodeCopy(d.reader, mem, payload)
	if err != nil {
		return 0, err
	}
	defer record.Release()
	for _, c := range record.Columns() {
		c.Retain()
		out.Columns = append(out.Columns, c)
	}
	return int(record.NumRows()), nil
}

// decodeCopy decodes a copy of an Arrow message, so that the columns do not keep a whole source batch alive.
func decodeCopy(reader *arrowipc.Reader, mem memory.Allocator, message []byte) (arrow.RecordBatch, error) {
	copied := memory.NewResizableBuffer(mem)
	defer copied.Release()
	copied.Resize(len(message))
	copy(copied.Bytes(), message)
	return reader.Decode(copied)
}

// nulledMark begins each entry of a NulledPrefix. An Arrow message begins with 0xff.
const nulledMark = '!'

// NulledPrefix returns what precedes a message in which values have become null, given the reason for
// each. A reason must not contain a zero byte.
func NulledPrefix(reasons []string) (prefix []byte) {
	for _, reason := range reasons {
		prefix = append(append(append(prefix, nulledMark), reason...), 0)
	}
	return prefix
}

// cutNulled removes the NulledPrefix from the payload at a row.
func cutNulled(payload []byte, row int32) (message []byte, nulled []codec.Reject) {
	for len(payload) > 0 && payload[0] == nulledMark {
		var reason []byte
		reason, payload, _ = bytes.Cut(payload[1:], []byte{0})
		nulled = append(nulled, codec.Reject{Row: row, Reason: codec.Range, Text: string(reason)})
	}
	return payload, nulled
}

func fill(rows []int32, row int32) {
	for done := copy(rows, []int32{row}); done < len(rows); {
		done += copy(rows[done:], rows[:done])
	}
}
