// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"slices"

	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/operator/region"
)

// joinRegion makes a new unit a member of its operator's region.
func (u *unit) joinRegion(r *region.Region) {
	u.region = r.Join(func() { u.lane.Post((*regionWakeup)(u)) }, func(err error) {
		u.post(func(l *lanes.Lane) {
			u.broken = u.broken || err != nil // the region has reported it
			u.pacing.commitTime = l.Now().Sub(u.pacing.commitAt)
			u.committed(l, err)
		})
	})
}

// regionWakeup is the task by which a region wakes a unit.
type regionWakeup unit

// Run implements lanes.Task. A drained unit only has to hand its delta over, which changes no status.
func (w *regionWakeup) Run(l *lanes.Lane) {
	u := (*unit)(w)
	running := !u.stepping && !u.broken && u.reason == nil && u.op.failed() == nil
	onlyCommits := running && u.group.stage == epoch.Sealed && u.gathering.inRegion && !u.inFlight && !u.woken.Load()
	if onlyCommits && u.status.committing && u.region.Due() {
		u.commitInRegion(l)
		if u.inFlight {
			return
		}
	}
	u.wake()
}

// commitsAlone reports whether the gathered changeset needs no commit of a region. Housekeeping does not,
// unless the unit has seen rows that are not durable.
func (u *unit) commitsAlone() bool {
	if u.region == nil {
		return true
	}
	r := &u.gathering
	independent := !r.inRegion && !r.urgent() && len(r.calls) == 0 && u.input.In == nil
	return independent && (r.housekeeping || r.empty() && !r.optional)
}

// commitInRegion passes on what stays inside the region, and adds the gathered changeset to its commit if one is due.
func (u *unit) commitInRegion(l *lanes.Lane) {
	if u.pendingMarks > 0 || u.op.config.Upstream.LapsePending() {
		return
	}
	r := &u.gathering
	r.inRegion = true
	internal, mayPass := u.region.Changed(false)
	if mayPass && !u.op.closing.Load() {
		u.passOn(l, internal)
	}
	if mayPass && u.needsCommit() {
		u.region.Changed(true)
	}
	if !u.region.Due() || u.inFlight {
		return
	}

	u.committing = u.gathering
	u.gathering = changeset{}
	u.inFlight = true
	u.pacing.commitAt = l.Now()
	u.region.Commit(u.log, func() error {
		u.stateMu.Lock()
		defer u.stateMu.Unlock()
		u.storeChangeset(false)
		u.state.Commit(func(error) {}) // the changeset waits for the other members too
		return u.state.Err()
	})
}

// passOn acknowledges the rows that came from the region, and sends the results for its internal relays.
func (u *unit) passOn(l *lanes.Lane, internal region.Relays) {
	r := &u.gathering
	before := len(r.acks) + len(r.added)
	r.acks = slices.DeleteFunc(r.acks, func(rows lineage.Lineage) bool {
		inside := u.sentInRegion(rows)
		if inside {
			rows.Settle()
		}
		return inside
	})
	r.added = slices.DeleteFunc(r.added, func(p *parcel) bool {
		inside := !p.tracked() && internal.Has(p.destination.relay(u.op.Plan).Ref.Name)
		if inside {
			u.send(l, p)
		}
		return inside
	})

	// The region commits before an epoch is published, so the drain need not wait for that.
	r.passedOn = r.passedOn || r.epochBound || len(r.acks)+len(r.added) < before
	r.epochBound = false
	r.changed = r.changed || r.passedOn
	if len(r.acks) == 0 {
		r.bytes = 0
	}
}

// sentInRegion reports whether only members of the unit's region wait for the acknowledgement of some rows.
func (u *unit) sentInRegion(rows lineage.Lineage) bool {
	for _, run := range rows.Runs() {
		p, ok := ack.OwnerOf(run.Block).(*parcel)
		if !ok || p.unit.op.config.Region != u.op.config.Region {
			return false
		}
	}
	return true
}

// needsCommit reports whether what passOn has left of the changeset cannot wait for the end of the epoch.
func (u *unit) needsCommit() bool {
	r := &u.gathering
	awaitedOutside := r.holding() || len(r.added) > 0 || r.report != nil
	trackerWaits := slices.ContainsFunc(r.removed, (*parcel).tracked) // for Receipt.Deleted
	return awaitedOutside || trackerWaits || u.stopped() || u.changesetFull()
}

// leaveRegion must be called in each Run of a unit that commits no more. The region fails with reason if
// other members have seen changes that are now lost.
func (u *unit) leaveRegion(reason error) {
	if u.region == nil {
		return
	}
	if u.gathering.passedOn {
		u.op.config.Region.Fail(reason)
	}
	u.region.Skip()
}

// followsProgress reports whether the unit must read the progress upstream, which takes a walk through the graph.
// A region has no event time, so its members need that only to end their timers and waits. They need not pass
// on notifications either, because an operator with event time runs in every round of its epochs.
func (u *unit) followsProgress() bool {
	if u.region == nil {
		return true
	}
	_, isRunner := u.currentMachine().(Runner)
	waits := u.spec.Awaits != nil || u.spec.CaughtUpTime || u.spec.Paces || u.status.timed
	follows := isRunner || waits || u.epoch == nil
	u.ignoresProgress = !follows
	u.updateFollowing()
	return follows
}
