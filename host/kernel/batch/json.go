// SPDX-License-Identifier: Apache-2.0

package batch

import (
	"encoding/base64"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// AppendMaskedJSON appends a row as a JSON object for people to read. Sensitive fields are "<masked>",
// BYTES are base64, and non-finite floats are the strings "NaN", "Infinity" and "-Infinity".
func AppendMaskedJSON(dst []byte, schema *types.Schema, columns []arrow.Array, row int) []byte {
	dst = append(dst, '{')
	for i, f := range schema.Fields() {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(appendQuoted(dst, f.External()), ':')
		if f.Sensitive {
			dst = append(dst, `"<masked>"`...)
		} else {
			dst = appendAnyValue(dst, columns[i], row)
		}
	}
	return append(dst, '}')
}

// appendAnyValue extends appendValue to the types that a key cannot have.
func appendAnyValue(dst []byte, column arrow.Array, row int) []byte {
	if column.IsValid(row) {
		switch c := column.(type) {
		case *array.Binary:
			return append(base64.StdEncoding.AppendEncode(append(dst, '"'), c.Value(row)), '"')
		case *array.Struct:
			dst = append(dst, '{')
			for i, f := range c.DataType().(*arrow.StructType).Fields() {
				dst = appendAnyValue(appendMemberName(dst, f.Name), c.Field(i), row)
			}
			return append(dst, '}')
		case *array.Map:
			dst = append(dst, '{')
			for i, end := c.ValueOffsets(row); i < end; i++ {
				dst = appendMemberName(dst, c.Keys().(*array.String).Value(int(i)))
				dst = appendAnyValue(dst, c.Items(), int(i))
			}
			return append(dst, '}')
		case array.ListLike:
			dst = append(dst, '[')
			first, end := c.ValueOffsets(row)
			for i := first; i < end; i++ {
				if i > first {
					dst = append(dst, ',')
				}
				dst = appendAnyValue(dst, c.ListValues(), int(i))
			}
			return append(dst, ']')
		}
	}
	return appendValue(dst, column, row)
}

// appendMemberName begins the next member of the open object at the end of dst.
func appendMemberName(dst []byte, name string) []byte {
	if dst[len(dst)-1] != '{' {
		dst = append(dst, ',')
	}
	return append(appendQuoted(dst, name), ':')
}
