// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// LoadSorting determines when an operator sorts the rows of its first load; see sortedLoad.
type LoadSorting uint8

const (
	// NeverSort is for a machine that is no Sortable, or has no key.
	NeverSort LoadSorting = iota
	// SortBeyondMemory sorts a load once its state may spill.
	SortBeyondMemory
	// SortManyGroups also sorts a load whose state outgrows the CPU cache. That state may stay far smaller
	// than the load, so it bounds the queue while there is room; see sortedLoad.suitsQueue.
	SortManyGroups
	// SortLarge also sorts any load of more than largeLoadRows, because the machine is faster that way.
	SortLarge
)

// The numbers of rows that a unit applies at once, with little memory and under SortLarge.
const (
	smallLoadRows = 4 << 10
	largeLoadRows = 64 << 10
)

// Under SortManyGroups, a queue begins at manyGroupsBytes of other state, and has at most maxQueueRatio
// times that state.
const (
	manyGroupsBytes = 256 << 10
	maxQueueRatio   = 32
)

// A sortedLoad reorders the first rows of a large view. They arrive in the order of their table, so
// nearly each would touch another part of the state, and read it from disk if that is spilled.
// Instead the unit stores them in a loadQueue, and applies them in the order of its own keys once it
// has them all. Each entry is then written once, and each group emitted once.
//
// The phases follow each other in this order:
//
//   - loadUnknown: the unit has started, and no epoch has omitted or drained it.
//   - loadArriving: an epoch has omitted it, and none of its views has been published. It applies its
//     input until the state is large, and from then on adds it to the queue.
//   - loadUnsorted replaces loadArriving if the operator cannot sort, or a view only lags.
//   - loadComplete: an epoch has drained it, so its inputs have loaded. New rows are applied at once.
//     Background steps apply the queue, and until that is empty, the unit reports that it is loading.
//
// A retraction can therefore overtake its insertion, which lag.Class.Queues permits. The phase is not
// stored: after a restart, the queue waits until the unit is drained again.
type sortedLoad struct {
	unit  *unit
	phase loadPhase
	// arrivedRows counts the input in loadArriving, and queuedBytes is the size of its part in the queue.
	arrivedRows int
	queuedBytes int64
	queue       loadQueue
	growth      entryGrowth
	// steppedIn is the epoch of the last step that took rows from the queue.
	steppedIn epoch.Number
}

// entryGrowth tracks how many entries the rows of a load add, from the last batch that was applied at once.
// For example, nearly each row adds one under max(price), but few do under a sum once most groups exist.
type entryGrowth struct {
	// rows is the size of that batch, or 0 once observe has seen its effect. entriesBefore is the number of
	// entries without it.
	rows, entriesBefore int64
	// linear means that at least nine in ten of the rows have added an entry.
	linear bool
}

// observe updates g.linear from the present number of entries, if a batch was applied since the last call.
func (g *entryGrowth) observe(entries int64) {
	if g.rows > 0 {
		*g = entryGrowth{linear: 10*(entries-g.entriesBefore) >= 9*g.rows}
	}
}

type loadPhase uint8

const (
	loadUnknown loadPhase = iota
	loadArriving
	loadUnsorted
	loadComplete
)

const sortedLoadReason = "it is applying the rows of its load"

const (
	// loadStepRows is the number of rows that a step applies. While there are writers, it applies one block.
	// With one block more, it must not exceed rowcodec.MaxBlockRows; see loadQueue.putBack.
	loadStepRows = 12 << 10

	// A step sorts rows of half the size that the state has in memory, within these bounds.
	minSortBytes           = 8 << 20
	maxSortBytes           = 32 << 20
	sortBytesBesideWriters = 1 << 20
)

// followEpoch advances the phase after the unit has read the state of its group.
func (ld *sortedLoad) followEpoch() {
	u := ld.unit
	config := &u.op.config
	switch {
	case ld.phase == loadComplete || u.epoch == nil || u.epoch.Phase == epoch.Unknown:
	case u.group.stage == epoch.Draining:
		ld.phase = loadComplete
	case ld.phase == loadUnknown && (u.epoch.Loading[u.op.built.Ref.Name] || config.SimulatedLoadStep != nil):
		ld.phase = loadUnsorted
		sorts := config.Spec.LoadSorting != NeverSort && u.op.lagClass().Queues() && !u.op.built.SlowCalls
		if sorts && config.Unwritten == nil && config.Published != nil && config.Published(u.epoch) == 0 {
			ld.phase = loadArriving
		}
	}
}

// hasRows reports whether the load queue has rows.
func (ld *sortedLoad) hasRows() bool { return ld.unit.state.Count(tableLoadQueue) > 0 }

// isDue reports whether the rows in the load queue wait for no further input.
func (ld *sortedLoad) isDue() bool {
	return ld.hasRows() && (ld.phase == loadComplete || ld.unit.epoch == nil)
}

// takesInput counts the waiting batch, and reports whether it belongs in the load queue.
func (ld *sortedLoad) takesInput() bool {
	u := ld.unit
	config := &u.op.config
	if ld.phase != loadArriving || u.epoch == nil || config.Upgrading != nil && config.Upgrading() {
		return false
	}
	rows := u.input.In.Rows()
	if u.input.Rows != nil {
		rows = len(u.input.Rows)
	}
	takes := config.SimulatedLoadStep != nil
	u.locked(func() {
		var entries int64
		for t := range u.tables {
			entries += u.state.Count(t)
		}
		ld.growth.observe(entries)
		takes = takes || ld.suitsQueue(ld.arrivedRows)
		if !takes {
			ld.growth = entryGrowth{rows: int64(rows), entriesBefore: entries}
		}
	})
	ld.arrivedRows += rows
	return takes
}

// suitsQueue reports whether the input that follows so many rows is better sorted than applied at once.
func (ld *sortedLoad) suitsQueue(earlierRows int) bool {
	state, sorting := ld.unit.state, ld.unit.op.config.Spec.LoadSorting
	switch {
	case earlierRows >= smallLoadRows && !state.HasRoom():
		return true
	case sorting != SortManyGroups:
		return ld.hasRows() || sorting == SortLarge && earlierRows >= largeLoadRows
	}

	// Rows that exceed the ratio are applied. If they add groups, they thereby make room in the queue. It
	// ends well before memory is short, because all further rows would then follow. If the state grows
	// linearly, applying the rows would fill the memory too, so the queue continues.
	groupBytes := state.Stats().Bytes - ld.queuedBytes
	hasRoom := state.CanGrow(4) || ld.growth.linear
	return groupBytes >= manyGroupsBytes && ld.queuedBytes < maxQueueRatio*groupBytes && hasRoom
}

// add is the step that adds a batch to the load queue.
func (ld *sortedLoad) add(s *Step, in *Input) {
	u := ld.unit
	before := u.state.Stats().Bytes
	ld.queue.add(s, u.op.built.Inputs[in.Index].Side, in)
	ld.queuedBytes += u.state.Stats().Bytes - before
}

// step sorts or applies the next rows of the load queue, and reports whether it has. busy means
// that other steps are due.
func (ld *sortedLoad) step(l *lanes.Lane, now vtime.Logical, busy bool) (more bool) {
	u := ld.unit
	if !ld.isDue() || u.broken || !ld.mayStep(now, busy) {
		return false
	}
	if simulated := u.op.config.SimulatedLoadStep; simulated != nil {
		simulated()
	}
	var input int
	var rows *batch.Batch
	take := func(s *Step) {
		u.state.SetReadAhead(true)
		input, rows = ld.queue.take(s, u.op.built, u.machine.(Sortable), ld.limits())
	}
	if !u.runPaced(l, now, Task{Run: take, Background: true}) {
		return false
	}
	if u.epoch != nil {
		ld.steppedIn = u.epoch.Epoch
	}

	switch {
	case rows == nil:
	case u.broken:
		rows.Settle()
	case u.lag.Lagging:
		// In the queue of the lag, a DELETE can cancel the rows of a join that has too many results.
		doneRows := u.lag.done.Rows
		takenBatch{input, rows}.asInput(u, func() { u.queueInput(l, now) })
		u.lag.done.Rows = doneRows
	default:
		takenBatch{input, rows}.asInput(u, func() { ld.applyRows(l, now) })
		if !u.broken {
			u.emitChanges(l, now)
		}
	}

	// The views are loading until an epoch is published, and the queue must not return after that.
	if !ld.hasRows() {
		u.locked(func() { u.state.SetReadAhead(false) })
		ld.queue = loadQueue{}
		u.group.changed, u.gathering.epochBound = true, true
	}
	return true
}

// applyRows applies the unit's input, which is from the load queue, and puts the postponed rows back.
func (ld *sortedLoad) applyRows(l *lanes.Lane, now vtime.Logical) {
	u := ld.unit
	u.apply(l, now, func(s *Step, in *Input) {
		in.Sorted = true
		u.applyRows(s, in)
	})
	doneRows := u.lag.done.Rows
	for u.input.In != nil && !u.broken {
		u.apply(l, now, func(s *Step, in *Input) {
			s.queuesInput = true
			ld.queue.putBack(s, in)
		})
	}
	u.lag.done.Rows = doneRows
}

// mayStep reports whether the load queue can have a step now. Whatever prevents it wakes the unit
// when it ends.
func (ld *sortedLoad) mayStep(now vtime.Logical, busy bool) bool {
	u := ld.unit
	if u.stopped() || u.op.queueHolds.Load() > 0 || u.full() {
		return false
	}
	if u.group.stage == epoch.Draining || u.group.stage == epoch.Sealed {
		return false
	}
	if u.epoch != nil && u.epoch.Phase != epoch.Open && ld.steppedIn == u.epoch.Epoch {
		return false // it leaves the lane to an epoch that closes, once it has had a step in that
	}

	// The work of the previous rows comes first. A lag has its own order.
	hasDueChanges := u.hasChanges() && !u.defersChanges(u.status.spilled)
	if !u.lag.Lagging && (busy || hasDueChanges || u.status.nextDomain <= now.NS()) {
		return false
	}
	if u.outbox.bytes >= BackgroundOutboxBytes(u.pacing.active) {
		u.op.Flush()
		return false
	}
	return true
}

func (ld *sortedLoad) limits() loadLimits {
	u := ld.unit
	if u.pacing.active {
		return loadLimits{rows: loadBlockRows, sortBytes: sortBytesBesideWriters}
	}
	sortBytes := min(max(u.state.Stats().Memory/2, minSortBytes), maxSortBytes)
	return loadLimits{rows: loadStepRows, sortBytes: int(sortBytes)}
}
