// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"time"

	"github.com/nervix-go/nervix/host/registry"
)

// The range of the failure timeout.
const (
	MinFailureTimeout = 250 * time.Millisecond
	MaxFailureTimeout = time.Minute
)

// writeMargin is the least time that a write may take after the lease check that allowed it.
const writeMargin = 250 * time.Millisecond

// Timing holds the durations that keep a shard to one writer:
//
//  1. A node starts a linearizable read every RenewInterval. It may write to a shard until Lease
//     after the start of a read that shows it as the owner.
//  2. Only a node with a lease answers probes. The leader fails a node's shards over after Timeout
//     without an answer.
//  3. The new owner starts writing Fence after it applied the failover.
//
// A read that shows the old owner started before the failover committed, and so before the new
// owner applied it. The writers therefore cannot overlap if Fence exceeds the lease of every earlier
// read by one write. No clocks are compared, and a wrong verdict in step 2 only costs a pause.
//
// Nodes may be configured with different timeouts, so Lease and Fence never come from a node's own
// configuration. A lease has the length in the state that its read returned, and the Fence of a
// state covers the leases of all earlier states: when the timeout is lowered, State.OldTimeout keeps
// the longer fence until a node has waited it out (see TimeoutSync).
type Timing struct {
	Timeout       time.Duration
	ProbeInterval time.Duration
	RenewInterval time.Duration
	Lease         time.Duration
	Fence         time.Duration
}

// TimingOf returns the timing that is in effect in a committed state.
func TimingOf(s *registry.State) Timing {
	t := TimingFor(s.FailureTimeout())
	t.Fence = max(t.Fence, TimingFor(s.OldTimeout.Timeout).Fence)
	return t
}

// TimingFor returns the timing of a cluster whose failure timeout has not changed recently.
func TimingFor(timeout time.Duration) Timing {
	lease := timeout * 3 / 2
	return Timing{
		Timeout:       timeout,
		ProbeInterval: min(timeout, registry.DefaultFailureTimeout) / 10,
		RenewInterval: timeout / 10,
		Lease:         lease,
		Fence:         lease + max(timeout/4, writeMargin),
	}
}
