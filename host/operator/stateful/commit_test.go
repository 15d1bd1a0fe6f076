// SPDX-License-Identifier: Apache-2.0

package stateful_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/test/kit/require"
)

// backlogOwner is the owner of a batch whose source allows a later acknowledgement.
type backlogOwner struct{ fate }

func (backlogOwner) MayDefer() bool { return true }

// feedBacklog is feed for a source that reads a backlog. No time passes.
func (m *manual) feedBacklog(rows ...statefultest.Row) fate {
	f := make(fate, 1)
	m.offer(backlogOwner{f}, rows)
	synctest.Wait()
	return f
}

func TestBacklogCommitIsDelayedAtMost400ms(t *testing.T) {
	withManual(t, chainText("10s"), func(m *manual) {
		first := m.feedBacklog(item(1, 1, 1, 100))
		for range 10 {
			require.Equal(m.t, len(first), 0)
			time.Sleep(40 * time.Millisecond)
			m.feedBacklog(item(1, 1, 1, 100))
		}
		m.wantFate(first, false)
	})
}

func TestBacklogCommitEndsItsDelayEarly(t *testing.T) {
	for name, event := range map[string]func(*manual){
		"gap in the input":    func(*manual) { time.Sleep(70 * time.Millisecond) },
		"row without backlog": func(m *manual) { m.feed(item(1, 2, 1, 100)) },
		"result": func(m *manual) {
			m.up.Set(origin.Progress{Time: 200 * second, Known: true})
			m.wait(time.Millisecond)
		},
		"pause": func(m *manual) {
			start := time.Now()
			resume, err := m.op.Pause(m.t.Context())
			require.NoError(m.t, err)
			resume()
			if waited := time.Since(start); waited >= 40*time.Millisecond {
				m.t.Errorf("the pause took %v of simulated time", waited)
			}
		},
		"commit limit": func(m *manual) {
			var rows []statefultest.Row
			for key := range 3000 {
				rows = append(rows, item(key, 1, 1, 100))
			}
			m.feedBacklog(rows...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withManual(t, chainText("10s"), func(m *manual) {
				m.disk.Do(func(d *keyed.Memory) { d.Limit = 8 << 20 })
				require.NoError(m.t, m.restart(m.world.Graph))
				first := m.feedBacklog(item(1, 1, 1, 100))
				require.Equal(m.t, len(first), 0)
				event(m)
				synctest.Wait()
				require.Equal(m.t, len(first), 1)
			})
		})
	}
}

func TestBacklogDoesNotDelayForwardedRows(t *testing.T) {
	withManual(t, chainText("dedup"), func(m *manual) {
		m.feedBacklog(item(1, 1, 10, 0))
		m.wait(time.Millisecond)
		m.take("1 1|10").Settle()
		m.wantFate(m.feedBacklog(item(1, 1, 11, 0)), false)
	})
}

var withoutTTL = strings.Replace(declarations, "TTL 1000d", "TTL NONE", 1)

// The filter of the route drops all results.
func TestViewDelaysALargeCommitLonger(t *testing.T) {
	const text = "CREATE AGGREGATOR o0 FROM r0 GROUP BY id TO r1 SET id = input.id, n = 0 WHERE input.id < 0;"
	withManual(t, withoutTTL+text, func(m *manual) {
		var rows []statefultest.Row
		for id := range 20_000 {
			rows = append(rows, item(1, id, 1, 100))
		}
		first := m.feedBacklog(rows...)
		for range 10 {
			time.Sleep(70 * time.Millisecond)
			m.feedBacklog(item(1, 1, 1, 100))
		}
		require.Equal(m.t, len(first), 0)
		m.feed(item(1, 1, 1, 100))
		m.wait(20 * time.Millisecond)
		require.Equal(m.t, len(first), 1)
	})
}

func TestResultsOfAViewPassABacklogOn(t *testing.T) {
	const text = "CREATE AGGREGATOR o0 FROM r0 GROUP BY id TO r1 SET id = input.id, n = 0;"
	withManual(t, withoutTTL+text, func(m *manual) {
		for range 3 {
			m.feedBacklog(item(1, 1, 1, 100))
			require.Equal(m.t, len(m.out), 0)
			time.Sleep(40 * time.Millisecond)
		}
		result := m.take("1 1|0")
		defer result.Settle()
		require.Equal(m.t, result.Lineage.MayDefer(), true)
		m.feed(item(1, 1, 1, 100))
		require.Equal(m.t, result.Lineage.MayDefer(), false)
	})
}
