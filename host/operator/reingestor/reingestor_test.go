// SPDX-License-Identifier: Apache-2.0

package reingestor

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

const graph = `
CREATE SCHEMA row (a STRING, b I64, n I64);
CREATE SCHEMA a_key (a STRING);
CREATE SCHEMA b_key (b I64, long BOOL);
CREATE BRANCH by_a SCHEMA a_key TTL 1h;
CREATE BRANCH by_b SCHEMA b_key TTL 1h;
CREATE RELAY rows SCHEMA row BRANCHED BY by_a CAPACITY 4;
CREATE RELAY kept SCHEMA row BRANCHED BY by_a;
CREATE RELAY moved SCHEMA row BRANCHED BY by_b;
CREATE RELAY plain SCHEMA row UNBRANCHED;
`

const (
	slow    = " FLUSH EACH 1s MAX BATCH SIZE 1MiB ON MESSAGE ERROR "
	toMoved = " TO moved INHERIT ALL BRANCHED BY by_b SET b = message.b, long = length(branch.a) > 2" + slow + "LOG"
)

var errTest = errors.New("the test says so")

func run(t *testing.T, text string, use func(*testing.T, *nodetest.World, *Reingestor)) {
	runWith(t, "", text, use)
}

// runWith is run with further definitions before the reingestor.
func runWith(t *testing.T, definitions, text string, use func(*testing.T, *nodetest.World, *Reingestor)) {
	synctest.Test(t, func(t *testing.T) {
		w := nodetest.New(t, graph+definitions+"CREATE REINGESTOR r FROM "+text, 4)
		defer w.Close()
		s := runtime.Setup{Plan: w.Graph.Nodes[0], Clock: w.Clock, Lanes: w.Exec, Benches: w.Benches, Alloc: w.Heap, Log: w.Log}
		s.Targets = w.Targets(s.Plan)
		r := New(s)
		w.Connect(s.Plan, r.Node())
		use(t, w, r)
	})
}

func pass() {
	time.Sleep(time.Minute)
	synctest.Wait()
}

func TestEachRouteHasItsKeyAndKeepsOrder(t *testing.T) {
	text := "rows FILTER WHERE n % 10 != 0" + toMoved + " TO kept INHERIT ALL BRANCHED BY by_a" + slow + "LOG TO plain INHERIT ALL UNBRANCHED" + slow + "LOG"
	run(t, text, func(t *testing.T, w *nodetest.World, r *Reingestor) {
		readers := []*nodetest.Reader{w.Reader("moved"), w.Reader("kept"), w.Reader("plain")}
		readers[0].Stall()
		random, want, got := rand.New(rand.NewPCG(1, 1)), map[string][]string{}, map[string][]string{}
		var rows []string
		for n := range 600 {
			a, b := fmt.Sprint("a", random.IntN(15)), fmt.Sprint(random.IntN(9))
			if rows = append(rows, fmt.Sprintf("%s|%s|%d", a, b, n)); n%10 != 0 {
				for _, key := range []string{w.Key("moved", b, fmt.Sprint(len(a) > 2)).Text, w.Key("kept", a).Text, ""} {
					want[key+a] = append(want[key+a], rows[n])
				}
			}
		}
		var fates []*nodetest.Fate
		for some := range slices.Chunk(rows, 70) {
			fates = append(fates, w.PublishBundles("rows", nodetest.ByFirstValue, some...)...)
			time.Sleep(400 * time.Millisecond)
		}
		if pass(); !r.Activity().Has(runtime.Busy) || slices.ContainsFunc(fates, (*nodetest.Fate).Settled) {
			t.Error("rows are through before their reader took them")
		}
		readers[0].Go()
		pass()
		for _, reader := range readers {
			for _, s := range reader.Seen() {
				for _, row := range s.Rows {
					keys := s.Key + nodetest.ByFirstValue(row)[0]
					got[keys] = append(got[keys], row)
				}
			}
		}
		if !maps.EqualFunc(got, want, slices.Equal) {
			t.Errorf("got %v\nwant %v", got, want)
		}
		for _, f := range fates {
			wantFailed(t, f)
		}
	})
}

func wantFailed(t *testing.T, f *nodetest.Fate, rows ...int) {
	t.Helper()
	if !f.Settled() || !slices.Equal(slices.Sorted(maps.Keys(f.Failed())), rows) {
		t.Errorf("settled %v, failed %v; want rows %v", f.Settled(), f.Failed(), rows)
	}
}

func TestAFailureBehindItFindsItsRows(t *testing.T) {
	run(t, "rows"+toMoved, func(t *testing.T, w *nodetest.World, _ *Reingestor) {
		moved, bad := w.Reader("moved"), w.Key("moved", "2", "false").Text
		moved.Judge = func(s nodetest.Seen) error {
			if s.Key != bad {
				return nil
			}
			if !slices.Equal(s.Low, []int64{11, 13, 20}) {
				t.Errorf("watermarks %v", s.Low)
			}
			return errTest
		}
		first := w.Publish("rows", []string{"x"}, []int64{10, 11, 12, 13}, "x|1|0", "x|2|1", "x|3|2", "x|2|3")
		second := w.Publish("rows", []string{"x"}, []int64{20, 21}, "x|2|4", "x|1|5")
		pass()
		wantFailed(t, first, 1, 3)
		wantFailed(t, second, 0)
	})
}

func TestFailedRecordsAndKeysFollowThePolicy(t *testing.T) {
	text := "rows TO moved INHERIT a, b SET n = 8 / input.n WHERE n != 8 BRANCHED BY by_b SET b = 6 / message.b, long = TRUE" + slow +
		"SEND TO kept SET a = branch.a, b = input.b, n = input.n"
	run(t, text, func(t *testing.T, w *nodetest.World, _ *Reingestor) {
		moved, flaws := w.Reader("moved"), w.Reader("kept")
		some := w.Publish("rows", []string{"x"}, nil, "x|1|0", "x|0|1", "x|0|2", "x|3|2")
		all := w.Publish("rows", []string{"x"}, nil, "x|0|2")
		pass()
		wantFailed(t, some)
		wantFailed(t, all)
		if got := fmt.Sprint(moved.Rows(), flaws.Rows(), w.Logs.Count("REINGESTOR", "branch")); got != "[x|3|4] [x|1|0 x|0|2 x|0|2] 0" {
			t.Error(got)
		}
	})
}

func TestBufferedRowsAreAliveAndFailAtTheEnd(t *testing.T) {
	run(t, "plain TO kept INHERIT ALL BRANCHED BY by_a SET a = message.a"+slow+"LOG", func(t *testing.T, w *nodetest.World, r *Reingestor) {
		fate := w.Publish("plain", nil, nil, "x|1|0", "y|1|1")
		synctest.Wait()
		r.Touch(math.MaxInt64)
		r.Node().Close(errTest)
		r.Node().Abandon(errTest)
		synctest.Wait()
		if wantFailed(t, fate, 0, 1); fate.Alive() != math.MaxInt64 {
			t.Error("no sign of life")
		}
	})
}

func TestLocalKeyKeepsRowsInTheirSubtask(t *testing.T) {
	const text = `plain TO partial INHERIT ALL BRANCHED BY own SET _local = -1;
		CREATE SCHEMA own (_local I64); CREATE BRANCH own SCHEMA own TTL NONE;
		CREATE RELAY partial SCHEMA row BRANCHED BY own;`
	// check sends a row through a subtask. Only a generated reingestor may replace its key.
	check := func(subtask ident.Subtask, generated *ast.Generated) {
		run(t, text, func(t *testing.T, w *nodetest.World, r *Reingestor) {
			r.Subtask = subtask
			r.Plan.Definition.Head().Generated = generated
			reader := w.Reader("partial")
			w.Publish("plain", nil, nil, "a|1|1")
			pass()
			want := w.Key("partial", "-1")
			for n := 0; generated != nil; n++ {
				want = w.Key("partial", fmt.Sprint(n))
				if ident.SubtaskOf(batch.Group{Key: want, Hash: uint32(want.Hash)}.KeyGroup(), subtask.Parallelism()) == subtask {
					break
				}
			}
			if seen := reader.Seen(); len(seen) != 1 || seen[0].Key != want.Text {
				t.Errorf("subtask %v sent %v, want the key %s", subtask, seen, want.Text)
			}
		})
	}
	check(ident.NewSubtask(1, 2), nil)
	for _, parallelism := range []int{1, 3, ident.MaxParallelism} {
		for index := range parallelism {
			check(ident.NewSubtask(index, parallelism), &ast.Generated{Owner: ast.Object{Kind: ident.KindView, Name: "v"}})
		}
	}
}
