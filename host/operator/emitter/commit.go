// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"math"
	"time"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// commitState holds the rows that a staging sink has answered but not committed.
type commitState struct {
	stages   bool // the sink of the current epoch stages payloads
	staged   backlog
	deadline runtime.Deadline
	forced   bool // the held rows are committed as soon as they are staged
	due      bool // implies that staged is not empty
	under    bool // the last attempt was a commit

	stallCheck lanes.Timer // armed while the staged rows wait for the deadline
}

// stage moves the answered rows to the staged ones and decides whether to commit. The cadence starts
// at the domain time at which the first of them were staged. Forced commits do not read the clock,
// which may have stopped.
func (e *Emitter) stage(l *lanes.Lane) {
	c, cadence := &e.commit, e.plan.Sink.Commit
	first := len(c.staged.batches) == 0
	c.staged.add(&e.held)
	e.stats.staged()
	if e.once != nil {
		e.once.machine.Staged()
	}
	c.due = c.due || c.forced || cadence.Each == 0 && !e.extendsFile() || runtime.Tight(e.config.Alloc) ||
		cadence.MaxBytes > 0 && c.staged.bytes >= cadence.MaxBytes
	if !c.due && cadence.Each == 0 {
		l.Arm(&c.stallCheck, maxBacklogGap, lanes.Func(e.commitNow))
	} else if !c.due && first {
		snapshot, err := e.Clock.Snapshot()
		if c.due = err != nil; !c.due {
			c.deadline.Arm(l, model.Flush{Each: cadence.Each}, e.Clock, snapshot.Now)
			e.watchForStall(l, 0)
		}
	}
	if c.due {
		e.commitNow(l)
	} else {
		e.park(l, false)
	}
}

// maxBacklogGap is how long a file that is being extended waits for the next flush.
const maxBacklogGap = 50 * time.Millisecond

// extendsFile reports whether a Parquet sink without a cadence waits for more rows of a backlog, instead of
// writing a small file for each flush. The window of each source bounds that wait.
func (e *Emitter) extendsFile() bool {
	if e.plan.Codec == nil || !e.plan.Codec.Columnar || !e.plan.Flush.Immediate || e.once != nil {
		return false
	}
	for _, c := range e.commit.staged.batches {
		if !c.lineage.MayDefer() {
			return false
		}
	}
	return true
}

// watchForStall commits early once a source of the staged rows waits for their acknowledgement. Otherwise
// that source would read only PARALLEL MAX rows per COMMIT EACH. waited is the time since the first was staged.
func (e *Emitter) watchForStall(l *lanes.Lane, waited time.Duration) {
	rows, stalled := 0, false
	for _, c := range e.commit.staged.batches {
		rows, stalled = rows+c.rows, stalled || c.lineage.Stalled()
	}
	minWait, interval := model.StalledCommit(uint64(rows)), model.StalledCommit(math.MaxUint64)
	if e.plan.Sink.Commit.Implied {
		minWait = e.plan.Linger.Wait(rows, 0)
		interval = min(interval, max(minWait, waited))
	}
	if stalled && waited >= minWait {
		e.commitNow(l)
		return
	}
	// A check visits every staged batch, so very many of them are checked less often.
	interval = max(interval, time.Duration(len(e.commit.staged.batches))*10*time.Microsecond)
	l.Arm(&e.commit.stallCheck, interval, lanes.Func(func(l *lanes.Lane) { e.watchForStall(l, waited+interval) }))
}

// stopTimers cancels the waits of the staged rows.
func (c *commitState) stopTimers(l *lanes.Lane) {
	c.deadline.Disarm(l)
	l.Disarm(&c.stallCheck)
}

// commitNow makes the staged rows due.
func (e *Emitter) commitNow(l *lanes.Lane) {
	if len(e.commit.staged.batches) > 0 {
		e.commit.due = true
		e.commit.stopTimers(l)
		e.publish(l)
	}
}

// drain publishes and commits everything without waiting for a size or a deadline.
func (e *Emitter) drain(l *lanes.Lane) {
	e.commit.forced = len(e.held.batches) > 0
	e.flush(l)
	e.commitNow(l)
	if e.once != nil && e.stats.holding() == 0 {
		e.once.store()
	}
}

func (e *Emitter) commitEnded(l *lanes.Lane, failure error) {
	if failure != nil {
		e.retry(l, failure)
		return
	}
	e.commit.due, e.sink.failures, e.sink.reported = false, 0, ""
	e.commit.forced = e.commit.forced && len(e.held.batches) > 0
	e.stats.completed(e.commit.staged.end(nil))
	e.pending.committed(l)
	if e.due {
		e.publish(l)
	} else {
		e.park(l, false)
	}
}

// unstage puts what a lost sink had staged in front of the held rows, to be offered again. They are
// then committed at once, so that a sink that keeps failing cannot postpone the commit forever.
func (e *Emitter) unstage(l *lanes.Lane) {
	c := &e.commit
	if !c.stages {
		return
	}
	c.stopTimers(l)
	c.forced = c.forced || len(c.staged.batches) > 0
	c.staged.add(&e.held)
	e.held, c.staged, c.due = c.staged, e.held, false
	for _, o := range e.held.offers {
		o.unstage()
	}
	if len(e.held.offers) > 0 {
		e.flush(l)
	}
}
