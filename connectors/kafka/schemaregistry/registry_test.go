// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// serve returns the CONFIG for a registry that responds to GET by path. An int is a bare status.
func serve(t *testing.T, responses map[string]any) map[string]string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch response := responses[r.URL.Path].(type) {
		case nil:
			http.Error(w, `{"error_code":40403}`, http.StatusNotFound)
		case int:
			w.WriteHeader(response)
		default:
			_ = json.NewEncoder(w).Encode(response)
		}
	}))
	t.Cleanup(server.Close)
	return map[string]string{"schema.registry.url": server.URL + "/"}
}

func newReader(t *testing.T, format sdk.Format, responses map[string]any) *Reader {
	r, err := NewReader(serve(t, responses), format)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	r.grace = 0
	return r
}

func value(id byte, rest ...byte) []byte { return append([]byte{0, 0, 0, 0, id}, rest...) }

func TestOnlyTheRegistrysOwnResponseFailsARecord(t *testing.T) {
	r := newReader(t, sdk.Format{Name: "avro"}, map[string]any{
		"/schemas/ids/1": 404, "/schemas/ids/2": 503, "/schemas/ids/3": 403, "/schemas/ids/4": 401,
		"/schemas/ids/5":            struct{}{},
		"/schemas/ids/6":            schema{Text: `"a"`, References: []reference{{"a", "down", 1}}},
		"/subjects/down/versions/1": 500,
		"/schemas/ids/8":            schema{Text: "{}", Type: "JSON"},
		"/schemas/ids/9":            schema{Text: `"a"`, References: []reference{{"a", "deleted", 1}}},
	})
	for id := byte(1); id <= 9; id++ {
		outage := r.Fetch(t.Context(), nil, value(id))
		_, _, err := r.Unwrap(nil, value(id))
		if err == nil || (outage != nil) != (id <= 6) || errors.Is(err, ErrNotCached) != (id <= 6) {
			t.Errorf("id %d: Fetch returns %v, Unwrap %v", id, outage, err)
		}
	}
}

func TestLaggingNodeRejectsNoRecord(t *testing.T) {
	const key = "schema.registry.url"
	behind, current := serve(t, nil), serve(t, map[string]any{"/schemas/ids/1": schema{Text: `"long"`}})
	r, err := NewReader(map[string]string{key: behind[key] + "," + current[key]}, sdk.Format{Name: "avro"})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	r.grace = time.Hour
	for id, want := range map[byte]error{1: nil, 2: ErrNotCached} {
		outage := r.Fetch(t.Context(), nil, value(id))
		_, _, err := r.Unwrap(nil, value(id))
		if !errors.Is(err, want) || (outage == nil) != (want == nil) {
			t.Errorf("id %d: Fetch returns %v, Unwrap %v", id, outage, err)
		}
	}
}

func TestMissingReferenceIsAwaited(t *testing.T) {
	r := newReader(t, sdk.Format{Name: "avro"}, map[string]any{
		"/schemas/ids/1": schema{Text: `"a"`, References: []reference{{"a", "new", 1}}},
	})
	r.grace = time.Hour
	outage := r.Fetch(t.Context(), nil, value(1))
	if _, _, err := r.Unwrap(nil, value(1)); outage == nil || !errors.Is(err, ErrNotCached) {
		t.Errorf("Fetch returns %v, Unwrap %v", outage, err)
	}
}

func TestNodeThatIsDownMayHaveTheSchema(t *testing.T) {
	const key = "schema.registry.url"
	behind, down := serve(t, nil)[key], serve(t, map[string]any{"/schemas/ids/1": 503})[key]
	for _, urls := range []string{behind + "," + down, down + "," + behind} {
		r, err := NewReader(map[string]string{key: urls}, sdk.Format{Name: "avro"})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		r.grace = 0
		if r.Fetch(t.Context(), nil, value(1)) == nil {
			t.Errorf("%s: the record is rejected instead of retried", urls)
		}
	}
}

func TestSchemaIDInAHeader(t *testing.T) {
	guid := slices.Concat([]byte{1}, bytes.Repeat([]byte{0xab}, 16))
	const byGUID = "/schemas/guids/abababab-abab-abab-abab-abababababab"
	for _, c := range []struct {
		format, path string
		header       []byte
		schema       schema
	}{
		{"avro", byGUID, guid, schema{Text: `"long"`}},
		{"avro", "/schemas/ids/1", value(1), schema{Text: `"long"`}},
		{"protobuf", byGUID, slices.Concat(guid, []byte{0}), schema{Text: shopProto, Type: typeProtobuf}},
	} {
		r := newReader(t, sdk.Format{Name: c.format, Message: "shop.v2.Order"}, map[string]any{c.path: c.schema})
		body := value(9) // looks like a prefix
		outage := r.Fetch(t.Context(), c.header, body)
		payload, _, err := r.Unwrap(c.header, body)
		if outage != nil || err != nil || !bytes.Equal(payload, body) {
			t.Errorf("%s at %s: got %v, %v, %v", c.format, c.path, payload, outage, err)
		}
	}
}

func TestAvroReferencesAreDefinedOnce(t *testing.T) {
	r := newReader(t, sdk.Format{Name: "avro"}, map[string]any{
		"/schemas/ids/1": schema{
			Text:       `{"type":"record","name":"a.Top","fields":[{"name":"x","type":["null","b.Node"]},{"name":"y","type":"Kind"}]}`,
			References: []reference{{"b.Node", "node", 1}, {"label", "kind", 2}},
		},
		"/subjects/node/versions/1": schema{
			Text:       `{"type":"record","name":"Node","namespace":"b","fields":[{"name":"k","type":{"type":"array","items":"a.Kind"}},{"name":"next","type":["null","Node"]}]}`,
			References: []reference{{"a.Kind", "kind", 2}},
		},
		"/subjects/kind/versions/2": schema{Text: `{"type":"enum","name":"a.Kind","symbols":["A"]}`},
	})
	if err := r.Fetch(t.Context(), nil, value(1)); err != nil {
		t.Fatal(err)
	}
	_, layout, err := r.Unwrap(nil, value(1))
	want := `{"fields":[{"name":"x","type":["null",{"fields":[{"name":"k","type":{"items":` +
		`{"name":"a.Kind","namespace":"a","symbols":["A"],"type":"enum"},"type":"array"}},{"name":"next","type":["null","Node"]}],` +
		`"name":"Node","namespace":"b","type":"record"}]},{"name":"y","type":"Kind"}],"name":"a.Top","type":"record"}` + "\n"
	if err != nil || string(layout) != want {
		t.Errorf("got %s, %v", layout, err)
	}
}

const shopProto = `syntax = "proto3"; package shop.v2; import "elsewhere.proto";
message Order { int64 id = 1; Elsewhere more = 2; }
message Events { map<string, string> tags = 1; message Refund { int64 id = 1; } }`

func TestProtobufIndexesFromSourceText(t *testing.T) {
	for _, c := range []struct {
		message string
		indexes []byte
		ok      bool
	}{
		{"shop.v2.Order", []byte{0}, true},
		{"shop.v2.Order", []byte{2, 0}, true}, // the long form of [0]
		{"shop.v1.Order", []byte{0}, true},
		{"shop.v2.Order", []byte{2, 2}, false},
		{"shop.v2.Events.Refund", []byte{4, 2, 0}, true},
		{"shop.v2.Events.Refund", []byte{4, 2, 2}, true}, // counting the map's entry type
		{"shop.v2.Events.Refund", []byte{0}, false},
		{"shop.v2.Order", []byte{1}, false},
		{"shop.v2.Order", []byte{100}, false},
	} {
		r := newReader(t, sdk.Format{Name: "protobuf", Message: c.message},
			map[string]any{"/schemas/ids/1": schema{Text: shopProto, Type: typeProtobuf}})
		v := append(value(1, c.indexes...), "body"...)
		if err := r.Fetch(t.Context(), nil, v); err != nil {
			t.Fatal(err)
		}
		if payload, _, err := r.Unwrap(nil, v); (err == nil) != c.ok || c.ok && string(payload) != "body" {
			t.Errorf("%s at %v: got %q, %v", c.message, c.indexes, payload, err)
		}
	}
}

func TestPrefixUsesTheIndexesOfTheRegisteredFile(t *testing.T) {
	config := serve(t, map[string]any{
		"/subjects/out-value/versions":   []int{1},
		"/subjects/out-value/versions/1": schema{Text: shopProto, Type: typeProtobuf, ID: 7},
	})
	for field, want := range map[string][]byte{"int64 id = 1;": value(7, 4, 2, 0), "sint64 id = 1;": nil, "int64 id = 2;": nil} {
		file, err := parseProtobuf(`syntax = "proto3"; package shop.v2; message Events { message A {} message Refund {` + field + `} }`)
		if err != nil {
			t.Fatal(err)
		}
		layout, _ := proto.Marshal(&descriptorpb.FileDescriptorSet{File: []*protoFile{file}})
		got, err := Prefix(t.Context(), config, sdk.Format{Name: "protobuf", Layout: layout, Message: "shop.v2.Events.Refund"}, "out-value")
		if !bytes.Equal(got, want) || (err == nil) != (want != nil) {
			t.Errorf("%s: got %v, %v", field, got, err)
		}
	}
}

func TestInvalidURLIsNotQuoted(t *testing.T) {
	_, err := NewReader(map[string]string{"schema.registry.url": "http://app:hunter2%@127.0.0.1"}, sdk.Format{Name: "avro"})
	if !sdk.IsDefinitive(err) || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v", err)
	}
}

func FuzzIndexes(f *testing.F) {
	f.Add([]byte{4, 2, 0, 8, 1})
	f.Add([]byte{0xfe, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, payload, ok := cutIndexes(b); ok && (len(payload) >= len(b) || !bytes.HasSuffix(b, payload)) {
			t.Fatalf("the payload is %v", payload)
		}
		path := []int{0}
		for _, index := range b {
			path = append(path, int(index)*int(index))
		}
		indexes, payload, ok := cutIndexes(slices.Concat(encodeIndexes(path), b))
		if !ok || !bytes.Equal(indexes, encodeIndexes(path)) || !bytes.Equal(payload, b) {
			t.Fatalf("%v came back as %v, %v", path, indexes, payload)
		}
	})
}

// A subject whose versions may not be listed must not be reported as lacking the schema.
func TestPrefixReportsADeniedSearch(t *testing.T) {
	config := serve(t, map[string]any{"/subjects/out-value/versions": http.StatusForbidden})
	_, err := Prefix(t.Context(), config, sdk.Format{Name: "avro", Layout: []byte(`"long"`)}, "out-value")
	if err == nil || !strings.Contains(err.Error(), "status 403") {
		t.Errorf("got %v, want the denial", err)
	}
}
