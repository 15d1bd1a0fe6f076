// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"time"
)

const (
	// The number of rows that are written at a time starts at firstChunk and adapts up to maxChunk.
	firstChunk, maxChunk = 16, 1 << 16
	// quickChunk is how long the rows of a chunk may take, beyond the overhead of its statements.
	quickChunk = transactionTime / 4
	// maxRoundTrips is the number that a bulk load needs.
	maxRoundTrips = 4
)

// chunkSizer chooses how many rows a sink writes at a time. The zero value is ready to use.
//
// The size doubles after a quick chunk, and halves after a slow or failed one. A distant server or a
// contended lock makes every chunk slow, however small it is. Halving would then only multiply the
// statements, so that time does not count.
type chunkSizer struct {
	rows int
	// overhead is the time that a chunk of any size is known to take.
	overhead time.Duration
	// roundTrip is the shortest time that the start of a transaction has taken, or 0.
	roundTrip time.Duration
	// lastSlow is the duration of the previous chunk if that was slow, and otherwise 0.
	lastSlow time.Duration
}

func (c *chunkSizer) size() int { return cmp.Or(c.rows, firstChunk) }

// started records how long the start of a transaction has taken.
func (c *chunkSizer) started(took time.Duration) {
	c.roundTrip = min(cmp.Or(c.roundTrip, transactionTime), took)
}

// failed records that a chunk of n rows has failed.
func (c *chunkSizer) failed(n int) { c.rows, c.lastSlow = max(n/2, 1), 0 }

// written records how long a chunk of n rows has taken.
func (c *chunkSizer) written(n int, took time.Duration) {
	c.overhead = min(c.overhead, took)
	halvingSavedLittle := c.lastSlow > 0 && took > c.lastSlow*3/4
	if halvingSavedLittle {
		c.overhead = min(took, c.lastSlow)
	}
	if took < quickChunk+c.overhead*5/4+maxRoundTrips*c.roundTrip {
		c.rows, c.lastSlow = min(max(c.size(), 2*n), maxChunk), 0
		return
	}
	c.rows, c.lastSlow = max(n/2, 1), took
}
