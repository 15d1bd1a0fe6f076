// SPDX-License-Identifier: Apache-2.0

package aggregator_test

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/internal/soak"
)

// A naiveCall computes a call of sql_aggregate from all rows of a group, which are sorted by n and text.
type naiveCall struct {
	arguments, typ string
	compute        func(group []sample) any
}

// ofValues applies f to the values of a field that are not null. The result is null if there are none.
func ofValues[T comparable](field func(sample) T, f func([]T) any) func([]sample) any {
	return func(group []sample) any {
		var values []T
		for _, s := range group {
			if v := field(s); v != *new(T) {
				values = append(values, v)
			}
		}
		if len(values) == 0 {
			return null
		}
		return f(values)
	}
}

func fieldN(s sample) int       { return s.n }
func fieldX(s sample) float64   { return s.x }
func fieldText(s sample) string { return s.text }

func fold[T any](combine func(a, b T) T) func([]T) any {
	return func(values []T) any {
		total := values[0]
		for _, v := range values[1:] {
			total = combine(total, v)
		}
		return total
	}
}

func median(sorted []int) any { return float64(sorted[len(sorted)/2]+sorted[(len(sorted)-1)/2]) / 2 }
func list(values ...int) any  { return strings.ReplaceAll(fmt.Sprint(values), " ", ",") }

var naiveCalls = []naiveCall{
	{"'median', n", "F64", ofValues(fieldN, median)},
	{"'median', n, unique()", "F64", ofValues(fieldN, func(v []int) any { return median(slices.Compact(v)) })},
	{"'quantile_disc', n, '[0.75, 0]'", "LIST<I32>", ofValues(fieldN, func(v []int) any {
		return list(v[(3*len(v)-1)/4], v[0])
	})},
	{"'min', n, '3'", "LIST<I32>", ofValues(fieldN, func(v []int) any { return list(v[:min(3, len(v))]...) })},
	{"'arg_max', n, n", "I32", ofValues(fieldN, func(v []int) any { return slices.Max(v) })},
	{"'bit_xor', n", "I32", ofValues(fieldN, fold(func(a, b int) int { return a ^ b }))},
	{"'sum', x", "F64", ofValues(fieldX, fold(func(a, b float64) float64 { return a + b }))},
	{"'product', x", "F64", ofValues(fieldX, fold(func(a, b float64) float64 { return a * b }))},
	{"'string_agg', text, '-', " + byNAndText, "STRING", ofValues(fieldText, func(v []string) any {
		return strings.Join(v, "-")
	})},
	{"'string_agg', text, unique()", "STRING", ofValues(fieldText, func(v []string) any {
		slices.Sort(v)
		return strings.Join(slices.Compact(v), ",")
	})},
	{"'last', text, " + byNAndText, "STRING", func(group []sample) any { return orNull(group[len(group)-1].text) }},
	{"'mode', n, order_by(n, 'DESC')", "I32", ofValues(fieldN, func(sorted []int) any {
		counts, best := map[int]int{}, 0
		for _, n := range sorted {
			counts[n]++
			if counts[n] >= counts[best] {
				best = n
			}
		}
		return best
	})},
}

const byNAndText = "order_by(n, 'ASC NULLS FIRST'), order_by(text, 'ASC NULLS FIRST')"

func naiveResults(live []sample) statefultest.Bag {
	slices.SortFunc(live, func(a, b sample) int { return cmp.Or(a.n-b.n, cmp.Compare(a.text, b.text)) })
	groups := map[int][]sample{}
	for _, s := range live {
		groups[s.key] = append(groups[s.key], s)
	}
	results := statefultest.Bag{}
	for key, group := range groups {
		row := keys[key]
		for _, c := range naiveCalls {
			row += fmt.Sprintf("|%v", c.compute(group))
		}
		results.Add(row, 1)
	}
	return results
}

func TestSQLAggregatesAgainstReference(t *testing.T) {
	for seed := range soak.Seeds(12, 1000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { simulateSQL(t, seed, seed%4 > 0) })
	}
}

func simulateSQL(t *testing.T, seed uint64, weighted bool) {
	input, insert := "k STRING OPTIONAL, n I32 OPTIONAL, x F64 OPTIONAL, text STRING OPTIONAL", ""
	if weighted {
		input, insert = input+", _weight I64", "|1"
	}
	var calls []string
	result := "k STRING OPTIONAL"
	for i, c := range naiveCalls {
		calls = append(calls, "sql_aggregate("+c.arguments+")")
		result += fmt.Sprintf(", _%d %s OPTIONAL", i+1, c.typ)
	}
	h := start(t, input, "BRANCHED BY b", "GROUP BY k COMPUTE "+strings.Join(calls, ", "), result, seed)
	if seed%3 == 0 {
		h.Disk.Do(func(m *keyed.Memory) { m.Limit = 1 })
	}

	// Each round inserts and retracts rows in a random order, with a restart among them.
	const rounds = 6
	r := rand.New(rand.NewPCG(seed, 2))
	floats := append(slices.Repeat([]float64{0, 0.5, -2, 8}, 8), math.NaN(), math.Inf(1), math.Inf(-1))
	var live []sample
	got := statefultest.Bag{}
	for round := range rounds {
		var rows []statefultest.Row
		for range 40 {
			s := sample{r.IntN(len(keys)), r.IntN(12), floats[r.IntN(len(floats))], "xyz"[r.IntN(4):]}
			live = append(live, s)
			rows = append(rows, s.row(insert))
		}
		live = slices.DeleteFunc(live, func(s sample) bool {
			retract := weighted && (r.IntN(2) == 0 || round == rounds-1)
			if retract {
				rows = append(rows, s.row("|-1"))
			}
			return retract
		})
		r.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
		cut := r.IntN(len(rows))
		h.Feed(0, rows[:cut]...)
		h.Restart(1 + r.IntN(3))
		h.Feed(0, rows[cut:]...)
		got.Fold(t, h.Take("out"))
		got.Require(t, naiveResults(live))
	}
	if left := h.Op.Observe().Keys; weighted && left != 0 {
		t.Errorf("%d entries are left after every row was retracted", left)
	}
}

func TestOversizedResultHasNoRow(t *testing.T) {
	h := start(t, "text STRING, _weight I64", "UNBRANCHED", "COMPUTE sql_aggregate('string_agg', text)",
		"_1 STRING OPTIONAL", 1)
	expect(t, h, null+"|1")
	text := strings.Repeat("x", 1024)
	h.Feed(0, statefultest.Row{Values: text + "|65536"})
	expect(t, h, null+"|-1")
	h.Feed(0, statefultest.Row{Values: text + "|-65535"})
	expect(t, h, text+"|1")
}

func TestModesOfLargeGroupsStayApart(t *testing.T) {
	h := start(t, "k I64, n I64, _weight I64", "UNBRANCHED", "GROUP BY k COMPUTE sql_aggregate('mode', n)",
		"k I64, _1 I64 OPTIONAL", 1)
	var rows []statefultest.Row
	for n := range 1200 {
		rows = append(rows, statefultest.Row{Values: fmt.Sprintf("%d|%d|1", n%2, n)})
	}
	h.Feed(0, rows...)
	h.Take("out")
	h.Feed(0, statefultest.Row{Values: "0|800|2"})
	expect(t, h, "0|800|1", "0|0|-1")
	h.Feed(0, statefultest.Row{Values: "1|1|-1"})
	expect(t, h, "1|3|1", "1|1|-1")
	h.Feed(0, statefultest.Row{Values: "0|800|-3"})
	expect(t, h, "0|0|1", "0|800|-1")
}
