// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A class is the Go representation of the values of a type.
type class uint8

const (
	// opaqueClass types appear in pg_type, but the interpreter does not compute with them.
	opaqueClass class = iota
	boolClass         // bool
	intClass          // int64
	floatClass        // float64
	textClass         // string
	timeClass         // time.Time
	arrayClass        // *list
	recordClass       // *list
)

// A pgType is a type of PostgreSQL. It is immutable.
type pgType struct {
	oid, length              int64
	name, sqlName            string
	category, align, storage string
	// ioPrefix starts the names of its input and output functions.
	ioPrefix       string
	class          class
	element, array *pgType
	fields         []field
}

// A field describes a column of a result, or a member of a record.
type field struct {
	name string
	typ  *pgType
}

//go:embed pg_type.txt
var typeList string

var allTypes, typesByName, typesByOID = loadTypes()

var (
	boolType    = typesByName["bool"]
	int4Type    = typesByName["int4"]
	int8Type    = typesByName["int8"]
	oidType     = typesByName["oid"]
	float8Type  = typesByName["float8"]
	numericType = typesByName["numeric"]
	textType    = typesByName["text"]
	// unknownType is that of a string literal, NULL or parameter until its context gives it a type.
	unknownType = typesByName["unknown"]
)

// wholeNumericType is a numeric without decimal places, such as a sum of bigints. It is held as an
// int64, so its digits and its text are exact.
var wholeNumericType = func() *pgType {
	whole, array := *numericType, *numericType.array
	whole.class, whole.array = intClass, &array
	array.element = &whole
	return &whole
}()

func loadTypes() (all []*pgType, byName map[string]*pgType, byOID map[int64]*pgType) {
	for line := range strings.Lines(typeList) {
		if line[0] == '#' {
			continue
		}
		f := strings.Fields(line)
		t := &pgType{
			name: f[0], oid: mustInt(f[1]), length: mustInt(f[3]), category: f[4], align: f[5], storage: f[6],
			ioPrefix: f[7], sqlName: strings.Join(f[8:], " "), class: classOf(f[0], f[4]),
		}
		all = append(all, t)
		if f[2] == "0" {
			continue
		}
		t.array = &pgType{
			name: "_" + t.name, oid: mustInt(f[2]), length: -1, category: "A", align: "i", storage: "x",
			ioPrefix: "array_", sqlName: t.sqlName + "[]", class: arrayClass, element: t,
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

func classOf(name, category string) class {
	switch name {
	case "bool":
		return boolClass
	case "float4", "float8", "numeric":
		return floatClass
	case "text", "varchar", "bpchar", "name", "char", "unknown", "pg_node_tree", "aclitem":
		return textClass
	case "timestamptz":
		return timeClass
	case "int2vector", "oidvector":
		return arrayClass
	}
	if category == "N" || name == "xid" {
		return intClass
	}
	return opaqueClass
}

func recordOf(fields ...field) *pgType {
	t := *typesByName["record"]
	t.class, t.fields, t.array = recordClass, fields, nil
	return &t
}

func (t *pgType) String() string { return t.sqlName }

func (t *pgType) isNumber() bool { return t.class == intClass || t.class == floatClass }

// hasNumerics reports whether clients know t as numeric, or as an array of that.
func (t *pgType) hasNumerics() bool {
	return t.oid == numericType.oid || t.oid == numericType.array.oid
}

// isAlias reports whether t is an OID that reads and prints as a name, such as regclass.
func (t *pgType) isAlias() bool { return strings.HasPrefix(t.name, "reg") }

// isVector reports whether t is an array that counts from 0 and prints without braces.
func (t *pgType) isVector() bool { return strings.HasSuffix(t.name, "vector") }

// known returns the type of a value that has no context.
func (t *pgType) known() *pgType {
	if t == unknownType {
		return textType
	}
	return t
}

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
	case t == numericType:
		return fmt.Sprintf("numeric(%d,%d)", (modifier-4)>>16, (modifier-4)&0xffff)
	case t.name == "varchar", t.name == "bpchar":
		return fmt.Sprintf("%s(%d)", t, modifier-4)
	}
	return t.sqlName
}

// numberRank orders the numeric types so that each converts implicitly to the higher ones.
func (t *pgType) numberRank() int {
	name := t.name
	if t.isAlias() {
		name = "regclass"
	} else if t == wholeNumericType {
		name = "whole"
	}
	order := []string{"int2", "int4", "int8", "xid", "oid", "regclass", "whole", "numeric", "float4", "float8"}
	return slices.Index(order, name)
}

// commonType returns the type to which both convert implicitly, or nil.
func commonType(a, b *pgType) *pgType {
	switch {
	case a == b, b == unknownType:
		return a
	case a == unknownType, a.isNumber() && b.isNumber() && a.numberRank() < b.numberRank():
		return b
	case a.isNumber() && b.isNumber():
		return a
	case a.class != b.class:
	case a.class == textClass:
		return textType
	case a.class == arrayClass:
		if element := commonType(a.element, b.element); element != nil {
			return element.array
		}
	case a.class == recordClass && len(a.fields) == len(b.fields):
		fields := slices.Clone(a.fields)
		for i, f := range b.fields {
			if fields[i].typ = commonType(fields[i].typ, f.typ); fields[i].typ == nil {
				return nil
			}
		}
		return recordOf(fields...)
	}
	return nil
}
