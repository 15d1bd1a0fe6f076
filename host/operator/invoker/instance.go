// SPDX-License-Identifier: Apache-2.0

package invoker

import (
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/wasmproc"
	"github.com/nervix-go/nervix/host/operator/wasmproc/inputs"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// An idle instance is closed instead of pooled if it has made recycleCallbacks, and its memory has reached
// recycleBytes and recycleGrowth times its initial size. WebAssembly never releases a page.
const (
	recycleCallbacks = 1024
	recycleBytes     = 4 << 20
	recycleGrowth    = 4
)

// instance is a guest, with the tokens and timeouts that end with it.
type instance struct {
	protocol.Guest
	ledger *protocol.Ledger
	// held has the batches with live tokens. sequences has, by the first token of such a batch, the number
	// of each of its rows in the inbox, or 0 once the row is decided.
	held      inputs.Retained
	sequences map[uint64][]uint64
	timeoutList
	// unflushed belongs to the next pointHeader.
	unflushed bool
	// unrepeatable means that a new instance would get other deadlines from the callbacks since the restore
	// point, because they have read the clock or have requested one timeout from another.
	unrepeatable bool
	// recounted is the number of rows that have changed its state although its restore point had seen them.
	recounted uint64

	callbacks             int
	initialMemory, memory uint64 // in bytes
}

// creation is the guestCall that creates an instance from the restore point of a key.
type creation struct {
	key         *batch.Key
	state       []byte
	firstHandle int64
	alloc       memory.Allocator
	// now is the time that the guest sees, and at that of the work that needs it.
	now vtime.Logical
	at  int64

	guest protocol.Guest
	// answer is that of the guest's create, and restored that of its restore.
	answer, restored protocol.Answer
	err              error
}

func newCreation(s *stateful.Step, k *key, at int64) *creation {
	c := &creation{
		key: s.State.Key(k.branch), firstHandle: k.point.lastHandle + 1, alloc: s.Bench.Alloc(), now: s.Now, at: at,
	}
	_, state := readPoint(s, k.branch)
	c.state = slices.Clone(state)
	return c
}

// ensureGuest reports whether a key has a guest, which it creates if necessary.
func (m *machine) ensureGuest(s *stateful.Step, k *key, at int64) bool {
	return k.guest != nil || m.start(s, k, newCreation(s, k, at))
}

func (c *creation) run(m *machine) {
	if m.caller == nil {
		config := &m.config
		m.caller, c.err = wasmproc.NewCaller(config.Context, config.Modules, &config.Plan.WASM, config.DomainType)
	}
	if c.err == nil {
		c.guest, c.answer, c.err = m.caller.Instantiate(c.key, c.firstHandle, c.now, c.alloc)
	}
	if c.err != nil || len(c.state) == 0 {
		return
	}
	c.restored, c.err = m.caller.Restore(c.guest, c.state, c.now)
	if c.err != nil {
		_ = c.guest.Close() // fails only during a call
	}
}

func (c *creation) finish(m *machine, s *stateful.Step, k *key) bool {
	m.fuel += instanceFuel + c.answer.FuelUsed + c.restored.FuelUsed
	if c.err != nil {
		m.fail(s, k, c.err)
		return false
	}

	// Tokens start at a random number, so that one which a guest has saved is unknown.
	var random [8]byte
	s.Bench.Random(random[:])
	k.guest = &instance{
		Guest: c.guest, ledger: protocol.NewLedger(binary.LittleEndian.Uint64(random[:]) >> 2),
		sequences: make(map[uint64][]uint64), unflushed: k.point.unflushed,
		initialMemory: max(c.answer.Memory, c.restored.Memory),
	}
	m.restoreTimeouts(s, k, c)
	m.renewFromRestore(k.guest, c)
	return true
}

func (c *creation) discard(*machine) {
	if c.err == nil && c.guest != nil {
		_ = c.guest.Close() // fails only during a call
	}
}

// tryRow passes one row to a temporary instance, and discards its output.
func (c *creation) tryRow(m *machine, row rows, token uint64) *callback {
	g := &instance{Guest: c.guest, ledger: protocol.NewLedger(token)}
	call := &callback{op: protocol.OpBatch, guest: g, now: c.now, seenRows: 1}
	call.err = m.caller.Encode(row.record, g.ledger.Next())
	if call.err == nil {
		g.held = inputs.Retained{{First: g.ledger.Issue(1), Rows: 1, Record: row.record, Low: row.low, High: row.high}}
		call.run(m)
		call.discard(m)
	}
	return call
}

// settle ends the tokens that the last callback has decided, and releases the batches that have no others.
func (g *instance) settle() {
	g.ledger.Settle(func(first uint64) {
		g.held.Find(first).Drop()
		delete(g.sequences, first)
	})
	g.held = slices.DeleteFunc(g.held, func(in *inputs.Batch) bool { return in.Record == nil })
}

// oldestHeld returns the least event time of the rows that the guest holds, or noRows.
func (g *instance) oldestHeld() int64 {
	oldest := int64(noRows)
	for _, in := range g.held {
		for row, sequence := range g.sequences[in.First] {
			if sequence != 0 {
				oldest = min(oldest, in.Low[row])
			}
		}
	}
	return oldest
}

func (g *instance) needsRecycling() bool {
	return g.callbacks >= recycleCallbacks && g.memory >= max(recycleBytes, recycleGrowth*g.initialMemory)
}

func (g *instance) close() {
	_ = g.Close() // fails only during a call
	for _, in := range g.held {
		in.Drop()
	}
}
