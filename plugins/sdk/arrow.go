// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/wire"
)

// Only this file and partition.go may use Arrow's types and arrays. The module plugins/go has a copy of
// this package without them; see internal/sdkgen.

// Value returns a column of SinkRequest.Values, with one value for each payload. DATETIME is an
// array.Timestamp in nanoseconds, VEC an array.List, and ARRAY nested array.FixedSizeList values.
func (p Payloads) Value(column int) arrow.Array { return p.batch.Column(2 + column) }

// payloadColumns are the columns of a batch for a sink.
type payloadColumns struct {
	ids     *array.Uint64
	payload *array.Binary
	headers *array.Binary // nil if the emitter writes none
	batch   arrow.RecordBatch
}

// columnsOf wraps a batch whose schema has passed wire.CheckSinkSchema.
func columnsOf(b arrow.RecordBatch) payloadColumns {
	columns := b.Columns()
	c := payloadColumns{ids: columns[0].(*array.Uint64), payload: columns[1].(*array.Binary), batch: b}
	if last := len(columns) - 1; b.ColumnName(last) == descriptor.Headers.Name {
		c.headers = columns[last].(*array.Binary)
	}
	return c
}

func (c payloadColumns) release() { c.batch.Release() }

// messages returns the parts of the IPC messages of the schema and the batch. They alias the columns.
func (c payloadColumns) messages() ([][]byte, error) {
	schema, err := arrowipc.SchemaMessage(c.batch.Schema())
	if err != nil {
		return nil, err
	}
	parts, _, err := new(arrowipc.Encoder).Encode(c.batch)
	return append([][]byte{schema}, parts...), err
}

// payloadDecoder reads the batches that the host sends to a sink.
type payloadDecoder struct{ reader *arrowipc.Reader }

// newPayloadDecoder returns a decoder for the schema in an IPC message. If that is nil, batches have
// only IDs and payloads.
func newPayloadDecoder(schemaMessage []byte) (_ *payloadDecoder, err error) {
	schema := wire.SinkSchema
	if schemaMessage != nil {
		schema, err = arrowipc.ParseSchema(schemaMessage)
		if err != nil {
			return nil, err
		}
	}
	if err := wire.CheckSinkSchema(schema); err != nil {
		return nil, err
	}
	reader, err := arrowipc.NewReader(schema, arrowipc.Limits{})
	return &payloadDecoder{reader}, err
}

// decode returns columns that alias body. The caller must release them.
func (d *payloadDecoder) decode(body *memory.Buffer) (payloadColumns, error) {
	batch, err := d.reader.Decode(body)
	if err != nil {
		return payloadColumns{}, err
	}
	return columnsOf(batch), nil
}

// sourceSchemaMessage returns the IPC message of wire.SourceSchema.
func sourceSchemaMessage(metadata []descriptor.Column, omitted func(name string) bool, errors bool) ([]byte, error) {
	return arrowipc.SchemaMessage(wire.SourceSchema(metadata, omitted, errors))
}
