// SPDX-License-Identifier: Apache-2.0

package budget

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestGCPercent(t *testing.T) {
	for _, c := range []struct {
		liveMiB, stateMiB int64
		want              int
	}{{0, 0, 100}, {500, 0, 100}, {40, 30, 100}, {400, 150, 25}, {1000, 1100, minGCPercent}} {
		if got := gcPercent(c.liveMiB<<20, c.stateMiB<<20); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestPacerRunsAfterEachCollection(t *testing.T) {
	t.Setenv("GOGC", "")
	var calls atomic.Int64
	stop := PaceCollector(func() int64 { return calls.Add(1) })
	defer stop()
	require.Eventually(t, "three adjustments", func() bool {
		runtime.GC()
		return calls.Load() >= 3
	})
}

func readMetric(name string) uint64 {
	samples := []metrics.Sample{{Name: name}}
	metrics.Read(samples)
	return samples[0].Value.Uint64()
}

// collect runs a garbage collection and waits for the cleanups that it queues.
func collect(t *testing.T) {
	t.Helper()
	runtime.GC()
	require.Eventually(t, "the cleanups", func() bool {
		return readMetric("/gc/cleanups/executed:cleanups") == readMetric("/gc/cleanups/queued:cleanups")
	})
}

func TestDelayFirstCollection(t *testing.T) {
	for name, c := range map[string]struct {
		env           string
		paced         bool
		before, after uint64 // GOGC around the first collection
	}{
		"default":              {before: 1200, after: defaultGCPercent},
		"GOGC is set":          {env: "100", before: 100, after: 100},
		"the pacer came first": {paced: true, before: minGCPercent, after: minGCPercent},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("GOGC", c.env)
			collect(t)
			original := debug.SetGCPercent(defaultGCPercent)
			defer debug.SetGCPercent(original)

			DelayFirstCollection()
			if c.paced {
				debug.SetGCPercent(minGCPercent)
			}
			before := readMetric("/gc/gogc:percent")
			collect(t)
			after := readMetric("/gc/gogc:percent")
			if before != c.before || after != c.after {
				t.Errorf("GOGC went from %d to %d, want from %d to %d", before, after, c.before, c.after)
			}
		})
	}
}
