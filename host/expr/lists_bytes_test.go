// SPDX-License-Identifier: Apache-2.0

package expr_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/test/kit/columns"
	"github.com/nervix-go/nervix/test/kit/require"
)

func parseType(t *testing.T, text string) types.Type {
	t.Helper()
	statement, faults := parse.Statement("CREATE SCHEMA s (a " + text + ")")
	if len(faults) > 0 {
		t.Fatal(faults)
	}
	return statement.(*ast.CreateSchema).Fields[0].Type
}

// with adds an optional input column, with values in the form of package columns.
func (w *world) with(name string, t types.Type, values ...any) *world {
	w.input = types.NewSchema("input", append(slices.Clone(w.input.Fields()), types.Field{Name: ident.Name(name), Type: t, Optional: true}))
	w.env.Columns[expr.RecordInput] = append(w.env.Columns[expr.RecordInput], columns.Build(t, values, min(len(values), 3)))
	w.env.Rows = len(values)
	return w
}

// values is run for any type. A failed row is the name of its kind in a failed.
func (w *world) values(t *testing.T, src string) ([]any, types.Type) {
	t.Helper()
	mem := columns.DirtyAllocator()
	defer mem.AssertSize(t, 0)
	w.env.Alloc = mem
	p := expr.Compile(mustCheck(t, w, src))
	res := p.Eval(&w.env)
	defer res.Array.Release()
	out := columns.Values(res.Array)
	for i := range res.Failed.Len() {
		f := res.Failed.Rows[i]
		out[f.Row] = failed(f.Kind.String())
	}
	return out, p.Type()
}

type failed string

// cellValue converts a cell of testdata/types.ndjson.
func cellValue(cell any, t types.Type) any {
	switch v := cell.(type) {
	case map[string]any:
		return failed(v["fails"].(string))
	case []any:
		list := make([]any, len(v))
		for i := range v {
			list[i] = cellValue(v[i], t.Item())
		}
		return list
	case json.Number:
		if t.Scalar.Float() {
			cell, _ = v.Float64()
		} else if t.Scalar.Signed() {
			cell, _ = v.Int64()
		} else {
			cell, _ = strconv.ParseUint(v.String(), 10, 64)
		}
	case string:
		if b, _ := hex.DecodeString(v); t.Scalar == types.Bytes {
			return string(b)
		}
	}
	return cell
}

func TestBytesAndListsExpectedValues(t *testing.T) {
	checkExpectedValues(t, "testdata/types.ndjson")
}

func checkExpectedValues(t *testing.T, path string) {
	text, err := os.ReadFile(path)
	if err != nil || len(text) == 0 {
		t.Fatal("no expected values:", err)
	}
	in := json.NewDecoder(bytes.NewReader(text))
	for in.UseNumber(); in.More(); {
		var e struct {
			Call  string
			Types []string
			Rows  [][]any
		}
		require.NoError(t, in.Decode(&e))
		w := newWorld()
		for i, word := range e.Types {
			typ, values := parseType(t, word), []any{}
			for _, row := range e.Rows {
				values = append(values, cellValue(row[i], typ))
			}
			w.with("abc"[i:i+1], typ, values...)
		}
		got, typ := w.values(t, e.Call)
		for i, row := range e.Rows {
			if !reflect.DeepEqual(got[i], cellValue(row[len(e.Types)], typ)) {
				t.Errorf("%s of %v: got %v for %v", e.Call, e.Types, got[i], row)
			}
		}
	}
}

// Functions that move elements agree with the same operation on Go slices, for lists of any type.
func TestListsAgainstModel(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		typ, rows := columns.RandomType(r, 1+r.IntN(3)), []int{0, 1, 9, 70}[r.IntN(4)]
		a, b := columns.RandomValues(r, typ, rows, true), columns.RandomValues(r, typ, rows, r.IntN(2) == 0)
		x := columns.RandomValues(r, typ.Item(), rows, true)
		w := newWorld().with("a", typ, a...).with("b", typ, b...).with("x", typ.Item(), x...)
		models := map[string]func(a, b []any, x any) any{
			"[a, b, a]":                        func(a, b []any, _ any) any { return []any{a, b, a} },
			"vec(array(a), [b])":               func(a, b []any, _ any) any { return []any{[]any{a}, []any{b}} },
			"concat(a, [x], b)":                func(a, b []any, x any) any { return slices.Concat(a, []any{x}, b) },
			"slice(concat(a, b), count(a), 2)": func(_, b []any, _ any) any { return b[:min(2, len(b))] },
		}
		if s := typ.Item().Scalar; s != types.Bytes && typ.Item().IsScalar() {
			models["last(concat(a, b, vec(x)))"] = func(_, _ []any, x any) any { return x }
		}
		if typ.Item().IsScalar() {
			models["contains(concat(a, b), x)"] = func(a, b []any, x any) any { return slices.Contains(slices.Concat(a, b), x) }
			models["overlap(a, b)"] = func(a, b []any, _ any) any {
				return slices.ContainsFunc(a, func(v any) bool { return slices.Contains(b, v) })
			}
		}
		for src, model := range models {
			want := make([]any, rows)
			for i := range want {
				if a[i] != nil && b[i] != nil && (x[i] != nil || !strings.Contains(src, "x")) {
					want[i] = model(a[i].([]any), b[i].([]any), x[i])
				}
			}
			if got, _ := w.values(t, src); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d: %s of %v:\n got %v\nwant %v", seed, src, typ, got, want)
			}
		}
		got, _ := w.values(t, "coalesce(a, b)")
		for i, v := range a {
			if v == nil {
				v = b[i]
			}
			if !reflect.DeepEqual(got[i], v) {
				t.Fatalf("seed %d: coalesce of %v, row %d: got %v, want %v", seed, typ, i, got[i], v)
			}
		}
	}
}

func TestListEdges(t *testing.T) {
	nan, negativeZero := math.NaN(), math.Copysign(0, -1)
	w := newWorld().
		with("f", parseType(t, "VEC<F64>"), []any{0.0, negativeZero}, []any{1.0, nan}, []any{1.5e308, 1.5e308}).
		with("i", parseType(t, "ARRAY<I8, 2>"), []any{int64(127), int64(1)}, []any{int64(-1), int64(0)}, nil).
		with("u", parseType(t, "VEC<U8>"), []any{uint64(255), uint64(1)}, []any{uint64(16)}, []any{}).
		with("b", types.Of(types.Bytes), "\x00", "", nil)
	for src, want := range map[string]string{
		"min(f)":                                   "[-0 1 1.5e+308]",
		"max(f)":                                   "[0 NaN 1.5e+308]",
		"sum(f)":                                   "[0 invalid_argument invalid_argument]",
		"mean(f)":                                  "[0 invalid_argument 1.5e+308]",
		"contains(f, last(f))":                     "[true false true]",
		"overlap(slice(f, 1, 1), f)":               "[true false true]",
		"overlap(f, [0, 1])":                       "[true true false]",
		"contains([1, 127], first(i))":             "[true false <nil>]",
		"contains([1, 2], 2.0)":                    "[true true true]",
		"sum(i)":                                   "[overflow -1 <nil>]",
		"sum(u)":                                   "[overflow 16 <nil>]",
		"dot(u, u)":                                "[overflow overflow 0]",
		"dot(i, [-128, 0])":                        "[overflow overflow <nil>]",
		"dot([1, -1], i)":                          "[126 -1 <nil>]",
		"distance(u, [255, 0])":                    "[1 invalid_argument invalid_argument]",
		"IF count(u) < 2 THEN sum(u) ELSE 9 END":   "[9 16 <nil>]",
		"nth(u, '18446744073709551615' AS U64)":    "[<nil> <nil> <nil>]",
		"slice(u, 1, 9223372036854775807)":         "[[1] [] []]",
		"coalesce(i, [0, 0])":                      "[[127 1] [-1 0] [0 0]]",
		"coalesce(slice(i, 1, 1), vec())":          "[[1] [0] []]",
		"[vec(), vec(1)]":                          "[[[] [1]] [[] [1]] [[] [1]]]",
		"[[1, 2], [0.5, 4]]":                       "[[[1 2] [0.5 4]] [[1 2] [0.5 4]] [[1 2] [0.5 4]]]",
		"[1 / first(u), 2 / (count(u) AS U8 - 1)]": "[[0 2] division_by_zero overflow]",
		"b = hex_decode('00')":                     "[true false <nil>]",
		"b IS DISTINCT FROM hex_decode('')":        "[true false true]",
		"CASE b WHEN hex_decode('') THEN 1 END":    "[<nil> 1 <nil>]",
		"hex_encode(greatest(b, hex_decode('')))":  "[00  ]",
		"hex_encode(IF b IS NULL THEN sha256(b) ELSE b AS BYTES END)": "[00  <nil>]",
	} {
		if got, _ := w.values(t, src); fmt.Sprint(got) != want {
			t.Errorf("%s = %v, want %s", src, got, want)
		}
	}
	w.env.TextLimit = 50
	if got, _ := w.values(t, "concat(f, f)"); fmt.Sprint(got) != "[[0 -0 0 -0] overflow overflow]" {
		t.Errorf("beyond the limit of a column: %v", got)
	}
}

func TestListsTakeTheTypeOfTheirField(t *testing.T) {
	for src, want := range map[string]string{
		"vec()": "VEC<STRING>", "[1, 2]": "ARRAY<U8, 2>", "vec([0.1], [2])": "VEC<ARRAY<F32, 1>>", "[vec()]": "ARRAY<VEC<BOOL>, 1>",
	} {
		checked, faults := expr.Check(mustParse(t, src), newWorld(), expr.Options{Want: parseType(t, want)})
		if len(faults) > 0 || checked.Type.String() != want {
			t.Errorf("%s for %s: %v %v", src, want, checked, faults)
		}
	}
}

func TestRejectedBytesAndLists(t *testing.T) {
	w := newWorld().with("b", types.Of(types.Bytes)).with("v", parseType(t, "VEC<U8>")).with("big", parseType(t, "ARRAY<F64, 2000000>"))
	for src, want := range map[string]string{
		"b AS STRING":               "bytes_to_utf8(",
		"'a' AS BYTES":              "bytes_from_utf8(",
		"b = 'a'":                   "bytes_from_utf8(",
		"sha256('a')":               "bytes_from_utf8(",
		"upper(b)":                  "bytes_to_utf8(",
		"b < b":                     "not defined for BYTES",
		"b IN ()":                   "hex_encode(x) IN",
		"v = v":                     "lists cannot be compared",
		"IF TRUE THEN v ELSE v END": "must have a scalar type",
		"[1, 'a']":                  "the same type, not I64 and STRING",
		"[1, NULL]":                 "NULL cannot be",
		"vec()":                     "no element type",
		"count(vec())":              "no element type",
		"concat(vec(), vec())":      "no element type",
		"coalesce([1], vec())":      "the same type",
		"contains(v, 256)":          "elements of one type, not U8 and I64",
		"concat(v, ['a'])":          "elements of one type, not U8 and STRING",
		"concat(v, 'a')":            "needs an ARRAY or VEC, not STRING",
		"contains(v)":               "takes 2 arguments, not 1",
		"min(1, 2)":                 "least(",
		"sum(['a'])":                "an ARRAY or VEC of numbers",
		"first([v])":                "of numbers, BOOL, STRING or DATETIME",
		"[[[[[[[[v]]]]]]]]":         "nested more than 8",
		"concat(big, big)":          "more than 16 MiB",
	} {
		if d := refused(t, w, src); len(d) == 0 || !strings.Contains(d[0].Message+"; "+d[0].Hint, want) {
			t.Errorf("%s: %+v, want %s", src, d, want)
		}
	}
}

func TestHeaders(t *testing.T) {
	pack := func(pairs ...string) string {
		var packed []byte
		for pair := range slices.Chunk(pairs, 2) {
			packed = descriptor.AppendHeader(packed, pair[0], pair[1])
		}
		return string(packed)
	}
	w := newWorld().
		with("headers", types.Of(types.Bytes),
			pack("k", "1", "K", "2", "k", "3"), pack("k", "ok", "k", "\xff"), pack("k", "\xff", "", "x", "\xff", "y"), "", nil, "\x05k").
		with("name", types.Of(types.String), "K", "other", nil, "k", "k", "k")
	for src, want := range map[string]string{
		"read_header('k')":   "[1 ok cast_failed <nil> <nil> <nil>]",
		"read_headers('k')":  "[[1 3] cast_failed cast_failed [] [] []]",
		"read_header(name)":  "[2 <nil> <nil> <nil> <nil> <nil>]",
		"read_headers(name)": "[[2] [] [] [] [] []]",
		"IF name IS NULL THEN '-' ELSE read_header('k') END": "[1 ok - <nil> <nil> <nil>]",
	} {
		if got, _ := w.values(t, src); fmt.Sprint(got) != want {
			t.Errorf("%s = %v, want %s", src, got, want)
		}
	}
	if mustCheck(t, w, "read_headers(name)").Optional || !mustCheck(t, w, "read_header('k')").Optional {
		t.Error("only read_header is optional")
	}
}
