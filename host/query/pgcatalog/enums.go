// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// addEnums adds each enum and its array type. Results describe their values as text; only the catalog knows these types.
func (c *catalog) addEnums() {
	c.enums = map[ident.Name]*pgType{}
	for _, enum := range c.Enums {
		schema, name := c.splitName(enum.SpelledName())
		o, array := c.add(typeObject, schema, name, 0), c.add(typeObject, schema, "_"+name, 0)
		o.labels = enum.Labels
		o.typ = &pgType{oid: o.oid, name: name, length: 4, category: "E", align: "i", storage: "p", ioPrefix: "text"}
		array.typ = &pgType{
			oid: array.oid, name: array.name, length: -1, category: "A", align: "i", storage: "x", ioPrefix: "array_",
			element: o.typ,
		}
		o.typ.array, o.typ.schema, array.typ.schema = array.typ, schema, schema
		c.enums[enum.DefName()] = o.typ
	}
	for _, t := range c.enums { // which names are visible depends on all of them
		t.sqlName = c.shortName(c.byOID[t.oid])
		t.array.sqlName = t.sqlName + "[]"
	}
}

// typeOf returns the type of a column, parameter or result.
func (c *catalog) typeOf(column Column) *pgType {
	switch t := c.enums[column.Enum]; {
	case t == nil:
		return column.pgType()
	case column.Type.IsList():
		return t.array
	default:
		return t
	}
}

// typeWithOID returns nil if there is none.
func (x *Reader) typeWithOID(oid int64) *pgType {
	if t := typesByOID[oid]; t != nil || oid < firstUserOID {
		return t
	}
	if o := x.catalog().byOID[oid]; o != nil {
		return o.typ
	}
	return nil
}

func enumRows(c *catalog, emit func(columns)) {
	for _, enum := range c.Enums {
		for i, label := range enum.Values {
			_, oid := objectKey{"enum value", string(enum.DefName()), strconv.Quote(label)}.hashedOID(0)
			emit(columns{
				"oid": oid, "enumtypid": c.enums[enum.DefName()].oid, "enumsortorder": float64(i + 1), "enumlabel": label,
			})
		}
	}
}

// DeclaredOID returns the type of a parameter or result of a routine, or 0 if PostgreSQL has none of that spelling.
func DeclaredOID(declared ast.TableColumn) uint32 {
	t := findType(strings.TrimPrefix(strings.ToLower(declared.TypeText), catalogSchema+"."))
	if t == nil {
		return 0
	}
	return uint32(t.oid)
}
