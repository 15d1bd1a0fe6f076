// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"encoding/binary"
	"time"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Differ is a Machine whose Rows only marks the keys that it has changed, with Step.MarkChanged. It emits
// their differences later, so that one result can stand for many batches. The marks are durable, and the
// operator is busy until none is left.
type Differ interface {
	// Start emits the results that no input causes. It is called for each new machine until it is done,
	// in steps of its own and before any call of EmitChange.
	Start(s *Step) (done bool)
	// EmitChange emits the difference between a marked key and what was last sent for it. The key's entry
	// is missing if the state was reset meanwhile. A key that it marks again waits for another step.
	EmitChange(s *Step, b keyed.Branch, key []byte)
}

// MarkChanged schedules a call of Differ.EmitChange. key is a subkey of the machine's first table, whose
// entry should record that it is marked, so that it is marked only once.
func (s *Step) MarkChanged(b keyed.Branch, key []byte) {
	q, group := s.changes, b.Group()
	if len(q.marks[group]) == 0 {
		q.markedGroups = append(q.markedGroups, group)
	}
	marks := binary.LittleEndian.AppendUint64(q.marks[group], uint64(b))
	q.marks[group] = append(binary.AppendUvarint(marks, uint64(len(key))), key...)
	q.keys++
}

// Differences wait, and so merge, while a source is behind and rows keep coming. The wait is limited to
// delayPerKey for each marked key, which is many times the cost of sending one, so that a view with few
// keys stays fresh.
const (
	delayPerKey    = 100 * time.Microsecond
	maxChangeDelay = 10 * time.Second
	maxIdleDelay   = time.Second
	lagPoll        = 20 * time.Millisecond
)

// A source takes a while to report a backlog. Meanwhile each row postpones the differences by delayPerRow,
// up to maxBurstDelay ahead, which outruns the clock only at high rates.
const (
	delayPerRow   = 10 * time.Microsecond
	maxBurstDelay = 100 * time.Millisecond
)

// warmMarks is how many marked entries are loaded into the CPU cache together.
const warmMarks = 64

// changeQueue has the marked keys of a unit. The marks of one step and key group are one entry of
// tableChanged, which costs much less than a timer for each: (branch:u64 key:bytes)+.
type changeQueue struct {
	// marks has the entries of the current step, and markedGroups lists those that are not empty.
	marks        [keyed.Groups][]byte
	markedGroups []uint8
	// drained is set for the groups that are known to have no entry. Groups take turns, from next on.
	drained [keyed.Groups]bool
	next    uint8
	started bool // Differ.Start is done

	// keys counts the marks since the queue was last empty, and since is the time of the first.
	keys  int64
	since vtime.Mono
	// burstEnd is the time to which rows have postponed the differences, and deadline ends any wait.
	burstEnd, deadline vtime.Mono
	emitting           bool // from the time that is due until the queue is empty
	rework             rework
	scratch            []byte
}

// store moves the marks of a step to the state.
func (q *changeQueue) store(s *Step) {
	key := binary.BigEndian.AppendUint64(q.scratch[:0], uint64(s.Now.NS()))
	key = binary.BigEndian.AppendUint64(key, s.Number)
	for _, group := range q.markedGroups {
		s.State.Put(keyed.Shared(group), tableChanged, key, q.marks[group])
		q.marks[group], q.drained[group] = q.marks[group][:0], false
	}
	q.markedGroups, q.scratch = q.markedGroups[:0], key
}

// postpone accounts for rows that one of so many units has applied. first means that the queue was empty.
func (q *changeQueue) postpone(now vtime.Mono, rows, units int, first bool) {
	if first {
		q.since = now
	}
	q.rework.postpone(now, int64(rows), units)
	ahead := max(q.burstEnd.Sub(now), 0) + time.Duration(rows*units)*delayPerRow
	limit := min(time.Duration(q.keys*int64(units))*delayPerKey, maxChangeDelay)
	q.burstEnd = now.Add(min(ahead, maxBurstDelay))
	q.deadline = now.Add(min(maxIdleDelay, limit-now.Sub(q.since)))
}

// emit passes marked keys to the machine until there are no more or the step should yield.
func (q *changeQueue) emit(s *Step, machine Differ) {
	yielded := false
	visit := func(subkey, value []byte) bool {
		q.scratch = append(q.scratch[:0], value...)
		if rest := emitMarks(s, machine, q.scratch); len(rest) > 0 {
			s.State.Put(keyed.Shared(q.next), tableChanged, subkey, rest)
		} else {
			s.State.Delete(keyed.Shared(q.next), tableChanged, subkey)
		}
		yielded = s.ShouldYield() || s.Err != nil
		return !yielded
	}
	for turn := 0; turn < keyed.Groups && !yielded; turn++ {
		if !q.drained[q.next] {
			s.State.Scan(keyed.Shared(q.next), tableChanged, nil, nil, false, visit)
			q.drained[q.next] = !yielded
		}
		q.next++
	}
}

// emitMarks handles at least one of the marks of an entry, and returns the rest.
func emitMarks(s *Step, machine Differ, marks []byte) []byte {
	r := reader{rest: marks}
	for n := 0; len(r.rest) > 0 && (n == 0 || !s.ShouldYield()); n++ {
		if n%warmMarks == 0 {
			ahead := r
			for i := 0; i < warmMarks && len(ahead.rest) > 0 && !ahead.failed; i++ {
				s.State.Hint(keyed.Branch(ahead.fixed()), 0, ahead.bytes())
			}
			s.State.Warm()
		}
		b, key := keyed.Branch(r.fixed()), r.bytes()
		if r.failed {
			s.Err = errMalformed
			return nil
		}
		machine.EmitChange(s, b, key)
	}
	return r.rest
}

// hasChanges reports whether the machine is a Differ that has something to emit.
func (u *unit) hasChanges() bool {
	u.currentMachine()
	return u.changes != nil && (!u.changes.started || u.state.Count(tableChanged) > 0)
}

// changeWait returns how long the differences still wait. ok is false if there are none, or if they wait
// for the outbox.
func (u *unit) changeWait(now vtime.Mono) (left time.Duration, ok bool) {
	// Acknowledged parcels need no commit of their own. Their deletion is in the round that stores the
	// next results, or in an earlier one, so a restart never finds both.
	if !u.hasChanges() || u.spec.OrderedChanges && u.outbox.bytes > 0 {
		return 0, false
	}
	q := u.changes
	if left := q.rework.wait(now); left >= minTimerWait && !q.emitting && !u.progress.Final {
		return left, true
	}
	// Entries that wait could be spilled, and would have to be read again.
	if q.emitting || !q.started || u.progress.Final || u.read().spilled {
		return 0, true
	}
	left = q.deadline.Sub(now)
	if left >= minTimerWait && u.op.config.Upstream.Lag() == origin.Behind {
		return min(left, lagPoll), true
	}
	return min(left, q.burstEnd.Sub(now)), true
}

// emitChanges runs one step for the differences that are due, and reports whether there were any.
func (u *unit) emitChanges(l *lanes.Lane, now vtime.Logical) bool {
	if left, ok := u.changeWait(l.Now()); !ok || left >= minTimerWait {
		return false
	}
	q, machine := u.changes, u.machine.(Differ)
	if !q.emitting {
		q.rework = rework{}
	}
	u.run(l, now, func(s *Step) {
		if q.started {
			q.emit(s, machine)
		} else {
			q.started = machine.Start(s)
		}
	})
	q.emitting = u.hasChanges()
	if !q.emitting {
		q.keys = 0
	}
	return true
}
