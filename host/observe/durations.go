// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"sync/atomic"
	"time"
)

// durationBounds are the upper bounds of the buckets of Durations.
var durationBounds = [...]time.Duration{
	10 * time.Microsecond, 100 * time.Microsecond, time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond, 10 * time.Millisecond,
	25 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond, 250 * time.Millisecond, time.Second, 2500 * time.Millisecond, 10 * time.Second,
}

// Durations is a histogram. The zero value is empty; it may be used from any goroutine.
type Durations struct {
	sum    atomic.Int64
	counts [len(durationBounds) + 1]atomic.Uint64
}

// Add counts one duration.
func (h *Durations) Add(d time.Duration) {
	i := 0
	for i < len(durationBounds) && d > durationBounds[i] {
		i++
	}
	h.counts[i].Add(1)
	h.sum.Add(int64(d))
}

// read gives cumulative counts by their bounds in seconds.
func (h *Durations) read() (count uint64, seconds float64, buckets map[float64]uint64) {
	buckets = make(map[float64]uint64, len(durationBounds))
	for i, bound := range durationBounds {
		count += h.counts[i].Load()
		buckets[bound.Seconds()] = count
	}
	return count + h.counts[len(durationBounds)].Load(), time.Duration(h.sum.Load()).Seconds(), buckets
}
