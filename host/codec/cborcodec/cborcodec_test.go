// SPDX-License-Identifier: Apache-2.0

package cborcodec_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/fxamacker/cbor/v2"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/cborcodec"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/internal/codectest"
	"github.com/nervix-go/nervix/test/kit/require"
)

func unhex(text string) []byte {
	b, _ := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	return b
}

// items are examples of RFC 8949, appendices A and F, with their JSON or their reason.
var items = map[string]string{
	"1bffffffffffffffff": "18446744073709551615", "3bffffffffffffffff": "-18446744073709551616", "3903e7": "-1000",
	"c249010000000000000000": "18446744073709551616", "c349010000000000000000": "-18446744073709551617",
	"f98000": "-0.0", "f93e00": "1.5", "f97bff": "65504.0", "f90001": "5.960464477539063e-08", "fa47c35000": "100000.0",
	"fb7e37e43c8800759c": "1e+300", "f97c00": `"Infinity"`, "f97e00": `"NaN"`, "faff800000": `"-Infinity"`,
	"84f4f5f6f7": "[false,true,null,null]", "c11a514b67b0": "1363896240", "4401020304": `"AQIDBA=="`, "62225c": `"\"\\"`,
	"a201020304": `{"1":2,"3":4}`, "5f42010243030405ff": `"AQIDBAU="`, "7f657374726561646d696e67ff": `"streaming"`,
	"9f018202039f0405ffff": "[1,[2,3],[4,5]]", "bf61610161629f0203ffff": `{"a":1,"b":[2,3]}`, "d9d9f780": "[]",
	"19 01": "truncated", "5affffffff00": "truncated", "9bffffffffffffffff": "truncated", "a100": "truncated",
	"c0": "truncated", "9f01": "truncated", "1c": "syntax", "1f": "syntax", "ff": "syntax", "81ff": "syntax",
	"bf00ff": "syntax", "5f6100ff": "syntax", "61ff": "text", "f0": "type", "a18000": "type",
	strings.Repeat("81", 129) + "00": "depth", "c25881" + strings.Repeat("01", 129): "range",
}

func TestItems(t *testing.T) {
	for item, want := range items {
		text, end, failure := new(cborcodec.Reader).AppendJSON(nil, unhex(item), 0)
		if failure != nil {
			text = []byte(failure.Reason.String())
		}
		if string(text) != want || failure == nil && end != len(unhex(item)) {
			t.Errorf("%s: got %s up to %d, want %s", item, text, end, want)
		}
	}
}

const reading = `CREATE SCHEMA s (id U64, moisture F64, at DATETIME, photo BYTES OPTIONAL, levels VEC<F32> OPTIONAL);
CREATE WIRE CBOR SCHEMA w MODE STRICT
  (id INTEGER, moisture NUMBER PATH 'soil.moisture', at STRING, photo BYTES OPTIONAL, levels ARRAY OPTIONAL);
CREATE CODEC c FROM WIRE CBOR SCHEMA w TO SCHEMA s ENCODE at AS RFC3339`

type object = map[string]any

func marshal(v any) []byte {
	b, _ := cbor.Marshal(v)
	return b
}

func TestDecode(t *testing.T) {
	with := func(key string, value any) []byte {
		o := object{"id": uint64(math.MaxUint64), "soil": object{"moisture": 2}, "at": cbor.Tag{Content: "2026-01-02T03:04:05Z"}}
		o[key] = value
		return marshal(o)
	}
	const row = "18446744073709551615 2 2026-01-02T03:04:05Z "
	got := codectest.Decode(t, codectest.New(t, reading, "").NewDecoder(),
		with("photo", []byte{1, 255}), nil, with("photo", "Af8="), with("id", 1.5), with("other", 1),
		append(with("id", 1), 0), []byte(`{"id":1}`), with("levels", []float32{0.1}), marshal(1))
	want := []string{
		row + "0x01ff null", "!empty: the payload is empty", row + "0x01ff null", `!type: field "id"`, "!unknown_field: a field",
		"!trailing: unexpected data after the CBOR item", "!syntax: the payload is not CBOR; it looks like JSON",
		row + "null [0.1]", "!type: the payload must be an object, found a number",
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestEncode(t *testing.T) {
	payloads, _ := codectest.Encode(t, codectest.New(t, reading, ""),
		`[{"id":300,"moisture":2,"at":"2026-01-02T03:04:05Z","photo":"Af8=","levels":[1,-0.5]}]`)
	const want = `{"id": 300, "soil": {"moisture": 2.0}, "at": "2026-01-02T03:04:05+00:00", "photo": "Af8=", "levels": [1.0, -0.5]}`
	if got, err := cbor.Diagnose(payloads[0]); got != want {
		t.Errorf("got %s, %v", got, err)
	}
	long := fmt.Sprintf(`[%s{}]`, strings.Repeat(`"\u00fc\n",`, 300))
	if got, _, _ := new(cborcodec.Reader).AppendJSON(nil, cborcodec.AppendCBOR(nil, []byte(long)), 0); string(got) != strings.ReplaceAll(long, `\u00fc`, "ü") {
		t.Errorf("got %s", got)
	}
}

func TestEncodeNonFinite(t *testing.T) {
	c := *codectest.New(t, reading, "")
	encoder := c.NewEncoder()
	codec.AllowNonFinite(encoder)
	c.NewEncoder = func() codec.Encoder { return encoder }
	payloads, _ := codectest.Encode(t, &c, `[{"id":1,"moisture":"-Inf","at":"2026-01-02T03:04:05Z","levels":["NaN"]}]`)
	const want = `{"id": 1, "soil": {"moisture": -Infinity}, "at": "2026-01-02T03:04:05+00:00", "levels": [NaN]}`
	if got, err := cbor.Diagnose(payloads[0]); got != want {
		t.Errorf("got %s, %v", got, err)
	}
}

// The JSON decoder stops after a full group, so the payloads that it leaves must be counted and left.
func TestEachLeavesPayloads(t *testing.T) {
	d := codectest.New(t, `CREATE SCHEMA s (n I64); CREATE WIRE CBOR SCHEMA w MODE LOOSE (n INTEGER);
CREATE CODEC c FROM WIRE CBOR SCHEMA w TO SCHEMA s EACH '$'`, "").NewDecoder()
	list := marshal(slices.Repeat([]object{{"n": 1}}, 700))
	payloads, counts := codectest.Payloads(list, nil, list, nil, list, list), [6]int{}
	for rows := []int32{0, 1, 2, 3, 4, 5}; len(rows) > 0; {
		got, err := d.Decode(memory.DefaultAllocator, payloads, rows)
		require.NoError(t, err)
		for _, row := range got.Rows {
			counts[row]++
		}
		for _, r := range got.Rejects {
			counts[r.Row]--
		}
		rows = rows[len(rows)-got.Left:]
	}
	if counts != [6]int{700, -1, 700, -1, 700, 700} {
		t.Error(counts)
	}
}

// split returns the sizes of the records of data, negated if too long, when it arrives step bytes at a time.
func split(data []byte, step int) (sizes []int64) {
	s := framing.Splitter{Kind: framing.CBOR, Limit: 8}
	for from, to := 0, 0; ; {
		input := framing.More
		if to == len(data) {
			input = framing.Ended
		}
		n, r := s.Next(data[from:to], input)
		switch from += n; {
		case r != nil && r.Text == nil:
			sizes = append(sizes, -r.Size)
		case r != nil:
			sizes = append(sizes, r.Size)
		case n == 0 && input == framing.Ended:
			return sizes
		case n == 0:
			to = min(to+step, len(data))
		}
	}
}

// FuzzItems compares the reader and the framing with another implementation.
func FuzzItems(f *testing.F) {
	for item := range items {
		f.Add(append(unhex(item), 1))
	}
	reference, _ := cbor.DecOptions{MaxNestedLevels: 200}.DecMode()
	f.Fuzz(func(t *testing.T, data []byte) {
		sizes := split(data, len(data))
		if slow := split(data, 1); !slices.Equal(slow, sizes) {
			t.Fatalf("records of %v bytes, and byte by byte of %v", sizes, slow)
		}
		text, end, failure := new(cborcodec.Reader).AppendJSON(nil, data, 0)
		if failure != nil {
			return
		}
		if err := reference.Wellformed(data[:end]); err != nil || !json.Valid(text) || max(sizes[0], -sizes[0]) != int64(end) {
			t.Fatalf("%s up to %d, records %v: %v", text, end, sizes, err)
		}
		again, _, _ := new(cborcodec.Reader).AppendJSON(nil, cborcodec.AppendCBOR(nil, text), 0)
		// Integers beyond 64 bits come back as floats.
		if !bytes.Equal(again, text) && !regexp.MustCompile(`\d{20}`).Match(text) {
			t.Fatalf("%s became %s", text, again)
		}
	})
}
