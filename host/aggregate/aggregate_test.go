// SPDX-License-Identifier: Apache-2.0

package aggregate

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/test/kit/require"
)

// fixture is a Set over the optional columns a and b, with one batch loaded.
type fixture struct {
	*testing.T
	set      *Set
	in       *Input
	refs     []expr.Ref
	failures []Failure
}

func calls(t testing.TB, texts ...string) (list []ast.Expr) {
	t.Helper()
	for _, text := range texts {
		stmt, faults := parse.Statement("CREATE JUNCTION j FROM r TO s SET x = " + text + ";")
		if len(faults) > 0 {
			t.Fatalf("%s: %v", text, faults)
		}
		list = append(list, ast.ProcessorOf(stmt.(ast.Definition)).Routes[0].Construct.Set[0].Value)
	}
	return list
}

func build(t *testing.T, a, b types.Type, texts ...string) *fixture {
	t.Helper()
	schema := types.NewSchema("r", []types.Field{{Name: "a", Type: a, Optional: true}, {Name: "b", Type: b, Optional: true}})
	scope := construct.FilterScope(construct.Records{Place: "window processor", Input: schema})
	f, builder := &fixture{T: t}, NewBuilder(scope, expr.Options{})
	for _, x := range calls(t, texts...) {
		ref, faults, ok := builder.Set(0)(x.(*ast.Call), scope)
		if len(faults) > 0 || !ok {
			t.Fatal(faults)
		}
		f.refs = append(f.refs, ref)
	}
	f.set = builder.Finish(1)
	f.in = f.set.NewInput()
	return f
}

func (f *fixture) load(a, b arrow.Array, times []int64) *fixture {
	env := &expr.Env{Rows: a.Len()}
	env.Columns[expr.RecordInput] = []arrow.Array{a, b}
	if times == nil {
		times = make([]int64, a.Len())
	}
	f.failures = f.in.Load(env, times)
	return f
}

func floats(t *testing.T, values []float64, texts ...string) *fixture {
	b := array.NewFloat64Builder(memory.DefaultAllocator)
	b.AppendValues(values, nil)
	column := b.NewArray()
	return build(t, types.Of(types.F64), types.Of(types.F64), texts...).load(column, column, nil)
}

// parseColumn returns a column that is a slice of a longer one, as those of bundles are.
func parseColumn(t *testing.T, typ types.Type, values []*string) arrow.Array {
	b := array.NewBuilder(memory.DefaultAllocator, typ.Arrow())
	b.AppendEmptyValue()
	for _, v := range values {
		if v == nil {
			b.AppendNull()
		} else if err := b.AppendValueFromString(*v); err != nil {
			t.Fatal(err)
		}
	}
	return array.NewSlice(b.NewArray(), 1, int64(len(values)+1))
}

func sequence(n int) []uint32 {
	rows := make([]uint32, n)
	for i := range rows {
		rows[i] = uint32(i)
	}
	return rows
}

// add returns the state of rows, added in batches of at most size rows.
func (f *fixture) add(rows []uint32, size int) []byte {
	state := make([]byte, f.set.Size())
	for part := range slices.Chunk(rows, size) {
		state = f.in.Add(nil, state, part)
	}
	return state
}

// tree returns the state of rows, divided into panes that are merged in a random order.
func (f *fixture) tree(rng *rand.Rand, rows []uint32, pane int) []byte {
	if len(rows) <= pane {
		return f.add(rows, 1+rng.IntN(pane))
	}
	cut := rng.IntN(len(rows) + 1)
	return f.set.Merge(nil, f.tree(rng, rows[:cut], pane), f.tree(rng, rows[cut:], pane))
}

// results returns the column of each call, and whether an aggregate overflowed.
func (f *fixture) results(state []byte) (columns []arrow.Array, overflow bool) {
	out := f.set.NewOutput()
	require.NoError(f, out.Append(0, 0, false, state))
	all, overflows := out.Finish(memory.DefaultAllocator)
	for _, ref := range f.refs {
		columns = append(columns, all[ref.Column])
	}
	return columns, overflows != nil
}

func (f *fixture) numbers(state []byte) (values []float64) {
	columns, overflow := f.results(state)
	for _, c := range columns {
		v, err := strconv.ParseFloat(c.ValueStr(0), 64)
		if err != nil || overflow {
			f.Fatalf("result %s, overflow %t", c.ValueStr(0), overflow)
		}
		values = append(values, v)
	}
	return values
}

func matches(got arrow.Array, want *string) bool {
	if want == nil || got.IsNull(0) {
		return want == nil && got.IsNull(0)
	}
	if id := got.DataType().ID(); id != arrow.FLOAT32 && id != arrow.FLOAT64 {
		return strings.ReplaceAll(got.ValueStr(0), "\n", "") == *want
	}
	a, _ := strconv.ParseFloat(got.ValueStr(0), 64)
	b, _ := strconv.ParseFloat(*want, 64)
	return a == b || a != a && b != b || math.Abs(a-b) <= 1e-9*math.Abs(b)+1e-12 && !math.IsInf(b, 0)
}

func TestAgainstDuckDB(t *testing.T) {
	data, err := os.ReadFile("testdata/cases.ndjson")
	require.NoError(t, err)
	rng, seen := rand.New(rand.NewPCG(1, 2)), map[string]bool{}
	for line := range bytes.Lines(data) {
		var c struct {
			Types [2]string
			A, B  []*string
			T     []int64
			Want  map[string]*string
		}
		require.NoError(t, json.Unmarshal(line, &c))
		kindA, _ := types.ParseScalar(c.Types[0])
		kindB, _ := types.ParseScalar(c.Types[1])
		a, b, texts := types.Of(kindA), types.Of(kindB), slices.Sorted(maps.Keys(c.Want))
		f := build(t, a, b, texts...).load(parseColumn(t, a, c.A), parseColumn(t, b, c.B), c.T)
		if len(f.failures) > 0 {
			t.Fatalf("%s: %v", line, f.failures)
		}
		for _, pane := range []int{100, 4, 1} {
			columns, overflow := f.results(f.tree(rng, sequence(len(c.T)), pane))
			for i, text := range texts {
				seen[text[:strings.Index(text, "(")]] = true
				want := c.Want[text]
				if wanted := want != nil && *want == "overflow"; text == "SUM(a)" && (wanted || overflow) {
					if wanted != overflow {
						t.Errorf("overflow is %t for %s", overflow, line)
					}
				} else if !matches(columns[i], want) {
					t.Errorf("%s is %s with panes of %d rows of %s", text, columns[i].ValueStr(0), pane, line)
				}
			}
		}
	}
	for _, f := range functions {
		if !seen[f.name] || !expr.OnlyInWindows(strings.ToLower(f.name)) && !slices.Contains(expr.FunctionNames(), strings.ToLower(f.name)) {
			t.Errorf("%s has no case, or expr does not know it", f.name)
		}
	}
}

func TestListsAndTimes(t *testing.T) {
	list, datetime := types.VecOf(types.Of(types.String)), types.Of(types.Datetime)
	a := parseColumn(t, list, []*string{new(`["x"]`), nil, new(`[]`), new(`["y","z"]`)})
	b := array.NewTimestampBuilder(memory.DefaultAllocator, types.TimestampNS)
	b.AppendValues([]arrow.Timestamp{0, math.MinInt64, math.MaxInt64, -1}, nil)
	f := build(t, list, datetime, "FIRST(a)", "LAST(a)", "ARG_MAX(a, b)", "ARG_MIN(a, b)", "SUM(count(a))", "MIN(b)", "MAX(b)")
	f.load(a, b.NewArray(), []int64{5, 9, 5, 1})
	columns, _ := f.results(f.tree(rand.New(rand.NewPCG(1, 2)), sequence(4), 1))
	for i, want := range []string{`["y","z"]`, `[]`, `[]`, `["y","z"]`, "3"} {
		if !matches(columns[i], &want) {
			t.Errorf("call %d is %s, want %s", i, columns[i].ValueStr(0), want)
		}
	}
	if columns[5].(*array.Timestamp).Value(0) != math.MinInt64 || columns[6].(*array.Timestamp).Value(0) != math.MaxInt64 {
		t.Errorf("MIN and MAX are %v", columns[5:])
	}
}

func TestRejectedRows(t *testing.T) {
	values := []float64{1, math.NaN(), 0, math.Inf(-1)}
	for text, want := range map[string]string{
		"MIN(a)": "", "LAST(a)": "", "COUNT(a)": "", "COUNT(1 / (a AS I64))": "1 2 3",
		"SUM(a)": "1 3", "STDDEV_POP(a)": "1 3", "CORR(1.0, b)": "1 3", "CORR(a, nullif(1.0, 1.0))": "",
		"APPROX_QUANTILE(a, 50, 32)": "1 3", "APPROX_TOP_K(a, 1, 32)": "1 3", "APPROX_COUNT_DISTINCT(a, 4)": "1 3",
		"PERCENTILE_LINEAR_HISTOGRAM(a, 50, 4, 0, 1, '0s')": "1 3",
	} {
		var rows []string
		for _, failure := range floats(t, values, text).failures {
			rows = append(rows, strconv.Itoa(failure.Row))
		}
		if got := strings.Join(rows, " "); got != want {
			t.Errorf("%s rejects rows %q, want %q", text, got, want)
		}
	}
}

func TestFloatEdges(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	// Python's math.fsum gives 2.0 for these; adding them in order gives 0.
	f := floats(t, []float64{1, 1e100, 1, -1e100}, "SUM(a)", "AVG(a)")
	for _, pane := range []int{4, 2, 1} {
		if got := f.numbers(f.tree(rng, sequence(4), pane)); got[0] != 2 || got[1] != 0.5 {
			t.Errorf("SUM and AVG are %v", got)
		}
	}
	huge := []float64{math.MaxFloat64, math.MaxFloat64, -math.MaxFloat64}
	for _, text := range []string{"SUM(a)", "VAR_POP(a)", "CORR(a, b)", "SUM('3e38' AS F32)"} {
		f = floats(t, huge, text)
		if _, overflow := f.results(f.add(sequence(3), 3)); !overflow {
			t.Errorf("%s did not overflow", text)
		}
	}
	f = floats(t, slices.Repeat(huge, 500), "APPROX_QUANTILE(a, 90, 32)")
	if got := f.numbers(f.tree(rng, sequence(1500), 100)); got[0] < math.MaxFloat64/2 {
		t.Errorf("the quantile is %v", got)
	}
	f = floats(t, []float64{math.Copysign(0, -1), 0}, "APPROX_COUNT_DISTINCT(a, 8)", "MAX(a)")
	if got := f.numbers(f.add(sequence(2), 1)); got[0] != 1 || !math.Signbit(got[1]) {
		t.Errorf("both zeros give %v, want one value and the earlier zero", got)
	}
}

func TestSketches(t *testing.T) {
	const n = 20_000
	rng := rand.New(rand.NewPCG(1, 2))
	inputs := map[string]func(i int) float64{
		"ascending": func(i int) float64 { return float64(i) },
		"skewed":    func(int) float64 { return math.Exp(10 * rng.Float64()) },
		"times":     func(int) float64 { return 1.7e18 + float64(rng.IntN(1e12)) },
	}
	for _, name := range slices.Sorted(maps.Keys(inputs)) {
		values := make([]float64, n)
		for i := range values {
			values[i] = inputs[name](i)
		}
		f := floats(t, values, "APPROX_COUNT_DISTINCT(a, 12)", "APPROX_QUANTILE(a, 50, 128)", "APPROX_QUANTILE(a, 99, 128)")
		sorted := slices.Sorted(slices.Values(values))
		state := f.add(sequence(n), n)
		if cut := f.add(sequence(n), 37); !slices.Equal(f.numbers(cut), f.numbers(state)) {
			t.Errorf("%s: batches change the results from %v to %v", name, f.numbers(state), f.numbers(cut))
		}
		for _, state := range [][]byte{state, f.tree(rng, sequence(n), 500)} {
			got := f.numbers(state)
			median, _ := slices.BinarySearch(sorted, got[1])
			tail, _ := slices.BinarySearch(sorted, got[2])
			if math.Abs(got[0]/n-1) > 0.05 || math.Abs(float64(median)/n-0.5) > 0.01 || math.Abs(float64(tail)/n-0.99) > 0.002 {
				t.Errorf("%s: %v distinct, ranks %d and %d of %d", name, got[0], median, tail, n)
			}
			if reserved := 4096 + 32*128 + 2*sketchOverhead; len(state) > reserved*9/8 {
				t.Errorf("%s: %d bytes, but %d are reserved", name, len(state), reserved)
			}
		}
	}
}

// Values that are frequent only overall must survive among many that occur once.
func TestTopK(t *testing.T) {
	values := make([]float64, 6000)
	for i := range values {
		values[i] = float64(i)
		for j, period := range []int{5, 11, 17} {
			if i%period == 0 {
				values[i] = -float64(j + 1)
				break
			}
		}
	}
	f := floats(t, values, "APPROX_TOP_K(a, 3, 32)")
	for _, pane := range []int{len(values), 50} {
		columns, _ := f.results(f.tree(rand.New(rand.NewPCG(1, 2)), sequence(len(values)), pane))
		if !matches(columns[0], new("[-1,-2,-3]")) {
			t.Errorf("the top is %s", columns[0].ValueStr(0))
		}
	}
}

// An ALTER keeps the state if Stored is unchanged, so the layouts must be equal exactly then.
func TestStoredAgreesWithSignature(t *testing.T) {
	sets := [][]string{
		{"SUM(a)"}, {"AVG(input.a)", "COUNT(b)"}, {"SUM(b)"}, {"MIN(a)"}, {"MAX(a)"}, {"FIRST(a)"}, {"LAST(a)"},
		{"MIN(a)", "SUM(a)"}, {"SUM(a)", "MIN(a)"}, {"ARG_MIN(a, b)"}, {"ARG_MAX(a, b)"}, {"VAR_POP(a)"}, {"STDDEV_SAMP(a)"},
		{"CORR(a, b)"}, {"COVAR_POP(a, b)"}, {"CORR(b, a)"}, {"COUNT_IF(a > 0)"}, {"BOOL_OR(a > 0)"}, {"COUNT(1)"},
		{"APPROX_QUANTILE(a, 50, 32)"}, {"APPROX_QUANTILE(a, 99, 32)"}, {"APPROX_QUANTILE(a, 50, 64)"},
		{"APPROX_TOP_K(a, 1, 32)"}, {"APPROX_TOP_K(a, 2, 32)"}, {"APPROX_COUNT_DISTINCT(a, 4)"}, {"APPROX_COUNT_DISTINCT(a, 5)"},
		{"PERCENTILE_LINEAR_HISTOGRAM(a, 5, 4, 0, 1, '0s')"}, {"PERCENTILE_LINEAR_HISTOGRAM(a, 9, 4, 0, 1, '0s')"},
		{"PERCENTILE_LINEAR_HISTOGRAM(a, 5, 4, 0, 2, '0s')"},
	}
	var signatures, stored []string
	for _, texts := range sets {
		signatures = append(signatures, build(t, types.Of(types.F64), types.Of(types.F64), texts...).set.Signature())
		stored = append(stored, fmt.Sprint(Stored(calls(t, texts...))))
	}
	for i := range sets {
		for j := range i {
			if (signatures[i] == signatures[j]) != (stored[i] == stored[j]) {
				t.Errorf("%v and %v: signatures %q and %q, stored %s and %s", sets[i], sets[j], signatures[i], signatures[j], stored[i], stored[j])
			}
		}
	}
}

// The signature and the encoding are stored. A change needs a new version of the state.
func TestStoredFormat(t *testing.T) {
	f := floats(t, []float64{1, 2}, "SUM(a)", "MAX(a AS STRING)", "APPROX_TOP_K(a, 1, 32)")
	const (
		signature = "extremes MAX(a AS STRING STRING); frequent_items(input.a F64, capacity=32); sum(input.a F64)"
		state     = "0200000000000000" + "0a000000" + "19000000" + "0200000000000000" + "0000000000000840" + "0000000000000000" +
			"0000000000000000" + "0132" + "0200000000" + "0108bff0000000000000" + "0108c000000000000000"
	)
	if got := fmt.Sprintf("%x", f.add(sequence(2), 2)); got != state || f.set.Signature() != signature {
		t.Errorf("signature %q, state %s", f.set.Signature(), got)
	}
}

func TestOverflowSaysWhatToDo(t *testing.T) {
	for text, advised := range map[string]bool{"SUM(100 AS I8)": true, "SUM(a)": false} {
		f := floats(t, []float64{math.MaxFloat64, math.MaxFloat64}, text)
		out := f.set.NewOutput()
		require.NoError(t, out.Append(0, 0, false, f.add(sequence(2), 2)))
		if _, all := out.Finish(memory.DefaultAllocator); strings.Contains(all[0][0].Text, "64-bit") != advised {
			t.Errorf("%s: %s", text, all[0][0].Text)
		}
	}
}
