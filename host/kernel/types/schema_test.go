// SPDX-License-Identifier: Apache-2.0

package types

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"pgregory.net/rapid"
)

func anyType(t *rapid.T, depth int) Type {
	kind := rapid.SampledFrom(All).Draw(t, "scalar")
	if depth == 0 && !Of(kind).IsScalar() {
		kind = I64
	}
	switch kind {
	case Array:
		elem := anyType(t, depth-1)
		return Type{Scalar: Array, Elem: &elem, Dims: rapid.SliceOfN(rapid.Uint32Range(1, 3), 1, 3).Draw(t, "dims")}
	case Struct:
		return StructOf(Member{rapid.SampledFrom([]string{"a", "A"}).Draw(t, "name"), anyType(t, depth-1)})
	case Vec, List, Map:
		elem := anyType(t, depth-1)
		return Type{Scalar: kind, Elem: &elem}
	case Decimal:
		return DecimalOf(rapid.IntRange(2, 3).Draw(t, "precision"), rapid.IntRange(0, 2).Draw(t, "scale"))
	default:
		return Of(kind)
	}
}

// Nothing converts implicitly, so types are equal exactly when they read the same; and types that differ in Arrow are never equal.
func TestTypeEqualityFollowsItsText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := anyType(t, 2), anyType(t, 2)
		if !a.Equal(a) {
			t.Fatalf("%s differs from itself", a)
		}
		if a.Equal(b) != (a.String() == b.String()) || a.Equal(b) != b.Equal(a) {
			t.Fatalf("%s and %s: equal %v", a, b, a.Equal(b))
		}
		if a.Equal(b) && !arrow.TypeEqual(a.Arrow(), b.Arrow()) {
			t.Fatalf("%s has two Arrow types", a)
		}
	})
}

func TestTypeParameters(t *testing.T) {
	build := func() map[string]Type {
		a, b := Member{Name: "a", Type: Of(I64)}, Member{Name: "b", Type: Of(I64)}
		return map[string]Type{
			"I64": Of(I64), "DECIMAL(9, 2)": DecimalOf(9, 2), "DECIMAL(9, 0)": DecimalOf(9, 0), "DECIMAL(10, 2)": DecimalOf(10, 2),
			"VEC<DECIMAL(9, 2)>": VecOf(DecimalOf(9, 2)), "VEC<DECIMAL(9, 0)>": VecOf(DecimalOf(9, 0)),
			"BYTES":                   Of(Bytes),
			"STRUCT(a I64)":           StructOf(a),
			"STRUCT(b I64)":           StructOf(b),
			"STRUCT(a I64, b I64)":    StructOf(a, b),
			"STRUCT(b I64, a I64)":    StructOf(b, a),
			`STRUCT("A" I64)`:         StructOf(Member{"A", Of(I64)}),
			"LIST<I64>":               ListOf(Of(I64)),
			"MAP(STRING, I64)":        MapOf(Of(I64)),
			"STRUCT(a DECIMAL(9, 2))": StructOf(Member{Name: "a", Type: DecimalOf(9, 2)}),
			"STRUCT(a STRUCT(b I64))": StructOf(Member{Name: "a", Type: StructOf(b)}),
		}
	}
	for text, typ := range build() {
		if typ.String() != text {
			t.Errorf("%s is printed as %s", text, typ)
		}
		// The second set shares no pointers with the first.
		for otherText, other := range build() {
			if typ.Equal(other) != (text == otherText) {
				t.Errorf("%s equals %s: %v", text, otherText, typ.Equal(other))
			}
		}
	}
}

func TestScalars(t *testing.T) {
	seen := map[string]Scalar{}
	for _, s := range Scalars {
		if back, ok := ParseScalar(s.String()); !ok || back != s {
			t.Errorf("%s is read as %s, %v", s, back, ok)
		}
		at := s.Arrow()
		if at == nil {
			t.Fatalf("%s has no Arrow type", s)
		}
		if other, ok := seen[at.String()]; ok {
			t.Errorf("%s and %s share the Arrow type %s", s, other, at)
		}
		seen[at.String()] = s
		if w, ok := at.(arrow.FixedWidthDataType); ok && s.Numeric() && w.BitWidth() != s.Bits() {
			t.Errorf("%s has %d bits, Arrow %d", s, s.Bits(), w.BitWidth())
		}
		if s.Numeric() != (s.Integer() || s.Float()) || s.Integer() && s.Float() || s.Ordered() != (s.Numeric() || s == String || s == Datetime) {
			t.Errorf("%s: classes contradict each other", s)
		}
	}
	for long, s := range map[string]Scalar{"UINT8": U8, "INT64": I64, "FLOAT32": F32, "BOOLEAN": Bool, "UTF8": String} {
		if back, ok := ParseScalar(long); !ok || back != s {
			t.Errorf("%s is read as %s, %v", long, back, ok)
		}
	}
	for _, word := range []string{"", "u8", "ARRAY", "VEC", "INVALID", "FLOAT"} {
		if s, ok := ParseScalar(word); ok {
			t.Errorf("%q is read as %s", word, s)
		}
	}
	if ts := Datetime.Arrow().(*arrow.TimestampType); ts.Unit != arrow.Nanosecond || ts.TimeZone != "+00:00" {
		t.Errorf("DATETIME is %s", ts)
	}
}

func TestArrayIsNestedFromOutsideIn(t *testing.T) {
	elem := Of(F32)
	at := Type{Scalar: Array, Elem: &elem, Dims: []uint32{2, 3}}.Arrow().(*arrow.FixedSizeListType)
	inner, ok := at.Elem().(*arrow.FixedSizeListType)
	if !ok || at.Len() != 2 || inner.Len() != 3 || inner.Elem().ID() != arrow.FLOAT32 {
		t.Fatalf("ARRAY<F32, 2, 3> is %s, want 2 rows of 3", at)
	}
	if at.ElemField().Nullable || inner.ElemField().Nullable {
		t.Fatal("elements must not be nullable")
	}
}

func TestSchemaFingerprintIsTheLayout(t *testing.T) {
	base := []Field{{Name: "a", Type: Of(I64)}, {Name: "b", Type: Of(String), Optional: true}}
	s := NewSchema("one", base)
	changed := func(change func([]Field)) *Schema {
		fields := append([]Field(nil), base...)
		change(fields)
		return NewSchema("two", fields)
	}
	for name, other := range map[string]*Schema{
		"type":     changed(func(f []Field) { f[0].Type = Of(I32) }),
		"null":     changed(func(f []Field) { f[1].Optional = false }),
		"name":     changed(func(f []Field) { f[0].Name = "c" }),
		"order":    changed(func(f []Field) { f[0], f[1] = f[1], f[0] }),
		"one less": NewSchema("one", base[:1]),
	} {
		if other.Fingerprint() == s.Fingerprint() {
			t.Errorf("%s: a changed layout kept its fingerprint", name)
		}
	}
	if changed(func(f []Field) { f[0].Sensitive = true }).Fingerprint() != s.Fingerprint() {
		t.Error("sensitivity is not layout: stored state would be lost when it changes")
	}
	base[0].Name = "spoiled"
	if s.Field(0).Name != "a" {
		t.Error("the schema kept the caller's slice")
	}
	i, ok := s.Index("b")
	if f := s.Arrow().Field(1); !ok || i != 1 || f.Name != "b" || !f.Nullable || s.Arrow().Field(0).Nullable {
		t.Errorf("Arrow schema %s, index %d, %v", s.Arrow(), i, ok)
	}
	if s.Field(0).SameShape(Field{Type: Of(I64), Optional: true}) || !s.Field(0).SameShape(Field{Name: "z", Type: Of(I64), Sensitive: true}) {
		t.Error("shape is type and nullability")
	}
}
