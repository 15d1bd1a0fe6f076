// SPDX-License-Identifier: Apache-2.0

package invoker

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/wasmproc"
	"github.com/nervix-go/nervix/host/operator/wasmproc/inputs"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// callback is the guestCall that passes a batch, a timeout or a flush to an instance.
type callback struct {
	op      protocol.Op
	timeout timeout
	// at is the domain time at which the call is due.
	at int64
	// unstored is its input, unless that comes from the inbox. seenRows counts the input rows that the
	// restore point has seen.
	unstored *inputs.Batch
	seenRows int
	// firstToken identifies its input.
	firstToken uint64
	guest      *instance
	now        vtime.Logical
	// hasRecording means that the key has one. tentative means that the call is part of a fallback, and
	// is not stored unless it advances the restore point.
	hasRecording, tentative bool
	// repeated means that a tentative call precedes the row that has failed. The recorded guest has
	// emitted the results up to that row, so these are discarded unless they decide rows.
	repeated bool

	// The outcome. advances means that state, which the guest has saved, must become the restore point.
	answer          protocol.Answer
	state           []byte
	emits, advances bool
	err             error
	// recording and startsRecording are the results of Record, if the guest needs that.
	recording       []byte
	startsRecording bool
}

// deliver makes one callback toward passing rows that arrived at one time to the guest of a key. It takes
// ownership of them, and returns how many the guest has taken. That is 0 after a failure, or if a timeout
// came first.
func (m *machine) deliver(s *stateful.Step, k *key, r rows, at int64) (taken int) {
	defer func() { r.record.Release() }()
	c := &callback{op: protocol.OpBatch, at: at}
	if !m.ensureGuest(s, k, c.at) {
		return 0
	}
	g := k.guest
	if (m.config.Pacing == Paced || r.sequences != nil) && g.nextDeadline() < c.at {
		m.fireTimeout(s, k)
		return 0
	}

	err := m.caller.Encode(r.record, g.ledger.Next())
	for err != nil && len(r.low) > 1 {
		half := r.slice(0, len(r.low)/2)
		r.record.Release()
		r = half
		err = m.caller.Encode(r.record, g.ledger.Next())
	}
	if err != nil && m.errorPolicy() != model.PolicyLog { // no guest can ever get this row
		m.skipRow(s, k, r, err)
		return 1
	}
	if err != nil {
		m.fail(s, k, err)
		return 0
	}

	// From here on the instance has the rows. If it fails, closeGuest takes them back.
	n := len(r.low)
	r.record.Retain()
	in := &inputs.Batch{First: g.ledger.Issue(n), Rows: n, Record: r.record, Low: r.low, High: r.high}
	g.held = append(g.held, in)
	g.unflushed, c.firstToken = true, in.First
	if r.sequences == nil {
		c.unstored = in
	} else {
		g.sequences[in.First] = r.sequences
		k.cursor = r.sequences[n-1] + 1
		if k.cursor <= k.point.seenBelow {
			c.seenRows = n
		}
	}
	if !m.call(s, k, c) {
		return 0
	}
	return n
}

// call makes a callback, and reports whether it has taken effect or was detached.
func (m *machine) call(s *stateful.Step, k *key, c *callback) bool {
	c.guest, c.now = k.guest, s.Now
	c.hasRecording = k.point.chunks > 0
	c.tentative = k.fallback && k.cursor < k.failedWork.until
	c.repeated = c.tentative && k.failedWork.isRow
	if m.start(s, k, c) {
		return true
	}
	if m.detached.key != nil && c.unstored != nil { // the rows are acknowledged before the callback ends
		m.storeHeld(s, k, c.unstored, nil)
		c.unstored = nil
	}
	return m.detached.key != nil
}

var (
	errReset = fault.New(fault.WasmReset, "invoker", ident.Ref{}, "the guest has requested a reset of its state", nil)
	errHolds = fault.New(fault.WasmOutput, "invoker", ident.Ref{},
		"the guest keeps rows after nervix_flush; emit or decide every held row there", nil)
)

func (c *callback) run(m *machine) {
	g := c.guest
	c.answer, c.err = m.caller.Run(wasmproc.Call{
		Guest: g.Guest, Op: c.op, Handle: c.timeout.handle, Now: c.now, Ledger: g.ledger, Held: g.held,
	})
	if c.answer.Reset {
		c.err = errReset
	} else if c.err == nil && c.op == protocol.OpFlush && g.ledger.Undecided() > 0 {
		c.err = errHolds
	}
	if c.err != nil {
		return
	}

	// A callback that only holds rows can be repeated, so the earlier restore point stays valid.
	decides := false
	g.ledger.Touched(func(uint64, []protocol.Fate) { decides = true })
	c.emits = decides
	m.caller.EachOutput(func(_ *protocol.Group, _ *protocol.Bound, selection *protocol.Selection) {
		c.emits = c.emits || selection.Count > 0
	})
	c.advances = decides || !c.repeated && (c.emits || g.ledger.Live() == 0)
	if c.advances || c.seenRows > 0 {
		c.answer.Timeouts = slices.Clone(c.answer.Timeouts) // they are lent until the next call
		g.Begin(protocol.OpSave, c.now)
		saved, err := g.Dump()
		c.state, c.err = saved.Output, err
		c.answer.FuelUsed += saved.FuelUsed
	}

	usesTimeouts := len(g.added)+len(c.answer.Timeouts) > 0
	switch {
	case c.err != nil || c.tentative && !c.advances:
	case c.hasRecording || usesTimeouts || g.ledger.Undecided() > 0:
		c.recording, c.startsRecording = g.Record()
	default:
		g.StopRecording()
	}
}

func (c *callback) finish(m *machine, s *stateful.Step, k *key) bool {
	g := k.guest
	m.fuel += callbackFuel + c.answer.FuelUsed
	g.callbacks++
	g.memory = c.answer.Memory
	if c.err == nil {
		c.err = m.addTimeouts(s.State, k, c)
	}
	if c.err == nil && c.seenRows > 0 && (c.emits || len(c.answer.Timeouts) > 0 || c.changesState(s, k)) {
		g.recounted += uint64(c.seenRows)
	}
	if c.repeated && c.emits { // the recorded guest may have had other results
		g.recounted = max(g.recounted, 1)
	}

	// Nothing can fail from here on, so the callback has all of its effects or none.
	switch {
	case c.err != nil:
		m.callbackFailed(s, k, c)
	case c.advances:
		m.advance(s, k, c)
	case c.tentative:
		m.updateInbox(s, k, c.unstored)
	default:
		m.updateInbox(s, k, c.unstored)
		h, state := readPoint(s, k.branch)
		m.storeCallback(s, k, c, h, slices.Clone(state))
		k.failures = 0
	}
	m.caller.ReleaseOutput()
	return c.err == nil
}

func (*callback) discard(m *machine) { m.caller.ReleaseOutput() }

// changesState reports whether the state that the guest has saved differs from the restore point.
func (c *callback) changesState(s *stateful.Step, k *key) bool {
	_, before := readPoint(s, k.branch)
	return !bytes.Equal(before, c.state)
}

// advance emits the output of a callback, and makes its state the restore point.
func (m *machine) advance(s *stateful.Step, k *key, c *callback) {
	g := k.guest
	if c.tentative && k.point.seenBelow > 0 { // each further fallback could emit these results again
		k.noFallback = k.failedWork
	}

	// The held rows enter the inbox before the refused ones, which must lie beyond the cursor.
	m.updateInbox(s, k, c.unstored)
	var refusal error
	m.caller.EachOutput(func(group *protocol.Group, out *protocol.Bound, selection *protocol.Selection) {
		m.emit(s, k, c.at, group, out, selection)
		refusal = cmp.Or(m.applyRejections(s, k, out), refusal)
	})
	g.settle()
	if k.waitingRows() == 0 {
		k.oldest, k.sizeIndex = g.oldestHeld(), 0
	}

	h := k.point
	h.seenBelow, h.savedHandle = 0, 0
	if k.inboxRows > 0 {
		h.seenBelow = max(k.point.seenBelow, k.cursor)
	}
	if len(g.timeouts) > 0 {
		h.savedHandle = uint64(c.answer.NextHandle)
	}
	m.storeCallback(s, k, c, h, c.state)

	if refusal != nil {
		m.retry(s, k, refusal, 0)
	} else {
		k.failures = 0
	}
}

// storeCallback stores the restore point and the recording that follow a callback.
func (m *machine) storeCallback(s *stateful.Step, k *key, c *callback, h pointHeader, state []byte) {
	g := k.guest
	g.unflushed = g.unflushed && c.op != protocol.OpFlush
	h.unflushed = g.unflushed
	if c.recording != nil {
		m.storeRecording(s, k, c, &h)
	}
	m.writePoint(s, k, h, state)
	if g.recounted > 0 {
		s.Losses = append(s.Losses, loss.Event{
			Kind: loss.MissedChange, Count: g.recounted,
			Cause: "a guest of " + m.name() + " was restarted, and may have counted the rows that it held twice",
		})
		g.recounted = 0
	}
}
