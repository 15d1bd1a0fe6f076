// SPDX-License-Identifier: Apache-2.0

// Package expander implements EXPANDER, which emits each row once, or once for each element of a list.
// The driver numbers the results, so that rows which share an origin can be counted exactly downstream.
//
// It has state only while the results of one row span several steps.
package expander

import (
	"bytes"
	"encoding/binary"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// The tables. They are part of the stored format. A branch with entries has a stateful.ResumeTimer, and
// a timer on event time that never fires and exists for Oldest.
const (
	// suspended has one entry: the event time of the unfinished row as a word, and its repeated fields.
	suspended keyed.Table = iota
	// remaining maps a big-endian index to a run of that row's elements, each with its length.
	remaining
)

// runBytes is the size at which an entry of remaining ends.
const runBytes = 32 << 10

// Spec returns the description of an expander for the driver.
func Spec(plan *model.Expander) stateful.Spec {
	return stateful.RelationalSpec(&plan.Relational, func() stateful.Machine {
		fields, split := plan.Result.Fields(), len(plan.Repeated)
		return &machine{plan: plan, out: stateful.NewChangeOutput(&plan.Node,
			stateful.ChangePart{Record: expr.RecordInput, Fields: fields[:split]},
			stateful.ChangePart{Record: expr.RecordInput, Fields: fields[split:]},
		)}
	})
}

type machine struct {
	plan *model.Expander
	out  *stateful.ChangeOutput

	// Scratch space.
	fields, items    rowcodec.Encoder
	row, item, value []byte
}

// Layouts implements stateful.Machine.
func (m *machine) Layouts() []keyed.Layout {
	return []keyed.Layout{suspended: keyed.Hashed, remaining: keyed.Ordered}
}

// Rows implements stateful.Machine.
func (m *machine) Rows(s *stateful.Step, in *stateful.Input) {
	columns := in.Batch.Record.Columns()
	m.fields.Reset(stateful.SelectColumns(columns, m.plan.Repeated))
	defer m.fields.Reset(nil)
	var lists array.ListLike
	if m.plan.List != model.NoField {
		lists = columns[m.plan.List].(array.ListLike)
		m.items.Reset([]arrow.Array{lists.ListValues()})
		defer m.items.Reset(nil)
	}
	for row, b := range in.All() {
		if s.Full() {
			s.Postponed = append(s.Postponed, uint32(row))
			continue
		}
		m.row = m.fields.AppendRow(m.row[:0], row)
		if lists == nil {
			m.out.Add(s, b, in.Batch.Low[row], 1, m.row, nil)
		} else if lists.IsValid(row) {
			from, to := lists.ValueOffsets(row)
			m.unnest(s, b, in.Batch.Low[row], int(from), int(to))
		}
	}
}

// unnest emits m.row with the elements [from, to), and stores those that do not fit in the step.
func (m *machine) unnest(s *stateful.Step, b keyed.Branch, eventTime int64, from, to int) {
	for ; from < to && !s.Full(); from++ {
		m.item = m.items.AppendRow(m.item[:0], from)
		m.out.Add(s, b, eventTime, 1, m.row, m.item)
	}
	if from == to {
		return
	}
	for from < to {
		subkey := binary.BigEndian.AppendUint64(nil, uint64(from))
		m.value = m.value[:0]
		for ; from < to && len(m.value) < runBytes; from++ {
			m.item = m.items.AppendRow(m.item[:0], from)
			m.value = stateful.AppendSized(m.value, m.item)
		}
		s.State.Put(b, remaining, subkey, m.value)
	}
	s.State.Put(b, suspended, nil, append(stateful.AppendWords(nil, eventTime), m.row...))
	s.State.SetTimer(keyed.Timer{Clock: keyed.EventTime, At: eventTime, Branch: b})
	s.Suspend(b)
	s.Held++
}

// Timer implements stateful.Machine. It continues with the suspended row.
func (m *machine) Timer(s *stateful.Step, t keyed.Timer) {
	b := t.Branch
	value, ok := s.State.Get(b, suspended, nil)
	if !ok {
		return
	}
	eventTime := stateful.Word(value, 0)
	m.row = append(m.row[:0], value[stateful.WordSize:]...)
	s.State.Scan(b, remaining, nil, nil, false, func(subkey, run []byte) bool {
		for len(run) > 0 && !s.Full() {
			var item []byte
			item, run = stateful.CutSized(run)
			m.out.Add(s, b, eventTime, 1, m.row, item)
		}
		if len(run) == 0 {
			s.State.Delete(b, remaining, subkey)
		} else {
			s.State.Put(b, remaining, subkey, bytes.Clone(run))
		}
		return !s.Full()
	})
	if s.Full() {
		s.Suspend(b)
		return
	}
	s.State.Delete(b, suspended, nil)
	s.State.ClearTimer(keyed.Timer{Clock: keyed.EventTime, At: eventTime, Branch: b})
	s.Held--
}

// Evict implements stateful.Machine. A suspended row is finished before any eviction.
func (m *machine) Evict(*stateful.Step, keyed.Branch) {}

// Finish implements stateful.Machine.
func (m *machine) Finish(s *stateful.Step) { m.out.Flush(s) }

// Oldest implements stateful.Holder.
func (m *machine) Oldest(state keyed.State) (low int64, ok bool) {
	return state.NextTimer(keyed.EventTime)
}
