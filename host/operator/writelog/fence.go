// SPDX-License-Identifier: Apache-2.0

package writelog

import (
	"math"
	"slices"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// AnyEpoch is a TableWrites.Copied with which no write conflicts. The request only sets or renews a fence.
const AnyEpoch epoch.Number = math.MaxUint64

// A fence keeps writes out of a table that a transaction of the control plane is about to drop, rename or
// redefine. It is stored and never expires, because that transaction can commit after a failover or any
// delay. The next writer removes it, once it has seen that the transaction has ended.
type fence struct {
	// holder is that transaction, or zero if the table has no fence.
	holder ident.Reference
	// since is when this process has last set or loaded the fence.
	since vtime.Mono
	// admitsSequences holds while the holder has sent only AnyEpoch, and so cannot have passed the counters of
	// the table to a copy. It is not stored.
	admitsSequences bool
}

func (f fence) blocks(tx *Transaction) bool { return !f.holder.IsZero() && f.holder != tx.Fence }

// raiseFence sets the fence that a transaction asks for with w, or renews it.
func (m *machine) raiseFence(t *table, tx *Transaction, w TableWrites, now vtime.Mono) {
	admitsSequences := w.Copied == AnyEpoch && (t.fence.holder != tx.Fence || t.fence.admitsSequences)
	m.setFence(t, fence{holder: tx.Fence, since: now, admitsSequences: admitsSequences})
}

func (m *machine) setFence(t *table, f fence) {
	t.fence = f
	m.markChanged(t)
}

// removeFences removes the fences of the given holders from all tables.
func (m *machine) removeFences(holders []ident.Reference) {
	if len(holders) == 0 {
		return
	}
	for _, t := range m.tables {
		if slices.Contains(holders, t.fence.holder) {
			m.setFence(t, fence{})
		}
	}
}
