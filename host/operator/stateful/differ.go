// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"encoding/binary"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/lag"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Differ is a Machine whose Rows only marks the keys that it has changed, with Step.MarkChanged. It emits
// their differences when its epoch is drained, so that one result can stand for many batches. The marks
// are durable.
type Differ interface {
	// Start emits the results that no input causes. It is called for each new machine until it is done,
	// in steps of its own and before any call of EmitChange.
	Start(s *Step) (done bool)
	// EmitChange emits the difference between a marked key and what was last sent for it. The key's entry
	// is missing if the state was reset meanwhile. A key that it marks again waits for another step.
	EmitChange(s *Step, b keyed.Branch, key []byte)
}

// Suspender is a Differ that can keep unfinished work in memory between steps.
type Suspender interface {
	// Abandon frees that work when the machine is replaced or its unit ends. It must not use the state.
	Abandon()
}

// MaySuspend reports whether writers may be waiting, so that a Suspender should divide long work.
func (s *Step) MaySuspend() bool { return s.size == lag.ToFirstResult }

// MarkChanged schedules a call of Differ.EmitChange. key is a subkey of the machine's first table, whose
// entry should record that it is marked, so that it is marked only once.
func (s *Step) MarkChanged(b keyed.Branch, key []byte) {
	q, group := s.changes, b.Group()
	if q.marks == nil {
		q.marks = new([keyed.Groups][]byte)
	}
	if len(q.marks[group]) == 0 {
		q.markedGroups = append(q.markedGroups, group)
	}
	q.marks[group] = AppendMark(q.marks[group], b, key)
	q.keys++
	q.unstored++
}

// AppendMark appends a key to a list of marks, which is stored as (branch:u64 key:bytes)*.
func AppendMark(marks []byte, b keyed.Branch, key []byte) []byte {
	marks = binary.LittleEndian.AppendUint64(marks, uint64(b))
	return append(binary.AppendUvarint(marks, uint64(len(key))), key...)
}

// warmMarks is how many marked entries are loaded into the CPU cache together.
const warmMarks = 64

// changeQueue has the marked keys of a unit. The marks of one step and key group are one entry of
// tableChanged, which costs much less than a timer for each: (branch:u64 key:bytes)+.
type changeQueue struct {
	// marks has the entries that are not in the state yet, and markedGroups lists those that are not empty.
	// unstored counts their keys.
	marks        *[keyed.Groups][]byte // nil before the first mark
	markedGroups []uint8
	unstored     int
	// drained is set for the groups that are known to have no entry. Groups take turns, from next on.
	drained [keyed.Groups]bool
	next    uint8
	started bool // Differ.Start is done

	keys            int64 // counts the marks since the queue was last empty
	scratch, subkey []byte
}

// maxUnstoredMarks is how many marks a member of a region keeps out of its state until it commits. Most are
// emitted before that.
const maxUnstoredMarks = 2048

// successor returns the queue for a new machine. q may be nil.
func (q *changeQueue) successor() *changeQueue {
	if q == nil {
		return new(changeQueue)
	}
	return &changeQueue{marks: q.marks, markedGroups: q.markedGroups, unstored: q.unstored}
}

// store moves the new marks to the state. s is the last step.
func (q *changeQueue) store(s *Step) {
	key := binary.BigEndian.AppendUint64(q.scratch[:0], uint64(s.Now.NS()))
	key = binary.BigEndian.AppendUint64(key, s.Number)
	for _, group := range q.markedGroups {
		s.State.Put(keyed.Shared(group), tableChanged, key, q.marks[group])
		q.marks[group], q.drained[group] = q.marks[group][:0], false
	}
	q.markedGroups, q.scratch = q.markedGroups[:0], key
	q.unstored = 0
}

// emit passes marked keys to the machine until there are no more or the step should yield.
func (q *changeQueue) emit(s *Step, machine Differ) {
	if q.unstored > 0 {
		q.emitUnstored(s, machine)
		return
	}
	yielded := false
	for turn := 0; turn < keyed.Groups && !yielded; turn++ {
		if !q.drained[q.next] {
			yielded = q.emitGroup(s, machine, keyed.Shared(q.next))
			q.drained[q.next] = !yielded
		}
		q.next++
	}
}

// emitGroup is emit for the stored marks of one key group. It calls the machine outside its own scan, because
// the state cannot evict what a nested scan loads, and an aggregate may read a group that exceeds the memory.
func (q *changeQueue) emitGroup(s *Step, machine Differ, group keyed.Branch) (yielded bool) {
	var found bool
	copyFirst := func(subkey, value []byte) bool {
		q.subkey, q.scratch, found = append(q.subkey[:0], subkey...), append(q.scratch[:0], value...), true
		return false
	}
	for q.subkey = q.subkey[:0]; !yielded; yielded = s.ShouldYield() || s.Err != nil {
		found = false
		s.State.Scan(group, tableChanged, q.subkey, nil, false, copyFirst)
		if !found {
			return false
		}
		if rest := VisitMarks(s, q.scratch, machine.EmitChange); len(rest) > 0 {
			s.State.Put(group, tableChanged, q.subkey, rest)
		} else {
			s.State.Delete(group, tableChanged, q.subkey)
		}
		q.subkey = append(q.subkey, 0)
	}
	return true
}

// emitUnstored is emit for the marks that are not in the state.
func (q *changeQueue) emitUnstored(s *Step, machine Differ) {
	q.scratch = q.scratch[:0]
	for _, group := range q.markedGroups {
		q.scratch = append(q.scratch, q.marks[group]...)
		q.marks[group] = q.marks[group][:0]
	}
	q.markedGroups, q.unstored = q.markedGroups[:0], 0

	rest := ValueReader{Rest: VisitMarks(s, q.scratch, machine.EmitChange)}
	for len(rest.Rest) > 0 {
		s.MarkChanged(keyed.Branch(rest.Fixed()), rest.Bytes())
		q.keys-- // it was counted before
	}
	q.store(s) // so that the stored marks get their turn
}

// VisitMarks visits a list of marks until the step should yield, but at least one, and returns the rest.
// The keys are those of the machine's first table. It sets s.Err if the list is malformed.
func VisitMarks(s *Step, marks []byte, visit func(*Step, keyed.Branch, []byte)) []byte {
	r := ValueReader{Rest: marks}
	for n := 0; len(r.Rest) > 0 && (n == 0 || !s.ShouldYield()); n++ {
		if n%warmMarks == 0 {
			ahead := r
			for i := 0; i < warmMarks && len(ahead.Rest) > 0 && !ahead.Failed; i++ {
				s.State.Hint(keyed.Branch(ahead.Fixed()), 0, ahead.Bytes())
			}
			s.State.Warm()
		}
		b, key := keyed.Branch(r.Fixed()), r.Bytes()
		if r.Failed {
			s.Err = ErrMalformed
			return nil
		}
		visit(s, b, key)
	}
	return r.Rest
}

// hasChanges is hasDifferences for the current definition.
func (u *unit) hasChanges() bool {
	u.currentMachine()
	return u.hasDifferences()
}

// defersChanges reports whether the marked keys wait until the epoch is drained.
func (u *unit) defersChanges(spilled bool) bool {
	if u.group.stage == epoch.Sealed {
		return true
	}
	if u.group.stage != epoch.Collecting || !u.changes.started || u.lag.Lagging {
		return false
	}
	// A table that is loading would otherwise send all its rows in one drain, for which commits wait.
	if u.spec.StoresEpochs && u.epoch.Loading[u.op.built.Ref.Name] && u.mayLag() {
		return false
	}
	// The rows of a group leave a load queue together, so nothing is gained by waiting for more.
	if u.op.lagClass() == lag.Summing && u.load.isDue() {
		return false
	}
	// Entries that wait could be spilled, and would have to be read again.
	return !spilled
}

// emitChanges runs one step for the differences that are due, and reports whether it did.
func (u *unit) emitChanges(l *lanes.Lane, now vtime.Logical) bool {
	if !u.hasChanges() || u.defersChanges(u.status.spilled) {
		return false
	}
	if u.tracker != nil && u.changes.started && u.tracker.BlocksMarks(u.conditions()) {
		return false
	}

	// Writers wait until the unit takes its input, so that must not follow all marks of a load.
	if u.pacing.active && !u.lag.Lagging && u.group.stage == epoch.Collecting {
		if !u.runPaced(l, now, Task{Run: u.emitDifferences}) {
			return false
		}
	} else {
		u.pacing.slicing = u.pacing.active && u.lag.Lagging
		u.run(l, now, u.emitDifferences)
		u.pacing.slicing = false
	}
	u.gathering.epochBound = u.spec.StoresEpochs
	if !u.hasChanges() {
		u.changes.keys = 0
	}
	return true
}
