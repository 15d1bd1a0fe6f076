// SPDX-License-Identifier: Apache-2.0

package jaqcodec_test

import (
	"encoding/hex"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/internal/codectest"
	"github.com/nervix-go/nervix/test/kit/require"
)

const orders = `syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
enum Kind { PLAIN = 0; GIFT = 1; }
message Order {
  int64 order_id = 1; uint64 big = 2; Kind kind = 3; repeated float parts = 4; map<int32, string> tags = 5;
  optional string note = 6; google.protobuf.Timestamp at = 7; google.protobuf.Int64Value count = 8; bytes raw = 9;
}
message Orders { repeated Order orders = 1; }`

const protobuf = "PROTOBUF USING RESOURCE r VERSION 1 MESSAGE 'Order'"

func define(from, fields, programs string) (*model.Codec, error) {
	return codectest.TryEach(orders, "CREATE RESOURCE r", "CREATE SCHEMA s ("+fields+")",
		fmt.Sprintf("CREATE CODEC c FROM %s TO SCHEMA s WITH JAQ TRANSFORMATIONS %s", from, programs))
}

func must(t testing.TB, from, fields, programs string) *model.Codec {
	t.Helper()
	c, err := define(from, fields, programs)
	require.NoError(t, err)
	return c
}

// decode returns the first column of each payload's rows, or its reject.
func decode(t testing.TB, c *model.Codec, payloads ...string) []string {
	t.Helper()
	mem := memory.NewCheckedAllocator(memory.DefaultAllocator)
	defer mem.AssertSize(t, 0)
	var raw [][]byte
	var rows []int32
	for i, p := range payloads {
		raw, rows = append(raw, []byte(p)), append(rows, int32(i))
	}
	results := make([][]string, len(payloads))
	for d, column := c.NewDecoder(), codectest.Payloads(raw...); len(rows) > 0; {
		got, err := d.Decode(mem, column, rows)
		if err != nil || got.Left >= len(rows) {
			t.Fatal(err, got.Left)
		}
		for i, row := range got.Rows {
			results[row] = append(results[row], strings.Clone(got.Columns[0].ValueStr(i)))
		}
		for _, r := range got.Rejects {
			results[r.Row] = append(results[r.Row], "!"+r.Reason.String()+": "+r.Text)
		}
		got.Release()
		rows = rows[len(rows)-got.Left:]
	}
	lines := make([]string, len(payloads))
	for i := range lines {
		lines[i] = strings.Join(results[i], " ")
	}
	return lines
}

func unhex(text string) string {
	b, _ := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	return string(b)
}

func TestPayloadDecodesWholeOrNotAtAll(t *testing.T) {
	c := must(t, "JSON", "n I64", "ON INGESTION '.items[]'")
	cases := [][2]string{
		{`{"items":[{"n":1,"x":0},{"n":9223372036854775807}]}`, "1 9223372036854775807"},
		{" \n", ""},
		{`{"items":[{"n":1},{"n":"secret"}]}`, `!type: ON INGESTION, value 0, output 1: field "n" must be INTEGER, found a string`},
		{`{"items":[]}{"items":[{"\u006e":2}]}` + "\n" + `{"items":[{"n":3}]}`, "2 3"},
		{`{"items":[{"n":1}]} {"items":[{}]}`, `!missing: ON INGESTION, value 1, output 0: field "n" is required and absent`},
		{`{"items":[{"n":1},"secret"]}`, "!type: ON INGESTION, value 0, output 1: expected an object, found string"},
		{`{"items":[{"n":1}]} {"items":"secret"}`, "!program: ON INGESTION, value 1: the program failed: cannot iterate over: string"},
		{`{"items":[{"n":1}]} {"ite`, "!truncated: ON INGESTION, value 1: the JSON value is incomplete, at byte 25"},
		{`{"items":[{"n":4}]}`, "4"},
	}
	var payloads []string
	for _, c := range cases {
		payloads = append(payloads, c[0])
	}
	for i, got := range decode(t, c, payloads...) {
		if got != cases[i][1] {
			t.Errorf("%s\ngot  %s\nwant %s", cases[i][0], got, cases[i][1])
		}
	}
}

func TestPrograms(t *testing.T) {
	if testing.Short() {
		t.Skip("runs programs to their limits")
	}
	t.Setenv("JAQ_TEST", "secret")
	for program, want := range map[string]string{
		`{v: ([env.JAQ_TEST, $ENV.JAQ_TEST] | tojson)}`: "[null,null]",
		`{v: "a"}, halt, {v: "b"}`:                      "a",
		`def f: f; f`:                                   "more than 2001400 steps",
		`try (def f: f; f) catch {v: "caught"}`:         "more than 2001400 steps",
		`reduce range(200) as $i ({}; {v: .})`:          "nested deeper than 128",
		`("x" * 9000000) as $x | {v: [range(8) | $x]}`:  "longer than the payload limit",
		`{v: (1e9 * .a)}`:                               "too long",
		`.a *= 1e9`:                                     "too long",
		`.a * 6e6 | until(false; . + .)`:                "too long",
		`.a * 6e6 | until(false; "\(.)\(.)")`:           "too long",
		`.a *= 6e6 | until(false; .a += .a)`:            "too long",
		`{v: ([] | .[5e6] = 1 | length | tostring)}`:    "too long",
		`(.a | length * 1e6) as $i | .b[$i].c |= 1`:     "too long",
		`.b[3e6][3e6] += 1`:                             "too long",
		`(.c, .b[5e6]) //= 1`:                           "too long",
		`setpath(["b", 5e6]; 1)`:                        "too long",
		`pick(.b[5e6])`:                                 "too long",
		`fromstream([[5e6], 1])`:                        "too long",
		`3 | until(false; . * .)`:                       "too long",
		`{v: ([limit(2; range(infinite))] | tojson)}`:   "[0,1]",
		`error(.a)`:                                     "the program raised an error",
		`error({a})`:                                    "the program raised an error",
		`.a | halt_error`:                               "the program raised an error",
		`.a | tonumber`:                                 "the program failed",
		`.a + 1`:                                        "the program failed: cannot add: string",
		`.a.b`:                                          "the program failed: expected an object but got: string",
		`.a as $a | .a | test("(" + $a)`:                "the program failed",
		`.a as $a | format($a)`:                         "the program failed",
	} {
		got := decode(t, must(t, "JSON", "v STRING", "ON INGESTION '"+program+"'"), `{"a":"secret"}`)[0]
		if got != want && !(got[0] == '!' && strings.Contains(got, want)) || strings.Contains(got, "secret") {
			t.Errorf("%s\ngot  %s\nwant %s", program, got, want)
		}
	}
}

func TestRowLimit(t *testing.T) {
	c := must(t, "JSON", "n I64", "ON INGESTION '{n: range(.)}'")
	got := decode(t, c, "65537", "1025", "2")
	if !strings.Contains(got[0], "output 65536: the payload yields more than 65536 rows") ||
		!strings.HasSuffix(got[1], " 1023 1024") || got[2] != "0 1" {
		t.Errorf("got %.100q", got)
	}
}

func TestSlowProgramsGetSmallGroups(t *testing.T) {
	d := must(t, "JSON", "n I64", "ON INGESTION '{n: last(range(.))}'").NewDecoder()
	pace := func(payload string) int {
		payloads := slices.Repeat([][]byte{[]byte(payload)}, min(d.(codec.Paced).Pace(), 4))
		codectest.Decode(t, d, payloads...)
		return d.(codec.Paced).Pace()
	}
	for range 10 {
		pace("1")
	}
	if cheap, costly := pace("1"), pace("30000"); cheap != codec.GroupRows || costly > 10 {
		t.Errorf("groups of %d and %d payloads", cheap, costly)
	}
}

func TestOtherFormats(t *testing.T) {
	const show = "ON INGESTION '{v: tojson}'"
	got := decode(t, must(t, "CBOR", "v STRING", show), unhex("a1 01 42 00ff  1b ffffffffffffffff"), "", unhex("01 82 01"))
	got = append(got, decode(t, must(t, protobuf, "v STRING", show), "", "\x08",
		unhex("08 ffffffffffffffff7f 10 ffffffffffffffffff01 1801 25 cdcccc3d 2a05 0802 120178 3200 3a02 0801 4202 0805 4a01ff"))...)
	want := []string{
		`{"1":"AP8="} 18446744073709551615`, "",
		"!truncated: ON INGESTION, value 1: the payload ends inside a CBOR item, at byte 3",
		`{"big":0,"kind":"PLAIN","order_id":0,"parts":[],"raw":"","tags":{}}`,
		"!syntax: ON INGESTION, value 0: the payload is not a valid Order",
		`{"at":"1970-01-01T00:00:01Z","big":18446744073709551615,"count":5,"kind":"GIFT","note":"",` +
			`"order_id":9223372036854775807,"parts":[0.1],"raw":"/w==","tags":{"2":"x"}}`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestEncode(t *testing.T) {
	const one = "!program: ON EMITTING: the program must yield one value, and yields "
	for _, c := range []struct{ from, program, want string }{
		{"JSON", `{z: .n, a: [.5, nan, "\n", .note]}`, `{"a":[0.5,null,"\n",null],"z":9007199254740993}`},
		{"JSON", "empty", one + "none"},
		{"JSON", "1, 2", one + "several"},
		{"CBOR", "[.n, -1.5]", unhex("82 1b0020000000000001 fabfc00000")},
		{protobuf, `{order_id: .n, kind: "GIFT"}`, unhex("08 8180808080808010 1801")},
		{protobuf, ".", "!unwritable: ON EMITTING: it has an unknown field or a value of another type than in Order"},
	} {
		payloads, rejects := codectest.Encode(t, must(t, c.from, "n I64, note STRING OPTIONAL", "ON EMITTING '"+c.program+"'"),
			`[{"n":"9007199254740993"}]`)
		if got := string(payloads[0]) + rejects[0]; got != c.want {
			t.Errorf("%s\ngot  %q\nwant %q", c.program, got, c.want)
		}
	}
}

func TestPack(t *testing.T) {
	for _, c := range []struct{ from, batch, first, both string }{
		{"JSON", "ON EMITTING BATCH '{ids: map(.order_id)}'", `{"ids":[1]}`, `{"ids":[1,2]}`},
		{"JSON", "ON EMITTING BATCH '.[].order_id'", "1", ""},
		{"CBOR", "ON EMITTING BATCH 'map(.order_id)'", unhex("8101"), unhex("820102")},
		{protobuf + " BATCH MESSAGE 'Orders'", "", unhex("0a020801"), unhex("0a020801 0a020802")},
	} {
		made := must(t, c.from, "order_id I64", "ON EMITTING '.' "+c.batch)
		record, _, _ := array.RecordFromJSON(memory.DefaultAllocator, made.Schema.Arrow(),
			strings.NewReader(`[{"order_id":1},{"order_id":2}]`))
		p := made.NewPacker()
		encoded, err := p.Encode(memory.DefaultAllocator, record, nil)
		if err != nil || len(encoded.Rows) != 2 {
			t.Fatal(err, encoded.Rejects)
		}
		members := [][]byte{encoded.Payloads.Value(0), encoded.Payloads.Value(1)}
		first, _ := p.Pack(nil, members[:1])
		if both, ok := p.Pack(nil, members); string(first) != c.first || string(both) != c.both || ok != (c.both != "") {
			t.Errorf("%s %s: got %q, %q, %v", c.from, c.batch, first, both, ok)
		}
	}
}

func TestInvalidDefinitions(t *testing.T) {
	for _, c := range []struct{ from, programs, want string }{
		{"JSON", "ON INGESTION '.a | | .b'", `ON INGESTION is invalid: unexpected token "|", at byte 5`},
		{"CBOR", "ON EMITTING 'nope(1)'", "ON EMITTING is invalid: function not defined: nope/1"},
		{"JSON", "ON EMITTING '.' ON EMITTING BATCH 'input'", "ON EMITTING BATCH is invalid"},
		{"JSON", "ON INGESTION '.' ON EMITTING BATCH '.'", "BATCH"},
		{"JSON", "", "ON"},
		{"YAML", "ON INGESTION '.'", "YAML"},
		{protobuf, "ON EMITTING '.' ON EMITTING BATCH '.'", "needs a BATCH MESSAGE"},
		{protobuf + " BATCH MESSAGE 'Order'", "ON EMITTING '.'", "exactly one field, of type repeated Order"},
		{protobuf + " BATCH MESSAGE 'Other'", "ON EMITTING '.'", "there is no message Other"},
	} {
		if _, err := define(c.from, "n I64", c.programs); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %s: got %v, want %s", c.from, c.programs, err, c.want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(`{"a":[1.5e3,"\ud83d\ude00",null,true]} 7 "x"[]`)
	f.Add(unhex("bf 6161 9f f93c00 c24101 ff ff"))
	var codecs []*model.Codec
	for _, from := range []string{"JSON", "CBOR", protobuf} {
		codecs = append(codecs, must(f, from, "v STRING", "ON INGESTION '{v: tojson, copy: .}'"))
	}
	f.Fuzz(func(t *testing.T, payload string) {
		for _, c := range codecs {
			if got := decode(t, c, payload)[0]; strings.HasPrefix(got, "!program") {
				t.Fatal(got)
			}
		}
	})
}

func TestAgreesWithJQ(t *testing.T) {
	if _, err := exec.LookPath("jq"); err != nil || testing.Short() {
		t.Skip("needs jq")
	}
	const payload = `{"a":[{"k":"x\u00e9\n","n":1.5},{"k":"y","n":-2}],"t":1700000000,"s":"a,b"} {"a":[],"t":0,"s":""}`
	for _, program := range []string{
		`.a[] | select(.n > 0) | .k`, `[.a[].n] | add`, `.t | todate`, `.s | split(",") | map(ascii_upcase)`,
		`.a | group_by(.n < 0) | map(length)`, `"\(.s)-\(.t / 4)" | @base64`, `.missing // "none"`, `[paths] | length`,
		`[(1, 2) + (10, 20) * (1, 3)]`, `.a[].n *= 2 | .t += (1, 2) | [.t, .a[0].n]`, `def f: "\(.t)x"; {(f): 1} * {"\(.s)": 2} | length`,
	} {
		program = "{v: ((" + program + ") | tojson)}"
		jq := exec.Command("jq", "-r", program+" | .v")
		jq.Stdin = strings.NewReader(payload)
		want, err := jq.Output()
		got := decode(t, must(t, "JSON", "v STRING", "ON INGESTION '"+program+"'"), payload)[0]
		if err != nil || got != strings.Join(strings.Fields(string(want)), " ") {
			t.Errorf("%s: got %s, and jq %s %v", program, got, want, err)
		}
	}
}
