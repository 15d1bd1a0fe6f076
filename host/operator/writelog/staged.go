// SPDX-License-Identifier: Apache-2.0

package writelog

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// A staged transaction takes three steps:
//
//  1. Its parts arrive. The first locks its tables, so each needs only one check for conflicts. Their
//     changes are stored as chunks, which no table sees. A restart or an expired lock discards them.
//  2. The last part commits it. From then on the epochs omit its tables, also after a restart.
//  3. The chunks move to the outbox, one in each step. The epoch after the last includes the tables
//     again, and so publishes the whole transaction.

const (
	// chunkBytes is the size at which a chunk ends. The commits to other tables wait for the chunks in flight.
	chunkBytes = 64 << 10
	// partTimeout is how long the tables stay locked for a session that sends no further part.
	partTimeout = 30 * time.Second
)

// stagedTransaction is stored as JSON, without its unexported fields.
type stagedTransaction struct {
	ID     uint64        `json:"id"`
	Tables []stagedTable `json:"tables"`
	// The chunks from First up to End are stored.
	First uint64 `json:"first"`
	End   uint64 `json:"end"`
	// CommittedAt is the domain time of the commit in nanoseconds, or 0 before it.
	CommittedAt int64 `json:"committed_at,omitempty"`

	// receiving is set while more parts are expected. parts counts those so far, and the next is due by
	// deadline.
	receiving bool
	parts     int
	deadline  vtime.Mono
	// remembered counts the keys that it has added to the recent ones.
	remembered int
}

type stagedTable struct {
	ID string `json:"id"`
	// Columns is the number of columns in the staged rows.
	Columns int `json:"columns"`
	// Changed is false for a table that only gets a fence.
	Changed    bool   `json:"changed,omitempty"`
	Truncation uint64 `json:"truncation,omitempty"`
}

func (x *stagedTransaction) committed() bool { return x.CommittedAt != 0 }

func (x *stagedTransaction) aborted() bool { return !x.receiving && !x.committed() }

func (x *stagedTransaction) locks(w TableWrites) bool {
	return !x.aborted() && slices.ContainsFunc(x.Tables, func(t stagedTable) bool { return t.ID == w.Table.ID })
}

// chunkKey returns the key of a chunk. Its value is an index into Tables as a uvarint, and then changes.
func (x *stagedTransaction) chunkKey(n uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, x.ID), n)
}

// find returns nil if there is no such transaction.
func (st *stage) find(id uint64) *stagedTransaction {
	for _, x := range st.transactions {
		if x.ID == id {
			return x
		}
	}
	return nil
}

// blocks reports whether another transaction has locked one of the tables of tx.
func (st *stage) blocks(tx *Transaction) bool {
	return slices.ContainsFunc(st.transactions, func(x *stagedTransaction) bool {
		return x.ID != tx.Part.ID && slices.ContainsFunc(tx.Tables, x.locks)
	})
}

func (st *stage) abort(id uint64) {
	if x := st.find(id); x != nil {
		x.receiving = false
	}
}

// receive takes a part that has passed the checks of its tables.
func (st *stage) receive(s *stateful.Step, tx *Transaction, now vtime.Mono) Outcome {
	x := st.find(tx.Part.ID)
	if x == nil && tx.Part.Index == 0 {
		x = &stagedTransaction{ID: tx.Part.ID, receiving: true}
		for _, w := range tx.Tables {
			x.Tables = append(x.Tables, stagedTable{ID: w.Table.ID, Columns: w.Table.Columns, Changed: w.Truncated != 0})
		}
		st.transactions = append(st.transactions, x)
	}
	if x == nil || !x.receiving || x.parts != tx.Part.Index || len(x.Tables) != len(tx.Tables) {
		return Outcome{Verdict: Conflict, Forgotten: true}
	}
	x.deadline = now.Add(partTimeout)

	// The commit removes the tables from the open epoch, so no earlier writer may be waiting for that.
	unpublished := func(w TableWrites) bool { return st.log.tables[w.Table.ID].Written >= s.Epoch.Epoch }
	if tx.Part.Last && slices.ContainsFunc(tx.Tables, unpublished) {
		return Outcome{Verdict: Unavailable}
	}
	for i, w := range tx.Tables {
		st.storeChunks(s, x, i, w.Changes)
	}
	x.parts++
	st.changed = true
	if !tx.Part.Last {
		return Outcome{Verdict: Staged}
	}
	return st.commit(s, x, tx, now)
}

// storeChunks appends changes to the table with an index in x.Tables.
func (st *stage) storeChunks(s *stateful.Step, x *stagedTransaction, index int, changes []byte) {
	if len(changes) == 0 {
		return
	}
	x.Tables[index].Changed = true
	var value []byte
	store := func(chunk []byte) {
		value = append(binary.AppendUvarint(value[:0], uint64(index)), chunk...)
		s.State.Put(stageBranch, stageTable, x.chunkKey(x.End), value)
		x.End++
	}

	// A null takes one bit here, but the fixed width of its type in the outbox.
	t := st.log.tables[x.Tables[index].ID]
	rowBytes := FixedBytes(st.log.fields(t)[:t.Columns])
	start, rows := 0, 0
	for offset := range Changes(changes) {
		if max(offset-start, rows*rowBytes) >= chunkBytes {
			store(changes[start:offset])
			start, rows = offset, 0
		}
		rows++
	}
	store(changes[start:])
}

// FixedBytes returns the size of a row of nulls in Arrow columns.
func FixedBytes(fields []types.Field) (size int) {
	for _, f := range fields {
		size += f.Type.FixedBytes()
	}
	return size
}

// commit accepts a transaction whose chunks are all stored. last is its last part.
func (st *stage) commit(s *stateful.Step, x *stagedTransaction, last *Transaction, now vtime.Mono) Outcome {
	x.receiving = false
	st.log.changeSequences(s, last.Sequences)
	x.CommittedAt = max(s.Now.NS(), 1)
	outcome := Outcome{Verdict: Accepted, Epoch: s.Epoch.Epoch}
	for i, w := range last.Tables {
		t := st.log.tables[w.Table.ID]
		if x.Tables[i].Changed {
			x.Tables[i].Truncation = st.log.beginWrite(s, t, w.Truncated != 0)
			outcome.Applying = append(outcome.Applying, t.ID)
		}
		if w.Copied != 0 {
			st.log.raiseFence(t, last, w, now)
		}
	}
	return outcome
}

// advance applies or discards the next chunk of a transaction that expects no more parts.
func (st *stage) advance(s *stateful.Step, x *stagedTransaction, now vtime.Mono) {
	st.log.load(s, now)
	if x.First < x.End {
		key := x.chunkKey(x.First)
		if x.committed() {
			chunk, _ := s.State.Get(stageBranch, stageTable, key)
			st.applyChunk(s, x, chunk)
		}
		s.State.Delete(stageBranch, stageTable, key)
		x.First++
	}

	// The transactions take turns.
	st.changed = true
	st.transactions = slices.DeleteFunc(st.transactions, func(other *stagedTransaction) bool { return other == x })
	if x.First < x.End {
		st.transactions = append(st.transactions, x)
		return
	}

	// The holder of a fence has waited until now, so that time must not count as a sign of its failure.
	s.WantsEpoch = true
	for _, staged := range x.Tables {
		if t := st.log.tables[staged.ID]; t != nil {
			t.fence.since = now
		}
	}
}

// applyChunk emits the changes of a chunk, unless their table has been dropped.
func (st *stage) applyChunk(s *stateful.Step, x *stagedTransaction, chunk []byte) {
	index, size := binary.Uvarint(chunk)
	if size <= 0 || index >= uint64(len(x.Tables)) {
		s.Err = stateful.ErrMalformed
		return
	}
	m, staged := st.log, x.Tables[index]
	t := m.tables[staged.ID]
	if t == nil {
		return
	}
	changes, err := m.addColumns(t, staged.Columns, chunk[size:])
	if err != nil {
		s.Err = err
		return
	}
	st.lastChunkBytes = int64(len(chunk))
	m.beginWrite(s, t, false)
	m.emit(s, t, changes, staged.Truncation, func(key []byte) {
		if x.remembered < maxRecentKeys {
			x.remembered++
			m.remember(t, key)
		} else {
			t.extendRange(x.ID, key)
		}
	})
}

// addColumns converts changes from the time when a table had so many columns. The new ones are null.
func (m *machine) addColumns(t *table, columns int, changes []byte) (converted []byte, err error) {
	if columns == t.Columns {
		return changes, nil
	}
	firstAdded := columns
	if t.HiddenKey { // it stays last
		firstAdded--
	}
	var mapping rowcodec.Mapping
	for i, f := range m.fields(t)[:t.Columns] {
		if i >= firstAdded && i < firstAdded+t.Columns-columns {
			mapping.Sources = append(mapping.Sources, -1)
			continue
		}
		mapping.Sources = append(mapping.Sources, len(mapping.Columns))
		mapping.Columns = append(mapping.Columns, rowcodec.EncodingOf(f.Type.Arrow()))
	}
	var row []byte
	for _, c := range Changes(changes) {
		if c.Op == Claim {
			converted = c.Append(converted)
			continue
		}
		row, err = mapping.Append(row[:0], c.Row)
		if err != nil {
			return nil, err
		}
		c.Row = row
		converted = c.Append(converted)
	}
	return converted, nil
}
