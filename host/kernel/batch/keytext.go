// SPDX-License-Identifier: Apache-2.0

package batch

import (
	"math"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// KeyForm writes the canonical text of the keys of one branch declaration: a compact JSON object with the fields sorted by name, integers
// as numbers, DATETIME as RFC 3339, null kept. It is immutable.
type KeyForm struct {
	branch ident.Name
	schema *types.Schema
	order  []int
	widths []int // bytes of each packed field; 0 for text
	// display writes the current names of the fields. It is nil if those are their storage names.
	display *KeyForm
}

// NewKeyForm makes the form of a branch over its key schema.
func NewKeyForm(branch ident.Name, schema *types.Schema) *KeyForm {
	f := &KeyForm{branch: branch, schema: schema}
	for i := range schema.Len() {
		f.order = append(f.order, i)
		f.widths = append(f.widths, (bitWidth(schema.Arrow().Field(i).Type)+7)/8)
	}
	slices.SortFunc(f.order, func(a, b int) int {
		return compareNames(schema.Field(a).StoredAs(), schema.Field(b).StoredAs())
	})
	if schema.HasRenamedFields() {
		fields := slices.Clone(schema.Fields())
		for i := range fields {
			fields[i].StorageName = ""
		}
		f.display = NewKeyForm(branch, types.NewSchema(schema.Name(), fields))
	}
	return f
}

func compareNames(a, b ident.Name) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	default:
		return 0
	}
}

// AppendText appends the canonical text of one row of the key columns, which are in schema order.
func (f *KeyForm) AppendText(dst []byte, columns []arrow.Array, row int) []byte {
	dst = append(dst, '{')
	for n, i := range f.order {
		if n > 0 {
			dst = append(dst, ',')
		}
		dst = appendQuoted(dst, string(f.schema.Field(i).StoredAs()))
		dst = append(dst, ':')
		dst = appendValue(dst, columns[i], row)
	}
	return append(dst, '}')
}

// Key makes the key of one row; text is its canonical text.
func (f *KeyForm) Key(text string, columns []arrow.Array, row int) *Key {
	return f.key(text, string(pack(nil, f.read(nil, columns), row)))
}

// DisplayText returns the text of the key for users and guests. Unlike Text, it has the current names of
// renamed fields.
func (k *Key) DisplayText() string {
	if k.form == nil || k.form.display == nil {
		return k.Text
	}
	return k.TextIn(k.form.display)
}

// TextIn returns the text of the key in a form whose schema differs from the key's only in its names.
func (k *Key) TextIn(form *KeyForm) string {
	columns := make([]arrow.Array, k.form.schema.Len())
	for c := range columns {
		columns[c] = KeyColumn(OneGroup(k, 1), c, memory.DefaultAllocator)
		defer columns[c].Release()
	}
	return string(form.AppendText(nil, columns, 0))
}

func (f *KeyForm) key(text, values string) *Key {
	return &Key{Branch: f.branch, Text: text, Hash: HashKey(f.branch, text), values: values, form: f}
}

func appendValue(dst []byte, column arrow.Array, row int) []byte {
	if column.IsNull(row) {
		return append(dst, "null"...)
	}
	switch c := column.(type) {
	case *array.String:
		return appendQuoted(dst, c.Value(row))
	case *array.Boolean:
		return strconv.AppendBool(dst, c.Value(row))
	case *array.Int64:
		return strconv.AppendInt(dst, c.Value(row), 10)
	case *array.Int32:
		return strconv.AppendInt(dst, int64(c.Value(row)), 10)
	case *array.Int16:
		return strconv.AppendInt(dst, int64(c.Value(row)), 10)
	case *array.Int8:
		return strconv.AppendInt(dst, int64(c.Value(row)), 10)
	case *array.Uint64:
		return strconv.AppendUint(dst, c.Value(row), 10)
	case *array.Uint32:
		return strconv.AppendUint(dst, uint64(c.Value(row)), 10)
	case *array.Uint16:
		return strconv.AppendUint(dst, uint64(c.Value(row)), 10)
	case *array.Uint8:
		return strconv.AppendUint(dst, uint64(c.Value(row)), 10)
	case *array.Float64:
		return appendFloat(dst, c.Value(row), 64)
	case *array.Float32:
		return appendFloat(dst, float64(c.Value(row)), 32)
	case *array.Decimal128:
		return decimal.AppendRow(dst, c.Data(), row)
	case *array.Timestamp:
		return appendInstant(dst, int64(c.Value(row)))
	default:
		panic("batch: no key text for columns of type " + column.DataType().String())
	}
}

func appendFloat(dst []byte, v float64, bits int) []byte {
	switch {
	case math.IsNaN(v):
		return append(dst, `"NaN"`...)
	case math.IsInf(v, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(v, -1):
		return append(dst, `"-Infinity"`...)
	case v == 0:
		return append(dst, '0') // both zeros are one key
	default:
		return strconv.AppendFloat(dst, v, 'g', -1, bits)
	}
}

// appendInstant writes RFC 3339 with 0, 3, 6 or 9 fraction digits as needed.
func appendInstant(dst []byte, ns int64) []byte {
	layout := `"2006-01-02T15:04:05.000000000-07:00"`
	switch {
	case ns%1e9 == 0:
		layout = `"2006-01-02T15:04:05-07:00"`
	case ns%1e6 == 0:
		layout = `"2006-01-02T15:04:05.000-07:00"`
	case ns%1e3 == 0:
		layout = `"2006-01-02T15:04:05.000000-07:00"`
	}
	return time.Unix(0, ns).UTC().AppendFormat(dst, layout)
}

const hexDigits = "0123456789abcdef"

// appendQuoted writes a JSON string with the shortest escapes.
func appendQuoted(dst []byte, s string) []byte {
	dst = append(dst, '"')
	for i := 0; i < len(s); {
		c := s[i]
		switch {
		case c >= utf8.RuneSelf:
			_, n := utf8.DecodeRuneInString(s[i:])
			dst = append(dst, s[i:i+n]...)
			i += n
			continue
		case c == '"' || c == '\\':
			dst = append(dst, '\\', c)
		case c == '\n':
			dst = append(dst, '\\', 'n')
		case c == '\r':
			dst = append(dst, '\\', 'r')
		case c == '\t':
			dst = append(dst, '\\', 't')
		case c < 0x20:
			dst = append(dst, '\\', 'u', '0', '0', hexDigits[c>>4], hexDigits[c&15])
		default:
			dst = append(dst, c)
		}
		i++
	}
	return append(dst, '"')
}
