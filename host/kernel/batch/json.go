// SPDX-License-Identifier: Apache-2.0

package batch

import (
	"encoding/base64"
	"math"
	"strconv"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// JSONStyle selects how floats, dates and the null members of structs are written as JSON.
type JSONStyle uint8

const (
	// keyStyle writes floats like %g, and null members. Keys are stored in it, so it must not change.
	keyStyle JSONStyle = iota
	// CodecStyle follows the JSON codec: it uses exponents only for very small and very large floats,
	// and omits null members.
	CodecStyle
	// DateStyle is CodecStyle, but writes a DATE as 2026-03-01. The others write its midnight.
	DateStyle
)

// AppendMaskedJSON appends a row as a JSON object for people to read. Sensitive fields are "<masked>",
// BYTES are base64, and non-finite floats are the strings "NaN", "Infinity" and "-Infinity".
func AppendMaskedJSON(dst []byte, schema *types.Schema, columns []arrow.Array, row int) []byte {
	dst = append(dst, '{')
	for i, f := range schema.Fields() {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(AppendJSONString(dst, f.External()), ':')
		if f.Sensitive {
			dst = append(dst, `"<masked>"`...)
		} else {
			dst = keyStyle.appendNullable(dst, columns[i], row)
		}
	}
	return append(dst, '}')
}

// AppendValue appends the value of a column at a row, which must not be null.
func (s JSONStyle) AppendValue(dst []byte, column arrow.Array, row int) []byte {
	switch c := column.(type) {
	case *array.Int8:
		return strconv.AppendInt(dst, int64(c.Value(row)), 10)
	case *array.Int16:
		return strconv.AppendInt(dst, int64(c.Value(row)), 10)
	case *array.Int32:
		return strconv.AppendInt(dst, int64(c.Value(row)), 10)
	case *array.Int64:
		return strconv.AppendInt(dst, c.Value(row), 10)
	case *array.Uint8:
		return strconv.AppendUint(dst, uint64(c.Value(row)), 10)
	case *array.Uint16:
		return strconv.AppendUint(dst, uint64(c.Value(row)), 10)
	case *array.Uint32:
		return strconv.AppendUint(dst, uint64(c.Value(row)), 10)
	case *array.Uint64:
		return strconv.AppendUint(dst, c.Value(row), 10)
	case *array.Float32:
		return s.appendFloat(dst, float64(c.Value(row)), 32)
	case *array.Float64:
		return s.appendFloat(dst, c.Value(row), 64)
	case *array.Decimal128:
		return decimal.AppendRow(dst, c.Data(), row)
	case *array.Boolean:
		return strconv.AppendBool(dst, c.Value(row))
	case *array.String:
		return AppendJSONString(dst, c.Value(row))
	case *array.Binary:
		return append(base64.StdEncoding.AppendEncode(append(dst, '"'), c.Value(row)), '"')
	case *array.Timestamp:
		if !types.IsWide(c.DataType()) {
			return appendInstant(dst, time.Unix(0, int64(c.Value(row))))
		}
		t := temporal.Timestamp(c.Value(row))
		if !t.Finite() {
			return append(t.Append(append(dst, '"')), '"')
		}
		return appendInstant(dst, t.Time())
	case *array.Date32:
		dst = temporal.Date(c.Value(row)).Append(append(dst, '"'))
		if s != DateStyle {
			dst = append(dst, "T00:00:00+00:00"...)
		}
		return append(dst, '"')
	case *array.Time64:
		return append(temporal.Time(c.Value(row)).Append(append(dst, '"')), '"')
	case *array.MonthDayNanoInterval:
		return append(temporal.Interval(c.Value(row)).Append(append(dst, '"')), '"')
	case *array.Struct:
		dst = append(dst, '{')
		for i := range c.NumField() {
			if s == keyStyle || c.Field(i).IsValid(row) {
				dst = appendMemberName(dst, c.DataType().(*arrow.StructType).Field(i).Name)
				dst = s.appendNullable(dst, c.Field(i), row)
			}
		}
		return append(dst, '}')
	case *array.Map:
		dst = append(dst, '{')
		for i, end := c.ValueOffsets(row); i < end; i++ {
			dst = appendMemberName(dst, c.Keys().(*array.String).Value(int(i)))
			dst = s.appendNullable(dst, c.Items(), int(i))
		}
		return append(dst, '}')
	}
	list := column.(array.ListLike)
	from, to := list.ValueOffsets(row)
	dst = append(dst, '[')
	for i := from; i < to; i++ {
		if i > from {
			dst = append(dst, ',')
		}
		dst = s.appendNullable(dst, list.ListValues(), int(i))
	}
	return append(dst, ']')
}

func (s JSONStyle) appendNullable(dst []byte, elements arrow.Array, i int) []byte {
	if elements.IsNull(i) {
		return append(dst, "null"...)
	}
	return s.AppendValue(dst, elements, i)
}

// appendMemberName begins the next member of the open object at the end of dst.
func appendMemberName(dst []byte, name string) []byte {
	if dst[len(dst)-1] != '{' {
		dst = append(dst, ',')
	}
	return append(AppendJSONString(dst, name), ':')
}

func (s JSONStyle) appendFloat(dst []byte, x float64, bits int) []byte {
	switch abs := math.Abs(x); {
	case math.IsNaN(x):
		return append(dst, `"NaN"`...)
	case math.IsInf(x, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(x, -1):
		return append(dst, `"-Infinity"`...)
	case s == keyStyle && x == 0:
		return append(dst, '0') // both zeros are one key
	case s == keyStyle:
		return strconv.AppendFloat(dst, x, 'g', -1, bits)
	case abs != 0 && (abs < 1e-6 || abs >= 1e21):
		return strconv.AppendFloat(dst, x, 'e', -1, bits)
	}
	return strconv.AppendFloat(dst, x, 'f', -1, bits)
}

// appendInstant writes RFC 3339 with 0, 3, 6 or 9 fraction digits as needed.
func appendInstant(dst []byte, t time.Time) []byte {
	layout := `"2006-01-02T15:04:05.000000000-07:00"`
	switch ns := t.Nanosecond(); {
	case ns == 0:
		layout = `"2006-01-02T15:04:05-07:00"`
	case ns%1e6 == 0:
		layout = `"2006-01-02T15:04:05.000-07:00"`
	case ns%1e3 == 0:
		layout = `"2006-01-02T15:04:05.000000-07:00"`
	}
	return t.UTC().AppendFormat(dst, layout)
}

// AppendJSONString appends s in quotes, without validating UTF-8. Stored keys depend on its escapes.
func AppendJSONString(dst []byte, s string) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	start := 0
	for i := range len(s) {
		c := s[i]
		if c >= ' ' && c != '"' && c != '\\' {
			continue
		}
		dst, start = append(dst, s[start:i]...), i+1
		switch c {
		case '"', '\\':
			dst = append(dst, '\\', c)
		case '\n':
			dst = append(dst, `\n`...)
		case '\r':
			dst = append(dst, `\r`...)
		case '\t':
			dst = append(dst, `\t`...)
		default:
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		}
	}
	return append(append(dst, s[start:]...), '"')
}
