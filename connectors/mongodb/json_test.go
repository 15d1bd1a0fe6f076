// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"math"
	"reflect"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/x/bsonx/bsoncore"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestValuesOfColumns(t *testing.T) {
	id := bson.ObjectID{0: 0xab, 11: 1}
	for _, c := range []struct {
		value            any
		sourceType, json string
	}{
		{nil, "", `null`},
		{id, typeObjectID, `"ab0000000000000000000001"`},
		{"a\"\n", typeString, `"a\"\n"`},
		{int32(-1), typeInt, `-1`},
		{int64(math.MaxInt64), typeLong, `9223372036854775807`},
		{3e15, typeDouble, `3000000000000000`},
		{math.Inf(-1), typeDouble, `"-Infinity"`},
		{nodes.Must(bson.ParseDecimal128("1.50")), typeDecimal, `"1.50"`},
		{bson.DateTime(1500), typeDate, `"1970-01-01T00:00:01.5Z"`},
		{[]byte{255}, typeBinary, `"/w=="`},
		{bson.Binary{Subtype: 4, Data: append(id[:], 2, 3, 4, 5)}, typeUUID, `"ab000000-0000-0000-0000-000102030405"`},
		{bson.A{2.0, bson.A{}, bson.D{{Key: "{", Value: id}}}, typeJSON, `[2.0,[],{"{":{"$oid":"ab0000000000000000000001"}}]`},
		{bson.Timestamp{T: 1, I: 2}, typeJSON, `{"$timestamp":{"t":1,"i":2}}`},
	} {
		value := bsoncore.Document(nodes.Must(bson.Marshal(bson.M{"v": c.value}))).Lookup("v")
		nodes.Equal(t, typeFor(kindOf(value)).source, c.sourceType)
		nodes.Equal(t, string(appendColumn(nil, value)), c.json)
	}
}

// The driver's own encoder is the reference.
func FuzzExtendedJSON(f *testing.F) {
	f.Add("text", int64(1), 1.5)
	f.Add("", int64(-1), math.NaN())
	f.Add("\x01\u2028", int64(year10000), 1e21)
	f.Fuzz(func(t *testing.T, text string, n int64, x float64) {
		values := bson.A{text, n, x, bson.DateTime(n), []byte(text), n > 0, nil}
		raw := bson.Raw(nodes.Must(bson.Marshal(bson.D{{Key: "list", Value: values}, {Key: "empty", Value: bson.D{}}})))
		own := appendExtended(nil, bsoncore.Value{Type: bsoncore.TypeEmbeddedDocument, Data: raw}, false)
		var got, want any
		nodes.NoError(t, json.Unmarshal(own, &got))
		nodes.NoError(t, json.Unmarshal(nodes.Must(bson.MarshalExtJSON(raw, false, false)), &want))
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
