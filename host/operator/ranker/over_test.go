// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/internal/soak"
)

var runningSum = testCall{function: "sum", kinds: [2]ast.BoundKind{ast.UnboundedPreceding, ast.CurrentRow}}

// eachSeed runs a subtest for each seed.
func eachSeed(t *testing.T, test func(t *testing.T, seed uint64, random *rand.Rand)) {
	for seed := range soak.Seeds(48, 3000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { test(t, seed, rand.New(rand.NewPCG(seed, 0))) })
	}
}

// randomCalls mostly returns a single call, because the rows that one loads can hide that another lacks them.
func randomCalls(random *rand.Rand, draw func(*rand.Rand) testCall) (calls []testCall) {
	for range choose(random, 1, 1, 3) {
		calls = append(calls, draw(random))
	}
	return calls
}

// mergingOver delays its passes while merge is set, so that each covers several batches.
type mergingOver struct {
	*updatingOver
	merge   *atomic.Bool
	delayed []partition
}

func (m *mergingOver) EmitChange(s *stateful.Step, b keyed.Branch, key []byte) {
	if m.merge.Load() {
		m.delayed = append(m.delayed, partition{branch: b, key: bytes.Clone(key)})
	} else {
		m.updatingOver.EmitChange(s, b, key)
	}
}

func (m *mergingOver) Finish(s *stateful.Step) {
	for ; len(m.delayed) > 0 && !m.merge.Load(); m.delayed = m.delayed[1:] {
		s.MarkChanged(m.delayed[0].branch, m.delayed[0].key)
		s.Again = true
	}
	m.updatingOver.Finish(s)
}

func TestUpdatingOverEqualsTheModel(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64, random *rand.Rand) {
		partitions, orders := choose(random, 1, 1, 3), choose(random, 4, 20, 100)
		w := testWindow{
			calls: randomCalls(random, randomCall), global: partitions == 1,
			descending: random.IntN(2) == 0, nullsFirst: random.IntN(2) == 0,
		}
		world, plan := w.world(t)
		spec, merge := Spec(plan), new(atomic.Bool)
		if seed%4 == 0 {
			spec.New = func() stateful.Machine { return &mergingOver{updatingOver: newUpdatingOver(plan), merge: merge} }
		}
		h, got := statefultest.Vary(t, world, &plan.Node, spec, seed), statefultest.Bag{}
		h.Final() // so that passes do not wait for more input
		var table []event
		// Few changes among many rows test where a pass starts and stops.
		for _, round := range []struct{ inserted, deleted int }{{60, 5}, {1, 0}, {0, 1}, {2, 2}, {1, 1}, {9, 30}, {0, 999}} {
			var changes []statefultest.Row
			for range round.inserted {
				e := event{random.IntN(partitions), 0, random.IntN(orders) - 1, max(random.IntN(8)-3, null), random.IntN(4)}
				copies := choose(random, 1, 1, 1, 1, 1, 3)
				table = append(table, slices.Repeat([]event{e}, copies)...)
				changes = append(changes, w.encode(e, copies))
			}
			for range min(round.deleted, len(table)) {
				i := random.IntN(len(table))
				changes = slices.Insert(changes, random.IntN(len(changes)+1), w.encode(table[i], -1))
				table = slices.Delete(table, i, i+1)
			}
			if len(table) > 0 { // a row that leaves and returns
				e := choose(random, table...)
				changes = append(slices.Insert(changes, 0, w.encode(e, -1)), w.encode(e, 1))
			}
			merge.Store(true)
			h.Feed(0, changes...)
			merge.Store(false)
			h.SetNow(0)
			if random.IntN(4) == 0 {
				h.Restart(1 + random.IntN(3))
			}
			got.Fold(t, h.Take("out"))
			got.Require(t, w.result(table))
		}
		if state := h.Op.Observe(); state.Keys != 0 || state.Rows != 0 {
			t.Errorf("without rows, the state is %+v", state)
		}
	})
}

// finalOutput collects results whose values start with their event time.
type finalOutput struct {
	statefultest.Bag
	// promised is the greatest watermark that the operator has passed on.
	promised int64
}

func (o *finalOutput) take(t *testing.T, h *statefultest.Harness) {
	t.Helper()
	outputs := h.Take("out")
	for _, out := range outputs {
		if !strings.HasPrefix(out.Values, fmt.Sprint(out.Low, " ")) || !strings.HasSuffix(out.Values, "|1") {
			t.Fatalf("%+v is not an insertion with its event time", out)
		}
		if out.Low < o.promised {
			t.Fatalf("%+v is behind the watermark %d", out, o.promised)
		}
	}
	o.Fold(t, outputs)
	o.promised = max(o.promised, h.Upstream.Output().Progress(0, h.Spec.Idle).Time)
}

func TestFinalOverEqualsTheModel(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64, random *rand.Rand) {
		w := testWindow{closeAt: choose(random, "o", "o", "o", "e")}
		w.calls = randomCalls(random, choose(random, randomCall, randomCall, randomCall, randomRunningCall))
		w.global = w.closeAt == "o" && random.IntN(3) == 0
		h, got := w.start(t, seed), finalOutput{Bag: statefultest.Bag{}}
		var table []event
		for watermark := 2; watermark < 45; watermark += random.IntN(12) {
			h.SetProgress(int64(watermark))
			var rows []statefultest.Row
			for range random.IntN(24) {
				e := event{order: watermark - 1 + random.IntN(9), value: random.IntN(4) - 1, offset: random.IntN(4)}
				if !w.global {
					e.partition = random.IntN(3)
				}
				if w.closeAt == "e" {
					e.windowEnd = e.order/20*20 + 20
				}
				rows = append(rows, w.encode(e, 1))
				if w.eventTime(e) >= watermark {
					table = append(table, e)
				}
			}
			h.Feed(0, rows...)
			got.take(t, h)
			if random.IntN(4) == 0 {
				h.Restart(1 + random.IntN(3))
			}
		}
		h.Final()
		got.take(t, h)
		got.Require(t, w.result(table))

		h.SetProgress(0)
		h.Restart(1)
		h.Feed(0, w.encode(table[len(table)-1], 1))
		if state := h.Op.Observe(); state.Late != 1 || w.closeAt == "e" && (state.Keys != 0 || state.Rows != 0) {
			t.Errorf("after the end of the input and one more row, the state is %+v", state)
		}
	})
}

// series returns rows of one partition with the value 1 and the given sort keys.
func (w testWindow) series(orders ...int) (rows []statefultest.Row) {
	for _, order := range orders {
		rows = append(rows, w.encode(event{order: order, value: 1}, 1))
	}
	return rows
}

func shuffled(n int) []int { return rand.New(rand.NewPCG(1, 1)).Perm(n) }

func TestFinalRowsLeaveAsSoonAsPossible(t *testing.T) {
	sum := func(unit ast.FrameUnit, start, end ast.BoundKind) testCall {
		return testCall{function: "sum", unit: unit, kinds: [2]ast.BoundKind{start, end}, offsets: [2]testCount{3, 3}}
	}
	// The rows have the times 0 to 99.
	for name, test := range map[string]struct {
		call                       testCall
		watermark, emitted, stored int64
	}{
		"running sum":       {runningSum, 100, 100, 0},
		"at the watermark":  {runningSum, 99, 99, 1},
		"first value":       {testCall{function: "first_value", kinds: runningSum.kinds}, 100, 100, 2},
		"lag":               {testCall{function: "lag", count: 1}, 100, 100, 3},
		"lead":              {testCall{function: "lead", count: 2}, 999, 98, 3},
		"following groups":  {sum(ast.FrameGroups, ast.CurrentRow, ast.Following), 100, 97, 4},
		"open range":        {sum(ast.FrameRange, ast.CurrentRow, ast.Following), 102, 99, 2},
		"passed range":      {sum(ast.FrameRange, ast.CurrentRow, ast.Following), 103, 100, 0},
		"reachable history": {sum(ast.FrameRange, ast.Preceding, ast.CurrentRow), 102, 100, 5},
		"expired history":   {sum(ast.FrameRange, ast.Preceding, ast.CurrentRow), 103, 100, 0},
		"whole partition":   {testCall{function: "cume_dist"}, 999, 0, 100},
	} {
		t.Run(name, func(t *testing.T) {
			w := testWindow{calls: []testCall{test.call}, closeAt: "o"}
			h := w.start(t, 0)
			h.Feed(0, w.series(shuffled(100)...)...)
			h.SetProgress(test.watermark - 1)
			h.SetProgress(test.watermark)
			emitted, state := int64(len(h.Take("out"))), h.Op.Observe()
			if emitted != test.emitted || state.Rows != test.stored || state.Keys > test.stored+2 {
				t.Errorf("%d rows were emitted, and the state is %+v; want %d and %d rows", emitted, state, test.emitted, test.stored)
			}
		})
	}
}

// observedOver counts the work of a machine. With interrupt, it suspends its passes often, but keeps its page.
type observedOver struct {
	*updatingOver
	work      *atomic.Int64
	interrupt bool
}

func (m observedOver) EmitChange(s *stateful.Step, b keyed.Branch, key []byte) {
	if m.interrupt {
		s.CutEveryResult()
	}
	m.updatingOver.EmitChange(s, b, key)
}

func (m observedOver) Timer(s *stateful.Step, t keyed.Timer) { m.EmitChange(s, t.Branch, t.Subkey) }

func (m observedOver) Finish(s *stateful.Step) {
	m.work.Add(int64(m.page.work))
	m.updatingOver.Finish(s)
}

func TestWorkOfAChange(t *testing.T) {
	const rows = 400
	whole := [2]ast.BoundKind{ast.UnboundedPreceding, ast.UnboundedFollowing}
	for name, test := range map[string]struct {
		call             testCall
		inserted         []int
		results, maxWork int
		interrupt        bool
	}{
		"append to a running sum": {call: runningSum, inserted: []int{rows}, results: 1, maxWork: 30},
		"insert before ten rows":  {call: runningSum, inserted: []int{rows - 10}, results: 21, maxWork: 100},
		"unchanged summary": {
			call: testCall{function: "dense_rank"}, inserted: []int{5}, results: 1, maxWork: 30,
		},
		"distant changes": {call: testCall{function: "lead", count: 1}, inserted: []int{5, 390}, results: 2, maxWork: 90},
		"suspended pass": {
			call: testCall{function: "sum", kinds: whole}, inserted: []int{5}, results: 2*rows + 1, maxWork: 8 * rows,
			interrupt: true,
		},
		"frame with a gap": {
			call: testCall{function: "min", kinds: whole, exclude: ast.ExcludeCurrentRow}, inserted: []int{5},
			results: 1, maxWork: 40 * rows,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := testWindow{calls: []testCall{test.call}}
			world, plan := w.world(t)
			spec, work := Spec(plan), new(atomic.Int64)
			spec.New = func() stateful.Machine { return observedOver{newUpdatingOver(plan), work, test.interrupt} }
			h, got := statefultest.New(t, world, &plan.Node, spec, 0), statefultest.Bag{}
			h.Feed(0, w.series(shuffled(rows)...)...)
			got.Fold(t, h.Take("out"))
			work.Store(0)

			h.Feed(0, w.series(test.inserted...)...)
			results := h.Take("out")
			if len(results) != test.results || int(work.Load()) > test.maxWork {
				t.Errorf("%d results took %d visits, want %d and at most %d", len(results), work.Load(), test.results, test.maxWork)
			}
			var table []event
			for _, order := range append(shuffled(rows), test.inserted...) {
				table = append(table, event{order: order, value: 1})
			}
			got.Fold(t, results)
			got.Require(t, w.result(table))
		})
	}
}

func TestPartitionOfSeveralPages(t *testing.T) {
	const rows = 2*pageRows + 10
	upToNext := testCall{
		function: "sum", unit: ast.FrameRows, kinds: [2]ast.BoundKind{ast.UnboundedPreceding, ast.Following},
		offsets: [2]testCount{0, 1},
	}
	for _, w := range []testWindow{
		{calls: []testCall{upToNext}}, {calls: []testCall{upToNext}, closeAt: "o"}, {calls: []testCall{runningSum}, closeAt: "o"},
	} {
		h, got, want := w.start(t, 0), statefultest.Bag{}, statefultest.Bag{}
		if w.closeAt == "" {
			h.Final() // so that passes do not wait for more input
		}
		h.Feed(0, w.series(shuffled(rows)...)...)
		h.Final()
		for order := range rows {
			sum := min(order+1+int(w.calls[0].offsets[1]), rows)
			want.Add(fmt.Sprint(w.label(event{order: order, value: 1}), " ", sum), 1)
		}
		got.Fold(t, h.Take("out"))
		got.Require(t, want)
	}
}

func TestFailedCallSkipsOnlyItsRow(t *testing.T) {
	w := testWindow{calls: []testCall{{
		function: "sum", unit: ast.FrameRows, kinds: [2]ast.BoundKind{ast.Preceding, ast.CurrentRow},
		offsets: [2]testCount{perRow},
	}}}
	huge, overflowing := event{order: 1, value: math.MaxInt64}, event{order: 2, value: 1, offset: 1}
	negativeOffset, last := event{order: 3, value: 2, offset: -1}, event{order: 4, value: 4, offset: 2}
	h, got := w.start(t, 0), statefultest.Bag{}
	h.Feed(0, w.encode(overflowing, 1), w.encode(negativeOffset, 1), w.encode(last, 1))
	h.Feed(0, w.encode(huge, 1))
	got.Fold(t, h.Take("out"))
	got.Require(t, statefultest.Bag{w.label(huge) + " 9223372036854775807": 1, w.label(last) + " 7": 1})
	h.Feed(0, w.encode(huge, -1))
	got.Fold(t, h.Take("out"))
	got.Require(t, statefultest.Bag{w.label(overflowing) + " 1": 1, w.label(last) + " 7": 1})
}
