// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"cmp"
	_ "embed"
	"fmt"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// A pgType is a type of PostgreSQL. It is immutable.
type pgType struct {
	oid, length   int64
	name, sqlName string
	// schema is empty for a built-in type.
	schema                   string
	category, align, storage string
	// ioPrefix starts the names of its input and output functions.
	ioPrefix       string
	element, array *pgType
}

// A field is the name and type of a column.
type field struct {
	name string
	typ  *pgType
}

//go:embed pg_type.txt
var typeList string

var allTypes, typesByName, typesByOID = loadTypes()

func loadTypes() (all []*pgType, byName map[string]*pgType, byOID map[int64]*pgType) {
	for line := range strings.Lines(typeList) {
		if line[0] == '#' {
			continue
		}
		f := strings.Fields(line)
		t := &pgType{
			name: f[0], oid: mustInt(f[1]), length: mustInt(f[3]), category: f[4], align: f[5], storage: f[6],
			ioPrefix: f[7], sqlName: strings.Join(f[8:], " "),
		}
		all = append(all, t)
		if f[2] == "0" {
			continue
		}
		t.array = &pgType{
			name: "_" + t.name, oid: mustInt(f[2]), length: -1, category: "A", align: "i", storage: "x",
			ioPrefix: "array_", sqlName: t.sqlName + "[]", element: t,
		}
		if t.align == "d" {
			t.array.align = "d"
		}
		all = append(all, t.array)
	}
	byName, byOID = map[string]*pgType{}, map[int64]*pgType{}
	for _, t := range all {
		byName[t.name], byOID[t.oid] = t, t
	}
	byName["int2vector"].element, byName["oidvector"].element = byName["int2"], byName["oid"]
	return all, byName, byOID
}

func mustInt(digits string) int64 {
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil {
		panic(err)
	}
	return n
}

func (t *pgType) String() string { return t.sqlName }

// storedScalars has the types of the catalog's columns that are neither OIDs nor read as text.
var storedScalars = map[string]types.Scalar{
	"bool": types.Bool, "int2": types.I16, "int4": types.I32, "int8": types.I64, "oid": types.I64, "xid": types.I64,
	"float4": types.F32, "float8": types.F64, "timestamptz": types.Datetime, "bytea": types.Bytes,
}

// stored returns the type that queries see in a column of the catalog.
func (t *pgType) stored() types.Type {
	switch {
	case t.isArray():
		return types.ListOf(t.element.stored())
	case aliasKinds[t.name] != "":
		return types.Of(types.I64)
	}
	return types.Of(cmp.Or(storedScalars[t.name], types.String))
}

// logical returns the entry of such a column in ast.Layout.Logical. The compiler ignores a name that it does
// not know.
func (t *pgType) logical() string { return strings.TrimPrefix(t.name, "_") }

func (t *pgType) isArray() bool { return t.element != nil }

func (t *pgType) collation() int64 {
	switch {
	case t.element != nil:
		return t.element.collation()
	case t.name == "name":
		return cCollationOID
	case t.category == "S", t.name == "pg_node_tree":
		return defaultCollationOID
	}
	return 0
}

// format returns the SQL spelling with a type modifier, which is negative if there is none.
func (t *pgType) format(modifier int64) string {
	switch {
	case modifier >= 0 && strings.HasPrefix(t.name, "time"):
		return strings.Replace(t.sqlName, " ", fmt.Sprintf("(%d) ", modifier), 1)
	case modifier < 4:
	case t.name[0] == '_':
		return t.element.format(modifier) + "[]"
	case t.name == "numeric":
		return fmt.Sprintf("numeric(%d,%d)", (modifier-4)>>16, (modifier-4)&0xffff)
	case t.name == "varchar", t.name == "bpchar":
		return fmt.Sprintf("%s(%d)", t, modifier-4)
	}
	return t.sqlName
}
