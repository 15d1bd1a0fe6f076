// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"time"
)

const (
	// freeEmptyReads is how many reads in a row may be empty without a delay. Sources return empty batches
	// to report their status.
	freeEmptyReads = 8
	// The interval between the reads of an idle source doubles from minIdleInterval to maxIdleInterval.
	minIdleInterval = time.Millisecond
	maxIdleInterval = 32 * time.Millisecond
)

// idleBackoff spaces the reads of a source that returns nothing. Intervals count from the start of the
// previous Read, so a source that waits for maxIdleInterval by itself is never delayed.
type idleBackoff struct {
	emptyReads int       // in a row
	lastRead   time.Time // zero during the free reads
	interval   time.Duration
}

// wait returns true when the next Read is due, or false if ctx ends first.
func (b *idleBackoff) wait(ctx context.Context) bool {
	if b.emptyReads < freeEmptyReads {
		return true
	}
	if left := b.interval - time.Since(b.lastRead); left > 0 {
		timer := time.NewTimer(left)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
			return false
		}
	}
	b.lastRead = time.Now()
	b.interval = min(max(2*b.interval, minIdleInterval), maxIdleInterval)
	return true
}
