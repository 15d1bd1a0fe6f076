// SPDX-License-Identifier: Apache-2.0

package joiner

import (
	"bytes"
	"fmt"
	"math"
	"time"

	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

const (
	// repairRows bounds the left rows and timers that one step repairs ahead of their deadline.
	repairRows = 2048
	// repairDelay is the least time for which input takes precedence over a repair.
	repairDelay = int64(time.Second)
	// maxOrderBytes bounds the encoded field of TIMES, which cannot be stored as a digest.
	maxOrderBytes = 16 << 10
)

// orderedJoin is what the joins share that sort the rows of each key by the fields of TIMES.
//
// The subkey of a row starts with its position: the join key with its length, and the field. A left row
// can match exactly the right rows at or before its position. So FORWARD inverts the field, and STRICT
// moves a left row just before the right rows with its value.
//
// A DATETIME is a time key, which STRICT lowers by a nanosecond. Any other field is its sort key, in which
// a zero byte is written as 00 ff. That ends with 00 01, or with 00 00 if STRICT lowers it.
type orderedJoin struct {
	machine
	isDatetime bool
	order      [2]stateful.OrderEncoder
	repaired   int // in this step

	// Scratch space.
	subkey, row, value, bound, timer []byte
}

// asOfRow is a weight and an event time as words, the fields with their length, and for a left row
// the fields of the match that was last emitted.
type asOfRow []byte

func (r asOfRow) weight() int64    { return stateful.Word(r, 0) }
func (r asOfRow) eventTime() int64 { return stateful.Word(r, 1) }

func (r asOfRow) parts() (fields, match []byte) { return stateful.CutSized(r[2*stateful.WordSize:]) }

func newOrderedJoin(base machine) orderedJoin {
	j := orderedJoin{machine: base, isDatetime: base.plan.Sides[left].TimeType().Scalar == types.Datetime}
	for i, side := range j.plan.Sides {
		j.order[i] = stateful.NewOrderEncoder([]model.SortField{{Field: side.Time, Descending: j.plan.Forward}})
	}
	return j
}

// applyRows calls apply for each row of the current input that can have a match. j.row then has its fields,
// and position shares the memory of j.subkey.
func (j *orderedJoin) applyRows(
	s *stateful.Step, in *stateful.Input,
	apply func(s *stateful.Step, b keyed.Branch, row int, eventTime int64, position []byte),
) {
	j.order[j.side].Reset(j.columns)
	defer j.order[j.side].Reset(nil)
	yielded := false
	for row, b := range in.All() {
		if yielded {
			s.Postponed = append(s.Postponed, uint32(row))
			continue
		}
		if !j.admit(row) {
			continue
		}
		j.row = j.fields.AppendRow(j.row[:0], row)
		position := j.position(row)
		switch {
		case len(position) > maxOrderBytes:
			j.refused = append(j.refused, runtime.Failure{
				Row: uint32(row), Code: runtime.CodeValidation, Operation: operation, Index: construct.NoIndex,
				Reason: fmt.Sprintf("the compared value takes more than %d bytes; compare a prefix", maxOrderBytes),
				Class:  runtime.CodeValidation,
			})
		case position != nil:
			apply(s, b, row, in.Batch.Low[row], position)
		case j.emitsAlone(j.side, false):
			j.emitAlone(s, b, j.side, storedRow{weight: j.weights.At(row), eventTime: in.Batch.Low[row], fields: j.row})
		}
		yielded = s.ShouldYield()
	}
}

// position returns the position of an input row, or nil if nothing can match it.
func (j *orderedJoin) position(row int) []byte {
	if j.hasNullKey(row) || j.columns[j.plan.Sides[j.side].Time].IsNull(row) {
		return nil
	}
	j.bound = j.appendKey(j.bound[:0], row)
	position := stateful.AppendSized(j.subkey[:0], j.bound)
	lowered := j.side == left && j.plan.Strict
	if j.isDatetime {
		t := j.times[row]
		if j.plan.Forward {
			t = ^t
		}
		if lowered && t == math.MinInt64 {
			return nil
		}
		if lowered {
			t--
		}
		return stateful.AppendTimeKey(position, t)
	}

	j.bound = j.order[j.side].Append(j.bound[:0], row)
	for _, c := range j.bound {
		position = append(position, c)
		if c == 0 {
			position = append(position, 0xff)
		}
	}
	if lowered {
		return append(position, 0, 0)
	}
	return append(position, 0, 1)
}

// positionOf returns two prefixes of a subkey: the join key with its length, and the position.
func (j *orderedJoin) positionOf(subkey []byte) (key, position []byte) {
	_, rest := stateful.CutSized(subkey)
	key = subkey[:len(subkey)-len(rest)]
	if j.isDatetime {
		return key, subkey[:len(key)+stateful.TimeKeySize]
	}
	for end := len(key); ; {
		end += bytes.IndexByte(subkey[end:], 0) + 2
		if subkey[end-1] != 0xff {
			return key, subkey[:end]
		}
	}
}

// after returns the bound after all subkeys with a prefix. It is valid until the next call.
func (j *orderedJoin) after(prefix []byte) []byte {
	j.bound = append(j.bound[:0], prefix...)
	return stateful.PrefixEnd(j.bound)
}

// addWeight adds a weight to j.row, whose subkey is j.subkey, and returns a copy of its entry. findMatch,
// which may be nil, supplies the match of a new entry.
func (j *orderedJoin) addWeight(s *stateful.Step, b keyed.Branch, eventTime, weight int64, findMatch func() []byte) asOfRow {
	s.Held += weight
	if old, ok := s.State.Get(b, j.side, j.subkey); ok {
		weight += asOfRow(old).weight()
		j.value = append(j.value[:0], old...)
		stateful.PutWord(j.value, 0, weight)
	} else {
		j.value = stateful.AppendSized(stateful.AppendWords(j.value[:0], weight, eventTime), j.row)
		if findMatch != nil {
			j.value = append(j.value, findMatch()...)
		}
	}
	if weight == 0 {
		s.State.Delete(b, j.side, j.subkey)
	} else {
		s.State.Put(b, j.side, j.subkey, j.value)
	}
	return j.value
}

// firstRight appends the first position in [from, to) that has a right row, or else to.
func (j *orderedJoin) firstRight(dst []byte, s *stateful.Step, b keyed.Branch, from, to []byte) []byte {
	start := len(dst)
	dst = append(dst, to...)
	s.Scan(b, right, from, to, false, func(subkey, value []byte) bool {
		if asOfRow(value).weight() <= 0 {
			return true
		}
		_, position := j.positionOf(subkey)
		dst = append(dst[:start], position...)
		return false
	})
	return dst
}

// scheduleRepair sets the timer of a repair. Its deadline is rounded, so that equal repairs merge.
func scheduleRepair(s *stateful.Step, b keyed.Branch, from []byte) {
	deadline := shift(s.Now.NS()/repairDelay*repairDelay, 2*repairDelay)
	s.State.SetTimer(keyed.Timer{Clock: keyed.DomainTime, At: deadline, Branch: b, Subkey: from})
}

// finish ends a step. It does some repairs early, and asks for further steps until none is left.
func (j *orderedJoin) finish(s *stateful.Step, repair func(s *stateful.Step, b keyed.Branch, from []byte)) {
	for j.repaired < repairRows && !s.Full() {
		t, ok := s.State.PopTimer(keyed.DomainTime, math.MaxInt64)
		if !ok {
			break
		}
		repair(s, t.Branch, t.Subkey)
	}
	j.repaired = 0
	_, s.Again = s.State.NextTimer(keyed.DomainTime)
	j.out.Flush(s)
}
