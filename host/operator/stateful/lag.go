// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"cmp"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// A unit lags when its input causes too much work for one epoch. It then stores its input in an inputQueue,
// which acknowledges it, and works through that in short steps. It reports itself as loading, so the epochs
// omit the views downstream and no writer waits for them. It is current again when the queue is empty.

// LagLimits determines when a unit begins to lag. The unit of work is that of Step.Work.
type LagLimits struct {
	// PerEpoch is the work that any epoch may take. Each of its input rows adds PerRow.
	PerEpoch, PerRow int64
	// RunnerDelay is how long a Runner, a slow function or a join with much work may keep an epoch from closing.
	RunnerDelay time.Duration
}

// DefaultLagLimits allows work in proportion to the input, and a million pairs beyond that.
var DefaultLagLimits = LagLimits{PerEpoch: 1 << 20, PerRow: 8, RunnerDelay: 50 * time.Millisecond}

const (
	// maxLagOutboxBytes limits the results in flight, whose processing delays the other tasks of the lanes.
	maxLagOutboxBytes = 256 << 10
	maxTakenRows      = 1024
	// Steps are paced like background work for lagPacing after each epoch.
	lagPacing = 100 * time.Millisecond
	// Without writers, a unit of a region asks for a commit after working for maxLagRoundTime. The next
	// statement has to wait for the commit in flight, which would otherwise hold many megabytes of results.
	maxLagRoundTime = 5 * time.Millisecond
	// takenPerQueued is how many rows a converging unit takes from its queue for each that it adds.
	takenPerQueued = 2
	// timedWorkDivisor sets the fraction of LagLimits.PerEpoch beyond which work is also limited by its duration.
	// Less work never causes a lag, however busy the machine is.
	timedWorkDivisor = 16
)

const (
	lowDiskReason     = "it lags, and has stopped because the disk is nearly full; drop it, or add space or inodes"
	failedReason      = "its state was discarded when the disk was nearly full"
	lagReason         = "it lags behind its inputs, because a join makes many pairs from each row; check its condition"
	slowJoinReason    = "it lags behind its inputs, because a function is slow for the pairs of a join"
	rankerReason      = "it lags behind its input, because a row changes the ranks or window functions of many others"
	orderedJoinReason = "it lags behind its inputs, because a row changes the matches of many others"
	aggregatorReason  = "it lags behind its input, because an aggregate reads a large group again for each change"
	bulkReason        = "it lags behind its input, because it is storing the results of many changed rows"
	followerReason    = "it lags behind its inputs, because it reads a ranking or aggregate that lags"
	expanderReason    = "it lags behind its input, because a series or UNNEST makes many rows from each row"
)

// lagState decides when a unit lags, and how much it must do in an epoch.
type lagState struct {
	// work, queued and taken are counted for the open epoch, which the unit first saw at epochAt.
	work, queued, taken int64
	epochAt             vtime.Mono
	// delay is how long that epoch has waited for a Runner, or for each Evaluation.
	delay time.Duration
	// timedFrom is when its work began to be timed, or zero.
	timedFrom vtime.Mono

	active, diskLow bool
	// since is the domain time at which the unit began to lag.
	since int64
	// backlog is what is left of the rows that were queued at its first drain, once drained is set.
	drained bool
	backlog int64
	// shortfalls counts the later epochs in which the unit took less from its queue than it should.
	shortfalls uint
	// batchRows is how many rows the next step takes.
	batchRows int
	// applying is set while the unit's input is such a batch.
	applying bool

	sizes    rowSizes
	buffer   bufferLag
	revision revisionLag
	target   targetLag
	backoff  rejoinBackoff
}

func (g *lagState) beginEpoch(now vtime.Mono) {
	if !g.active {
		g.shortfalls = 0
	} else if g.owesRows() {
		g.shortfalls++
	}
	g.work, g.queued, g.taken, g.epochAt = 0, 0, 0, now
	g.delay, g.timedFrom = 0, vtime.Mono{}
}

// owesWork reports whether the drain of the epoch waits for another step.
//
// Writers that never waited could fill the queue faster than it empties, and the readers of the view would
// wait forever. So once the unit has worked off its first backlog, each epoch shortens the queue, as far as
// the limit for a current unit allows.
func (g *lagState) owesWork(limits LagLimits) bool {
	return g.owesRows() && g.work < limits.PerEpoch && g.delay <= limits.RunnerDelay
}

// owesRows is owesWork without the limits.
func (g *lagState) owesRows() bool {
	converging := g.drained && g.backlog <= 0 && !g.target.set
	return converging && g.taken < takenPerQueued*g.queued
}

func (o *Operator) lagLimits() LagLimits { return cmp.Or(o.config.LagLimits, DefaultLagLimits) }

func (u *unit) mayLag() bool { return u.op.config.MayLag != nil && u.op.config.MayLag() }

// HoldQueue keeps the units that lag from working through their queues until release is called. They still
// take input, and their queues do not make the operator busy.
func (o *Operator) HoldQueue() (release func()) {
	if !o.spec.Load().Commutes && o.built.Ref.Kind != ident.KindInvoker {
		return func() {}
	}
	o.queueHolds.Add(1)
	return func() {
		o.queueHolds.Add(-1)
		o.Wake()
	}
}

// lags reports whether the unit lags under Spec.Commutes, and lets it begin to if that is due.
func (u *unit) lags(now vtime.Logical) bool {
	g, config := &u.lag, &u.op.config
	slowReader := config.Spec.Buffers && u.readerIsSlow()
	if g.active || !config.Spec.Commutes {
		return config.Spec.Commutes
	}
	slowFunction := slowReader || g.delay > u.op.lagLimits().RunnerDelay
	hasInput := u.input.In != nil && u.group.stage == collecting
	overworked := u.epoch != nil && (slowFunction || u.exceedsWorkLimit())
	backsOff := hasInput && g.backoff.active(u.lane.Now()) && !u.awaitsPublication()
	if (overworked || backsOff) && !u.mayLag() {
		overworked, backsOff, g.work = false, false, 0
	}
	if overworked && !config.Spec.Buffers && !u.epoch.Loading[u.op.built.Ref.Name] { // a commit has waited
		g.backoff.exceededLimit(u.lane.Now())
	}
	mustQueue := u.runner.detached != nil || hasInput && u.queue.defers(u.inputIndex) || config.LagsForever
	if overworked || backsOff || mustQueue || u.state.Count(tableQueued) > 0 { // the last after a restart
		g.active, g.since, g.drained, g.batchRows = true, now.NS(), false, 1
		g.revision = revisionLag{work: g.work}
		u.group.changed = true
	}
	return g.active
}

// countWork adds the work of a finished step to that of the epoch.
func (u *unit) countWork(s *Step) {
	if u.spec.Revises {
		for i := 0; i < len(s.Results) && !u.spec.Proportional; i++ {
			s.Work += int64(s.Results[i].Rows)
		}
		u.lag.revision.work += s.Work
	}
	u.lag.work += s.Work
	u.lag.target.excessWork += s.Work
}

// exceedsWorkLimit reports whether a current unit has done too much in the open epoch.
func (u *unit) exceedsWorkLimit() bool {
	if u.hasEarlierMarks() {
		return true
	}
	limits := u.workLimits()
	excess := u.lag.work - u.proportionalWork(u.group.rows)
	if u.op.config.Spec.Revises && excess > limits.PerEpoch/revisionDivisor {
		return excess > limits.PerEpoch || !u.awaitsPublication()
	}
	if excess <= limits.PerEpoch/timedWorkDivisor {
		return false
	}
	// Before its first drain the view is usually loading, so a lag costs its readers nothing.
	if u.group.drainedRound == 0 || excess > limits.PerEpoch {
		return true
	}
	now := osclock.Mono()
	u.lag.timedFrom = cmp.Or(u.lag.timedFrom, now)
	return now.Sub(u.lag.timedFrom) > limits.RunnerDelay && !u.awaitsPublication()
}

// workBehind is work for a unit that lags.
func (u *unit) workBehind(l *lanes.Lane, now vtime.Logical) (more bool) {
	g, draining := &u.lag, u.group.stage == draining
	if u.input.In != nil && !draining {
		before := u.group.rows
		u.queueInput(l, now)
		g.queued += u.group.rows - before
		if u.queue.due(u.state) > 0 {
			g.target.finished, g.target.reached = false, false
		}
		return true
	}
	if u.op.config.LagsForever {
		u.group.exhausted = true
		return false
	}
	if draining && !g.drained {
		g.drained, g.backlog = true, u.state.Count(tableQueued)
	}

	// The drain waits only for the steps that are owed. The others are paced while epochs follow each other.
	if low := u.op.config.DiskLow != nil && u.op.config.DiskLow(); low != g.diskLow {
		g.diskLow, u.group.changed = low, true // the next drain reports it
	}
	held := u.op.queueHolds.Load() > 0 || g.diskLow || u.runner.detached != nil
	if u.op.config.Spec.Buffers {
		if u.queue.deferred > 0 && u.queue.due(u.state) == 0 {
			return u.stayAtTarget(l, now)
		}
		u.group.exhausted = true
		return !held && u.sendPortion(l, now)
	}
	if g.target.finished && u.queue.deferred > 0 {
		return u.stayAtTarget(l, now)
	}
	owesWork, advance := g.owesWork, u.applyQueued
	if u.op.config.Spec.Revises {
		owesWork, advance = g.owesRevision, u.continueCycle
	}
	owed := draining && !held && owesWork(u.catchUpLimits())
	u.group.exhausted = !owed
	waits := l.Now().Before(u.backgroundAt) || u.pacing.active && u.yieldsToWriters(l.Now())
	if held || !owed && waits && !u.revisionEnds() && !u.hasCheapTarget() {
		return false
	}
	if u.outbox.bytes >= maxLagOutboxBytes {
		u.op.Flush()
		return false
	}
	began := osclock.Mono()
	if !u.fireTimers(l, now) && !advance(l, now) {
		g.target.finished = u.queue.deferred > 0
		if !g.target.finished {
			u.endLag()
		}
		return true
	}
	if u.region != nil && !u.pacing.active && !u.spec.Revises {
		u.gathering.lagTime += osclock.Mono().Sub(began)
	}
	if u.pacing.active && u.spec.Proportional { // its results cost more than its steps
		u.pacing.stepAt, u.pacing.busy = began, l.AllBusy()
	} else if began.Sub(g.epochAt) < lagPacing {
		ended := osclock.Mono()
		delay := min(backgroundDelayFactor*ended.Sub(began), maxBackgroundDelay)
		u.backgroundAt = ended.Add(max(delay, minTimerWait))
	}
	return true
}

func (u *unit) endLag() {
	u.lag.active, u.lag.diskLow, u.lag.work, u.lag.delay = false, false, 0, 0
	u.group.changed, u.group.exhausted = true, false
	u.lag.target.finished, u.lag.target.reached = false, false
	u.lag.backoff.caughtUp(u.lane.Now())
	if u.epoch != nil {
		u.lag.revision.caughtUpIn = u.epoch.Epoch
	}
}

// queueLagReason explains why a unit with Spec.Commutes lags.
func (u *unit) queueLagReason() string {
	switch config := &u.op.config; {
	case config.LagsForever:
		return failedReason
	case config.Spec.Buffers:
		return bufferLagReason
	case u.followsOthers():
		return followerReason
	case u.op.built.Ref.Kind == ident.KindExpander:
		return expanderReason
	case u.op.built.Ref.Kind == ident.KindRanker:
		return rankerReason
	case config.Spec.Proportional:
		return bulkReason
	case u.op.built.Ref.Kind == ident.KindAggregator:
		return aggregatorReason
	case config.Spec.Revises:
		return orderedJoinReason
	case u.op.built.SlowCalls:
		return slowJoinReason
	}
	return lagReason
}

// owesFailures reports whether the next drain has failed results to report. A unit that works through its
// queue keeps them, because the rest of the queue may retract them before any reader misses them.
func (u *unit) owesFailures() bool {
	return u.state.Count(tableTentative) > 0 && !(u.lag.active && u.op.config.Spec.Commutes && !u.lag.target.reached)
}

// OutOfSpace reports whether the operator lags, and has stopped because the disk is nearly full.
func (o *Operator) OutOfSpace() bool {
	config := &o.config
	return o.spec.Load().Commutes && o.sum().queueing && config.DiskLow != nil && config.DiskLow()
}

// GrowthBytes returns how much the state has grown since the operator last kept up with an epoch. If
// it has not since its start, that is its whole size.
func (o *Operator) GrowthBytes() int64 {
	growth := o.sum().bytes
	for _, u := range o.units {
		growth -= u.currentBytes.Load()
	}
	return growth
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

// applyQueued passes some queued rows to the machine, and reports whether the queue had any. The rows that the
// machine postpones return to the queue before the next commit.
func (u *unit) applyQueued(l *lanes.Lane, now vtime.Logical) bool {
	g := &u.lag
	if u.queue.due(u.state) == 0 {
		return false
	}
	var index int
	var rows *batch.Batch
	u.run(l, now, func(s *Step) { index, rows = u.queue.take(s, u.op.built, g.batchRows) })
	if rows == nil {
		return true
	}

	// These rows are no news for the open epoch, and a batch of the next one may be waiting.
	waiting, waitingIndex, epochRows := u.input, u.inputIndex, u.group.rows
	u.input, u.inputIndex = runtime.Passing{In: rows}, index
	g.applying = true
	u.apply(l, now, u.applyRows)
	taken := u.group.rows - epochRows
	u.queueInput(l, now)
	g.applying = false
	u.input, u.inputIndex, u.group.rows = waiting, waitingIndex, epochRows

	g.taken += taken
	g.backlog -= taken
	g.target.excessWork -= u.proportionalWork(taken)
	g.batchRows = min(2*int(taken)+1, maxTakenRows)
	if u.runner.detached != nil { // a join discards a slow evaluation of several rows
		g.batchRows = 1
	}
	return true
}
