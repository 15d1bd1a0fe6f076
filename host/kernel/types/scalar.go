// SPDX-License-Identifier: Apache-2.0

// Package types holds the NSPL types, nullability and sensitivity, and their Arrow form. Values are immutable.
package types

import (
	"cmp"

	"github.com/apache/arrow-go/v18/arrow"
)

// Scalar is one of the scalar types, or the kind of a nested type. The numbers are stored; they are never reused.
type Scalar uint8

// The types of NSPL.
const (
	Invalid  Scalar = 0
	U8       Scalar = 1
	I8       Scalar = 2
	U16      Scalar = 3
	I16      Scalar = 4
	U32      Scalar = 5
	I32      Scalar = 6
	U64      Scalar = 7
	I64      Scalar = 8
	F32      Scalar = 9
	F64      Scalar = 10
	Bool     Scalar = 11
	String   Scalar = 12
	Bytes    Scalar = 13
	Datetime Scalar = 14
	Array    Scalar = 15
	Vec      Scalar = 16
	Decimal  Scalar = 17
	Struct   Scalar = 18
	Map      Scalar = 19
	List     Scalar = 20
	Date     Scalar = 21
	Time     Scalar = 22
	Interval Scalar = 23
	// WideDatetime is the timestamp of PostgreSQL's dialect; see temporal.Timestamp. Clients, guests and
	// connectors get a Datetime in its place.
	WideDatetime Scalar = 24
)

// traits is a set of properties of a type.
type traits uint8

const (
	// scalar types have no elements or members.
	scalar traits = 1 << iota
	integer
	float
	signed
	ordered
	temporal

	unsignedInteger = scalar | ordered | integer
	signedInteger   = unsignedInteger | signed
	floatingPoint   = scalar | ordered | float | signed
)

// TimestampNS is the Arrow type of a DATETIME.
var TimestampNS = &arrow.TimestampType{Unit: arrow.Nanosecond, TimeZone: "+00:00"}

// IsWide reports whether an Arrow type is that of a WIDE_DATETIME.
func IsWide(t arrow.DataType) bool {
	timestamp, ok := t.(*arrow.TimestampType)
	return ok && timestamp.Unit == arrow.Microsecond
}

// properties is the table of types. It has an entry for every uint8, so a lookup needs no bounds check
// and a number from untrusted bytes is a safe index.
var properties = [256]struct {
	// name is the canonical spelling, and alias another one that the parser accepts.
	name, alias string
	traits      traits
	// size is what a value takes in the fixed-width buffer of a column, in bytes. A BOOL counts as one
	// byte, and a value of variable length as its offset.
	size  int
	arrow arrow.DataType
}{
	U8:       {"U8", "UINT8", unsignedInteger, 1, arrow.PrimitiveTypes.Uint8},
	I8:       {"I8", "INT8", signedInteger, 1, arrow.PrimitiveTypes.Int8},
	U16:      {"U16", "UINT16", unsignedInteger, 2, arrow.PrimitiveTypes.Uint16},
	I16:      {"I16", "INT16", signedInteger, 2, arrow.PrimitiveTypes.Int16},
	U32:      {"U32", "UINT32", unsignedInteger, 4, arrow.PrimitiveTypes.Uint32},
	I32:      {"I32", "INT32", signedInteger, 4, arrow.PrimitiveTypes.Int32},
	U64:      {"U64", "UINT64", unsignedInteger, 8, arrow.PrimitiveTypes.Uint64},
	I64:      {"I64", "INT64", signedInteger, 8, arrow.PrimitiveTypes.Int64},
	F32:      {"F32", "FLOAT32", floatingPoint, 4, arrow.PrimitiveTypes.Float32},
	F64:      {"F64", "FLOAT64", floatingPoint, 8, arrow.PrimitiveTypes.Float64},
	Bool:     {"BOOL", "BOOLEAN", scalar, 1, arrow.FixedWidthTypes.Boolean},
	String:   {"STRING", "UTF8", scalar | ordered, 4, arrow.BinaryTypes.String},
	Bytes:    {"BYTES", "", scalar, 4, arrow.BinaryTypes.Binary},
	Datetime: {"DATETIME", "", scalar | ordered, 8, TimestampNS},
	Array:    {name: "ARRAY"},
	Vec:      {name: "VEC", size: 4},
	Decimal:  {name: "DECIMAL", traits: scalar | ordered, size: 16},
	Struct:   {name: "STRUCT"},
	Map:      {name: "MAP", size: 4},
	List:     {name: "LIST", size: 4},
	Date:     {"DATE", "", scalar | ordered | temporal, 4, arrow.FixedWidthTypes.Date32},
	Time:     {"TIME", "", scalar | ordered | temporal, 8, arrow.FixedWidthTypes.Time64us},
	Interval: {"INTERVAL", "", scalar | ordered | temporal, 16, arrow.FixedWidthTypes.MonthDayNanoInterval},

	WideDatetime: {
		"WIDE_DATETIME", "", scalar | ordered | temporal, 8, &arrow.TimestampType{Unit: arrow.Microsecond, TimeZone: "+00:00"},
	},
}

// All lists every type in the order of their numbers. Scalars lists those that every guest, plugin and
// client knows: the types without parameters, elements or members that are not Temporal. Neither may
// be modified.
var (
	All     = matching(func(s Scalar) bool { return properties[s].name != "" })
	Scalars = matching(func(s Scalar) bool { return s.Arrow() != nil && !s.Temporal() })
)

func matching(test func(Scalar) bool) (list []Scalar) {
	for s := range len(properties) {
		if test(Scalar(s)) {
			list = append(list, Scalar(s))
		}
	}
	return list
}

// is reports whether s has any of the given traits.
func (s Scalar) is(t traits) bool { return properties[s].traits&t != 0 }

// String is the short NSPL spelling.
func (s Scalar) String() string { return cmp.Or(properties[s].name, "INVALID") }

// ParseScalar reads the upper-case name of one of Scalars or a Temporal type, in either spelling.
func ParseScalar(word string) (Scalar, bool) {
	for _, s := range All {
		if p := &properties[s]; p.arrow != nil && (word == p.name || word == p.alias && word != "") {
			return s, true
		}
	}
	return Invalid, false
}

// Integer reports whether s is one of the eight integer types.
func (s Scalar) Integer() bool { return s.is(integer) }

// Signed reports whether s is a signed integer or a float.
func (s Scalar) Signed() bool { return s.is(signed) }

// Float reports whether s is F32 or F64.
func (s Scalar) Float() bool { return s.is(float) }

// Numeric reports whether s is an integer or a float. A DECIMAL is neither.
func (s Scalar) Numeric() bool { return s.is(integer | float) }

// Ordered reports whether `<`, `<=`, `>` and `>=` are defined on s.
func (s Scalar) Ordered() bool { return s.is(ordered) }

// Temporal reports whether s is DATE, TIME, INTERVAL or WIDE_DATETIME, whose values package temporal defines.
func (s Scalar) Temporal() bool { return s.is(temporal) }

// Timestamp reports whether s is DATETIME or WIDE_DATETIME.
func (s Scalar) Timestamp() bool { return s == Datetime || s == WideDatetime }

// Bits returns the width of a number, and 0 for other types.
func (s Scalar) Bits() int {
	if !s.Numeric() {
		return 0
	}
	return 8 * properties[s].size
}

// Arrow returns the Arrow type of one of Scalars or a Temporal type, and otherwise nil; see Type.Arrow.
func (s Scalar) Arrow() arrow.DataType { return properties[s].arrow }
