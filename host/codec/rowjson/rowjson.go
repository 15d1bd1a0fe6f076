// SPDX-License-Identifier: Apache-2.0

// Package rowjson writes rows as JSON objects for people and programs that watch a relay.
package rowjson

import (
	"encoding/base64"
	"math"
	"strconv"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Writer writes rows in the form of the JSON codec. The codec itself cannot be used: it rejects
// rows with NaN or infinity, which a reader must still see, and it has no withheld values.
type Writer struct {
	names    []string // each is `"name":`
	withheld []bool
}

// NewWriter returns a writer for records with these fields. With withhold set, sensitive fields are
// written as "<masked>".
func NewWriter(fields []types.Field, withhold bool) *Writer {
	w := &Writer{}
	for _, f := range fields {
		w.names = append(w.names, string(appendJSONString(nil, f.External()))+":")
		w.withheld = append(w.withheld, withhold && f.Sensitive)
	}
	return w
}

// AppendRow appends one row, without its null fields.
func (w *Writer) AppendRow(dst []byte, record arrow.RecordBatch, row int) []byte {
	dst = append(dst, '{')
	start := len(dst)
	for i, column := range record.Columns() {
		if !w.withheld[i] && column.IsNull(row) {
			continue
		}
		if len(dst) > start {
			dst = append(dst, ',')
		}
		if dst = append(dst, w.names[i]...); w.withheld[i] {
			dst = append(dst, `"<masked>"`...)
		} else {
			dst = appendJSONValue(dst, column, row)
		}
	}
	return append(dst, '}')
}

func appendJSONValue(dst []byte, column arrow.Array, row int) []byte {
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
		return appendJSONFloat(dst, float64(c.Value(row)), 32)
	case *array.Float64:
		return appendJSONFloat(dst, c.Value(row), 64)
	case *array.Decimal128:
		return decimal.AppendRow(dst, c.Data(), row)
	case *array.Boolean:
		return strconv.AppendBool(dst, c.Value(row))
	case *array.String:
		return appendJSONString(dst, c.Value(row))
	case *array.Binary:
		return append(base64.StdEncoding.AppendEncode(append(dst, '"'), c.Value(row)), '"')
	case *array.Timestamp:
		return appendJSONTime(dst, int64(c.Value(row)))
	case *array.Struct:
		dst = append(dst, '{')
		for i := range c.NumField() {
			if c.Field(i).IsValid(row) {
				dst = appendMemberName(dst, c.DataType().(*arrow.StructType).Field(i).Name)
				dst = appendJSONValue(dst, c.Field(i), row)
			}
		}
		return append(dst, '}')
	case *array.Map:
		dst = append(dst, '{')
		for i, end := c.ValueOffsets(row); i < end; i++ {
			dst = appendMemberName(dst, c.Keys().(*array.String).Value(int(i)))
			dst = appendElement(dst, c.Items(), int(i))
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
		dst = appendElement(dst, list.ListValues(), int(i))
	}
	return append(dst, ']')
}

func appendElement(dst []byte, elements arrow.Array, i int) []byte {
	if elements.IsNull(i) {
		return append(dst, "null"...)
	}
	return appendJSONValue(dst, elements, i)
}

// appendMemberName begins the next member of the open object at the end of dst.
func appendMemberName(dst []byte, name string) []byte {
	if dst[len(dst)-1] != '{' {
		dst = append(dst, ',')
	}
	return append(appendJSONString(dst, name), ':')
}

func appendJSONFloat(dst []byte, x float64, bits int) []byte {
	switch abs := math.Abs(x); {
	case math.IsNaN(x):
		return append(dst, `"NaN"`...)
	case math.IsInf(x, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(x, -1):
		return append(dst, `"-Infinity"`...)
	case abs != 0 && (abs < 1e-6 || abs >= 1e21):
		return strconv.AppendFloat(dst, x, 'e', -1, bits)
	}
	return strconv.AppendFloat(dst, x, 'f', -1, bits)
}

// appendJSONTime writes RFC 3339 with 0, 3, 6 or 9 fractional digits.
func appendJSONTime(dst []byte, ns int64) []byte {
	layout := `"2006-01-02T15:04:05.000000000`
	for n := ns; n%1000 == 0 && layout[len(layout)-1] == '0'; n /= 1000 {
		layout = layout[:len(layout)-3]
	}
	if layout[len(layout)-1] == '.' {
		layout = layout[:len(layout)-1]
	}
	return append(time.Unix(0, ns).UTC().AppendFormat(dst, layout), `+00:00"`...)
}

// appendJSONString quotes valid UTF-8.
func appendJSONString(dst []byte, s string) []byte {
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
