// SPDX-License-Identifier: Apache-2.0

package stateful_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/test/kit/require"
)

func harness(t *testing.T, text string, laneCount int) (*statefultest.Harness, *nodetest.World) {
	w := nodetest.New(t, text, laneCount)
	t.Cleanup(w.Close)
	plan, spec := operatorOf(w.Graph, "o0")
	return statefultest.New(t, w, plan, spec, 1), w
}

func item(key, id, n int, seconds int64) statefultest.Row {
	return statefultest.Row{Key: []string{fmt.Sprint(key)}, Values: fmt.Sprintf("%d|%d", id, n), Time: seconds * second}
}

func from(w *origin.Writer, sequence uint64, r statefultest.Row) statefultest.Row {
	r.Writer, r.Sequence = w, sequence
	return r
}

func wantRows(t *testing.T, got []statefultest.Output, want ...string) {
	t.Helper()
	var texts []string
	for _, out := range got {
		texts = append(texts, strings.Trim(out.Key, `{"k:}`)+" "+out.Values)
	}
	slices.Sort(texts)
	slices.Sort(want)
	if !slices.Equal(texts, want) {
		t.Errorf("got %q, want %q", texts, want)
	}
}

func TestTTLEmitsAndDropsIdleBranches(t *testing.T) {
	h, _ := harness(t, strings.Replace(chainText("10s"), "TTL 1000d", "TTL 1m", 1), 3)
	h.Feed(0, item(1, 1, 5, 100), item(2, 2, 7, 100))
	h.SetNow(30 * second)
	h.Feed(0, item(2, 3, 1, 101))
	h.Restart(2)
	h.SetNow(60*second - 1)
	wantRows(t, h.Take("r1"))
	h.SetNow(60 * second)
	wantRows(t, h.Take("r1"), "1 100|5")
	if o := h.Op.Observe(); o.Branches != 1 || o.Rows != 2 || o.Partial != 1 {
		t.Errorf("after the first eviction: %+v", o)
	}
}

func TestMaxInstancesEvictsLeastRecentlyUsedAcrossLanes(t *testing.T) {
	const limit = 5
	h, _ := harness(t, strings.Replace(chainText("10s"), "TTL 1000d", "TTL 1000d MAX INSTANCES 5 EVICT LRU", 1), 4)
	random, sums := rand.New(rand.NewPCG(1, 1)), map[int]int{}
	var order []int
	for i := range 150 {
		if i%40 == 39 {
			h.Restart(1 + random.IntN(8))
		}
		key := random.IntN(12)
		h.SetNow(int64(i) * second)
		h.Feed(0, item(key, i, 1, 100))
		sums[key]++
		var want []string
		if order = append(slices.DeleteFunc(order, func(k int) bool { return k == key }), key); len(order) > limit {
			want = []string{fmt.Sprintf("%d 100|%d", order[0], sums[order[0]])}
			sums[order[0]], order = 0, order[1:]
		}
		for len(want) > 0 && h.Op.Observe().Branches > limit { // units wake each other
			h.Settle()
		}
		h.Settle()
		wantRows(t, h.Take("r1"), want...)
		if t.Failed() {
			t.Fatalf("at row %d", i)
		}
	}
}

func TestResetKeepsOriginsAndWatermark(t *testing.T) {
	h, w := harness(t, chainText("10s"), 3)
	writer := &origin.Writer{Stream: 7}
	h.Feed(0, from(writer, 0, item(1, 1, 5, 100)))
	h.SetProgress(95 * second)
	h.Plan, h.Spec = operatorOf(nodetest.Graph(t, chainText("30s")), "o0")
	h.Close()
	h.Upstream.Set(origin.Progress{})
	h.Restart(2)
	if o := h.Op.Observe(); o.Branches != 0 || o.Rows != 0 || o.Watermark != 92*second || w.Logs.Count("is reset", "rows=1") != 1 {
		t.Errorf("after the reset: %+v\n%s", o, w.Logs)
	}
	h.Feed(0, from(writer, 0, item(1, 1, 5, 100)), from(writer, 1, item(1, 2, 7, 101)))
	h.Restart(3)
	h.Final()
	wantRows(t, h.Take("r1"), "1 90|7")
}

func TestResetRemovesTheKeysOfADeduplicator(t *testing.T) {
	h, _ := harness(t, chainText("dedup"), 2)
	h.Feed(0, item(1, 1, 5, 0), item(2, 2, 5, 0))
	h.Take("r1")
	changed := *h.Plan
	changed.State[1]++
	h.Plan = &changed
	h.Restart(3)
	if h.Op.Observe().Keys != 0 {
		t.Errorf("after the reset: %+v", h.Op.Observe())
	}
}

func TestRowsOfWindowClosedByFinalAreLateInNextRun(t *testing.T) {
	h, _ := harness(t, chainText("10s"), 2)
	h.Feed(0, item(1, 1, 5, 100))
	h.Final()
	wantRows(t, h.Take("r1"), "1 100|5")
	h.Close()
	h.Upstream.Set(origin.Progress{})
	h.Restart(3)
	h.Feed(0, item(1, 2, 1, 109), item(1, 3, 1, 110))
	wantRows(t, h.Take("late"), "1 2")
}

func TestSettledOriginsLeaveTheStore(t *testing.T) {
	h, _ := harness(t, chainText("10s"), 3)
	writer := &origin.Writer{Stream: 7}
	for i := range 20 {
		h.Feed(0, from(writer, uint64(i)<<20, item(i, i, 1, 100)))
	}
	h.Restart(5)
	h.Final()
	before := h.Op.Observe().Bytes
	h.Upstream.SetFloor(7, origin.Ended)
	h.SetNow(second)
	h.Restart(5)
	if after := h.Op.Observe().Bytes; after > before-5*20*origin.KeyBytes {
		t.Errorf("the state has %d bytes, and had %d with the origins", after, before)
	}
}

func TestDeduplicatorAgreesWithModel(t *testing.T) {
	// req: R-011 half: only the deduplicator
	text := strings.NewReplacer("100d", "10s", "TTL 1000d", "TTL 1s MAX INSTANCES 1 EVICT LRU").Replace(chainText("dedup"))
	for seed := range uint64(4) {
		h, _ := harness(t, text, 2)
		random, first := rand.New(rand.NewPCG(seed, 2)), map[[2]int]int64{}
		h.Upstream.Anonymous = seed%2 == 1
		for now, n := int64(0), 0; now < 60; now += random.Int64N(3) {
			h.SetNow(now * second)
			if random.IntN(8) == 0 {
				h.Restart(1 + random.IntN(5))
			}
			var rows []statefultest.Row
			var want []string
			for range random.IntN(12) {
				key := [2]int{random.IntN(4), random.IntN(6)}
				n++
				rows = append(rows, item(key[0], key[1], n, 0))
				if at, ok := first[key]; !ok || now > at+10 { // a duplicate does not extend the time
					first[key], want = now, append(want, fmt.Sprintf("%d %d|%d", key[0], key[1], n))
				}
			}
			h.Feed(0, rows...)
			wantRows(t, h.Take("r1"), want...)
			if t.Failed() || len(h.Failed()) > 0 {
				t.Fatalf("seed %d at %d s", seed, now)
			}
		}
		h.SetNow(100 * second)
		if o := h.Op.Observe(); o.Keys != 0 || o.Branches != 0 {
			t.Errorf("after all keys have expired: %+v", o)
		}
	}
}

func TestDeduplicatorWinnerPassesAgain(t *testing.T) {
	h, _ := harness(t, chainText("dedup"), 2)
	old, next := &origin.Writer{Stream: 7}, &origin.Writer{Stream: 8}
	h.Feed(0, from(old, 0, item(1, 1, 10, 0)), from(old, 1, item(1, 1, 11, 0)), from(old, 2, item(1, 2, 12, 0)))
	wantRows(t, h.Take("r1"), "1 1|10", "1 2|12")
	h.Restart(3)
	h.Feed(0, from(old, 1, item(1, 1, 11, 0)), from(old, 0, item(1, 1, 10, 0)))
	wantRows(t, h.Take("r1"), "1 1|10")

	// The source's content changed before row 2 was acknowledged, so that row may never have arrived.
	h.Upstream.Abandon(7, 2)
	h.Feed(0, from(next, 0, item(1, 1, 20, 0)), from(next, 1, item(1, 2, 21, 0)), from(next, 2, item(1, 2, 22, 0)))
	wantRows(t, h.Take("r1"), "1 2|21")
}

func TestDeduplicatorComparesNullsAndNaNAndRoutesFailedKeys(t *testing.T) {
	h, _ := harness(t, `
CREATE SCHEMA s (x F64 OPTIONAL, d I64);
CREATE RELAY a SCHEMA s UNBRANCHED;
CREATE RELAY b SCHEMA s UNBRANCHED;
CREATE RELAY out SCHEMA s UNBRANCHED;
CREATE DEDUPLICATOR o0 FROM a, b DEDUPLICATE ON input.x, 1 / input.d MAX TIME 1h
  TO out INHERIT ALL FLUSH IMMEDIATE ON MESSAGE ERROR LOG;`, 2)
	writer := &origin.Writer{Stream: 7}
	for input := range 2 { // one source row on two inputs is two rows
		for i, values := range []string{"NaN|1", "NaN|1", nodetest.Null + "|1", nodetest.Null + "|1", "0|1", "-0|1", "5|0"} {
			h.Feed(input, statefultest.Row{Values: values, Writer: writer, Sequence: uint64(i)})
		}
	}
	wantRows(t, h.Take("out"), " NaN|1", " "+nodetest.Null+"|1", " 0|1")
	if failed := h.Failed(); len(failed) != 2 || failed[0].Values != "5|0" {
		t.Errorf("failed rows: %v", failed)
	}
}

// manual is an operator whose outputs wait for the test. It must be used in a synctest bubble.
type manual struct {
	t      *testing.T
	world  *nodetest.World
	disk   *statefultest.Disk
	up     statefultest.Upstream
	clock  statefultest.Clock
	exec   *lanes.Executor
	op     *stateful.Operator
	out    chan *batch.Batch
	failed chan error
	writer origin.Writer
	next   uint64
}

func withManual(t *testing.T, text string, use func(*manual)) {
	synctest.Test(t, func(t *testing.T) {
		m := &manual{
			t: t, world: nodetest.New(t, text, 1), disk: statefultest.NewDisk(), writer: origin.Writer{Stream: 7},
			out: make(chan *batch.Batch, 1000), failed: make(chan error, 10),
		}
		defer m.world.Close()
		defer m.kill()
		require.NoError(t, m.restart(m.world.Graph))
		use(m)
	})
}

func (m *manual) kill() {
	if m.op == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	statefultest.Stop(ctx, m.op)
	_ = m.exec.Close(context.Background())
	for len(m.out) > 0 {
		(<-m.out).Fail(errInjected)
	}
}

func (m *manual) restart(g *model.Graph) (err error) {
	m.kill()
	m.exec = lanes.New(1)
	plan, spec := operatorOf(g, "o0")
	m.op, err = statefultest.Start(m.world, stateful.Config{
		Setup: runtime.Setup{Plan: plan, Lanes: m.exec, Clock: &m.clock}, Spec: spec, Upstream: &m.up, Open: m.disk.Open,
		Fail: func(err error) { m.failed <- err },
	}, func(_ *model.Relay, b *batch.Batch) { m.out <- b })
	m.wait(time.Millisecond)
	return err
}

func (m *manual) wait(d time.Duration) {
	m.op.Wake()
	time.Sleep(d)
	synctest.Wait()
}

// fate receives the failures of a batch once it has settled.
type fate chan []bool

func (fate) BlockFailed(*ack.Block)      {}
func (f fate) BlockSettled(b *ack.Block) { f <- statefultest.FailedMembers(b) }

func (m *manual) feed(rows ...statefultest.Row) fate {
	f := make(fate, 1)
	m.offer(f, rows)
	m.wait(time.Millisecond)
	return f
}

func (m *manual) offer(owner ack.Owner, rows []statefultest.Row) {
	for i := range rows {
		rows[i] = from(&m.writer, m.next, rows[i])
		m.next++
	}
	relay := m.world.Graph.Relay("r0")
	bundles := statefultest.Bundles(m.world, m.exec, relay, rows, func([]int) ack.Owner { return owner })
	m.op.Node().Input(0).Offer(bundles[0], 0)
}

func (m *manual) take(want ...string) *batch.Batch {
	m.t.Helper()
	if len(m.out) != 1 {
		m.t.Fatalf("%d batches were sent, want one with %q", len(m.out), want)
	}
	b := <-m.out
	wantRows(m.t, statefultest.Outputs(b), want...)
	return b
}

func (m *manual) wantFate(f fate, failed ...bool) {
	m.t.Helper()
	m.wait(time.Millisecond)
	var got []bool
	if len(f) > 0 {
		got = <-f
	}
	if !slices.Equal(got, failed) {
		m.t.Errorf("failed rows: %v, want %v", got, failed)
	}
}

func TestNothingLeavesBeforeItsCommit(t *testing.T) {
	withManual(t, chainText("dedup"), func(m *manual) {
		m.disk.Do(func(d *keyed.Memory) { d.Manual = true })
		winner, duplicate := m.feed(item(1, 1, 10, 0)), m.feed(item(1, 1, 11, 0))
		m.wantFate(duplicate)
		if len(m.out) > 0 || !m.op.Activity().Has(runtime.Applying) {
			t.Fatal("the winner was forwarded before its key was durable")
		}
		m.disk.Do(func(d *keyed.Memory) {
			d.Manual = false
			d.Sync(1)
		})
		m.wantFate(duplicate, false)
		m.wantFate(winner)
		m.take("1 1|10").Settle()
		m.wantFate(winner, false)
	})
}

func TestBufferedInputIsAppliedInOrderOrDiscarded(t *testing.T) {
	for _, dropped := range []bool{false, true} {
		withManual(t, chainText("dedup"), func(m *manual) {
			end := m.op.BufferInput(true)
			all := []fate{m.feed(item(1, 1, 10, 0)), m.feed(item(1, 2, 11, 0)), m.feed(item(1, 2, 12, 0))}
			for _, f := range all {
				m.wantFate(f)
			}
			if len(m.out) > 0 || m.op.Activity().Has(runtime.Applying) {
				t.Fatal("the operator works on its input")
			}

			if dropped {
				m.op.DiscardInput()
			}
			end()
			m.wait(time.Second)
			var values []string
			for len(m.out) > 0 {
				b := <-m.out
				for _, row := range statefultest.Outputs(b) {
					values = append(values, row.Values)
				}
				b.Settle()
			}
			if want := map[bool]string{false: "1|10 2|11"}[dropped]; strings.Join(values, " ") != want {
				t.Errorf("got %q, want %q", values, want)
			}
			for _, f := range all {
				m.wantFate(f, false)
			}
		})
	}
}

func TestDuplicatesWithoutOriginsShareTheirWinnersOutcome(t *testing.T) {
	withManual(t, chainText("dedup"), func(m *manual) {
		m.up.Anonymous = true
		winners := m.feed(item(1, 1, 10, 0), item(1, 2, 20, 0))
		b := m.take("1 1|10", "1 2|20")
		duplicates := m.feed(item(1, 1, 11, 0), item(1, 2, 21, 0))
		m.wantFate(duplicates)
		b.Lineage.FailRows([]uint32{1}, errInjected)
		b.Settle()
		m.wantFate(winners, false, true)
		m.wantFate(duplicates, false, true)

		m.feed(item(1, 1, 12, 0), item(1, 2, 22, 0))
		b = m.take("1 2|22")
		if err := m.restart(m.world.Graph); err != nil { // before that row is acknowledged
			t.Fatal(err)
		}
		b.Fail(errInjected)
		m.feed(item(1, 1, 13, 0), item(1, 2, 23, 0))
		m.take("1 2|23").Settle()
	})
}

func TestFailedResultsAreResentAloneAndHoldTheOutput(t *testing.T) {
	withManual(t, chainText("10s"), func(m *manual) {
		m.feed(item(1, 1, 5, 100), item(1, 2, 7, 110))
		m.up.Set(origin.Progress{Time: 200 * second, Known: true})
		m.wait(time.Millisecond)
		b := m.take("1 100|5", "1 110|7")
		for attempt := range ack.BlockedAfter {
			b.Lineage.FailRows([]uint32{uint32(b.Rows() - 1)}, errInjected)
			b.Settle()
			m.wait(101 * time.Millisecond << attempt)
			b = m.take("1 110|7")
		}
		if p := m.up.Output().Progress(0, origin.Idleness{}); p.Time >= 120*second || m.op.Observe().Blocked == nil || !m.op.Busy() {
			t.Errorf("with a result that keeps failing: %+v, %+v", p, m.op.Observe())
		}
		b.Settle()
		m.wait(time.Millisecond)
		if p := m.up.Output().Progress(0, origin.Idleness{}); p.Time != 197*second || m.op.Observe().Blocked != nil || m.op.Busy() {
			t.Errorf("after its acknowledgement: %+v, %+v", p, m.op.Observe())
		}
	})
}

func TestOutboxOutlastsChanges(t *testing.T) {
	withManual(t, chainText("10s"), func(m *manual) {
		m.feed(item(1, 1, 5, 100))
		m.up.Set(origin.Progress{Time: 200 * second, Known: true})
		m.wait(time.Millisecond)
		other := strings.Replace(chainText("30s"), "SUM(input.n)", "SUM(input.n) + 1", 1)
		require.NoError(t, m.restart(nodetest.Graph(t, other)))
		m.take("1 100|5").Fail(errInjected)

		require.NoError(t, m.restart(nodetest.Graph(t, strings.ReplaceAll(other, "r1", "elsewhere"))))
		if m.op.Counts().Rejected["undeliverable"] != 1 || m.world.Logs.Count("cannot be sent", "relay=r1", "rows=1") != 1 || m.op.Busy() {
			t.Errorf("a result without a route: %v\n%s", m.op.Counts().Rejected, m.world.Logs)
		}

		// The route returns. The floor has passed the result's number, so it needs a new one.
		for range 2 {
			require.NoError(t, m.restart(nodetest.Graph(t, other)))
			var rows origin.Rows
			b := m.take("1 100|5")
			rows.Read(b.Lineage, 1, true)
			if rows.Origins[0].Sequence != 1 || rows.Settled(0) {
				t.Errorf("the result has the origin %+v", rows.Origins[0])
			}
			b.Fail(errInjected)
		}
	})
}

func TestFullOutboxAppliesBackpressure(t *testing.T) {
	withManual(t, `
CREATE SCHEMA s (n I64, text STRING);
CREATE RELAY r0 SCHEMA s UNBRANCHED;
CREATE RELAY r1 SCHEMA s UNBRANCHED;
CREATE REORDERER o0 FROM r0 BY input.n MAX TIME 1s
  TO r1 SET n = input.n, text = repeat(input.text, 1048576) FLUSH EACH 1h MAX BATCH SIZE 1GiB;`, func(m *manual) {
		var last fate
		for i := 0; last == nil || len(last) > 0; i++ {
			if i > 6 {
				t.Fatal("the operator keeps taking rows although no result is acknowledged")
			}
			last = m.feed(statefultest.Row{Values: "1|text"})
			m.clock.Add(second)
			m.wait(time.Millisecond)
		}
		for len(m.out) > 0 {
			(<-m.out).Settle()
		}
		m.wantFate(last, false)
	})
}

func TestFailedCommitAcknowledgesNothing(t *testing.T) {
	withManual(t, chainText("10s"), func(m *manual) {
		_, _ = m.disk.Open(context.Background(), 1) // fences the operator's log
		m.wantFate(m.feed(item(1, 1, 5, 100)))
		if len(m.failed) != 1 || !m.op.Busy() {
			t.Errorf("%d failures were reported", len(m.failed))
		}
	})
}

func TestDamagedOrNewerStateRefusesToStart(t *testing.T) {
	for table, value := range map[keyed.Table][]byte{32: {2}, 34: {1, 2, 3}} {
		withManual(t, chainText("10s"), func(m *manual) {
			m.kill()
			logs, _ := m.disk.Open(context.Background(), 1)
			layouts := make([]keyed.Layout, 35)
			layouts[33], layouts[34] = keyed.Ordered, keyed.Ordered
			state, err := keyed.Load(keyed.Config{Layouts: layouts, Log: logs[0]})
			require.NoError(t, err)
			state.Put(keyed.Shared(0), table, nil, value)
			state.Commit(func(error) {})
			if err := m.restart(m.world.Graph); !fault.Has(err, fault.StateUnreadable) {
				t.Errorf("table %d: Start returned %v", table, err)
			}
		})
	}
}

// spareRelays declares the relays a to f.
func spareRelays() (text string) {
	for _, name := range "abcdef" {
		text += fmt.Sprintf("CREATE RELAY %c SCHEMA item BRANCHED BY by_k;\n", name)
	}
	return text
}

// readFrom restarts the operator with inputs from the named relays.
func readFrom(h *statefultest.Harness, laneCount int, relays ...ident.Name) {
	plan := *h.Plan
	plan.Inputs = nil
	for _, name := range relays {
		in := h.Plan.Inputs[0]
		relay := *in.Relay
		relay.Ref.Name, in.Relay = name, &relay
		plan.Inputs = append(plan.Inputs, in)
	}
	h.Plan = &plan
	h.Restart(laneCount)
}

func TestInputThatReplacesAnotherKeepsItsOrigins(t *testing.T) {
	h, _ := harness(t, chainText("10s")+spareRelays(), 2)
	row := from(&origin.Writer{Stream: 7}, 0, item(1, 1, 1, 100))
	h.Feed(0, row)
	for i, step := range []struct {
		relays []ident.Name
		rows   int64 // held after the row has arrived on every input
	}{
		{[]ident.Name{"b"}, 1},
		{[]ident.Name{"b"}, 1},
		{[]ident.Name{"c"}, 1},
		{[]ident.Name{"r0", "c"}, 2}, // one row on two inputs is two rows
		{[]ident.Name{"c", "d"}, 2},
		{[]ident.Name{"e", "f"}, 4}, // ambiguous, so nothing is skipped
	} {
		readFrom(h, 1+i%3, step.relays...)
		for input := range step.relays {
			h.Feed(input, row)
		}
		if got := h.Op.Observe().Rows; got != step.rows {
			t.Fatalf("from %v: %d rows, want %d", step.relays, got, step.rows)
		}
	}
}

func TestDeduplicatorWinnerPassesAgainOnAReplacedInput(t *testing.T) {
	h, _ := harness(t, chainText("dedup")+spareRelays(), 2)
	writer := &origin.Writer{Stream: 7}
	h.Feed(0, from(writer, 0, item(1, 1, 5, 0)))
	h.Take("r1")
	readFrom(h, 3, "b")
	h.Feed(0, from(writer, 0, item(1, 1, 5, 0)), from(writer, 1, item(1, 1, 6, 0)))
	wantRows(t, h.Take("r1"), "1 1|5")
}

func TestNothingIsCommittedWhileALapseIsPending(t *testing.T) {
	withManual(t, chainText("10s"), func(m *manual) {
		m.up.Lapsing.Store(true)
		row := m.feed(item(1, 1, 10, 0))
		m.wantFate(row)
		m.up.Lapsing.Store(false)
		m.wantFate(row, false)
	})
}
