// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"encoding/binary"
	"sync"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/lag"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/region"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// unit is the part of an operator that runs one partition. Unless noted, only its lane accesses it.
//
// All its work happens in Run, which any event triggers. A step may leave the lane to read from the
// disk; stepping keeps other tasks away from the unit meanwhile.
type unit struct {
	op     *Operator
	index  int
	lane   *lanes.Lane
	branch *runtime.Branch
	exits  []exit // one for each route

	// stateMu is held while the lane uses state, so that Operator.View can read it.
	stateMu sync.Mutex
	driver              // its state is nil before the start and after the end
	tables  keyed.Table // the number of the machine's tables
	meta    meta
	stored  meta         // as of the last commit
	applied []origin.Set // one for each input
	origins origin.Rows
	bulk    origin.Bulk

	// extension and tracker are nil unless Spec.Extension has made them. They never change.
	extension Extension
	tracker   Tracker

	// input is the batch that waits for its step. The branch is parked while there is one, except under
	// Operator.BufferInput. Further batches then wait in buffered.
	input      runtime.Passing
	inputIndex int
	buffered   []bufferedBatch
	parked     bool
	touched    touchFilter
	lastUse    int64 // the time of the newest use of a branch under MAX INSTANCES
	handles    []keyed.Branch
	empty      emptyBranches

	lag      lagState
	queue    inputQueue
	load     sortedLoad
	userCode userCode

	gathering, committing changeset
	inFlight              bool // a commit
	pendingMarks          int  // see recordLoss
	unwritten             bool // the unit is counted in Config.Unwritten
	backlog               backlog
	idleAt                vtime.Mono // see runIdle
	pacing                writerPacing
	outbox                outbox
	flights               []*flight
	calls                 []*call
	callGroup             callGroup

	// region is nil unless the unit commits with others. log stores its state.
	region *region.Member
	log    keyed.Log

	// epoch is the state of the group during the current Run, or nil outside a group.
	epoch *epoch.State
	group membership
	// epochIdle is the last epoch.OperatorReport.Idle, until the next Run. Any goroutine may read it.
	epochIdle atomic.Bool

	progress     origin.Progress
	watermark    int64 // of the current step
	lastReleased int64 // see status.latest
	catchUp      catchUp
	wait         inputWait
	caughtUp     caughtUpTime
	nextCauseLog vtime.Mono // see logCause
	conflictFree bool       // it counts in conflictMark.cleanUnits
	stepping     bool
	housework    bool // an empty step is due
	// agingClosed is set once the expiry clock was stored for the last time.
	agingClosed bool
	broken      bool
	reason      error // set when the unit must end
	timer       lanes.Timer
	counters    counters

	// ignoresProgress is the opposite of the last result of followsProgress.
	ignoresProgress bool
	following       atomic.Bool // see updateFollowing

	stalled atomic.Bool // the outbox is full
	woken   atomic.Bool
	events  struct {
		sync.Mutex
		list []func(*lanes.Lane)
	}
	// Only the lane changes status, under op.mu. It may therefore read it without the lock.
	status status
}

// exit is what a unit has for one route.
type exit struct {
	outlet *runtime.Outlet
	faults *runtime.Faults
}

func newUnit(o *Operator, index, partitions int, b *runtime.Branch) *unit {
	l := b.Lane()
	u := &unit{op: o, index: index, lane: l, branch: b, status: initialStatus()}
	u.load.unit = u
	u.bench = o.Benches.At(l).Clone()
	if spec := o.config.Spec.Extension; spec != nil {
		u.extension, u.tracker = spec.New(ExtensionConfig{
			Driver: extensionDriver{u}, Name: o.built.Ref.Name, Partitions: partitions, Epochs: o.Epochs,
		})
	}
	for i := range o.Routes {
		u.exits = append(u.exits, u.newExit(i))
	}
	b.State, u.lastUse = u, origin.NoTime
	u.lastReleased = origin.NoTime
	u.caughtUp = caughtUpTime{now: origin.NoTime, seenAt: origin.NoTime}
	if o.lagClass() != lag.Never {
		u.lag.machine = lag.New(o.config.Spec.Lag, o.lagLimits())
	}
	if o.Epochs != nil {
		u.group.member = o.Epochs.Join(u.wake)
	}
	if o.config.Region != nil {
		u.joinRegion(o.config.Region)
	}
	u.park(l, true)
	return u
}

// start takes over the restored state.
func (u *unit) start(l *lanes.Lane, r *restored) {
	u.stateMu.Lock()
	u.state = r.state
	for _, t := range [...]keyed.Table{tableChanged, tableQueued, tableLoadQueue, SharedExtensionTable} {
		u.state.ExpectScans(t)
	}
	u.stateMu.Unlock()
	u.updateFollowing()
	u.log = r.log
	u.tables, u.meta, u.applied = r.tables, r.meta, r.applied
	u.step.Number, u.watermark = u.op.random(), r.meta.watermark
	u.stored, u.gathering.changed = r.meta, true
	u.queue.restored = r.state.Count(tableQueued)
	_, u.step.Again = r.state.NextTimer(keyed.DomainTime) // the machine may have deferred work
	u.redirect(r.parcels, u.op.built)
	u.redirect(r.returned, u.op.built)
	for _, p := range r.parcels {
		u.addParcel(p)
	}
	for _, p := range r.returned {
		u.enqueue(p.destination, p.piece)
	}
	u.submitRestoredReports()
	u.publish(false)
}

func (o *Operator) random() uint64 {
	var b [8]byte
	o.Benches[0].Random(b[:])
	return binary.LittleEndian.Uint64(b[:])
}

// accept filters a batch and takes ownership of it.
func (u *unit) accept(l *lanes.Lane, input int, in *batch.Batch) {
	if u.reason != nil {
		in.Fail(u.reason)
		return
	}
	if u.input.In != nil || len(u.buffered) > 0 {
		u.buffered = append(u.buffered, bufferedBatch{input, in})
		return
	}
	if u.setInput(l, input, in) {
		u.Run(l)
		u.parkForInput(l)
	}
}

// setInput takes ownership of a batch, and makes it the unit's input unless the filter removes all rows.
func (u *unit) setInput(l *lanes.Lane, input int, in *batch.Batch) bool {
	p, ok := u.op.Sift(l, input, in, func(route int) *runtime.Faults { return u.exits[route].faults })
	u.op.Benches.At(l).End()
	if ok {
		u.input, u.inputIndex = p, input
	}
	return ok
}

func (u *unit) parkForInput(l *lanes.Lane) { u.park(l, u.input.In != nil && !u.buffering()) }

func (u *unit) park(l *lanes.Lane, parked bool) {
	switch was := u.parked; {
	case parked && !was:
		u.parked = true
		u.branch.Park()
	case was && !parked:
		u.parked = false
		u.branch.Unpark(l)
	}
}

// wake schedules Run. It may be called from any goroutine.
func (u *unit) wake() {
	if !u.woken.Swap(true) {
		u.lane.Post((*wakeup)(u))
	}
}

// wakeup is the task that wake posts. Only it clears woken, so a lane holds at most one for each unit. Otherwise
// they would accumulate during a long pass, and starve the other operators of the lane.
type wakeup unit

// Run implements lanes.Task.
func (w *wakeup) Run(l *lanes.Lane) {
	w.woken.Store(false)
	(*unit)(w).Run(l)
}

// post calls f on the lane, between two steps. It may be called from any goroutine.
func (u *unit) post(f func(*lanes.Lane)) {
	u.events.Lock()
	u.events.list = append(u.events.list, f)
	u.events.Unlock()
	u.wake()
}

func (u *unit) tick(l *lanes.Lane, monoNS int64, housekeeping bool) {
	if u.input.In != nil {
		u.input.In.Lineage.Touch(monoNS)
	}
	for _, b := range u.buffered {
		b.batch.Lineage.Touch(monoNS)
	}
	u.gathering.touch(monoNS)
	u.committing.touch(monoNS)
	for _, f := range u.flights {
		f.lineage.Touch(monoNS)
	}
	u.housework = u.housework || housekeeping
	u.Run(l)
}

// Run handles the events, does a bounded amount of work and commits it. It implements lanes.Task.
func (u *unit) Run(l *lanes.Lane) {
	if u.stepping { // the step wakes the unit when it is back
		return
	}
	u.userCode.reap()
	switch {
	case u.reason != nil && u.userCode.detached != nil: // so does the call
		u.userCode.detached.cancelled.Store(true)
		return
	case u.reason != nil:
		u.end(l)
		return
	case u.broken || u.op.failed() != nil:
		u.leaveRegion(ErrUnavailable)
		return
	}
	u.followEpoch()
	if u.state == nil {
		u.reportEpoch(false)
		return
	}
	if u.extension != nil {
		u.extension.FollowEpoch(u.epoch)
	}
	u.events.Lock()
	events := u.events.list
	u.events.list = nil
	u.events.Unlock()
	for _, f := range events {
		f(l)
	}
	if u.broken {
		return
	}

	before, more := u.progress, false
	u.lag.Until = vtime.Mono{} // it stays so if the clock fails
	if snapshot, err := u.op.Clock.Snapshot(); err == nil {
		if u.op.age(snapshot.Now.NS()) {
			u.op.Wake()
		}
		now := u.epochTime(snapshot.Now)
		u.caughtUp.now = now.NS()
		more = u.runTask(l, now, BeforeInput)
		if !u.broken {
			result := u.work(l, now)
			more, u.group.exhausted = more || result.more, result.exhausted
			if u.load.step(l, now, result.more) {
				more = true
			}
		}
		if u.runTask(l, now, AfterInput) {
			more = true
		}
		u.runTask(l, now, Optional)
	}
	if u.broken || u.reason != nil {
		return
	}
	if u.unbuffer(l) {
		more = true
	}
	changed := u.commitAndReport(l, more)
	if u.progress.Ticking { // those downstream poll
		before.Time = u.progress.Time
	}
	if changed || before != u.progress {
		u.op.announceProgress()
	}
	u.parkForInput(l)
	if more {
		u.wake()
	} else {
		u.arm(l)
	}
}

// runResult is what is left after the steps of one Run.
type runResult struct {
	// more means that further steps are due, and exhausted that the drain of the epoch need not wait for any.
	more, exhausted bool
}

// work runs the steps that are due, or those of a lag.
func (u *unit) work(l *lanes.Lane, now vtime.Logical) runResult {
	u.resolveFlights(l, now)
	u.logCause(l)
	if !u.stopped() {
		u.resend(l)
		u.op.noteMissed()
		if u.op.resetAt.Load() != u.stored.resetAt {
			u.gathering.changed = true
		}
	}
	if runner, ok := u.currentMachine().(Runner); ok {
		return u.runGuests(l, now, runner)
	}
	u.decideLag(now)
	if u.lag.Lagging {
		return u.obeyLag(l, now)
	}
	return u.keepUp(l, now)
}

// keepUp runs the next steps of a unit without a queue. Timers and evictions come first, so that a row never meets
// state that should be gone; Spec.LazyTimers makes an exception.
func (u *unit) keepUp(l *lanes.Lane, now vtime.Logical) runResult {
	if u.stopped() {
		hasTimers := u.status.nextEvent != never || u.status.nextDomain <= now.NS()
		return runResult{exhausted: !hasTimers && !u.hasChanges() && !u.step.Again && u.state.Count(tableTentative) == 0}
	}
	if u.full() || u.group.stage == epoch.Sealed {
		return runResult{}
	}
	if u.followsProgress() && !u.op.Forwards() {
		u.progress = u.op.readProgress(now.NS(), origin.Idleness{})
	}
	u.op.logSilence(u.progress)
	if u.fireCaughtUp(l, now) || u.fireTimers(l, now) || u.endWaits(l, now) || u.evict(l, now) {
		return runResult{more: true}
	}
	if u.emitChanges(l, now) || u.continueSequence(l, now) || u.runCall(l, now) || u.reportTentative(l, now) {
		return runResult{more: true}
	}
	takesInput := u.pollRunner(l, now)
	if takesInput && u.input.In != nil && u.group.stage != epoch.Draining {
		return runResult{more: u.takeInput(l, now)}
	}
	if u.housework || u.step.Again {
		u.housework, u.gathering.housekeeping = false, true
		u.run(l, now, func(*Step) {})
	}
	if !u.step.Again && !u.broken {
		u.runIdle(l, now)
		u.reportConflicts(l)
	}
	return runResult{more: u.step.Again, exhausted: !u.step.Again}
}

// takeInput runs a step for the waiting batch, and reports whether more are due.
func (u *unit) takeInput(l *lanes.Lane, now vtime.Logical) (more bool) {
	if u.lag.Action == lag.PassRows {
		if u.lag.Rows > 0 {
			u.apply(l, now, u.passRows)
		}
		return u.lag.Rows > 0
	}
	if u.load.takesInput() {
		u.apply(l, now, u.load.add)
	} else {
		u.apply(l, now, u.applyRows)
	}
	if !u.broken && u.emitChanges(l, now) { // they share the commit of their rows
		return true
	}
	_, limit := u.op.lifetime()
	return u.step.Again || u.input.In != nil || limit > 0 // an eviction may be unfinished
}

func (u *unit) stopped() bool {
	throttled := u.op.throttled.Load() > 0 && u.input.In == nil && u.outbox.retries == 0
	return throttled || u.op.paused.Load() > 0 || u.op.closing.Load()
}

// full reports whether the unit must wait for a commit, a mark or acknowledgements.
func (u *unit) full() bool {
	if u.outboxFull() {
		u.op.Flush() // the results may be waiting for FLUSH EACH
		storesInput := u.lag.Lagging && u.op.lagClass() == lag.Calling && u.mayLag()
		return !storesInput || u.awaitsCommit()
	}
	return u.awaitsCommit()
}

// awaitsCommit reports whether no step may run before a commit or a mark is durable.
func (u *unit) awaitsCommit() bool {
	return u.pendingMarks > 0 || (u.inFlight || u.gathering.inRegion) && u.changesetFull()
}

// fail stops the unit for good. Its input stays unacknowledged.
func (u *unit) fail(err error) {
	if !u.broken && !u.op.closing.Load() {
		u.op.config.Fail(err)
	}
	u.broken = true
	u.leaveRegion(err)
	u.op.mu.Lock()
	u.status.committing, u.status.moving, u.status.blocked = false, true, err
	u.op.mu.Unlock()
}

// end releases everything that the unit holds. It may be called more than once.
func (u *unit) end(l *lanes.Lane) {
	l.Disarm(&u.timer)
	u.updateFollowing()
	u.leaveRegion(u.reason)
	u.releaseInput(func(in *batch.Batch) { in.Fail(u.reason) })
	for _, x := range u.exits {
		x.outlet.Drop(l, u.reason, nil)
		if x.faults.Outlet != nil {
			x.faults.Outlet.Drop(l, u.reason, nil)
		}
	}
	u.gathering.fail(u.reason)
	u.committing.fail(u.reason)
	for _, f := range u.flights {
		f.lineage.Fail(u.reason)
	}
	for _, p := range u.outbox.parcels {
		p.release()
	}
	u.abandonSuspended()
	if runner, ok := u.machine.(Runner); ok {
		runner.Close()
	}
	u.flights, u.outbox, u.applied, u.machine, u.step = nil, outbox{}, nil, nil, Step{}
	u.stateMu.Lock()
	u.op.keepState(u)
	u.state = nil
	if u.extension != nil {
		u.extension.Close()
	}
	u.stateMu.Unlock()
	u.op.mu.Lock()
	last := u.status
	u.status = initialStatus()
	u.status.counters, u.status.held, u.status.floor = last.counters, last.held, last.floor
	u.op.mu.Unlock()
	u.park(l, false)
}
