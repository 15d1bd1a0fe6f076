// SPDX-License-Identifier: Apache-2.0

package clickhouse

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/connectors/database/sinkrows"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// noValue, in a list of rows, stands for null, or for any valid value if the type has no null.
const noValue = -1

// failFunc receives the index, in a list of rows, of a value that the type cannot hold.
type failFunc func(i int, reason string)

// encoder writes a column in the Native format.
type encoder struct {
	// wireType is the column's type without LowCardinality, which the server adds by itself.
	wireType string
	// prefix precedes the data of the outermost type.
	prefix []byte
	// nullable means that noValue is written as null, or as an empty container.
	nullable bool
	// encode appends the given rows of a. Its output is invalid if it calls fail.
	encode func(dst []byte, a arrow.Array, rows []int32, fail failFunc) []byte
}

// conversion has the rules by which values become those of a column.
type conversion struct {
	// exact forbids rounding, which could make different keys equal.
	exact bool
	// allYears means that Date32 and DateTime64 hold the years 1 to 9999, and not only 1900 to 2299.
	allYears bool
}

// encoder returns nil if a column of the given type cannot take values of type from.
func (c conversion) encoder(from types.Type, to string) *encoder {
	t := parseColumnType(to)
	switch {
	case t.family == "Nullable" && len(t.arguments) == 1:
		return nullableEncoder(c.encoder(from, t.arguments[0]))
	case t.family == "Array" && len(t.arguments) == 1 && from.Scalar == types.List:
		item := c.encoder(*from.Elem, t.arguments[0])
		if item == nil {
			return nil
		}
		return c.listEncoder("Array("+item.wireType+")", item)
	case t.family == "Map" && from.Scalar == types.Map:
		members := []types.Member{{Type: types.Of(types.String)}, {Type: *from.Elem}}
		entry := c.tupleEncoder(members, t.arguments)
		if entry == nil {
			return nil
		}
		return c.listEncoder("Map"+strings.TrimPrefix(entry.wireType, "Tuple"), entry)
	case t.family == "Tuple" && from.Scalar == types.Struct:
		return c.tupleEncoder(from.Members, t.arguments)
	}
	return c.scalarEncoder(from, t)
}

// nullableEncoder writes a byte for each row that is 1 for null, and then a value for each row.
func nullableEncoder(inner *encoder) *encoder {
	if inner == nil {
		return nil
	}
	e := &encoder{wireType: "Nullable(" + inner.wireType + ")", prefix: inner.prefix, nullable: true}
	e.encode = func(dst []byte, a arrow.Array, rows []int32, fail failFunc) []byte {
		rows = withoutNulls(a, rows)
		for _, row := range rows {
			dst = appendBool(dst, row == noValue)
		}
		return inner.encode(dst, a, rows, fail)
	}
	return e
}

// withoutNulls returns rows with noValue in place of those that are null in a.
func withoutNulls(a arrow.Array, rows []int32) []int32 {
	if a.NullN() == 0 {
		return rows
	}
	rows = slices.Clone(rows)
	for i, row := range rows {
		if row != noValue && a.IsNull(int(row)) {
			rows[i] = noValue
		}
	}
	return rows
}

// listEncoder writes the end offset of each row, and then all items. Null becomes the empty list.
func (c conversion) listEncoder(wireType string, item *encoder) *encoder {
	e := &encoder{wireType: wireType, prefix: item.prefix, nullable: true}
	e.encode = func(dst []byte, a arrow.Array, rows []int32, fail failFunc) []byte {
		list := a.(array.ListLike)
		var items []int32
		ends := make([]int, len(rows))
		for i, row := range withoutNulls(a, rows) {
			if row != noValue {
				for at, end := list.ValueOffsets(int(row)); at < end; at++ {
					items = append(items, int32(at))
				}
			} else if c.exact && rows[i] != noValue {
				fail(i, sinkrows.Inexact)
			}
			ends[i] = len(items)
			dst = binary.LittleEndian.AppendUint64(dst, uint64(len(items)))
		}
		return item.encode(dst, list.ListValues(), items, func(at int, reason string) {
			i, _ := slices.BinarySearch(ends, at+1)
			fail(i, "has an element that "+reason)
		})
	}
	return e
}

// tupleEncoder writes one element after the other. It matches them with members by name if they have
// names, and otherwise by position. Null becomes a tuple of nulls.
func (c conversion) tupleEncoder(members []types.Member, elements []string) *encoder {
	if len(members) != len(elements) {
		return nil
	}
	e := &encoder{nullable: true}
	var encoders []*encoder
	var fields []int
	var wireTypes []string
	for field, element := range elements {
		label := ""
		if name, rest := cutName(element); strings.HasPrefix(rest, " ") {
			field = slices.IndexFunc(members, func(m types.Member) bool { return strings.EqualFold(m.Name, name) })
			label, element = quoteName(name)+" ", strings.TrimSpace(rest)
		}
		if field < 0 || slices.Contains(fields, field) {
			return nil
		}
		inner := c.encoder(members[field].Type, element)
		if inner == nil {
			return nil
		}
		encoders = append(encoders, inner)
		fields = append(fields, field)
		wireTypes = append(wireTypes, label+inner.wireType)
		e.prefix = append(e.prefix, inner.prefix...)
		e.nullable = e.nullable && inner.nullable
	}
	e.wireType = columnType{"Tuple", wireTypes}.String()
	e.encode = func(dst []byte, a arrow.Array, rows []int32, fail failFunc) []byte {
		valid := withoutNulls(a, rows)
		for i := range rows {
			if valid[i] != rows[i] && (c.exact || !e.nullable) {
				fail(i, nullReason)
			}
		}
		for i, inner := range encoders {
			dst = inner.encode(dst, a.(*array.Struct).Field(fields[i]), valid, fail)
		}
		return dst
	}
	return e
}

const nullReason = "is null, but the column is not Nullable"

// scalarEncoder writes one value after the other.
func (c conversion) scalarEncoder(from types.Type, to columnType) *encoder {
	format := c.scalarFormat(from, to)
	if format.bind == nil {
		return nil
	}
	e := &encoder{wireType: to.String()}
	if to.family == "JSON" {
		const serializedAsText = 1
		e.prefix = binary.LittleEndian.AppendUint64(nil, serializedAsText)
	}
	reason := "does not fit " + to.family
	if c.exact {
		reason = sinkrows.Inexact
	}
	e.encode = func(dst []byte, a arrow.Array, rows []int32, fail failFunc) []byte {
		appendValue, hasNulls := format.bind(a), a.NullN() > 0
		for i, row := range rows {
			ok := true
			switch {
			case row == noValue:
				dst = append(dst, format.placeholder...)
			case hasNulls && a.IsNull(int(row)):
				fail(i, nullReason)
			default:
				dst, ok = appendValue(dst, int(row))
			}
			if !ok {
				fail(i, reason)
			}
		}
		return dst
	}
	return e
}

func appendBool(dst []byte, b bool) []byte {
	if b {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func appendString[T string | []byte](dst []byte, text T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(text))), text...)
}
