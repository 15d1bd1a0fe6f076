// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

const (
	// trackedBurstRows is the least size of a burst upstream of keyed state, which has a cost for each key
	// of a bundle and for each commit.
	trackedBurstRows = 16 * groupRows
	// maxBurstTime bounds how long a burst keeps the lane.
	maxBurstTime = 20 * time.Millisecond
)

// burst is the wait for enough batches of a backlog. Only the lane uses it.
type burst struct {
	lastArrival vtime.Mono // of a batch
	timer       lanes.Timer
	// behind means that the last batch that was taken up showed a backlog.
	behind bool
}

// schedule posts a work task unless one is posted or there is nothing to do. Batches that arrive before
// Start has the session wait for it, because their credit is returned through it.
func (i *instance) schedule(l *lanes.Lane) {
	if !i.working && i.parked == 0 && i.session != nil && len(i.queue)+len(i.gate.held.spans) > 0 {
		i.working = true
		l.Post(i.account.Task(i.work))
	}
}

// work routes one burst. No timer fires meanwhile, so even under FLUSH IMMEDIATE it forms one batch.
func (i *instance) work(l *lanes.Lane) {
	i.working = false
	i.followGroup(l.Now())
	if !i.gate.closing() && i.awaitsBurst(l) {
		return
	}
	limit := i.credit.burstRows()
	if i.tracking.Reader != nil {
		limit = max(limit, trackedBurstRows)
	}
	deadline, routed := osclock.Mono().Add(maxBurstTime), 0
	if i.credit.leastBurst > groupRows { // a short burst would leave each table only a few rows
		deadline = deadline.Add(4 * maxBurstTime)
	}
	for routed+groupRows <= limit && (routed == 0 || osclock.Mono().Before(deadline)) {
		rows, ok := i.takeGroup(l)
		if !ok {
			break
		}
		routed += max(rows, 1)
	}
	if routed == 0 {
		return
	}
	i.credit.routed(routed, l.Now())
	i.advance(l)
	if i.tracking.Reader != nil && i.tracking.LapseUnsaved() {
		i.save()
	}
	i.schedule(l)
	i.turn(l)
}

// awaitsBurst reports whether the queued batches should wait for more of a backlog, and sets a timer if so.
// Half of the credit stays with the source, so that it reads on while a burst is routed.
func (i *instance) awaitsBurst(l *lanes.Lane) bool {
	c := &i.credit
	left := maxBatchDelay - l.Now().Sub(i.burst.lastArrival)
	if !c.adapts() || left <= 0 || !i.expectsBatch() {
		return false
	}
	rows, bytes := i.queuedSize()
	if rows >= int64(c.burstRows()) || 2*int64(len(i.queue)) >= c.batches.limit || 2*bytes >= c.bytes.limit {
		return false
	}
	l.Arm(&i.burst.timer, left, lanes.Func(i.schedule))
	return true
}

func (i *instance) queuedSize() (payloads, bytes int64) {
	for n := range i.queue {
		in := &i.queue[n]
		payloads += in.batch.NumRows() - int64(in.next)
		bytes += in.bytes
	}
	return payloads, bytes
}

// expectsBatch reports whether another batch is likely to follow the queued ones at once: the last was
// large, and the source has credit left.
func (i *instance) expectsBatch() bool {
	if len(i.queue) == 0 || int64(len(i.queue)) >= i.credit.batches.limit || i.tracking.ended {
		return false
	}
	rows, bytes := i.queuedSize()
	last := &i.queue[len(i.queue)-1]
	return isLarge(last.batch.NumRows(), last.bytes) && len(last.caughtUp) == 0 &&
		int64(i.window.Volatile())+rows < i.rowCredit() && bytes < i.credit.bytes.limit
}

// takeGroup processes the next group of the queue and returns its number of rows. If there is none that can
// be taken now, ok is false, and whatever it waits for calls schedule.
func (i *instance) takeGroup(l *lanes.Lane) (rows int, ok bool) {
	if i.intake != connector.Reading || i.parked > 0 || i.session == nil || i.closed {
		return 0, false
	}
	admits, _ := i.admission()
	if admits == admitNone {
		i.save() // the queued rows are then ready when the gate opens
		return 0, false
	}
	rows = i.routeHeld(l, admits)
	if rows > 0 || len(i.queue) == 0 {
		return rows, rows > 0
	}
	in := &i.queue[0]
	i.withhold(in)
	if !i.ready(in) || !i.awaitDecoding(l) {
		return 0, false
	}
	payloads := int(in.batch.NumRows())
	if in.next < payloads {
		most, before := groupRows, i.window.Volatile()
		if d, ok := i.group.decoder.(codec.Paced); ok {
			most = d.Pace()
		}
		if i.sharedByTables() {
			most = i.group.tablesEnd(in.batch, in.next) - in.next
		}
		end := runtime.PortionEnd(in.batch, in.next, min(in.next+most, payloads), i.growth)
		end = i.group.compoundEnd(in.batch, in.next, end)
		end = i.admitGroup(l, in, end, admits)
		i.partitions.arrived(in, i.window.Volatile()-before)
		rows = max(end-in.next, i.group.decodedRows)
		if end < payloads {
			rows = max(rows, groupRows) // its rows are large or slow
		}
		in.next = end
	}
	if in.next == payloads {
		i.finishBatch(l)
	}
	return rows, true
}

// finishBatch removes the first batch from the queue and renews the source's credit.
func (i *instance) finishBatch(l *lanes.Lane) {
	in, c := i.queue[0], &i.credit
	i.queue[0] = queued{}
	i.queue = i.queue[1:]
	// A few columnar payloads can stand for many rows.
	i.burst.behind = (i.plan.Codec.Columnar || isLarge(in.batch.NumRows(), in.bytes)) && len(in.caughtUp) == 0
	waiting, _ := i.queuedSize()
	c.adapt(load{
		batchRows: in.batch.NumRows(), batchBytes: in.bytes, inFlight: int64(i.window.Volatile()) + waiting,
		impaired: i.window.Failing() || runtime.Tight(i.config.Alloc),
		staged:   i.stall.watched.Load(), buffered: i.plan.Source.Traits.BuffersRecords,
	})
	usedBatches := int64(1)
	if in.renewed {
		usedBatches = 0
	}
	i.session.Grant(in.epoch, int(c.batches.renew(usedBatches)), c.bytes.renew(in.bytes), c.rows.renew(0))
	in.ahead.discard()
	in.batch.Release()
	i.lag.rowsAt = l.Now()
	i.reachedEnd(in.caughtUp, i.lag.rowsAt)
	i.passNotice(in.caughtUp, in.loaded)
	i.gate.quota = max(i.gate.quota-1, 0)
	if len(i.queue) == 0 {
		i.flushForSender(l)
	}
}
