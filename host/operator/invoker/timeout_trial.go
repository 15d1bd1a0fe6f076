// SPDX-License-Identifier: Apache-2.0

package invoker

import (
	"math/bits"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/wasm/protocol"
)

const renewalHint = "request each pending timeout again in restore or create"

// timeoutTransfer is how a new instance treats timeouts that its create does not request. The zero value
// means that it handles them, but not necessarily as its predecessor would.
type timeoutTransfer struct {
	// doubtful means that it may not recognize them. If it then ignores one, the view is marked.
	doubtful bool
	// exact means that it gives the same results, so that the guest can be evicted.
	exact bool
}

// and returns the transfer of a guest that has the timeouts of both t and other.
func (t timeoutTransfer) and(other timeoutTransfer) timeoutTransfer {
	return timeoutTransfer{doubtful: t.doubtful || other.doubtful, exact: t.exact && other.exact}
}

// timeoutCheck records the timeoutTransfer of a partition's guests. Whether a guest depends on handles that
// it has not saved shows only in a trial. The worst outcome so far counts.
type timeoutCheck struct {
	worst timeoutOutcome
	// batches and others select the callbacks that get a trial.
	batches, others trialSchedule
}

// trialSchedule counts callbacks that request timeouts. The powers of two get a trial, and so does the first
// use of each delay, up to maxTriedDelays.
type trialSchedule struct {
	callbacks uint64
	delays    []int64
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

// count reports whether a callback with requests needs a trial.
func (c *timeoutCheck) count(call *callback) (due bool) {
	schedule := &c.others
	if call.op == protocol.OpBatch {
		schedule = &c.batches
	}
	schedule.callbacks++
	for _, t := range call.unrenewed {
		if len(schedule.delays) < maxTriedDelays && !slices.Contains(schedule.delays, t.delay) {
			schedule.delays, due = append(schedule.delays, t.delay), true
		}
	}
	return c.worst != timeoutIgnored && (due || bits.OnesCount64(schedule.callbacks) == 1)
}

// assessTimeouts updates the timeoutTransfer of a guest before a callback advances its restore point. If a
// trial is due, it returns one without its creation.
func (m *machine) assessTimeouts(k *key, c *callback) *timeoutTrial {
	g := k.guest
	if len(c.unrenewed) == 0 {
		return nil
	}
	if holdsRows(g.ledger) { // their redelivery repeats only the requests of batches
		g.transfer = g.transfer.and(timeoutTransfer{doubtful: c.op != protocol.OpBatch})
		return nil
	}

	// The transfer cannot improve while an earlier timeout is pending or is being continued.
	earlier := g.transfer
	if g.unrenewed == len(c.unrenewed) && (c.op == protocol.OpBatch || g.renews(c.timeout)) {
		earlier = timeoutTransfer{exact: true}
	}
	if !m.timeoutCheck.count(c) {
		g.transfer = earlier.and(m.timeoutCheck.transfer())
		return nil
	}

	g.transfer = timeoutTransfer{doubtful: true}
	trial := &timeoutTrial{timeouts: c.unrenewed[max(0, len(c.unrenewed)-maxTriedDelays):], earlier: earlier}
	if c.op == protocol.OpBatch {
		in := g.held.Find(c.firstToken)
		trial.row = rowsOf(in).slice(in.Rows-1, in.Rows)
	}
	return trial
}

// timeoutTrial is the guestCall that tests the timeouts of a callback on temporary instances. Their output is
// discarded.
type timeoutTrial struct {
	creation *creation
	timeouts []timeout
	row      rows            // the last of the batch, if the callback had one
	earlier  timeoutTransfer // of the guest's other timeouts

	outcome timeoutOutcome
}

func (t *timeoutTrial) run(m *machine) {
	if t.row.record != nil {
		defer t.row.record.Release()
	}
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
	handled := replaces(c.restored, request.delay) || c.tryTimeout(m, request)
	c.discard(m)
	if !handled {
		return timeoutIgnored
	}
	if t.row.record == nil {
		return timeoutKept
	}

	// The second gets a row twice. A request that only its first row causes depends on unsaved memory.
	c.run(m)
	if c.err != nil {
		return timeoutUnknown
	}
	defer c.discard(m)
	var counts [2]int
	for i := range counts {
		batch := c.tryRow(m, t.row, uint64(i+1))
		if batch.err != nil { // the guest may reject a repeated row
			return timeoutUnknown
		}
		if !batch.emits { // it holds rows, and its timeouts are for those
			return timeoutRestarted
		}
		counts[i] = len(batch.answer.Timeouts)
	}
	if counts[0] != counts[1] {
		return timeoutRestarted
	}
	return timeoutKept
}

// tryTimeout reports whether a temporary instance recognizes a timeout.
func (c *creation) tryTimeout(m *machine, t timeout) bool {
	call := callback{
		op: protocol.OpTimeout, timeout: t, now: vtime.LogicalFromNS(after(c.now.NS(), t.delay)),
		guest: &instance{Guest: c.guest, ledger: protocol.NewLedger(1)},
	}
	call.run(m)
	call.discard(m)
	return call.err == nil && call.recognizes(c.state)
}

func (t *timeoutTrial) finish(m *machine, s *stateful.Step, k *key) bool {
	m.fuel += 2 * instanceFuel
	check := &m.timeoutCheck
	if t.creation.err != nil { // the guest stays doubtful, and the next callback tries again
		check.batches.delays, check.others.delays = nil, nil
		return true
	}
	if t.outcome == timeoutIgnored {
		m.config.Log.Warn("a guest of "+m.name()+" may ignore a timeout after a restart; "+renewalHint,
			"domain", m.config.Plan.Ref.Domain)
	}
	check.worst = max(check.worst, t.outcome)

	// No callback has run since the restore point, so only its header changes.
	k.guest.transfer = t.earlier.and(check.transfer())
	h := k.storeTimeouts(s.State)
	h.unflushed, h.seenBelow = k.point.unflushed, k.point.seenBelow
	m.writePoint(s, k, h, t.creation.state)
	return true
}

func (*timeoutTrial) discard(*machine) {}
