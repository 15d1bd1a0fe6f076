// SPDX-License-Identifier: Apache-2.0

package protocodec_test

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/nervix-go/nervix/internal/codectest"
)

// statements defines the codec c for the message t.M. clauses follow TO SCHEMA.
func statements(schema, clauses string) string {
	return fmt.Sprintf("CREATE RESOURCE r; CREATE SCHEMA s (%s); "+
		"CREATE CODEC c FROM PROTOBUF USING RESOURCE r VERSION 1 CONFIG {} MESSAGE 't.M' TO SCHEMA s %s", schema, clauses)
}

// source returns a file whose message M has the given body, which may begin with a syntax line and "|".
func source(body string) string {
	syntax, rest, found := strings.Cut(body, "|")
	if !found {
		syntax, rest = `syntax = "proto3";`, body
	}
	return syntax + `package t; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
		enum Color { RED = 0; GREEN = 1; BLACK = -1; } message M { ` + rest + ` }`
}

const proto2, edition = `syntax = "proto2";|`, `edition = "2023";|`

// message encodes pairs of a field number and a value: an int as a varint, a uint32 or float64 with a
// fixed width, and a string or []byte with its length.
func message(pairs ...any) (b []byte) {
	for i := 0; i < len(pairs); i += 2 {
		n := protowire.Number(pairs[i].(int))
		switch v := pairs[i+1].(type) {
		case int:
			b = protowire.AppendVarint(protowire.AppendTag(b, n, protowire.VarintType), uint64(v))
		case uint32:
			b = protowire.AppendFixed32(protowire.AppendTag(b, n, protowire.Fixed32Type), v)
		case float64:
			b = protowire.AppendFixed64(protowire.AppendTag(b, n, protowire.Fixed64Type), math.Float64bits(v))
		case string:
			b = protowire.AppendString(protowire.AppendTag(b, n, protowire.BytesType), v)
		case []byte:
			b = protowire.AppendBytes(protowire.AppendTag(b, n, protowire.BytesType), v)
		}
	}
	return b
}

const (
	nested       = "message B { string name = 1; int32 age = 2; } B buyer = 1;"
	nestedSchema = "name STRING OPTIONAL, age I32 OPTIONAL"
	nestedPaths  = "PATHS name = 'buyer.name', age = 'buyer.age'"
	choice       = "oneof o { bool b = 1; string s = 2; int64 other = 3; }"
	timestamp    = "google.protobuf.Timestamp v = 1;"
)

func TestDecode(t *testing.T) {
	for _, c := range []struct {
		body, schema, clauses string
		payload               []byte
		want                  string
	}{
		// Absent fields are null if they have presence, and otherwise zero.
		{"int64 a = 1; string b = 2; Color c = 3; repeated bool d = 4;", "a I64 OPTIONAL, b STRING, c STRING, d VEC<BOOL>", "", nil, `0 "" "RED" []`},
		{"optional int64 v = 1;", "v I64 OPTIONAL", "", nil, "null"},
		{"optional int64 v = 1;", "v I64 OPTIONAL", "", message(1, 0), "0"},
		{"optional int64 v = 1;", "v I64", "", nil, "!missing: field v is required"},
		{proto2 + "optional int32 v = 1 [default = 5];", "v I32 OPTIONAL", "", nil, "null"},
		{edition + "int32 a = 1; int32 b = 2 [features.field_presence = IMPLICIT];", "a I32 OPTIONAL, b I32 OPTIONAL", "", nil, "null 0"},
		{timestamp, "v DATETIME OPTIONAL", "", nil, "null"},
		{timestamp, "v DATETIME OPTIONAL", "", message(1, ""), "1970-01-01T00:00:00Z"},
		{"google.protobuf.Int32Value v = 1;", "v I32 OPTIONAL", "", nil, "null"},
		{"google.protobuf.StringValue v = 1;", "v STRING OPTIONAL", "", message(1, ""), `""`},
		{nested, nestedSchema, nestedPaths, nil, "null null"},
		{nested, nestedSchema, nestedPaths, message(1, message(2, 7)), `"" 7`},
		{nested, nestedSchema, nestedPaths, message(1, message(1, "a", 2, 7), 1, message(2, 8)), `"a" 8`},
		{choice, "b BOOL OPTIONAL, s STRING OPTIONAL", "", message(1, 0), "false null"},
		{choice, "b BOOL OPTIONAL, s STRING OPTIONAL", "", message(2, "a", 1, 1), "true null"},
		{choice, "b BOOL OPTIONAL, s STRING OPTIONAL", "", message(2, "a", 3, 1), "null null"},
		{choice, "b BOOL OPTIONAL, s STRING OPTIONAL", "", message(2, "a", 3, "not an int64"), `null "a"`},

		{"string v = 1;", "v STRING", "", message(1, "first", 1, "last"), `"last"`},
		{"string v = 1;", "v STRING", "", message(1, "\xff"), "!text: field v is not valid UTF-8"},
		{"string userId = 536870911;", "userid STRING", "", message(536870911, "a"), `"a"`},
		{"int32 v = 1;", "v I32", "", message(1, -1), "-1"},
		{"int32 v = 1;", "v I32", "", message(1, math.MaxUint32), "-1"},
		{"int32 v = 1;", "v I64", "", message(1, 1<<32), "!range: out of range for int32"},
		{"uint32 v = 1;", "v I64", "", message(1, -1), "!range: out of range for uint32"},
		{"int64 v = 1;", "v U8", "", message(1, 256), "!range: out of range for U8"},
		{"uint64 v = 1;", "v U64", "", message(1, -1), "18446744073709551615"},
		{"uint64 v = 1;", "v I64", "", message(1, -1), "!range: out of range for I64"},
		{"sfixed32 v = 1;", "v I8", "", message(1, uint32(math.MaxUint32)), "-1"},
		{"Color v = 1;", "v STRING", "", message(1, -1), `"BLACK"`},
		{"Color v = 1;", "v STRING", "", message(1, 9), `"9"`},
		{"Color v = 1;", "v I8", "", message(1, 1), "1"},
		{"repeated int32 v = 1;", "v VEC<I32>", "", message(1, 1, 1, []byte{2, 3}, 2, 0, 1, 4), "[1 2 3 4]"},
		{"repeated fixed32 v = 1;", "v VEC<U32>", "", message(1, "12345"), "!truncated: "},
		{"repeated int32 v = 1;", "v ARRAY<I32, 2>", "", message(1, 1), "!range: does not have the length"},
		{"repeated int32 v = 1;", "v ARRAY<I32, 2> OPTIONAL", "", nil, "null"},

		{timestamp, "v DATETIME", "", message(1, message(1, -1, 2, 500_000_000)), "1969-12-31T23:59:59.5Z"},
		{timestamp, "v DATETIME", "", message(1, message(1, 1), 1, message(2, 1)), "1970-01-01T00:00:01.000000001Z"},
		{timestamp, "v DATETIME", "", message(1, message(1, -9223372037, 2, 145224192)), "1677-09-21T00:12:43.145224192Z"},
		{timestamp, "v DATETIME", "", message(1, message(1, -9223372037, 2, 145224191)), "!range: outside 1677"},
		{timestamp, "v DATETIME", "", message(1, message(1, 9223372036, 2, 854775808)), "!range: outside 1677"},
		{timestamp, "v DATETIME", "", message(1, message(2, -1)), "!range: nanos"},
		{timestamp, "v DATETIME", "", message(1, message(1, "x")), "!syntax: not a valid google.protobuf.Timestamp"},
		{"int64 v = 1;", "v DATETIME", "ENCODE v AS EPOCH MILLISECONDS", message(1, 1500), "1970-01-01T00:00:01.5Z"},
		{"string v = 1;", "v DATETIME", "ENCODE v AS RFC3339", message(1, "2026-01-01T00:00:00Z"), "2026-01-01T00:00:00Z"},
		{"string v = 1;", "v DATETIME OPTIONAL", "ENCODE v AS RFC3339", nil, "null"},

		// A newer writer's fields are skipped, but a changed type is not read as zero.
		{"int32 v = 2;", "v I32", "", append(message(1, "x", 3, 0.5, 4, uint32(1), 300, 1, 2, 7), 0x2b, 8, 1, 0x2c), "7"},
		{"int32 v = 1;", "v I32", "", message(1, "7"), "!type: has wire type 2, but t.M.v is int32"},
		{"int32 v = 1;", "v I32", "", []byte{0x0a, 5, 1}, "!truncated: "},
		{"int32 v = 1;", "v I32", "", []byte{0x08}, "!truncated: "},
		{"int32 v = 1;", "v I32", "", []byte{0x14}, "!syntax: wire type or group"},
		{"int32 v = 1;", "v I32", "", bytes.Repeat([]byte{0x13}, 100_000), "!syntax: wire type or group"},
		{"int32 v = 1;", "v I32", "", []byte{0, 0, 0, 0, 1, 0, 8, 1}, "!syntax: schema.registry.url"},
		{nested, nestedSchema, nestedPaths, []byte{0x0a, 1, 0x10, 0x18, 1}, "!truncated: "},
	} {
		d := codectest.New(t, statements(c.schema, c.clauses), source(c.body)).NewDecoder()
		// The second payload shows what the first one left behind.
		for _, got := range codectest.Decode(t, d, c.payload, c.payload) {
			if !codectest.Matches(got, c.want) {
				t.Errorf("%s as %s from %.40x:\n got %s\nwant %s", c.body, c.schema, c.payload, got, c.want)
			}
		}
	}
}

func TestEncode(t *testing.T) {
	long := strings.Repeat("x", 20_000)
	for _, c := range []struct {
		body, schema, clauses, row string
		want                       []byte
		reject                     string
	}{
		{"int32 a = 1; string b = 2; repeated int32 c = 3;", "a I32, b STRING OPTIONAL, c VEC<I32>", "", `"a":0,"b":null,"c":[]`, nil, ""},
		{"double v = 1;", "v F64", "", `"v":-0.0`, message(1, math.Copysign(0, -1)), ""},
		{"optional int32 v = 1;", "v I32", "", `"v":0`, message(1, 0), ""},
		{"int32 v = 1;", "v I64", "", `"v":-1`, message(1, -1), ""},
		{"int32 v = 1;", "v I64", "", `"v":2147483648`, nil, "!unwritable: field v is out of range for int32"},
		{"uint64 v = 1;", "v I64", "", `"v":-1`, nil, "!unwritable: uint64"},
		{"sint64 v = 1;", "v U64", "", `"v":9223372036854775808`, nil, "!unwritable: sint64"},
		{"Color v = 1;", "v STRING", "", `"v":"9"`, message(1, 9), ""},
		{"Color v = 1;", "v STRING", "", `"v":"green"`, nil, "!unwritable: is not a value of enum t.Color"},
		{"repeated int32 v = 1;", "v VEC<I32>", "", `"v":[1,2]`, message(1, []byte{1, 2}), ""},
		{proto2 + "repeated int32 v = 1;", "v VEC<I32>", "", `"v":[1,2]`, message(1, 1, 1, 2), ""},
		{proto2 + "required int32 v = 1;", "v I32 OPTIONAL", "", `"v":null`, nil, "!unwritable: t.M.v is required"},
		{nested, nestedSchema, nestedPaths, `"name":null,"age":null`, nil, ""},
		{nested, nestedSchema, nestedPaths, `"name":null,"age":0`, message(1, ""), ""},
		{nested, nestedSchema, nestedPaths, `"name":"` + long + `","age":1`, message(1, message(1, long, 2, 1)), ""},
		{choice, "b BOOL OPTIONAL, s STRING OPTIONAL", "", `"b":false,"s":null`, message(1, 0), ""},
		{choice, "b BOOL OPTIONAL, s STRING OPTIONAL", "", `"b":false,"s":""`, nil, "!unwritable: another member of the oneof t.M.o"},
		{timestamp, "v DATETIME", "", `"v":"1969-12-31T23:59:59.5Z"`, message(1, message(1, -1, 2, 500_000_000)), ""},
		{"int64 v = 1;", "v DATETIME", "ENCODE v AS EPOCH SECONDS", `"v":"1970-01-01T00:00:01.5Z"`, message(1, 1), ""},
		{"string v = 1;", "v DATETIME", "ENCODE v AS FORMAT '%Y%m%d'", `"v":"2026-01-02T00:00:00Z"`, message(1, "20260102"), ""},
	} {
		got, rejects := codectest.Encode(t, codectest.New(t, statements(c.schema, c.clauses), source(c.body)), "[{"+c.row+"},{"+c.row+"}]")
		if !bytes.Equal(got[1], c.want) || !codectest.Matches(rejects[1], c.reject) {
			t.Errorf("%s from %.60s: got %.40x %s, want %.40x %s", c.body, c.row, got[1], rejects[1], c.want, c.reject)
		}
	}
}

func TestUnboundRequiredFieldOnlyDecodes(t *testing.T) {
	c := codectest.New(t, statements("a I32", ""), source(proto2+"required int32 a = 1; required int32 b = 2;"))
	if c.NewEncoder != nil || !strings.Contains(c.DecodeOnly, "the required field t.M.b is not bound") {
		t.Errorf("DecodeOnly is %q", c.DecodeOnly)
	}
}

func TestBindingErrors(t *testing.T) {
	for _, c := range [][4]string{
		{"int32 a = 1; int32 b = 2;", "v I32", "", "message t.M has no field v (it has a, b)"},
		{proto2 + "optional int32 aB = 1; optional int32 Ab = 2;", "ab I32", "", "matches both aB and Ab"},
		{"double v = 1;", "v F32", "", "field v is double on the wire and F32 inside; declare it F64"},
		{"repeated Color v = 1;", "v STRING", "", "declare it VEC<STRING>"},
		{"repeated int32 v = 1;", "v ARRAY<I32, 2, 2>", "", "declare it VEC<I32>"},
		{"int32 v = 1;", "v VEC<I32>", "", "declare it I32"},
		{"map<string, int32> v = 1;", "v VEC<I32>", "", "a map needs a MAP"},
		{nested, "buyer STRING", "", "bind a field inside it"},
		{"repeated M m = 1; int32 v = 2;", "v I32", "PATHS v = 'm.v'", "which is repeated message t.M and not a single message"},
		{"int32 v = 1;", "v I32, w I32", "PATHS w = 'v'", "field w reads t.M.v, and so does field v"},
		{"int32 v = 1;", "v I32", "PATHS v = 'v[0]'", "invalid path"},
		{"int32 v = 1;", "v I32", "PATHS w = 'v'", "field w is named in PATHS but is not a field of SCHEMA s"},
		{"int32 v = 1;", "v I32", "PATHS v = 'v', v = 'v'", "named twice in PATHS"},
		{"int64 v = 1;", "v DATETIME", "", "write ENCODE v AS EPOCH"},
		{timestamp, "v DATETIME", "ENCODE v AS RFC3339", "takes no ENCODE"},
		{timestamp, "v I64", "", "declare it DATETIME"},
		{"int32 v = 1", "v I32", "", "RESOURCE r VERSION 1: test.proto:2:"},
	} {
		_, err := codectest.Try(statements(c[1], c[2]), source(c[0]))
		if got := fmt.Sprint(err); !strings.Contains(got, c[3]) {
			t.Errorf("%s as %s: got %s, want %s", c[0], c[1], got, c[3])
		}
	}
}
