// SPDX-License-Identifier: Apache-2.0

package batch

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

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
		dst = AppendJSONString(dst, string(f.schema.Field(i).StoredAs()))
		dst = append(dst, ':')
		if columns[i].IsNull(row) {
			dst = append(dst, "null"...)
		} else {
			dst = keyStyle.AppendValue(dst, columns[i], row)
		}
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
