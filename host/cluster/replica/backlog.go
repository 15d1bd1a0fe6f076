// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/state"
)

// heldBytes bounds the values that a backlog keeps in memory. Further ones are read from the store when their turn comes.
const heldBytes = 64 << 20

// backlog holds the writes that are durable on the owner and not yet at every replica, numbered in that order.
type backlog struct {
	first  uint64 // the number of writes[0]
	writes []*Write
	bytes  int
}

func (b *backlog) end() uint64 { return b.first + uint64(len(b.writes)) }

func (b *backlog) add(w *Write) {
	w.number, w.queued = b.end(), true
	if b.bytes+len(w.record.Value) > heldBytes {
		w.record.Value, w.onDisk = nil, true
	}
	b.bytes += len(w.record.Value)
	b.writes = append(b.writes, w)
}

// cut takes out the writes before a number.
func (b *backlog) cut(end uint64) []*Write {
	n := end - b.first
	taken := slices.Clone(b.writes[:n])
	for _, w := range taken {
		b.bytes -= len(w.record.Value)
	}
	clear(b.writes[:n])
	b.first, b.writes = end, b.writes[n:]
	return taken
}

// Write is a record, or a change of positions, on its way.
type Write struct {
	t       *Primary
	record  state.Record
	changed state.Selection
	floor   int
	done    func(error)

	// Set when it enters the backlog.
	queued, onDisk bool
	number         uint64
	err            error // guarded by the lock of the tenure
}

// stored takes the outcome of the owner's own write. Replicas get nothing earlier, so a restarted owner never gives a stamp twice.
func (w *Write) stored(err error) {
	t := w.t
	defer t.work.Done()
	if err != nil {
		w.done(err)
		return
	}
	t.change(func() {
		t.mu.backlog.add(w)
		for _, f := range t.mu.feeds {
			select {
			case f.wake <- struct{}{}:
			default:
			}
		}
	})
}

// change runs f under the lock, and then ends the writes that have nothing more to wait for.
func (t *Primary) change(f func()) {
	t.mu.Lock()
	f()
	over, replicas, end := t.Err(), len(t.mu.feeds), t.mu.backlog.end()
	if over == nil {
		for _, f := range t.mu.feeds {
			end = min(end, f.confirmed)
		}
	}
	ended := t.mu.backlog.cut(end)
	t.mu.Unlock()
	for _, w := range ended {
		err := cmp.Or(over, w.err)
		if err == nil && replicas < w.floor {
			err = errReplication(fmt.Sprintf("the checkpoint was taken for %d replicas, and %d are assigned", w.floor, replicas), nil)
		}
		w.done(err)
	}
}

func (w *Write) owingLocked() (feeds []*feed) {
	for _, f := range w.t.mu.feeds {
		if w.queued && f.confirmed <= w.number {
			feeds = append(feeds, f)
		}
	}
	return feeds
}

// Unconfirmed names a replica that the write waits for; nil while it waits for the owner's disk, and when it is complete.
func (w *Write) Unconfirmed() error {
	w.t.mu.Lock()
	defer w.t.mu.Unlock()
	if owing := w.owingLocked(); len(owing) > 0 {
		return errReplication("replica "+owing[0].replica.Node.String()+" has not confirmed it", owing[0].broken)
	}
	return nil
}
