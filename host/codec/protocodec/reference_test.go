// SPDX-License-Identifier: Apache-2.0

package protocodec_test

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/internal/codectest"
	"github.com/nervix-go/nervix/test/kit/require"
)

const everyBody = `
	int32 i32 = 1; int64 i64 = 2; uint32 u32 = 3; uint64 u64 = 4; sint32 s32 = 5; optional sint64 s64 = 6;
	fixed32 x32 = 7; fixed64 x64 = 8; sfixed32 y32 = 9; sfixed64 y64 = 10; float f = 11; double d = 12; bool b = 13;
	string s = 14; optional bytes raw = 15; Color color = 16; google.protobuf.Timestamp at = 17;
	google.protobuf.DoubleValue wrapped = 18; repeated sint32 ints = 19; repeated string tags = 20;
	repeated double loose = 21 [packed = false]; repeated Color colors = 22; repeated google.protobuf.Timestamp times = 23;
	message Part { string name = 1; repeated int32 sizes = 2; Part part = 3; }
	oneof kind { Part part = 24; string label = 25; int32 unbound = 26; }
	map<int32, int32> skipped = 27; int64 far = 5000;`

// everyColumn has the name, type and path of each column.
var everyColumn = [][3]string{
	{"i32", "I32"}, {"i64", "I64"}, {"u32", "U32"}, {"u64", "U64"}, {"s32", "I32"}, {"s64", "I64 OPTIONAL"}, {"x32", "U32"}, {"x64", "U64"},
	{"y32", "I32"}, {"y64", "I64"}, {"f", "F32"}, {"d", "F64"}, {"b", "BOOL"}, {"s", "STRING"}, {"raw", "BYTES OPTIONAL"}, {"color", "STRING"},
	{"at", "DATETIME OPTIONAL"}, {"wrapped", "F64 OPTIONAL"}, {"ints", "VEC<I32>"}, {"tags", "VEC<STRING>"}, {"loose", "VEC<F64>"},
	{"colors", "VEC<STRING>"}, {"times", "VEC<DATETIME>"}, {"label", "STRING OPTIONAL"}, {"far", "I64"},
	{"name", "STRING OPTIONAL", "part.name"}, {"sizes", "VEC<I32> OPTIONAL", "part.sizes"}, {"inner", "STRING OPTIONAL", "part.part.name"},
}

func everyCodec(t testing.TB) (*model.Codec, protoreflect.MessageDescriptor) {
	var fields, paths []string
	for _, c := range everyColumn {
		if fields = append(fields, "`"+c[0]+"` "+c[1]); c[2] != "" {
			paths = append(paths, "`"+c[0]+"` = '"+c[2]+"'")
		}
	}
	c := codectest.New(t, statements(strings.Join(fields, ", "), "PATHS "+strings.Join(paths, ", ")), source(everyBody))
	var set descriptorpb.FileDescriptorSet
	require.NoError(t, proto.Unmarshal(c.Payloads.Layout, &set))
	files, err := protodesc.NewFiles(&set)
	require.NoError(t, err)
	d, _ := files.FindDescriptorByName(protoreflect.FullName(c.Payloads.Message))
	return c, d.(protoreflect.MessageDescriptor)
}

// referenceRow decodes a payload with dynamicpb and formats it like our decoder's row.
func referenceRow(d protoreflect.MessageDescriptor, payload []byte) (row string, ok bool) {
	m := dynamicpb.NewMessage(d)
	if proto.Unmarshal(payload, m) != nil {
		return "", false
	}
	var values []any
	for _, c := range everyColumn {
		path := []string{c[0]}
		if c[2] != "" {
			path = strings.Split(c[2], ".")
		}
		values = append(values, referenceField(m, path))
	}
	return codectest.Row(values...), true
}

func referenceField(m protoreflect.Message, path []string) any {
	f := m.Descriptor().Fields().ByName(protoreflect.Name(path[0]))
	switch v := m.Get(f); {
	case f.HasPresence() && !m.Has(f):
		return nil
	case len(path) > 1:
		return referenceField(v.Message(), path[1:])
	case f.IsList():
		list := []any{}
		for i := range v.List().Len() {
			list = append(list, referenceValue(f, v.List().Get(i)))
		}
		return list
	default:
		return referenceValue(f, v)
	}
}

func referenceValue(f protoreflect.FieldDescriptor, v protoreflect.Value) any {
	switch {
	case f.Enum() != nil:
		if known := f.Enum().Values().ByNumber(v.Enum()); known != nil {
			return string(known.Name())
		}
		return strconv.Itoa(int(v.Enum()))
	case f.Message() == nil:
		return v.Interface()
	case f.Message().Name() == "Timestamp":
		m := v.Message()
		return time.Unix(referenceField(m, []string{"seconds"}).(int64), int64(referenceField(m, []string{"nanos"}).(int32)))
	}
	return referenceField(v.Message(), []string{"value"})
}

func fillRandomly(r *rand.Rand, m protoreflect.Message) {
	for i, fields := 0, m.Descriptor().Fields(); i < fields.Len(); i++ {
		switch f := fields.Get(i); {
		case r.IntN(3) == 0 || f.ContainingOneof() != nil && r.IntN(2) == 0:
		case f.IsMap():
			m.Mutable(f).Map().Set(protoreflect.ValueOfInt32(1).MapKey(), protoreflect.ValueOfInt32(r.Int32()))
		case f.IsList():
			for range r.IntN(4) {
				m.Mutable(f).List().Append(randomValue(r, f))
			}
		default:
			m.Set(f, randomValue(r, f))
		}
	}
}

func randomValue(r *rand.Rand, f protoreflect.FieldDescriptor) protoreflect.Value {
	n := int64(r.Uint64()) >> r.IntN(65)
	switch f.Name() {
	case "seconds":
		return protoreflect.ValueOf(n >> 31)
	case "nanos":
		return protoreflect.ValueOf(r.Int32N(1e9))
	}
	if f.Message() != nil {
		m := dynamicpb.NewMessage(f.Message())
		fillRandomly(r, m)
		return protoreflect.ValueOf(m)
	}
	text := strings.Repeat("x", r.IntN(5)*r.IntN(40)) + []string{"", "", "é"}[r.IntN(3)]
	byKind := map[string]any{
		"int32": int32(n), "sint32": int32(n), "sfixed32": int32(n), "int64": n, "sint64": n, "sfixed64": n, "uint32": uint32(n), "fixed32": uint32(n),
		"uint64": uint64(n), "fixed64": uint64(n), "float": float32(n) / 8, "double": float64(n) / 8, "bool": n&1 == 0,
		"string": text, "bytes": []byte(text), "enum": protoreflect.EnumNumber(r.IntN(5) - 1),
	}
	return protoreflect.ValueOf(byKind[f.Kind().String()])
}

// randomPayloads returns concatenations of one to three messages, which Protobuf defines as their merge.
func randomPayloads(t testing.TB, d protoreflect.MessageDescriptor, n int) (payloads [][]byte) {
	r := rand.New(rand.NewPCG(1, 2))
	for range n {
		var payload []byte
		for range 1 + r.IntN(3) {
			m := dynamicpb.NewMessage(d)
			fillRandomly(r, m)
			var err error
			if payload, err = (proto.MarshalOptions{Deterministic: true}).MarshalAppend(payload, m); err != nil {
				t.Fatal(err)
			}
		}
		payloads = append(payloads, payload)
	}
	return payloads
}

func TestAgainstReference(t *testing.T) {
	c, descriptor := everyCodec(t)
	payloads := randomPayloads(t, descriptor, 500)
	// Every payload follows a copy that is rejected at its very end.
	var mixed [][]byte
	for _, p := range payloads {
		mixed = append(mixed, slices.Concat(p, []byte{8}), p)
	}
	decoded, encoded := codectest.Decode(t, c.NewDecoder(), mixed...), codectest.Transcode(t, c.NewDecoder(), c, payloads)
	for i, p := range payloads[1:] {
		want, _ := referenceRow(descriptor, p)
		written, _ := referenceRow(descriptor, encoded[i])
		if cut, got := decoded[2*i+2], decoded[2*i+3]; cut[0] != '!' || got != want || written != want {
			t.Fatalf("payload %x\n   want %s\ndecoded %s\nencoded %s\n    cut %s", p, want, got, written, cut)
		}
	}
}

func FuzzPayload(f *testing.F) {
	c, descriptor := everyCodec(f)
	valid, d := randomPayloads(f, descriptor, 20), c.NewDecoder()
	for _, p := range valid {
		f.Add(p)
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		got := codectest.Decode(t, d, valid[0], payload, valid[0])
		if got[0] != got[2] {
			t.Fatalf("the payload changed its neighbor from %s to %s", got[0], got[2])
		}
		compare(t, descriptor, payload, got[1])
	})
}

func TestMutatedPayloads(t *testing.T) {
	c, descriptor := everyCodec(t)
	payloads := codectest.Mutations(randomPayloads(t, descriptor, 200), 2000)
	for i, got := range codectest.Decode(t, c.NewDecoder(), payloads...) {
		compare(t, descriptor, payloads[i], got)
	}
}

// compare checks our result for a payload that may be invalid. We reject what the reference silently
// skips or truncates, and unlike it we do not validate unbound messages or replaced strings.
func compare(t *testing.T, descriptor protoreflect.MessageDescriptor, payload []byte, got string) {
	t.Helper()
	stricter := slices.ContainsFunc([]string{"!type: ", "!range: ", "!syntax: Timestamp", "!syntax: field number"},
		func(reject string) bool { return codectest.Matches(got, reject) })
	if want, ok := referenceRow(descriptor, payload); ok && got != want && !stricter {
		t.Fatalf("payload %x\ngot  %s\nwant %s", payload, got, want)
	}
}
