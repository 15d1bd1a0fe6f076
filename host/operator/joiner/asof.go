// SPDX-License-Identifier: Apache-2.0

package joiner

import (
	"bytes"
	"math"
	"time"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

const (
	// repairRows bounds the left rows and timers that one step repairs ahead of their deadline.
	repairRows = 2048
	// repairDelay is the least time for which input takes precedence over a repair.
	repairDelay = int64(time.Second)
)

// asOfJoin pairs each left row with the last right row at or before its position.
//
// A position is the join key with its length, and a time. With STRICT, a left row's is a nanosecond
// earlier than its field. The subkey of a row is its position, followed by its identity on the left and
// by its sort key on the right. The value is an asOfRow.
//
// With event time, each position has a timer just after it, whose subkey is the side and the position. A
// left one emits its rows, and a right one deletes the rows that its last row has superseded.
//
// Without event time, a left row is emitted at once and remembers its match. A change on the right sets
// a timer on domain time, whose subkey is where to start repairing left rows. Repairs do not block the
// input. If they did, and the left side were ahead, each right row would replace the match of all later
// left rows, which takes quadratic time.
type asOfJoin struct {
	machine
	order    stateful.OrderEncoder
	repaired int // in this step

	// Scratch space.
	subkey, row, value, match, bound, timer []byte
}

// asOfRow is a weight and an event time as words, the fields with their length, and for a left row
// the fields of the match that was last emitted.
type asOfRow []byte

func (r asOfRow) weight() int64    { return stateful.Word(r, 0) }
func (r asOfRow) eventTime() int64 { return stateful.Word(r, 1) }

func (r asOfRow) parts() (fields, match []byte) { return stateful.CutSized(r[2*stateful.WordSize:]) }

// positionOf returns two prefixes of a subkey: the join key with its length, and the position.
func positionOf(subkey []byte) (key, position []byte) {
	_, rest := stateful.CutSized(subkey)
	size := len(subkey) - len(rest)
	return subkey[:size], subkey[:size+stateful.TimeKeySize]
}

func newAsOfJoin(base machine) *asOfJoin {
	side := base.plan.Sides[right]
	return &asOfJoin{machine: base, order: stateful.NewTieBreaker(side.Values, side.Time)}
}

// Rows implements stateful.Machine.
func (j *asOfJoin) Rows(s *stateful.Step, in *stateful.Input) {
	j.begin(s, in)
	defer j.end(s)
	if j.side == right {
		j.order.Reset(j.columns)
		defer j.order.Reset(nil)
	}
	yielded := false
	for row, b := range in.All() {
		if yielded {
			s.Postponed = append(s.Postponed, uint32(row))
		} else if j.admit(row) {
			j.apply(s, b, row, in.Batch.Low[row])
			yielded = s.ShouldYield()
		}
	}
}

func (j *asOfJoin) apply(s *stateful.Step, b keyed.Branch, row int, eventTime int64) {
	j.row = j.fields.AppendRow(j.row[:0], row)
	t, weight := j.times[row], j.weights.At(row)
	unmatchable := j.keys.HasNull(row) || j.columns[j.plan.Sides[j.side].Time].IsNull(row)
	if j.side == left && j.plan.Strict {
		unmatchable = unmatchable || t == math.MinInt64
		t--
	}
	if unmatchable {
		if j.side == left {
			j.emit(s, b, eventTime, weight, j.row, nil)
		}
		return
	}
	j.bound = j.appendKey(j.bound[:0], row)
	position := stateful.AppendTimeKey(stateful.AppendSized(j.subkey[:0], j.bound), t)
	if j.side == left {
		j.subkey = appendIdentity(position, j.row)
	} else {
		j.subkey = j.order.Append(position, row)
	}
	stored := j.addWeight(s, b, eventTime, weight)

	switch {
	case j.plan.EventTime:
		j.timer = append(append(j.timer[:0], byte(j.side)), position...)
		s.State.SetTimer(keyed.Timer{Clock: keyed.EventTime, At: shift(t, 1), Branch: b, Subkey: j.timer})
		if j.side == left {
			j.retain(s, b, eventTime, shift(t, 1))
		}
	case j.side == left:
		_, match := stored.parts()
		j.emit(s, b, eventTime, weight, j.row, match)
	case (stored.weight() > 0) != (stored.weight()-weight > 0):
		key, _ := positionOf(position)
		affects := false
		s.Scan(b, left, position, j.after(key), false, func(_, _ []byte) bool {
			affects = true
			return false
		})
		if affects {
			scheduleRepair(s, b, position)
		}
	}
}

// addWeight adds a weight to j.row, whose subkey is j.subkey, and returns a copy of its entry.
func (j *asOfJoin) addWeight(s *stateful.Step, b keyed.Branch, eventTime, weight int64) asOfRow {
	s.Held += weight
	if old, ok := s.State.Get(b, j.side, j.subkey); ok {
		weight += asOfRow(old).weight()
		j.value = append(j.value[:0], old...)
		stateful.PutWord(j.value, 0, weight)
	} else {
		j.value = stateful.AppendSized(stateful.AppendWords(j.value[:0], weight, eventTime), j.row)
		if j.side == left && !j.plan.EventTime {
			j.value = append(j.value, j.findMatch(s, b, j.subkey)...)
		}
	}
	if weight == 0 {
		s.State.Delete(b, j.side, j.subkey)
	} else {
		s.State.Put(b, j.side, j.subkey, j.value)
	}
	return j.value
}

// after returns the bound after all subkeys with a prefix. It is valid until the next call.
func (j *asOfJoin) after(prefix []byte) []byte {
	j.bound = append(j.bound[:0], prefix...)
	return stateful.PrefixEnd(j.bound)
}

// findMatch returns the fields of the right row for the position of a subkey, or nothing. They are
// valid until the next call.
func (j *asOfJoin) findMatch(s *stateful.Step, b keyed.Branch, subkey []byte) []byte {
	key, position := positionOf(subkey)
	j.match = j.match[:0]
	s.Scan(b, right, key, j.after(position), true, func(_, value []byte) bool {
		if asOfRow(value).weight() <= 0 {
			return true
		}
		fields, _ := asOfRow(value).parts()
		j.match = append(j.match, fields...)
		return false
	})
	return j.match
}

// emit adds a result, unless match is empty in an inner join.
func (j *asOfJoin) emit(s *stateful.Step, b keyed.Branch, eventTime, weight int64, fields, match []byte) {
	if len(match) > 0 || j.plan.Sides[left].Outer {
		j.out.Add(s, b, eventTime, weight, fields, match)
	}
}

// scheduleRepair sets the timer of a repair. Its deadline is rounded, so that equal repairs merge.
func scheduleRepair(s *stateful.Step, b keyed.Branch, from []byte) {
	deadline := shift(s.Now.NS()/repairDelay*repairDelay, 2*repairDelay)
	s.State.SetTimer(keyed.Timer{Clock: keyed.DomainTime, At: deadline, Branch: b, Subkey: from})
}

// repair corrects the left rows from a subkey up to the next right row. Those beyond it are correct, or
// are covered by another timer.
func (j *asOfJoin) repair(s *stateful.Step, b keyed.Branch, from []byte) {
	key, position := positionOf(from)
	match := j.findMatch(s, b, from)
	j.subkey = append(j.subkey[:0], j.after(key)...)
	s.Scan(b, right, j.after(position), j.subkey, false, func(subkey, value []byte) bool {
		if asOfRow(value).weight() <= 0 {
			return true
		}
		_, next := positionOf(subkey)
		j.subkey = append(j.subkey[:0], next...)
		return false
	})

	j.timer = j.timer[:0]
	visited := 0
	s.Scan(b, left, from, j.subkey, false, func(subkey, value []byte) bool {
		if visited >= repairRows || visited > 0 && s.ShouldYield() {
			j.timer = append(j.timer, subkey...)
			return false
		}
		visited++
		row := asOfRow(value)
		fields, sent := row.parts()
		if !bytes.Equal(sent, match) {
			j.emit(s, b, row.eventTime(), row.weight(), fields, match)
			j.emit(s, b, row.eventTime(), -row.weight(), fields, sent)
			j.value = append(append(j.value[:0], row[:len(row)-len(sent)]...), match...)
			s.State.Put(b, left, subkey, j.value)
		}
		return true
	})
	j.repaired += visited + 1
	if len(j.timer) > 0 {
		scheduleRepair(s, b, j.timer)
	}
}

// Timer implements stateful.Machine.
func (j *asOfJoin) Timer(s *stateful.Step, t keyed.Timer) {
	if t.Clock == keyed.DomainTime {
		j.repair(s, t.Branch, t.Subkey)
		return
	}
	s.CloseEarly(t.At, t.At-1)
	var yielded bool
	if keyed.Table(t.Subkey[0]) == left {
		yielded = j.emitFinal(s, t.Branch, t.Subkey[1:])
	} else {
		yielded = j.deleteSuperseded(s, t.Branch, t.Subkey[1:])
	}
	if yielded {
		s.State.SetTimer(t)
	}
}

// emitFinal emits and deletes the left rows of a position that the watermark has passed.
func (j *asOfJoin) emitFinal(s *stateful.Step, b keyed.Branch, position []byte) (yielded bool) {
	match := j.findMatch(s, b, position)
	s.Scan(b, left, position, j.after(position), false, func(subkey, value []byte) bool {
		row := asOfRow(value)
		fields, _ := row.parts()
		copies := row.weight()
		for ; copies > 0 && !yielded; copies-- {
			j.emit(s, b, row.eventTime(), 1, fields, match)
			s.Held--
			yielded = s.ShouldYield()
		}
		if copies == 0 {
			s.State.Delete(b, left, subkey)
		} else {
			value, _ = s.State.Update(b, left, subkey, len(value))
			stateful.PutWord(value, 0, copies)
		}
		return !yielded
	})
	return yielded
}

// deleteSuperseded keeps only the last right row up to a position that the watermark has passed. The left
// rows that needed the others had earlier timers.
func (j *asOfJoin) deleteSuperseded(s *stateful.Step, b keyed.Branch, position []byte) (yielded bool) {
	key, _ := positionOf(position)
	superseded := false
	s.Scan(b, right, key, j.after(position), true, func(subkey, value []byte) bool {
		if superseded {
			s.Held -= asOfRow(value).weight()
			s.State.Delete(b, right, subkey)
			yielded = s.ShouldYield()
		}
		superseded = true
		return !yielded
	})
	return yielded
}

// Finish implements stateful.Machine. It does some repairs early, and asks for further steps until
// none is left.
func (j *asOfJoin) Finish(s *stateful.Step) {
	for j.repaired < repairRows && !s.Full() {
		t, ok := s.State.PopTimer(keyed.DomainTime, math.MaxInt64)
		if !ok {
			break
		}
		j.repair(s, t.Branch, t.Subkey)
	}
	j.repaired = 0
	_, s.Again = s.State.NextTimer(keyed.DomainTime)
	j.out.Flush(s)
}
