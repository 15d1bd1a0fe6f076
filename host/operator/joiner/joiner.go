// SPDX-License-Identifier: Apache-2.0

// Package joiner implements JOINER. It has three machines: a symmetric hash join, which also serves
// interval joins and lookups of current rows, the ASOF join, and a semi join by an inequality.
//
// Without event time, the summed results depend only on the summed weights of the inputs, in whatever
// order they arrive. With it, the results are append-only and the watermark frees the state.
package joiner

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/flow/lag"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/finite"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// The tables. They are part of the stored format.
const (
	// left and right have the rows of each side. Their numbers are also indexes into model.Joiner.Sides.
	left keyed.Table = iota
	right
	// suspended has at most one entry: a probe that has not visited all its candidates.
	suspended
	// retention has one word: the longest time between the event time of a row and its timer.
	retention
	// leftRuns and rightRuns have the rows that are not in left and right yet; see unindexedRun.
	leftRuns
	rightRuns
	// rightCounts maps the identity of a right row to counters; see hashJoin.countCopies and
	// asOfJoin.countMatches.
	rightCounts
	// thresholds has the threshold of each key of a thresholdJoin.
	thresholds
	// waiting has the left rows of a CURRENT join whose right side has not loaded.
	waiting
	// leftFinished and rightFinished have an entry once rows of the other side have been discarded.
	leftFinished
	rightFinished
)

var unindexedTables = [...]keyed.Table{left: leftRuns, right: rightRuns}

// operation is error.operation for a failure of ON.
const operation = "join_on"

var records = [...]expr.RecordID{left: expr.RecordLeft, right: expr.RecordRight}

// Spec returns the description of a joiner for the driver.
func Spec(plan *model.Joiner) stateful.Spec {
	spec := stateful.RelationalSpec(&plan.Relational, func() stateful.Machine {
		base := machine{plan: plan, out: stateful.NewChangeOutput(&plan.Node,
			stateful.ChangePart{Record: expr.RecordLeft, Fields: plan.Sides[left].Values.Fields()},
			stateful.ChangePart{Record: expr.RecordRight, Fields: plan.Sides[right].Values.Fields()},
		)}
		switch {
		case plan.AsOf && plan.Type.FiltersLeft():
			return &thresholdJoin{newOrderedJoin(base)}
		case plan.AsOf:
			return newAsOfJoin(base)
		}
		return newHashJoin(base)
	})
	spec.IgnoresOrigins = true
	spec.Lag = lagPolicy(plan)
	spec.Programs = slices.Concat(plan.Sides[left].Keys, plan.Sides[right].Keys)
	if len(plan.Sides[left].Keys) > 0 {
		spec.LoadSorting = stateful.SortLarge
	}
	if plan.Current {
		spec.Awaits = &stateful.AwaitedInput{Input: int(right), Lookup: true}
	}
	return spec
}

// lagPolicy lets a join lag if its results do not depend on the order of its input.
func lagPolicy(plan *model.Joiner) lag.Policy {
	policy := lag.Policy{Class: lag.Multiplying, Cause: "a join makes many pairs from each row; check its condition"}
	if plan.SlowCalls {
		policy.Cause = "a function is slow for the pairs of a join"
	}
	updating := plan.Sides[left].Weighted() || plan.Sides[right].Weighted()
	switch {
	case !updating || plan.EventTime || plan.Current || len(plan.Dependencies) > 0:
		policy.Class = lag.Blocking
	case plan.AsOf:
		policy = lag.Policy{Class: lag.Revising, Cause: "a row changes the matches of many others"}
	}
	return policy
}

// machine is what both joins share.
type machine struct {
	plan *model.Joiner
	out  *stateful.ChangeOutput

	// maxRetention is the greatest value in the retention table, once retentionLoaded is set.
	maxRetention    int64
	retentionLoaded bool

	// The current input, between begin and end.
	side    keyed.Table
	columns []arrow.Array
	weights stateful.Weights
	times   []int64 // of the field in TIMES, if that is a DATETIME
	keys    stateful.Keys
	fields  rowcodec.Encoder
	late    stateful.LateRows
	refused []runtime.Failure
}

// Layouts implements stateful.Machine.
func (m *machine) Layouts() []keyed.Layout {
	return []keyed.Layout{
		left: keyed.Ordered, right: keyed.Ordered, suspended: keyed.Hashed, retention: keyed.Hashed,
		leftRuns: keyed.Ordered, rightRuns: keyed.Ordered,
		rightCounts: keyed.Hashed, thresholds: keyed.Hashed, waiting: keyed.Ordered,
		leftFinished: keyed.Hashed, rightFinished: keyed.Hashed,
	}
}

// Evict implements stateful.Machine. Rows whose matches may still arrive are not padded.
func (m *machine) Evict(*stateful.Step, keyed.Branch) {}

// begin evaluates the keys of an input. The caller must call end.
func (m *machine) begin(s *stateful.Step, in *stateful.Input) {
	m.side = keyed.Table(m.plan.Inputs[in.Index].Side - model.Left)
	side := &m.plan.Sides[m.side]
	m.columns, m.weights = in.Split(side.RowSchema)
	env := s.Bench.Env
	env.Columns[records[m.side]] = m.columns
	m.keys.Eval(&env, side.Keys, operation)
	m.fields.Reset(m.columns)
	m.late.Begin(s, in, m.plan.Lateness)
	if side.Time != model.NoField && side.TimeType().Scalar == types.Datetime {
		m.times = stateful.Times(m.columns[side.Time])
	}
}

func (m *machine) end(s *stateful.Step) {
	s.Refuse(m.refused)
	m.keys.Release()
	m.fields.Reset(nil)
	m.columns, m.weights, m.times, m.refused = nil, nil, nil, nil
}

// SortOrder implements stateful.Sortable.
func (m *machine) SortOrder(s *stateful.Step, in *stateful.Input) []uint32 {
	m.begin(s, in)
	defer m.end(s)
	return finite.GroupedOrder(m.keys.Columns, in.Batch.Rows())
}

// admit reports whether a row is to be joined. It refuses one that is late or whose key has failed.
func (m *machine) admit(row int) bool {
	if failure, failed := m.keys.Failed[row]; failed {
		m.refused = append(m.refused, failure)
		return false
	}
	if m.plan.EventTime && m.times[row] < m.late.Limit(row) {
		m.refused = append(m.refused, m.late.Failure(row, m.times[row], "the row arrived too late to be joined"))
		return false
	}
	return m.weights.At(row) != 0
}

// hasNullKey reports whether a null in its key keeps a row from matching any other.
func (m *machine) hasNullKey(row int) bool {
	if !m.keys.HasNull(row) {
		return false
	}
	for i, column := range m.keys.Columns {
		if !m.plan.NullSafe[i] && column.IsNull(row) {
			return true
		}
	}
	return false
}

// emitsAlone reports whether the result has a row of a side by itself, with nulls for the other side.
func (m *machine) emitsAlone(side keyed.Table, matched bool) bool {
	if side == left && m.plan.Type.FiltersLeft() {
		return matched == (m.plan.Type == ast.SemiJoin)
	}
	return !matched && m.plan.Sides[side].Outer
}

// emitAlone adds a row of one side by itself.
func (m *machine) emitAlone(s *stateful.Step, b keyed.Branch, side keyed.Table, r storedRow) {
	var parts [2][]byte
	parts[side] = r.fields
	m.out.Add(s, b, r.eventTime, r.weight, parts[left], parts[right])
}

// appendArrival appends a suffix that makes the subkey of an input row unique.
func appendArrival(subkey []byte, s *stateful.Step, row int) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(subkey, s.Number), uint32(row))
}

// appendKey appends the values of a row's equalities.
func (m *machine) appendKey(dst []byte, row int) []byte {
	return stateful.ShortenKey(m.keys.AppendShortKey(dst, row), len(dst))
}

// retain records that a row can yield results with its event time until a timer fires at deadline.
func (m *machine) retain(s *stateful.Step, b keyed.Branch, eventTime, deadline int64) {
	length := shift(deadline, -max(eventTime, -math.MaxInt64))
	value, ok := s.State.Get(b, retention, nil)
	if ok && stateful.Word(value, 0) >= length {
		return
	}
	value, _ = s.State.Update(b, retention, nil, stateful.WordSize)
	stateful.PutWord(value, 0, length)
	m.maxRetention = max(m.maxRetention, length)
}

// Oldest implements stateful.Holder. Every stored row has a timer, so none is older than the first
// timer minus the longest retention.
func (m *machine) Oldest(state keyed.State) (low int64, ok bool) {
	deadline, ok := state.NextTimer(keyed.EventTime)
	if ok && !m.retentionLoaded {
		m.retentionLoaded = true
		for b := range state.Branches {
			if value, ok := state.Get(b, retention, nil); ok {
				m.maxRetention = max(m.maxRetention, stateful.Word(value, 0))
			}
		}
	}
	return shift(deadline, -m.maxRetention), ok
}

// shift returns t + d, limited to the range of int64.
func shift(t, d int64) int64 {
	if d >= 0 {
		return min(t, math.MaxInt64-d) + d
	}
	return max(t, math.MinInt64-d) + d
}
