// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/connector"
)

// events receives what the source session reports and moves it to the lane.
type events struct {
	i    *instance
	life uint64
}

// SourceBatch implements connector.SourceEvents.
func (e events) SourceBatch(epoch uint64, batch arrow.RecordBatch, bytes int64) {
	e.i.lane.Post(lanes.Func(func(l *lanes.Lane) {
		if e.life != e.i.next.life || epoch != e.i.epoch || e.i.closed || e.i.stopping {
			e.i.gate.held.dropped = e.i.gate.held.dropped || e.i.stopping
			batch.Release()
			return
		}
		e.i.next.pause = 0
		e.i.queue = append(e.i.queue, queued{epoch: epoch, batch: batch, bytes: bytes, batchNotes: e.i.notices.next})
		if e.i.notices.next = (batchNotes{}); e.i.tracking.Reader != nil {
			e.i.scan(&e.i.queue[len(e.i.queue)-1])
		}
		e.i.decodeAhead(&e.i.queue[len(e.i.queue)-1])
		e.i.readAhead()
		e.i.burst.lastArrival = l.Now()
		e.i.schedule(l)
	}))
}

// SourceState implements connector.SourceEvents.
func (e events) SourceState(s connector.SourceStatus) {
	e.i.lane.Post(lanes.Func(func(l *lanes.Lane) {
		if e.life == e.i.next.life {
			e.i.sourceState(l, s)
		}
	}))
}

// SourceBackoff implements connector.BackoffEvents.
func (e events) SourceBackoff(delay time.Duration) {
	e.i.lane.Post(lanes.Func(func(*lanes.Lane) {
		if e.life == e.i.next.life {
			e.i.stats.setBackoff(delay)
		}
	}))
}

func (i *instance) sourceState(l *lanes.Lane, s connector.SourceStatus) {
	if i.closed {
		return
	}
	switch s.State {
	case connector.Open:
		i.epoch, i.external, i.window.Abandon = s.Epoch, s.StoresPositions, s.Fails
		i.window.Invalid = i.reportsInvalid
		i.identity = append([]byte(nil), s.Identity...)
		i.credit = i.initialCredit()
		i.stats.opened(s)
		i.copier.opened(s.StoresPositions && s.Partitioned && s.AcceptsHandover && i.config.Copies != nil)
		i.notices.opened()
		i.gate.sessionOpened()
		i.losses.unread = unreadInput{}
		i.markRestart(s)
		i.partitions.opened(s)
		i.lag.opened(i.column(s.Sequence) >= 0, l.Now())
		i.trackState(s)
		i.checkHandover(s)
		i.checkHistory(s)
		if s.Restarted {
			i.part++
			i.position = nil
		}
		if i.plan.Source.Endless || s.Partitioned {
			i.mark(s.Restarted || i.partitions.unsaved())
		}
		if s.Restarted && s.Detail != "" { // without a reason it is the next part of an endless source
			i.config.Log.Warn("the source is read from its beginning", "ingestor", i.plan.Ref.Name, "domain", i.plan.Ref.Domain, "reason", s.Detail)
		}
		i.poll(l)
	case connector.Lost:
		message := "the source was lost; reopening it"
		if i.epoch == 0 {
			message = "the source cannot be opened; retrying"
		}
		i.forget()
		i.stats.lost(s.Detail)
		i.failures.add(s.Detail)
		if i.plan.GeneralLog {
			i.config.Log.Error(message, "ingestor", i.plan.Ref.Name, "domain", i.plan.Ref.Domain, "reason", s.Detail)
		}
	case connector.Finished:
		i.recordUnread()
		if len(i.commit.stored) == 0 && len(i.queue) == 0 && i.window.Volatile() == 0 {
			i.mark(false) // a file that is empty in its first run must still be found after it is rotated
		}
		i.trackState(s)
		i.stats.finished(s.Skipped, !i.plan.Source.Endless)
		i.schedule(l)
		if i.plan.Source.Endless {
			i.partEnded(l)
		}
	case connector.Failed:
		i.stats.lost(s.Detail)
		i.failures.add(s.Detail)
		if i.plan.Source.Endless {
			i.forget()
			i.partEnded(l)
		}
	}
	i.observe()
	i.estimateLag(l.Now())
}

// forget ends the epoch. Its deliveries neither fail nor succeed: the next epoch begins at the durable
// position. A write in flight belongs to the old epoch, so it returns no credit.
func (i *instance) forget() {
	i.interruptGate()
	i.window.Reset()
	clear(i.losses.snapshotEnds)
	i.commit.count, i.epoch = 0, 0
	i.dropQueue()
	i.next.wanted, i.polls.running, i.polls.reopen, i.group.delivered = false, false, false, nil
	i.partitions.lost(i.external)
	if i.tracking.Reader != nil {
		i.tracking.Lost()
	}
}

// blockedBy reports whether a delivery that keeps failing still blocks the source.
func (i *instance) blockedBy(oldest ack.Oldest) bool {
	return i.config.ChangedAt == nil || oldest.Blocks(i.lane.Now(), vtime.MonoFromNS(i.config.ChangedAt()))
}

// observe shows what the window says, and logs once that a delivery blocks the source.
func (i *instance) observe() {
	i.observeStall()
	i.updateGate()
	if i.stats.observe(i.window, len(i.queue)+len(i.gate.held.spans) > 0, i.rowCredit(), i.blockedBy) {
		oldest, _ := i.window.Oldest()
		i.config.Log.Error("the source is blocked by its oldest delivery, which keeps failing and is being retried",
			"ingestor", i.plan.Ref.Name, "domain", i.plan.Ref.Domain,
			"attempts", oldest.Attempts, "reason", oldest.Reason)
	}
	if i.tracking.ended && !i.plan.Source.Endless { // a run may end before the next Touch
		i.estimateLag(osclock.Mono())
	}
}
