// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// SinkSchema is the schema of batches to a sink.
var SinkSchema = arrow.NewSchema([]arrow.Field{
	{Name: "id", Type: arrow.PrimitiveTypes.Uint64},
	{Name: "payload", Type: arrow.BinaryTypes.Binary},
}, nil)

// SourceSchema returns the schema of batches from a source: payload, position, the error column if
// errors is set, and the metadata columns that are not omitted.
func SourceSchema(metadata []descriptor.Column, omitted func(name string) bool, errors bool) *arrow.Schema {
	fields := []arrow.Field{
		{Name: "payload", Type: arrow.BinaryTypes.Binary},
		{Name: "position", Type: arrow.BinaryTypes.Binary},
	}
	if errors {
		fields = append(fields, arrow.Field{Name: "error", Type: arrow.BinaryTypes.String, Nullable: true})
	}
	for _, c := range metadata {
		if !omitted(c.Name) {
			base, optional := c.Base()
			fields = append(fields, arrow.Field{Name: c.Name, Type: ColumnType(base), Nullable: optional})
		}
	}
	return arrow.NewSchema(fields, nil)
}

// ColumnType returns the Arrow type of a metadata column of the given base type.
func ColumnType(t string) arrow.DataType {
	switch t {
	case descriptor.ColumnI64:
		return arrow.PrimitiveTypes.Int64
	case descriptor.ColumnI32:
		return arrow.PrimitiveTypes.Int32
	case descriptor.ColumnBytes:
		return arrow.BinaryTypes.Binary
	case descriptor.ColumnDatetime:
		return types.TimestampNS
	}
	return arrow.BinaryTypes.String
}
