// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"time"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// While a fast sink writes a large flush, the emitter encodes the next one, so that the pipeline does not
// stop for an fsync or a round trip. Those rows wait in Emitter.ahead, and are published in their turn.
// Under MODE EXACTLY ONCE they join the current flush instead, so that more rows share its commit.
const (
	minOverlapRows = 2048
	maxAheadBytes  = 4 << 20
	// maxOverlapFlush is the longest time that the previous flush may have taken. Together with the bound
	// of twice the current flush, it keeps a drain short.
	maxOverlapFlush = 250 * time.Millisecond
)

// mayEncodeAhead reports whether the emitter may take another batch although a flush is due.
func (e *Emitter) mayEncodeAhead() bool {
	s := &e.sink
	if e.commit.stages && e.once == nil || !e.plan.Flush.Immediate || e.plan.Linger.Max > 0 {
		return false
	}
	if !s.open || s.failures > 0 || s.slow || s.lastFlush == 0 || s.lastFlush > maxOverlapFlush {
		return false
	}
	if e.held.unanswered() < minOverlapRows || runtime.Tight(e.config.Alloc) {
		return false
	}
	if e.once != nil {
		return e.plan.Sink.Commit.Each == 0 && e.held.bytes < maxOverlapBytes
	}
	return e.ahead.bytes < min(2*e.held.bytes, maxAheadBytes)
}

// holdAhead keeps a batch for the next flush, if the current one has begun, and reports whether it did.
func (e *Emitter) holdAhead(l *lanes.Lane, c *collected) bool {
	if !e.due || e.once != nil || e.clients != nil {
		return false
	}
	e.ahead.batches = append(e.ahead.batches, c)
	e.ahead.bytes += batch.Piece{Record: c.record}.Bytes()
	e.park(l, !e.mayEncodeAhead())
	return true
}

// flushAhead follows a completed flush.
func (e *Emitter) flushAhead(l *lanes.Lane) {
	if len(e.ahead.batches) > 0 {
		e.held.add(&e.ahead)
		e.flush(l)
	}
}
