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

// instance is a guest, with its tokens and timeouts.
type instance struct {
	protocol.Guest
	// recorded means that the stored recording is that of this instance.
	recorded bool
	ledger   *protocol.Ledger
	// held has the batches with live tokens. sequences has, by the first token of such a batch, the number
	// of each of its rows in the inbox, or 0 once the row is decided.
	held      inputs.Retained
	sequences map[uint64][]uint64
	timeoutList
	// unflushed belongs to the next pointHeader.
	unflushed bool
	// recounted is the number of rows that have had an effect although its restore point had seen them.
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
		key: s.State.Key(k.branch), firstHandle: int64(k.point.nextHandle), alloc: s.Bench.Alloc(), now: s.Now, at: at,
	}
	_, state := readPoint(s, k.branch)
	c.state = slices.Clone(state)
	return c
}

// ensureGuest reports whether a key has a guest, which it creates if necessary.
func (m *machine) ensureGuest(s *stateful.Step, k *key, at int64) bool {
	if k.needsReplay() {
		return m.start(s, k, newReplay(s, k))
	}
	return k.guest != nil || m.start(s, k, newCreation(s, k, at))
}

func (m *machine) ensureCaller() (err error) {
	if m.caller == nil {
		config := &m.config
		m.caller, err = wasmproc.NewCaller(config.Context, config.Modules, &config.Plan.WASM, config.DomainType)
	}
	return err
}

func (c *creation) run(m *machine) {
	c.err = m.ensureCaller()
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
		m.creationFailed(s, k, c.err)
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
	m.addInitialTimeouts(s, k, c)
	return true
}

func (c *creation) discard(*machine) {
	if c.err == nil && c.guest != nil {
		_ = c.guest.Close() // fails only during a call
	}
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

// maxEvictedRows is the most rows that an evicted guest may hold. Its next callback loads them all.
const maxEvictedRows = 4096

// evictable reports whether the stored state can replace the instance.
func (g *instance) evictable() bool {
	if g.recorded {
		return g.Replayable() && g.ledger.Live() <= maxEvictedRows
	}
	return len(g.timeouts) == 0
}

func (g *instance) needsRecycling() bool {
	return !g.recorded && g.callbacks >= recycleCallbacks && g.memory >= max(recycleBytes, recycleGrowth*g.initialMemory)
}

func (g *instance) close() {
	_ = g.Close() // fails only during a call
	for _, in := range g.held {
		in.Drop()
	}
}
