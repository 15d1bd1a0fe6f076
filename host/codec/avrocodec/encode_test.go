// SPDX-License-Identifier: Apache-2.0

package avrocodec_test

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/avro"

	"github.com/nervix-go/nervix/internal/codectest"
	"github.com/nervix-go/nervix/test/kit/require"
)

// Registries and files store this text, so it must stay the same.
func TestWriterSchema(t *testing.T) {
	c := newCodec(t, "id U16, name STRING OPTIONAL, at DATETIME, day DATETIME, secs DATETIME, tags VEC<U32>",
		"ID INT, name STRING PATH 'buyer.name' OPTIONAL, at LONG, day INT, secs LONG, tags ARRAY|ENCODE secs AS EPOCH SECONDS")
	want := `{"type":"record","name":"w","fields":[{"name":"ID","type":"int"},` +
		`{"name":"buyer","type":{"type":"record","name":"w.buyer_record","fields":[` +
		`{"name":"name","type":["null","string"],"default":null}]},"default":{"name":null}},` +
		`{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}},{"name":"day","type":{"type":"int","logicalType":"date"}},` +
		`{"name":"secs","type":"long"},{"name":"tags","type":{"type":"array","items":"long"}}]}`
	if got := string(c.Payloads.Layout); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if _, err := avro.Parse(want); err != nil {
		t.Error(err)
	}
}

func TestEncodeValues(t *testing.T) {
	for _, c := range []struct {
		inner, wire, value string
		want               []byte
		reject             string
	}{
		{"U64", "LONG", "9223372036854775807", datum(math.MaxInt64), ""},
		{"U64", "LONG", "9223372036854775808", nil, "!unwritable: field v is out of range for an Avro long"},
		{"U32", "INT", "2147483648", nil, "!unwritable: Avro int"},
		{"VEC<U64>", "ARRAY", "[1, 9223372036854775808]", nil, "!unwritable: an element of field v"},
		{"DATETIME", "LONG", `"1969-12-31T23:59:59.9999999Z"`, datum(-1), ""},
		{"DATETIME", "INT", `"1969-12-31T23:00:00Z"`, datum(-1), ""},
		{"DATETIME", "STRING|ENCODE v AS FORMAT '%d.%m.%Y'", `"2026-01-02T00:00:00Z"`, datum("02.01.2026"), ""},
		{"STRING", "STRING PATH '$'", `"a"`, datum("a"), ""},
	} {
		row := `{"v":` + c.value + `}`
		got, rejects := codectest.Encode(t, newCodec(t, "v "+c.inner, "v "+c.wire), "["+row+","+row+"]")
		if !bytes.Equal(got[1], c.want) || !codectest.Matches(rejects[1], c.reject) {
			t.Errorf("%s %s as %s: got %x %s, want %x %s", c.inner, c.value, c.wire, got[1], rejects[1], c.want, c.reject)
		}
	}
}

func TestInvalidNamesOnlyDecode(t *testing.T) {
	c := newCodec(t, "v I64", `v LONG PATH '["a-b"]["c d"]'`)
	if c.NewEncoder != nil || !strings.Contains(c.DecodeOnly, "is not a valid Avro name") {
		t.Errorf("DecodeOnly is %q", c.DecodeOnly)
	}
	if got := codectest.Decode(t, c.NewDecoder(), datum(1))[0]; got != "1" {
		t.Error(got)
	}
}

const (
	everySchema = "i I32, l I64, f F32, d F64 OPTIONAL, b BOOL, s STRING, y BYTES OPTIONAL, at DATETIME, tags VEC<STRING>, " +
		"grid VEC<ARRAY<I32, 2>> OPTIONAL, city STRING OPTIONAL"
	everyWire = "i INT, l LONG, f FLOAT, d DOUBLE OPTIONAL, b BOOLEAN, s STRING, y BYTES OPTIONAL, at LONG, tags ARRAY, " +
		"grid ARRAY OPTIONAL, city STRING PATH 'home.city' OPTIONAL"
)

var everyWriter = record("every",
	"junk", `{"type":"map","values":["null","string",`+arrayOf(`"long"`)+`]}`, "s", `"string"`, "i", `"int"`, "l", `"long"`, "f", `"float"`,
	"d", `["double","null"]`, "home", `["null",`+record("place", "zip", `"int"`, "city", `["null","string"]`)+`]`, "b", `"boolean"`,
	"y", `["null","bytes"]`, "at", logical("long", "timestamp-micros"), "tags", arrayOf(`"string"`), "grid", `["null",`+arrayOf(arrayOf(`"int"`))+`]`)

func randomDatum(r *rand.Rand) map[string]any {
	long := func() int64 { return int64(r.Uint64()) >> r.IntN(64) }
	text := func() string {
		return strings.Repeat("x", r.IntN(40)) + []string{"", "", "é", "😀"}[r.IntN(4)] + strings.Repeat("y", r.IntN(3))
	}
	maybe := func(v any) any { return []any{nil, v, v}[r.IntN(3)] }
	list := func(item func() any) []any {
		items := []any{}
		for range r.IntN(4) {
			items = append(items, item())
		}
		return items
	}
	return map[string]any{
		"junk": map[string]any{"k": []any{nil, text(), list(func() any { return long() })}[r.IntN(3)]},
		"i":    int32(long()), "l": long(), "f": r.Float32(), "d": maybe(r.NormFloat64()), "b": r.IntN(2) == 0, "s": text(),
		"y": maybe([]byte(text())), "at": time.UnixMicro(long() >> 11), "tags": list(func() any { return text() }),
		"grid": maybe(list(func() any { return []any{int32(long()), int32(long())} })),
		"home": maybe(map[string]any{"zip": int32(long()), "city": maybe(text())}),
	}
}

// referenceRow decodes a payload with twmb/avro and formats it like our decoder's row.
func referenceRow(schema *avro.Schema, payload []byte) (row string, ok bool) {
	var m map[string]any
	if rest, err := schema.Decode(payload, &m); err != nil || len(rest) > 0 {
		return "", false
	}
	home, _ := m["home"].(map[string]any)
	return codectest.Row(m["i"], m["l"], m["f"], m["d"], m["b"], m["s"], m["y"], m["at"], m["tags"], m["grid"], home["city"]), true
}

func randomPayloads(t testing.TB, n int) (payloads [][]byte) {
	writer, r := avro.MustParse(everyWriter), rand.New(rand.NewPCG(1, 2))
	for range n {
		payload, err := writer.Encode(randomDatum(r))
		require.NoError(t, err)
		payloads = append(payloads, payload)
	}
	return payloads
}

func TestAgainstReference(t *testing.T) {
	c, writer, payloads := newCodec(t, everySchema, everyWire), avro.MustParse(everyWriter), randomPayloads(t, 1000)
	d, own := decoderFor(c, everyWriter), avro.MustParse(string(c.Payloads.Layout))
	// Every payload follows a prefix of itself, which is rejected at an arbitrary field.
	var mixed [][]byte
	for i, p := range payloads {
		mixed = append(mixed, p[:i%len(p)], p)
	}
	decoded, encoded := codectest.Decode(t, d, mixed...), codectest.Transcode(t, d, c, payloads)
	again := codectest.Decode(t, c.NewDecoder(), encoded...)
	for i, p := range payloads[1:] {
		want, _ := referenceRow(writer, p)
		written, _ := referenceRow(own, encoded[i])
		if cut, got := decoded[2*i+2], decoded[2*i+3]; cut[0] != '!' || got != want || written != want || again[i] != want {
			t.Fatalf("payload %x\n   want %s\ndecoded %s\nencoded %s\n  again %s\n    cut %s", p, want, got, written, again[i], cut)
		}
	}
}

func FuzzPayload(f *testing.F) {
	valid := randomPayloads(f, 20)
	for _, p := range valid {
		f.Add(p)
	}
	d, writer := decoderFor(newCodec(f, everySchema, everyWire), everyWriter), avro.MustParse(everyWriter)
	f.Fuzz(func(t *testing.T, payload []byte) {
		got := codectest.Decode(t, d, valid[0], payload, valid[0])
		if got[0] != got[2] {
			t.Fatalf("the payload changed its neighbor from %s to %s", got[0], got[2])
		}
		compare(t, writer, payload, got[1])
	})
}

func TestMutatedPayloads(t *testing.T) {
	payloads, writer := codectest.Mutations(randomPayloads(t, 200), 2000), avro.MustParse(everyWriter)
	for i, got := range codectest.Decode(t, decoderFor(newCodec(t, everySchema, everyWire), everyWriter), payloads...) {
		compare(t, writer, payloads[i], got)
	}
}

// compare checks our result for a payload that may be invalid. The reference also accepts invalid
// UTF-8, any byte as a boolean, and values that do not fit our columns.
func compare(t *testing.T, writer *avro.Schema, payload []byte, got string) {
	t.Helper()
	stricter := slices.ContainsFunc([]string{"!text: ", "!range: ", "!syntax: boolean"},
		func(reject string) bool { return codectest.Matches(got, reject) })
	// A block with a negative count has a size too, which we use to skip it and the reference ignores.
	count, _ := binary.Varint(payload)
	if want, ok := referenceRow(writer, payload); ok && got != want && !stricter && count >= 0 {
		t.Fatalf("payload %x\ngot  %s\nwant %s", payload, got, want)
	}
}

func FuzzSchema(f *testing.F) {
	f.Add(everyWriter, randomPayloads(f, 1)[0])
	f.Add(record("r", "s", decimalOf(2), "tags", arrayOf(colors), "home", `["null","r"]`), datum("\x01", 1, 0, 0, 0))
	c := newCodec(f, "s STRING OPTIONAL, at DATETIME OPTIONAL, tags VEC<STRING> OPTIONAL, d F64 OPTIONAL",
		"s STRING OPTIONAL, at LONG OPTIONAL, tags ARRAY OPTIONAL, d DOUBLE PATH 'home.zip' OPTIONAL")
	f.Fuzz(func(t *testing.T, writer string, payload []byte) {
		if got := codectest.Decode(t, decoderFor(c, writer), payload, payload); got[0] != got[1] {
			t.Fatalf("first %s, then %s", got[0], got[1])
		}
	})
}
