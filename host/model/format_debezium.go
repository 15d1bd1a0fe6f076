// SPDX-License-Identifier: Apache-2.0

package model

import (
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// debeziumFormat puts the JSON of each row into a change event. A first field _op selects the operation;
// without one, every row is an insert. The format only encodes.
var debeziumFormat = format{
	inline: func(schema *types.Schema, dates bool) (*Codec, []binding.Mismatch) {
		hasOp := startsWithOp(schema)
		var columns []int
		for i := range schema.Len() {
			columns = append(columns, i)
		}
		if hasOp {
			columns, schema = columns[1:], types.NewSchema(schema.Name(), schema.Fields()[1:])
		}
		rows, mismatches := jsonFormat.inline(schema, dates)
		if rows == nil {
			return nil, mismatches
		}
		return &Codec{Payloads: rows.Payloads, NewEncoder: func() codec.Encoder {
			return debeziumEncoder{rows: projectingEncoder{rows.NewEncoder(), schema.Arrow(), columns}, hasOp: hasOp}
		}}, nil
	},
}

type debeziumEncoder struct {
	rows  codec.Encoder
	hasOp bool
	// previous is nil unless the rows are the changes of a view.
	previous *previousEncoder
}

// AllowNonFinite serves codec.AllowNonFinite.
func (e debeziumEncoder) AllowNonFinite() {
	codec.AllowNonFinite(e.rows)
	if e.previous != nil {
		codec.AllowNonFinite(e.previous.rows)
	}
}

// previousEncoder writes the JSON of the rows that updates replace.
type previousEncoder struct {
	prefix  PreviousRows
	decoder *rowcodec.Decoder
	// sources has the view's column for each encoded field after ast.OpField, or NoField.
	sources []int
	rows    codec.Encoder
}

// encodePreviousRows makes an emitter of an updating view fill `before` in updates. Such an emitter has no
// SET, so each field is null or the view's column of the same name.
func (n *node) encodePreviousRows(plan *Emitter) {
	view := types.NewSchema(n.input.Name(), n.input.Fields()[1:])
	var sources []int
	for _, f := range plan.Codec.Schema.Fields()[1:] {
		source, ok := view.Index(f.Name)
		if !ok || omits(plan.Definition.Construct.Inherit, f.Name) {
			source = NoField
		}
		sources = append(sources, source)
	}
	newEncoder := plan.Codec.NewEncoder
	plan.Changes.PreviousRows = previousRowsOf(view.Fields())
	plan.Codec.NewEncoder = func() codec.Encoder {
		e := newEncoder().(debeziumEncoder)
		e.previous = &previousEncoder{
			prefix: previousRowsOf(view.Fields()), decoder: rowcodec.NewSchemaDecoder(view.Arrow()), sources: sources,
			rows: newEncoder().(debeziumEncoder).rows,
		}
		return e
	}
}

// encode returns the previous row of each update in a record that has one which JSON can express.
func (p *previousEncoder) encode(mem memory.Allocator, record arrow.RecordBatch) (codec.Encoded, error) {
	defer p.decoder.Reset()
	ops := record.Column(0).(*array.String)
	var updates []int32
	var stored []byte
	for row := range ops.Len() {
		var ok bool
		stored, ok = p.prefix.AppendRow(stored[:0], ops.Value(row))
		if !ok {
			continue
		}
		if _, err := p.decoder.Append(stored); err != nil {
			return codec.Encoded{}, err
		}
		updates = append(updates, int32(row))
	}
	if len(updates) == 0 {
		return codec.Encoded{}, nil
	}

	// Arrange the rows like the record. Its first column is not encoded.
	view := codec.Decoded{Columns: p.decoder.Finish(mem)}
	defer view.Release()
	var columns []arrow.Array
	for i, c := range record.Columns() {
		if i > 0 && p.sources[i-1] != NoField {
			columns = append(columns, view.Columns[p.sources[i-1]])
			continue
		}
		nulls := batch.Nulls(c.DataType(), len(updates), mem)
		defer nulls.Release()
		columns = append(columns, nulls)
	}
	previous := array.NewRecordBatch(record.Schema(), columns, int64(len(updates)))
	defer previous.Release()
	encoded, err := p.rows.Encode(mem, previous, nil)
	rows := make([]int32, len(encoded.Rows))
	for i, update := range encoded.Rows {
		rows[i] = updates[update]
	}
	encoded.Rows = rows
	return encoded, err
}

// envelopeBytes is the most that a change event adds to its rows.
const envelopeBytes = len(`{"before":null,"after":,"op":"c"}`)

// Encode implements codec.Encoder.
func (e debeziumEncoder) Encode(mem memory.Allocator, record arrow.RecordBatch, rows []int32) (codec.Encoded, error) {
	plain, err := e.rows.Encode(mem, record, rows)
	if err != nil || len(plain.Rows) == 0 {
		return plain, err
	}
	defer plain.Release()
	size := len(plain.Payloads.ValueBytes()) + len(plain.Rows)*envelopeBytes
	var previous codec.Encoded
	if e.previous != nil {
		previous, err = e.previous.encode(mem, record)
	}
	if err != nil {
		return codec.Encoded{}, err
	}
	if previous.Payloads != nil {
		defer previous.Release()
		size += len(previous.Payloads.ValueBytes())
	}
	if size > math.MaxInt32 {
		return codec.Encoded{}, errors.New("the change events of one batch exceed 2 GiB")
	}

	events := array.NewBinaryBuilder(mem, arrow.BinaryTypes.Binary)
	defer events.Release()
	events.Reserve(len(plain.Rows))
	events.ReserveData(size)
	var event []byte
	null := []byte("null")
	for i, row := range plain.Rows {
		op := OpInsert
		if e.hasOp {
			op = record.Column(0).(*array.String).Value(int(row))
		}
		before, after, end := null, plain.Payloads.Value(i), `,"op":"c"}`
		switch {
		case op == OpDelete:
			before, after, end = after, null, `,"op":"d"}`
		case op == OpUpdate || strings.HasPrefix(op, PreviousRowMark):
			end = `,"op":"u"}`
			if at, ok := slices.BinarySearch(previous.Rows, row); ok {
				before = previous.Payloads.Value(at)
			}
		}
		event = append(append(event[:0], `{"before":`...), before...)
		event = append(append(append(event, `,"after":`...), after...), end...)
		events.Append(event)
	}
	return codec.Encoded{Payloads: events.NewBinaryArray(), Rows: plain.Rows, Rejects: plain.Rejects}, nil
}
