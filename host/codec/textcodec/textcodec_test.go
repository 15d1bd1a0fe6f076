// SPDX-License-Identifier: Apache-2.0

package textcodec

import (
	"testing"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/types"
)

var line = types.Field{Name: "line", Type: types.Of(types.String), Optional: true}

func TestSchemaNeedsOneString(t *testing.T) {
	number := types.Field{Name: "n", Type: types.Of(types.I64)}
	for _, fields := range [][]types.Field{{number}, {number, line}} {
		if p, bad := Bind(types.NewSchema("s", fields)); p != nil || len(bad) != 1 {
			t.Errorf("%v is accepted", fields)
		}
	}
}

// Valid UTF-8 passes unchanged in both directions. Anything else, and null, is rejected.
func FuzzText(f *testing.F) {
	f.Add("")
	f.Add(" a\n\ufffd")
	f.Add("\ufffd\xff")
	f.Fuzz(func(t *testing.T, text string) {
		schema, mem := types.NewSchema("s", []types.Field{line}), memory.DefaultAllocator
		p, _ := Bind(schema)
		b := array.NewStringBuilder(mem)
		b.AppendNull()
		b.Append(text)
		encoded, err := p.NewEncoder().Encode(mem, array.NewRecordBatch(schema.Arrow(), []arrow.Array{b.NewArray()}, 2), nil)
		if err != nil || len(encoded.Rejects) != 1 || encoded.Payloads.ValueString(0) != text {
			t.Fatalf("%+v, %v", encoded, err)
		}
		decoded, err := p.NewDecoder().Decode(mem, encoded.Payloads, nil)
		switch valid := utf8.ValidString(text); {
		case err != nil, valid != (len(decoded.Rejects) == 0), valid && decoded.Columns[0].ValueStr(0) != text,
			!valid && !utf8.ValidString(text[:decoded.Rejects[0].Offset]):
			t.Fatalf("%+v, %v", decoded, err)
		}
	})
}
