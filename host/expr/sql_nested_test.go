// SPDX-License-Identifier: Apache-2.0

package expr_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/nested"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/columns"
)

// lambdas expands the short forms that these tests use. Results are compared with DuckDB in test/sql.
var lambdas = strings.NewReplacer(
	"$1", "sql_parameter(1)", "$2", "sql_parameter(2)", "$3", "sql_parameter(3)", "fn(", "sql_lambda(",
	"transform(", "sql_list_transform(", "filter(", "sql_list_filter(", "reduce(", "sql_list_reduce(",
).Replace

func TestNestedKernelsCopyEveryType(t *testing.T) {
	for seed := range soak.Seeds(60, 3000) {
		random := rand.New(rand.NewPCG(seed, 0))
		typ := columns.RandomType(random, random.IntN(4))
		w := newWorld().with("x", typ, columns.RandomValues(random, typ, random.IntN(20), true)...)
		want, _ := w.values(t, "x")
		for _, src := range []string{
			"sql_list_extract(sql_list(x, x), -1)",
			"sql_list_extract(sql_list_distinct(sql_list(x, x)), -1)",
			"sql_list_extract(transform([1, 2], fn($1, x)), 2)",
			"sql_list_extract(filter(sql_list(x, x), fn($1, $2, $2 = 2)), 1)",
			"reduce([1, 2], x, fn($1, $2, $1))",
			"sql_let(x, fn($1, reduce(sql_list(x, x), fn($2, $3, $1))))",
			"sql_list_aggregate(sql_list(x), 'first')",
		} {
			if got, _ := w.values(t, lambdas(src)); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d, %s: %s = %v, want %v", seed, typ, src, got, want)
			}
		}
	}
}

// The lengths are around the sizes at which a chunk is full, and at which captures are no longer copied.
func TestLambdasAcrossChunks(t *testing.T) {
	var lengths []any
	for _, n := range []int64{1, 3, 1023, 2, 44, 46, 1025, 7, 2500, 5} {
		lengths = append(lengths, n)
	}
	w := newWorld(col{name: "n", kind: types.I64, values: lengths})
	failsFrom := func(limit int64) func(int64) any {
		return func(n int64) any {
			if n >= limit {
				return expr.DivisionByZero
			}
			return n
		}
	}
	for body, want := range map[string]func(n int64) any{
		"sum(transform($1, fn($2, $2 + n)))":                                  func(n int64) any { return n*(n+1)/2 + n*n },
		"count(filter($1, fn($2, $3, nth($1, n - $3) > $2)))":                 func(n int64) any { return n / 2 },
		"reduce($1, fn($2, $3, $2 + count($1)))":                              func(n int64) any { return 1 + (n-1)*n },
		"sum(transform($1, fn($1, sum(transform([1, 1], fn($2, $1))))))":      func(n int64) any { return n * (n + 1) },
		"count(transform($1, fn($2, 1 / ($2 - 46))))":                         failsFrom(46),
		"reduce($1, fn($2, $3, $3 + 0 / ($3 - 5)))":                           failsFrom(5),
		"IF n < 9 THEN count(transform($1, fn($2, 1 / ($2 - 9)))) ELSE n END": func(n int64) any { return n },
	} {
		for row, got := range w.run(t, lambdas("sql_let(sql_range(1, n, 1, TRUE), fn($1, "+body+"))")) {
			if n := lengths[row].(int64); got != want(n) {
				t.Errorf("%s = %v for %d elements, want %v", body, got, n, want(n))
			}
		}
	}
}

func TestLambdasNeedLinearMemory(t *testing.T) {
	const n = int64(5000)
	w := newWorld(col{name: "n", kind: types.I64, values: []any{n, n}}).metered(&testMeter{heapBytes: 16 << 20})
	for _, body := range []string{
		"max(transform($1, fn($2, count($1))))",
		"length(reduce($1, '', fn($2, $3, concat($2, 'x'))))",
	} {
		if got := w.run(t, lambdas("sql_let(sql_range(1, n, 1, TRUE), fn($1, "+body+"))")); got[0] != n || got[1] != n {
			t.Errorf("%s = %v", body, got)
		}
	}
}

func TestHugeListsFailBeforeTheyAreBuilt(t *testing.T) {
	w := newWorld(col{name: "n", kind: types.I64, values: []any{int64(1<<63 - 1)}})
	for _, src := range []string{"sql_range(-n - 1, n, 1, TRUE)", "sql_list_repeat([1], n)", "sql_list_resize([1], n, 0)"} {
		var got any
		allocated := allocatedBy(func() { got = w.run(t, src)[0] })
		if got != expr.Overflow || allocated > expr.UnmeteredBytes {
			t.Errorf("%s = %v, with %d bytes", src, got, allocated)
		}
	}
}

// NSPL can call the kernels directly, so they must reject or survive any arguments.
func TestNestedKernelsTakeAnyArguments(t *testing.T) {
	random := rand.New(rand.NewPCG(soak.Seed(0), 0))
	w := newWorld()
	operands := []string{"NULL", "2", "'sum'", "'[1]'", lambdas("$1"), lambdas("fn($1, $1)"), lambdas("fn($1, $2, $2)")}
	for i, name := range []string{
		"STRING", "BOOL", "LIST<STRING>", "VEC<F32>", "ARRAY<STRING, 2>", "LIST<LIST<I64>>", "MAP(STRING, STRING)",
		"STRUCT(a STRING)",
	} {
		typ, field := parseType(t, name), fmt.Sprint("c", i)
		w.with(field, typ, columns.RandomValues(random, typ, 9, true)...)
		operands = append(operands, field)
	}
	names := []string{"sql_let", "sql_list_transform", "sql_list_filter", "sql_list_reduce", "sql_list_aggregate"}
	for _, f := range nested.Functions() {
		names = append(names, f.Name)
	}
	for range soak.Count(20_000, 1_000_000) {
		args := make([]string, random.IntN(4))
		for i := range args {
			args[i] = operands[random.IntN(len(operands))]
		}
		src := names[random.IntN(len(names))] + "(" + strings.Join(args, ", ") + ")"
		if _, faults := expr.Check(mustParse(t, src), w, expr.Options{}); len(faults) == 0 {
			w.values(t, src)
		}
	}
}

func FuzzNestedText(f *testing.F) {
	f.Add(`{"a": [1.50, "\u00e9", NaN,], "a": {}}`, `$.a[#-1]`)
	f.Add(`[a, 'b\'', [c, "]"], NULL]`, `$..["a"]`)
	f.Add(`{a=1, 'b'=(2)}`, `/a/-`)
	f.Add(` [ [ ] , { } ] `, `{"a": null}`)
	f.Fuzz(func(t *testing.T, s, u string) {
		w := newWorld(
			col{name: "s", kind: types.String, values: []any{strings.ToValidUTF8(s, "")}},
			col{name: "u", kind: types.String, values: []any{strings.ToValidUTF8(u, "")}})
		for _, src := range []string{
			"sql_json_extract(s, u)", "sql_json_set(s, u, s)", "sql_json_remove(s, u)", "sql_json_pretty(s)",
			"sql_json_structure(s)", "sql_json_merge_patch(s, u)", "sql_json_deep_merge(s, u)",
			"sql_json_merge_patch_diff(s, u)", "sql_nested_to_json(sql_json_extract_all(s, u))", "sql_string_to_json(s)",
		} {
			if w.run(t, "sql_json_valid("+src+")")[0] == false {
				t.Errorf("%s is not JSON", src)
			}
		}
		for _, typ := range []string{"LIST<STRING>", "MAP(STRING, STRING)", "STRUCT(a STRING, b STRING)"} {
			w.values(t, "sql_cast_from_text(s, CAST(NULL AS "+typ+"), TRUE)")
			w.values(t, "sql_cast_from_json(s, CAST(NULL AS "+typ+"), 0)")
		}
		const text = "sql_nested_to_text([sql_quote_part(s), sql_quote_part(u)])"
		const parsed = "sql_cast_from_text(" + text + ", list_of(''), FALSE)"
		if w.run(t, "sql_sort_key("+parsed+") = sql_sort_key(list_of(s, u))")[0] != true {
			t.Error("the text of a list does not read back")
		}
	})
}
