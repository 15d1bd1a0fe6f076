// SPDX-License-Identifier: Apache-2.0

package expr_test

import (
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/test/kit/columns"
	"github.com/nervix-go/nervix/test/kit/require"
)

// testMeter grants everything, except as its flags say.
type testMeter struct {
	heapBytes int64
	// busy denies memory to several rows, and exhausted to single rows too.
	busy, exhausted bool
	// cancelAt is the poll that interrupts, if it is not 0.
	cancelAt, polls int
	held            int
}

func (m *testMeter) HeapLimit() int64     { return m.heapBytes }
func (m *testMeter) Release()             { m.held = 0 }
func (m *testMeter) AdmitLargeRows() bool { return true }

func (m *testMeter) Reserve(bytes int, wait bool) bool {
	if m.exhausted || m.busy && !wait {
		return false
	}
	m.held += bytes
	return true
}

func (m *testMeter) Continue() bool {
	m.polls++
	return m.polls != m.cancelAt
}

func (w *world) metered(m *testMeter) *world {
	if m.heapBytes == 0 {
		m.heapBytes = 64 << 30
	}
	w.env.Scratch = expr.NewMeteredScratch(m)
	return w
}

func allocatedBy(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

// largeCalls has a call of every function and operator whose result varies in size, with arguments from
// largeWorld that make it as large as they can.
var largeCalls = []string{
	"coalesce(nullif(s, 'x'), u)", "not_null(s)", "nullif(s, u)", "greatest(s, u)", "least(s, u)", "clamp(s, s, u)",
	"leak_sensitive(s)", "uuid_v4()", "uuid_v7()", "read_header('h')", "read_headers('h')",
	"lower(u)", "upper(u)", "upper(s)", "initcap(u)", "trim(s)", "ltrim(s)", "rtrim(s)", "reverse(u)",
	"normalize_nfc(u)", "left(s, n)", "right(s, n)", "substr(s, 2)", "substr(s, 2, n)", "concat(s, s)",
	"concat_ws(s, 'a', 'b', 'c')", "repeat('ab', n)", "repeat('ab', 1100000)", "replace('aa', 'a', s)",
	"replace(s, 'x', '')", "translate(s, 'a', '€')", "lpad('a', n, '€')", "rpad('a', n, 'xy')",
	"split_part(s, ',', 1)", "split(s, ',')", "join(['a', 'b', 'c'], s)", "to_hex(n)", "md5(s)",
	"regexp_replace('ab', '.', s)", "regexp_replace(left(s, 4000), '.+', repeat('$0', 600))",
	"regexp_substr(s, '^.*$')", "regexp_extract(s, '^(.*)$', 1)", "json_query(doc, '$')",
	"JSON_VALUE(doc, '$[0]' AS STRING)", "JSON_VALUE(doc, '$' AS VEC<STRING>)",
	"count(TRY_JSON_VALUE(doc, '$' AS ARRAY<F64, 300000>))", "format_datetime('%F', now())",
	"bytes_from_utf8(s)", "bytes_to_utf8(b)", "base64_encode(b)", "base64_decode(s)", "hex_encode(b)", "hex_decode(s)",
	"sha256(b)", "ip_from_string('::1')", "ip_to_string(ip_from_string('::1'))", "ip_trunc(ip_from_string('::1'), 8)",
	"ip_unmap(ip_from_string('::1'))", "url_scheme(url)", "url_host(url)", "url_path(url)", "url_query(url)",
	"url_fragment(url)", "url_query_value(url, 'q')", "url_query_values(url, 'q')", "url_encode(u)", "url_decode(s)",
	"array(s, s)", "vec(s, u)", "list_of(s, repeat('a', 2000000))", "first(l)", "last(l)", "nth(l, 0)", "min(l)",
	"max(l)", "slice(l, 0, 1)", "concat(l, l)", "coalesce(slice(l, 0, 1), l)", "member(m, s)", "map_keys(m)",
	"map_values(m)", "CASE WHEN n % 2 = 0 THEN s ELSE u END", "IF n % 2 = 0 THEN list_of(s) ELSE list_of(u) END",
	"(n AS F64 * pow(10, 300)) AS STRING", "concat(s, s) = u",
	"sql_list(s, u)", "sql_range(0, n / 8, 1, TRUE)", "sql_list_repeat(l, 2)", "sql_list_sort(l, 'ASC', 'NULLS LAST')",
	"sql_sort_key(m)", "sql_map_concat(m, m)", "sql_nested_to_text(m)", "sql_list_aggregate(l, 'max')",
	"sql_json_pretty(doc)", "sql_json_extract_all(doc, '$..*')", "sql_cast_from_text(doc, list_of(''), FALSE)",
	"sql_list_transform(l, sql_lambda(sql_parameter(1), concat(sql_parameter(1), u)))",
	"sql_list_reduce([1, 2], '', sql_lambda(sql_parameter(1), sql_parameter(2), concat(sql_parameter(1), s)))",
}

// largeWorld has rows whose values have about the given sizes in bytes.
func largeWorld(t *testing.T, sizes ...int) *world {
	w := newWorld()
	add := func(name, typ string, value func(s string) any) {
		var values []any
		for _, size := range sizes {
			values = append(values, value(strings.Repeat("a", size)))
		}
		w.with(name, parseType(t, typ), values...)
	}
	add("s", "STRING", func(s string) any { return s })
	add("n", "I64", func(s string) any { return int64(len(s) + len(s)/4%2) })
	add("u", "STRING", func(s string) any { return strings.Repeat("ΐȺ\u0958"+strings.Repeat("a", 25), len(s)/32+1) })
	add("b", "BYTES", func(s string) any { return []byte(s) })
	add("doc", "STRING", func(s string) any { return `["` + s + `"]` })
	add("url", "STRING", func(s string) any { return strings.ReplaceAll("http://a.test/_?q=_#_", "_", s[:len(s)/32]) })
	add("l", "VEC<STRING>", func(s string) any { return []any{s} })
	add("m", "MAP(STRING, STRING)", func(s string) any { return []any{[]any{s, s}} })
	add("headers", "BYTES", func(s string) any { return descriptor.AppendHeader(nil, "h", s) })
	return w
}

func TestLargeCallsCoverTheCatalog(t *testing.T) {
	for _, f := range expr.Functions() {
		kind := f.Result.Scalar
		fixedSize := f.Result.IsScalar() && kind != types.String && kind != types.Bytes
		if kind == types.Invalid { // the type follows from the arguments
			first, _, _ := strings.Cut(strings.ReplaceAll(f.Text, ")", ","), ",")
			fixedSize = slices.ContainsFunc([]string{"NUMBER", "INTEGER", "FLOAT"},
				func(class string) bool { return strings.Contains(first, class) })
		}
		if !fixedSize && !slices.ContainsFunc(largeCalls, func(c string) bool { return strings.HasPrefix(c, f.Name+"(") }) {
			t.Errorf("largeCalls has no call of %s", f.Text)
		}
	}
}

func TestMemoryIsReservedBeforeItIsAllocated(t *testing.T) {
	w := largeWorld(t, 3<<20)
	for _, src := range largeCalls {
		p := expr.Compile(mustCheck(t, w, src))
		alloc := columns.DirtyAllocator()
		w.metered(&testMeter{exhausted: true}).env.Alloc = alloc
		var result expr.Result
		allocated := allocatedBy(func() { result = p.Eval(&w.env) })
		// A buffer that doubles leaves as much garbage as its size.
		if allocated > 2*expr.UnmeteredBytes {
			t.Errorf("%s allocated %d KiB without a reservation", src, allocated>>10)
		}
		if result.Failed != nil && result.Failed.Rows[0].Kind != expr.Unavailable {
			t.Errorf("%s: %v", src, result.Failed.Rows)
		}
		result.Array.Release()
		alloc.AssertSize(t, 0)
	}
}

func TestDividedBatchesHaveTheSameResults(t *testing.T) {
	if testing.Short() {
		t.Skip("computes hundreds of MB")
	}
	w := largeWorld(t, 4, 540_000, 0, 540_004, 40)
	for _, src := range largeCalls {
		want, _ := w.metered(&testMeter{}).values(t, src)
		busy := &testMeter{busy: true}
		got, _ := w.metered(busy).values(t, src)
		if !reflect.DeepEqual(got, want) || busy.held != 0 {
			t.Errorf("%s: the results differ, or %d bytes stay reserved", src, busy.held)
		}
	}
}

func TestARowFailsOnlyIfItDoesAlone(t *testing.T) {
	const heapBytes = 16 << 20 // 2 MiB of work and 256 KiB of enlargement
	counts := slices.Repeat([]any{int64(1), int64(200_000), int64(300_000), nil, int64(3_000_000), int64(900_000)}, 7)
	w := newWorld(col{name: "n", kind: types.I64, optional: true, values: counts}).metered(&testMeter{heapBytes: heapBytes})
	const over = expr.Overflow
	for src, want := range map[string][]any{
		"repeat('a', n)":                        {"a", strings.Repeat("a", 200_000), over, nil, over, over},
		"length(repeat('a', n)) = n":            {true, true, true, nil, over, true},
		"trim(upper(repeat('a', n))) = 'A'":     {true, false, false, nil, over, over},
		"length(repeat('a', n)) / (n - 1) >= 1": {expr.DivisionByZero, true, true, nil, over, true},
	} {
		want = slices.Repeat(want, 7)
		if !reflect.DeepEqual(w.run(t, src), want) {
			t.Errorf("%s has other results", src)
		}
		if p := expr.Compile(mustCheck(t, w, src)); p.Type().Scalar == types.Bool {
			mask, _ := p.EvalMask(&w.env, nil)
			for row, v := range want {
				require.Equal(t, mask[row/8]>>(row%8)&1 == 1, v == true)
			}
		}
	}
}

func TestColumnsShareTheEnlargement(t *testing.T) {
	w := newWorld(col{name: "s", kind: types.String, values: []any{"a", strings.Repeat("a", 900_000), strings.Repeat("a", 200_000)}})
	w.metered(&testMeter{heapBytes: 16 << 20})
	p := expr.Compile(mustCheck(t, w, "upper(s)"))
	var results expr.Results
	for _, want := range [][3]bool{{}, {}, {false, true, false}, {false, true, true}} {
		failed := results.Eval(p, &w.env).Failed
		require.Equal(t, [3]bool{failed.Failed(0), failed.Failed(1), failed.Failed(2)}, want)
	}
}

// Operators cut their batches to 16 MiB by Growth.Work, and four rows always fit.
func TestGrowthCoversTheWorstResult(t *testing.T) {
	const fourRows = (16 << 20) / 4 / expr.RowFloor
	w := largeWorld(t, 0)
	for src, fewRows := range map[string]bool{
		"upper(repeat(s, n))": true, "[lpad(s, n, ' ')]": true, "replace(replace(s, 'a', u), 'a', u)": true,
		strings.Repeat("replace(", 6) + "s" + strings.Repeat(", 'a', 'aaaaaaaaaa')", 6): true,
		"repeat('*', length(s) - 4)": false, "lpad(s, n % 30, ' ')": false, "repeat(s, length(s) + 9000000)": true,
		"repeat(s, length(repeat(s, n)))": true, "repeat(s, 4 - n)": true, "repeat(s, length(s) * 1000)": true,
		"length(repeat(s, n))": false, "replace(s, 'a', u)": false, `regexp_replace(s, '\d{4}', '[hidden]')`: false,
	} {
		if work := expr.Compile(mustCheck(t, w, src)).Growth().Work; work >= fourRows != fewRows {
			t.Errorf("%s has the work %v", src, work)
		}
	}
}

func TestLongCallsAreInterrupted(t *testing.T) {
	w := newWorld(col{name: "s", kind: types.String, values: []any{strings.Repeat("ab", 200_000)}})
	for _, src := range []string{
		"regexp_like(s, '(a|b|ab){1,300}[cd]')", "regexp_extract(s, '(a|b|ab){1,300}[cd]', 1)",
		"regexp_replace(s, '[ab]*c|a', '')", `regexp_replace(s, '\B[ab]*c|a', '')`,
		"like(s, concat('%', repeat('ab', 2000), 'c'))", "ilike(s, concat('%', repeat('a_', 2000), 'c'))",
		"contains_any(s, split(concat(repeat('c,', 100), 'c'), ','))", repeated("greatest", "s = s", 100),
		"sql_json_contains(concat('[', replace(s, 'ab', '1,'), '2]'), concat('[', replace(s, 'ab', '2,'), ']'))",
		"sql_list_reduce(sql_range(0, 50000, 1, TRUE), sql_lambda(sql_parameter(1), sql_parameter(2), 0))",
	} {
		w.metered(&testMeter{cancelAt: 4})
		if got := w.run(t, src)[0]; got != expr.Unavailable || !w.env.Scratch.Interrupted() {
			t.Errorf("%.60s was not interrupted", src)
		}
	}
}

func TestConstantsCostLittleToCheck(t *testing.T) {
	w := newWorld(col{name: "s", kind: types.String})
	const slow = "regexp_like(repeat('ab', 8000), repeat('(a|b|ab){1,900}', 20))"
	for _, src := range []string{"repeat('ab', 30000000)", "length(repeat('ab', 30000000))", slow} {
		allocated := allocatedBy(func() { mustCheck(t, w, src) })
		if allocated > 8<<20 {
			t.Errorf("%.60s allocated %d MiB", src, allocated>>20)
		}
	}
}
