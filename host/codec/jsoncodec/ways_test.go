// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/internal/simd"
	"github.com/nervix-go/nervix/internal/soak"
)

const waysBinding = `id INTEGER I64
device STRING OPTIONAL STRING
at STRING DATETIME
value NUMBER F64
ok BOOLEAN OPTIONAL BOOL
small INTEGER OPTIONAL I8
u INTEGER U64
a_rather_long_name_of_a_field INTEGER OPTIONAL U16
i INTEGER OPTIONAL I32
f NUMBER OPTIONAL F32
message STRING STRING`

// way is a decoder and an encoder that are held to one way.
type way struct {
	name    string
	vectors bool
	d       *decoder
	e       *encoder
}

// newWays gives the general way, skeletons without vectors, and skeletons with them where the machine has any.
func newWays(p *Plan) []way {
	ways := []way{{name: "general"}, {name: "portable"}, {name: "vector", vectors: simd.Enabled}}
	for i := range ways {
		ways[i].d, ways[i].e = p.NewDecoder().(*decoder), p.NewEncoder().(*encoder)
	}
	ways[0].d.rest, ways[0].e.quickMost = math.MaxInt, -1
	return ways
}

func (w way) enter() (leave func()) {
	before := simd.Enabled
	simd.Enabled = w.vectors
	return func() { simd.Enabled = before }
}

func (w way) roundTrip(t tester, payloads *array.Binary) (codec.Decoded, codec.Encoded) {
	defer w.enter()()
	decoded, err := w.d.Decode(memory.DefaultAllocator, payloads, nil)
	if err != nil {
		t.Fatal(err)
	}
	n := int64(decoded.Len())
	encoded, err := w.e.Encode(memory.DefaultAllocator, array.NewRecordBatch(w.d.plan.schema.Arrow(), decoded.Columns, n).NewSlice(min(n, 3), n), nil)
	if err != nil {
		t.Fatal(err)
	}
	return decoded, encoded
}

func sameBits(a, b arrow.Array) bool {
	return slices.EqualFunc(a.Data().Buffers(), b.Data().Buffers(), func(x, y *memory.Buffer) bool {
		return x == y || x != nil && y != nil && bytes.Equal(x.Bytes(), y.Bytes())
	})
}

// agree sends payloads all ways, there and back.
func agree(t tester, ways []way, payloads [][]byte) codec.Decoded {
	column := payloadColumn(payloads...)
	want, written := ways[0].roundTrip(t, column)
	for _, w := range ways[1:] {
		got, back := w.roundTrip(t, column)
		if !slices.Equal(got.Rows, want.Rows) || !slices.Equal(got.Rejects, want.Rejects) || !slices.Equal(back.Rejects, written.Rejects) {
			t.Fatalf("%s refuses\n%v %v, not\n%v %v", w.name, got.Rejects, back.Rejects, want.Rejects, written.Rejects)
		}
		for i := range written.Rows {
			if a, b := back.Payloads.Value(i), written.Payloads.Value(i); !bytes.Equal(a, b) {
				t.Fatalf("%s gives\n%s, not\n%s", w.name, a, b)
			}
		}
		if !slices.EqualFunc(got.Columns, want.Columns, sameBits) {
			t.Fatalf("%s decodes other bits", w.name)
		}
	}
	return want
}

// agreeAmong puts a payload among neighbours whose skeleton is learnt, and last in the column.
func agreeAmong(t tester, p *Plan, neighbour, payload []byte) {
	payloads := slices.Repeat([][]byte{neighbour}, 3*fewestRows)
	payloads[4] = payload
	agree(t, newWays(p), append(payloads, payload))
}

var oddValues = strings.Fields(`-0 0 -0.0 01 -01.5 1. .5 1e3 1E-2 1.5e1 1e39 1e400 18446744073709551615 18446744073709551616 -9223372036854775808 - 1.0
	99999999.999 100000000 9999999999999999 -129 128 65536 null nul tru falsy true "" "é" "\n\u00e9\ud83d\ude00" "\"" "\x" [1,{"a":2}] {}
	"1677-09-21T00:12:43Z" "1677-09-21T00:12:44Z" "2262-04-11T23:47:16Z" "2262-04-11T23:47:17Z" "1970-01-01T24:00:00Z" "1970-01-01T00:60:00Z"
	"1970-01-01T00:00:60Z" "1970-01-01T00:00:00.Z" "1970-01-01T00:00:00.1234567891Z" "1970-01-01t00:00:00.1234567890z" "1970-01-01T00:00:00"`)

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func randomValue(r *rand.Rand, f *field) string {
	if f.want == "" || r.IntN(80) == 0 {
		return pick(r, oddValues...)
	}
	switch f.op {
	case opString:
		return `"` + strings.Repeat("some text ", 20)[r.IntN(10):][:r.IntN(pick(r, 20, 150))] + pick(r, "", "", "", "", "", "日", `\t`) + `"`
	case opBool:
		return pick(r, "true", "false")
	case opF32, opF64:
		return strconv.FormatFloat(r.NormFloat64()*math.Pow10(r.IntN(11)-2), 'f', r.IntN(10)-1, 64)
	case opDatetime:
		at := time.Unix(0, r.Int64N(100_000e9)-7000e9).Truncate(time.Duration(tens[r.IntN(10)]))
		return `"` + at.In(time.FixedZone("", pick(r, 0, 0, 0, 5400, 5460, -5400))).Format(time.RFC3339Nano) + `"`
	}
	text := strconv.FormatUint(r.Uint64N(f.maxPlus)>>r.IntN(pick(r, 4, 64)), 10)
	if f.signed {
		return pick(r, "", "-") + text
	}
	return text
}

// randomShape gives a writer of documents with one order and spacing. It leaves members out, and damages one document in ten.
func randomShape(r *rand.Rand, p *Plan) func() []byte {
	fields, space := slices.Clone(p.fields), pick(r, "", "", " ", "\t\r ")
	if r.IntN(4) == 0 {
		fields = append(fields, pick(r, field{name: "unknown", optional: true}, fields[1]))
	}
	r.Shuffle(len(fields), func(i, j int) { fields[i], fields[j] = fields[j], fields[i] })
	return func() []byte {
		var members []string
		for i := range fields {
			if f := &fields[i]; r.IntN(500) != 0 && (!f.optional || r.IntN(8) != 0) {
				members = append(members, `"`+f.name+`":`+space+randomValue(r, f))
			}
		}
		b := []byte("{" + strings.Join(members, space+",") + "}" + space)
		switch at := r.IntN(len(b)); r.IntN(50) {
		case 0:
			b[at] = pick(r, byte(r.Uint32()), b[r.IntN(len(b))])
		case 1:
			b = b[:at]
		case 2:
			b = slices.Delete(b, at, at+1)
		case 3:
			b = append(b, b[at:]...)
		case 4:
			b = b[at:]
		}
		return b
	}
}

func TestAllWaysGiveTheSameBits(t *testing.T) {
	total, swept, refused := 0, 0, 0
	for seed := range soak.Seeds(20, 1000) {
		total += 1000
		r := rand.New(rand.NewPCG(seed, 8))
		p := mustBind(t, pick(r, Strict, Loose), waysBinding)
		shapes := make([]func() []byte, pick(r, 1, 1, 2, 3, 6))
		for i := range shapes {
			shapes[i] = randomShape(r, p)
		}
		var payloads [][]byte
		for len(payloads) < 1000 {
			b := pick(r, shapes...)()
			if at := r.IntN(100 * (len(b) + 1)); at < len(b) { // sound only if it is read over its end
				payloads, b = append(payloads, b[:at]), b[at:]
			}
			payloads = append(payloads, b)
		}
		ways, cut := newWays(p), r.IntN(1000)
		refused += len(agree(t, ways, payloads[:cut]).Rejects) + len(agree(t, ways, payloads[cut:1000]).Rejects)
		swept += 1000 - int(ways[2].d.attempt)
	}
	t.Logf("%d documents, %d read by skeletons, %d refused", total, swept, refused)
	if swept < total/4 || refused < total/20 {
		t.Error("the documents do not try both ways")
	}
}

// Several loops read one member in turn. None may read on from where another has finished a value.
func TestTwoValuesForOneMemberAreRejected(t *testing.T) {
	ways, valid := newWays(mustBind(t, Loose, "id INTEGER I64")), []byte(`{"id":1,"unknown":"x"}`)
	for _, invalid := range []string{`{"id":1-2,"unknown":"x"}`, `{"id":1,"unknown":"x"2}`} {
		for row := range 3 * fewestRows {
			payloads := slices.Repeat([][]byte{valid}, 3*fewestRows)
			payloads[row] = []byte(invalid)
			if rejects := agree(t, ways, payloads).Rejects; len(rejects) != 1 {
				t.Fatalf("%s in row %d: rejected %v", invalid, row, rejects)
			}
		}
	}
}

const waysDocument = `{"id":-1,"device":"d","at":"1970-01-01T00:00:00Z","value":1.5,"ok":true,"u":123456789,"message":"m"}`

func FuzzWays(f *testing.F) {
	for _, odd := range oddValues {
		for _, value := range []string{"-1", `"d"`, `"1970-01-01T00:00:00Z"`, "1.5", "true"} {
			f.Add([]byte(waysDocument), []byte(strings.Replace(waysDocument, value, odd, 1)))
		}
	}
	strict, loose := mustBind(f, Strict, waysBinding), mustBind(f, Loose, waysBinding)
	f.Fuzz(func(t *testing.T, a, b []byte) {
		agreeAmong(t, strict, a, b)
		agreeAmong(t, loose, b, a)
	})
}

// events are payloads whose members come in a number of orders, in turn.
func events(n, orders int, text string) (payloads [][]byte) {
	r := rand.New(rand.NewPCG(soak.Seed(7), 7))
	for i := range n {
		members := strings.Split(fmt.Sprintf(`"id":%d|"device":"dev-%04d"|"at":"2026-01-01T00:00:%02dZ"|"value":%.3f|"ok":%t|"message":"%s"`,
			100_000+i, i%1000, i%60, r.Float64()*100, r.IntN(2) == 0, strings.Repeat(text, 9+r.IntN(5))), "|")
		rand.New(rand.NewPCG(uint64(i%orders), 1)).Shuffle(6, func(i, j int) { members[i], members[j] = members[j], members[i] })
		payloads = append(payloads, []byte("{"+strings.Join(members, ",")+"}"))
	}
	return payloads
}

const eventBinding = "id INTEGER I64\ndevice STRING STRING\nat STRING DATETIME\nvalue NUMBER F64\nok BOOLEAN BOOL\nmessage STRING STRING"

func TestFourShapesInTurnAreSwept(t *testing.T) {
	ways, payloads := newWays(mustBind(t, Strict, eventBinding)), events(1024, 4, "alpha ")
	agree(t, ways, payloads)
	before := ways[2].d.attempt
	agree(t, ways, payloads)
	if n := ways[2].d.attempt - before; n != 1 {
		t.Errorf("%d payloads went the general way, want only the last of the column", n)
	}
}

// Checking the text from its beginning at each escape would take an hour.
func TestLongForeignTextWithManyEscapes(t *testing.T) {
	payload := []byte(`{"s":"` + strings.Repeat(`é\n`, 1<<20) + `"}`)
	out, err := mustBind(t, Strict, "s STRING STRING").NewDecoder().Decode(memory.DefaultAllocator, payloadColumn(payload), nil)
	if err != nil || out.Columns[0].(*array.String).Value(0) != strings.Repeat("é\n", 1<<20) {
		t.Fatal(err, out.Rejects)
	}
}

func TestARowFailsWhenItPassesThePayloadLimit(t *testing.T) {
	p := mustBind(t, Strict, "a STRING STRING\nb STRING STRING")
	b := array.NewStringBuilder(memory.DefaultAllocator)
	b.AppendValues([]string{"x", strings.Repeat("y", 31<<20) + strings.Repeat("\x01", 1<<18), "z"}, nil)
	texts := b.NewArray()
	out, err := p.NewEncoder().Encode(memory.DefaultAllocator, array.NewRecordBatch(p.schema.Arrow(), []arrow.Array{texts, texts}, 3), nil)
	if err != nil || len(out.Rejects) != 1 || !strings.Contains(out.Rejects[0].Text, `"b" makes the row longer than the payload limit`) {
		t.Fatal(err, out.Rejects)
	}
	if got := string(out.Payloads.ValueBytes()); got != `{"a":"x","b":"x"}{"a":"z","b":"z"}` {
		t.Fatalf("%.100s", got)
	}
}
