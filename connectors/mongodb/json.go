// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json/jsontext"
	"iter"
	"math"
	"strconv"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/x/bsonx/bsoncore"
)

// fieldsOf yields the fields of a document or array without copying them. It stops at a malformed one.
func fieldsOf(document []byte) iter.Seq2[[]byte, bsoncore.Value] {
	return func(yield func([]byte, bsoncore.Value) bool) {
		_, rest, ok := bsoncore.ReadLength(document)
		for ok && len(rest) > 1 {
			var element bsoncore.Element
			element, rest, ok = bsoncore.ReadElement(rest)
			if !ok {
				return
			}
			name := element.KeyBytes()
			value := bsoncore.Value{Type: bsoncore.Type(element[0]), Data: element[len(name)+2:]}
			if !yield(name, value) {
				return
			}
		}
	}
}

// appendName starts a member of the JSON object at the end of dst.
func appendName(dst, name []byte) []byte {
	if dst[len(dst)-1] != '{' {
		dst = append(dst, ',')
	}
	return append(appendText(dst, name), ':')
}

func appendText(dst, text []byte) []byte {
	dst, _ = jsontext.AppendQuote(dst, text) // it replaces invalid characters
	return dst
}

// appendColumn appends the value of a column, as the JSON that sdk.Table expects for its SQL type.
func appendColumn(dst []byte, v bsoncore.Value) []byte {
	switch kindOf(v) {
	case 0:
		return append(dst, "null"...)
	case kindObjectID:
		return appendHex(dst, v.Data)
	case kindUUID:
		_, id := v.Binary()
		for i, group := range [][]byte{id[:4], id[4:6], id[6:8], id[8:10], id[10:]} {
			dst = hex.AppendEncode(append(dst, `"----`[i]), group)
		}
		return append(dst, '"')
	case kindDouble:
		return appendDouble(dst, v.Double())
	case kindDecimal:
		return strconv.AppendQuote(dst, bson.NewDecimal128(v.Decimal128()).String())
	case kindDate:
		return appendTime(dst, v.DateTime())
	case kindBinary:
		_, data := v.Binary()
		return append(base64.StdEncoding.AppendEncode(append(dst, '"'), data), '"')
	}
	return appendExtended(dst, v, false)
}

// appendDouble writes a whole number without a fraction, so that it also fits a BIGINT.
func appendDouble(dst []byte, f float64) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(dst, `"-Infinity"`...)
	case isWhole(f):
		return strconv.AppendFloat(dst, f, 'f', 0, 64)
	}
	return strconv.AppendFloat(dst, f, 'g', -1, 64)
}

func isWhole(f float64) bool { return f == math.Trunc(f) && math.Abs(f) < 1e21 }

func appendHex(dst, data []byte) []byte { return append(hex.AppendEncode(append(dst, '"'), data), '"') }

func appendTime(dst []byte, milliseconds int64) []byte {
	return append(time.UnixMilli(milliseconds).UTC().AppendFormat(append(dst, '"'), time.RFC3339Nano), '"')
}

// The starts of the years that bound RFC 3339, in Unix milliseconds.
const year1, year10000 = -62135596800000, 253402300800000

// appendExtended appends a value as relaxed Extended JSON. It leaves the rare types to the driver, which
// allocates for each value. With tagsLongs, a long that would be read as an int gets $numberLong.
func appendExtended(dst []byte, v bsoncore.Value, tagsLongs bool) []byte {
	switch v.Type {
	case bsoncore.TypeNull:
		return append(dst, "null"...)
	case bsoncore.TypeString:
		return appendText(dst, v.Data[4:len(v.Data)-1])
	case bsoncore.TypeInt32, bsoncore.TypeInt64:
		if tagsLongs && v.Type == bsoncore.TypeInt64 && fitsInt32(v.Int64()) {
			return append(strconv.AppendInt(append(dst, `{"$numberLong":"`...), v.Int64(), 10), `"}`...)
		}
		return strconv.AppendInt(dst, v.AsInt64(), 10)
	case bsoncore.TypeBoolean:
		return strconv.AppendBool(dst, v.Boolean())
	case bsoncore.TypeObjectID:
		return append(appendHex(append(dst, `{"$oid":`...), v.Data), '}')
	case bsoncore.TypeDouble:
		switch f := v.Double(); {
		case isWhole(f):
			return append(appendDouble(dst, f), ".0"...)
		case !math.IsNaN(f) && !math.IsInf(f, 0):
			return appendDouble(dst, f)
		}
	case bsoncore.TypeDateTime:
		if milliseconds := v.DateTime(); milliseconds >= 0 && milliseconds < year10000 {
			return append(appendTime(append(dst, `{"$date":`...), milliseconds), '}')
		}
	case bsoncore.TypeEmbeddedDocument:
		dst = append(dst, '{')
		for name, value := range fieldsOf(v.Data) {
			dst = appendExtended(appendName(dst, name), value, tagsLongs)
		}
		return append(dst, '}')
	case bsoncore.TypeArray:
		dst = append(dst, '[')
		for _, value := range fieldsOf(v.Data) {
			if dst[len(dst)-1] != '[' {
				dst = append(dst, ',')
			}
			dst = appendExtended(dst, value, tagsLongs)
		}
		return append(dst, ']')
	}
	// After an error the JSON is invalid, so the host reports the row.
	wrapped, _ := bson.MarshalExtJSON(bson.D{{Value: rawValue(v)}}, false, false)
	if len(wrapped) > len(`{"":}`) {
		dst = append(dst, wrapped[len(`{"":`):len(wrapped)-1]...)
	}
	return dst
}
