// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"time"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/model"
)

// hasConnectorFlush reports whether the emitter flushes at the interval that its connector asks for.
func (e *Emitter) hasConnectorFlush() bool {
	interval := time.Duration(e.plan.Sink.Traits.FlushMillis) * time.Millisecond
	return interval > 0 && !e.plan.Flush.Immediate && e.plan.Flush.Each == interval
}

// flushOnStall flushes before the deadline once a source of the held rows waits for their acknowledgement.
// Otherwise the connector's default would limit that source to one window per interval. waited is the time
// since the first row was held. A flush ends the checks.
func (e *Emitter) flushOnStall(l *lanes.Lane, waited time.Duration) {
	const interval = 25 * time.Millisecond
	rows, stalled := 0, false
	for _, c := range e.held.batches {
		rows, stalled = rows+c.rows, stalled || c.lineage.Stalled()
	}
	if stalled && waited >= model.StalledCommit(uint64(rows)) {
		e.flush(l)
		return
	}
	l.Arm(&e.lingering, interval, lanes.Func(func(l *lanes.Lane) { e.flushOnStall(l, waited+interval) }))
}
