// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/x/bsonx/bsoncore"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

var someID = bson.ObjectID{0: 0xab, 11: 1}

// distinctIDs has values that the server accepts as different keys, although many have the same plain text.
var distinctIDs = []any{
	int32(1), "1", 2.0, 2.5, "2.5", int64(3), int64(maxExactInteger + 1), true, "true", nil, "null", "",
	someID, someID.Hex(), `{"$oid":"` + someID.Hex() + `"}`,
	bson.Binary{Subtype: 4, Data: make([]byte, 16)}, "00000000-0000-0000-0000-000000000000",
	bson.Binary{Subtype: 3, Data: make([]byte, 16)}, []byte{255},
	bson.D{{Key: "a", Value: 1}}, `{"a":1}`, bson.D{{Key: "a", Value: int64(2)}},
	bson.D{{Key: idField, Value: 1}}, `{"_id":1}`, `{"_id":"1"}`, `"1"`,
	bson.DateTime(1500), "1970-01-01T00:00:01.5Z", bson.DateTime(year1), bson.DateTime(year10000 - 1), bson.DateTime(year10000),
	nodes.Must(bson.ParseDecimal128("7.10")), "7.10", bson.Timestamp{T: 1, I: 2}, bson.MinKey{},
}

// otherValues has values that are no valid or no different keys.
var otherValues = []any{
	math.Copysign(0, -1), math.Inf(1), 1e300, bson.Undefined{}, bson.Regex{Pattern: "^a", Options: "i"}, "a\xffb",
	bson.A{int32(1), int64(1), 1.0, nil}, bson.A{"\xff"}, bson.JavaScript("f()"),
	bson.D{{Key: "$date", Value: "yesterday"}}, bson.D{{Key: "$numberLong", Value: "7"}},
	bson.D{{Key: "$bson", Value: "Cg=="}}, bson.D{{Key: "$ref", Value: "c"}, {Key: "$id", Value: someID}},
}

func valueFrom(value any) bsoncore.Value {
	return bsoncore.Document(nodes.Must(bson.Marshal(bson.D{{Key: "v", Value: value}}))).Lookup("v")
}

func TestExtraColumn(t *testing.T) {
	l := layout{columns: map[string]*column{"n": {name: "n", typ: typeNamed(typeInt)}}, hasExtra: true}
	for document, want := range map[string]string{
		`{"n":1}`:                   `1 `,
		`{"n":1,"x":2}`:             `1 {"x":2}`,
		`{"n":1.0}`:                 `1 {"n":1.0}`,
		`{"n":{"$numberLong":"1"}}`: `1 {"n":{"$numberLong":"1"}}`,
		`{"n":null}`:                `null {"n":null}`,
		`{"n":"1"}`:                 unfitJSON + ` {"n":"1"}`,
	} {
		var shown []byte
		extra := l.split(nil, nodes.Must(bson.Marshal(parse(document))), func(c *column, _ []byte, v bsoncore.Value) {
			if c != nil {
				shown = c.appendJSON(nil, v)
			}
		})
		nodes.Equal(t, fmt.Sprintf("%s %s", shown, extra), want)
	}
}

// checkTexts checks that a value survives _extra, and each text column as a key and as another field.
func checkTexts(t *testing.T, v bsoncore.Value) {
	t.Helper()
	exact := string(appendExact(nil, v))
	fields := nodes.Must(parseExtra(`{"$date":` + exact + `}`))
	if !fields[0].Value.(bson.RawValue).Equal(rawValue(v)) {
		t.Errorf("%v is not restored from %s", v, exact)
	}
	for _, typ := range columnTypes {
		if typ.isText() && kindOf(v) != 0 && typ.restores(v) && !typ.parseText(string(textOf(v))).Equal(v) {
			t.Errorf("a column of %q does not restore %v", typ.source, v)
		}
		if key := string(typ.keyText(v)); !typ.parseKey(key).Equal(canonicalID(v)) {
			t.Errorf("a key of %q does not restore %v from %s", typ.source, v, key)
		}
	}
}

func TestTexts(t *testing.T) {
	for _, value := range append(distinctIDs, otherValues...) {
		checkTexts(t, valueFrom(value))
	}
}

func FuzzTexts(f *testing.F) {
	f.Add(`{"_id":{"$bson":"AgAAAAA="}}`, int64(1))
	f.Add("$oid", int64(year1))
	f.Fuzz(func(t *testing.T, text string, n int64) {
		typeNamed(typeMixed).parseKey(text)
		_, _ = parseExtra(text)
		object := bson.D{{Key: strings.ReplaceAll(text, "\x00", ""), Value: bson.A{text, n}}}
		for _, value := range []any{text, n, float64(n) / 8, bson.DateTime(n), object} {
			checkTexts(t, valueFrom(value))
		}
	})
}
