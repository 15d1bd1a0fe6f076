// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/internal/soak"
)

// row is an input row of the naive model. Negative numbers stand for null.
type row struct{ partition, order, value, end int }

// ranking describes a ranker twice: by its clauses, and for the naive model.
type ranking struct {
	compute, computed string // the clauses from COMPUTE on, and a STRING expression over the calls
	// at returns that string for row i of a sorted partition, or "" if the row is not in the result.
	at func(rows []row, i int) string

	weighted, descending, nullsFirst, global bool
	padding                                  int // lengthens the partition key and the row
}

func (k ranking) start(t testing.TB, seed uint64) *statefultest.Harness {
	when := func(condition bool, text string) string { return map[bool]string{true: text}[condition] }
	w := nodetest.New(t, fmt.Sprintf(`
		CREATE SCHEMA i (%s p STRING, o I64 OPTIONAL, v I64 OPTIONAL, e DATETIME, wide STRING);
		CREATE SCHEMA o (p STRING, o I64, v I64, computed STRING, w I64);
		CREATE SCHEMA bucket (n I64); CREATE BRANCH b SCHEMA bucket TTL NONE;
		CREATE RELAY ins SCHEMA i BRANCHED BY b; CREATE RELAY out SCHEMA o BRANCHED BY b;
		CREATE RANKER k FROM ins %s ORDER BY o %s %s COMPUTE %s
		TO out SET p = right(input.p, 1), o = coalesce(input.o, -1), v = coalesce(input.v, -1), computed = %s,
			w = input._weight ON MESSAGE ERROR WARN;`,
		when(k.weighted, "_weight I64,"), when(!k.global, "PARTITION BY p, e"), when(k.descending, "DESC"),
		when(k.nullsFirst, "NULLS FIRST"), k.compute, k.computed), 2)
	t.Cleanup(w.Close)
	plan := model.Find[model.Ranker](w.Graph, "k")
	return statefultest.Vary(t, w, &plan.Node, Spec(plan), seed)
}

func (k ranking) encode(r row, weight int) statefultest.Row {
	padding := strings.Repeat("x", k.padding)
	values := fmt.Sprintf("%s%d|%s|%s|%s|x%s", padding, r.partition, statefultest.Optional(r.order),
		statefultest.Optional(r.value), statefultest.Datetime(r.end), padding)
	if k.weighted {
		values = fmt.Sprintf("%d|%s", weight, values)
	}
	return statefultest.Row{Key: []string{strconv.Itoa(r.partition & 1)}, Values: values, Time: int64(r.end - 1)}
}

// sortPosition places a sort key on a line.
func sortPosition(n int, descending, nullsFirst bool) int {
	switch {
	case n < 0 && nullsFirst:
		return math.MinInt32
	case n < 0:
		return math.MaxInt32
	case descending:
		return -n
	}
	return n
}

// result sorts each partition of a table.
func (k ranking) result(table []row) statefultest.Bag {
	partitions := map[[2]int][]row{}
	for _, r := range table {
		key := [2]int{r.partition, r.end}
		partitions[key] = append(partitions[key], r)
	}
	want := statefultest.Bag{}
	for _, rows := range partitions {
		slices.SortFunc(rows, func(a, b row) int {
			return cmp.Or(sortPosition(a.order, k.descending, k.nullsFirst)-sortPosition(b.order, k.descending, k.nullsFirst),
				sortPosition(a.value, false, false)-sortPosition(b.value, false, false))
		})
		for i, r := range rows {
			if computed := k.at(rows, i); computed != "" {
				want.Add(fmt.Sprintf("%d|%d|%d|%s", r.partition, r.order, r.value, computed), 1)
			}
		}
	}
	return want
}

func topRankings() (all []ranking) {
	for _, function := range []string{"row_number", "rank", "dense_rank"} {
		rank := func(rows []row, i int) int {
			switch function {
			case "rank":
				return 1 + slices.IndexFunc(rows, func(r row) bool { return r.order == rows[i].order })
			case "dense_rank":
				return len(slices.CompactFunc(slices.Clone(rows[:i+1]), func(a, b row) bool { return a.order == b.order }))
			}
			return i + 1
		}
		for _, limit := range []int{1, 3, 12} {
			for _, computed := range []string{"input._1 AS STRING", "'in'"} {
				at := func(rows []row, i int) string {
					switch n := rank(rows, i); {
					case n > limit:
						return ""
					case computed == "'in'":
						return "in"
					default:
						return strconv.Itoa(n)
					}
				}
				all = append(all, ranking{compute: fmt.Sprintf("%s() LIMIT %d", function, limit), computed: computed, at: at})
			}
		}
	}
	return all
}

func frameRanking(n int) ranking {
	var parts []string
	for i := range 7 {
		parts = append(parts, fmt.Sprintf("coalesce(input._%d, -1) AS STRING", i+1))
	}
	parts[6] = "coalesce(floor(input._7 * 8.0) AS I64, -1) AS STRING"
	return ranking{
		compute: fmt.Sprintf("lag(v, %d), count(%d), count(v, %[2]d), sum(v, %[2]d), min(v, %[2]d), max(v, %[2]d), "+
			"avg(v, %[2]d)", n/2, n),
		computed: "concat(" + strings.Join(parts, ", ' ', ") + ")",
		at: func(rows []row, i int) string {
			lag, sum, frame := -1, 0, rows[max(0, i-n):i+1]
			if i >= n/2 {
				lag = rows[i-n/2].value
			}
			var values []int
			for _, r := range frame {
				if r.value >= 0 {
					values = append(values, r.value)
					sum += r.value
				}
			}
			if values == nil {
				return fmt.Sprint(lag, len(frame), 0, -1, -1, -1, -1)
			}
			return fmt.Sprint(lag, len(frame), len(values), sum, slices.Min(values), slices.Max(values), 8*sum/len(values))
		},
	}
}

func eachVariant(t *testing.T, all []ranking, test func(*testing.T, ranking, uint64, *rand.Rand)) {
	for i, k := range all {
		for seed := range soak.Seeds(2, 80) {
			random := rand.New(rand.NewPCG(seed, uint64(i)))
			k.descending, k.nullsFirst = random.IntN(2) == 0, random.IntN(2) == 0
			k.padding = random.IntN(4) / 3 * keyed.LongKeyBytes
			t.Run(fmt.Sprintf("%.30s %d %d", k.compute, i, seed), func(t *testing.T) { test(t, k, seed, random) })
		}
	}
}

func TestUpdatingResultsEqualASort(t *testing.T) {
	all := append(topRankings(), frameRanking(0), frameRanking(1), frameRanking(2), frameRanking(7))
	eachVariant(t, all, func(t *testing.T, k ranking, seed uint64, random *rand.Rand) {
		partitions, orders := 1+random.IntN(4), 2+random.IntN(16)
		k.weighted, k.global = seed&2 == 0, partitions == 1
		h, got := k.start(t, seed), statefultest.Bag{}
		var table []row
		for _, retracted := range []float64{0.2, 0.2, 0.7, 1} {
			var changes []statefultest.Row
			for range random.IntN(50) {
				r := row{partition: random.IntN(partitions), order: random.IntN(orders) - 1, value: random.IntN(4) - 1}
				for range 1 + random.IntN(8)/7*random.IntN(9) {
					table = append(table, r)
					changes = append(changes, k.encode(r, 1))
				}
			}
			table = slices.DeleteFunc(table, func(r row) bool {
				if !k.weighted || random.Float64() >= retracted {
					return false
				}
				changes = slices.Insert(changes, random.IntN(len(changes)+1), k.encode(r, -1))
				return true
			})
			h.Feed(0, changes[:len(changes)/2]...)
			h.Restart(1 + random.IntN(3))
			h.Feed(0, changes[len(changes)/2:]...)
			got.Fold(t, h.Take("out"))
			got.Require(t, k.result(table))
		}
		// Only rows of the result are stored. Each takes at most a group, a peer and a cutoff.
		if state := h.Op.Observe(); int(state.Keys) > 3*len(got) || k.weighted && state.Rows != 0 {
			t.Errorf("the state is %+v for %d results", state, len(got))
		}
	})
}

func TestWindowsAreEmittedOnceWhenTheyClose(t *testing.T) {
	eachVariant(t, topRankings(), func(t *testing.T, k ranking, seed uint64, random *rand.Rand) {
		k.compute += " CLOSE AT e ALLOWED LATENESS 2ns"
		h, got := k.start(t, seed), statefultest.Bag{}
		var table []row
		check := func(watermark int) {
			outputs := h.Take("out")
			for _, out := range outputs {
				if out.Low%10 != 9 || !strings.HasSuffix(out.Values, "|1") {
					t.Fatalf("%+v is not an insertion just before the end of a window", out)
				}
			}
			got.Fold(t, outputs)
			got.Require(t, k.result(slices.DeleteFunc(slices.Clone(table), func(r row) bool { return r.end > watermark })))
		}
		for watermark := 10; watermark < 35; watermark += random.IntN(9) {
			h.SetProgress(int64(watermark + 2))
			var rows []statefultest.Row
			for range random.IntN(50) {
				r := row{random.IntN(3), random.IntN(6) - 1, random.IntN(3), (watermark/10 + random.IntN(3)) * 10}
				rows = append(rows, k.encode(r, 1))
				if r.end > watermark {
					table = append(table, r)
				}
			}
			h.Feed(0, rows...)
			check(watermark)
			h.Restart(1 + random.IntN(3))
		}
		h.Final()
		check(math.MaxInt)

		h.SetProgress(0)
		h.Restart(1)
		h.Feed(0, k.encode(table[len(table)-1], 1))
		if state := h.Op.Observe(); state.Keys != 0 || state.Rows != 0 || state.Late != 1 {
			t.Errorf("after the end of the input and one more row, the state is %+v", state)
		}
	})
}

func TestUnreadRanksAreNotSentAgain(t *testing.T) {
	k := ranking{compute: "row_number() LIMIT 3", computed: "'in'"}
	h := k.start(t, 0)
	for order := 9; order > 0; order-- {
		h.Feed(0, k.encode(row{order: order}, 1))
		if rows := h.Take("out"); len(rows) > 2 {
			t.Fatalf("one row caused %v", rows)
		}
	}
}

func TestOpenWindowIsNotIdle(t *testing.T) {
	k := ranking{compute: "rank() LIMIT 1 CLOSE AT e ALLOWED LATENESS 0s", computed: "'in'"}
	h := k.start(t, 0)
	h.Feed(0, k.encode(row{end: 10}, 1))
	h.Upstream.Set(origin.Progress{Time: 5, Known: true, Idle: true})
	if p := h.Upstream.Output().Progress(0, h.Spec.Idle); p.Idle {
		t.Errorf("another source could move the watermark past the window: %+v", p)
	}
}

func TestOverflowSkipsOnlyItsFrame(t *testing.T) {
	k := ranking{compute: "sum(v, 1)", computed: "coalesce(input._1 % 10, -1) AS STRING"}
	h, got := k.start(t, 0), statefultest.Bag{}
	h.Feed(0, k.encode(row{order: 1, value: math.MaxInt64}, 1), k.encode(row{order: 3, value: 1}, 1))
	got.Fold(t, h.Take("out"))
	got.Require(t, statefultest.Bag{"0|1|9223372036854775807|7": 1})
	h.Feed(0, k.encode(row{order: 2}, 1))
	got.Fold(t, h.Take("out"))
	got.Require(t, statefultest.Bag{"0|1|9223372036854775807|7": 1, "0|2|0|7": 1, "0|3|1|1": 1})
}

func TestChangesSpanSeveralSegments(t *testing.T) {
	k := frameRanking(2)
	h, got := k.start(t, 0), statefultest.Bag{}
	var table []row
	var rows []statefultest.Row
	for _, order := range rand.New(rand.NewPCG(1, 1)).Perm(2 * segmentRows) {
		r := row{order: order, value: order % 7}
		table = append(table, r)
		rows = append(rows, k.encode(r, 1))
	}
	h.Feed(0, rows...)
	got.Fold(t, h.Take("out"))
	got.Require(t, k.result(table))
}
