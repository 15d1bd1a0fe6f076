// SPDX-License-Identifier: Apache-2.0

package keyedtable

import (
	"bytes"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// beforeFirstChange is below the number of every change.
const beforeFirstChange = 1

// apply changes the table. The changes of a stream come in order, and each comes once.
func (m *machine) apply(s *stateful.Step, st *stream, c *change) {
	if m.applyEvent(s, st, c) {
		return
	}
	switch c.op {
	case descriptor.OpUpsert, descriptor.OpPatch, descriptor.OpRead, descriptor.OpReplace:
		m.upsert(s, st, c)
	case descriptor.OpDelete, descriptor.OpRekey:
		m.delete(s, st, c)
	case descriptor.OpTombstone:
		m.deleteByRecordKey(s, c.recordKey, nil)
	case descriptor.OpBeginSnapshot:
		// A restore or reset begins a stream. Sinks may then differ from the stored rows. Later snapshots of
		// that stream must not repeat rows, even if the log has had no change.
		m.header.resends = m.header.resends || st.number == 0 && m.header.rows > 0
		st.number = max(st.number, beforeFirstChange)
		m.header.beginSnapshot()
	case descriptor.OpEndSnapshot:
		m.header.resends = false
		m.header.beginSweep()
	case descriptor.OpTruncate:
		m.truncate(version{})
	default:
		m.reject(s, "the field "+descriptor.ChangeOp+" is not an operation")
	}
	if c.number == 0 && st.number != 0 { // not a change of the log
		return
	}
	if st.rekeyed && c.op != descriptor.OpRekey {
		s.State.Delete(m.branch, rekeyedRows, streamKey(st.id))
	}
	st.number, st.rekeyed = c.number, c.op == descriptor.OpRekey
}

// entry returns the entry of a key, which is zero if there is none. It is valid until the next call.
func (m *machine) entry(s *stateful.Step, key []byte) (e entry) {
	m.loadEntry(s, key, &e)
	return e
}

// loadEntry is entry without a copy. e must be zero.
func (m *machine) loadEntry(s *stateful.Step, key []byte, e *entry) {
	if value, ok := s.State.Get(m.branch, entries, key); ok {
		m.loadedEntry = append(m.loadedEntry[:0], value...)
		m.check(m.reader.decode(e, m.loadedEntry))
	}
}

// freshRow returns the row of an entry unless it is stale, and so may have missed changes.
func (m *machine) freshRow(e entry) []byte {
	if e.snapshot != m.header.snapshot {
		return nil
	}
	return e.row
}

func (m *machine) upsert(s *stateful.Step, st *stream, c *change) {
	if c.hasRowHash() {
		m.addEqualRow(s, c)
		return
	}
	if c.hasRowIDs() {
		m.applyByRowID(s, c)
		return
	}
	var e entry
	m.loadEntry(s, c.key, &e)
	if len(c.omitted) > 0 {
		base := m.freshRow(e)
		if st.rekeyed && c.number <= st.number+1 {
			base, _ = s.State.Get(m.branch, rekeyedRows, streamKey(st.id))
		}
		if len(base) == 0 {
			m.rejectOmission(s, c)
			return
		}
		whole := *c
		whole.row = m.merge(c, base)
		c = &whole
	}
	if !m.requireValues(s, c.row, m.required) {
		return
	}
	if c.op == descriptor.OpReplace && m.deleteByRecordKey(s, c.recordKey, c.key) {
		e = m.entry(s, c.key) // the deletion has reused its memory
	}
	m.rewrite(s, &e, c)
}

// rejectOmission rejects a change whose omitted values are unknown, unless the source will read its row,
// or the retention would delete that anyway.
func (m *machine) rejectOmission(s *stateful.Step, c *change) {
	if c.op != descriptor.OpPatch && !m.table.HasExpired(c.row) {
		m.reject(s, "a change omits an unchanged large value, but the table has no row to take it from; "+
			"set REPLICA IDENTITY FULL on the source table, and update the row again")
	}
}

// deleteByRecordKey deletes the row that was last written with a record key, unless its primary key is
// keep. It reports whether it has deleted one.
func (m *machine) deleteByRecordKey(s *stateful.Step, recordKey, keep []byte) bool {
	key, ok := s.State.Get(m.branch, recordKeys, recordKey)
	if !ok || bytes.Equal(key, keep) {
		return false
	}
	key = bytes.Clone(key)
	m.write(s, m.entry(s, key), &change{key: key})
	return true
}

// merge returns the row of a change with its omitted values from base. It is valid until the next call.
func (m *machine) merge(c *change, base []byte) []byte {
	omitted := make([]bool, len(m.encodings))
	for name := range strings.SplitSeq(string(c.omitted), ",") {
		if i, ok := m.plan.Rows.Values.Index(ident.Name(name)); ok {
			omitted[i] = true
		}
	}
	var err error
	m.merged, err = rowcodec.AppendMerged(m.merged[:0], m.encodings, c.row, base, omitted)
	m.check(err)
	return m.merged
}

// requireValues rejects a row that is null in one of the columns, and reports whether it is valid.
func (m *machine) requireValues(s *stateful.Step, row []byte, columns []int) bool {
	for _, i := range columns {
		if rowcodec.IsNull(row, i) {
			m.reject(s, "the column "+m.plan.Rows.Values.Field(i).External()+" is null or missing in a change, "+
				"but is NOT NULL or part of the key")
			return false
		}
	}
	return true
}

func (m *machine) delete(s *stateful.Step, st *stream, c *change) {
	if c.hasRowHash() {
		m.removeEqualRow(s, c)
		return
	}
	if c.hasRowIDs() {
		m.applyByRowID(s, c)
		return
	}
	if !m.requireValues(s, c.row, m.plan.Key) {
		return
	}
	e := m.entry(s, c.key)
	if c.op == descriptor.OpRekey {
		s.State.Delete(m.branch, rekeyedRows, streamKey(st.id))
		if row := m.freshRow(e); len(row) > 0 {
			s.State.Put(m.branch, rekeyedRows, streamKey(st.id), row)
		}
	}
	m.write(s, e, &change{key: c.key})
	if len(c.recordKey) > 0 {
		// Debezium follows a delete with a tombstone, which must not hit another row with this record key.
		s.State.Delete(m.branch, recordKeys, c.recordKey)
	}
}

// write replaces the row of e, the entry of c.key, with c.row. An empty one deletes it.
func (m *machine) write(s *stateful.Step, e entry, c *change) { m.rewrite(s, &e, c) }

// rewrite is write without a copy. It modifies e.
func (m *machine) rewrite(s *stateful.Step, e *entry, c *change) {
	// Each snapshot reads the expired rows again. Views and sinks must not get them each time.
	if c.op == descriptor.OpRead && m.table.HasExpired(c.row) {
		c = &change{key: c.key}
	}
	had, has := len(e.row) > 0, len(c.row) > 0
	if !had && !has && len(e.provenance) == 0 && len(c.provenance) == 0 {
		return
	}
	added := bit(has) - bit(had) // wraps around for a deletion
	s.Held += int64(added)
	m.replacedBytes += len(e.row)
	m.header.rows += added
	m.header.staleRows -= bit(had && e.snapshot != m.header.snapshot)
	m.indexRecordKey(s, e.recordKey, c)
	e.resend = e.resend || had && m.header.resends && e.snapshot != m.header.snapshot
	m.check(e.loadHistory(&m.versions))
	if e.resend || !bytes.Equal(e.row, c.row) {
		if e.place != 0 {
			m.leaveBatch(s, e)
		}
		m.announce(s, e, c)
	}
	e.snapshot, e.recordKey, e.row = m.header.snapshot, c.recordKey, c.row
	e.provenance = c.provenance
	m.store(s, c.key, e)
}

// store writes an entry whose history is m.versions, or deletes it if nothing is left.
func (m *machine) store(s *stateful.Step, key []byte, e *entry) {
	m.table.BeforeWrite(m.branch, key)
	defer m.table.AfterWrite(m.branch, key)
	if len(e.row) == 0 && !e.marked && len(e.provenance) == 0 && !m.versions.Needed() {
		s.State.Delete(m.branch, entries, key)
		return
	}
	if m.layoutKey != nil {
		e.recordKey = m.layoutKey
		defer func() { e.recordKey = nil }()
	}
	m.encoded = e.append(m.encoded[:0], &m.versions)
	s.State.Put(m.branch, entries, key, m.encoded)
}

// indexRecordKey updates recordKeys for a row whose record key was old.
func (m *machine) indexRecordKey(s *stateful.Step, old []byte, c *change) {
	if len(old) > 0 {
		indexed, _ := s.State.Get(m.branch, recordKeys, old)
		switch {
		case !bytes.Equal(indexed, c.key): // another row has taken the record key
		case bytes.Equal(old, c.recordKey):
			return
		default:
			s.State.Delete(m.branch, recordKeys, old)
		}
	}
	if len(c.recordKey) > 0 {
		s.State.Put(m.branch, recordKeys, c.recordKey, c.key)
	}
}

// beginSnapshot makes all rows stale.
func (h *header) beginSnapshot() {
	h.snapshot++
	h.staleRows = h.rows
}

// beginSweep schedules the deletion of the stale rows. Later changes need not wait for it, because the
// rows that they write are not stale.
func (h *header) beginSweep() {
	if h.staleRows > 0 {
		h.sweepBefore, h.sweepFrom = h.snapshot, ""
	}
}

// sweep continues to delete stale rows.
func (m *machine) sweep(s *stateful.Step) {
	var next string
	visited := 0
	s.State.Scan(m.branch, entries, []byte(m.header.sweepFrom), nil, false, func(key, value []byte) bool {
		if mustYield(s, visited) {
			next = string(key)
			return false
		}
		visited++
		var e entry
		m.loadedEntry = append(m.loadedEntry[:0], value...)
		m.check(m.reader.decode(&e, m.loadedEntry))
		if e.snapshot < m.header.sweepBefore {
			m.sweepEntry(s, bytes.Clone(key), e)
		}
		return m.header.staleRows > 0
	})
	m.header.sweepFrom = next
	if next == "" {
		m.header.sweepBefore = 0
	}
}
