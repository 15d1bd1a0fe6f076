// SPDX-License-Identifier: Apache-2.0

package codec_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/internal/codectest"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestNullInvalid(t *testing.T) {
	const (
		schema = "CREATE SCHEMA s (id I8, n I8, t STRING OPTIONAL); "
		lists  = "CREATE SCHEMA s (id I8, n VEC<I8>, t STRING OPTIONAL); "
		fields = "(id INTEGER, n INTEGER, t STRING OPTIONAL)"
		proto  = `syntax = "proto3"; message M { int32 id = 1; repeated int32 n = 2; optional string t = 3; }`
	)
	wire := func(format, fields string) string {
		return "CREATE WIRE " + format + " SCHEMA w MODE LOOSE " + fields +
			"; CREATE CODEC c FROM WIRE " + format + " SCHEMA w TO SCHEMA s"
	}
	// Each row has a payload, its result, and the fields that are reported as null.
	for name, c := range map[string]struct {
		statements, layout string
		rows               [][3]string
	}{
		"JSON": {statements: schema + wire("JSON", fields), rows: [][3]string{
			{`{"id":1,"n":2,"t":"a"}`, `1 2 "a"`},
			{`{"id":1,"n":200,"t":{"a":[1]}}`, "1 null null", "n t"},
			{`{"n":-Infinity,"t":"\ud800\"","x":NaN,"id":1}`, "1 null null", "n t"},
			{`{"n":200,"id":200}`, "!range: id"},
			{`{"id":1,"n":[1,}`, "!type: n"},
			{`{"id":1}`, "!missing: n"},
		}},
		"JSON lists": {statements: lists + wire("JSON", "(id INTEGER, n ARRAY, t STRING OPTIONAL)"), rows: [][3]string{
			{`{"n":[1,[2]],"id":1}`, "1 null null", "n"},
			{`{"n":[1,null],"id":1}`, "1 null null", "n"},
			{`{"n":[3],"id":1}`, "1 [3] null"},
		}},
		"EACH": {statements: schema + wire("JSON", "(id INTEGER, n INTEGER PATH '$.n', t STRING OPTIONAL)") + " EACH 'a'", rows: [][3]string{
			{`{"n":1,"a":[{"t":1}]}`, "!missing: id"},
			{`{"n":"x","a":[{"id":1,"t":["}"]}]}`, "1 null null", "n t"},
		}},
		"jq": {statements: schema + "CREATE CODEC c FROM JSON TO SCHEMA s WITH JAQ TRANSFORMATIONS ON INGESTION '.'", rows: [][3]string{
			{`1`, "!type: object"},
			{`{"id":1,"n":0.5}`, "1 null null", "n"},
		}},
		"CBOR": {statements: schema + wire("CBOR", fields), rows: [][3]string{
			{"", "!empty: "},
			{"\xa3\x62id\x01\x61n\xf5\x61t\x61\xff", "1 null null", "n t"},
		}},
		"CSV": {statements: schema + wire("CSV", fields), rows: [][3]string{
			{"1,200,\xff", "1 null null", "n t"},
			{"x,200,a", "!type: id"},
			{"1,x,a\n2,3,b", "!trailing: more than one row"},
			{"1,2,a", `1 2 "a"`},
		}},
		"Avro": {
			statements: lists + wire("AVRO", "(id INT, n ARRAY, t STRING OPTIONAL)"),
			layout: `{"type":"record","name":"r","fields":[{"name":"n","type":{"type":"array","items":["int","null"]}},
				{"name":"t","type":["string","long"]},{"name":"id","type":"int"}]}`,
			rows: [][3]string{
				{"\x04\x00\x90\x03\x00\x02\x00" + "\x02\x02" + "\x02", "1 null null", "n t"},
				{"\x02\x02\x00" + "\x00\x02\xff" + "\x02", "1 null null", "n t"},
				{"\x02\x02\x00" + "\x00\x00" + "\x90\x03", "!range: id"},
				{"\x02\x00\x06\x00" + "\x00\x02a" + "\x02", `1 [3] "a"`},
			},
		},
		"Protobuf": {
			statements: lists + "CREATE RESOURCE r; " +
				"CREATE CODEC c FROM PROTOBUF USING RESOURCE r VERSION 1 CONFIG {} MESSAGE 'M' TO SCHEMA s",
			rows: [][3]string{
				{"\x10\xc8\x01\x10\xc8\x01\x10\x01\x1a\x01\xff\x08\x01", "1 null null", "n t"},
				{"\x10\xc8\x01\x08\xc8\x01", "!range: id"},
				{"\x08\x01\x10\x03\x18\x01", "1 [3] null", "t"},
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := codectest.New(t, c.statements, proto).NewDecoder()
			codec.Configure(d, codec.Options{NullInvalid: []bool{false, true, true}})
			if c.layout != "" {
				d.(codec.LayoutDecoder).SetLayout([]byte(c.layout))
			}
			rows := slices.Repeat(c.rows, 20) // enough for the fast paths
			var payloads [][]byte
			for _, row := range rows {
				payloads = append(payloads, []byte(row[0]))
			}
			out, err := d.Decode(memory.DefaultAllocator, codectest.Payloads(payloads...), nil)
			require.NoError(t, err)
			nulled := make([][]string, len(rows))
			for _, r := range out.Nulled {
				_, text, _ := strings.Cut(r.Text, "field ")
				nulled[r.Row] = append(nulled[r.Row], strings.Trim(text, `"`)[:1])
			}
			for i, got := range codectest.Decode(t, d, payloads...) {
				if !codectest.Matches(got, rows[i][1]) || strings.Join(nulled[i], " ") != rows[i][2] {
					t.Fatalf("%q: got %s, and nulls for %v", rows[i], got, nulled[i])
				}
			}
			if name != "EACH" && name != "jq" { // those need not give one result for each payload
				codectest.Decode(t, d, codectest.Mutations(payloads, 500)...)
			}
		})
	}
}
