// SPDX-License-Identifier: Apache-2.0

package invoker

import (
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/wasmproc/inputs"
	"github.com/nervix-go/nervix/host/operator/wasmproc/outputs"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// maxChunkBytes bounds an entry of tableRecording.
const maxChunkBytes = 256 << 10

// storeRecording adds a callback to the recording of a key, with the changes of its tokens and
// timeouts. It updates h, which the caller must store.
func (m *machine) storeRecording(s *stateful.Step, k *key, c *callback, h *pointHeader) {
	g := k.guest
	if g.recorded {
		storeTokens(s.State, k.branch, c.firstToken, g.sequences[c.firstToken])
	} else {
		m.abandonRecording(s, k)
		for _, in := range g.held {
			storeTokens(s.State, k.branch, in.First, g.sequences[in.First])
		}
		g.recorded, k.fallback = true, false
	}
	k.storeTimeouts(s.State)

	if c.startsRecording {
		deleteChunks(s.State, k.branch, h.chunks)
		h.chunks = 0
	}
	for chunk := range slices.Chunk(c.recording, maxChunkBytes) {
		s.State.Put(k.branch, tableRecording, numberKey(h.chunks), chunk)
		h.chunks++
	}
	h.timed, h.requestedAt, h.nextHandle = len(g.timeouts) > 0, g.requestedAt, uint64(c.answer.NextHandle)
	h.heldRows, h.nextToken = uint64(g.ledger.Live()), g.ledger.Next()
}

func storeTokens(state keyed.State, b keyed.Branch, first uint64, sequences []uint64) {
	for row, sequence := range sequences {
		if sequence != 0 {
			state.Put(b, tableTokens, numberKey(sequence), numberKey(first+uint64(row)))
		}
	}
}

func deleteChunks(state keyed.State, b keyed.Branch, chunks uint64) {
	for i := range chunks {
		state.Delete(b, tableRecording, numberKey(i))
	}
}

// deleteRecording deletes the recording of a key, if it has one. The caller must store another header.
func (k *key) deleteRecording(state keyed.State) {
	if k.point.chunks == 0 {
		return
	}
	deleteChunks(state, k.branch, k.point.chunks)
	for _, table := range []keyed.Table{tableTokens, tableTimeouts} {
		state.ScanKeys(k.branch, table, nil, func(subkey, _ []byte) bool {
			state.Delete(k.branch, table, subkey)
			return true
		})
	}
}

// abandonRecording is deleteRecording for a key that continues from its saved state. Redelivered rows
// repeat the requests since that state, but earlier ones may be lost or repeated, which marks the view.
func (m *machine) abandonRecording(s *stateful.Step, k *key) {
	k.deleteRecording(s.State)
	if k.point.savedHandle != 0 || k.fallback && k.guest.startsTimeouts {
		s.Losses = append(s.Losses, loss.Event{
			Kind: loss.MissedChange, Count: 1,
			Cause: "a guest of " + m.name() + " was restarted from its saved state, which may have changed its timeouts",
		})
	}
}

// replay is the guestCall that creates an instance from the recording of a key.
type replay struct {
	recording []byte
	alloc     memory.Allocator

	guest  protocol.Guest
	answer protocol.Answer
	err    error
}

func newReplay(s *stateful.Step, k *key) *replay {
	r := &replay{alloc: s.Bench.Alloc()}
	for i := range k.point.chunks {
		chunk, ok := s.State.Get(k.branch, tableRecording, numberKey(i))
		if !ok {
			s.Err = stateful.ErrMalformed
			break
		}
		r.recording = append(r.recording, chunk...)
	}
	return r
}

func (r *replay) run(m *machine) {
	r.err = m.ensureCaller()
	if r.err == nil {
		r.guest, r.answer, r.err = m.caller.Replay(r.recording, r.alloc)
	}
}

func (r *replay) finish(m *machine, s *stateful.Step, k *key) bool {
	m.fuel += instanceFuel + r.answer.FuelUsed
	switch {
	case r.err == nil:
		k.guest = &instance{
			Guest: r.guest, recorded: true, ledger: protocol.NewLedger(1),
			sequences: make(map[uint64][]uint64), unflushed: k.point.unflushed,
		}
		m.loadHeldRows(s, k)
		m.loadTimeouts(s, k, k.point.nextHandle)
	case m.caller == nil || m.stopping(r.err) || fault.Has(r.err, fault.WasmBudget) || fault.Has(r.err, fault.WasmTime):
		m.fail(s, k, r.err)
	default: // another replay would fail too
		m.fallBack(s, k, r.err, failedWork{})
	}
	return r.err == nil && s.Err == nil
}

func (r *replay) discard(*machine) {
	if r.guest != nil {
		_ = r.guest.Close() // fails only during a call
	}
}

// loadHeldRows restores the rows and tokens of a replayed instance. Consecutive tokens become one batch.
func (m *machine) loadHeldRows(s *stateful.Step, k *key) {
	var sequences, tokens []uint64
	if k.point.heldRows > 0 {
		s.State.Scan(k.branch, tableTokens, nil, nil, false, func(subkey, value []byte) bool {
			if len(subkey) != 8 || len(value) != 8 {
				return false
			}
			sequences = append(sequences, binary.BigEndian.Uint64(subkey))
			tokens = append(tokens, binary.BigEndian.Uint64(value))
			return true
		})
	}
	if uint64(len(tokens)) != k.point.heldRows {
		s.Err = stateful.ErrMalformed
	}
	for len(tokens) > 0 && s.Err == nil {
		n := m.loadHeldBatch(s, k, sequences, tokens)
		sequences, tokens = sequences[n:], tokens[n:]
	}
	k.guest.ledger.SkipTo(k.point.nextToken)
}

// loadHeldBatch loads the first of the given rows, and returns how many. It sets s.Err if it cannot.
func (m *machine) loadHeldBatch(s *stateful.Step, k *key, sequences, tokens []uint64) int {
	schema := m.config.Plan.InputSchema.Arrow()
	decoder := rowcodec.NewSchemaDecoder(schema)
	in := &inputs.Batch{First: tokens[0]}
	for i, token := range tokens {
		if token != in.First+uint64(i) || i > 0 && decoder.Bytes() >= maxRedeliveryBytes {
			break
		}
		value, _ := s.State.Get(k.branch, tableInbox, numberKey(sequences[i]))
		if len(value) < inboxHeader {
			s.Err = stateful.ErrMalformed
			return 0
		}
		row := stateful.Stored(value[stateful.WordSize:])
		if _, err := decoder.Append(row.Fields()); err != nil {
			s.Err = stateful.ErrMalformed
			return 0
		}
		in.Low, in.High = append(in.Low, row.Low()), append(in.High, row.High())
		in.Rows++
	}
	columns := decoder.Finish(s.Bench.Alloc())
	defer outputs.Release(columns)
	in.Record = array.NewRecordBatch(schema, columns, int64(in.Rows))

	g := k.guest
	g.ledger.SkipTo(in.First)
	g.ledger.Issue(in.Rows)
	g.held = append(g.held, in)
	g.sequences[in.First] = sequences[:in.Rows]
	k.cursor = sequences[in.Rows-1] + 1
	return in.Rows
}
