// SPDX-License-Identifier: Apache-2.0

package infer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// WithCanonicalTypes returns a copy of a table in which each SourceColumn.Type is spelled as by TypeName.
//
// A connector may use any spelling that SQL accepts, such as `timestamptz` or `TIMESTAMP(6)` for
// TIMESTAMP. The host applies this function to each description that it receives, so that mirrors,
// checksums and sinks can compare types as text. The type of a table's column never changes by it.
func WithCanonicalTypes(t descriptor.SourceTable) descriptor.SourceTable {
	t.Columns = slices.Clone(t.Columns)
	for i, c := range t.Columns {
		t.Columns[i].Type = canonicalType(c)
	}
	return t
}

// canonicalType keeps a text that is no type, so that an error can quote it. It also keeps a type that
// TypeName cannot express, such as an array of a fixed length.
func canonicalType(c descriptor.SourceColumn) string {
	if c.HasPostgresType {
		// TypeChoice.Apply has chosen a narrow integer, which SQLType would widen.
		typed, errs := parse.ColumnType(c.PostgresType)
		if len(errs) == 0 && typed.Type.Leaf().Integer() {
			return TypeName(typed.Type)
		}
	}
	described, errs := parse.SQLType(c.Type)
	if len(errs) > 0 {
		return c.Type
	}
	name := TypeName(described)
	named, errs := parse.SQLType(name)
	if len(errs) > 0 || !named.Equal(described) {
		return c.Type
	}
	return name
}

// sqlScalarNames has the types whose names differ between NSPL and SQL.
var sqlScalarNames = map[types.Scalar]string{
	types.Bool: "BOOLEAN", types.String: "VARCHAR", types.Bytes: "BLOB", types.Datetime: "TIMESTAMP",
	types.I8: "TINYINT", types.I16: "SMALLINT", types.I32: "INTEGER", types.I64: "BIGINT",
	types.U8: "UTINYINT", types.U16: "USMALLINT", types.U32: "UINTEGER", types.U64: "UBIGINT",
	types.F32: "REAL", types.F64: "DOUBLE", types.WideDatetime: "TIMESTAMP",
}

// TypeName returns the canonical spelling of a type, which descriptor.SourceColumn and
// descriptor.TargetColumn have.
func TypeName(t types.Type) string {
	switch {
	case t.IsList():
		return TypeName(t.Item()) + "[]"
	case t.Scalar == types.Map:
		return "MAP(VARCHAR, " + TypeName(t.Item()) + ")"
	case t.Scalar == types.Struct:
		var members []string
		for _, m := range t.Members {
			members = append(members, quotedSQL(m.Name)+" "+TypeName(m.Type))
		}
		return "STRUCT(" + strings.Join(members, ", ") + ")"
	case t.Scalar == types.Decimal:
		return fmt.Sprintf("DECIMAL(%d,%d)", t.Precision, t.Scale)
	}
	return cmp.Or(sqlScalarNames[t.Scalar], t.Scalar.String())
}

func quotedSQL(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }
