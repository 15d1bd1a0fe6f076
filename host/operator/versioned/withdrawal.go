// SPDX-License-Identifier: Apache-2.0

package versioned

import "github.com/nervix-go/nervix/host/operator/stateful"

// After a view has switched to another key, its old table deletes all its rows from the sinks. This
// withdrawal stores no progress. A deleted row no longer counts as sent, so a new machine just scans again.

// withdrawing reports whether the table sends only deletes from now on. Before that, it completes any
// handover or backfill, so that the sinks have exactly the rows that it counts as sent.
func (p *partition) withdrawing() bool {
	return p.spec.handover.Withdraws && p.backfill.done && !p.subtracts()
}

// owesDeletes reports whether the emitters have yet to acknowledge a part of the withdrawal.
func (p *partition) owesDeletes() bool {
	return p.spec.handover.Withdraws && (!p.handover.withdrawn || p.sent.bytes > 0)
}

// nextWithdrawal returns a step of the withdrawal, if one is due.
func (p *partition) nextWithdrawal() stateful.Task {
	h := &p.handover
	first := !h.withdrawalBegun
	// A delete must not overtake an earlier change of its key.
	earlierRows := first && p.sent.bytes > 0
	if h.withdrawn || p.sent.full() || earlierRows {
		return stateful.Task{}
	}
	return stateful.Task{Run: func(s *stateful.Step) {
		h.withdrawalBegun = true
		h.withdrawn = p.machine.(HandoverMachine).Withdraw(s, first)
	}}
}
