// SPDX-License-Identifier: Apache-2.0

package everytype

import (
	"encoding/binary"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/internal/codectest"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

const (
	orderType  = "STRUCT(id I32, at DATETIME, items LIST<STRUCT(sku STRING, ns LIST<I32>)>, tags MAP(STRING, I32))"
	orderProto = `syntax = "proto3"; import "google/protobuf/timestamp.proto";
		message Item { optional string sku = 1; repeated int32 ns = 2; }
		message Order { int32 id = 1; google.protobuf.Timestamp at = 2; repeated Item items = 3; map<string, int32> tags = 4; }
		message M { Order v = 1; }`
	order = `{"v":{"id":7,"items":[{"sku":"a","ns":[1,2]},{"ns":[]}],"tags":{"k":3,"":0}}}`
)

func orderCodecs(t *testing.T) (text, avro, protobuf *model.Codec) {
	return oneFieldCodec(t, "JSON", orderType, "(v JSON)"), oneFieldCodec(t, "AVRO", orderType, "(v RECORD)"),
		codectest.New(t, "CREATE SCHEMA s (v "+orderType+"); CREATE RESOURCE r;"+
			"CREATE CODEC c FROM PROTOBUF USING RESOURCE r VERSION 1 CONFIG {} MESSAGE 'M' TO SCHEMA s", orderProto)
}

// transcode converts a payload, or returns why the decoder rejects it.
func transcode(t *testing.T, from, to *model.Codec, payload string) string {
	if line := codectest.Decode(t, from.NewDecoder(), []byte(payload))[0]; line[0] == '!' {
		return line
	}
	return string(codectest.Transcode(t, from.NewDecoder(), to, [][]byte{[]byte(payload), []byte(payload)})[0])
}

func TestCompositeJSON(t *testing.T) {
	c, _, _ := orderCodecs(t)
	for payload, want := range map[string]string{
		order: order,
		`{"v": { "items" : [ null , {} ] , "\u0069d" : null } }`: `{"v":{"items":[null,{}]}}`,
		`{"v":{"at":"2026-03-01"}}`:                              `{"v":{"at":"2026-03-01T00:00:00+00:00"}}`,
		`{"v":{"at":"soon"}}`:                                    `!type: "v.at" is a string that is not`,
		`{"v":{"items":[{"sku":1}]}}`:                            `!type: "v.items[].sku" must be STRING, found a number`,
		`{"v":{"tags":{"k":3000000000}}}`:                        `!range: "v.tags[]" is a number outside the range of I32`,
		`{"v":{"tags":[]}}`:                                      `!type: must be an object`,
	} {
		if got := transcode(t, c, c, payload); !codectest.Matches(got, want) {
			t.Errorf("%s: got %s, want %s", payload, got, want)
		}
	}
}

func TestCompositeProtobuf(t *testing.T) {
	text, _, c := orderCodecs(t)
	const content = "\x08\x07" + "\x1a\x07\x0a\x01a\x12\x02\x01\x02" + "\x1a\x00" + "\x22\x05\x0a\x01k\x10\x03" + "\x22\x00"
	field := func(content string) string { return string(protowire.AppendString([]byte{0x0a}, content)) }
	if got := transcode(t, text, c, order); got != field(content) {
		t.Errorf("got %q, want %q", got, field(content))
	}
	for _, payload := range []string{field(content), field(content[:11]) + field(content[11:])} { // occurrences merge
		if got := transcode(t, c, text, payload); got != order {
			t.Errorf("%q is read as %s", payload, got)
		}
	}
	_, rejects := codectest.Encode(t, c, `[{"v":{"items":[null]}}, {"v":{"items":[{"ns":[null]}]}},
		{"v":{"tags":[{"key":"k","value":null}]}}]`)
	if strings.Count(strings.Join(rejects, ""), "has a null element") != 3 {
		t.Errorf("null elements give %q", rejects)
	}
}

// A rejected payload must leave nothing behind in the members of the next row.
func TestDamagedCompositePayloads(t *testing.T) {
	text, avro, protobuf := orderCodecs(t)
	for _, c := range []*model.Codec{text, avro, protobuf} {
		valid := []byte(transcode(t, text, c, order))
		payloads := [][]byte{valid}
		for _, damaged := range codectest.Mutations(payloads, 2000) {
			payloads = append(payloads, damaged, valid)
		}
		lines := codectest.Decode(t, c.NewDecoder(), payloads...)
		for i := 2; i < len(lines); i += 2 {
			if lines[i] != lines[0] {
				t.Fatalf("after %q, got %s, want %s", payloads[i-1], lines[i], lines[0])
			}
		}
	}
}

func TestNullsInCompositesAreBounded(t *testing.T) {
	const typ = "LIST<ARRAY<I64, 100000>>"
	nulls := func(n int) [2][]byte {
		return [2][]byte{
			[]byte(`{"v":[null` + strings.Repeat(",null", n-1) + `]}`),
			append(binary.AppendVarint(nil, int64(n)), make([]byte, n+1)...),
		}
	}
	for i, format := range []string{"JSON", "AVRO"} {
		d := oneFieldCodec(t, format, typ, "(v ARRAY)").NewDecoder()
		if got := codectest.Decode(t, d, nulls(1000)[i])[0]; !strings.HasPrefix(got, "!size") {
			t.Errorf("%s: 800 MB of nulls give %.80s", format, got)
		}
		group, err := d.Decode(alloc, codectest.Payloads(slices.Repeat([][]byte{nulls(1)[i]}, 1000)...), nil)
		if err != nil || group.Len() > 25 || group.Len()+group.Left != 1000 {
			t.Errorf("%s: a group has %d rows and leaves %d: %v", format, group.Len(), group.Left, err)
		}
	}
}

func TestCompositesAreRejected(t *testing.T) {
	for definition, want := range map[string]string{
		"CREATE SCHEMA x (v STRUCT(a I64, A I64))":             "two members",
		"CREATE SCHEMA x (v MAP(I64, I64))":                    "must be strings",
		"CREATE SCHEMA x (v " + strings.Repeat("STRUCT(a ", 9): "more than 8 levels",
		"CREATE BRANCH b SCHEMA s TTL 1h":                      "STRUCT",
		"CREATE EMITTER e FROM r TO FILE 'out' ENCODE CSV":     "STRUCT",
		"CREATE WASM PROCESSOR p FROM r USING RESOURCE m VERSION 1 FILE 'm.wasm' MAX FUEL 1000 MAX MEMORY 16MiB " +
			"TO r2 ON GLOBAL ERROR LOG": "WASM modules do not support",
	} {
		_, err := codectest.Try(`CREATE RESOURCE m; CREATE SCHEMA s (v STRUCT(a I64));
			CREATE RELAY r SCHEMA s UNBRANCHED; CREATE RELAY r2 SCHEMA s UNBRANCHED;`+definition, "")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", definition, err)
		}
	}
}

func TestSQLInfersAvroComposites(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in", order)
	w.Run(`CREATE DOMAIN d; USE d; CREATE SCHEMA s (v ` + orderType + `);
		CREATE WIRE AVRO SCHEMA w MODE STRICT (v RECORD);
		CREATE CODEC c FROM WIRE AVRO SCHEMA w TO SCHEMA s;
		CREATE RELAY r SCHEMA s UNBRANCHED;
		CREATE INGESTOR i FROM FILE 'in' DECODE JSON TO r;
		CREATE EMITTER e FROM r TO FILE 'out.avro' ENCODE USING c;
		START;`).Must(t)
	query := exec.CommandContext(t.Context(), nodes.Built().Daemon, "sql", "SELECT * FROM 'out.avro'")
	query.Dir = w.Dir
	if got, err := query.CombinedOutput(); err != nil || string(got) != order+"\n" {
		t.Errorf("got %s, %v", got, err)
	}
}
