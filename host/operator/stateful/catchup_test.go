// SPDX-License-Identifier: Apache-2.0

package stateful_test

import (
	"context"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/test/kit/require"
)

// settleResults acknowledges what the operator has sent, and returns the number of rows.
func (m *manual) settleResults() (rows int) {
	for len(m.out) > 0 {
		b := <-m.out
		rows += b.Rows()
		b.Settle()
	}
	return rows
}

// Each key has five windows of 10 s. The watermark closes one after the other, and the third is examined.
func TestTimersWaitOnlyDuringABacklog(t *testing.T) {
	const many = 300
	for name, c := range map[string]struct {
		keys     int
		pace     time.Duration // of the domain clock for each window
		progress origin.Progress
		delayed  bool
	}{
		"backlog":      {keys: many, pace: 900 * time.Millisecond, delayed: true},
		"live stream":  {keys: many, pace: 1100 * time.Millisecond},
		"few timers":   {keys: 10},
		"idle sources": {keys: many, progress: origin.Progress{Idle: true}},
	} {
		t.Run(name, func(t *testing.T) {
			withManual(t, chainText("10s"), func(m *manual) {
				m.closeTwoWindows(c.keys, c.pace)
				c.progress.Time, c.progress.Known = 30*second+lateness, true
				m.up.Set(c.progress)
				m.wait(time.Millisecond)
				early := m.settleResults()
				p := m.up.Output().Progress(0, origin.Idleness{})
				if c.delayed && (early > 0 || !m.op.Busy() || p.Time >= 30*second) {
					t.Errorf("during the delay: %d results, %+v", early, p)
				}
				time.Sleep(101 * time.Millisecond) // nothing but its own timer wakes the operator
				if late := m.settleResults(); early+late != c.keys || late > 0 != c.delayed {
					t.Errorf("%d results at once and %d after the delay", early, late)
				}
			})
		})
	}
}

func (m *manual) closeTwoWindows(keys int, pace time.Duration) {
	var rows []statefultest.Row
	for key := range keys {
		for window := range int64(5) {
			rows = append(rows, item(key, 1, 1, 10*window))
		}
	}
	m.feed(rows...)
	for window := int64(1); window <= 2; window++ {
		m.clock.Add(int64(pace))
		m.up.Set(origin.Progress{Time: 10*window*second + lateness, Known: true})
		m.wait(time.Millisecond)
		if m.settleResults() != keys {
			m.t.Fatalf("window %d was not emitted at once", window)
		}
	}
}

// The watermark has passed the third of five windows, whose timers are waiting.
func TestWaitingTimersChangeNoResult(t *testing.T) {
	const keys = 300
	for name, c := range map[string]struct {
		act           func(*manual) error
		results       int
		partial, late uint64
	}{
		"TTL": {results: 3 * keys, partial: 2 * keys, act: func(m *manual) error {
			m.clock.Add(int64(2000 * 24 * time.Hour))
			return nil
		}},
		"change": {results: 3 * keys, partial: 2 * keys, act: func(m *manual) error {
			return m.op.Retire(context.Background(), func() {})
		}},
		"late row": {results: keys + 1, late: 1, act: func(m *manual) error { // its error record is a result too
			m.feed(item(keys, 1, 1, 25))
			return nil
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withManual(t, chainText("10s"), func(m *manual) {
				m.closeTwoWindows(keys, 0)
				m.up.Set(origin.Progress{Time: 30*second + lateness, Known: true})
				m.wait(time.Millisecond)
				require.NoError(t, c.act(m))
				m.wait(time.Millisecond)
				time.Sleep(101 * time.Millisecond)
				if got, o := m.settleResults(), m.op.Observe(); got != c.results || o.Partial != c.partial || o.Late != c.late {
					t.Errorf("%d results; %+v", got, o)
				}
			})
		})
	}
}
