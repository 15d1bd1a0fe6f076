// SPDX-License-Identifier: Apache-2.0

// Package pgtypes maps the types of Nervix to those of PostgreSQL, and converts values between Arrow
// columns and PostgreSQL's text and binary formats. Its errors never quote a value.
package pgtypes

import (
	"cmp"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// Format is a format code of the PostgreSQL protocol.
type Format int16

// The formats of values.
const (
	Text   Format = 0
	Binary Format = 1
)

// The object identifiers (OIDs) of PostgreSQL's built-in types.
const (
	BoolOID        = 16
	ByteaOID       = 17
	CharOID        = 18
	NameOID        = 19
	Int8OID        = 20
	Int2OID        = 21
	Int2VectorOID  = 22
	Int4OID        = 23
	RegprocOID     = 24
	TextOID        = 25
	OIDOID         = 26
	XIDOID         = 28
	OIDVectorOID   = 30
	JSONOID        = 114
	Float4OID      = 700
	Float8OID      = 701
	UnknownOID     = 705
	BPCharOID      = 1042
	VarcharOID     = 1043
	DateOID        = 1082
	TimeOID        = 1083
	TimestampOID   = 1114
	TimestamptzOID = 1184
	IntervalOID    = 1186
	NumericOID     = 1700
	RegclassOID    = 2205
	RegtypeOID     = 2206
	VoidOID        = 2278
	UUIDOID        = 2950
	JSONBOID       = 3802

	NumericArrayOID = 1231
)

var builtins = map[uint32]struct {
	array uint32 // the OID of its array type
	size  int16  // in bytes, or 0 if it varies
	// scalar is Invalid if the OID does not determine the type.
	scalar types.Scalar
}{
	BoolOID:        {1000, 1, types.Bool},
	ByteaOID:       {1001, 0, types.Bytes},
	CharOID:        {1002, 1, types.String},
	NameOID:        {1003, 64, types.String},
	Int8OID:        {1016, 8, types.I64},
	Int2OID:        {1005, 2, types.I16},
	Int4OID:        {1007, 4, types.I32},
	RegprocOID:     {1008, 4, types.Invalid},
	TextOID:        {1009, 0, types.String},
	OIDOID:         {1028, 4, types.U32},
	XIDOID:         {1011, 4, types.U32},
	JSONOID:        {199, 0, types.Invalid},
	Float4OID:      {1021, 4, types.F32},
	Float8OID:      {1022, 8, types.F64},
	BPCharOID:      {1014, 0, types.String},
	VarcharOID:     {1015, 0, types.String},
	DateOID:        {1182, 4, types.Date},
	TimeOID:        {1183, 8, types.Time},
	TimestampOID:   {1115, 8, types.Datetime},
	TimestamptzOID: {1185, 8, types.Datetime},
	IntervalOID:    {1187, 16, types.Interval},
	NumericOID:     {NumericArrayOID, 0, types.Invalid},
	RegclassOID:    {2210, 4, types.Invalid},
	RegtypeOID:     {2211, 4, types.Invalid},
	UUIDOID:        {2951, 16, types.String},
	JSONBOID:       {3807, 0, types.Invalid},
}

// elementOIDs maps array types to their elements.
var elementOIDs = func() map[uint32]uint32 {
	elements := map[uint32]uint32{Int2VectorOID: Int2OID, OIDVectorOID: OIDOID}
	for oid, builtin := range builtins {
		elements[builtin.array] = oid
	}
	return elements
}()

var scalarOIDs = [256]uint32{
	types.I8: Int2OID, types.U8: Int2OID, types.I16: Int2OID,
	types.U16: Int4OID, types.I32: Int4OID,
	types.U32: Int8OID, types.I64: Int8OID,
	types.U64: NumericOID, types.Decimal: NumericOID,
	types.F32: Float4OID, types.F64: Float8OID,
	types.Bool: BoolOID, types.String: TextOID, types.Bytes: ByteaOID,
	types.Datetime: TimestamptzOID, types.Date: DateOID, types.Time: TimeOID, types.Interval: IntervalOID,
	types.WideDatetime: TimestamptzOID,
}

// OID returns the PostgreSQL type of t. Lists of scalars are arrays, and other nested types are jsonb.
func OID(t types.Type) uint32 {
	switch {
	case isArray(t):
		return builtins[OID(t.Item())].array
	case t.IsNested():
		return JSONBOID
	}
	return cmp.Or(scalarOIDs[t.Scalar], TextOID)
}

func isArray(t types.Type) bool { return t.IsList() && t.Item().IsScalar() }

// isVector reports whether an array type counts from 0, and has spaces between its elements.
func isVector(oid uint32) bool { return oid == Int2VectorOID || oid == OIDVectorOID }

// ColumnOID returns the PostgreSQL type of a column or parameter.
func ColumnOID(c query.Column) uint32 { return cmp.Or(c.OID, OID(c.Type)) }

// Modifier returns the type modifier (atttypmod), which holds the digits of a numeric, or -1.
func Modifier(t types.Type) int32 {
	switch {
	case isArray(t):
		return Modifier(t.Item())
	case t.Scalar == types.U64:
		return Modifier(types.DecimalOf(20, 0))
	case t.Scalar == types.Decimal:
		return int32(t.Precision)<<16 + int32(t.Scale) + 4
	}
	return -1
}

// ColumnModifier is Modifier for a column, which may also have the length of a text or the precision of a time.
func ColumnModifier(c query.Column) int32 {
	if c.Origin.Length > 0 {
		return int32(c.Origin.Length) + 4
	}
	if c.Origin.HasPrecision {
		return int32(c.Origin.Precision)
	}
	return Modifier(c.Type)
}

// Size returns the length of a type in bytes (typlen), or -1 if it varies.
func Size(oid uint32) int16 { return cmp.Or(builtins[oid].size, -1) }

// TypeOf returns the type of a parameter that a client declared with an OID. It reports false if the
// context must decide, as for the digits of a numeric or the members of a jsonb.
func TypeOf(oid uint32) (types.Type, bool) {
	if scalar := builtins[elementOIDs[oid]].scalar; scalar != types.Invalid {
		return types.ListOf(types.Of(scalar)), true
	}
	scalar := builtins[oid].scalar
	return types.Of(scalar), scalar != types.Invalid
}

var refinedOIDs = map[sqlapi.Refinement]uint32{
	"timestamp": TimestampOID, "json": JSONOID, "jsonb": JSONBOID, "uuid": UUIDOID, "bpchar": BPCharOID,
	"name": NameOID, "char": CharOID, "oid": OIDOID, "xid": XIDOID,
}

// RefinedOID returns query.Column.OID for a type with a refinement. It is 0 if OID(t) applies.
func RefinedOID(t types.Type, refinement sqlapi.Refinement) uint32 {
	switch refinement { // RefinementOf does not find these
	case sqlapi.NumericText:
		return NumericOID
	case sqlapi.Int2Vector:
		return Int2VectorOID
	case sqlapi.OIDVector:
		return OIDVectorOID
	case "void":
		return WithElement(t, VoidOID)
	}
	return WithElement(t, refinedOIDs[refinement])
}

// WithElement returns oid if t is a scalar, the array of oid if t is an array, and otherwise 0.
func WithElement(t types.Type, oid uint32) uint32 {
	switch {
	case isArray(t):
		return builtins[oid].array
	case t.IsNested():
		return 0
	}
	return oid
}

// RefinementOf is the inverse of RefinedOID. It returns zero values for any other OID.
func RefinementOf(oid uint32) (types.Type, sqlapi.Refinement) {
	for refinement, scalarOID := range refinedOIDs {
		t := types.Of(cmp.Or(builtins[scalarOID].scalar, types.String))
		if t.Scalar == types.U32 { // the compiler computes with OIDs as int8
			t.Scalar = types.I64
		}
		switch scalarOID {
		case oid:
			return t, refinement
		case elementOIDs[oid]:
			return types.ListOf(t), refinement
		}
	}
	return types.Type{}, ""
}
