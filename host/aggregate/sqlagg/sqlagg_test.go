// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

// samples has awkward values of each type, as JSON.
var samples = []struct {
	typ    types.Type
	values string
}{
	{types.Of(types.I8), `[null, 0, 1, -1, 127, -128, 5]`},
	{types.Of(types.U64), `[null, 0, 1, 2, "18446744073709551615"]`},
	{types.Of(types.F64), `[null, 0, 0.125, 3, -2, 1024, 7, 0.5, "NaN", "Inf", "-Inf"]`},
	{types.DecimalOf(5, 2), `[null, "0", "1.25", "-3.50", "512"]`},
	{types.Of(types.Bool), `[null, true, false]`},
	{types.Of(types.String), `[null, "", "a", "a\u0000", "ab", "é"]`},
	{types.Of(types.Date), `[null, "1969-12-31", "2026-03-01", "9999-12-31"]`},
	{types.Of(types.Interval), `[null, {"months": 1}, {"days": -3}, {"days": 1, "nanoseconds": 1500}]`},
	{types.ListOf(types.Of(types.I8)), `[null, [], [null], [1], [1, 2]]`},
}

var sampleParameters = [][]string{nil, {"2"}, {"0.3"}, {"[0.9, 0, 0.5]"}, {"50", "4", "0", "8", "0s"}}

func parseColumn(t testing.TB, typ types.Type, values string) arrow.Array {
	column, _, err := array.FromJSON(memory.DefaultAllocator, typ.Arrow(), strings.NewReader(values))
	require.NoError(t, err)
	return column
}

func bind(t testing.TB, c Call, typ types.Type, mode Mode) *Aggregate {
	a, err := Bind(c, []types.Type{typ, typ}, mode)
	require.NoError(t, err)
	return a
}

func itemsOf(a *Aggregate, columns ...arrow.Array) (items [][]byte) {
	in := a.NewInput()
	in.Reset(columns)
	for row := range columns[0].Len() {
		items = append(items, in.AppendItem(nil, row))
	}
	return items
}

func accumulate(a *Aggregate, items [][]byte) *Accumulator {
	acc := a.NewAccumulator(nil)
	for _, item := range items {
		acc.Add(item)
	}
	return acc
}

// result returns the text of the result or of the error. It then saves and restores the accumulator.
func result(t testing.TB, acc *Accumulator) string {
	row, err := acc.AppendResult([]byte{0})
	require.NoError(t, acc.Err())
	require.NoError(t, acc.Load(acc.AppendState(nil)))
	if err != nil {
		return err.Error()
	}
	if len(row) == 1 {
		return "null"
	}
	decoder := rowcodec.NewDecoder([]arrow.DataType{acc.aggregate.Type.Arrow()})
	rest, err := decoder.Append(row)
	require.NoError(t, err)
	require.Equal(t, len(rest), 0)
	text := decoder.Finish(memory.DefaultAllocator)[0].String()
	return text[1 : len(text)-1]
}

type typedCall struct {
	Call
	sample int
}

// validCalls returns each function with each type and list of constants that it accepts.
func validCalls(t testing.TB) (calls []typedCall) {
	for _, f := range functions {
		before := len(calls)
		for i, sample := range samples {
			for _, parameters := range sampleParameters {
				c := Call{Function: f.name(), Args: []int{0, 1}[:Arity(f.name())], Parameters: parameters}
				if _, err := Bind(c, []types.Type{sample.typ, sample.typ}, Growing); err == nil {
					calls = append(calls, typedCall{c, i})
				}
			}
		}
		if len(calls) == before {
			t.Fatalf("no sample suits %s", f.name())
		}
	}
	return calls
}

// Removing, retracting and merging give the result of adding just the remaining rows.
func TestResultDependsOnlyOnTheRows(t *testing.T) {
	const rows = 12
	for seed := range soak.Seeds(4, 400) {
		r := rand.New(rand.NewPCG(seed, 0))
		for _, c := range validCalls(t) {
			c.Distinct = r.IntN(3) == 0
			if r.IntN(2) == 0 && c.Function != "histogram" {
				c.Order = []SortKey{{1, r.IntN(2) == 0, r.IntN(2) == 0}}
			}
			typ := samples[c.sample].typ
			values := parseColumn(t, typ, samples[c.sample].values)
			columns := []arrow.Array{draw(t, r, values, rows), draw(t, r, values, rows)}
			compare := func(what string, got, want *Accumulator) {
				if got, want := result(t, got), result(t, want); got != want {
					t.Fatalf("seed %d: %s %+v over %v: got %s, want %s", seed, what, c.Call, columns, got, want)
				}
			}

			growing, sliding := bind(t, c.Call, typ, Growing), bind(t, c.Call, typ, Sliding)
			added, slid := itemsOf(growing, columns...), itemsOf(sliding, columns...)
			frame, width := sliding.NewAccumulator(nil), 1+r.IntN(6)
			for i, item := range slid {
				frame.Add(item)
				if i >= width {
					frame.RemoveFirst(slid[i-width])
				}
				compare("sliding", frame, accumulate(growing, added[max(i+1-width, 0):i+1]))
			}

			merged := accumulate(growing, added[:width])
			merged.Merge(accumulate(growing, added[width:2*width]))
			compare("merged", merged, accumulate(growing, added[:2*width]))

			// Change i inserts row i, and change rows+i retracts it.
			weighted := bind(t, c.Call, typ, Weighted)
			group, items := weighted.NewAccumulator(nil), itemsOf(weighted, columns...)
			for _, change := range r.Perm(rows + width) {
				group.Update(items[change%rows], int64(1-change/rows*2))
				result(t, group)
			}
			compare("retracted", group, accumulate(weighted, items[width:]))
			for _, item := range items[width:] {
				group.Update(item, -1)
			}
			require.Equal(t, string(group.AppendState(nil)), "")
		}
	}
}

// draw returns n random elements of a column.
func draw(t *testing.T, r *rand.Rand, values arrow.Array, n int) arrow.Array {
	var encoder rowcodec.Encoder
	encoder.Reset([]arrow.Array{values})
	decoder := rowcodec.NewDecoder([]arrow.DataType{values.DataType()})
	for range n {
		require.NoError(t, decoder.CopyRows(&encoder, []uint32{r.Uint32N(uint32(values.Len()))}))
	}
	return decoder.Finish(memory.DefaultAllocator)[0]
}

func TestResults(t *testing.T) {
	for _, c := range []struct {
		call         string
		mode         Mode
		values, want string
	}{
		{"sum", Growing, `[1e300, 0.1, -1e300]`, "0.1"},
		{"sum", Growing, `[9007199254740992, 1, 1e-30]`, "9.007199254740994e+15"},
		{"sum", Growing, `[-9007199254740992, -1, 1e-30]`, "-9.007199254740992e+15"},
		{"sum", Growing, `[5e-324, 5e-324]`, "1e-323"},
		{"sum", Growing, `[1e308, 1e308]`, "+Inf"},
		{"sum", Growing, `["Inf", "-Inf"]`, "NaN"},
		{"var_samp", Growing, `[1000000000000001, 1000000000000002, 1000000000000003]`, "1"},
		{"var_pop", Growing, `["Inf"]`, "0"},
		{"product", Weighted, `[1e-200, 1e200, 1e-200, 1e200, 0.5]`, "0.49999999999999994"},
		{"quantile_disc [0.25,0.26,0]", Growing, `[3, 1, 2, 4]`, "[1 2 1]"},
		{"quantile_disc -0.25", Growing, `[3, 1, 2, 4]`, "4"},
		{"quantile_disc 0.07", Growing, `[1, 1, 1, 1, 1, 1, 1` + strings.Repeat(", 2", 93) + `]`, "1"},
		{"max 999999", Growing, `[1]`, "[1]"},
		{"mad", Growing, `[1, 2, 3, "NaN"]`, "1"},
		{"max 2", Growing, `[1, "NaN", "Inf"]`, "[NaN +Inf]"},
		{"list", Growing, `[2, null, 1]`, "[2 (null) 1]"},
		{"list", Arriving, `[2, null, 1]`, "[1 2 (null)]"},
		{"mode", Arriving, `[2, 1]`, "2"},
		{"mode", Weighted, `[2, 1]`, "1"},
		{"last", Growing, `[2, 1, null]`, "null"},
		{"last", Arriving, `[2, 1, null]`, "1"},
		{"last", Weighted, `[2, 1, null]`, "2"},
		{"entropy", Growing, `[null]`, "0"},
	} {
		words, typ := strings.Fields(c.call), types.Of(types.F64)
		a := bind(t, Call{Function: words[0], Args: []int{0}, Parameters: words[1:]}, typ, c.mode)
		if got := result(t, accumulate(a, itemsOf(a, parseColumn(t, typ, c.values)))); got != c.want {
			t.Errorf("%s of %s in mode %d is %s, want %s", c.call, c.values, c.mode, got, c.want)
		}
	}
}

func TestOrderedResults(t *testing.T) {
	typ := types.Of(types.I64)
	values, keys := parseColumn(t, typ, `[7, 8, 9, 7]`), parseColumn(t, typ, `[2, null, 1, 3]`)
	for want, c := range map[string]Call{
		"8":       {Function: "last", Order: []SortKey{{Column: 1}}},
		"7":       {Function: "last", Order: []SortKey{{Column: 1, NullsFirst: true}}},
		"[9 7 8]": {Function: "list", Order: []SortKey{{Column: 1}}, Distinct: true},
	} {
		c.Args = []int{0}
		a := bind(t, c, typ, Growing)
		require.Equal(t, result(t, accumulate(a, itemsOf(a, values, keys))), want)
	}
}

func TestRetractionTellsEqualValuesApart(t *testing.T) {
	typ := types.Of(types.Interval)
	a := bind(t, Call{Function: "min", Args: []int{0}}, typ, Weighted)
	items := itemsOf(a, parseColumn(t, typ, `[{"months": 1}, {"days": 30}]`))
	acc := accumulate(a, items)
	acc.Update(items[0], -1)
	require.Equal(t, result(t, acc), result(t, accumulate(a, items[1:])))
}

// countingStore counts the entries that scans visit.
type countingStore struct {
	memoryStore
	visited int
}

func (s *countingStore) Scan(bound []byte, descending bool, yield func(key, value []byte) bool) {
	s.memoryStore.Scan(bound, descending, func(key, value []byte) bool {
		s.visited++
		return yield(key, value)
	})
}

func TestQuantileVisitsFewEntries(t *testing.T) {
	const rows, width = 3000, 600
	typ, store := types.Of(types.I64), new(countingStore)
	values := rand.New(rand.NewPCG(1, 0)).Perm(rows)
	a := bind(t, Call{Function: "median", Args: []int{0}}, typ, Sliding)
	items := itemsOf(a, parseColumn(t, typ, strings.ReplaceAll(fmt.Sprint(values), " ", ",")))
	acc := a.NewAccumulator(store)
	for i, item := range items {
		acc.Add(item)
		if i >= width {
			acc.RemoveFirst(items[i-width])
		}
		frame := slices.Sorted(slices.Values(values[max(i+1-width, 0) : i+1]))
		require.Equal(t, result(t, acc), fmt.Sprint(float64(frame[len(frame)/2]+frame[(len(frame)-1)/2])/2))
	}
	if store.visited > 5*rows {
		t.Errorf("%d results have visited %d entries", rows, store.visited)
	}
}

func TestCollectedValuesAreLimited(t *testing.T) {
	typ := types.Of(types.String)
	column := parseColumn(t, typ, `["`+strings.Repeat("x", 1<<20)+`"]`)
	for _, function := range []string{"list", "string_agg"} {
		a := bind(t, Call{Function: function, Args: []int{0}}, typ, Weighted)
		acc, item := a.NewAccumulator(nil), itemsOf(a, column)[0]
		acc.Update(item, 1<<40)
		_, err := acc.AppendResult(nil)
		require.Equal(t, errors.Is(err, ErrTooLarge), true)
		acc.Update(item, 63-1<<40)
		_, err = acc.AppendResult(nil)
		require.NoError(t, err)
	}
}

func TestInvalidCalls(t *testing.T) {
	columns := []types.Type{types.Of(types.I64), types.Of(types.String)}
	for want, c := range map[string]Call{
		"no aggregate named":   {Function: "total"},
		"it is min(x, [n])":    {Function: "min"},
		"numbers, not STRING":  {Function: "sum", Args: []int{1}},
		"does not exist":       {Function: "sum", Args: []int{2}},
		"FILTER needs":         {Function: "count", Filter: []int{0}},
		"from 1 to 999999":     {Function: "max", Args: []int{0}, Parameters: []string{"0"}},
		"a number of values":   {Function: "max", Args: []int{0}, Parameters: []string{"1000000"}},
		"fractions from 0":     {Function: "quantile", Args: []int{0}, Parameters: []string{"[0.5, -0.5]"}},
		"list of at most 1024": {Function: "quantile", Args: []int{0}, Parameters: []string{"[" + strings.Repeat("0,", 1025)}},
	} {
		if _, err := Bind(c, columns, Growing); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", c.Function, err, want)
		}
	}
}

// A damaged state may give any result or an error, but no panic.
func FuzzState(f *testing.F) {
	var aggregates []*Aggregate
	var items [][]byte
	for i, c := range validCalls(f) {
		sample := samples[c.sample]
		a, column := bind(f, c.Call, sample.typ, Mode(i%4)), parseColumn(f, sample.typ, sample.values)
		all := itemsOf(a, column, column)
		aggregates = append(aggregates, a)
		items = append(items, all[1])
		f.Add(uint16(i), accumulate(a, all).AppendState(nil))
	}
	f.Fuzz(func(_ *testing.T, index uint16, state []byte) {
		i := int(index) % len(aggregates)
		acc := aggregates[i].NewAccumulator(nil)
		if acc.Load(state) == nil {
			acc.Add(items[i])
			_, _ = acc.AppendResult(nil)
		}
	})
}

func TestExtremesOfLongTexts(t *testing.T) {
	prefix := strings.Repeat("x", sortKeyBytes)
	var values []string
	for _, suffix := range strings.Fields("f c i a h j b e g d") {
		values = append(values, `"`+prefix+suffix+`"`)
	}
	text := types.Of(types.String)
	column := parseColumn(t, text, "["+strings.Join(values, ",")+"]")
	for function, want := range map[string]struct {
		winner         int
		first, without string
	}{"min": {3, `"a"`, `"b"`}, "max": {5, `"j"`, `"i"`}} {
		for _, mode := range []Mode{Growing, Sliding, Arriving, Weighted} {
			a := bind(t, Call{Function: function, Args: []int{0}}, text, mode)
			items := itemsOf(a, column, column)
			acc := accumulate(a, items)
			require.Equal(t, strings.Replace(result(t, acc), prefix, "", 1), want.first)
			if mode == Weighted {
				acc.Update(items[want.winner], -1)
				require.Equal(t, strings.Replace(result(t, acc), prefix, "", 1), want.without)
			}
		}
	}
}

func TestExtremesOfLongBytes(t *testing.T) {
	prefix := strings.Repeat("x", sortKeyBytes)
	var values []string
	for suffix := range strings.FieldsSeq("f c i a h j b e g d") {
		values = append(values, `"`+base64.StdEncoding.EncodeToString([]byte(prefix+suffix))+`"`)
	}
	blob := types.Of(types.Bytes)
	column := parseColumn(t, blob, "["+strings.Join(values, ",")+"]")
	for function, suffix := range map[string]string{"min": "a", "max": "j"} {
		for _, mode := range []Mode{Growing, Sliding, Arriving, Weighted} {
			a := bind(t, Call{Function: function, Args: []int{0}}, blob, mode)
			got := result(t, accumulate(a, itemsOf(a, column, column)))
			require.Equal(t, strings.Replace(got, prefix, "", 1), `"`+suffix+`"`)
		}
	}
}
