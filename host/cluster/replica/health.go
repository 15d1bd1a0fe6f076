// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
)

const (
	// fullRetryDelay is how long a node reports a full disk after it rejected a replicated checkpoint.
	fullRetryDelay = 30 * time.Second
	// stallTimeout is how long one request may wait for the store before the store counts as hung. It
	// equals the deadline of a checkpoint, so a slower replica is of no use to its owner.
	stallTimeout = 10 * time.Second
)

// Full reports whether this node cannot store replicated state, because its disk was recently full
// or its store is hung. The leader learns this from probes and assigns other replicas. It does not
// block.
func (c *Copies) Full() bool {
	until := c.fullUntil.Load()
	return c.Stalled() || until != nil && until.Left() > 0
}

// noteFullDisk makes Full report a write from another node that did not fit. It returns err.
func (c *Copies) noteFullDisk(err error) error {
	if fault.Has(err, fault.StateDiskFull) {
		c.fullUntil.Store(new(osclock.After(fullRetryDelay)))
	}
	return err
}

// Stalled reports whether an owner's request has been waiting for this node's store for too long.
func (c *Copies) Stalled() bool { return c.stalled.Load() > 0 }

// awaitStore waits for a response, and counts it as stalled from stallTimeout until it arrives. The
// wait outlives its stream, so a node stays unassigned for as long as its store hangs.
func (c *Copies) awaitStore(wait response) (frame, error) {
	timer := osclock.AfterFunc(stallTimeout, func() {
		if c.stalled.Add(1) == 1 {
			c.config.Log.Warn("the state store is not responding; replicas move to other nodes; check the disk",
				"timeout", stallTimeout)
		}
	})
	f, err := wait()
	if !timer.Stop() {
		c.stalled.Add(-1)
	}
	return f, err
}
