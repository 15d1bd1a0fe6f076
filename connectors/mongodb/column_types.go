// SPDX-License-Identifier: Apache-2.0

package main

import (
	"math"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/x/bsonx/bsoncore"
)

// kindSet is a set of the kinds of value that the choice of a column type tells apart. It is stored
// in cursors.
type kindSet int32

const (
	kindObjectID kindSet = 1 << iota
	kindUUID
	kindString
	kindInt
	kindLong
	// kindWideLong is a long that a double may not hold exactly.
	kindWideLong
	kindDouble
	kindDecimal
	kindBool
	// kindDate is a date of the years 1 to 9999.
	kindDate
	kindBinary
	// kindJSON stands for objects, arrays and the rare types, which arrive as Extended JSON.
	kindJSON

	allKinds = kindJSON<<1 - 1
)

// maxExactInteger is the greatest integer up to which a double holds all.
const maxExactInteger = 1 << 53

// kindOf returns the kind of a value, or the empty set for null.
func kindOf(v bsoncore.Value) kindSet {
	switch v.Type {
	case bsoncore.TypeNull, bsoncore.TypeUndefined:
		return 0
	case bsoncore.TypeObjectID:
		return kindObjectID
	case bsoncore.TypeString:
		return kindString
	case bsoncore.TypeInt32:
		return kindInt
	case bsoncore.TypeInt64:
		if n := v.Int64(); n < -maxExactInteger || n > maxExactInteger {
			return kindWideLong
		}
		return kindLong
	case bsoncore.TypeDouble:
		return kindDouble
	case bsoncore.TypeDecimal128:
		return kindDecimal
	case bsoncore.TypeBoolean:
		return kindBool
	case bsoncore.TypeDateTime:
		if milliseconds := v.DateTime(); milliseconds >= year1 && milliseconds < year10000 {
			return kindDate
		}
	case bsoncore.TypeBinary:
		subtype, data := v.Binary()
		if subtype == bson.TypeBinaryUUID && len(data) == 16 {
			return kindUUID
		}
		return kindBinary
	}
	return kindJSON
}

// The values of descriptor.SourceColumn.SourceType. Most are MongoDB's own names of types.
const (
	typeObjectID = "objectId"
	typeUUID     = "uuid"
	typeString   = "string"
	// typeInt is restored as an int if the value fits one, and otherwise as a long.
	typeInt    = "int"
	typeLong   = "long"
	typeDouble = "double"
	// typeNumber is restored as an int if the value is one, and otherwise as a double.
	typeNumber  = "number"
	typeDecimal = "decimal"
	typeBool    = "bool"
	typeDate    = "date"
	typeBinary  = "binData"
	typeJSON    = "json"
	typeMixed   = "mixed"
	typeExtra   = "extra"
)

// columnType is a type that the connector infers for a column.
type columnType struct {
	source, sql string
	// accepts has the kinds for which the type may be chosen. implies has the least kinds that
	// choose it, which stand for the values of an existing column.
	accepts, implies kindSet
}

// columnTypes is in the order of preference. The first is the guess for a key without any value.
var columnTypes = []columnType{
	{"", "VARCHAR", 0, 0},
	{typeObjectID, "VARCHAR", kindObjectID, kindObjectID},
	{typeUUID, "VARCHAR", kindUUID, kindUUID},
	{typeString, "VARCHAR", kindString, kindString},
	{typeLong, "BIGINT", kindLong | kindWideLong, kindLong},
	{typeInt, "BIGINT", kindInt | kindLong | kindWideLong, kindInt},
	{typeDouble, "DOUBLE", kindDouble, kindDouble},
	{typeNumber, "DOUBLE", kindInt | kindLong | kindDouble, kindInt | kindDouble},
	{typeDecimal, "VARCHAR", kindDecimal, kindDecimal},
	{typeBool, "BOOLEAN", kindBool, kindBool},
	{typeDate, "TIMESTAMP", kindDate, kindDate},
	{typeBinary, "BLOB", kindBinary, kindBinary},
	{typeJSON, "VARCHAR", kindJSON, kindJSON},
	{typeMixed, "VARCHAR", allKinds, allKinds},
}

// typeFor returns the narrowest type for the values of some kinds.
func typeFor(kinds kindSet) *columnType {
	at := slices.IndexFunc(columnTypes, func(t columnType) bool { return kinds&allKinds&^t.accepts == 0 })
	return &columnTypes[at]
}

// typeNamed returns the type with a source type, or nil.
func typeNamed(source string) *columnType {
	at := slices.IndexFunc(columnTypes, func(t columnType) bool { return t.source == source })
	if at < 0 {
		return nil
	}
	return &columnTypes[at]
}

func (t *columnType) isText() bool { return t.sql == "VARCHAR" }

// holds reports whether a column can show a value that is not null, though perhaps without its BSON type.
func (t *columnType) holds(v bsoncore.Value, kind kindSet) bool {
	switch {
	case t.isText(), t.accepts&kind != 0:
		return true
	case t.sql == "BIGINT":
		_, isInteger := integerOf(v)
		return isInteger
	}
	return t.sql == "DOUBLE" && kind&(kindInt|kindLong) != 0
}

// restores reports whether restore turns what a column holds of a value into that value again.
func (t *columnType) restores(v bsoncore.Value) bool {
	switch t.source {
	case typeInt:
		return v.Type == bsoncore.TypeInt32 || v.Type == bsoncore.TypeInt64 && !fitsInt32(v.Int64())
	case typeLong:
		return v.Type == bsoncore.TypeInt64
	case typeDouble: // the sign of zero may get lost
		return v.Type == bsoncore.TypeDouble && (v.Double() != 0 || !math.Signbit(v.Double()))
	case typeNumber:
		return v.Type == bsoncore.TypeInt32 || v.Type == bsoncore.TypeDouble && !isInt32(v.Double())
	case typeBool:
		return true
	case typeDate:
		return fitsTimestamp(v.DateTime())
	case typeBinary:
		subtype, _ := v.Binary()
		return subtype == bson.TypeBinaryGeneric
	}
	return t.surelyRestoresText(v) || t.parseText(string(textOf(v))).Equal(v)
}

// restore returns the BSON value for one that a sink has read from a column.
func (t *columnType) restore(value any) any {
	switch value := value.(type) {
	case int64:
		if t.source == typeInt && fitsInt32(value) {
			return int32(value)
		}
	case float64:
		if t.source == typeNumber && isInt32(value) {
			return int32(value)
		}
	case string:
		return rawValue(t.parseText(value))
	}
	return value
}

func fitsInt32(n int64) bool { return n == int64(int32(n)) }

func isInt32(f float64) bool { return f == math.Trunc(f) && f >= math.MinInt32 && f <= math.MaxInt32 }

// fitsTimestamp reports whether a TIMESTAMP, which counts nanoseconds, holds a date.
func fitsTimestamp(milliseconds int64) bool {
	const limit = math.MaxInt64 / int64(time.Millisecond)
	return milliseconds > -limit && milliseconds < limit
}

// integerOf returns the value of an int, a long, or a double that is an exact integer.
func integerOf(v bsoncore.Value) (_ int64, ok bool) {
	switch v.Type {
	case bsoncore.TypeInt32, bsoncore.TypeInt64:
		return v.AsInt64(), true
	case bsoncore.TypeDouble:
		f := v.Double()
		return int64(f), f == math.Trunc(f) && math.Abs(f) <= maxExactInteger
	}
	return 0, false
}

func rawValue(v bsoncore.Value) bson.RawValue {
	return bson.RawValue{Type: bson.Type(v.Type), Value: v.Data}
}
