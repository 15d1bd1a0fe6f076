// SPDX-License-Identifier: Apache-2.0

package wasmproc_test

import (
	"strings"
	"testing"
	"time"
)

func TestSkippedRowsMarkTheViewsDownstream(t *testing.T) {
	const route = "TO alarms ON MESSAGE ERROR LOG ON GLOBAL"
	for name, c := range map[string]struct{ row, route, cause string }{
		"the guest refuses it": {"a.refuse", "TO alarms ON MESSAGE ERROR WARN", "no such bed"},
		"its route fails":      {"a", "TO alarms WHERE 1 / (level - 1) > 0 ON MESSAGE ERROR WARN", "zero"},
		"IGNORE":               {"a.refuse", "TO alarms ON MESSAGE ERROR IGNORE", ""},
	} {
		t.Run(name, func(t *testing.T) {
			onClusterFarm(t, func(f *clusterFarm) {
				f.do("CREATE VIEW counted AS SELECT count(*) AS n FROM alarms")
				f.do("ACKNOWLEDGE VIEW counted") // it has missed the earlier rows
				f.add(c.row)
				f.pass(time.Second)
				f.is("acknowledgements", len(f.source.Acks()), "1")
				text := f.do("DESCRIBE VIEW counted").Text
				if c.cause == "" {
					f.is("marked", strings.Contains(text, "incomplete"), "false")
				} else {
					f.is("DESCRIBE", text, "...incomplete: 1 skipped row; first cause: WASM PROCESSOR watch: ..."+c.cause+"...")
				}
			}, route, c.route+" ON GLOBAL")
		})
	}
}

func TestEvictionBeforeATimeoutMarksTheEmitter(t *testing.T) {
	for name, c := range map[string]struct {
		row, ttl string
		marked   bool
	}{
		"before the timeout": {"a.wait", "TTL 2s", true},
		"after the timeout":  {"a.wait", "TTL 25s", false},
		"a periodic timeout": {"ticking.wait", "TTL 25s", false},
	} {
		t.Run(name, func(t *testing.T) {
			onClusterFarm(t, func(f *clusterFarm) {
				f.flow(c.row, "wait1")
				f.pass(time.Minute)
				f.is("guests", f.fakes.left(), "0")
				text := f.do("DESCRIBE EMITTER sink").Text
				if strings.Contains(text, "was evicted before the timeout of its guest") != c.marked {
					t.Errorf("want marked to be %v, got\n%s", c.marked, text)
				}
			}, "TTL 5m", c.ttl)
		})
	}
}

func TestFailedTimeoutMarksTheEmitter(t *testing.T) {
	for name, c := range map[string]struct {
		row, policy string
		marked      bool
	}{
		"a trap":             {"trapping.wait", "LOG", true},
		"an error":           {"failing.wait", "LOG", true},
		"no failure":         {"a.wait", "LOG", false},
		"IGNORE":             {"trapping.wait", "IGNORE", false},
		"its row is retried": {"trapping.linger", "LOG", false},
	} {
		t.Run(name, func(t *testing.T) {
			onClusterFarm(t, func(f *clusterFarm) {
				f.add(c.row)
				f.pass(15 * time.Second)
				f.is("calls", f.calls(), "...on_timeout...")
				text := f.do("DESCRIBE EMITTER sink").Text
				if strings.Contains(text, "a guest failed in a timeout") != c.marked {
					t.Errorf("want marked to be %v, got\n%s", c.marked, text)
				}
			}, "ON GLOBAL ERROR LOG", "ON GLOBAL ERROR "+c.policy)
		})
	}
}
