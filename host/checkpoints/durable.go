// SPDX-License-Identifier: Apache-2.0

// Package checkpoints keeps the state of guests in the node's store: it implements the ports of wasmproc on host/state.
//
// A branch has two checkpoints. The committed one is what its next instance restores, and the slot holds it in memory. The written one is the
// newest on disk, and a restart restores it. They differ only after a checkpoint was given up on its way.
package checkpoints

import (
	"bytes"
	"context"
	"errors"
	"log/slog"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/state"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// Durable implements operator.Checkpoints. It may be used from any goroutine.
type Durable struct {
	store *state.Store
	log   *slog.Logger
}

// New keeps checkpoints in a store, which stays the caller's to close.
func New(store *state.Store, log *slog.Logger) *Durable { return &Durable{store, log} }

// Open implements operator.Checkpoints. It reads nothing.
func (d *Durable) Open(p operator.StateKey) operator.Slot {
	return &slot{store: d.store, place: p}
}

// Has implements operator.Checkpoints.
func (d *Durable) Has(p operator.StateKey) (bool, error) {
	return d.store.HasCheckpoint(p)
}

// Delete implements operator.Checkpoints.
func (d *Durable) Delete(p operator.StateKey) { d.store.DeleteCheckpoint(p, d.freed) }

// Forget implements operator.Checkpoints.
func (d *Durable) Forget(superseded func(operator.StateKey) bool) {
	d.store.SweepCheckpoints(superseded, d.freed)
}

func (d *Durable) freed(err error) {
	if err != nil && !errors.Is(err, context.Canceled) && !fault.Has(err, fault.StateClosed) && !fault.Has(err, fault.StateNotOwner) {
		d.log.Warn("superseded guest state was not freed; the next start tries again", "error", err)
	}
}

type slot struct {
	store     *state.Store
	place     operator.StateKey
	loaded    bool
	committed operator.Checkpoint
	captured  operator.Checkpoint
	// revision is the last one handed out, size the length of its state.
	revision uint64
	size     int
}

// Load implements operator.Slot. After a checkpoint that was given up it waits until the store can take another: a guest that ran meanwhile
// would repeat its output with every redelivery, and pile up states before a disk that stalls.
func (s *slot) Load(done func(operator.Checkpoint, error)) (operator.Checkpoint, bool, error) {
	switch committed := s.committed; {
	case !s.loaded:
		s.store.GetCheckpoint(s.place, func(c operator.Checkpoint, err error) {
			s.loaded, s.committed, s.revision = err == nil, c, c.Revision
			done(s.committed, err)
		})
	case s.revision != committed.Revision:
		s.store.CheckWritable(s.place, s.size, func(err error) {
			if err != nil {
				err = &protocol.Failure{Stage: protocol.StagePersistence, Cause: err}
			}
			done(committed, err)
		})
	default:
		return committed, false, nil
	}
	return operator.Checkpoint{}, true, nil
}

// Begin implements operator.Slot. There are no replicas to wait for.
func (s *slot) Begin() error { return nil }

// Replicas implements operator.Slot.
func (s *slot) Replicas() int { return 0 }

// Unconfirmed implements operator.Slot.
func (s *slot) Unconfirmed() error { return nil }

// Capture implements operator.Slot.
func (s *slot) Capture(dump []byte) uint64 {
	if s.revision > 0 && s.revision == s.committed.Revision && bytes.Equal(dump, s.committed.State) {
		s.captured = s.committed
		return s.revision
	}
	return s.captureAnew(dump)
}

func (s *slot) captureAnew(dump []byte) uint64 {
	s.revision++
	s.captured, s.size = operator.Checkpoint{State: dump, Revision: s.revision}, len(dump)
	return s.revision
}

// Persist implements operator.Slot. A failed store completes nothing, not even what needs no write.
func (s *slot) Persist(done func(error)) (bool, error) {
	select {
	case <-s.store.Failed():
		return false, s.store.Err()
	default:
	}
	if s.captured.Revision == s.committed.Revision {
		return false, nil
	}
	s.store.PutCheckpoint(s.place, s.captured, done)
	return true, nil
}

// Commit implements operator.Slot.
func (s *slot) Commit() { s.committed, s.captured = s.captured, operator.Checkpoint{} }

// Abort implements operator.Slot.
func (s *slot) Abort() { s.captured = operator.Checkpoint{} }

// Close implements operator.Slot.
func (s *slot) Close() {}
