// SPDX-License-Identifier: Apache-2.0

package keyedtable

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// maxReadsAhead is how many rows of a snapshot may overtake the marked keys.
const maxReadsAhead = 1 << 16

var opInsert, opUpdate, opDelete = encodeOp(model.OpInsert), encodeOp(model.OpUpdate), encodeOp(model.OpDelete)

// encodeOp returns a row of rowcodec with one string.
func encodeOp(op string) []byte { return appendBytes([]byte{0}, []byte(op)) }

// encodeReaders returns a row of rowcodec with a value of ast.ReadersField.
func encodeReaders(serial int) []byte {
	return binary.LittleEndian.AppendUint64([]byte{0}, uint64(serial))
}

// output is the part of the machine that concerns its readers. None of it is stored.
type output struct {
	// changes goes to emitters and subscriptions, and weighted to views.
	changes, weighted routeOutput
	// allViews is the encoded ast.ReadersField for the current views, or nil if there is none.
	allViews []byte
	// started means that every reader has its backfill, and that the outbox has been empty since the restart.
	started bool
	// lastDeleted has the keys whose delete may be in flight: those of lastStep, which last emitted marked
	// keys. readsAhead counts the rows of snapshots since then.
	lastDeleted map[string]bool
	lastStep    uint64
	readsAhead  int
	encodedOp   []byte
}

func newOutput(plan *model.ResultTable) output {
	fields, end := plan.Result.Fields(), 1+plan.Rows.Values.Len()
	parts := []stateful.ChangePart{
		{Record: expr.RecordInput, Fields: fields[:1]},
		{Record: expr.RecordInput, Fields: fields[1:end]},
		{Record: expr.RecordInput, Fields: fields[end : end+1]},
	}
	o := output{
		changes:     routeOutput{stateful.NewChangeOutput(&plan.Node, parts...), []int{0}},
		weighted:    routeOutput{stateful.NewChangeOutput(&plan.Node, parts...), []int{1}},
		lastDeleted: make(map[string]bool),
	}
	if len(plan.Changes.Views) > 0 {
		o.allViews = encodeReaders(slices.Max(plan.Changes.Views))
	}
	return o
}

// routeOutput collects the results for one route.
type routeOutput struct {
	rows  *stateful.ChangeOutput
	route []int
}

func (o routeOutput) add(s *stateful.Step, b keyed.Branch, weight int64, op, row, readers []byte) {
	from := len(s.Results)
	o.rows.Add(s, b, s.Now.NS(), weight, op, row, readers)
	o.address(s.Results[from:])
}

func (o routeOutput) flush(s *stateful.Step) {
	from := len(s.Results)
	o.rows.Flush(s)
	o.address(s.Results[from:])
}

func (o routeOutput) address(results []stateful.Result) {
	for i := range results {
		results[i].Routes = o.route
	}
}

// reject reports a change that cannot be applied. It may have been acknowledged long ago.
func (m *machine) reject(s *stateful.Step, reason string) {
	m.changes.rows.FailNext(runtime.Failure{
		Code: runtime.CodeValidation, Operation: runtime.OpDecode, Index: construct.NoIndex, Reason: reason,
		Class: "missing",
	})
	m.changes.add(s, m.branch, 1, opInsert, nil, nil)
}

// Backlogged implements stateful.Sequencer.
func (m *machine) Backlogged() bool { return m.readsAhead > maxReadsAhead }

// EmitChange implements stateful.Differ.
func (m *machine) EmitChange(s *stateful.Step, _ keyed.Branch, key []byte) {
	m.load(s.State)
	if s.Number != m.lastStep {
		m.lastStep, m.readsAhead, m.lastDeleted = s.Number, 0, make(map[string]bool)
	}
	e := m.entry(s, key)
	if !e.marked {
		return
	}
	m.emitDifference(s, e.sent, e.row)
	if len(e.row) == 0 {
		m.lastDeleted[string(key)] = true
		e.resend = false
		if len(e.provenance) == 0 { // else the row is withheld
			s.State.Delete(m.branch, entries, key)
			return
		}
	}
	if e.resend && bytes.Equal(e.sent, e.row) {
		m.changes.add(s, m.branch, 1, m.updateOp(s, e.row), e.row, nil)
	}
	e.marked, e.resend, e.sent = false, false, nil
	m.encoded = e.append(m.encoded[:0])
	s.State.Put(m.branch, entries, key, m.encoded)
}

// emitDifference reports to all readers that row replaces old. Either may be empty.
func (m *machine) emitDifference(s *stateful.Step, old, row []byte) {
	switch {
	case bytes.Equal(old, row):
		return
	case len(old) == 0:
		m.changes.add(s, m.branch, 1, opInsert, row, nil)
	case len(row) == 0:
		m.changes.add(s, m.branch, 1, opDelete, old, nil)
	default:
		m.changes.add(s, m.branch, 1, m.updateOp(s, old), row, nil)
	}
	if m.allViews != nil && len(row) > 0 {
		m.weighted.add(s, m.branch, 1, opInsert, row, m.allViews)
	}
	if m.allViews != nil && len(old) > 0 {
		m.weighted.add(s, m.branch, -1, opDelete, old, m.allViews)
	}
}

// updateOp returns the operation of an update that replaces old. It is valid until the next call.
func (m *machine) updateOp(s *stateful.Step, old []byte) []byte {
	if m.plan.PreviousRows == "" || s.Upgrading {
		return opUpdate
	}
	m.encodedOp = m.plan.PreviousRows.AppendOp(m.encodedOp[:0], old)
	return m.encodedOp
}

// Start implements stateful.Differ. It sends each new reader the rows that the others have. No change is
// emitted meanwhile, so the changes that follow apply to exactly those rows.
func (m *machine) Start(s *stateful.Step) (done bool) {
	m.load(s.State)
	readers := make(map[string]func(row []byte))
	for _, name := range m.plan.Backfills {
		op := encodeOp(name)
		readers[name] = func(row []byte) { m.changes.add(s, m.branch, 1, op, row, nil) }
	}
	for _, serial := range m.plan.Changes.Views {
		only := encodeReaders(-serial)
		readers[strconv.Itoa(serial)] = func(row []byte) { m.weighted.add(s, m.branch, 1, opInsert, row, only) }
	}
	s.State.ScanKeys(m.branch, backfills, nil, func(name, _ []byte) bool {
		if readers[string(name)] == nil { // it is gone, and misses changes from now on
			s.State.Delete(m.branch, backfills, name)
		}
		return true
	})
	for _, name := range slices.Sorted(maps.Keys(readers)) {
		if !m.backfill(s, []byte(name), readers[name]) {
			return false
		}
	}
	m.started = true
	return true
}

// backfill continues to send the rows to one reader, and reports whether it has them all. The step that
// sends the last ones reports false, so that they are acknowledged before anything else is emitted.
func (m *machine) backfill(s *stateful.Step, name []byte, send func(row []byte)) (done bool) {
	from, begun := s.State.Get(m.branch, backfills, name)
	if begun && len(from) == 0 {
		return true
	}
	var next []byte
	done = true
	s.State.Scan(m.branch, entries, bytes.Clone(from), nil, false, func(key, value []byte) bool {
		if !done && s.ShouldYield() {
			next = bytes.Clone(key)
			return false
		}
		var e entry
		m.check(e.decode(value))
		if e.marked {
			e.row = e.sent
		}
		if len(e.row) > 0 {
			send(e.row)
			done = false
		}
		return true
	})
	s.State.Put(m.branch, backfills, name, next)
	return done
}
