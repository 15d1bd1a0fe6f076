// SPDX-License-Identifier: Apache-2.0

package invoker

import (
	"math/bits"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/wasm/protocol"
)

const renewalHint = "if it compares handles, request the timeout again in restore or create"

// timeoutTransfer is how a new instance treats timeouts that its create does not request. The zero value
// means that it handles them, but not necessarily as its predecessor would.
type timeoutTransfer struct {
	// doubtful means that it may not recognize them. If it then ignores one, the view is marked.
	doubtful bool
	// exact means that it gives the same results, so that the guest can be evicted.
	exact bool
}

// timeoutCheck records the timeoutTransfer of a partition's guests. Whether a guest depends on handles that
// it has not saved shows only in a trial. The worst outcome so far counts.
type timeoutCheck struct {
	worst timeoutOutcome
	// batches counts those that have requested such timeouts. The powers of two get a trial, and so does the
	// first use of each delay, up to maxTriedDelays.
	batches uint64
	delays  []int64
}

const maxTriedDelays = 16

// timeoutOutcome is what a new instance has done with a timeout. Later values are worse.
type timeoutOutcome uint8

const (
	timeoutUnknown timeoutOutcome = iota
	// timeoutKept means that it has renewed or handled it, and starts no other just because it is new.
	timeoutKept
	// timeoutRestarted means that it starts the timeout again when it gets rows.
	timeoutRestarted
	timeoutIgnored
)

func (c *timeoutCheck) transfer() timeoutTransfer {
	return timeoutTransfer{doubtful: c.worst == timeoutUnknown || c.worst == timeoutIgnored, exact: c.worst == timeoutKept}
}

// countBatch reports whether a batch with some requests needs a trial.
func (c *timeoutCheck) countBatch(requests []timeout) (due bool) {
	c.batches++
	for _, t := range requests {
		if len(c.delays) < maxTriedDelays && !slices.Contains(c.delays, t.delay) {
			c.delays, due = append(c.delays, t.delay), true
		}
	}
	return c.worst != timeoutIgnored && (due || bits.OnesCount64(c.batches) == 1)
}

// assessTimeouts updates the timeoutTransfer of a guest before a callback advances its restore point. If a
// trial is due, it returns one without its creation.
func (m *machine) assessTimeouts(k *key, c *callback) *timeoutTrial {
	g := k.guest
	switch {
	case len(c.unrenewed) == 0:
	case holdsRows(g.ledger): // their redelivery repeats the request
		g.transfer.exact = false
	case c.op != protocol.OpBatch:
		if g.renews(c.timeout) { // otherwise it continues a timeout that has been assessed
			g.transfer = timeoutTransfer{doubtful: true}
		}
	case m.timeoutCheck.countBatch(c.unrenewed):
		g.transfer = timeoutTransfer{doubtful: true}
		in := g.held.Find(c.firstToken)
		newest := c.unrenewed[max(0, len(c.unrenewed)-maxTriedDelays):]
		return &timeoutTrial{timeouts: newest, row: rowsOf(in).slice(in.Rows-1, in.Rows)}
	default:
		g.transfer = m.timeoutCheck.transfer()
	}
	return nil
}

// timeoutTrial is the guestCall that tests the timeouts of a batch on temporary instances. Their output is
// discarded.
type timeoutTrial struct {
	creation *creation
	timeouts []timeout
	row      rows // the last of the batch

	outcome timeoutOutcome
}

func (t *timeoutTrial) run(m *machine) {
	defer t.row.record.Release()
	for i, request := range t.timeouts {
		superseded := slices.ContainsFunc(t.timeouts[i+1:], func(later timeout) bool { return later.delay == request.delay })
		if !superseded && t.creation.err == nil {
			t.outcome = max(t.outcome, t.test(m, request))
		}
	}
}

func (t *timeoutTrial) test(m *machine, request timeout) timeoutOutcome {
	// The first instance gets the timeout as it would after a restart.
	c := t.creation
	c.run(m)
	if c.err != nil {
		return timeoutUnknown
	}
	handled := replaces(c.restored, request.delay) || c.tryTimeout(m, request.handle, request.delay, c.state)
	c.discard(m)

	// The second gets a row twice. A request that only its first row causes depends on unsaved memory.
	c.run(m)
	if c.err != nil {
		return timeoutUnknown
	}
	defer c.discard(m)
	var counts [2]int
	var own protocol.Timeout
	var state []byte
	for i := range counts {
		batch := c.tryRow(m, t.row, uint64(i+1))
		if batch.err != nil {
			return timeoutUnknown
		}
		if !batch.emits { // it holds rows, and its timeouts are for those
			return timeoutRestarted
		}
		counts[i], state = len(batch.answer.Timeouts), batch.state
		for _, again := range batch.answer.Timeouts {
			if again.Delay == request.delay {
				own = again
			}
		}
	}
	switch {
	case handled && counts[0] == counts[1]:
		return timeoutKept
	case handled:
		return timeoutRestarted
	case own.Handle != 0 && !c.tryTimeout(m, own.Handle, own.Delay, state): // it has nothing to do in this state
		return timeoutUnknown
	}
	return timeoutIgnored
}

// tryTimeout reports whether a timeout has an effect on a temporary instance, which has saved state.
func (c *creation) tryTimeout(m *machine, handle, delay int64, state []byte) bool {
	call := callback{
		op: protocol.OpTimeout, timeout: timeout{handle: handle}, now: vtime.LogicalFromNS(after(c.now.NS(), delay)),
		guest: &instance{Guest: c.guest, ledger: protocol.NewLedger(1)},
	}
	call.run(m)
	call.discard(m)
	return call.err == nil && call.hasEffect(state)
}

func (t *timeoutTrial) finish(m *machine, s *stateful.Step, k *key) bool {
	m.fuel += 2 * instanceFuel
	check := &m.timeoutCheck
	if fault.Has(t.creation.err, fault.WasmBudget) {
		check.delays = nil // the next batch tries again
		return true
	}
	if t.outcome == timeoutIgnored {
		m.config.Log.Warn("a guest of "+m.name()+" would ignore its pending timeout after a restart; "+renewalHint,
			"domain", m.config.Plan.Ref.Domain)
	}
	check.worst = max(check.worst, t.outcome)

	// No callback has run since the restore point, so only its header changes.
	k.guest.transfer = check.transfer()
	h := k.storeTimeouts(s.State)
	h.unflushed, h.seenBelow = k.point.unflushed, k.point.seenBelow
	m.writePoint(s, k, h, t.creation.state)
	return true
}

func (*timeoutTrial) discard(*machine) {}
