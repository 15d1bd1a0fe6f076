// SPDX-License-Identifier: Apache-2.0

package stateful_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/test/kit/require"
)

func forwardedOrigins(b *batch.Batch) []origin.Origin {
	var rows origin.Rows
	rows.Read(b.Lineage, b.Rows(), true)
	return rows.Origins
}

// An operator downstream may have applied a winner that was never acknowledged, so the row that takes its
// place needs the same origin.
func TestReplacedWinnerKeepsItsAssignedOrigin(t *testing.T) {
	withManual(t, chainText("dedup"), func(m *manual) {
		m.up.Anonymous = true
		m.feed(item(1, 1, 10, 0), item(1, 2, 20, 0))
		b := m.take("1 1|10", "1 2|20")
		first := forwardedOrigins(b)
		if _, ok := first[1].Stream.End(); !ok || first[0] == first[1] {
			t.Fatalf("the origins are %v", first)
		}
		b.Fail(errInjected)

		m.feed(item(1, 2, 21, 0), item(1, 3, 30, 0))
		b = m.take("1 2|21", "1 3|30")
		if got := forwardedOrigins(b); got[0] != first[1] || got[1] == first[0] || got[1] == first[1] {
			t.Errorf("after a failure: %v, and before: %v", got, first)
		}
		require.NoError(t, m.restart(m.world.Graph))
		b.Fail(errInjected)

		m.up.Anonymous = false // the same key from a source with origins
		m.feed(item(1, 2, 22, 0))
		b = m.take("1 2|22")
		if got := forwardedOrigins(b); got[0] != first[1] {
			t.Errorf("after a restart: %v, and before: %v", got, first)
		}
		b.Settle()
	})
}

// The row that failed may never be sent again, so its key must not hold back the next one.
func TestOriginFromAnotherDeduplicatorLeavesTheKeyProvisional(t *testing.T) {
	withManual(t, chainText("dedup"), func(m *manual) {
		m.writer.Stream = origin.Expiring(0, time.Minute)
		m.feed(item(1, 1, 10, 0))
		duplicate := m.feed(item(1, 1, 11, 0))
		m.take("1 1|10").Fail(errInjected)
		m.wantFate(duplicate, true)
		m.feed(item(1, 1, 12, 0))
		m.take("1 1|12").Settle()
	})
}

func TestReplacedWinnerLeavesAStreamThatHasEnded(t *testing.T) {
	withManual(t, strings.Replace(chainText("dedup"), "100d", "1m", 1), func(m *manual) {
		m.up.Anonymous = true
		origins := make(map[origin.Origin]bool)
		for now := second; now < 300*second; now += 50 * second {
			m.clock.Store(now)
			m.feed(item(1, 1, 10, 0))
			b := m.take("1 1|10")
			o := forwardedOrigins(b)[0]
			origins[o] = true
			if o.Stream.Expired(now) {
				t.Errorf("at second %d, the stream has ended", now/second)
			}
			b.Fail(errInjected)
			m.wait(time.Millisecond)
		}
		if len(origins) != 2 {
			t.Errorf("the row had the origins %v, want two", origins)
		}
	})
}

// A row that finds an expired key is a new row, which must not be taken for a redelivery downstream.
func TestExpiredKeyDoesNotPassOnItsAssignedOrigin(t *testing.T) {
	withManual(t, strings.Replace(chainText("dedup"), "100d", "1m", 1), func(m *manual) {
		m.up.Anonymous = true
		m.clock.Store(second)
		m.feed(item(1, 1, 10, 0))
		first := m.take("1 1|10")
		m.clock.Store(30 * second)
		m.feed(item(1, 2, 20, 0)) // keeps the branch from being evicted with its keys
		m.take("1 2|20").Settle()
		m.wait(time.Millisecond)
		m.clock.Store(62 * second)
		m.feed(item(1, 1, 11, 0))
		next := m.take("1 1|11")
		if a, b := forwardedOrigins(first)[0], forwardedOrigins(next)[0]; a == b || a.Stream.Expired(62*second) {
			t.Errorf("the origins are %v and %v, want two of streams that have not ended", a, b)
		}
		first.Settle()
		next.Settle()
	})
}

func TestExpiringOriginsOutlastTheirKeyAndThenLeaveTheStore(t *testing.T) {
	for _, now := range []int64{math.MinInt64, -1, 59 * second, math.MaxInt64} {
		for _, lifetime := range []time.Duration{0, 119 * time.Second, 24 * time.Hour, math.MaxInt64} {
			if end, ok := origin.Expiring(now, lifetime).End(); !ok || float64(end) < float64(now)/60e9+lifetime.Minutes() {
				t.Errorf("at %d for %v: ends at minute %d", now, lifetime, end)
			}
		}
	}
	h, _ := harness(t, chainText("10s"), 1)
	// The repeat is recognized within the minute, and forgotten long after it.
	repeated := from(&origin.Writer{Stream: origin.Expiring(second, time.Minute)}, 7, item(1, 1, 100, 0))
	for _, now := range []time.Duration{time.Second, time.Minute, 10 * time.Minute} {
		h.SetNow(int64(now))
		h.Feed(0, item(1, 2, 1, 0))
		h.Feed(0, repeated)
	}
	h.Final()
	wantRows(t, h.Take("r1"), "1 0|203")
}
