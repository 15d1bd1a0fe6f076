// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// Under Spec.Revises, one row can change the results of all stored rows, and many rows cost little more. So a unit
// that lags works in cycles: it applies the rows that were queued when the cycle began, and then lets the machine
// revise its results.
//
// If writers add rows during every cycle, the queue is never empty at its end. So after backgroundCycles,
// one epoch waits until the unit has caught up, provided that a cycle takes less than LagLimits.PerEpoch.

// revisionDivisor lowers LagLimits.PerEpoch for the start of such a lag. A revised result is stored, and so takes
// much longer than a pair of a join.
const revisionDivisor = 64

// backgroundCycles lets a short burst of commits pass without any of them waiting.
const backgroundCycles = 2

// revisionLag is what a unit needs besides lagState under Spec.Revises.
type revisionLag struct {
	// rowsLeft is how many more rows the current cycle takes from the queue.
	rowsLeft int64
	// work is that of the current cycle, and lastWork that of the previous one.
	work, lastWork int64
	cycles         int // completed in this lag
	// caughtUpIn is the epoch in which the last lag ended, or 0.
	caughtUpIn epoch.Number
}

// owesRevision is owesWork under Spec.Revises. The epoch may have to finish one cycle and run another.
func (g *lagState) owesRevision(limits LagLimits) bool {
	r := &g.revision
	keptBehind := r.cycles >= backgroundCycles && g.queued > 0
	return keptBehind && max(r.work, r.lastWork) < limits.PerEpoch && g.work < 2*limits.PerEpoch
}

// awaitsPublication reports whether the unit has caught up, but its view has had no epoch since. All units of the
// view must be current at once for that, so this one must not lag again at the lower limit.
func (u *unit) awaitsPublication() bool {
	published := u.op.config.Published
	return published != nil && published(u.epoch) < u.lag.revision.caughtUpIn
}

// revisesInShortSteps reports whether writers may be waiting for the lane, or for the unit to notice its limit.
// A large batch is exempt, because the machine would sort its remaining rows again for each step.
func (u *unit) revisesInShortSteps() bool {
	largeBatch := u.input.In != nil && u.input.In.Rows() > maxTakenRows
	return u.lag.active || u.region != nil && !largeBatch
}

// continueCycle runs the next step of a cycle whose timers have fired. It reports false if the unit has caught up.
func (u *unit) continueCycle(l *lanes.Lane, now vtime.Logical) bool {
	g, r := &u.lag, &u.lag.revision
	queued := u.state.Count(tableQueued)

	// Once the cycle has all its rows, finish the work that the machine has deferred, and begin the next.
	if r.rowsLeft <= 0 || queued == 0 {
		r.rowsLeft = 0
		if u.emitChanges(l, now) {
			return true
		}
		if u.step.Again {
			u.run(l, now, func(*Step) {})
			return true
		}
		*r = revisionLag{rowsLeft: queued, lastWork: r.work, cycles: r.cycles + 1}
	}

	before := g.taken
	g.batchRows = maxTakenRows
	more := u.applyQueued(l, now)
	r.rowsLeft -= g.taken - before
	return more
}
