// SPDX-License-Identifier: Apache-2.0

package joiner

import (
	"bytes"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// thresholdJoin is ASOF with the type SEMI or ANTI, as for `amount > (SELECT avg(amount) FROM t)`. A left
// row has a match if it lies at or after the first right row of its key.
//
// Each key stores a threshold: the results so far treat exactly the left rows from that subkey on as
// matched. A repair moves it towards the first right row, and visits only the left rows that it passes.
// The invariant holds wherever it stops, so repairs do not block the input, and merge if the right side
// changes faster than they run.
//
// The subkey of a right row is its position. That of a left row continues with its identity or, so that
// append-only results have no weights, with its arrival. The values are asOfRow.
type thresholdJoin struct{ orderedJoin }

// Rows implements stateful.Machine.
func (j *thresholdJoin) Rows(s *stateful.Step, in *stateful.Input) {
	j.begin(s, in)
	defer j.end(s)
	j.applyRows(s, in, j.apply)
}

func (j *thresholdJoin) apply(s *stateful.Step, b keyed.Branch, row int, eventTime int64, position []byte) {
	switch {
	case j.side == right:
		j.subkey, j.row = position, j.row[:0]
	case j.plan.Sides[left].Weighted():
		j.subkey = appendIdentity(position, j.row)
	default:
		j.subkey = appendArrival(position, s, row)
	}
	key, _ := j.positionOf(position)
	weight := j.weights.At(row)
	beyond := bytes.Compare(j.subkey, j.threshold(s, b, key)) >= 0
	if j.emitsAlone(j.side, beyond) {
		j.out.Add(s, b, eventTime, weight, j.row, nil)
	}
	// Without retractions on the right, the threshold only falls, and never passes this row.
	if beyond && !j.plan.Sides[right].Weighted() && !j.plan.Sides[j.side].Weighted() {
		return
	}
	j.addWeight(s, b, eventTime, weight, nil)
	if j.side == right {
		scheduleRepair(s, b, key)
	}
}

// threshold returns the threshold of a key, which lies after all its rows unless one is stored. It is
// valid until the next use of the state or of j.after.
func (j *thresholdJoin) threshold(s *stateful.Step, b keyed.Branch, key []byte) []byte {
	if stored, ok := s.State.Get(b, thresholds, key); ok {
		return stored
	}
	return j.after(key)
}

// repair moves the threshold of a key, and schedules another repair if it does not reach its target.
func (j *thresholdJoin) repair(s *stateful.Step, b keyed.Branch, key []byte) {
	j.value = append(j.value[:0], j.threshold(s, b, key)...)
	j.subkey = j.firstRight(j.subkey[:0], s, b, key, j.after(key))
	from, to, reached := j.value, j.subkey, j.subkey
	falls := bytes.Compare(to, from) < 0
	if falls {
		from, to = to, from
	}
	sign := int64(-1)
	if j.emitsAlone(left, falls) {
		sign = 1
	}

	visited, yielded := 0, false
	s.Scan(b, left, from, to, falls, func(subkey, value []byte) bool {
		row := asOfRow(value)
		fields, _ := row.parts()
		j.out.Add(s, b, row.eventTime(), sign*row.weight(), fields, nil)
		visited++
		yielded = visited == repairRows || s.ShouldYield()
		if yielded {
			reached = bytes.Clone(subkey)
			if !falls {
				reached = append(reached, 0) // the least subkey after the row
			}
		}
		return !yielded
	})
	j.repaired += visited + 1

	if bytes.Equal(reached, j.after(key)) {
		s.State.Delete(b, thresholds, key)
	} else {
		s.State.Put(b, thresholds, key, reached)
	}
	if yielded {
		scheduleRepair(s, b, key)
	}
}

// Timer implements stateful.Machine.
func (j *thresholdJoin) Timer(s *stateful.Step, t keyed.Timer) { j.repair(s, t.Branch, t.Subkey) }

// Finish implements stateful.Machine.
func (j *thresholdJoin) Finish(s *stateful.Step) { j.finish(s, j.repair) }
