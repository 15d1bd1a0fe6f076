// SPDX-License-Identifier: Apache-2.0

package invoker_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/invoker"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
	"github.com/nervix-go/nervix/test/kit/tallyguest"
)

const program = `CREATE SCHEMA item (id I64); CREATE SCHEMA numbered (id I64, n I64); CREATE SCHEMA key (k I64);
	CREATE SCHEMA failure (id I64 OPTIONAL); CREATE BRANCH by_k SCHEMA key TTL NONE; CREATE RESOURCE guests;
	CREATE RELAY items SCHEMA item BRANCHED BY by_k; CREATE RELAY results SCHEMA numbered BRANCHED BY by_k;
	CREATE RELAY failures SCHEMA failure BRANCHED BY by_k;
	CREATE INVOKER i FROM items USING RESOURCE guests VERSION 1 FILE 'g' MAX FUEL 100000000 MAX MEMORY 4MiB
	  TO results ON MESSAGE ERROR SEND TO failures SET id = input.id;`

// The keys and ids that select a behavior of the guest.
const (
	counts, holds, keepsLast, countsKept, watches, watchesByClock, ticks = 0, 1, 5, 6, 7, 8, 9

	// These are like watches, but request no timeout in create.
	forgets, renewsInRestore, savesHandle       = 1_000_000_007, 2_000_000_007, 3_000_000_007
	countsCalls, escalates, renewsEachRow       = 4_000_000_007, 5_000_000_007, 6_000_000_007
	renewsAtOnce, renewsByClock, trapsIfUnknown = 7_000_000_007, 8_000_000_007, 9_000_000_007

	invalid, traps, resets = -1, -2, -3
)

const minute = int64(time.Minute)

type fixture struct {
	*statefultest.Harness
	t    *testing.T
	log  *nodetest.Logs
	lost *lossCounter
}

type lossCounter struct{ atomic.Uint64 }

func (c *lossCounter) Record(_ ident.Ref, u loss.Update, _ func()) (wait bool) {
	c.Add(u.Count)
	return false
}

func start(t *testing.T, config invoker.Config) fixture { return startProgram(t, config, program) }

func startProgram(t *testing.T, config invoker.Config, program string) fixture {
	w := nodetest.New(t, program, 2)
	t.Cleanup(w.Close)
	log := new(nodetest.Logs)
	config.Plan, config.Log = model.Find[model.Invoker](w.Graph, "i"), slog.New(slog.NewTextHandler(log, nil))
	f := fixture{statefultest.New(t, w, &config.Plan.Node, invoker.Spec(config), 1), t, log, new(lossCounter)}
	f.Losses = f.lost
	f.Restart(2)
	return f
}

func row(key, id int, at int64) statefultest.Row {
	return statefultest.Row{Key: []string{fmt.Sprint(key)}, Values: fmt.Sprint(id), Time: at}
}

// feed passes rows whose event times are their ids.
func (f fixture) feed(key int, ids ...int) {
	var rows []statefultest.Row
	for _, id := range ids {
		rows = append(rows, row(key, id, int64(id)))
	}
	f.Feed(0, rows...)
}

func (f fixture) expect(relay ident.Name, want string) {
	f.t.Helper()
	var got []string
	for _, out := range f.Take(relay) {
		got = append(got, out.Values)
	}
	require.Equal(f.t, strings.Join(got, " "), want)
}

func TestInvoker(t *testing.T) {
	config := tallyguest.Config(t, 3)
	for name, test := range map[string]func(fixture){
		"idle guests make room":           testEviction,
		"a failing timeout is dropped":    testFailingTimeout,
		"equal delays keep their order":   testEqualDelays,
		"restore adds no timeouts":        testDerivedTimeouts,
		"guests with rows make room":      testEvictionWithRows,
		"held rows are not recounted":     testNoHarmfulEviction,
		"a periodic timeout continues":    testInheritedTimeouts,
		"held rows":                       testHeldRows,
		"each delay has its own deadline": testTwoTimeouts,
		"message errors and resets":       testErrorsAndResets,
		"timeouts keep their deadlines":   testRestoredTimeouts,
	} {
		t.Run(name, func(t *testing.T) { test(start(t, config)) })
	}
	for _, behavior := range []int{watches, forgets, renewsInRestore, savesHandle} {
		t.Run(fmt.Sprint("guests with timeouts make room/", behavior), func(t *testing.T) {
			testEvictionWithTimeouts(start(t, config), behavior)
		})
	}
}

func testEviction(f fixture) {
	f.feed(holds, 9)
	for round := 1; round <= 3; round++ {
		for key := range 10 {
			f.feed(10*key+counts, 7)
			f.expect("results", fmt.Sprint("7|", round))
		}
	}
	f.SetNow(minute)
	f.expect("results", "9|1")
}

// feedKeys passes a row to each of ten keys with one behavior, which is more than the engine has room for.
func (f fixture) feedKeys(behavior, id int) {
	for key := range 10 {
		f.feed(10*key+behavior, id)
	}
}

func (f fixture) expectFromEachKey(want string) {
	f.t.Helper()
	f.expect("results", strings.TrimSpace(strings.Repeat(want+" ", 10)))
}

func testEvictionWithTimeouts(f fixture, behavior int) {
	f.feedKeys(behavior, 1)
	f.SetNow(minute)
	f.feedKeys(behavior, 1)
	f.Restart(2)
	f.SetNow(3*minute - 1)
	f.expect("results", "")
	f.SetNow(3 * minute)
	f.expectFromEachKey("2|2")
	require.Equal(f.t, f.lost.Load(), 0)
}

func testFailingTimeout(f fixture) {
	f.feed(trapsIfUnknown, 1)
	f.feed(trapsIfUnknown, 1) // the guest no longer knows its first timeout
	f.Restart(1)
	f.SetNow(2 * minute)
	require.Equal(f.t, f.lost.Load(), 1)
}

func testEqualDelays(f fixture) {
	f.feedKeys(renewsEachRow, 1)
	f.SetNow(minute)
	f.feedKeys(renewsEachRow, 1)
	f.Restart(1)
	for _, deadline := range []int64{2 * minute, 3 * minute} {
		f.SetNow(deadline - 1)
		f.expect("results", "")
		f.SetNow(deadline)
		f.expectFromEachKey("2|2")
	}
}

func testDerivedTimeouts(f fixture) {
	f.feed(renewsAtOnce, 1)
	f.feed(renewsByClock, 1)
	f.Restart(1)
	f.SetNow(2 * minute)
	f.SetNow(4 * minute)
	f.expect("results", "1|1 1|1")
}

func testEvictionWithRows(f fixture) {
	const delay = int64(50 * time.Millisecond)
	f.feedKeys(holds, 1)
	f.SetNow(delay - 1)
	f.feedKeys(holds, 2)
	f.expect("results", "")
	f.SetNow(delay)
	f.expectFromEachKey("1|1 2|2")

	f.feedKeys(keepsLast, 1)
	f.feedKeys(keepsLast, 2)
	f.expectFromEachKey("1|1")
	f.Final()
	f.expectFromEachKey("2|2")
}

func testNoHarmfulEviction(f fixture) {
	f.feed(countsKept, 1, 2)
	f.expect("results", "1|1")
	f.feedKeys(counts, 7)
	f.expectFromEachKey("7|1")
	f.feed(countsKept, 3)
	f.expect("results", "2|2")
}

// The guest requests no timeout when it is created, and starts its period anew with its first batch.
func testInheritedTimeouts(f fixture) {
	f.feed(ticks, 1)
	f.Restart(2)
	f.SetNow(2 * minute)
	f.expect("results", "1|1")

	f.Restart(1)
	f.SetNow(3 * minute)
	f.feed(ticks, 1)
	for i, want := range []string{"2|2", "", "2|2", ""} {
		f.SetNow(int64(4+i) * minute)
		f.expect("results", want)
	}
}

func testHeldRows(f fixture) {
	watermark := func() int64 { return f.Upstream.Output().Progress(0, origin.Idleness{}).Time }
	f.SetProgress(100)
	f.feed(holds, 10, 11)
	f.feed(keepsLast, 20, 21, 22)
	f.expect("results", "20|1 21|2")
	f.Restart(3)
	require.Equal(f.t, watermark(), 10)

	f.SetNow(minute)
	f.expect("results", "10|1 11|2")
	require.Equal(f.t, watermark(), 22)

	f.Final()
	f.expect("results", "22|3")
	require.Equal(f.t, watermark(), 100)
}

func TestRedeliveredRowCountsOnce(t *testing.T) {
	f := start(t, tallyguest.Config(t, 3))
	first := row(counts, 1, 1)
	first.Writer, first.Sequence = &origin.Writer{Stream: 99}, 1
	f.Feed(0, first)
	f.Restart(1)
	f.Feed(0, first, row(counts, 2, 2))
	f.expect("results", "1|1 2|2")
}

func TestBadRowBlocksOnlyItsKey(t *testing.T) {
	withoutPolicy, _, _ := strings.Cut(program, "ON MESSAGE ERROR")
	f := startProgram(t, tallyguest.Config(t, 3), withoutPolicy+";")
	f.feed(counts, 1, 2, traps, 3)
	f.expect("results", "1|1 2|2")
	f.Restart(1)
	f.feed(10+counts, 4)
	f.expect("results", "4|1")
	seen := f.Op.Observe()
	require.Equal(f.t, seen.Rows, 2)
	require.Equal(f.t, fault.Has(seen.Blocked, fault.WasmTrap), true)
}

func testErrorsAndResets(f fixture) {
	f.feed(counts, 1, invalid, 2)
	f.expect("failures", "-1")
	f.feed(counts, resets, 3)
	f.expect("results", "1|1 2|2 -3|1 3|2")

	// Neither a reset nor a row that always fails affects the others of its batch.
	f.feed(counts, 4, resets, 5, traps, 6)
	f.expect("results", "4|3 -3|1 5|2 6|3")
	f.expect("failures", "-2")
}

// A guest whose key is negative also has a periodic timeout, which must not move its alarm.
func testTwoTimeouts(f fixture) {
	f.feed(-watches, 1)
	f.SetNow(minute / 2)
	f.Restart(1)
	f.SetNow(2*minute - 1)
	f.expect("results", "")
	f.SetNow(2 * minute)
	f.expect("results", "1|1")
}

func testRestoredTimeouts(f fixture) {
	f.feed(watches, 1)
	f.SetNow(minute / 2)
	f.Restart(1)
	f.SetNow(2*minute - 1)
	f.expect("results", "")
	f.SetNow(2 * minute)
	f.expect("results", "1|1")

	// A deadline just after a restart waits for the rows of the outage.
	f.feed(watches, 1)
	f.SetNow(4*minute - 1)
	f.Restart(2)
	f.SetNow(4 * minute)
	f.expect("results", "")
	f.SetNow(5 * minute)
	f.expect("results", "2|2")
}

// The alarms of a replay and their times depend neither on the lag behind the clock nor on restarts.
func TestReplayIsDeterministic(t *testing.T) {
	config := tallyguest.Config(t, 3)
	config.Pacing = invoker.Paced
	for seed := range soak.Seeds(5, 200) {
		f, random := start(t, config), rand.New(rand.NewPCG(seed, 0))
		var want []statefultest.Output
		var now, at int64
		for count := 0; count < 100; {
			var rows []statefultest.Row
			for range 1 + random.IntN(10) {
				rows = append(rows, row(watches, 1, at))
				count++
				gap := random.Int64N(4) * minute
				if alarm := at + 2*minute; at+gap > alarm {
					values := fmt.Sprint(count, "|", count)
					want = append(want, statefultest.Output{Key: `{"k":7}`, Values: values, Low: alarm, High: alarm})
				}
				at += gap
			}
			now = max(now, at+random.Int64N(30*minute))
			f.SetNow(now)
			f.Feed(0, rows...)
			if random.IntN(4) == 0 {
				f.Restart(1 + random.IntN(3))
			}
			f.SetProgress(at - 1)
		}
		if got := f.Take("results"); !slices.Equal(got, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}

		require.Equal(t, f.log.String(), "")
		f.feed(watchesByClock, 1, 2)
		require.Equal(t, f.log.Count("timeouts", "reads the clock"), 1)
		f.Close()
	}
}

func TestPartlyPacedInputWarns(t *testing.T) {
	config := tallyguest.Config(t, 3)
	config.Pacing = invoker.PartlyPaced
	f := start(t, config)
	f.feed(watches, 1)
	require.Equal(t, f.log.Count("timeouts", "straight from one table"), 1)
}
