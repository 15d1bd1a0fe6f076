// SPDX-License-Identifier: Apache-2.0

package keyedtable

import (
	"encoding/binary"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// A pass reads and rewrites the entry of each queued key, which under a backlog is often on disk by then.
// Inserts avoid that. They are queued in batches that hold their rows, and the pass sends a batch without
// visiting its entries.
//
// An entry stores its place in a batch instead of the queued flag, and counts as queued while that batch
// exists. If the entry changes meanwhile, it gets the flag, and its bit in batchChanges makes the pass
// treat it like any queued key.
const (
	// A batch ends with its step, or at one of these sizes.
	batchRows  = 2048
	batchBytes = 256 << 10
	// maxBatchedRowBytes is the size beyond which storing a row twice costs more than reading it back.
	maxBatchedRowBytes = 4 << 10
	// batchMark is the first byte of the name of a batch. No primary key starts with it, even a shortened one.
	batchMark = 0xfe
)

// batchPlace is the number of a batch times batchRows, plus the index of a row in it. Zero means none.
type batchPlace uint64

// insertBatch is the batch that the current step is filling. Its number is header.lastBatch.
type insertBatch struct {
	// inserts has the key and the row of each insert, and changed has a bit for each.
	inserts []byte
	changed [batchRows / 8]byte
	rows    int
}

// batchName returns the key of a batch in the queue and in both its tables. It is valid until the next call.
func (m *machine) batchName(number uint64) []byte {
	m.encodedName = binary.BigEndian.AppendUint64(append(m.encodedName[:0], batchMark), number)
	return m.encodedName
}

// queueInsert adds the row of a new key to the open batch.
func (m *machine) queueInsert(s *stateful.Step, c *change) batchPlace {
	b := &m.batch
	if b.rows == batchRows || len(b.inserts) >= batchBytes {
		m.storeBatch(s)
	}
	if b.rows == 0 {
		m.header.lastBatch++
		m.header.unsentBatches++
	}
	b.inserts = appendField(appendField(b.inserts, c.key), c.row)
	b.rows++
	return batchPlace(m.header.lastBatch*batchRows + uint64(b.rows-1))
}

// storeBatch stores and queues the open batch, if there is one.
func (m *machine) storeBatch(s *stateful.Step) {
	b := &m.batch
	if b.rows == 0 {
		return
	}
	name := m.batchName(m.header.lastBatch)
	s.State.Put(m.branch, insertBatches, name, b.inserts)
	s.State.Put(m.branch, batchChanges, name, b.changed[:(b.rows+7)/8])
	m.table.QueueBatch(m.branch, name, b.rows)
	*b = insertBatch{inserts: b.inserts[:0]}
}

func (m *machine) inOpenBatch(p batchPlace) bool {
	return m.batch.rows > 0 && uint64(p/batchRows) == m.header.lastBatch
}

// isUnsent reports whether p is in a batch that waits for its pass.
func (m *machine) isUnsent(s *stateful.Step, p batchPlace) bool {
	if p == 0 || m.header.unsentBatches == 0 {
		return false
	}
	if m.inOpenBatch(p) {
		return true
	}
	_, stored := s.State.Get(m.branch, batchChanges, m.batchName(uint64(p/batchRows)))
	return stored
}

// leaveBatch makes an entry that is about to change independent of its batch. m.versions is its history.
func (m *machine) leaveBatch(s *stateful.Step, e *entry) {
	p := e.place
	e.place = 0
	if !m.isUnsent(s, p) {
		return
	}
	changed := m.batch.changed[:]
	if !m.inOpenBatch(p) {
		changed, _ = s.State.Update(m.branch, batchChanges, m.batchName(uint64(p/batchRows)), 0)
	}
	row := int(p % batchRows)
	if row/8 >= len(changed) {
		m.check(rowcodec.ErrMalformed)
		return
	}
	changed[row/8] |= 1 << (row % 8)
	m.versions.SetQueued()
}

// sendBatch is SendChange for a batch.
func (m *machine) sendBatch(s *stateful.Step, b keyed.Branch, name []byte) {
	m.load(s.State)
	inserts, ok := s.State.Get(b, insertBatches, name)
	if !ok { // the state was reset
		return
	}

	// The values are copied, because changes of the state invalidate them.
	m.loadedBatch = append(m.loadedBatch[:0], inserts...)
	var changed [batchRows / 8]byte
	bitmap, _ := s.State.Get(b, batchChanges, name)
	copy(changed[:], bitmap)
	s.State.Delete(b, insertBatches, name)
	s.State.Delete(b, batchChanges, name)
	m.header.unsentBatches--

	r, rows := reader{rest: m.loadedBatch}, 0
	for ; len(r.rest) > 0 && rows < batchRows; rows++ {
		key, row := r.bytes(), r.bytes()
		switch {
		case changed[rows/8]>>(rows%8)&1 != 0:
			// Its row may be much larger now, so it waits for a step that can yield after it.
			m.versions.Postpone(m.table, b, key)
		case !m.discardsChanges():
			m.emit(s, opInsert, row)
		}
	}
	m.check(r.err)
	m.table.BatchSent(rows)
}
