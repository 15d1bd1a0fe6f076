// SPDX-License-Identifier: Apache-2.0

package state

import (
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// MaxStateBytes is the largest state of a guest.
const MaxStateBytes = 64 << 20

// StateKey names the checkpoint of one branch. Everything that would make kept state another's is part of it.
type StateKey struct {
	Domain    ident.Domain
	Processor ident.Name
	// DomainCreated, Created and Epoch are the committed indexes at which domain, processor and its binding began.
	DomainCreated, Created, Epoch uint64
	// Schemas is the fingerprint of the processor's schemas.
	Schemas [32]byte
	// Branch is the fingerprint of the branch; empty means unbranched.
	Branch     string
	Generation uint64
}

// Checkpoint is what a guest saved. Revision 0 means that there is none.
type Checkpoint struct {
	State    []byte
	Revision uint64
}

// PutCheckpoint replaces the checkpoint of a place, and tells done nil once it is durable. c.State must not change until then. The refusals
// state.disk_full and state.stale (the revision is not beyond the stored one) leave the store as it was.
//
// Requests for one place take effect in the order of their calls. Their callbacks run exactly once, from any goroutine, and must not block.
func (s *Store) PutCheckpoint(p StateKey, c Checkpoint, done func(error)) {
	if c.Revision == 0 || len(c.State) > MaxStateBytes {
		done(misuse("a checkpoint of " + strconv.Itoa(len(c.State)) + " bytes with revision " + strconv.FormatUint(c.Revision, 10)))
		return
	}
	s.guests.submit(p, s.guests.write(Stamp{Revision: c.Revision}, c.State, done))
}

// GetCheckpoint tells done the newest durable checkpoint of a place. The state is the receiver's.
func (s *Store) GetCheckpoint(p StateKey, done func(Checkpoint, error)) {
	var r Record
	s.guests.submit(p, &request{
		queue: &s.guests.reads,
		run:   func(key []byte) (err error) { r, err = s.guests.read(key); return err },
		done:  func(err error) { done(Checkpoint{r.Value, r.Stamp.Revision}, err) },
	})
}

// HasCheckpoint says whether a place has a durable checkpoint. It waits for the disk.
func (s *Store) HasCheckpoint(p StateKey) (bool, error) {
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
func (s *Store) CheckWritable(p StateKey, bytes int, done func(error)) {
	s.guests.submit(p, &request{queue: &s.guests.reads, run: func([]byte) error { return s.guests.room(bytes) }, done: done})
}

// DeleteCheckpoint frees a place, on a full disk too.
func (s *Store) DeleteCheckpoint(p StateKey, done func(error)) {
	s.guests.submit(p, &request{queue: &s.guests.rounds, done: done})
}

// SweepCheckpoints frees every place that superseded names, and gives the space back to the file system. superseded is asked later, from
// another goroutine. Close cuts a sweep short.
func (s *Store) SweepCheckpoints(superseded func(StateKey) bool, done func(error)) {
	s.guests.enter(&request{queue: &s.guests.sweeps, run: func([]byte) error { return s.guests.sweep(superseded) }, done: done})
}

// CheckpointBytes is the sum of the lengths of all stored states.
func (s *Store) CheckpointBytes() uint64 { return s.guests.bytes.Load() }
