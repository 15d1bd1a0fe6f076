// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"log/slog"
	"math"
	"slices"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// status is what other goroutines know about a unit.
type status struct {
	started bool
	// moving is set while the unit can continue without acknowledgements from downstream, and
	// committing while it has changes that are not durable.
	moving, committing bool
	// holding is set while it has input that is not acknowledged, and applying while some of that has
	// not left it. unsettled is set while it has results that are not acknowledged.
	holding, applying, unsettled bool
	ticking, spilled, full       bool
	retrying                     bool // results have failed and wait for their backoff
	flushed                      bool // set only by Operator.await
	differing                    bool // a Differ has something to emit
	deferring                    bool // that waits for the drain of the epoch
	overdue                      bool // it has done so for more than maxPhaseAge
	sealed                       bool // see epoch.Sealed
	starting                     bool // Differ.Start is not done
	waiting                      bool // for Spec.Awaits
	// delayed is set if the clock has passed a timer of Spec.CaughtUpTime, and lagging if the sources have
	// not been caught up since then.
	delayed, lagging bool
	// queueing is set while the unit lags; see package lag.
	queueing bool
	// queuedLoad is set while its load queue has rows, and loadDue once it may apply them.
	queuedLoad, loadDue bool
	// feeding is like unsettled, but omits the tracked results, which no operator reads.
	feeding bool
	// extension is zero without an Extension. A sum has only its Loading and Transitioning.
	extension ExtensionStatus
	// runner is nil unless the machine is a Runner. A sum has none.
	runner *RunnerStatus
	// awaited is the result of Sequencer.Awaited.
	awaited []origin.Origin

	// timed is set if there are timers. nextEvent and nextDomain are the earliest deadlines, or never.
	timed                 bool
	nextEvent, nextDomain int64
	// oldest is the least event time of the held rows and unacknowledged results, or never.
	oldest int64
	// latest is the greatest event time of the results since the start, under Spec.Paces.
	latest int64
	// floor is the least number in the outbox.
	floor   uint64
	blocked error

	branches, keys, bytes, held, conflicts int64
	counters
}

type counters struct{ late, partial, duplicates uint64 }

func (c *counters) add(o counters) {
	c.late, c.partial, c.duplicates = c.late+o.late, c.partial+o.partial, c.duplicates+o.duplicates
}

func initialStatus() status {
	return status{nextEvent: never, nextDomain: never, oldest: never, latest: origin.NoTime}
}

func (u *unit) read() status {
	u.op.mu.Lock()
	defer u.op.mu.Unlock()
	return u.status
}

// publish updates the unit's status and reports whether that may change the operator's progress.
func (u *unit) publish(more bool) (changed bool) {
	s := initialStatus()
	s.started, s.ticking, s.held, s.counters = true, u.progress.Ticking && u.op.spec.Load().EventTime, u.meta.held, u.counters
	s.committing = !u.broken && (u.inFlight || !u.gathering.empty()) && !u.storesOnlyOptional()
	s.applying = u.inputDelaysDrain() || u.gathering.holding() || u.committing.holding()
	s.holding = s.applying || u.input.In != nil || len(u.flights) > 0
	s.unsettled, s.full = len(u.outbox.parcels) > 0, u.outboxFull()
	s.feeding = u.outbox.hasUntracked()
	s.queueing = u.lag.Lagging && !u.op.config.LagsForever || u.state.Count(tableQueued) > 0
	s.queuedLoad, s.loadDue = u.load.hasRows(), u.load.isDue()
	if u.extension != nil {
		s.extension = u.extension.Status(u.conditions())
	}
	u.stalled.Store(u.blockingBytes() >= MaxOutboxBytes || s.extension.Loading || s.extension.Congested)
	s.moving, s.retrying = more || s.committing, u.outbox.retries > 0
	s.oldest, s.blocked = u.outbox.summarize()
	s.latest = u.lastReleased
	s.floor = math.MaxUint64
	if s.unsettled {
		s.floor = u.outbox.parcels[0].first
	}
	u.locked(func() { u.inspect(&s) })

	o := u.op
	o.mu.Lock()
	defer o.mu.Unlock()
	old := u.status
	u.status = s
	if s.floor != old.floor {
		floor := o.next
		for _, other := range o.units {
			floor = min(floor, other.status.floor)
		}
		o.writer.Raise(floor)
	}
	return s.extension.Loading != old.extension.Loading || s.queueing != old.queueing || s.queuedLoad != old.queuedLoad ||
		s.oldest != old.oldest || s.nextEvent != old.nextEvent || u.progress.Final && s.done() != old.done()
}

// inspect adds what the state itself knows.
func (u *unit) inspect(s *status) {
	stats := u.state.Stats()
	s.branches, s.bytes, s.spilled = stats.Branches, stats.Bytes, stats.Spilled > 0
	for t := range u.tables {
		s.keys += u.state.Count(t)
	}
	s.differing = u.hasChanges() && !u.lag.Lagging // no drain or pause waits for the changes of a lag
	s.deferring = s.differing && u.defersChanges(s.spilled)
	if !s.deferring || !u.status.deferring {
		u.group.deferredAt = u.lane.Now()
	}
	s.overdue = int64(u.lane.Now().Sub(u.group.deferredAt)) > maxPhaseAge
	s.sealed = u.group.stage == epoch.Sealed
	s.starting = u.changes != nil && !u.changes.started
	_, s.waiting = u.oldestWait()
	s.awaited = u.awaitedFloors()
	if u.spec.UniqueKeys {
		s.conflicts = s.held - u.state.Count(0)
	}
	if at, ok := u.nextTimer(keyed.EventTime); ok {
		s.nextEvent, s.timed = at, true
	}
	if at, ok := u.nextTimer(keyed.DomainTime); ok {
		s.nextDomain = u.op.deadline(at, int64(u.spec.TimerDelay))
		s.timed = s.timed || !u.spec.KeepsTimers
	}
	u.inspectCaughtUp(s)
	u.inspectRunner(s)
	if ttl, _ := u.op.lifetime(); ttl > 0 {
		if at, ok := u.state.NextIdle(); ok {
			s.nextDomain = min(s.nextDomain, u.op.deadline(at, ttl))
		}
	}
	if h, ok := u.currentMachine().(Holder); ok {
		if low, ok := h.Oldest(u.state); ok {
			s.oldest = min(s.oldest, low)
		}
	}
}

// done reports whether the unit produces nothing more unless it gets input.
func (s status) done() bool {
	return s.started && !s.timed && !s.feeding && !s.holding && !s.differing && !s.waiting && !s.delayed &&
		!s.queueing && !s.queuedLoad && len(s.awaited) == 0
}

// sum merges the status of all units.
func (o *Operator) sum() status {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.sumLocked()
}

// sumWithWork is sum that also returns the pending work of the extensions. Both are of the same moment,
// so work that turns into results is in one of them.
func (o *Operator) sumWithWork() (_ status, work []PendingWork) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, u := range o.units {
		if w := u.status.extension.Work; w != nil {
			work = append(work, w)
		}
	}
	return o.sumLocked(), work
}

func (o *Operator) sumLocked() status {
	all := initialStatus()
	all.started = true
	for _, u := range o.units {
		s := &u.status
		all.started, all.timed = all.started && s.started, all.timed || s.timed
		all.moving, all.unsettled = all.moving || s.moving, all.unsettled || s.unsettled
		all.holding, all.applying = all.holding || s.holding, all.applying || s.applying
		all.retrying = all.retrying || s.retrying
		all.differing = all.differing || s.differing
		all.deferring = all.deferring || s.deferring
		all.overdue = all.overdue || s.overdue
		all.sealed = all.sealed || s.sealed
		all.starting = all.starting || s.starting
		all.waiting = all.waiting || s.waiting
		all.delayed = all.delayed || s.delayed
		all.lagging = all.lagging || s.lagging
		all.feeding = all.feeding || s.feeding
		all.extension.Loading = all.extension.Loading || s.extension.Loading
		all.extension.Transitioning = all.extension.Transitioning || s.extension.Transitioning
		all.queueing = all.queueing || s.queueing
		all.queuedLoad = all.queuedLoad || s.queuedLoad
		all.loadDue = all.loadDue || s.loadDue
		all.full = all.full || s.full
		all.nextDomain = min(all.nextDomain, s.nextDomain)
		all.awaited = append(all.awaited, s.awaited...)
		all.latest = max(all.latest, s.latest)
		all.conflicts += s.conflicts
		all.committing = all.committing || s.committing
		all.nextEvent, all.oldest = min(all.nextEvent, s.nextEvent), min(all.oldest, s.oldest)
		all.branches, all.keys = all.branches+s.branches, all.keys+s.keys
		all.bytes, all.held = all.bytes+s.bytes, all.held+s.held
		all.add(s.counters)
		if all.blocked == nil {
			all.blocked = s.blocked
		}
	}
	return all
}

// Activity is Busy while the operator has rows to process, timers that the progress upstream has made
// due, or results that are not acknowledged. Rows that are committed to its state do not count.
//
// It checks the places of a row in the order in which the row passes them: the input queue, a unit, a
// route buffer.
func (o *Operator) Activity() runtime.Activity {
	a := o.Base.Activity()
	var p origin.Progress
	if snapshot, err := o.Clock.Snapshot(); err == nil && a == 0 {
		if !o.Forwards() {
			p = o.readProgress(snapshot.Now.NS(), origin.Idleness{})
		}
		// A run must not end before what is due has happened.
		now := snapshot.Now.NS()
		if o.age(now) || o.hasEndedWait(now) || o.hasCaughtUp() || o.extensionDeadlinePassed(now) {
			o.Wake()
			a = runtime.Working
		}
	}
	watermark := o.watermark.Load()
	s, work := o.sumWithWork()
	due := s.timed && (p.Final || s.nextEvent <= watermark && watermark != origin.NoTime) && o.paused.Load() == 0
	due = due || (s.differing && !s.deferring || o.floorReached(s.awaited, p.Final)) && o.paused.Load() == 0
	due = due && o.throttled.Load() == 0 && !s.sealed // the group is busy with what waits for an epoch
	extensionDue := slices.ContainsFunc(work, PendingWork.Due) || s.extension.Loading && o.epochIsOpen()
	queueDue := (s.queueing || s.loadDue) && o.queueHolds.Load() == 0
	due = due || (extensionDue || queueDue) && o.paused.Load() == 0

	a |= runtime.Applying.If(s.applying)
	// Input and timers may be waiting for room in the outbox, which only acknowledgements make.
	a |= runtime.Moving.If(s.moving || (due || s.applying) && !s.unsettled)
	a |= runtime.Busy.If(due || s.moving || s.holding || s.unsettled)
	a |= runtime.Unacknowledged.If(s.unsettled) | runtime.Retrying.If(s.retrying) | runtime.Committing.If(s.committing)
	return a | o.Base.Activity()
}

// output implements origin.Output.
type output struct{ *Operator }

// Progress reads the progress upstream first and the units second. The former covers only rows that
// were acknowledged, and a unit's status includes a row before that, so no row is missed by both.
func (o output) Progress(now int64, idle origin.Idleness) origin.Progress {
	if idle.WithPhase {
		return origin.Progress{Phase: o.phase(now, idle)}
	}
	if o.spec.Load().Paces {
		return o.pacedProgress(now, idle)
	}
	p := o.readProgress(now, idle)
	if o.spec.Load().EventTime {
		p.Time = o.watermark.Load()
		p.Known = p.Time != origin.NoTime
	}
	s := o.sum()
	lags := s.queueing && o.lagClass().Queues()
	if !s.started || s.extension.Loading || lags || s.queuedLoad { // stored and queued rows can have any event time
		return origin.Progress{HeldBy: o.name()}
	}
	p.Final = p.Final && s.done()
	p.Idle = p.Idle && s.oldest == never && (!idle.AwaitTimers || s.nextEvent == never)
	// The results of a timer lie just before its deadline.
	if bound := min(s.oldest, max(s.nextEvent, math.MinInt64+1)-1); p.Known && bound < p.Time {
		p.Time, p.Idle, p.HeldBy = bound, false, o.name()
	}
	return p
}

func (o output) Floor(stream origin.Stream) (floor uint64, ok bool) {
	if o.inherited[stream] != nil {
		return 0, true
	}
	return o.writer.Floor(), stream == o.writer.Stream
}

func (o *Operator) name() string { return o.Plan.Ref.Kind.String() + " " + string(o.Plan.Ref.Name) }

func (o *Operator) logger() *slog.Logger {
	return o.Log.With("domain", o.Plan.Ref.Domain, "kind", o.Plan.Ref.Kind.String(), "name", o.Plan.Ref.Name)
}

// Blocked returns runtime.StateObservation.Blocked.
func (o *Operator) Blocked() error { return o.sum().blocked }

// Observe returns the current state.
func (o *Operator) Observe() runtime.StateObservation {
	var p origin.Progress
	if snapshot, err := o.Clock.Snapshot(); err == nil && o.spec.Load().EventTime {
		p = o.readProgress(snapshot.Now.NS(), origin.Idleness{})
	}
	s := o.sum()
	var violation string
	if s.held != 0 {
		violation = o.spec.Load().Violation
	}
	watermark := o.watermark.Load()
	if o.spec.Load().CaughtUpTime {
		watermark = origin.NoTime // it is no event time
	}
	return runtime.StateObservation{
		Restored: s.started, EventTime: o.spec.Load().EventTime, Transitioning: s.extension.Transitioning,
		Branches: s.branches, Keys: s.keys, Rows: s.held, Bytes: s.bytes, Late: s.late, Partial: s.partial,
		Duplicates: s.duplicates, Watermark: watermark, HeldBy: p.HeldBy, Blocked: s.blocked,
		ExpiryPaused: o.expiryPaused(), Conflicts: s.conflicts, Violation: violation, TimeHeld: o.timeHeld(p, s),
	}
}
