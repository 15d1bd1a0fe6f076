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
	rows   [codec.GroupRows]int32
}

// NewBatchDecoder returns a decoder for the payloads of a connector that decodes a columnar format
// itself. Each call of Decode copies and decodes one payload, and reports the others as left.
func NewBatchDecoder(schema *arrow.Schema) codec.Decoder {
	reader, err := arrowipc.NewReader(schema, arrowipc.Limits{MaxRows: codec.GroupRows})
	return &batchDecoder{reader: reader, err: err}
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
	if out.Left = count - 1; rows != nil {
		row = rows[0]
	}
	payload, nulled := cutNulled(payloads.Value(int(row)), row)
	message := memory.NewResizableBuffer(mem)
	defer message.Release()
	message.Resize(len(payload))
	copy(message.Bytes(), payload)
	record, err := d.reader.Decode(message)
	if err != nil {
		out.Rejects = []codec.Reject{{Row: row, Reason: codec.Syntax, Text: "the connector sent invalid columns: " + err.Error()}}
		return out, nil
	}
	defer record.Release()
	for _, c := range record.Columns() {
		c.Retain()
		out.Columns = append(out.Columns, c)
	}
	out.Rows = d.rows[:record.NumRows()]
	fill(out.Rows, row)
	out.Nulled = nulled
	return out, nil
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
