// SPDX-License-Identifier: Apache-2.0

package held

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// Books follow the inputs of one branch from their arrival to their outcome: queued, taken into work, given tokens, decided by the guest, covered
// by a checkpoint. They know no guest, lane or clock.
type Books struct {
	// Ledger has the tokens of the instance; nil without one.
	Ledger *protocol.Ledger
	// Inputs have live tokens.
	Inputs Inputs
	// Fresh is the input of the callback before it has tokens, Current afterwards.
	Fresh   *batch.Batch
	Current *Input
	// FirstRow is the number of that input's first row among all that were taken into work, from 1; 0 without an input.
	FirstRow uint64

	pool   *Pool
	token  uint64         // where the next ledger begins
	taken  uint64         // rows that were taken into work so far, redelivered ones again
	queue  []*batch.Batch // not worked yet
	covers []*Input       // those of which the callback decided some rows
	done   []*Input       // without live tokens; their success waits for the checkpoint
}

// Pool keeps ended inputs for the books of one lane.
type Pool struct{ free []*Input }

const poolSize = 64

// NewBooks makes empty books whose tokens begin with first.
func NewBooks(first uint64, pool *Pool) Books { return Books{token: first, pool: pool} }

// OpenLedger begins the tokens of an instance, behind all earlier ones.
func (b *Books) OpenLedger() {
	b.CloseLedger()
	b.Ledger = protocol.NewLedger(b.token)
}

// CloseLedger ends the tokens of an instance.
func (b *Books) CloseLedger() {
	if b.Ledger != nil {
		b.token, b.Ledger = b.Ledger.Next(), nil
	}
}

// Enqueue takes over a batch.
func (b *Books) Enqueue(in *batch.Batch) { b.queue = append(b.queue, in) }

// Queued says that a batch waits for its callback.
func (b *Books) Queued() bool { return len(b.queue) > 0 }

// Undecided says that some input waits for the guest.
func (b *Books) Undecided() bool { return b.Inputs.Undecided() || b.Queued() || b.Fresh != nil }

// Take makes the oldest queued batch Fresh.
func (b *Books) Take() {
	b.Fresh, b.FirstRow = b.queue[0], b.taken+1
	b.queue = slices.Delete(b.queue, 0, 1)
	b.taken += uint64(b.Fresh.Rows())
}

// Halve puts the second half of Fresh back at the head of the queue.
func (b *Books) Halve() {
	all := b.Fresh
	defer all.Record.Release()
	rows, at := all.Rows(), all.Rows()/2
	head, tail := all.Lineage.Split(at)
	b.Fresh = batch.New(all.Record.NewSlice(0, int64(at)), all.Sole(), head, all.Low[:at:at], all.High[:at:at])
	b.queue = slices.Insert(b.queue, 0, batch.New(all.Record.NewSlice(int64(at), int64(rows)), all.Sole(), tail, all.Low[at:], all.High[at:]))
	b.taken -= uint64(rows - at)
}

// Issue gives Fresh its tokens, which makes it Current.
func (b *Books) Issue() {
	if n := len(b.pool.free); n > 0 {
		b.Current, b.pool.free = b.pool.free[n-1], b.pool.free[:n-1]
	} else {
		b.Current = new(Input)
	}
	*b.Current = InputOf(b.Fresh, b.Ledger.Issue(b.Fresh.Rows()))
	b.Inputs, b.Fresh = append(b.Inputs, b.Current), nil
}

// Decide enters what the ledger has checked last. A batch without live tokens gives its columns back; success waits for Release (W-188).
func (b *Books) Decide() {
	b.Ledger.Touched(b.note)
	b.Ledger.Settle(func(first uint64) {
		var in *Input
		if b.Inputs, in = b.Inputs.Remove(first); in != nil {
			in.Drop()
			b.done = append(b.done, in)
		}
	})
	b.Current = nil
}

// note tells a batch that keeps live tokens which of its rows were decided.
func (b *Books) note(first uint64, fates []protocol.Fate) {
	if !slices.Contains(fates, protocol.FateLive) {
		return
	}
	in := b.Inputs.Find(first)
	in.Decided = nil
	for row, f := range fates {
		if f != protocol.FateLive && f != protocol.FatePast {
			in.Decided = append(in.Decided, uint32(row))
		}
	}
	if len(in.Decided) > 0 {
		b.covers = append(b.covers, in)
	}
}

// Release lets what a committed checkpoint covers succeed. dropped is told beforehand of rows that were ignored.
func (b *Books) Release(dropped func(rows int)) {
	for _, in := range b.done {
		if in.Dropped > 0 {
			dropped(in.Dropped)
		}
		in.Succeed()
		if *in = (Input{}); len(b.pool.free) < poolSize {
			b.pool.free = append(b.pool.free, in)
		}
	}
	for _, in := range b.covers {
		in.Cover()
	}
	clear(b.done)
	clear(b.covers)
	b.done, b.covers = b.done[:0], b.covers[:0]
}

// Finish ends a piece of work; what the guest keeps stays.
func (b *Books) Finish() {
	b.Current, b.FirstRow = nil, 0
	if n := len(b.Inputs); n > 0 {
		b.Inputs[n-1].Stay()
	}
}

// Withdraw takes the input of the callback out, for the caller to end: before it has tokens, or with an instance that goes. Without one it gives nil.
func (b *Books) Withdraw() (in *Input) {
	if b.Fresh != nil {
		in = new(InputOf(b.Fresh, 0))
	} else if b.Current != nil {
		b.Inputs, in = b.Inputs.Remove(b.Current.First)
	}
	b.Fresh, b.Current = nil, nil
	return in
}

// FailAll fails what was taken into work and no checkpoint covers, and counts the rows. Only the tokens of spares live on.
func (b *Books) FailAll(reason error, spares Inputs) (rows int) {
	if b.Fresh != nil {
		rows = b.Fresh.Rows()
		b.Fresh.Fail(reason)
	}
	for _, in := range append(b.Inputs, b.done...) {
		rows += in.Fail(reason)
	}
	b.Fresh, b.Current, b.done, b.covers = nil, nil, nil, nil
	b.writeOff(spares)
	return rows
}

// IgnoreAll lets what the guest holds succeed with the next Release. Only the tokens of spares live on.
func (b *Books) IgnoreAll(spares Inputs) {
	for _, in := range b.Inputs {
		in.Ignore()
	}
	b.done = append(b.done, b.Inputs...)
	b.writeOff(spares)
}

func (b *Books) writeOff(spares Inputs) {
	if b.Inputs = spares; b.Ledger != nil {
		b.Ledger.WriteOff(func(first uint64) bool { return spares.Find(first) != nil })
	}
}

// FailQueue fails what was not taken into work.
func (b *Books) FailQueue(reason error) {
	for _, in := range b.queue {
		in.Fail(reason)
	}
	b.queue = nil
}

// Touch reports every input as alive.
func (b *Books) Touch(monoNS int64) {
	for _, in := range b.Inputs {
		in.Lin.Touch(monoNS)
	}
	for _, in := range b.done {
		in.Lin.Touch(monoNS)
	}
	for _, in := range b.queue {
		in.Lineage.Touch(monoNS)
	}
	if b.Fresh != nil {
		b.Fresh.Lineage.Touch(monoNS)
	}
}
