// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"encoding/json"
	"io"
	"os"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/parquet/schema"

	"github.com/nervix-go/nervix/connectors/lake/convert"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Describe writes the columns of a file as a JSON array, for `nervix init`. Structs are replaced by
// their members. Type is the NSPL type that keeps the values, or empty if there is none.
func Describe(out io.Writer, file *os.File) (err error) {
	defer catch(&err)
	info, err := file.Stat()
	if err != nil {
		return err
	}
	r, err := openColumns(file, info.Size(), 1)
	if err != nil {
		return err
	}
	type description struct {
		Name, Type string
		Optional   bool
	}
	var columns []description
	for _, c := range r.candidates("") {
		f := &r.arrow.Manifest.Fields[c.index]
		if f.Field.Type.ID() == arrow.STRUCT {
			continue
		}
		leaf := firstLeaf(f).ColIndex
		name := fieldType(f.Field.Type, r.int96[leaf])
		if name != "" && holdsText(r.file.MetaData().Schema.Column(leaf)) {
			name = strings.Replace(name, "BYTES", "STRING", 1)
		}
		columns = append(columns, description{c.name, name, f.Field.Nullable})
	}
	return json.NewEncoder(out).Encode(columns)
}

// holdsText reports whether a column is JSON or an enum. The library presents those as binary.
func holdsText(c *schema.Column) bool {
	switch c.LogicalType().(type) {
	case schema.JSONLogicalType, schema.EnumLogicalType:
		return true
	}
	return false
}

func fieldType(t arrow.DataType, int96 bool) string {
	if list, ok := t.(*arrow.ListType); ok {
		if item := fieldType(list.Elem(), int96); item != "" {
			return "VEC<" + item + ">"
		}
		return ""
	}
	if d, ok := convert.DecimalType(t); ok {
		return d.String()
	}
	choices := []types.Scalar{types.Datetime, types.Bool, types.String, types.Bytes}
	switch id := t.ID(); {
	case arrow.IsInteger(id), id == arrow.FLOAT32, id == arrow.FLOAT64, id == arrow.BINARY:
		return convert.Name(t)
	case id == arrow.FLOAT16:
		return "F32"
	case id == arrow.NULL:
		return "STRING"
	}
	for _, s := range choices {
		if (convert.Rules{Int96: int96}).To(t, arrow.Field{Type: s.Arrow()}) != nil {
			return s.String()
		}
	}
	return ""
}
