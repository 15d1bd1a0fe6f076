// SPDX-License-Identifier: Apache-2.0

package memaccount

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/test/kit/require"
)

const mib = 1 << 20

// newTestNode returns a node with a capacity of 240 MiB. Its tiers end at 120 and 210 MiB, and one database
// stops at 180.
func newTestNode() *Node { return NewNode(Config{HeapBytes: 400 * mib}) }

func openIn(n *Node, database string, processID uint32) *Account {
	a := n.OpenSession(Client{User: "ann", ProcessID: processID})
	a.SetDatabase(database)
	return a
}

func holding(t *testing.T, n *Node, database string, bytes int64) *Account {
	t.Helper()
	a := openIn(n, database, 0)
	require.NoError(t, a.Reserve(t.Context(), bytes))
	return a
}

// reserveLater starts a reservation, and returns once that waits or has ended.
func reserveLater(ctx context.Context, a *Account, bytes int64) <-chan error {
	result := make(chan error, 1)
	go func() { result <- a.Reserve(ctx, bytes) }()
	synctest.Wait()
	return result
}

func TestBalancesAddUp(t *testing.T) {
	n := newTestNode()
	session := openIn(n, "shop", 1)
	statement := session.Open()
	cursor := statement.Session().Open()
	statement.Charge(100)
	require.NoError(t, cursor.Resize(t.Context(), 50))
	require.NoError(t, cursor.Resize(t.Context(), 30))
	require.Equal(t, session.Held(), 130)

	statement.Release(1000)
	session.SetDatabase("billing")
	require.Equal(t, fmt.Sprint(n.Usage().Databases), "map[billing:30]")

	session.Close()
	cursor.Charge(10)
	session.Open().Charge(10)
	require.Equal(t, n.Usage().Held, 0)
	require.Equal(t, len(n.Usage().Databases), 0)
}

func TestANilAccountGrantsEverything(t *testing.T) {
	a := FromContext(t.Context()).Session().Open()
	require.NoError(t, a.Reserve(t.Context(), 1<<60))
	require.Equal(t, a.TryReserve(1<<60), true)
	require.Equal(t, a.Held(), 0)
	a.Close()
}

func TestAReservationThatCanNeverFitFailsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		err := openIn(newTestNode(), "shop", 1).Reserve(t.Context(), 181*mib)
		require.Equal(t, fault.CodeOf(err), fault.QueryMemory)
		require.Equal(t, time.Since(start), 0)
	})
}

func TestAWaitEndsWithTheLargestHolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode()
		openIn(n, "shop", 7).Charge(150 * mib)
		openIn(n, "billing", 8).Charge(50 * mib)
		other := n.OpenSession(Client{User: "bob", ProcessID: 6})
		other.SetDatabase("shop")
		other.Charge(10 * mib)
		waiter := openIn(n, "shop", 9)
		start := time.Now()
		result := reserveLater(t.Context(), waiter, 20*mib)
		require.Equal(t, waiter.Waiting(), true)

		err := <-result
		require.Equal(t, time.Since(start), DefaultMaxWait)
		require.Equal(t, fault.CodeOf(err), fault.QueryMemory)
		const holders = "pid 7 of ann in shop (150.0 MiB), pid 8 of another database (50.0 MiB), " +
			"pid 6 of another user (10.0 MiB)"
		if !strings.Contains(err.Error(), holders) {
			t.Fatalf("%q lacks %q", err, holders)
		}
		require.Equal(t, waiter.Waiting(), false)
	})
}

func TestAWaitCanBeCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode()
		holding(t, n, "shop", 170*mib)
		ctx, cancel := context.WithCancelCause(t.Context())
		result := reserveLater(ctx, openIn(n, "shop", 2), 20*mib)
		cause := errors.New("cancelled")
		cancel(cause)
		require.Equal(t, <-result, cause)
		require.Equal(t, n.Usage().Waiting, 0)
	})
}

func TestNoDatabaseCanExcludeAnother(t *testing.T) {
	for _, each := range []int64{100 << 10, mib, SmallBytes, 30 * mib} {
		synctest.Test(t, func(t *testing.T) {
			n := newTestNode()
			for _, size := range []int64{each, 30 * mib, SmallBytes, 100 << 10} {
				for openIn(n, "hog", 0).TryReserve(size) {
					time.Sleep(overdraftLease)
				}
			}
			require.Equal(t, openIn(n, "billing", 0).TryReserve(SmallBytes), true)
			require.Equal(t, openIn(n, "hog", 0).TryReserve(SessionAllowance), true)
		})
	}
}

func TestAnAdministratorRunsSmallStatementsOnAFullNode(t *testing.T) {
	n := newTestNode()
	openIn(n, "shop", 1).Charge(240 * mib)
	a := openIn(n, "shop", 2)
	require.Equal(t, a.TryReserve(mib), false)
	a.SetAdministrator(true)
	require.Equal(t, a.TryReserve(mib), true)
	require.Equal(t, a.TryReserve(SmallBytes), false)
}

func TestTheDatabaseThatHoldsLeastGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode()
		holding(t, n, "shop", 110*mib)
		running := holding(t, n, "shop", 70*mib)
		older, younger := openIn(n, "shop", 1), openIn(n, "billing", 2)
		olderResult := reserveLater(t.Context(), older, 60*mib)
		youngerResult := reserveLater(t.Context(), younger, 60*mib)

		running.Close()
		require.NoError(t, <-youngerResult)
		require.Equal(t, older.Waiting(), true)
		younger.Close()
		require.NoError(t, <-olderResult)
	})
}

func TestAnIdleSessionLosesTheOverdraft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode()
		holding(t, n, "shop", 130*mib)
		start := time.Now()
		holding(t, n, "shop", 20*mib)
		require.Equal(t, time.Since(start), overdraftLease)
	})
}

func TestAWaiterThatHoldsWhatAnOlderOneNeedsFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode()
		oldest, middle, youngest := holding(t, n, "shop", 40*mib), holding(t, n, "shop", 40*mib), holding(t, n, "shop", 40*mib)
		require.NoError(t, oldest.Reserve(t.Context(), 60*mib))
		middleResult := reserveLater(t.Context(), middle, 10*mib)
		youngestResult := reserveLater(t.Context(), youngest, 10*mib)
		start := time.Now()
		oldestResult := reserveLater(t.Context(), oldest, 10*mib)

		require.Equal(t, fault.CodeOf(<-youngestResult), fault.QueryMemory)
		youngest.Close()
		require.NoError(t, <-oldestResult)
		oldest.Close()
		require.NoError(t, <-middleResult)
		require.Equal(t, time.Since(start), 0)
	})
}

func TestPipelinesReduceTheCapacity(t *testing.T) {
	var pipelines int64
	n := NewNode(Config{HeapBytes: 400 * mib, Pipelines: func() int64 { return pipelines }})
	for _, c := range [][2]int64{{0, 240}, {100, 140}, {300, 100}} {
		pipelines = c[0] * mib
		require.Equal(t, n.Usage().Capacity, c[1]*mib)
	}
}

func TestTheHintFitsWhatHoldsTheMemory(t *testing.T) {
	for _, c := range []struct {
		pipelines, other int64
		hint             string
	}{{120, 10, "--state-memory"}, {10, 120, "pg_terminate_backend"}} {
		synctest.Test(t, func(t *testing.T) {
			n := NewNode(Config{HeapBytes: 400 * mib, Pipelines: func() int64 { return c.pipelines * mib }})
			n.OpenSession(Client{User: "bob"}).Charge(c.other * mib)
			err := <-reserveLater(t.Context(), openIn(n, "shop", 9), 130*mib)
			list, _ := errors.AsType[fault.Diagnostics](err)
			if len(list) != 1 || !strings.Contains(list[0].Hint, c.hint) ||
				!strings.Contains(list[0].Message, "a connection in no database") {
				t.Errorf("%+v: got %+v", c, list)
			}
		})
	}
}

// Statements that grow in steps, and would each fit beside the first tier, all finish.
func TestGrowingStatementsFinishWithinTheCapacity(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			n := newTestNode()
			var statements sync.WaitGroup
			for i := range uint64(40) {
				random := rand.New(rand.NewPCG(seed, i))
				statements.Go(func() {
					a := openIn(n, fmt.Sprint("d", random.IntN(3)), 0)
					defer a.Close()
					for range 1 + random.IntN(8) {
						err := a.Reserve(t.Context(), random.Int64N(5*mib))
						usage := n.Usage()
						if err != nil || usage.Held > usage.Capacity {
							t.Errorf("seed %d: error %v, usage %+v", seed, err, usage)
						}
						time.Sleep(time.Duration(random.IntN(20)) * time.Millisecond)
					}
				})
			}
			statements.Wait()
			require.Equal(t, n.Usage().Held, 0)
		})
	}
}

func TestTheLastResortCancelsTheLargestSessionsInTurn(t *testing.T) {
	n := newTestNode()
	var cancelled []int64
	for _, size := range []int64{mib, 2 * mib, SessionAllowance} {
		n.OpenSession(Client{Cancel: func(error) { cancelled = append(cancelled, size) }}).Charge(size)
	}
	var log bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&log, nil))

	n.cancelCulprit(350*mib, logger)
	require.Equal(t, len(cancelled), 0)
	for range 3 {
		n.cancelCulprit(380*mib, logger)
	}
	require.Equal(t, fmt.Sprint(cancelled), fmt.Sprint([]int64{2 * mib, mib}))
	require.Equal(t, strings.Count(log.String(), "the heap is nearly full"), 2)
	require.Equal(t, n.Usage().Cancelled, 2)
}

func TestTheLastResortSparesClientsIfPipelinesFillTheHeap(t *testing.T) {
	n := NewNode(Config{HeapBytes: 400 * mib, Pipelines: func() int64 { return 300 * mib }})
	n.OpenSession(Client{Cancel: func(error) { t.Error("the statement was cancelled") }}).Charge(50 * mib)
	n.cancelCulprit(380*mib, slog.New(slog.DiscardHandler))
}

func TestARefusalConstrainsASessionUntilTheAccountIsClosed(t *testing.T) {
	session := openIn(newTestNode(), "shop", 1)
	sort, scan := session.Open(), session.Open()
	require.Equal(t, scan.Constrained(), false)
	for range 2 {
		require.Equal(t, sort.TryReserve(200*mib), false)
	}
	require.Equal(t, scan.Constrained(), true)
	sort.Close()
	require.Equal(t, scan.Constrained(), false)
}

func TestAMeterReleasesOnlyWhatItHasReserved(t *testing.T) {
	a := openIn(newTestNode(), "shop", 1)
	a.Charge(100)
	m := NewMeter(NewContext(t.Context(), a))
	require.Equal(t, m.Reserve(mib, true), true)
	require.Equal(t, m.Reserve(mib, false), true)
	require.Equal(t, m.Reserve(200*mib, false), false)
	require.NoError(t, m.Err())
	require.Equal(t, m.Reserve(200*mib, true), false)
	require.Equal(t, fault.CodeOf(m.Err()), fault.QueryMemory)
	require.Equal(t, a.Held(), 100+2*mib)
	for range 2 {
		m.Release()
		require.Equal(t, a.Held(), 100)
	}
}

func TestWaitsOfAStatementAddUp(t *testing.T) {
	for _, c := range []struct {
		name          string
		runs, left    time.Duration
		sameStatement bool
	}{
		{"at once", 0, 10 * time.Second, true},
		{"after some work", 5 * time.Second, 15 * time.Second, true},
		{"much later", time.Hour, DefaultMaxWait, true},
		{"the next statement", 0, DefaultMaxWait, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newTestNode()
			other, session := openIn(n, "other", 1), openIn(n, "shop", 2)
			ctx := NewContext(t.Context(), session.Open())
			other.Charge(240 * mib)
			first := reserveLater(ctx, FromContext(ctx).Open(), 10*mib)
			time.Sleep(20 * time.Second)
			other.Release(240 * mib)
			require.NoError(t, <-first)

			time.Sleep(c.runs)
			if !c.sameStatement {
				ctx = NewContext(t.Context(), session.Open())
			}
			other.Charge(240 * mib)
			start := time.Now()
			err := session.Open().Reserve(ctx, 10*mib)
			if waited := time.Since(start); fault.CodeOf(err) != fault.QueryMemory || waited != c.left {
				t.Errorf("%s: got %v after %v, want a refusal after %v", c.name, err, waited, c.left)
			}
		})
	}
}

func TestOverlappingStatementsKeepTheirClients(t *testing.T) {
	n := newTestNode()
	session := openIn(n, "shop", 0)
	var cancelled []uint32
	start := func(processID uint32, bytes int64) (end func()) {
		statement := session.Open()
		statement.Charge(bytes)
		cancel := func(error) { cancelled = append(cancelled, processID) }
		return statement.Describe(Client{User: "ann", ProcessID: processID, Cancel: cancel})
	}
	expect := func(holder string) {
		t.Helper()
		got, _, _ := strings.Cut(n.largestHolders(session.session), " of ann")
		require.Equal(t, got, holder)
		n.cancelCulprit(400*mib, slog.New(slog.DiscardHandler))
	}

	endMedium, endLarge, endSmall := start(1, 10*mib), start(2, 100*mib), start(3, mib)
	start(4, 0)()
	expect("pid 2")
	endLarge()
	expect("pid 1")
	endSmall()
	endMedium()
	expect("a connection")
	require.Equal(t, fmt.Sprint(cancelled), "[2 1]")
}
