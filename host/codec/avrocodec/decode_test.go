// SPDX-License-Identifier: Apache-2.0

package avrocodec_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/internal/codectest"
)

// statements defines the codec c. wire may begin with STRICT, and may be followed by "|" and ENCODE.
func statements(schema, wire string) string {
	mode := "LOOSE"
	if rest, strict := strings.CutPrefix(wire, "STRICT "); strict {
		mode, wire = "STRICT", rest
	}
	wire, encode, _ := strings.Cut(wire, "|")
	return fmt.Sprintf("CREATE SCHEMA s (%s); CREATE WIRE AVRO SCHEMA w MODE %s (%s); CREATE CODEC c FROM WIRE AVRO SCHEMA w TO SCHEMA s %s",
		schema, mode, wire, encode)
}

func newCodec(t testing.TB, schema, wire string) *model.Codec {
	t.Helper()
	return codectest.New(t, statements(schema, wire), "")
}

func decoderFor(c *model.Codec, writer string) codec.LayoutDecoder {
	d := c.NewDecoder().(codec.LayoutDecoder)
	d.SetLayout([]byte(writer))
	return d
}

// record returns the schema of a record from the names and types of its fields.
func record(name string, fields ...string) string {
	var list []string
	for i := 0; i < len(fields); i += 2 {
		list = append(list, fmt.Sprintf(`{"name":%q,"type":%s}`, fields[i], fields[i+1]))
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(list, ","))
}

func logical(base, name string) string {
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, base, name)
}
func arrayOf(items string) string { return `{"type":"array","items":` + items + `}` }
func decimalOf(scale int) string {
	return fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":38,"scale":%d}`, scale)
}

// datum encodes an int as a long, a string with its length, floats, and []byte as it is.
func datum(parts ...any) (b []byte) {
	for _, p := range parts {
		switch p := p.(type) {
		case int:
			b = binary.AppendVarint(b, int64(p))
		case string:
			b = append(binary.AppendVarint(b, int64(len(p))), p...)
		case float32:
			b = binary.LittleEndian.AppendUint32(b, math.Float32bits(p))
		case float64:
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(p))
		case []byte:
			b = append(b, p...)
		}
	}
	return b
}

const colors = `{"type":"enum","name":"color","symbols":["RED","GREEN"]}`

func TestValues(t *testing.T) {
	for _, c := range []struct {
		inner, wire, writer string
		payload             []byte
		want                string
	}{
		{"I64", "LONG", `"long"`, datum(math.MinInt64), "-9223372036854775808"},
		{"I64", "LONG", `"int"`, datum(-7), "-7"},
		{"I8", "LONG", `"long"`, datum(-128), "-128"},
		{"I8", "INT", `"int"`, datum(128), "!range: field v is out of range for I8"},
		{"U64", "LONG", `"long"`, datum(-1), "!range: U64"},
		{"U32", "LONG", `"long"`, datum(math.MaxUint32), "4294967295"},
		{"I32", "INT", `"long"`, datum(1), "!type: is long in the writer's schema, which cannot be read as INT; declare it LONG"},
		{"I64", "LONG", `"long"`, bytes.Repeat([]byte{0xff}, 11), "!syntax: invalid Avro in field v"},
		{"I64", "LONG", `"long"`, []byte{0x80}, "!truncated: field v"},
		{"I64", "LONG", `"long"`, nil, "!empty: "},
		{"I64", "LONG", `"long"`, datum(1, 2), "!trailing: 1 bytes follow"},
		{"F32", "FLOAT", `"long"`, datum(3), "3"},
		{"F64", "DOUBLE", `"float"`, datum(float32(1.5)), "1.5"},
		{"F64", "DOUBLE", `"double"`, datum(math.Inf(-1)), "-Inf"},
		{"F32", "FLOAT", `"double"`, datum(1.5), "!type: declare it DOUBLE"},
		{"BOOL", "BOOLEAN", `"boolean"`, []byte{1}, "true"},
		{"BOOL", "BOOLEAN", `"boolean"`, []byte{2}, "!syntax: other than 0 or 1"},

		{"STRING", "STRING", `"bytes"`, datum("é"), `"é"`},
		{"STRING", "STRING", `"string"`, datum("a\xff"), "!text: not valid UTF-8"},
		{"STRING", "STRING", `"string"`, datum(-1), "!syntax: length"},
		{"STRING", "STRING", `"string"`, datum(math.MaxInt64), "!truncated: "},
		{"STRING", "STRING", `{"type":"string","avro.java.string":"String"}`, datum("a"), `"a"`},
		{"BYTES", "BYTES", `"string"`, datum("a\xff"), "0x61ff"},
		{"BYTES", "BYTES", `{"type":"fixed","name":"f","size":2}`, []byte{1, 2}, "0x0102"},
		{"STRING", "STRING", `{"type":"fixed","name":"f","size":2}`, []byte{1, 2}, "!type: declare it BYTES"},
		{"STRING", "STRING", colors, datum(1), `"GREEN"`},
		{"STRING", "STRING", colors, datum(2), "!syntax: index"},
		{"STRING", "STRING", logical("string", "uuid"), datum("as written"), `"as written"`},
		{"STRING", "STRING", `{"type":"fixed","name":"f","size":16,"logicalType":"uuid"}`, []byte("0123456789abcdef"),
			`"30313233-3435-3637-3839-616263646566"`},
		{"STRING", "STRING", decimalOf(2), datum("\xfb"), `"-0.05"`},
		{"STRING", "STRING", decimalOf(0), datum("\x00\x80"), `"128"`},
		{"STRING", "STRING", decimalOf(3), datum("\xff\x00\x00\x00\x00\x00\x00\x00\x00"), `"-18446744073709551.616"`},
		{"STRING", "STRING", decimalOf(1), datum("\x00\x80\x00\x00\x00\x00\x00\x00\x00"), `"922337203685477580.8"`},
		{"STRING", "STRING", `{"type":"fixed","name":"f","size":2,"logicalType":"decimal","precision":4,"scale":2}`, []byte{4, 210}, `"12.34"`},
		{"STRING", "STRING", decimalOf(2), datum(strings.Repeat("1", 500)), "!range: 1000 digits"},
		{"DECIMAL(4, 1)", "BYTES", decimalOf(2), datum("\xfb"), "-0.1"},
		{"DECIMAL(4, 3)", "BYTES", decimalOf(2), datum("\x04\xd2"), "!range: DECIMAL(4, 3)"},
		{"DECIMAL(6, 2)", "BYTES", decimalOf(38), datum("\x01" + strings.Repeat("\x00", 16)), "3.40"},
		{"DECIMAL(4, 2)", "BYTES", `"long"`, datum(-7), "-7.00"},
		{"DECIMAL(4, 2)", "STRING", `"string"`, datum("1.005"), "1.01"},
		{"DECIMAL(4, 2)", "STRING", `"string"`, datum("n/a"), "!type: not a decimal number"},
		{"DECIMAL(4, 2)", "BYTES", `"bytes"`, datum("1"), "!type: cannot be read as DECIMAL(4, 2)"},
		{"F64", "DOUBLE", decimalOf(2), datum("\x04\xd2"), "12.34"},

		{"DATETIME", "LONG", logical("long", "timestamp-millis"), datum(-1), "1969-12-31T23:59:59.999Z"},
		{"DATETIME", "LONG", logical("long", "timestamp-nanos"), datum(math.MinInt64), "1677-09-21T00:12:43.145224192Z"},
		{"DATETIME", "LONG", logical("long", "local-timestamp-micros"), datum(1), "1970-01-01T00:00:00.000001Z"},
		{"DATETIME", "LONG", logical("long", "timestamp-millis"), datum(253402300799000), "!range: outside 1677"},
		{"DATETIME", "INT", logical("int", "date"), datum(-1), "1969-12-31T00:00:00Z"},
		{"DATETIME", "INT", `{"type":"int","connect.name":"io.debezium.time.Date"}`, datum(20454), "2026-01-01T00:00:00Z"},
		{"DATETIME", "LONG", `{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}`, datum(1), "1970-01-01T00:00:00.000001Z"},
		{"DATETIME", "LONG", `"long"`, datum(1), "!type: has no time unit"},
		{"DATETIME", "LONG|ENCODE v AS EPOCH SECONDS", `"long"`, datum(1), "1970-01-01T00:00:01Z"},
		{"DATETIME", "LONG|ENCODE v AS EPOCH SECONDS", logical("long", "timestamp-millis"), datum(1), "1970-01-01T00:00:00.001Z"},
		{"DATETIME", "STRING|ENCODE v AS RFC3339", `"string"`, datum("2026-01-01T01:00:00+01:00"), "2026-01-01T00:00:00Z"},
		{"DATETIME", "STRING|ENCODE v AS FORMAT '%d.%m.%Y'", `"string"`, datum("02.01.2026"), "2026-01-02T00:00:00Z"},
		{"I64", "LONG", logical("long", "timestamp-millis"), datum(5), "5"},
		{"I64", "LONG", logical("long", "unknown"), datum(5), "5"},

		{"I64 OPTIONAL", "LONG OPTIONAL", `["null","long"]`, datum(0), "null"},
		{"I64 OPTIONAL", "LONG OPTIONAL", `["long","null"]`, datum(1), "null"},
		{"I64 OPTIONAL", "LONG OPTIONAL", `["long","null"]`, datum(0, 4), "4"},
		{"I64 OPTIONAL", "LONG OPTIONAL", `["long","null"]`, datum(2), "!syntax: index"},
		{"I64 OPTIONAL", "LONG OPTIONAL", `"long"`, datum(4), "4"},
		{"I64 OPTIONAL", "LONG OPTIONAL", `"null"`, nil, "null"},
		{"I64", "LONG", `["null","long"]`, datum(1, 4), "4"},
		{"I64", "LONG", `["null","long"]`, datum(0), "!missing: required field v is null"},
		{"F64", "DOUBLE", `["string","int","double"]`, datum(1, 4), "4"},
		{"F64", "DOUBLE", `["string","int","double"]`, datum(0, "4"), "!type: is string in the writer's schema"},
		{"F64", "DOUBLE", `["string","int","double"]`, datum(-1), "!syntax: index"},

		{"VEC<I32>", "ARRAY", arrayOf(`"long"`), datum(0), "[]"},
		// Java's BlockingBinaryEncoder writes negative counts, also for later blocks (AVRO-4228).
		{"VEC<I32>", "ARRAY", arrayOf(`"int"`), datum(-2, 2, 1, 2, -1, 1, 3, 1, 4, 0), "[1 2 3 4]"},
		{"VEC<I32>", "ARRAY", arrayOf(`"int"`), datum(math.MaxInt64, 1), "!truncated: "},
		{"VEC<I32>", "ARRAY", arrayOf(`"int"`), datum(math.MinInt64, 1, 1, 0), "!syntax: "},
		{"VEC<I32>", "ARRAY", arrayOf(`["null","int"]`), datum(2, 1, 5, 0, 0), "!missing: an element of field v is null"},
		{"VEC<I32>", "ARRAY", arrayOf(`"null"`), datum(math.MaxInt64, 0), "!missing: "},
		{"VEC<BYTES>", "ARRAY", arrayOf(`{"type":"fixed","name":"f","size":0}`), datum(math.MaxInt64, 0), "!type: "},
		{"VEC<VEC<STRING>>", "ARRAY", arrayOf(arrayOf(colors)), datum(2, 1, 0, 0, 0, 0), `[["RED"] []]`},
		{"ARRAY<F32, 2, 1>", "ARRAY", arrayOf(arrayOf(`"int"`)), datum(2, 1, 5, 0, 1, 6, 0, 0), "[[5] [6]]"},
		{"ARRAY<F32, 2, 1>", "ARRAY", arrayOf(arrayOf(`"int"`)), datum(2, 2, 5, 6, 0, 0, 0), "!range: does not have the length"},
		{"ARRAY<STRING, 2> OPTIONAL", "ARRAY OPTIONAL", `["null",` + arrayOf(`"string"`) + `]`, datum(0), "null"},
		{"VEC<I64>", "ARRAY", `{"type":"map","values":"long"}`, datum(0), "!type: is map"},
	} {
		d := decoderFor(newCodec(t, "v "+c.inner, "v "+c.wire), record("r", "v", c.writer))
		// The second payload shows what the first one left behind.
		for _, got := range codectest.Decode(t, d, c.payload, c.payload) {
			if !codectest.Matches(got, c.want) {
				t.Errorf("%s as %s from %s %x:\n got %s\nwant %s", c.inner, c.wire, c.writer, c.payload, got, c.want)
			}
		}
	}
}

func TestSchemaEvolution(t *testing.T) {
	const schema, wire = "id I64, name STRING OPTIONAL", "id LONG, name STRING PATH 'buyer.name' OPTIONAL"
	buyer := record("buyer", "name", `"string"`)
	loose, strict := newCodec(t, schema, wire).NewDecoder(), newCodec(t, schema, "STRICT "+wire).NewDecoder()
	cases := []struct {
		name, writer string
		payload      []byte
		want, strict string
	}{
		{"an older writer lacks a field", record("r", "id", `"int"`), datum(1), "1 null", ""},
		{"reordered", record("other", "buyer", buyer, "id", `"long"`), datum("a", 1), `1 "a"`, ""},
		{"null record", record("r", "buyer", `["null",`+buyer+`]`, "id", `"long"`), datum(0, 1), "1 null", ""},
		{"nullable record", record("r", "buyer", `["null",`+buyer+`]`, "id", `"long"`), datum(1, "a", 1), `1 "a"`, ""},
		{"renamed", `{"type":"record","name":"r","fields":[{"name":"key","aliases":["id"],"type":"long"}]}`, datum(1), "1 null", ""},
		{"a name beats an alias", `{"type":"record","name":"r","fields":[{"name":"key","aliases":["id"],"type":"long"},{"name":"id","type":"long"}]}`,
			datum(1, 2), "2 null", `!unknown_field: "key"`},
		{"null does not become the writer's default", record("r", "id", `"long"`, "buyer", record("b", "name", `["string","null"],"default":"x"`)),
			datum(1, 1), "1 null", ""},
		{"an invalid default", record("r", "key", `"long","default":null,"aliases":["id"]`), datum(1), "1 null", ""},
		{"a type by reference", record("shop.r", "seller", buyer, "buyer", `"buyer"`, "id", `"long"`), datum("s", "b", 1), `1 "b"`,
			`!unknown_field: "seller" in the payload`},
		{"new fields", record("r", "m", `{"type":"map","values":["null",`+arrayOf(`"double"`)+`]}`, "id", `"long"`, "c", colors),
			datum(1, "k", 1, 1, 0.5, 0, -1, 3, "j", 0, 0, 1, 0), "1 null", `!unknown_field: "m"`},
		{"a huge array of nulls", record("r", "a", arrayOf(`"null"`), "id", `"long"`), datum(math.MaxInt64, 0, 1), "1 null", "!unknown_field: "},
		{"several record types", "[" + record("a", "id", `"long"`) + "," + record("b", "x", `"long"`) + "]", datum(0, 1), "1 null", ""},
		{"the other record type", "[" + record("a", "id", `"long"`) + "," + record("b", "x", `"long"`) + "]", datum(1, 1),
			"!missing: required field id is not in the writer's schema", "!unknown_field: "},
		{"another case", record("r", "ID", `"long"`), datum(1), `!missing: it has "ID"`, "!unknown_field: "},
		{"no longer a record", record("r", "id", `"long"`, "buyer", `"string"`), datum(1, "a"), "!type: buyer is string", ""},
		{"not a schema", `{"type":`, datum(1), "!syntax: the writer's Avro schema is invalid", ""},
		{"empty layout", ``, datum(1), "!syntax: the writer's Avro schema is invalid", ""},
	}
	for range 2 { // the second round finds the programs in the cache
		for _, c := range cases {
			for d, want := range map[codec.Decoder]string{loose: c.want, strict: c.strict} {
				if want == "" {
					want = c.want
				}
				d.(codec.LayoutDecoder).SetLayout([]byte(c.writer))
				if got := codectest.Decode(t, d, c.payload)[0]; !codectest.Matches(got, want) {
					t.Errorf("%s:\n got %s\nwant %s", c.name, got, want)
				}
			}
		}
	}
	loose.(codec.LayoutDecoder).SetLayout(nil)
	got := codectest.Decode(t, loose, datum(1, 1, "a"), []byte{0, 0, 0, 0, 7, 2, 0}, []byte("Obj\x01\x04"))
	for i, want := range []string{`1 "a"`, "!trailing: schema.registry.url", "!syntax: container file"} {
		if !codectest.Matches(got[i], want) {
			t.Errorf("own schema: got %s, want %s", got[i], want)
		}
	}
}

func TestMoreLayoutsThanTheCacheHolds(t *testing.T) {
	d := newCodec(t, "id I64", "id LONG").NewDecoder().(codec.LayoutDecoder)
	for i := range 600 {
		size := i % 300
		d.SetLayout([]byte(record("r", "pad", fmt.Sprintf(`{"type":"fixed","name":"f","size":%d}`, size), "id", `"long"`)))
		if got := codectest.Decode(t, d, datum(make([]byte, size), i))[0]; got != fmt.Sprint(i) {
			t.Fatalf("layout %d: %s", i, got)
		}
	}
}

func TestRecursion(t *testing.T) {
	c := newCodec(t, "id I64, second I64 OPTIONAL", "id LONG, second LONG PATH 'next.id' OPTIONAL")
	d := decoderFor(c, record("list", "id", `"long"`, "next", `["null","list"]`))
	list := func(length int) []byte { return datum(bytes.Repeat(datum(7, 1), length-1), 8, 0) }
	got := codectest.Decode(t, d, list(1), list(2), list(100), list(100_000))
	for i, want := range []string{"8 null", "7 8", "7 7", "!depth: 256 levels"} {
		if !codectest.Matches(got[i], want) {
			t.Errorf("got %s, want %s", got[i], want)
		}
	}
}

// A small schema can describe exponentially many fields or paths. Neither may take exponential time.
func TestExponentialSchemas(t *testing.T) {
	empty, unions := record("e0"), "["+record("a0", "x", `"long"`)+","+record("b0", "x", `"long"`)+"]"
	for i := 1; i < 40; i++ {
		empty = record(fmt.Sprint("e", i), "l", empty, "r", fmt.Sprintf(`"e%d"`, i-1))
		unions = "[" + record(fmt.Sprint("a", i), "x", unions) + "," + record(fmt.Sprint("b", i), "x", fmt.Sprintf(`["a%d","b%[1]d"]`, i-1)) + "]"
	}
	d := decoderFor(newCodec(t, "id I64", "id LONG"), record("r", "e", empty, "id", `"long"`))
	if got := codectest.Decode(t, d, datum(1))[0]; got != "1" {
		t.Error(got)
	}
	d = decoderFor(newCodec(t, "id I64", "id LONG PATH 'x"+strings.Repeat(".x", 39)+"'"), unions)
	if got := codectest.Decode(t, d, datum(1))[0]; !codectest.Matches(got, "!size: too complex") {
		t.Error(got)
	}
}

func TestNullArraysAreDecodedInParts(t *testing.T) {
	d := newCodec(t, "v ARRAY<F64, 500000> OPTIONAL", "v ARRAY OPTIONAL").NewDecoder()
	got, err := d.Decode(memory.DefaultAllocator, codectest.Payloads(datum(0)), make([]int32, 1000))
	if err != nil || got.Len() == 0 || got.Len() > 4 || got.Len()+got.Left != 1000 {
		t.Fatalf("%d rows, %d left: %v", got.Len(), got.Left, err)
	}
}

func TestBindingErrors(t *testing.T) {
	for _, c := range [][3]string{
		{"v I64", "v INT", "field v is INT on the wire and I64 inside; I64 needs LONG"},
		{"v F32", "v DOUBLE", "F32 needs FLOAT"},
		{"v VEC<I8>", "v BYTES", "VEC<I8> needs ARRAY"},
		{"v I64 OPTIONAL", "v LONG", "is required in the wire schema but OPTIONAL"},
		{"v I64, w I64", "v LONG", "field w is a field of SCHEMA s but not of the wire schema"},
		{"v DATETIME", "v STRING", "add ENCODE v AS RFC3339"},
		{"v DATETIME", "v DOUBLE", "DATETIME needs LONG, INT or STRING"},
		{"v DATETIME", "v LONG|ENCODE v AS RFC3339", "remove its ENCODE"},
		{"v DATETIME", "v INT|ENCODE v AS EPOCH MILLISECONDS", "needs LONG"},
		{"v I64", "v LONG|ENCODE v AS EPOCH SECONDS", "needs an internal DATETIME"},
		{"v I64", "v LONG|EACH 'a'", "EACH needs a WIRE JSON SCHEMA"},
		{"v I64", "v LONG PATH 'a[0]'", "has an index in its PATH"},
		{"v I64, w I64", "v LONG, w LONG PATH 'v.x'", "field w has a path that overlaps that of field v"},
		{"v I64, w I64", "v LONG PATH 'w.x', w LONG", "field w has a path that overlaps that of field v"},
	} {
		if _, err := codectest.Try(statements(c[0], c[1]), ""); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s from %s: got %v, want %s", c[0], c[1], err, c[2])
		}
	}
}
