// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"time"

	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// lagPoll is how often a unit checks whether the backlog of a source without a gate has ended.
const lagPoll = 20 * time.Millisecond

// maxLookupOutage is how long the readers of a view wait for a lookup whose sources are unreachable.
// Sources also count as unreachable while they are opened.
const maxLookupOutage = 10 * time.Second

// membership is a unit's part in the epochs of its group.
type membership struct {
	member epoch.Member // nil without runtime.Setup.Epochs
	role   epoch.Role
	stage  epoch.Stage
	// rows counts the input of the epoch, and changed is set if the unit has other news for it.
	rows    int64
	changed bool
	// exhausted is set if the current Run has found no work.
	exhausted bool
	// drainedRound is the last round in which the unit was drained.
	drainedRound uint64
	// deferredAt is when the oldest marked key began to wait.
	deferredAt vtime.Mono
	backlog    bool // as last reported
	congestion congestion
	// outage is set from outageAt on, while the rows of a lookup wait and a source is unreachable.
	// lookupBlocked means that this had lasted for maxLookupOutage at the last drain.
	outage, lookupBlocked bool
	outageAt              vtime.Mono
}

// followEpoch reads the state of the group, which then stays the same for one Run.
func (u *unit) followEpoch() {
	g, port := &u.group, u.op.Epochs
	if port == nil {
		return
	}
	u.resume()
	state := port.State()
	if state == nil || u.epoch == nil || state.Epoch != u.epoch.Epoch {
		g.rows, g.changed = 0, false
	}
	u.epoch = state
	u.pacing.follow(state, u.lane.Now())
	name, class := u.op.built.Ref.Name, u.op.lagClass()
	if class.Lags() {
		u.queue.followTarget(state, name)
	}
	g.role, g.exhausted = port.Role(), false
	g.stage = state.StageOf(name, g.role.Level, g.drainedRound, class.Queues())
	u.load.followEpoch()
}

// epochTime returns the domain time for the steps of a Run.
func (u *unit) epochTime(now vtime.Logical) vtime.Logical {
	if u.epoch == nil {
		return now
	}
	return vtime.LogicalFromNS(u.op.Epochs.Time(now.NS()))
}

// epochIsOpen reports whether the operator's group, if it has one, is not closing an epoch.
func (o *Operator) epochIsOpen() bool {
	if o.config.Epochs == nil {
		return true
	}
	state := o.config.Epochs.State()
	return state == nil || state.Phase == epoch.Open
}

// timeStopped reports whether timers in domain time wait for the next epoch.
func (u *unit) timeStopped() bool { return u.epoch != nil && u.epoch.Phase != epoch.Open }

// reportEpoch reports to the group how far the unit is. It must follow publish, and precede the acknowledgement of
// the rows that it covers. mayIdle means that the current Run changes nothing more.
func (u *unit) reportEpoch(mayIdle bool) {
	g := &u.group
	if u.epoch == nil {
		return
	}
	s := u.status
	r := epoch.OperatorReport{Rows: g.rows, Overload: u.lag.Reason}
	r.Round, r.Pending = u.epoch.Round, g.rows > 0 || g.changed || s.deferring
	if s.started && !u.epoch.Loading[u.op.built.Ref.Name] && u.owesFailures() {
		r.Pending = true // failed results reach the mark of their view in a drain
	}
	r.Pending = r.Pending || s.runner != nil && s.runner.Collecting
	// The keys of a generation that is being rebuilt are not drained, so they must not keep the epoch open.
	rebuilding := u.epoch.Loading[u.op.built.Ref.Name] && ast.IsPending(u.op.built.Definition)
	if s.deferring && !rebuilding {
		r.Marked = u.changes.keys
	}
	if u.op.config.Spec.TakesCalls {
		r.Writers = len(u.calls) + u.callGroup.takenIn(u.epoch.Epoch)
	}
	r.Congestion = u.updateCongestion()
	if u.lag.Throttles {
		r.Congestion = r.Congestion.Or(epoch.Delay{Reason: "its guests are behind", LaggingSince: max(u.lag.Absence.Since, 1)})
	}
	if reader, ok := u.machine.(ChangeReader); ok {
		r.Ordered = reader.ReadsChanges()
	}
	g.backlog = g.role.Ungated && r.Pending && u.epoch.Phase == epoch.Open && u.op.config.Upstream.Lag() == origin.Behind
	r.Backlog = g.backlog

	// The coordinator learns what is loading only from a drain, so a change needs an epoch.
	loading := u.loadingReason(s)
	outage := loading != "" && !u.lag.Lagging && !s.queuedLoad && u.op.config.Upstream.Lag() == origin.Unreachable
	lookupBlocked := g.trackOutage(outage, u.lane.Now())
	r.Pending = r.Pending || lookupBlocked != g.lookupBlocked

	if g.stage == epoch.Draining {
		g.lookupBlocked = lookupBlocked
		r.Waiting, r.Blocked = u.undrained(s)
		if r.Waiting == "" {
			g.stage, g.drainedRound = epoch.Sealed, r.Round
		}
	}
	r.Done = g.stage == epoch.Sealed && g.drainedRound == r.Round
	if r.Done && loading == "" && u.queue.target == 0 {
		u.lag.currentBytes.Store(s.bytes)
	}
	if r.Done && loading != "" {
		absence := epoch.Absence{Cause: epoch.Loads}
		if u.lag.Lagging && !s.queuedLoad { // no target would include those rows
			absence, r.Blocked = u.lag.Absence, u.lag.Failed
		}
		r.Absences, r.Waiting = []epoch.Absence{absence}, loading
		u.caughtUp.reportedLoading = true
		if g.lookupBlocked {
			r.Waiting, r.Blocked = r.Waiting+", and a source is down", true
		}
	}
	r.Idle = mayIdle && !r.Pending && u.needsOnlyInput(&s)
	if u.extension != nil && u.state != nil {
		r = u.extension.Report(r, u.conditions())
	}
	u.epochIdle.Store(r.Idle)
	u.updateFollowing()
	g.member.Report(r)
}

// needsOnlyInput reports whether no epoch, time or progress upstream can give the unit anything to do.
func (u *unit) needsOnlyInput(s *status) bool {
	if !s.started || !u.group.exhausted || u.stopped() || u.epoch.Phase == epoch.Unknown {
		return false
	}
	spec := u.spec
	followsTime := spec.EventTime || spec.CaughtUpTime || spec.Paces || s.nextDomain != never || u.step.WantsIdle
	hasWork := !s.done() || s.moving || s.unsettled || u.inFlight || u.pendingMarks > 0 || u.group.stage == epoch.Draining
	loading := u.lag.Lagging || s.extension.Loading || s.extension.Transitioning || u.epoch.Loading[u.op.built.Ref.Name]
	loading = loading || u.load.phase == loadArriving // it must not miss the drain that ends this phase
	return !followsTime && !hasWork && !loading && !spec.TakesCalls
}

// active reports whether the unit may have something to do. It may be called from any goroutine.
func (u *unit) active() bool { return !u.epochIdle.Load() }

// resume makes an idle unit take part in epochs again. It must precede any change.
func (u *unit) resume() {
	if !u.epochIdle.Swap(false) {
		return
	}
	u.updateFollowing()
	if round := u.group.member.Resume(); round != 0 {
		u.group.drainedRound = round
	}
}

// updateFollowing records whether the unit needs notifications of progress. A unit that begins to
// need them must call it before it reads the progress, so that it misses no change.
func (u *unit) updateFollowing() {
	following := u.active() && !u.ignoresProgress && u.reason == nil
	if following == u.following.Load() {
		return
	}
	u.following.Store(following)
	if following {
		u.op.config.Upstream.Follow(1)
	} else {
		u.op.config.Upstream.Follow(-1)
	}
}

// announceProgress notifies the operators downstream.
func (o *Operator) announceProgress() {
	if notify := o.changed.Load(); notify != nil {
		(*notify)()
	}
}

// progressChanged wakes the units that may depend on the progress upstream.
func (o *Operator) progressChanged() {
	for _, u := range o.units {
		if u.following.Load() {
			u.wake()
		}
	}
}

// loadingReason returns why the unit has no results for its first rows yet, or "".
func (u *unit) loadingReason(s status) string {
	switch {
	case u.lag.Lagging:
		return u.lag.Reason
	case s.queuedLoad:
		return sortedLoadReason
	case s.waiting && u.spec.Awaits.Lookup:
		return "its rows wait until the table of a lookup has loaded"
	case s.delayed && u.watermark == origin.NoTime:
		return awaitsSources
	}
	return ""
}

// trackOutage records whether there is an outage, and reports whether it has lasted for maxLookupOutage.
func (g *membership) trackOutage(outage bool, now vtime.Mono) bool {
	if !g.outage {
		g.outageAt = now
	}
	g.outage = outage
	return outage && now.Sub(g.outageAt) >= maxLookupOutage
}

// undrained returns what keeps the unit from being drained, or "". blocked is set if that is a fault.
func (u *unit) undrained(s status) (reason string, blocked bool) {
	if !s.started {
		return "its state is being restored", false
	}
	for _, p := range u.outbox.parcels {
		if !u.groupAwaits(p) || u.lag.Lagging && !u.lag.Absence.AtTarget {
			continue
		}
		if p.attempts >= ack.BlockedAfter {
			return "its results keep failing", true
		}
		reason = "its results are not applied yet"
	}
	switch {
	case reason != "":
		return reason, false
	case !u.group.exhausted && u.stopped():
		return "it is paused", u.op.throttled.Load() > 0
	case !u.group.exhausted && s.full:
		return "its results are not acknowledged", s.blocked != nil
	case !u.group.exhausted || s.differing && len(u.group.role.Feeds) > 0:
		return "it is emitting its results", false
	case len(s.awaited) > 0:
		return "it waits for earlier changes", false
	case u.gathering.holding() || u.committing.holding() || u.pendingMarks > 0,
		u.gathering.epochBound || u.committing.epochBound || u.owesFailures():
		// Other steps need not be durable. They had no results for the group, and a restart repeats them.
		return "its state is being stored", false
	}
	return "", false
}

// owesFailures reports whether the next drain has failed results to report. A unit that works through its
// queue keeps them, because the rest of the queue may retract them before any reader misses them.
func (u *unit) owesFailures() bool {
	inQueue := u.lag.Lagging && u.op.lagClass().Queues() && !u.lag.Absence.AtTarget
	return u.state.Count(tableTentative) > 0 && !inQueue && !u.load.hasRows()
}

// BlockApplied implements ack.ApplyOwner.
func (p *parcel) BlockApplied(b *ack.Block) {
	if b.Outlasts() && b.AllApplied() {
		p.unit.post(func(*lanes.Lane) { p.applied = true })
	}
}
