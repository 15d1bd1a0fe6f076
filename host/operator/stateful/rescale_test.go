// SPDX-License-Identifier: Apache-2.0

package stateful_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/test/kit/require"
)

// crashingLog fails every delta after a number of them, shared by all logs.
type crashingLog struct {
	keyed.Log
	left *int
}

func (l crashingLog) Append(delta []byte, done func(error)) {
	if *l.left--; *l.left < 0 {
		done(errInjected)
		return
	}
	l.Log.Append(delta, done)
}

// unmergedLog never merges its deltas: a scan sees the entries that the log was opened with.
type unmergedLog struct {
	keyed.Log
	keys, values [][]byte
}

func withoutMerges(t *testing.T, log keyed.Log) keyed.Log {
	l := &unmergedLog{Log: log}
	require.NoError(t, log.Scan(nil, nil, false, func(key, value []byte) bool {
		l.keys = append(l.keys, bytes.Clone(key))
		l.values = append(l.values, bytes.Clone(value))
		return true
	}))
	return l
}

func (l *unmergedLog) Scan(from, to []byte, _ bool, yield func(key, value []byte) bool) error {
	for i, key := range l.keys {
		inRange := bytes.Compare(key, from) >= 0 && (to == nil || bytes.Compare(key, to) < 0)
		if inRange && !yield(key, l.values[i]) {
			break
		}
	}
	return nil
}

// newSubtasks returns five stopped subtasks of the operator o0, and a function that rescales them and
// fails after a number of deltas. If that number is even, the logs merge none of them meanwhile.
func newSubtasks(t *testing.T, w *nodetest.World) (subtasks []*statefultest.Harness, rescale func(n, deltas int) error) {
	plan, spec := operatorOf(w.Graph, "o0")
	for i := range 5 {
		subtasks = append(subtasks, statefultest.New(t, w, plan, spec, uint64(i)))
		subtasks[i].Close()
		subtasks[i].Disk = statefultest.NewDisk()
	}
	return subtasks, func(n, deltas int) error {
		var logs []keyed.Log
		for _, h := range subtasks {
			opened, _ := h.Disk.Open(t.Context(), 1)
			defer opened[0].Close()
			log := opened[0]
			if deltas%2 == 0 {
				log = withoutMerges(t, log)
			}
			logs = append(logs, crashingLog{log, &deltas})
		}
		return stateful.Rescale(t.Context(), logs, n)
	}
}

// Every rescale is interrupted several times, also on the way to other parallelisms, and is followed by a
// redelivery of all earlier rows. The window must still count each row once.
func TestRescaleKeepsEveryRowOnce(t *testing.T) {
	const keys = 40
	w, random := nodetest.New(t, chainText("10s"), 2), rand.New(rand.NewPCG(1, 2))
	defer w.Close()
	subtasks, rescale := newSubtasks(t, w)
	var rows []statefultest.Row
	source, steps := &origin.Writer{Stream: 7}, []int{1, 3, 5, 2, 4}
	for step, n := range steps {
		for range 4 {
			if err := rescale(1+random.IntN(5), random.IntN(20)); err != nil && !errors.Is(err, errInjected) {
				t.Fatal(err)
			}
		}
		require.NoError(t, rescale(n, 1000))
		for k := range keys {
			rows = append(rows, statefultest.Row{
				Key: []string{fmt.Sprint(k)}, Values: "0|1", Time: second, Writer: source, Sequence: uint64(len(rows)),
			})
		}
		var branches, held int64
		for i, h := range subtasks[:n] {
			h.Restart(1 + random.IntN(4))
			var own []statefultest.Row
			for _, row := range rows {
				if ident.NewSubtask(i, n).Holds(w.Key("r0", row.Key...).Group()) {
					own = append(own, row)
				}
			}
			h.Feed(0, own...)
			branches, held = branches+h.Op.Observe().Branches, held+h.Op.Observe().Rows
			if step == len(steps)-1 {
				h.Final()
			}
			h.Close()
		}
		if branches != keys || held != int64(len(rows)) {
			t.Fatalf("%d subtasks have %d branches and %d rows, want %d and %d", n, branches, held, keys, len(rows))
		}
	}
	results := map[string]bool{}
	for _, h := range subtasks {
		for _, result := range h.Take("r1") {
			if result.Values != fmt.Sprint("0|", len(steps)) || results[result.Key] {
				t.Errorf("got the result %+v", result)
			}
			results[result.Key] = true
		}
	}
	if len(results) != keys {
		t.Errorf("got results for %d keys, want %d", len(results), keys)
	}
}

// sendResults runs a subtask with final input until it has sent a number of results, and calls each for
// them. Unless acknowledge is set, they stay in the outbox.
func sendResults(
	t *testing.T, w *nodetest.World, h *statefultest.Harness, count int, acknowledge bool,
	each func(key string, o origin.Origin, out origin.Output),
) {
	exec, upstream := lanes.New(1+count%3), &statefultest.Upstream{}
	upstream.Set(origin.Progress{Final: true})
	var mu sync.Mutex
	var held []*batch.Batch
	sent := 0
	op, err := statefultest.Start(w, stateful.Config{
		Setup: runtime.Setup{Plan: h.Plan, Lanes: exec, Clock: &statefultest.Clock{}},
		Spec:  h.Spec, Upstream: upstream, Open: h.Disk.Open,
	}, func(_ *model.Relay, b *batch.Batch) {
		mu.Lock()
		defer mu.Unlock()
		held, sent = append(held, b), sent+b.Rows()
	})
	require.NoError(t, err)
	await := func(done func() bool) {
		for rounds := 0; !done(); rounds++ {
			if rounds > 1e6 {
				t.Fatalf("the subtask does not send %d results: %+v", count, op.Observe())
			}
			op.Wake()
			op.Flush()
			statefultest.Sync(exec)
		}
	}
	await(func() bool {
		mu.Lock()
		defer mu.Unlock()
		return sent >= count
	})
	for _, b := range held {
		var rows origin.Rows
		rows.Read(b.Lineage, b.Rows(), true)
		for i, result := range statefultest.Outputs(b) {
			each(result.Key, rows.Origins[i], upstream.Output())
		}
		if acknowledge {
			b.Settle()
		} else {
			b.Fail(errInjected)
		}
	}
	await(func() bool { return !acknowledge || !op.Busy() })
	statefultest.Stop(t.Context(), op)
	_ = exec.Close(t.Context())
}

// An operator downstream skips a result that it has applied only if the result has the same origin, and
// skips one wrongly if a floor has passed it.
func TestUnacknowledgedResultsKeepTheirOriginsInARescale(t *testing.T) {
	t.Run("uninterrupted", func(t *testing.T) { checkOriginsInRescales(t, 0) })
	t.Run("interrupted", func(t *testing.T) { checkOriginsInRescales(t, 6) })
}

func checkOriginsInRescales(t *testing.T, interruptions int) {
	const keys = 40
	w, random := nodetest.New(t, chainText("10s"), 2), rand.New(rand.NewPCG(3, 4))
	defer w.Close()
	subtasks, rescale := newSubtasks(t, w)
	origins, distinct, steps := map[string]origin.Origin{}, map[origin.Origin]bool{}, []int{2, 5, 3, 1}
	for step, n := range steps {
		for range interruptions {
			if err := rescale(1+random.IntN(5), random.IntN(20)); err != nil && !errors.Is(err, errInjected) {
				t.Fatal(err)
			}
		}
		require.NoError(t, rescale(n, 1000))
		for i, h := range subtasks[:n] {
			var own []statefultest.Row
			for k := range keys {
				if key := fmt.Sprint(k); ident.NewSubtask(i, n).Holds(w.Key("r0", key).Group()) {
					own = append(own, statefultest.Row{Key: []string{key}, Values: "0|1", Time: second})
				}
			}
			if step == 0 {
				h.Restart(2)
				h.Feed(0, own...)
				h.Close()
			}
			sendResults(t, w, h, len(own), step == len(steps)-1, func(key string, o origin.Origin, out origin.Output) {
				if step == 0 {
					origins[key], distinct[o] = o, true
				}
				if floor, own := out.Floor(o.Stream); o != origins[key] || !own || floor > o.Sequence {
					t.Errorf("at parallelism %d, %s has the origin %v and the floor %d, %t; want %v", n, key, o, floor, own, origins[key])
				}
			})
		}
	}
	subtasks[0].Restart(1)
	if len(distinct) != keys || len(subtasks[0].Take("r1")) > 0 {
		t.Errorf("%d keys have %d origins, or acknowledged results were sent again", keys, len(distinct))
	}
}

// A subtask that continued the old stream would raise its floor past the results that others have inherited.
// One that numbered its results below its inherited ones would raise its own floor past them.
func TestResultsAfterARescaleFollowInNewStreams(t *testing.T) {
	w := nodetest.New(t, chainText("10s"), 2)
	defer w.Close()
	subtasks, rescale := newSubtasks(t, w)
	const keys = 10
	require.NoError(t, rescale(1, 1000))
	first := subtasks[0]
	first.Restart(1)
	for k := range keys {
		first.Feed(0, item(k, k, 1, 1))
	}
	first.Close()
	var old origin.Stream
	sendResults(t, w, first, keys, false, func(_ string, o origin.Origin, _ origin.Output) { old = o.Stream })
	require.NoError(t, rescale(2, 1000))
	for i, h := range subtasks[:2] {
		h.Restart(1) // sends the inherited results, which the harness acknowledges
		h.Take("r1")
		h.Restart(1)
		if floor, own := h.Upstream.Output().Floor(old); own || floor < keys {
			t.Errorf("subtask %d continues at number %d; in the old stream: %t", i, floor, own)
		}
		h.Close()
	}
}
