// SPDX-License-Identifier: Apache-2.0

package store

import (
	"context"
	"io"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/test/kit/require"
)

// A numberedSource returns pages whose values are their number, from 1. The first starts a prefetcher.
type numberedSource struct {
	// replaced has what follows in place of the pages with some numbers.
	replaced   map[int64]func(context.Context) (page, error)
	read, last int64
	closed     bool
}

func (s *numberedSource) next(ctx context.Context) (page, error) {
	s.read++
	if replace := s.replaced[s.read]; replace != nil {
		return replace(ctx)
	}
	p := pageOf(slices.Repeat([]int64{s.read}, prefetchAfterRows)...)
	p.last = s.read == s.last
	return p, nil
}

var numberedPageBytes = pageOf(make([]int64, prefetchAfterRows)...).bytes()

func (s *numberedSource) close() { s.closed = true }

// allowPrefetching lets scans use a prefetcher on a machine with one core.
func allowPrefetching(t *testing.T) {
	before := runtime.GOMAXPROCS(max(runtime.GOMAXPROCS(0), 2))
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
}

func firstValue(ctx context.Context, rows *scanRows) (int64, error) {
	batch, err := rows.Next(ctx)
	if err != nil {
		return 0, err
	}
	return batch.Column(0).(*array.Int64).Value(0), nil
}

func TestPrefetchedScan(t *testing.T) {
	allowPrefetching(t)
	const pages, ahead = 10, prefetchedPages + 1
	wide := func(context.Context) (page, error) { return pageOf(slices.Repeat([]int64{2}, pageBytes)...), nil }
	failing := func(context.Context) (page, error) { return page{}, errSnapshotOld }
	panicking := func(context.Context) (page, error) { panic("in a source") }
	for _, c := range []struct {
		name      string
		heapBytes int64
		second    func(context.Context) (page, error)
		// readAhead counts the pages that are read while the client holds the first.
		readAhead int64
		// heldPages counts those that the prefetcher accounts for meanwhile.
		heldPages int64
		failure   fault.Code
	}{
		{name: "with spare memory", heapBytes: 1 << 30, readAhead: ahead, heldPages: 1 + ahead},
		{name: "on a small node", heapBytes: 1 << 19},
		{name: "with a wide row", heapBytes: 1 << 30, second: wide, readAhead: 1, heldPages: 1},
		{name: "with an error", heapBytes: 1 << 30, second: failing, readAhead: 1, heldPages: 1, failure: fault.SQLSnapshotOld},
		{name: "with a panic", heapBytes: 1 << 30, second: panicking, readAhead: 1, heldPages: 1, failure: fault.QueryInternal},
	} {
		t.Run(c.name, func(t *testing.T) {
			session := newSession(c.heapBytes)
			ctx := memaccount.NewContext(t.Context(), session)
			owner := &numberedSource{last: pages, replaced: map[int64]func(context.Context) (page, error){2: c.second}}
			rows := &scanRows{sources: []source{owner}}
			synctest.Test(t, func(t *testing.T) {
				defer rows.Close()
				// The scan continues after the statement that began it.
				statement, end := context.WithCancel(context.WithoutCancel(ctx))
				_, err := firstValue(statement, rows)
				end()
				require.NoError(t, err)
				synctest.Wait()
				require.Equal(t, owner.read, 1+c.readAhead)
				require.Equal(t, session.Held(), c.heldPages*numberedPageBytes)

				for want := int64(2); want <= pages && c.failure == ""; want++ {
					got, err := firstValue(context.WithoutCancel(ctx), rows)
					require.NoError(t, err)
					require.Equal(t, got, want)
					require.Equal(t, session.Held() <= (1+ahead)*numberedPageBytes, true)
				}
				_, err = firstValue(context.WithoutCancel(ctx), rows)
				if c.failure == "" {
					require.Equal(t, err, io.EOF)
				} else {
					require.Equal(t, query.Diagnose(err)[0].Code, c.failure)
				}
			})
			require.Equal(t, owner.closed, true)
			require.Equal(t, session.Held(), 0)
		})
	}
}

func TestIdleScansHoldFewPrefetchers(t *testing.T) {
	allowPrefetching(t)
	session := newSession(1 << 40)
	ctx := memaccount.NewContext(t.Context(), session)
	for range 2 { // closed scans make room for others
		var scans []*scanRows
		for range runtime.GOMAXPROCS(0) + 3 {
			rows := &scanRows{sources: []source{new(numberedSource)}}
			scans = append(scans, rows)
			_, err := rows.Next(ctx)
			require.NoError(t, err)
		}
		prefetching := slices.IndexFunc(scans, func(rows *scanRows) bool { return rows.prefetcher == nil })
		require.Equal(t, prefetching, runtime.GOMAXPROCS(0))
		for _, rows := range scans {
			rows.Close()
		}
	}
}

func TestIdleScanDoesNotWaitForMemory(t *testing.T) {
	allowPrefetching(t)
	synctest.Test(t, func(t *testing.T) {
		const heapBytes = 1 << 30
		node := memaccount.NewNode(memaccount.Config{HeapBytes: heapBytes, MaxWait: time.Second})
		session, other := node.OpenSession(memaccount.Client{}), node.OpenSession(memaccount.Client{})
		needsMemory := func(ctx context.Context) (page, error) {
			other.Charge(heapBytes)
			return pageOf(2), memaccount.FromContext(ctx).Reserve(ctx, heapBytes/8)
		}
		owner := &numberedSource{replaced: map[int64]func(context.Context) (page, error){2: needsMemory}}
		rows := &scanRows{sources: []source{owner}}
		defer rows.Close()
		ctx := memaccount.NewContext(t.Context(), session)
		_, err := rows.Next(ctx)
		require.NoError(t, err)

		// The node is full for longer than a statement may wait.
		time.Sleep(time.Minute)
		other.Close()
		for want := int64(2); want <= 3; want++ {
			got, err := firstValue(ctx, rows)
			require.NoError(t, err)
			synctest.Wait()
			require.Equal(t, got, want)
			require.Equal(t, owner.read, want) // it no longer reads ahead
		}
	})
}

func TestCancelInterruptsAPrefetchedScan(t *testing.T) {
	allowPrefetching(t)
	synctest.Test(t, func(t *testing.T) {
		stalled := func(ctx context.Context) (page, error) {
			<-ctx.Done()
			return page{}, ctx.Err()
		}
		owner := &numberedSource{replaced: map[int64]func(context.Context) (page, error){2: stalled}}
		rows := &scanRows{sources: []source{owner}}
		ctx, cancel := context.WithCancel(t.Context())
		_, err := rows.Next(ctx)
		require.NoError(t, err)
		go func() {
			synctest.Wait()
			cancel()
		}()
		_, err = rows.Next(ctx)
		require.Equal(t, err, context.Canceled)
		require.Equal(t, owner.closed, true)
	})
}

func TestPrefetchedScanReadsAllSources(t *testing.T) {
	allowPrefetching(t)
	rows := &scanRows{sources: []source{&numberedSource{last: 3}, &numberedSource{last: 9}}}
	defer rows.Close()
	ctx := memaccount.NewContext(t.Context(), newSession(1<<30))
	for range 3 + 9 {
		_, err := rows.Next(ctx)
		require.NoError(t, err)
		require.Equal(t, rows.prefetcher != nil, true)
	}
	_, err := rows.Next(ctx)
	require.Equal(t, err, io.EOF)
}
