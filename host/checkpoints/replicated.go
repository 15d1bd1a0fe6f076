// SPDX-License-Identifier: Apache-2.0

package checkpoints

import (
	"sync"

	"github.com/nervix-go/nervix/host/cluster/replica"
	"github.com/nervix-go/nervix/host/operator"
)

// Replicated implements operator.Checkpoints for one tenure of a domain in a cluster: a checkpoint is complete when the replicas have it too.
type Replicated struct {
	*Durable
	tenure *replica.Primary
}

// During gives the checkpoints of a tenure, which writes to the same store.
func (d *Durable) During(t *replica.Primary) *Replicated { return &Replicated{d, t} }

// Open implements operator.Checkpoints.
func (r *Replicated) Open(p operator.StateKey) operator.Slot {
	return &replicatedSlot{slot: slot{store: r.store, place: p}, tenure: r.tenure}
}

// Delete implements operator.Checkpoints.
func (r *Replicated) Delete(p operator.StateKey) {
	r.tenure.Put(p, operator.Checkpoint{}, 0, r.freed)
}

type replicatedSlot struct {
	slot
	tenure    *replica.Primary
	replicas  int
	confirmed bool // the committed checkpoint was taken here, not read from the disk
	write     *replica.Write

	mu struct {
		sync.Mutex
		writing bool
		then    func() // a Load that waits for the write
	}
}

// Load implements operator.Slot. After a checkpoint that was given up it waits for the replicas as it does for the disk.
func (s *replicatedSlot) Load(done func(operator.Checkpoint, error)) (operator.Checkpoint, bool, error) {
	s.mu.Lock()
	writing := s.mu.writing
	if writing {
		s.mu.then = func() { _, _, _ = s.slot.Load(done) } // which is pending, as a revision was handed out and not committed
	}
	s.mu.Unlock()
	if writing {
		return operator.Checkpoint{}, true, nil
	}
	return s.slot.Load(done)
}

// Begin implements operator.Slot.
func (s *replicatedSlot) Begin() error {
	s.replicas = s.tenure.Replicas()
	return s.tenure.Err()
}

// Replicas implements operator.Slot.
func (s *replicatedSlot) Replicas() int { return s.replicas }

// Unconfirmed implements operator.Slot.
func (s *replicatedSlot) Unconfirmed() error { return s.write.Unconfirmed() }

// Capture implements operator.Slot. What was read from the disk may never have reached a replica, so it is written again even if it is unchanged.
func (s *replicatedSlot) Capture(dump []byte) uint64 {
	if s.replicas > 0 && !s.confirmed {
		return s.captureAnew(dump)
	}
	return s.slot.Capture(dump)
}

// Persist implements operator.Slot.
func (s *replicatedSlot) Persist(done func(error)) (bool, error) {
	if s.captured.Revision == s.committed.Revision {
		return s.slot.Persist(done)
	}
	s.setWriting(true)
	s.write = s.tenure.Put(s.place, s.captured, s.replicas, func(err error) {
		then := s.setWriting(false)
		if done(err); then != nil {
			then()
		}
	})
	return true, nil
}

func (s *replicatedSlot) setWriting(writing bool) (then func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	then, s.mu.then, s.mu.writing = s.mu.then, nil, writing
	return then
}

// Commit implements operator.Slot.
func (s *replicatedSlot) Commit() {
	s.confirmed, s.write = s.replicas > 0, nil
	s.slot.Commit()
}
