// SPDX-License-Identifier: Apache-2.0

package invoker

import (
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/wasmproc/inputs"
	"github.com/nervix-go/nervix/host/operator/wasmproc/outputs"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// maxRedeliveryBytes bounds the rows that are read from an inbox for one callback.
const maxRedeliveryBytes = 4 << 20

// inboxHeader is the number of bytes before the fields of a row in tableInbox.
const inboxHeader = stateful.WordSize + stateful.StoredHeader

// rows are input rows with their watermarks.
type rows struct {
	record    arrow.RecordBatch
	low, high []int64
	// sequences has their numbers in the inbox. It is nil if they are not stored.
	sequences []uint64
}

// slice returns the rows in [from, to), with a reference of their own to the columns.
func (r rows) slice(from, to int) rows {
	part := rows{record: r.record.NewSlice(int64(from), int64(to)), low: r.low[from:to:to], high: r.high[from:to:to]}
	if r.sequences != nil {
		part.sequences = r.sequences[from:to]
	}
	return part
}

// encodeRow appends a row that arrives now, in the form of tableInbox.
func (m *machine) encodeRow(dst []byte, s *stateful.Step, r rows, row int) []byte {
	m.fields.Reset(r.record.Columns())
	defer m.fields.Reset(nil)
	dst = stateful.AppendWords(dst, s.Now.NS())
	return stateful.AppendStored(dst, &m.fields, &batch.Batch{Low: r.low, High: r.high}, row)
}

// store appends a row to the inbox of a key, and returns its sequence number.
func (m *machine) store(s *stateful.Step, k *key, r rows, row int) uint64 {
	m.value = m.encodeRow(m.value[:0], s, r, row)
	return k.storeEncoded(s, m.value)
}

func (k *key) storeEncoded(s *stateful.Step, value []byte) uint64 {
	s.State.Put(k.branch, tableInbox, numberKey(k.nextSequence), value)
	k.addInboxRows(s, 1)
	k.oldest = min(k.oldest, stateful.Stored(value[stateful.WordSize:]).Low())
	k.nextSequence++
	return k.nextSequence - 1
}

func (k *key) addInboxRows(s *stateful.Step, n int) {
	k.inboxRows += n
	s.Held += int64(n)
}

// readWaiting returns the waiting rows for the next callback of a key, which must have some, and when they
// arrived. The restore point has seen all or none of them. If they are unreadable, it sets s.Err.
func (m *machine) readWaiting(s *stateful.Step, k *key) (r rows, at int64, ok bool) {
	schema := m.config.Plan.InputSchema.Arrow()
	decoder := rowcodec.NewSchemaDecoder(schema)
	// Timeouts count from the arrival of their rows. A guest without any catches up in larger batches.
	splitsByTime := m.config.Pacing == Paced || m.usesTimeouts || k.guest == nil || k.guest.callbacks == 0
	s.State.Scan(k.branch, tableInbox, numberKey(k.cursor), nil, false, func(subkey, value []byte) bool {
		if len(subkey) != 8 || len(value) < inboxHeader {
			return false
		}
		sequence, row := binary.BigEndian.Uint64(subkey), stateful.Stored(value[stateful.WordSize:])
		arrival := min(stateful.Word(value, 0), s.Now.NS()) // a paced clock can be started at an earlier time
		if m.config.Pacing == Paced {
			arrival = m.arrivalTime(s, row.Low())
		}
		if len(r.low) > 0 {
			firstUnseen := r.sequences[0] < k.point.seenBelow && sequence >= k.point.seenBelow
			if firstUnseen || splitsByTime && arrival != at {
				return false
			}
		}
		at = arrival
		if _, err := decoder.Append(row.Fields()); err != nil {
			return false
		}
		r.low, r.high = append(r.low, row.Low()), append(r.high, row.High())
		r.sequences = append(r.sequences, sequence)
		return len(r.low) < redeliverySizes[k.sizeIndex] && decoder.Bytes() < maxRedeliveryBytes
	})
	if len(r.low) == 0 {
		s.Err = stateful.ErrMalformed
		return r, 0, false
	}
	columns := decoder.Finish(s.Bench.Alloc())
	defer outputs.Release(columns)
	r.record = array.NewRecordBatch(schema, columns, int64(len(r.low)))
	return r, at, true
}

// updateInbox deletes the rows that a callback has decided, and stores those that its guest has begun to
// hold. unstored is the input of the callback if that has not come from the inbox, and otherwise nil.
func (m *machine) updateInbox(s *stateful.Step, k *key, unstored *inputs.Batch) {
	g := k.guest
	var unstoredFates []protocol.Fate
	holdsSome := unstored != nil
	g.ledger.Touched(func(first uint64, fates []protocol.Fate) { // fates is nil if all are decided
		if unstored != nil && first == unstored.First {
			unstoredFates, holdsSome = fates, slices.Contains(fates, protocol.FateLive)
		}
		sequences := g.sequences[first]
		for row, sequence := range sequences {
			if sequence != 0 && (fates == nil || fates[row] != protocol.FateLive) {
				s.State.Delete(k.branch, tableInbox, numberKey(sequence))
				if k.point.heldRows > 0 {
					s.State.Delete(k.branch, tableTokens, numberKey(sequence))
				}
				k.addInboxRows(s, -1)
				sequences[row] = 0
			}
		}
	})
	if !holdsSome {
		return
	}
	m.storeHeld(s, k, unstored, unstoredFates)

	// The rows are copied, because they would keep those of all other keys of their bundle in memory.
	all := make([]uint32, unstored.Rows)
	for row := range all {
		all[row] = uint32(row)
	}
	piece := batch.Piece{Record: unstored.Record, Rows: all, Low: unstored.Low, High: unstored.High}
	unstored.Record, unstored.Low, unstored.High = batch.Gather(piece.Record.Schema(), []batch.Piece{piece}, s.Bench.Alloc())
}

// storeHeld adds the live rows of a batch that the guest has to the inbox. fates is nil if all are live.
func (m *machine) storeHeld(s *stateful.Step, k *key, in *inputs.Batch, fates []protocol.Fate) {
	sequences := make([]uint64, in.Rows)
	for row := range sequences {
		if fates == nil || fates[row] == protocol.FateLive {
			sequences[row] = m.store(s, k, rowsOf(in), row)
		}
	}
	k.guest.sequences[in.First] = sequences
	k.cursor = k.nextSequence
}

func rowsOf(in *inputs.Batch) rows { return rows{record: in.Record, low: in.Low, high: in.High} }
