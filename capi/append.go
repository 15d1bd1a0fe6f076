// SPDX-License-Identifier: Apache-2.0

package main

// #include "rows.h"
import "C"

import (
	"fmt"
	"strings"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
)

// appenderStream fits an appender to the other streams. It has nothing to wait for.
type appenderStream struct{ *client.Appender }

func (appenderStream) Notify(func(bool)) {}

// appendArray appends a struct array of any length. A nil schema stands for that of the appender.
func appendArray(a *client.Appender, schema *C.struct_ArrowSchema, rows *C.struct_ArrowArray) error {
	given := a.Schema()
	if schema != nil {
		var problem string
		given, problem = importSchema(given, schema)
		if problem != "" {
			return newFailure(C.NX_ERR_SCHEMA, fault.BatchInvalid, problem)
		}
	}
	if problem := checkShape(rows, 1, given.NumFields(), "a struct array of the table's columns"); problem != "" {
		return newFailure(C.NX_ERR_SCHEMA, fault.BatchInvalid, "the batch "+problem)
	}
	for from := C.int64_t(0); from < rows.length; from += client.MaxBatchRows {
		window := *rows
		window.offset, window.length = rows.offset+from, min(rows.length-from, client.MaxBatchRows)
		record, err := importRecord(given, &window)
		if err != nil {
			return err
		}
		err = a.Append(record)
		record.Release()
		if err != nil {
			return lostAsEnded(err)
		}
	}
	return nil
}

// importSchema compares the host's schema with that of a table. It returns the table's with the host's
// decimal types, which the client converts, or what is wrong.
func importSchema(table *arrow.Schema, schema *C.struct_ArrowSchema) (_ *arrow.Schema, problem string) {
	fields := table.Fields()
	columns := childSchemas(schema)
	if C.GoString(schema.format) != "+s" || len(columns) != len(fields) {
		return nil, fmt.Sprintf("the schema is not a struct of the table's %d columns", len(fields))
	}
	for i, column := range columns {
		name, format := C.GoString(column.name), C.GoString(column.format)
		if !strings.EqualFold(name, fields[i].Name) {
			return nil, fmt.Sprintf("column %d is named %q, and the table expects %q", i, name, fields[i].Name)
		}
		var t arrow.Decimal128Type
		_, err := fmt.Sscanf(format, "d:%d,%d", &t.Precision, &t.Scale)
		isDecimal := err == nil && 0 <= t.Scale && t.Scale <= t.Precision && t.Precision <= decimal.MaxPrecision
		if isDecimal && fields[i].Type.ID() == arrow.DECIMAL128 {
			fields[i].Type = &t
		}
		if !describesType(column, fields[i].Type) {
			return nil, fmt.Sprintf("column %s has the Arrow format %q, and the table needs %q (%s)",
				name, format, formatOf(fields[i].Type), fields[i].Type)
		}
	}
	return arrow.NewSchema(fields, nil), ""
}

// describesType reports whether arrays of a schema can be read as a type. A time zone does not change the
// values, and 128 bits is the default width of a decimal.
func describesType(schema *C.struct_ArrowSchema, t arrow.DataType) bool {
	format, parts, children := C.GoString(schema.format), partsOf(t), childSchemas(schema)
	matches := format == formatOf(t) ||
		t.ID() == arrow.DECIMAL128 && format == formatOf(t)+",128" ||
		t.ID() == arrow.TIMESTAMP && strings.HasPrefix(format, "tsn:")
	if !matches || schema.dictionary != nil || len(children) != len(parts) {
		return false
	}

	// Libraries differ in how they name the elements of lists, and the keys and values of maps.
	if t.ID() == arrow.MAP {
		parts, children = partsOf(parts[0].Type), childSchemas(children[0])
	}
	for i, part := range parts {
		if i >= len(children) || !describesType(children[i], part.Type) {
			return false
		}
		if t.ID() == arrow.STRUCT && C.GoString(children[i].name) != part.Name {
			return false
		}
	}
	return true
}

// childSchemas returns nil if the list of children is malformed.
func childSchemas(schema *C.struct_ArrowSchema) []*C.struct_ArrowSchema {
	if schema.n_children <= 0 || schema.n_children > maxElements || schema.children == nil {
		return nil
	}
	children := unsafe.Slice(schema.children, schema.n_children)
	for _, child := range children {
		if child == nil {
			return nil
		}
	}
	return children
}
