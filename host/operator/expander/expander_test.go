// SPDX-License-Identifier: Apache-2.0

package expander

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/internal/soak"
)

func start(t *testing.T, clause, item string, seed uint64) *statefultest.Harness {
	return run(t, seed, `CREATE SCHEMA i (_weight I64, list VEC<STRING> OPTIONAL, id I64);
		CREATE SCHEMA o (id I64, item STRING, w I64);
		CREATE SCHEMA bucket (n I64); CREATE BRANCH b SCHEMA bucket TTL NONE;
		CREATE RELAY one SCHEMA i BRANCHED BY b; CREATE RELAY two SCHEMA i BRANCHED BY b;
		CREATE RELAY out SCHEMA o BRANCHED BY b;
		CREATE EXPANDER e FROM one, two `+clause+` TO out SET id = input.id, item = `+item+`, w = input._weight;`)
}

// run starts the expander e of a program.
func run(t *testing.T, seed uint64, program string) *statefultest.Harness {
	w := nodetest.New(t, program, 2)
	t.Cleanup(w.Close)
	plan := model.Find[model.Expander](w.Graph, "e")
	return statefultest.Vary(t, w, &plan.Node, Spec(plan), seed)
}

func TestEachElementIsEmittedOnce(t *testing.T) {
	for seed := range soak.Seeds(6, 200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			value, withOrdinal := "input._item", seed%4 < 2
			if withOrdinal {
				value = "concat(input._item, CAST(input._ordinal AS STRING))"
			}
			h := start(t, "UNNEST list", value, seed)
			random, want := rand.New(rand.NewPCG(seed, 0)), statefultest.Bag{}
			rows := []statefultest.Row{{Key: []string{"0"}, Values: "1|" + nodetest.Null + "|0"}}
			for id := range 30 {
				weight := 1 - 3*random.IntN(2)
				var items []string
				for range random.IntN(5) * random.IntN(10) {
					item := fmt.Sprint(random.IntN(9), strings.Repeat("x", random.IntN(2)*runBytes/7))
					items = append(items, strconv.Quote(item))
					if withOrdinal {
						item += strconv.Itoa(len(items))
					}
					want.Add(fmt.Sprint(id, "|", item), weight)
				}
				values := fmt.Sprintf("%d|[%s]|%d", weight, strings.Join(items, ","), id)
				rows = append(rows, statefultest.Row{Key: []string{strconv.Itoa(id % 3)}, Values: values, Time: int64(id)})
			}
			h.Feed(0, rows...)
			outputs, got := h.Take("out"), statefultest.Bag{}
			got.Fold(t, outputs)
			got.Require(t, want)
			for _, out := range outputs {
				if !strings.HasPrefix(out.Values, fmt.Sprint(out.Low, "|")) {
					t.Fatalf("row %.9s has the event time %d", out.Values, out.Low)
				}
			}
			h.SetProgress(100)
			progress := h.Upstream.Output().Progress(0, origin.Idleness{})
			if state := h.Op.Observe(); state.Keys != 0 || state.Rows != 0 || progress.Time != 100 {
				t.Errorf("the state is %+v, and the progress %+v", state, progress)
			}
		})
	}
}

func TestRowCountsOnceForEachInput(t *testing.T) {
	h := start(t, "", "'-'", 0)
	row := statefultest.Row{Key: []string{"0"}, Values: "1|[]|7", Writer: &origin.Writer{Stream: 9}}
	for range 2 {
		h.Feed(0, row)
		h.Feed(1, row)
		h.Restart(3)
	}
	got := statefultest.Bag{}
	got.Fold(t, h.Take("out"))
	got.Require(t, statefultest.Bag{"7|-": 2})
}

func TestOneRowIsEmittedOnce(t *testing.T) {
	h := run(t, 0, `CREATE SCHEMA o (n I64); CREATE RELAY out SCHEMA o UNBRANCHED; CREATE EXPANDER e TO out SET n = 7;`)
	h.Restart(1)
	h.Restart(3)
	if rows := h.Take("out"); len(rows) != 1 || rows[0].Values != "7" {
		t.Errorf("the rows are %v", rows)
	}
	h.Upstream.Set(origin.Progress{Idle: true})
	if p := h.Upstream.Output().Progress(0, origin.Idleness{AwaitTimers: true}); !p.Idle {
		t.Errorf("the expander holds back the watermark: %+v", p)
	}
}

func TestSeriesEqualLoops(t *testing.T) {
	for seed := range soak.Seeds(6, 200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inclusive := []string{"", "INCLUSIVE"}[seed/2%2]
			h := run(t, seed, `CREATE SCHEMA i (_weight I64, a I64 OPTIONAL, b I64, c I64);
				CREATE SCHEMA o (item I64, n I64, w I64); CREATE RELAY one SCHEMA i UNBRANCHED; CREATE RELAY out SCHEMA o UNBRANCHED;
				CREATE EXPANDER e FROM one SERIES a, b, c `+inclusive+`
				TO out SET item = input._item, n = input._ordinal, w = input._weight ON MESSAGE ERROR WARN;`)
			random, want := rand.New(rand.NewPCG(seed, 0)), statefultest.Bag{}
			rows := []statefultest.Row{{Values: "1|" + nodetest.Null + "|5|1"}}
			for range 60 {
				base := []int{-40, math.MinInt64, math.MaxInt64 - 80}[random.IntN(3)]
				from, to, step, weight := random.IntN(81), 40*random.IntN(3), random.IntN(7)-3, 1-3*random.IntN(2)
				rows = append(rows, statefultest.Row{Values: fmt.Sprintf("%d|%d|%d|%d", weight, base+from, base+to, step)})
				for i := from; (to-i)*step > 0 || step != 0 && i == to && inclusive != ""; i += step {
					want.Add(fmt.Sprint(base+i, "|", (i-from)/step+1), weight)
				}
			}
			h.Feed(0, rows...)
			got := statefultest.Bag{}
			got.Fold(t, h.Take("out"))
			got.Require(t, want)
			if state := h.Op.Observe(); state.Keys != 0 || state.Rows != 0 {
				t.Errorf("the state is %+v", state)
			}
		})
	}
}

func startAssertion(t *testing.T, seed uint64) *statefultest.Harness {
	return run(t, seed, `CREATE SCHEMA i (id I64, ok BOOL, _weight I64);
		CREATE RELAY one SCHEMA i UNBRANCHED; CREATE RELAY out SCHEMA i UNBRANCHED;
		CREATE EXPANDER e FROM one ASSERT ok, 'too many' TO out SET id = input.id, ok = input.ok, _weight = input._weight;`)
}

func TestAssertionReportsOnlyLastingViolations(t *testing.T) {
	for seed := range soak.Seeds(6, 200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h, random := startAssertion(t, seed), rand.New(rand.NewPCG(seed, 0))
			var copies [20]int // the odd rows are violations
			got := statefultest.Bag{}
			for _, most := range []int{2, 3, 1, 0} {
				var rows []statefultest.Row
				want, violations := statefultest.Bag{}, int64(0)
				for id, old := range copies {
					copies[id] = random.IntN(most + 1)
					for _, weight := range []int{-old, copies[id], 5, -5} {
						rows = append(rows, statefultest.Row{Values: fmt.Sprintf("%d|%t|%d", id, id%2 == 0, weight)})
					}
					want.Add(fmt.Sprint(id, "|true"), copies[id]*(1-id%2))
					violations += int64(copies[id] * (id % 2))
				}
				random.Shuffle(len(rows), func(a, b int) { rows[a], rows[b] = rows[b], rows[a] })

				h.Upstream.Set(origin.Progress{Phase: origin.Streaming})
				before := h.Op.Observe().Rows
				h.Feed(0, rows[:40]...)
				h.Restart(1 + random.IntN(3))
				if reported := h.Op.Observe().Rows; reported > before {
					t.Fatalf("%d rows were reported while others were in flight", reported-before)
				}
				h.Feed(0, rows[40:]...)
				h.Upstream.Set(origin.Progress{Phase: origin.Exhausted})
				h.Settle()
				got.Fold(t, h.Take("out"))
				got.Require(t, want)
				if state := h.Op.Observe(); state.Rows != violations || (state.Violation != "") != (state.Keys > 0) {
					t.Fatalf("the state is %+v, want %d violations", state, violations)
				}
			}
		})
	}
}

func TestViolationWaitsAccordingToThePhase(t *testing.T) {
	const never = 30
	for phase, want := range map[origin.Phase]int{
		origin.Loading: never, origin.Streaming: 10, origin.Quiescent: 1, origin.Exhausted: 0,
	} {
		h := startAssertion(t, 0)
		h.Upstream.Set(origin.Progress{Phase: phase})
		h.Feed(0, statefultest.Row{Values: "1|false|1"})
		seconds := 0
		for seconds < never && h.Op.Observe().Violation == "" {
			seconds++
			h.SetNow(int64(seconds) * int64(time.Second))
		}
		if seconds != want {
			t.Errorf("in phase %d, the row was reported after %d seconds of domain time, want %d", phase, seconds, want)
		}
	}
}
