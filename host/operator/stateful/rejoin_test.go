// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/vtime"
)

func TestRejoinBackoffGrowsAndResets(t *testing.T) {
	var b rejoinBackoff
	var now vtime.Mono
	for range 2 {
		for _, want := range []int{0, 0, 1, 2, 4, 8, 16, 32, 60, 60} {
			b.exceededLimit(now)
			now = now.Add(time.Hour)
			b.caughtUp(now)
			seconds := 0
			for ; b.active(now) && seconds < 100; seconds++ {
				b.caughtUp(now) // the lags of the backoff itself must not extend it
				now = now.Add(time.Second)
			}
			if seconds != want {
				t.Fatalf("the backoff lasts %d s, want %d", seconds, want)
			}
		}
		now = now.Add(2 * stableTime)
	}
}
