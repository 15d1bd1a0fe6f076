// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/vtime"
)

func TestReworkDelaysOnlyFastInput(t *testing.T) {
	// simulate applies batches to a machine that revisits all its rows in each round.
	const batches = 10_000
	simulate := func(batchRows int64, gap time.Duration) (rounds int, visits int64) {
		var r rework
		var now vtime.Mono
		for n := range int64(batches) {
			r.postpone(now, batchRows, 1)
			now = now.Add(gap)
			if r.wait(now) == 0 {
				r = rework{revisited: (n + 1) * batchRows}
				rounds++
				visits += r.revisited
			}
		}
		return rounds, visits
	}
	if rounds, visits := simulate(1000, time.Millisecond); rounds < 3 || visits > 2*1000*batches {
		t.Errorf("a backlog took %d rounds with %d visits", rounds, visits)
	}
	if rounds, _ := simulate(1, time.Millisecond); rounds != batches {
		t.Errorf("only %d of %d single rows had their results at once", rounds, batches)
	}
}
