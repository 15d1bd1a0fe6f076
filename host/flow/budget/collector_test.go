// SPDX-License-Identifier: Apache-2.0

package budget

import (
	"runtime"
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

func TestOnlyTheFirstCollectionIsDelayed(t *testing.T) {
	t.Setenv("GOGC", "")
	percent := func() uint64 {
		samples := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(samples)
		return samples[0].Value.Uint64()
	}
	runtime.GC()
	DelayFirstCollection()
	if percent() <= defaultGCPercent {
		t.Errorf("before the first collection, GOGC is %d", percent())
	}
	runtime.GC()
	require.Eventually(t, "the default", func() bool { return percent() == defaultGCPercent })
}
