// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"time"

	"github.com/nervix-go/nervix/host/flow/branch"
	"github.com/nervix-go/nervix/host/kernel/batch"
)

// acceptLocked records the input of each branch of a bundle; the limit evicts the least recently used
// one.
func (o *Owner) acceptLocked(groups []batch.Group) {
	if groups == nil {
		return
	}
	now, ok := o.now()
	if !ok {
		return
	}
	before := o.mu.branches.Bytes()
	if evicted := o.mu.branches.Accept(groups, now); evicted > 0 {
		o.mu.evictions[branch.Evicted] += uint64(evicted)
	}
	if o.mu.branches.Bytes() > before {
		o.limitKeysLocked()
	}
}

// limitKeysLocked evicts branches until the table fits the node's memory budget.
func (o *Owner) limitKeysLocked() {
	for o.keys != nil && o.keys(o.mu.branches.Bytes()) {
		o.mu.evictions[branch.Evicted] += uint64(o.mu.branches.EvictOldest())
	}
}

// SetBranching changes the TTL and the limit of live branches. The live branches are kept if
// sameKeys is set, and forgotten otherwise.
func (o *Owner) SetBranching(ttl time.Duration, maxInstances uint64, sameKeys bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	next := branch.NewPresence(ttl, maxInstances)
	if sameKeys {
		o.mu.evictions[branch.Evicted] += uint64(next.Inherit(o.mu.branches))
	}
	o.mu.branches = next
}

// Ordered reports whether the relay limits its branches. Its consumers then need the rows of all keys in
// their order.
func (o *Owner) Ordered() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.mu.branches.Limited()
}

// Scan evicts the branches whose TTL has expired in domain time. The engine calls it periodically.
func (o *Owner) Scan() {
	now, ok := o.now()
	if !ok {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.mu.evictions[branch.Expired] += uint64(o.mu.branches.Expire(now))
	o.limitKeysLocked()
}

// Exists reports whether the concrete branch with this canonical key text is live.
func (o *Owner) Exists(keyText string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.mu.branches.Has(keyText)
}

// Touch reports every buffered row as alive, for ACK TIMEOUT.
func (o *Owner) Touch(monoNS int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range o.mu.buffer {
		if b := o.mu.buffer[i].batch; b != nil {
			b.Lineage.Touch(monoNS)
		}
		if b := o.mu.buffer[i].applied; b != nil {
			b.Lineage.Touch(monoNS)
		}
	}
	for _, p := range o.mu.paused {
		p.Batch.Lineage.Touch(monoNS)
	}
	for _, p := range o.mu.waiting {
		p.Batch.Lineage.Touch(monoNS)
	}
}

// Stalled reports whether a batch waits for room, and the relay has admitted none for a duration, or
// overflows. It must be called periodically, with the monotonic time.
func (o *Owner) Stalled(monoNS int64, after time.Duration) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	batches := o.batches.Load()
	if len(o.mu.waiting) == 0 || batches != o.mu.flowedBatches {
		o.mu.flowedAt, o.mu.flowedBatches = monoNS, batches
	}
	return monoNS-o.mu.flowedAt > int64(after) || o.mu.overflow.limit > 0
}

// Observation is the state of a relay for inspection and metrics. It holds no branch key.
type Observation struct {
	Capacity  uint64
	Depth     uint64
	Waiting   int
	Branches  int
	Consumers int
	Batches   uint64
	Rows      uint64
	Evictions map[branch.Reason]uint64
	Depths    Depths
}

// Observe copies the state.
func (o *Owner) Observe() Observation {
	o.mu.Lock()
	defer o.mu.Unlock()
	ev := make(map[branch.Reason]uint64, len(o.mu.evictions))
	for k, v := range o.mu.evictions {
		ev[k] = v
	}
	return Observation{
		Capacity: o.mu.capacity, Depth: o.mu.depth, Waiting: len(o.mu.waiting) + len(o.mu.paused),
		Branches: o.mu.branches.Len(), Consumers: len(o.mu.subs) - o.mu.taps,
		Batches: o.batches.Load(), Rows: o.rows.Load(), Evictions: ev, Depths: o.mu.depths,
	}
}

// Close fails the waiting publications and all later ones. Every subscription must have left.
func (o *Owner) Close() {
	o.mu.Lock()
	o.mu.closed = true
	if o.keys != nil {
		o.keys(0)
		o.keys = nil
	}
	o.mu.waiting, o.mu.paused = append(o.mu.waiting, o.mu.paused...), nil
	o.mu.Unlock()
	o.admitWaiting()
}

// Idle reports whether the relay is empty, has no branch that could expire, and has admitted nothing since the
// last call. The periodic methods then have nothing to do.
func (o *Owner) Idle() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	before := o.mu.idleBatches
	o.mu.idleBatches = o.batches.Load()
	empty := len(o.mu.buffer)+len(o.mu.waiting)+len(o.mu.paused) == 0 && o.mu.overflow.limit == 0
	return empty && before == o.mu.idleBatches && !o.mu.branches.MayExpire()
}

// Depths returns that part of Observe.
func (o *Owner) Depths() Depths {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.mu.depths
}
