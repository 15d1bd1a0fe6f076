// SPDX-License-Identifier: Apache-2.0

// Package resulttable implements the RESULT TABLE, which stores the rows of a view. It turns weighted rows,
// which arrive in any order, into an ordered sequence of inserts, updates and deletes for each key.
//
// Rows only change weights and mark their key. While the outbox is empty, the table emits for each marked
// key the difference from the row that it sent last. A key with a negative weight waits for the insertion
// that is still in flight. If several rows have one key, the greatest wins.
package resulttable

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/keyedtable"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// warmRows is how many rows have their entries loaded into the CPU cache together.
const warmRows = 64

var opInsert, opUpdate, opDelete = encodeOp(model.OpInsert), encodeOp(model.OpUpdate), encodeOp(model.OpDelete)

// encodeOp returns a row of rowcodec with one string.
func encodeOp(op string) []byte {
	return append(binary.AppendUvarint([]byte{0}, uint64(len(op))), op...)
}

// Spec returns the description of a result table for the driver.
func Spec(plan *model.ResultTable) stateful.Spec {
	if plan.Changes != nil {
		return keyedtable.Spec(plan)
	}
	spec := stateful.RelationalSpec(&plan.Relational, func() stateful.Machine { return newMachine(plan) })
	spec.OrderedChanges = plan.Updating()
	spec.StartsBeforeRows = plan.Distinct
	spec.MostlyCold = plan.Distinct
	spec.UniqueKeys = !plan.Multiset && len(plan.Key) < plan.Rows.Values.Len()
	return spec
}

type machine struct {
	plan *model.ResultTable
	out  *stateful.ChangeOutput
	// unvisited has the branches that Start has yet to backfill. It is nil before the first call.
	unvisited []keyed.Branch
	// backfilled has the branches that are known to record every backfill as complete.
	backfilled map[keyed.Branch]bool

	// The fields below are working memory.
	entry                             entry
	keyFields, otherFields, allFields rowcodec.Encoder
	lookups                           keyed.KeyList
	pending                           []keyedRow
	inserted                          []stateful.InputRow
	keys, order, row, copyNumber, op  []byte
}

type keyedRow struct {
	row    int
	branch keyed.Branch
	key    []byte
}

func newMachine(plan *model.ResultTable) *machine {
	fields, first := plan.Result.Fields(), 0
	if plan.Updating() {
		first = 1
	}
	end := first + plan.Rows.Values.Len()
	out := stateful.NewChangeOutput(&plan.Node,
		stateful.ChangePart{Record: expr.RecordInput, Fields: fields[:first]},
		stateful.ChangePart{Record: expr.RecordInput, Fields: fields[first:end]},
		stateful.ChangePart{Record: expr.RecordInput, Fields: fields[end:]})
	return &machine{plan: plan, out: out, entry: newEntry(plan), backfilled: make(map[keyed.Branch]bool)}
}

// Layouts implements stateful.Machine.
func (m *machine) Layouts() []keyed.Layout {
	return []keyed.Layout{entries: keyed.Ordered, overflow: keyed.Ordered, backfills: keyed.Ordered}
}

// bind sets the encoders to the columns of a batch, or drops those if columns is nil.
func (m *machine) bind(columns []arrow.Array) {
	var keys, others []arrow.Array
	for i, c := range columns {
		if m.plan.Multiset || slices.Contains(m.plan.Key, i) {
			keys = append(keys, c)
		} else {
			others = append(others, c)
		}
	}
	m.keyFields.Reset(keys)
	m.otherFields.Reset(others)
	m.allFields.Reset(columns)
}

// Rows implements stateful.Machine.
func (m *machine) Rows(s *stateful.Step, in *stateful.Input) {
	columns, weights := in.Split(m.plan.Rows)
	m.bind(columns)
	defer m.bind(nil)
	if m.plan.Distinct {
		m.insertDistinct(s, in)
		return
	}
	for row, b := range in.All() {
		from := len(m.keys)
		m.keys = stateful.ShortenKey(m.keyFields.AppendShortKey(m.keys, row), from)
		m.pending = append(m.pending, keyedRow{row, b, m.keys[from:]})
		s.State.Hint(b, entries, m.keys[from:])
		if len(m.pending) == warmRows {
			m.applyPending(s, in, weights)
		}
	}
	m.applyPending(s, in, weights)
}

// applyPending applies m.pending. Consecutive rows of a key, such as both halves of an update, share one
// read and one write.
func (m *machine) applyPending(s *stateful.Step, in *stateful.Input, weights stateful.Weights) {
	s.State.Warm()
	e := &m.entry
	for rows := m.pending; len(rows) > 0; {
		e.load(s.State, rows[0].branch, rows[0].key)
		for ; len(rows) > 0 && rows[0].branch == e.branch && bytes.Equal(rows[0].key, e.key); rows = rows[1:] {
			row := rows[0].row
			m.order = m.otherFields.AppendShortKey(m.order[:0], row)
			m.row = m.allFields.AppendRow(m.row[:0], row)
			e.add(e.find(m.order, m.row), weights.At(row))
			s.Held += weights.At(row)
			if weights == nil {
				m.out.Add(s, e.branch, in.Batch.Low[row], 1, nil, m.row, nil)
			}
		}
		if weights != nil {
			m.mark(s)
		}
		e.store()
	}
	m.pending, m.keys = m.pending[:0], m.keys[:0]
}

func (m *machine) mark(s *stateful.Step) {
	if e := &m.entry; !e.marked {
		e.marked = true
		s.MarkChanged(e.branch, e.key)
	}
}

// EmitChange implements stateful.Differ.
func (m *machine) EmitChange(s *stateful.Step, b keyed.Branch, key []byte) {
	e := &m.entry
	if !e.load(s.State, b, key) {
		return
	}
	e.marked = false
	switch {
	case e.negative > 0: // the missing insertion marks the key again
	case !m.plan.Multiset:
		m.emitWinner(s)
	case len(e.inline) > 0:
		m.emitCopies(s, &e.inline[0])
	}
	e.store()
}

func (m *machine) emitWinner(s *stateful.Step) {
	e := &m.entry
	winner, old := e.greatest(), e.lastSent()
	switch {
	case winner.sent > 0 || winner.weight == 0 && old == nil:
		return
	case old == nil:
		m.skipBackfills(s, e.branch)
		m.emit(s, opInsert, winner.row, 1)
	case winner.weight == 0:
		m.emit(s, opDelete, old.row, 1)
	case m.plan.PreviousRows != "" && !s.Upgrading:
		m.op = m.plan.PreviousRows.AppendOp(m.op[:0], old.row)
		m.emit(s, m.op, winner.row, 1)
	default:
		m.emit(s, opUpdate, winner.row, 1)
	}
	if old != nil {
		old.sent = 0
	}
	if winner.weight > 0 {
		e.find(winner.order, winner.row).sent = 1
	}
}

// emitCopies inserts or deletes the copies with the highest numbers, as many as the step has room for.
func (m *machine) emitCopies(s *stateful.Step, c *candidate) {
	m.skipBackfills(s, m.entry.branch)
	for c.sent != c.weight && s.Err == nil {
		switch {
		case s.Full():
			m.mark(s)
			return
		case c.sent < c.weight:
			c.sent++
			m.emit(s, opInsert, c.row, c.sent)
		default:
			m.emit(s, opDelete, c.row, c.sent)
			c.sent--
		}
	}
}

// emit adds a change of the loaded entry to the results. number is ignored without NUMBER COPIES.
func (m *machine) emit(s *stateful.Step, op, row []byte, number int64) {
	if m.plan.Multiset {
		m.copyNumber = binary.LittleEndian.AppendUint64(append(m.copyNumber[:0], 0), uint64(number))
	}
	m.out.Add(s, m.entry.branch, s.Now.NS(), 1, op, row, m.copyNumber)
}

// Timer implements stateful.Machine. There are no timers.
func (m *machine) Timer(*stateful.Step, keyed.Timer) {}

// Evict implements stateful.Machine. It emits no deletes: sinks keep the rows of a view that is dropped.
func (m *machine) Evict(*stateful.Step, keyed.Branch) {}

// Finish implements stateful.Machine.
func (m *machine) Finish(s *stateful.Step) {
	s.Err = cmp.Or(s.Err, m.entry.err)
	m.out.Flush(s)
}
