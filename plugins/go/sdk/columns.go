// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"bytes"
	"errors"

	"github.com/nervix-go/nervix/plugins/go/descriptor"
	"github.com/nervix-go/nervix/plugins/go/internal/arrowipc"
	"github.com/nervix-go/nervix/plugins/go/internal/memory"
)

// This file takes the place of plugins/sdk/arrow.go.

// payloadColumns are the columns of a batch for a sink. Those of VALUES stay encoded in message.
type payloadColumns struct {
	ids     *arrowipc.Uint64Column
	payload *arrowipc.BinaryColumn
	headers *arrowipc.BinaryColumn // nil if the emitter writes none
	decoder *payloadDecoder
	message *memory.Buffer
}

func (c payloadColumns) release() { c.message.Release() }

// messages returns the IPC messages of the schema and the batch.
func (c payloadColumns) messages() ([][]byte, error) {
	return [][]byte{c.decoder.schemaMessage, c.message.Bytes()}, nil
}

// payloadDecoder reads the batches that the host sends to a sink.
type payloadDecoder struct {
	schemaMessage []byte
	hasHeaders    bool
}

// newPayloadDecoder returns a decoder for the schema in an IPC message. If that is nil, batches have
// only IDs and payloads.
func newPayloadDecoder(schemaMessage []byte) (*payloadDecoder, error) {
	if schemaMessage == nil {
		schemaMessage = arrowipc.SchemaMessage([]arrowipc.Field{
			{Name: "id", Type: arrowipc.Uint64},
			{Name: "payload", Type: arrowipc.Binary},
		})
	}
	names, err := arrowipc.FieldNames(schemaMessage)
	if err != nil {
		return nil, err
	}
	if len(names) < 2 || names[0] != "id" || names[1] != "payload" {
		return nil, errors.New("the schema of a sink must begin with the columns id and payload")
	}
	return &payloadDecoder{bytes.Clone(schemaMessage), names[len(names)-1] == descriptor.Headers.Name}, nil
}

// decode returns columns that alias body. The caller must release them.
func (d *payloadDecoder) decode(body *memory.Buffer) (c payloadColumns, err error) {
	rows, buffers, err := arrowipc.Buffers(body.Bytes())
	if err != nil {
		return c, err
	}
	// Each column begins with a validity buffer. The IDs then have values, and a binary column has offsets
	// and values.
	if len(buffers) < 5 {
		return c, errors.New("the batch of a sink lacks its IDs or payloads")
	}
	c.ids, err = arrowipc.NewUint64Column(rows, buffers[1])
	if err == nil {
		c.payload, err = arrowipc.NewBinaryColumn(rows, buffers[3], buffers[4])
	}
	if err == nil && d.hasHeaders {
		c.headers, err = arrowipc.NewBinaryColumn(rows, buffers[len(buffers)-2], buffers[len(buffers)-1])
	}
	if err != nil {
		return c, err
	}
	c.decoder, c.message = d, memory.SliceBuffer(body, 0, body.Len())
	return c, nil
}

// metadataTypes maps the base types of metadata columns to those of Arrow.
var metadataTypes = map[string]arrowipc.Type{
	descriptor.ColumnString:   arrowipc.String,
	descriptor.ColumnBytes:    arrowipc.Binary,
	descriptor.ColumnI32:      arrowipc.Int32,
	descriptor.ColumnI64:      arrowipc.Int64,
	descriptor.ColumnDatetime: arrowipc.Timestamp,
}

// sourceSchemaMessage returns the IPC message of the schema of a source: payload, position, the error column
// if withErrors is set, and the metadata columns that are not omitted.
func sourceSchemaMessage(metadata []descriptor.Column, omitted func(name string) bool, withErrors bool) ([]byte, error) {
	fields := []arrowipc.Field{{Name: "payload", Type: arrowipc.Binary}, {Name: "position", Type: arrowipc.Binary}}
	if withErrors {
		fields = append(fields, arrowipc.Field{Name: "error", Type: arrowipc.String, Nullable: true})
	}
	for _, c := range metadata {
		if !omitted(c.Name) {
			base, optional := c.Base()
			fields = append(fields, arrowipc.Field{Name: c.Name, Type: metadataTypes[base], Nullable: optional})
		}
	}
	return arrowipc.SchemaMessage(fields), nil
}
