// SPDX-License-Identifier: Apache-2.0

package keyedtable

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/feed"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

var opInsert, opUpdate, opDelete = encodeOp(model.OpInsert), encodeOp(model.OpUpdate), encodeOp(model.OpDelete)

// encodeOp returns a row of rowcodec with one string.
func encodeOp(op string) []byte { return appendBytes([]byte{0}, []byte(op)) }

// output is the part of the machine that concerns its readers. None of it is stored.
type output struct {
	// changes goes to emitters and subscriptions, and feed to views. feed is nil if there is none.
	changes   *stateful.ChangeOutput
	feed      *feed.Feed
	encodedOp []byte
	// snapshotRows lists the rows of the current input that go to the emitters at once.
	snapshotRows []uint32
}

func newOutput(plan *model.ResultTable) output {
	fields, end := plan.Result.Fields(), 1+plan.Rows.Values.Len()
	o := output{
		changes: stateful.NewChangeOutput(&plan.Node,
			stateful.ChangePart{Record: expr.RecordInput, Fields: fields[:1]},
			stateful.ChangePart{Record: expr.RecordInput, Fields: fields[1:end]}),
		feed: feed.New(&plan.Relational, plan.Rows.Values.Len()),
	}
	if o.feed != nil {
		o.feed.Cursors = backfills
		o.feed.RowsInValues = true
	}
	return o
}

// emit adds a change for the emitters to the results.
func (m *machine) emit(s *stateful.Step, op, row []byte) {
	m.changes.Add(s, m.branch, s.Now.NS(), 1, op, row)
}

// reject reports a change that cannot be applied. It may have been acknowledged long ago.
func (m *machine) reject(s *stateful.Step, reason string) {
	m.changes.FailNext(runtime.Failure{
		Code: runtime.CodeValidation, Operation: runtime.OpDecode, Index: construct.NoIndex, Reason: reason,
		Class: "missing",
	})
	m.emit(s, opInsert, nil)
}

// announce sends or schedules the replacement of e.row with c.row. m.versions is the history of e.
func (m *machine) announce(s *stateful.Step, e *entry, c *change) {
	h := &m.versions
	skips := m.table.Skips() && !h.Queued() && !e.resend
	if !skips {
		m.unskip(c.key, e)
	}
	firstInEpoch := h.WantsVersion(m.table)
	if firstInEpoch {
		h.AddVersion(m.table, m.branch, versioned.Version{Row: e.row, Copies: int64(min(len(e.row), 1))})
	}

	// Weighted rows commute, so the views can get the first change of a key at once, which saves reading the
	// entry back. Further changes merge until the epoch closes.
	first := !e.marked && !h.Queued()
	inserted := first && len(e.row) == 0
	switch {
	case skips:
		first = first && firstInEpoch
		h.Skip(m.table, m.branch, c.key, c.row)
		if firstInEpoch && !m.discardsChanges() {
			s.Discarded++
		}
	case m.table.Unread():
		first = inserted
	case inserted && c.op == descriptor.OpRead && m.table.SendImmediately(): // a snapshot keeps the sink busy
		if c.inputRow > 0 && len(c.omitted) == 0 && !e.resend {
			m.snapshotRows = append(m.snapshotRows, c.inputRow-1)
		} else {
			m.sendToEmitters(s, e, nil, c.row)
		}
	case inserted && s.Epoch != nil && !e.resend && !h.Needed() && len(c.row) <= maxBatchedRowBytes:
		e.place = m.queueInsert(s, c)
	case s.Epoch != nil:
		m.queue(c.key, e)
	default: // without epochs, the mark stands for the emitters too
		m.mark(s, c.key, e)
		return
	}
	if first || m.feed == nil {
		m.sendToViews(s, c.key, e.row, c.row)
	} else {
		m.mark(s, c.key, e)
	}
}

// sendSnapshotRows emits m.snapshotRows as inserts, by copying their columns from the input.
func (m *machine) sendSnapshotRows(s *stateful.Step) {
	if !m.discardsChanges() {
		const valuesPart = 1
		m.changes.AddSelected(s, m.branch, s.Now.NS(), valuesPart, &m.allFields, m.snapshotRows, opInsert, nil)
	}
	m.snapshotRows = m.snapshotRows[:0]
}

// discardsChanges reports whether nobody reads the changes, and the weighted rows account for the table's traffic.
func (m *machine) discardsChanges() bool { return m.table.Discarded() && m.feed != nil }

// mark schedules EmitChange for an entry whose row is about to change.
func (m *machine) mark(s *stateful.Step, key []byte, e *entry) {
	if !e.marked {
		e.marked, e.sent = true, e.row
		s.MarkChanged(m.branch, key)
	}
}

// queue schedules SendChange. It must be called before the views get another row.
func (m *machine) queue(key []byte, e *entry) {
	e.emitted = e.emittersRow(&m.versions)
	m.versions.Queue(m.table, m.branch, key)
}

// unskip queues the skipped changes of an entry, and reports whether it has any. m.versions is its history.
func (m *machine) unskip(key []byte, e *entry) bool {
	before, ok := m.versions.Unskip(m.table)
	if ok {
		e.emitted = before.Row
		m.versions.Resend(m.table, m.branch, key)
	}
	return ok
}

// QueueSkipped implements versioned.Machine.
func (m *machine) QueueSkipped(s *stateful.Step, _ keyed.Branch, key []byte) {
	e := m.versionedEntry(s, key)
	if m.unskip(key, &e) {
		m.store(s, key, &e)
	}
}

// versionedEntry is like entry, and also loads m.versions.
func (m *machine) versionedEntry(s *stateful.Step, key []byte) entry {
	m.load(s.State)
	e := m.entry(s, key)
	m.check(e.loadHistory(&m.versions))
	return e
}

// EmitChange implements stateful.Differ.
func (m *machine) EmitChange(s *stateful.Step, _ keyed.Branch, key []byte) {
	e := m.versionedEntry(s, key)
	switch {
	case !e.marked:
		return
	case m.versions.Queued() || m.table.Unread() || m.table.Skips():
	case m.unskip(key, &e):
	case s.Epoch != nil: // the key was marked before epochs began
		m.queue(key, &e)
	default:
		m.sendToEmitters(s, &e, e.sent, e.row)
	}
	m.sendToViews(s, key, e.sent, e.row)
	e.marked, e.sent = false, nil
	m.store(s, key, &e)
}

// SendChange implements versioned.Machine.
func (m *machine) SendChange(s *stateful.Step, b keyed.Branch, key []byte) {
	if len(key) > 0 && key[0] == batchMark {
		m.sendBatch(s, b, key)
		return
	}
	e, h := m.versionedEntry(s, key), &m.versions
	if !h.Queued() {
		return
	}

	// A key that leaves the queue must have the row of the views. It can still be marked if the table has left
	// its group, and EmitChange then sends the rest.
	row := e.viewsRow()
	if v, ok := h.At(m.table.Pass()); ok {
		row = v.Row
	}
	m.sendToEmitters(s, &e, e.emitted, row)
	h.Sent(m.table, m.branch, key)
	e.emitted = nil
	if h.Queued() {
		e.emitted = row
	}
	m.store(s, key, &e)
}

// ExpireVersions implements versioned.Machine.
func (m *machine) ExpireVersions(s *stateful.Step, _ keyed.Branch, key []byte) {
	e := m.versionedEntry(s, key)
	m.versions.Expire(m.table, m.branch, key)
	m.store(s, key, &e)
}

// sendToEmitters emits the change by which row replaces old, and clears e.resend. Either row may be empty.
func (m *machine) sendToEmitters(s *stateful.Step, e *entry, old, row []byte) {
	switch {
	case m.discardsChanges():
	case len(old) == 0 && len(row) == 0:
	case len(old) == 0:
		m.emit(s, opInsert, row)
	case len(row) == 0:
		m.emit(s, opDelete, old)
	case e.resend || !bytes.Equal(old, row):
		m.emit(s, m.updateOp(old), row)
	}
	e.resend = false
}

// sendToViews emits the weighted rows by which row replaces old. Either may be empty.
func (m *machine) sendToViews(s *stateful.Step, key, old, row []byte) {
	m.feed.Replace(s, m.branch, key, feedRow(old), feedRow(row))
}

func feedRow(row []byte) feed.Row {
	return feed.Row{Head: row, Copies: int64(min(len(row), 1))}
}

// Feed implements feed.Source.
func (m *machine) Feed() *feed.Feed { return m.feed }

// FeedRow implements feed.Source.
func (m *machine) FeedRow(_ *stateful.Step, _ keyed.Branch, _, value []byte) feed.Row {
	if row, _, ok := cutSettledRow(value); ok && value[0]&flagMarked == 0 {
		row, err := m.reader.currentRow(value, row)
		m.check(err)
		return feedRow(row)
	}
	var e entry
	m.check(m.reader.decode(&e, value))
	return feedRow(e.viewsRow())
}

// updateOp returns the operation of an update that replaces old. It is valid until the next call.
func (m *machine) updateOp(old []byte) []byte {
	if m.plan.PreviousRows == "" {
		return opUpdate
	}
	m.encodedOp = m.plan.PreviousRows.AppendOp(m.encodedOp[:0], old)
	return m.encodedOp
}

// Start implements stateful.Differ. All results are caused by input or by new readers.
func (m *machine) Start(s *stateful.Step) (done bool) {
	m.load(s.State)
	return true
}

// Backfill implements versioned.Machine.
func (m *machine) Backfill(s *stateful.Step) (done bool) {
	m.forgetReaders(s)
	for _, name := range m.plan.Backfills {
		op := encodeOp(name)
		send := func(key []byte, e *entry) bool {
			if m.isUnsent(s, e.place) {
				return true
			}
			m.check(e.loadHistory(&m.versions))
			if m.unskip(key, e) {
				defer m.store(s, bytes.Clone(key), e)
			}
			row := e.emittersRow(&m.versions)
			if len(row) > 0 && m.table.MayBackfill() {
				m.emit(s, op, row)
			}
			return len(row) == 0 || m.table.MayBackfill()
		}
		if !m.backfill(s, name, send) {
			return false
		}
	}
	return true
}

// forgetReaders deletes the backfills of the emitters and views that are gone, and miss changes from now on.
func (m *machine) forgetReaders(s *stateful.Step) {
	m.load(s.State)
	s.State.ScanKeys(m.branch, backfills, nil, func(name, _ []byte) bool {
		serial, err := strconv.Atoi(string(name))
		isView := err == nil && slices.Contains(m.plan.Feed.Readers, model.FeedReader{Serial: serial})
		if !isView && !slices.Contains(m.plan.Backfills, string(name)) {
			s.State.Delete(m.branch, backfills, name)
		}
		return true
	})
}

// backfill continues to send the entries to one emitter, and reports whether it has them all. send reports
// false to leave an entry for a later step.
func (m *machine) backfill(s *stateful.Step, reader string, send func(key []byte, e *entry) bool) (done bool) {
	from, begun := s.State.Get(m.branch, backfills, []byte(reader))
	if begun && len(from) == 0 {
		return true
	}
	var next []byte
	var e entry
	visited := 0
	s.State.Scan(m.branch, entries, bytes.Clone(from), nil, false, func(key, value []byte) bool {
		m.check(m.reader.decode(&e, value))
		if visited > 0 && s.ShouldYield() || !send(key, &e) {
			next = bytes.Clone(key)
			return false
		}
		visited++
		return true
	})
	s.State.Put(m.branch, backfills, []byte(reader), next)
	return next == nil
}
