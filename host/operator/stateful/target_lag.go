// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"slices"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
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
}

// followTarget adopts the target in u.epoch. The rows that an earlier one has deferred become due.
func (u *unit) followTarget() {
	g := &u.lag
	var id epoch.TargetID
	g.target.offered = false
	if u.epoch != nil {
		id, g.target.offered = u.epoch.Targets[u.op.built.Ref.Name]
	}
	if id == u.queue.target {
		return
	}
	if g.target.finished { // the next cycle has begun without rows
		g.revision.rowsLeft = u.queue.deferred
		g.since = max(g.since, g.target.setAt)
	}
	g.target = targetLag{offered: g.target.offered, set: id != 0, setAt: u.caughtUp.now}
	u.queue.target, u.queue.deferred = id, 0
	if id != 0 {
		u.queue.deferredInputs, u.queue.defersSome = u.epoch.DeferredInputs[u.op.built.Ref.Name]
	}
}

// followerCost is revisionCost for a unit that revises nothing. The others wait for it only while its
// work is bounded, because a deferred retraction could not cancel that. The bound grows with the state,
// since one revised row may match all stored rows.
func (u *unit) followerCost() epoch.RevisionCost {
	t := &u.lag.target
	bounded := t.excessWork <= u.op.lagLimits().PerEpoch+u.status.bytes && !u.op.built.SlowCalls
	if t.reached || t.set && bounded {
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
	return isUnion || isPlainReader || u.revisionCost() == epoch.NoRevision
}
