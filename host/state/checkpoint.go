// SPDX-License-Identifier: Apache-2.0

package state

import (
	"strconv"

	"github.com/nervix-go/nervix/host/operator"
)

// MaxStateBytes is the largest state of a guest.
const MaxStateBytes = 64 << 20

// PutCheckpoint replaces the checkpoint of a place, and tells done nil once it is durable. c.State must not change until then. The refusals
// state.disk_full and state.stale (the revision is not beyond the stored one) leave the store as it was.
//
// Requests for one place take effect in the order of their calls. Their callbacks run exactly once, from any goroutine, and must not block.
func (s *Store) PutCheckpoint(p operator.StateKey, c operator.Checkpoint, done func(error)) {
	if c.Revision == 0 || len(c.State) > MaxStateBytes {
		done(misuse("a checkpoint of " + strconv.Itoa(len(c.State)) + " bytes with revision " + strconv.FormatUint(c.Revision, 10)))
		return
	}
	s.guests.submit(p, s.guests.write(Stamp{Revision: c.Revision}, c.State, done))
}

// GetCheckpoint tells done the newest durable checkpoint of a place. The state is the receiver's.
func (s *Store) GetCheckpoint(p operator.StateKey, done func(operator.Checkpoint, error)) {
	var r Record
	s.guests.submit(p, &request{
		queue: &s.guests.reads,
		run:   func(key []byte) (err error) { r, err = s.guests.read(key); return err },
		done:  func(err error) { done(operator.Checkpoint{State: r.Value, Revision: r.Stamp.Revision}, err) },
	})
}

// HasCheckpoint says whether a place has a durable checkpoint. It waits for the disk.
func (s *Store) HasCheckpoint(p operator.StateKey) (bool, error) {
	var e entry
	answer := make(chan error, 1)
	s.guests.submit(p, &request{
		queue: &s.guests.reads,
		run:   func(key []byte) (err error) { e, err = s.guests.entry(key); return err },
		done:  func(err error) { answer <- err },
	})
	err := <-answer
	return e.revision > 0, err
}

// CheckWritable waits out the earlier requests for a place, and tells done why a state of this many bytes would be refused; nil if it would not.
func (s *Store) CheckWritable(p operator.StateKey, bytes int, done func(error)) {
	s.guests.submit(p, &request{queue: &s.guests.reads, run: func([]byte) error { return s.guests.room(bytes) }, done: done})
}

// DeleteCheckpoint frees a place, on a full disk too.
func (s *Store) DeleteCheckpoint(p operator.StateKey, done func(error)) {
	s.guests.submit(p, &request{queue: &s.guests.rounds, done: done})
}

// SweepCheckpoints frees every place that superseded names, and gives the space back to the file system. superseded is asked later, from
// another goroutine. Close cuts a sweep short.
func (s *Store) SweepCheckpoints(superseded func(operator.StateKey) bool, done func(error)) {
	s.guests.enter(&request{queue: &s.guests.sweeps, run: func([]byte) error { return s.guests.sweep(superseded) }, done: done})
}

// CheckpointBytes is the sum of the lengths of all stored states.
func (s *Store) CheckpointBytes() uint64 { return s.guests.bytes.Load() }
