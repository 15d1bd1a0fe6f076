// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/lag"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// This file drives a lag.Machine. It measures and obeys, but decides nothing.

// maxLagCommitTime is how long steps with lag.Decision.CommitsEarly may run before the unit asks for a commit.
const maxLagCommitTime = 5 * time.Millisecond

// lagState is the last decision of a unit's machine, and what the unit has measured since.
type lagState struct {
	lag.Decision
	machine *lag.Machine // nil for lag.Never
	done    lag.Work
	// inputRowBytes and resultRowBytes are the mean sizes of a row in the last input and the last results.
	inputRowBytes, resultRowBytes int64
	// published is the result of Config.Published in the epoch publishedIn.
	published, publishedIn epoch.Number
	// applying is set while the unit's input is a batch from one of its queues.
	applying bool
	// currentBytes is the size of the state in the last epoch that the unit has kept up with. Any
	// goroutine may read it.
	currentBytes atomic.Int64
}

func (o *Operator) lagClass() lag.Class { return o.config.Spec.Lag.Class }

func (o *Operator) lagLimits() lag.Limits { return cmp.Or(o.config.LagLimits, lag.DefaultLimits) }

func (u *unit) mayLag() bool {
	return u.epoch != nil && u.op.config.MayLag != nil && u.op.config.MayLag()
}

// decideLag replaces the unit's decision.
func (u *unit) decideLag(now vtime.Logical) {
	g, q, config := &u.lag, &u.queue, &u.op.config
	if g.machine == nil {
		return
	}
	o := lag.Observed{
		Now: osclock.Mono(), DomainTime: now.NS(), Done: g.done,
		MayLag: u.mayLag(), Discarded: config.LagsForever, Upgrading: config.Upgrading != nil && config.Upgrading(),
		Stopped: u.stopped(), AwaitsCommit: u.awaitsCommit(), Held: u.op.queueHolds.Load() > 0,
		DiskLow:  g.Lagging && config.DiskLow != nil && config.DiskLow(),
		Detached: u.userCode.detached != nil, Unrevised: u.hasChanges() || u.step.Again,
		Input: q.observe(u.state),
		Output: lag.Output{
			Unapplied: slices.ContainsFunc(u.outbox.parcels, u.groupAwaits), Bytes: u.outbox.bytes, Full: u.outboxFull(),
			Immediate: u.region != nil, RowBytes: g.resultRowBytes,
		},
		Target: lag.Target{ID: q.target, Ordered: q.ordered, Follows: q.defersSome, Inexact: q.inexact},
	}
	o.Epoch = u.observeEpoch(o.Now)
	o.Target.Postponed = u.epoch != nil && u.epoch.Postponed[u.op.built.Ref.Name]
	o.Input.RowBytes = g.inputRowBytes
	if u.input.In != nil {
		o.Input.Waiting, o.Input.MustDefer = u.input.In.Rows(), q.defers(u.inputIndex)
	}
	if u.changes != nil { // a restart forgets the number of keys, but not the stored marks
		o.EarlierMarks = max(u.changes.keys, u.state.Count(tableChanged)) - u.group.rows
	}
	u.locked(func() {
		at, ok := u.nextTimer(keyed.DomainTime)
		o.TimerDue = ok && u.op.deadline(at, int64(u.spec.TimerDelay)) <= now.NS()
	})
	if runner, ok := u.machine.(Runner); ok {
		s := runner.Status()
		reader, ok := runner.(ChangeReader)
		o.Guests = lag.Guests{
			Working: s.Working, Full: s.Full, Collecting: s.Collecting, Deferring: s.Deferring,
			CanDefer: ok && reader.ReadsChanges(),
		}
		o.Target.Inexact = s.Inexact
	}

	g.Decision, g.done = g.machine.Next(o), lag.Work{}
	u.group.changed = u.group.changed || g.NeedsEpoch
}

// observeEpoch returns lag.Observed.Epoch.
func (u *unit) observeEpoch(now vtime.Mono) lag.Epoch {
	g, state, name := &u.lag, u.epoch, u.op.built.Ref.Name
	if state == nil {
		return lag.Epoch{}
	}
	if g.HasLagged && g.publishedIn != state.Epoch { // it takes a walk through the graph
		g.published, g.publishedIn = state.Epoch, state.Epoch
		if published := u.op.config.Published; published != nil {
			g.published = published(state)
		}
	}
	e := lag.Epoch{
		Number: state.Epoch, Stage: u.group.stage, Closing: state.Phase != epoch.Open, Omitted: state.Loading[name],
		First: u.group.drainedRound == 0, Published: g.published,
		HasWriters: u.pacing.active, Contended: state.Contended, InOrder: state.InOrder[name],
	}
	if g.Lagging && u.pacing.active {
		e.YieldUntil = u.yieldUntil(now)
	}
	return e
}

// obeyLag runs the action of a unit that lags and queues its input.
func (u *unit) obeyLag(l *lanes.Lane, now vtime.Logical) runResult {
	g := &u.lag
	g.done.BeganAt = osclock.Mono()
	switch g.Action {
	case lag.QueueInput:
		u.queueInput(l, now)
	case lag.TakeRows:
		u.applyQueued(l, now, g.Rows)
	case lag.SendPortion:
		for left := g.Rows; left > 0 && !u.broken && !u.outboxFull() && u.queue.due(u.state) > 0; {
			left -= u.applyQueued(l, now, min(left, maxTakenRows))
		}
	case lag.FireTimer:
		u.fireTimers(l, now)
	case lag.Revise:
		if !u.emitChanges(l, now) {
			u.run(l, now, func(*Step) {})
		}
	case lag.ReportFailures:
		reported := u.reportTentative(l, now)
		return runResult{more: reported, exhausted: !reported}
	case lag.Flush:
		u.op.Flush()
		return runResult{exhausted: g.Drained}
	default:
		return runResult{exhausted: g.Drained}
	}

	g.done.EndedAt, g.done.Detached = osclock.Mono(), u.userCode.detached != nil
	if g.CommitsEarly {
		u.gathering.lagTime += g.done.EndedAt.Sub(g.done.BeganAt)
	}
	if g.Yields {
		u.pacing.stepAt, u.pacing.busy = g.done.BeganAt, l.AllBusy()
	}
	return runResult{more: true, exhausted: g.Drained}
}

// passRows applies as much of the waiting batch as lag.PassRows allows.
func (u *unit) passRows(s *Step, in *Input) {
	if limit := u.lag.Rows; in.Batch.Rows() > limit || in.Rows != nil {
		var rows []uint32
		for row := range in.All() {
			rows = append(rows, uint32(row))
		}
		limit = min(limit, len(rows))
		in.Rows = rows[:limit]
		s.Postponed = append(s.Postponed, rows[limit:]...)
	}
	u.machine.Rows(s, in)
}

// queueInput moves the waiting batch to the queue.
func (u *unit) queueInput(l *lanes.Lane, now vtime.Logical) {
	for u.input.In != nil && !u.broken {
		u.apply(l, now, func(s *Step, in *Input) {
			s.queuesInput = true
			if !u.op.config.LagsForever {
				u.queue.add(s, u.op.built, in, u.lag.applying)
			}
		})
	}
}

// applyQueued passes up to limit due rows to the machine, and returns how many it has applied. Those that it
// postpones return to the queue before the next commit.
func (u *unit) applyQueued(l *lanes.Lane, now vtime.Logical, limit int) (applied int) {
	var index int
	var rows *batch.Batch
	u.run(l, now, func(s *Step) { index, rows = u.queue.take(s, u.op.built, limit) })
	if rows == nil {
		return 0
	}

	done := &u.lag.done
	before := done.Rows
	takenBatch{index, rows}.asInput(u, func() {
		u.apply(l, now, u.applyRows)
		applied = int(done.Rows - before)
		u.queueInput(l, now)
	})
	done.Rows = before + int64(applied)
	return applied
}

// A takenBatch has rows of one input that a unit has taken from one of its queues.
type takenBatch struct {
	input int
	rows  *batch.Batch
}

// asInput makes the batch the input of a unit while consume runs, which must leave none of it. These
// rows are no news for the open epoch, and a batch of the next one may be waiting.
func (t takenBatch) asInput(u *unit, consume func()) {
	waiting, waitingIndex, epochRows := u.input, u.inputIndex, u.group.rows
	u.input, u.inputIndex = runtime.Passing{In: t.rows}, t.input
	u.lag.applying = true
	consume()
	u.lag.applying = false
	u.input, u.inputIndex, u.group.rows = waiting, waitingIndex, epochRows
}

// HoldQueue keeps the units that lag from working through their queues until release is called. They still
// take input, and their queues do not make the operator busy. An Extension sees it as Conditions.Held.
func (o *Operator) HoldQueue() (release func()) {
	if !o.lagClass().Lags() && o.config.Spec.Extension == nil {
		return func() {}
	}
	o.queueHolds.Add(1)
	return func() {
		o.queueHolds.Add(-1)
		o.Wake()
	}
}

// OutOfSpace reports whether the operator lags, and has stopped because the disk is nearly full.
func (o *Operator) OutOfSpace() bool {
	config := &o.config
	return o.lagClass().Queues() && o.sum().queueing && config.DiskLow != nil && config.DiskLow()
}

// GrowthBytes returns how much the state has grown since the operator last kept up with an epoch. If
// it has not since its start, that is its whole size.
func (o *Operator) GrowthBytes() int64 {
	growth := o.sum().bytes
	for _, u := range o.units {
		growth -= u.lag.currentBytes.Load()
	}
	return growth
}
