// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"encoding/binary"
	"os"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Starting the lake connectors takes longer than a small query, and would be repeated for each file. So this file
// reads the usual schemas itself. It must describe them exactly as those connectors do, and reports no errors.

// readFooter returns the start of a Parquet file's footer, or nil. The schema comes before the row groups.
func readFooter(file *os.File) []byte {
	const maxSchemaBytes = 256 << 10
	var tail [8]byte
	info, err := file.Stat()
	if err == nil {
		_, err = file.ReadAt(tail[:], info.Size()-8)
	}
	if err != nil || string(tail[4:]) != "PAR1" {
		return nil
	}
	length := int64(binary.LittleEndian.Uint32(tail[:]))
	footer := make([]byte, min(length, maxSchemaBytes))
	if _, err := file.ReadAt(footer, info.Size()-8-length); err != nil {
		return nil
	}
	return footer
}

// The types of Thrift's compact protocol that a schema uses.
const (
	thriftTrue   = 1
	thriftFalse  = 2
	thriftByte   = 3
	thriftI32    = 5
	thriftBinary = 8
	thriftList   = 9
	thriftStruct = 12
)

// thriftFields has the fields of a struct by number. Each is a bool, int64, string or thriftFields.
type thriftFields map[int64]any

type thriftReader struct {
	rest   []byte
	failed bool
}

func (r *thriftReader) take(n uint64) []byte {
	if n > uint64(len(r.rest)) {
		r.failed = true
		return []byte{0}
	}
	taken := r.rest[:n]
	r.rest = r.rest[n:]
	return taken
}

func (r *thriftReader) unsigned() uint64 {
	value, n := binary.Uvarint(r.rest)
	r.failed = r.failed || n <= 0
	r.rest = r.rest[max(n, 0):]
	return value
}

// fields reads a struct with at most depth levels of structs inside it.
func (r *thriftReader) fields(depth int) thriftFields {
	fields, number := thriftFields{}, int64(0)
	for header := r.take(1)[0]; header != 0 && !r.failed; header = r.take(1)[0] {
		number += int64(header >> 4)
		switch kind := header & 0xf; {
		case header>>4 == 0: // the long form, for field numbers that are far apart
			r.failed = true
		case kind == thriftTrue || kind == thriftFalse:
			fields[number] = kind == thriftTrue
		case kind == thriftByte:
			fields[number] = int64(r.take(1)[0])
		case kind == thriftI32:
			zigzag := r.unsigned()
			fields[number] = int64(zigzag>>1) ^ -int64(zigzag&1)
		case kind == thriftBinary:
			fields[number] = string(r.take(r.unsigned()))
		case kind == thriftStruct && depth > 0:
			fields[number] = r.fields(depth - 1)
		default:
			r.failed = true
		}
	}
	return fields
}

// number returns an integer field, or -1 if it is missing.
func (f thriftFields) number(field int64) int64 {
	if n, ok := f[field].(int64); ok {
		return n
	}
	return -1
}

// The fields of a SchemaElement.
const (
	elementType       = 1
	elementRepetition = 3
	elementName       = 4
	elementChildren   = 5
	elementConverted  = 6
	elementScale      = 7
	elementPrecision  = 8
	elementLogical    = 10
)

// flatColumns returns the columns of a footer, or nil unless all have common scalar types.
func flatColumns(footer []byte) (columns []Column) {
	// The first field is the version, and the second a list with the root and the columns.
	const nextField, longList, logicalDepth = 1 << 4, 15, 4
	r := &thriftReader{rest: footer}
	version := r.take(1)[0]
	r.unsigned()
	schema, list := r.take(1)[0], r.take(1)[0]
	count := uint64(list >> 4)
	if count == longList {
		count = r.unsigned()
	}
	children := r.fields(0).number(elementChildren)
	if version != nextField|thriftI32 || schema != nextField|thriftList || uint64(children+1) != count {
		return nil
	}
	for range children {
		const required, optional = 0, 1
		element := r.fields(logicalDepth)
		name, _ := element[elementName].(string)
		repetition := element.number(elementRepetition)
		c := Column{Name: name, Type: scalarType(element), Optional: repetition == optional}
		if r.failed || c.Type == "" || !utf8.ValidString(name) || !c.Optional && repetition != required {
			return nil
		}
		if c.Type == sqlDate {
			c.Type, c.TimeType, c.SQLType = "DATETIME", sqlDate, sqlDate
		}
		columns = append(columns, c)
	}
	return columns
}

// scalarType returns the NSPL type of a SchemaElement, or "" if it is not a common one.
func scalarType(element thriftFields) string {
	// The physical types, the converted types, and the members of the union LogicalType.
	const (
		none                                                                      = -1
		boolean, integer, long, float, double, binaryType, fixed                  = 0, 1, 2, 4, 5, 6, 7
		asText, asDecimal, asDate, asMillis, asMicros, asInteger, asLong          = 0, 5, 6, 9, 10, 17, 18
		logicalText, logicalDecimal, logicalDate, logicalTimestamp, logicalNumber = 1, 5, 6, 8, 10
	)
	physical, converted := element.number(elementType), element.number(elementConverted)
	logical, _ := element[elementLogical].(thriftFields)
	is := func(convertedType, logicalType int64) bool {
		return converted == convertedType && (logical == nil || logical[logicalType] != nil)
	}
	precision, scale := element.number(elementPrecision), element.number(elementScale)
	switch {
	case is(none, none):
		return map[int64]string{boolean: "BOOL", integer: "I32", long: "I64", float: "F32", double: "F64"}[physical]
	case physical == integer && is(asInteger, logicalNumber):
		return "I32"
	case physical == long && is(asLong, logicalNumber):
		return "I64"
	case physical == binaryType && is(asText, logicalText):
		return "STRING"
	case physical == integer && is(asDate, logicalDate):
		return sqlDate
	case physical == long && (logical[logicalTimestamp] != nil || is(asMillis, none) || is(asMicros, none)):
		return "DATETIME"
	case physical != integer && physical != long && physical != fixed:
	case is(asDecimal, logicalDecimal) && 0 <= scale && max(scale, 1) <= precision && precision <= decimal.MaxPrecision:
		return types.DecimalOf(int(precision), int(scale)).String()
	}
	return ""
}
