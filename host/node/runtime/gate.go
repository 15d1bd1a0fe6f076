// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/osclock"
)

// gatePoll is how often a gated node is looked at until it is empty.
const gatePoll = time.Millisecond

// Gate stops the intake of a node of any kind at its relays: its cursors stay where they are, and what comes waits there, alive and within
// CAPACITY. It returns when the node has worked and published what it took before, or when ctx ends; the gate stays closed either way.
func (n *Node) Gate(ctx context.Context) {
	n.mu.Lock()
	n.mu.gated = true
	n.mu.Unlock()
	for n.Busy() {
		n.ForceFlush()
		if osclock.Wait(ctx, gatePoll) != nil {
			return
		}
	}
}

// Ungate goes on at each relay with the first batch that the gate kept out.
func (n *Node) Ungate() {
	n.mu.Lock()
	n.mu.gated = false
	ups := n.upstreamsLocked()
	n.mu.Unlock()
	for _, up := range ups {
		up.Resume()
	}
}

// upstreamsLocked are the places that the node has at relays.
func (n *Node) upstreamsLocked() (ups []Upstream) {
	for _, in := range n.inputs {
		if in.up != nil {
			ups = append(ups, in.up)
		}
	}
	return ups
}

// StandAside says that a parked branch is stopped on purpose, so that the others do not wait for it to catch up. It holds until the branch
// begins its next batch. A gate at the relay would not do for one branch: its rows share their bundles with those of others.
func (b *Branch) StandAside() {
	b.node.mu.Lock()
	defer b.node.mu.Unlock()
	if b.dealer != nil && b.node.mu.abandoned == nil {
		b.dealer.backlog.owe(b, 0)
		b.backlog.still = true
		b.dealer.wakeLocked()
	}
}
