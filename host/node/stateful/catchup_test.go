// SPDX-License-Identifier: Apache-2.0

package stateful_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/node/stateful/statefultest"
	"github.com/nervix-go/nervix/host/origin"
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
func TestWatermarkIsDelayedOnlyDuringABacklog(t *testing.T) {
	const many = 300
	text := chainText("10s")
	for name, c := range map[string]struct {
		text     string
		keys     int
		pace     time.Duration // of the domain clock for each window
		progress origin.Progress
		delayed  bool
	}{
		"backlog":       {text: text, keys: many, pace: 900 * time.Millisecond, delayed: true},
		"live stream":   {text: text, keys: many, pace: 1100 * time.Millisecond},
		"few timers":    {text: text, keys: 10},
		"idle sources":  {text: text, keys: many, progress: origin.Progress{Idle: true}},
		"max instances": {text: strings.Replace(text, "TTL 1000d", "TTL 1000d MAX INSTANCES 1000 EVICT LRU", 1), keys: many},
	} {
		t.Run(name, func(t *testing.T) {
			withManual(t, c.text, func(m *manual) {
				m.closeTwoWindows(c.keys, c.pace)
				c.progress.Time, c.progress.Known = 30*second+lateness, true
				m.up.Set(c.progress)
				m.wait(time.Millisecond)
				early := m.settleResults()
				if c.delayed && (early > 0 || !m.op.Busy() || m.up.Output().Progress(0, origin.Idleness{}).Time >= 30*second) {
					t.Errorf("during the delay: %d results, %+v", early, m.up.Output().Progress(0, origin.Idleness{}))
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
		if m.wait(time.Millisecond); m.settleResults() != keys {
			m.t.Fatalf("window %d was not emitted at once", window)
		}
	}
}

func TestDelayedWatermarkMakesNoWindowPartial(t *testing.T) {
	const keys = 300
	withManual(t, chainText("10s"), func(m *manual) {
		m.closeTwoWindows(keys, 0)
		m.up.Set(origin.Progress{Time: 30*second + lateness, Known: true})
		m.wait(time.Millisecond)
		m.clock.Add(int64(2000 * 24 * time.Hour)) // beyond the TTL
		m.wait(time.Millisecond)
		if got, partial := m.settleResults(), m.op.Observe().Partial; got != 3*keys || partial != 2*keys {
			t.Errorf("%d results, %d partial", got, partial)
		}
	})
}
