// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"encoding/json"
	"io"
	"os"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/apache/arrow-go/v18/parquet/schema"

	"github.com/nervix-go/nervix/connectors/lake/convert"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Describe writes the columns of a file and the members of its structs as a JSON array. Type is the
// NSPL type without STRUCT, MAP or LIST that keeps the values, if there is one. Composite is the type
// of a whole nested column, and InComposite marks the members of a column that has one. SQLType
// replaces both types in a table if the column contains dates or intervals.
func Describe(out io.Writer, file *os.File) (err error) {
	defer catch(&err)
	info, err := file.Stat()
	if err != nil {
		return err
	}
	r, err := openColumns(file, info.Size(), 0)
	if err != nil {
		return err
	}
	type description struct {
		Name, Type  string
		Optional    bool
		Composite   string `json:",omitempty"`
		InComposite bool   `json:",omitempty"`
		TimeType    string `json:",omitempty"`
		SQLType     string `json:",omitempty"`
	}
	var columns []description
	inComposite := map[int]bool{}
	for _, c := range r.candidates("") {
		f := &r.arrow.Manifest.Fields[c.index]
		d := description{Name: c.name, Optional: f.Field.Nullable, InComposite: inComposite[firstLeaf(f).ColIndex]}
		if len(f.Children) > 0 {
			if t, ok := r.compositeType(f, false); ok && t.Depth() <= types.MaxDepth && t.MemberCount() <= types.MaxMembers {
				d.Composite = t.String()
			}
			for _, leaf := range leaves(f) {
				inComposite[leaf] = d.InComposite || d.Composite != ""
			}
		}
		if f.Field.Type.ID() != arrow.STRUCT {
			d.Type = r.plainType(f)
		} else if d.Composite == "" {
			continue
		}
		if f.Field.Type.ID() == arrow.DATE32 {
			d.TimeType = "DATE"
		}
		if t, ok := r.compositeType(f, true); ok && t.Has(types.Date, types.Interval) && (t.IsScalar() || d.Composite != "") {
			d.SQLType = t.String()
		}
		columns = append(columns, d)
	}
	return json.NewEncoder(out).Encode(columns)
}

// plainType returns the type of a scalar or of nested lists of them, and otherwise "".
func (r *fileReader) plainType(f *pqarrow.SchemaField) string {
	leaf := firstLeaf(f).ColIndex
	name := fieldType(f.Field.Type, r.int96[leaf])
	if name != "" && holdsText(r.file.MetaData().Schema.Column(leaf)) {
		return strings.Replace(name, "BYTES", "STRING", 1)
	}
	return name
}

// compositeType returns the type that keeps all parts of a field and their nulls, if there is one.
// It uses DATE and INTERVAL only if forSQL is set.
func (r *fileReader) compositeType(f *pqarrow.SchemaField, forSQL bool) (t types.Type, ok bool) {
	switch f.Field.Type.ID() {
	case arrow.DATE32:
		if forSQL {
			return types.Of(types.Date), true
		}
	case arrow.FIXED_SIZE_BINARY:
		if forSQL && r.file.MetaData().Schema.Column(f.ColIndex).ConvertedType() == schema.ConvertedTypes.Interval {
			return types.Of(types.Interval), true
		}
	case arrow.LIST:
		t, ok = r.compositeType(&f.Children[0], forSQL)
		return types.ListOf(t), ok
	case arrow.MAP:
		entry := f.Children[0].Children
		t, ok = r.compositeType(&entry[1], forSQL)
		return types.MapOf(t), ok && r.plainType(&entry[0]) == "STRING"
	case arrow.STRUCT:
		var members []types.Member
		for _, child := range f.Children {
			t, ok = r.compositeType(&child, forSQL)
			if !ok || !types.ValidMemberName(child.Field.Name) {
				return t, false
			}
			members = append(members, types.Member{Name: child.Field.Name, Type: t})
		}
		return types.StructOf(members...), ok
	}
	if t, ok = convert.DecimalType(f.Field.Type); !ok {
		t.Scalar, ok = types.ParseScalar(r.plainType(f))
	}
	return t, ok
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
