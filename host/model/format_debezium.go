// SPDX-License-Identifier: Apache-2.0

package model

import (
	"errors"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// debeziumFormat puts the JSON of each row into a change event. A first field _op selects the operation;
// without one, every row is an insert. The format only encodes.
var debeziumFormat = format{
	inline: func(schema *types.Schema) (*Codec, []binding.Mismatch) {
		hasOp := startsWithOp(schema)
		var columns []int
		for i := range schema.Len() {
			columns = append(columns, i)
		}
		if hasOp {
			columns, schema = columns[1:], types.NewSchema(schema.Name(), schema.Fields()[1:])
		}
		rows, mismatches := jsonFormat.inline(schema)
		if rows == nil {
			return nil, mismatches
		}
		return &Codec{Payloads: rows.Payloads, NewEncoder: func() codec.Encoder {
			return debeziumEncoder{projectingEncoder{rows.NewEncoder(), schema.Arrow(), columns}, hasOp}
		}}, nil
	},
}

type debeziumEncoder struct {
	rows  codec.Encoder
	hasOp bool
}

// envelope returns the text before and after the row of a change event. Their total length is constant.
func envelope(op string) (prefix, suffix string) {
	switch op {
	case OpDelete:
		return `{"before":`, `,"after":null,"op":"d"}`
	case OpUpdate:
		return `{"before":null,"after":`, `,"op":"u"}`
	}
	return `{"before":null,"after":`, `,"op":"c"}`
}

// Encode implements codec.Encoder.
func (e debeziumEncoder) Encode(mem memory.Allocator, record arrow.RecordBatch, rows []int32) (codec.Encoded, error) {
	plain, err := e.rows.Encode(mem, record, rows)
	if err != nil || len(plain.Rows) == 0 {
		return plain, err
	}
	defer plain.Release()
	prefix, suffix := envelope(OpInsert)
	size := len(plain.Payloads.ValueBytes()) + len(plain.Rows)*(len(prefix)+len(suffix))
	if size > math.MaxInt32 {
		return codec.Encoded{}, errors.New("the change events of one batch exceed 2 GiB")
	}
	events := array.NewBinaryBuilder(mem, arrow.BinaryTypes.Binary)
	defer events.Release()
	events.Reserve(len(plain.Rows))
	events.ReserveData(size)
	var event []byte
	for i, row := range plain.Rows {
		if e.hasOp {
			prefix, suffix = envelope(record.Column(0).(*array.String).Value(int(row)))
		}
		event = append(append(append(event[:0], prefix...), plain.Payloads.Value(i)...), suffix...)
		events.Append(event)
	}
	return codec.Encoded{Payloads: events.NewBinaryArray(), Rows: plain.Rows, Rejects: plain.Rejects}, nil
}
