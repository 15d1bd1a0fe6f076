// SPDX-License-Identifier: Apache-2.0

package invoker

import (
	"bytes"
	"math/bits"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/operator/stateful"
)

// maxEvictedRows is the most rows that an evicted guest may hold. Its next row redelivers them all.
const maxEvictedRows = 4096

// maxEvictedTimeouts is the same for timeouts that are stored one by one.
const maxEvictedTimeouts = 4096

// evictable reports whether a new instance can replace the guest of a key without changing any result.
func (m *machine) evictable(k *key) bool {
	g := k.guest
	keepsTimeouts := !g.unrepeatable && (!k.point.timed || k.point.renewable)
	keepsCounts := k.point.seenBelow == 0 || m.redelivery.passed && !m.redelivery.unsafe
	return keepsTimeouts && keepsCounts && g.ledger.Live() <= maxEvictedRows
}

// redeliveryCheck records whether the guests of a partition can get a row again that their restore point has
// seen. That depends on whether they count rows as they accept or as they release them, which only a trial
// shows. Should the trials miss a guest that counts twice, its view is marked as after a restart.
type redeliveryCheck struct {
	passed, unsafe bool
	// points counts the restore points with held rows. Those at the powers of two get a trial.
	points uint64
}

// redeliveryTrial is the guestCall that gives a held row to a temporary instance. Its output is discarded.
type redeliveryTrial struct {
	creation *creation
	row      rows

	noRoom, harmless bool
}

// checkRedelivery starts a trial for the new restore point of a key, if one is due.
func (m *machine) checkRedelivery(s *stateful.Step, k *key) {
	g, check := k.guest, &m.redelivery
	if len(g.held) == 0 || check.unsafe || k.retryAt != 0 {
		return
	}
	check.points++
	if bits.OnesCount64(check.points) > 1 {
		return
	}
	in := g.held[0]
	row := slices.IndexFunc(g.sequences[in.First], func(sequence uint64) bool { return sequence != 0 })
	m.start(s, k, &redeliveryTrial{creation: newCreation(s, k, s.Now.NS()), row: rowsOf(in).slice(row, row+1)})
}

func (t *redeliveryTrial) run(m *machine) {
	defer t.row.record.Release()
	t.creation.run(m)
	defer t.creation.discard(m)
	t.noRoom = fault.Has(t.creation.err, fault.WasmBudget)
	if t.creation.err != nil {
		return
	}
	c := t.creation.tryRow(m, t.row, 1)
	t.harmless = c.err == nil && !c.emits && bytes.Equal(c.state, t.creation.state)
}

func (t *redeliveryTrial) finish(m *machine, _ *stateful.Step, _ *key) bool {
	m.fuel += instanceFuel
	switch {
	case t.noRoom:
		m.redelivery.points-- // the next restore point tries again
	case t.harmless:
		m.redelivery.passed = true
	default:
		m.redelivery.unsafe = true
	}
	return true
}

func (*redeliveryTrial) discard(*machine) {}
