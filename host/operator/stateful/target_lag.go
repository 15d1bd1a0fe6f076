// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"cmp"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

const (
	// MaxOrderedLag is how long a commit may wait for its turn in a view that takes them separately.
	MaxOrderedLag = 30 * time.Second
	// An epoch waits up to cheapTargetTime for such a commit, while its work is below LagLimits.PerEpoch
	// divided by cheapTargetDivisor. A view that needed two epochs for each could not catch up.
	cheapTargetTime    = 5 * time.Millisecond
	cheapTargetDivisor = 1024
)

// targetLag is a unit's progress toward its entry in epoch.State.Targets. While it has a target, its queue defers
// new input. That also applies to a unit that was current, since the view needs all units at the same epoch.
type targetLag struct {
	// offered means that the operator has an entry, and set that this is a target.
	offered, set bool
	// setAt is the domain time of the unit's last run before it saw the target.
	setAt int64
	// finished means that only deferred rows are left, and reached that the results are applied too.
	finished, reached bool
	// excessWork is the work since the target was set, less LagLimits.PerRow for each row taken.
	excessWork int64
	// ordered means that the unit is in epoch.State.NewestTargets, and overdue that it cannot keep to that.
	ordered, overdue bool
	// cheapUntil is the end of cheapTargetTime.
	cheapUntil vtime.Mono
}

// followTarget adopts the target in u.epoch. The rows that an earlier one has deferred become due.
func (u *unit) followTarget() {
	if u.epoch != nil && u.epoch.Phase == epoch.Unknown { // the next coordinator may continue the target
		return
	}
	g, q, name := &u.lag, &u.queue, u.op.built.Ref.Name
	var id, newest epoch.TargetID
	g.target.offered, q.inputTargets = false, nil
	if u.epoch != nil {
		newest, q.inputTargets = u.epoch.NewestTargets[name], u.epoch.InputTargets[name]
		if newest != 0 || !u.op.config.Spec.Buffers {
			id, g.target.offered = u.epoch.Targets[name]
		}
	}
	if id != q.target {
		if g.target.finished { // the next cycle has begun without rows
			g.revision.rowsLeft = q.deferred
			if newest == 0 {
				g.since = max(g.since, g.target.setAt)
			}
		}
		g.target = targetLag{
			offered: g.target.offered, set: id != 0, setAt: u.caughtUp.now,
			ordered: newest != 0, cheapUntil: u.lane.Now().Add(cheapTargetTime),
		}
		if id != 0 {
			q.deferredInputs, q.defersSome = u.epoch.DeferredInputs[name]
		}
	}
	q.setTargets(id, cmp.Or(newest, id))

	// A restarted unit does not know how many of its entries each target has, so it defers them all. In that
	// case, and if a commit has waited too long, the coordinator abandons the target in the next epoch.
	uncounted := q.restored > 0 && id != 0
	if uncounted {
		q.countDeferred(id, q.restored)
	}
	q.restored = 0
	overdue := g.target.ordered && len(q.byTarget) > 0 && u.lane.Now().Sub(q.byTarget[0].since) > MaxOrderedLag
	if overdue || uncounted {
		g.target.overdue, u.group.changed = true, true
	}
}

// hasCheapTarget reports whether the unit works on an ordered target that the epoch should wait for.
func (u *unit) hasCheapTarget() bool {
	t := &u.lag.target
	return t.ordered && u.lag.active && !t.reached && u.lane.Now().Before(t.cheapUntil) &&
		t.excessWork <= u.workLimits().PerEpoch/cheapTargetDivisor
}

// followerCost is revisionCost for a unit that revises nothing. The others wait for it only while its
// work is bounded, because a deferred retraction could not cancel that. The bound grows with the state,
// since one revised row may match all stored rows.
func (u *unit) followerCost() epoch.RevisionCost {
	t := &u.lag.target
	bounded := t.excessWork <= u.workLimits().PerEpoch+u.status.bytes && !u.op.built.SlowCalls
	if t.reached || t.ordered || t.set && bounded {
		return epoch.NoRevision
	}
	return 0
}

// stayAtTarget is work for a unit that has finished its target. It asks for an epoch once the results are applied.
func (u *unit) stayAtTarget(l *lanes.Lane, now vtime.Logical) (more bool) {
	t := &u.lag.target
	if !t.reached && !slices.ContainsFunc(u.outbox.parcels, u.groupAwaits) {
		t.reached = true
		u.group.changed = true
	}
	more = t.reached && u.reportTentative(l, now)
	u.group.exhausted = !more
	return more
}

// followsOthers reports whether the unit lags only because of a target upstream.
func (u *unit) followsOthers() bool {
	isUnion := u.op.built.Ref.Kind == ident.KindExpander && len(u.op.built.Inputs) > 1
	isPlainReader := u.op.config.Spec.Proportional && u.lag.target.set && u.queue.defersSome
	return isUnion || isPlainReader || u.queue.defersSome && u.revisionCost() == epoch.NoRevision
}
