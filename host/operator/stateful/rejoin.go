// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"time"

	"github.com/nervix-go/nervix/host/kernel/vtime"
)

const (
	// freeLags is how many lags in a row have no backoff.
	freeLags = 2

	minRejoinBackoff = time.Second
	maxRejoinBackoff = time.Minute
	// stableTime is how long a unit must keep within its limits for its earlier lags to be forgotten.
	stableTime = 10 * time.Second
)

// rejoinBackoff spares the writers a unit that keeps falling behind. A commit waits each time until
// the unit notices that. So during the backoff, it queues its input without trying to keep up.
type rejoinBackoff struct {
	// lags counts how often in a row the unit has exceeded a limit. pending is set until it catches up.
	lags    int
	pending bool
	delay   time.Duration
	until   vtime.Mono
}

func (b *rejoinBackoff) exceededLimit(now vtime.Mono) {
	if now.Sub(b.until) > stableTime {
		*b = rejoinBackoff{}
	}
	b.lags++
	b.pending = true
}

// caughtUp starts the backoff, unless the lag has had another cause than a limit.
func (b *rejoinBackoff) caughtUp(now vtime.Mono) {
	if !b.pending {
		return
	}
	if b.lags > freeLags {
		b.delay = min(max(2*b.delay, minRejoinBackoff), maxRejoinBackoff)
	}
	b.pending, b.until = false, now.Add(b.delay)
}

func (b *rejoinBackoff) active(now vtime.Mono) bool { return b.delay > 0 && now.Before(b.until) }
