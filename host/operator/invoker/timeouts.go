// SPDX-License-Identifier: Apache-2.0

package invoker

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// restoreGrace is how long an overdue timeout waits after a restart, for the rows of the outage.
const restoreGrace = time.Minute

// A guest may have a pending timeout for each bytesPerTimeout of its MAX MEMORY, and at least minTimeoutLimit.
const (
	bytesPerTimeout = 64
	minTimeoutLimit = 1 << 16
)

// timeout is a request of a guest. Its delay counts from the domain time requestedAt.
type timeout struct {
	handle, requestedAt, delay, deadline int64
	// inherited means that an earlier instance requested it.
	inherited bool
}

// timeoutList has the timeouts of an instance. They reach its successor in one of two ways. A request
// in create or restore renews those with the same delay. It inherits the others, with their handles.
type timeoutList struct {
	// timeouts is sorted by deadline. inherited and unrenewed count those of them that are so.
	timeouts             []timeout
	inherited, unrenewed int
	// initial has the requests of its creation, and initialReadTime tells whether that has read the clock.
	initial         []protocol.Timeout
	initialReadTime bool
	// requestedAt is that of the newest request. lastBatch is the first token of a batch that repeats it, or 0.
	requestedAt int64
	lastBatch   uint64
	// overlaps and transfer are as in pointHeader.
	overlaps bool
	transfer timeoutTransfer
	// added and ended are the changes that the next restore point makes to tableTimeouts.
	added, ended []timeout
}

func (l *timeoutList) nextDeadline() int64 {
	if len(l.timeouts) == 0 {
		return never
	}
	return l.timeouts[0].deadline
}

// renews reports whether the create of a new instance would request a timeout again.
func (l *timeoutList) renews(t timeout) bool {
	return replaces(protocol.Answer{Timeouts: l.initial, ReadTime: l.initialReadTime}, t.delay)
}

// replaces reports whether the requests of a create or restore stand for an earlier timeout. A guest that
// asks to be called at once, or reads the clock, is taken to derive all its timeouts from its state.
func replaces(answer protocol.Answer, delay int64) bool {
	return slices.ContainsFunc(answer.Timeouts, func(request protocol.Timeout) bool {
		return request.Delay == delay || request.Delay <= 0 || answer.ReadTime
	})
}

// renewalKey returns a subkey of tableTimeouts that follows all handles.
func renewalKey(request int) []byte { return numberKey(1<<63 | uint64(request)) }

// noteEnded must be called for each timeout that leaves the list.
func (l *timeoutList) noteEnded(t timeout) {
	if !l.renews(t) {
		l.ended = append(l.ended, t)
		l.unrenewed--
	}
	if t.inherited {
		l.inherited--
	}
}

// insertTimeout adds a timeout to an instance, and sets its deadline.
func (m *machine) insertTimeout(g *instance, t timeout) {
	t.deadline = after(t.requestedAt, t.delay)
	if m.config.Pacing != Paced {
		t.deadline = max(t.deadline, after(m.startedAt, min(t.delay, int64(restoreGrace))))
	}
	place := sort.Search(len(g.timeouts), func(i int) bool { return g.timeouts[i].deadline > t.deadline })
	g.timeouts = slices.Insert(g.timeouts, place, t)
	g.requestedAt = t.requestedAt
	if !g.renews(t) {
		g.unrenewed++
	}
	m.usesTimeouts = true
}

// restoreTimeouts schedules the timeouts that a new instance has requested, and the others of its predecessor.
func (m *machine) restoreTimeouts(s *stateful.Step, k *key, c *creation) {
	g, now := k.guest, c.now.NS()
	g.initial, g.initialReadTime, g.overlaps = c.answer.Timeouts, c.answer.ReadTime, k.point.overlaps
	g.transfer = k.point.transfer

	for i, request := range g.initial {
		// A guest that has read the clock may have computed its delay from that. Any other continues the
		// wait of its predecessor.
		t := timeout{handle: request.Handle, requestedAt: c.at, delay: request.Delay}
		previous, _ := s.State.Get(k.branch, tableTimeouts, renewalKey(i))
		switch {
		case c.answer.ReadTime:
			t.requestedAt, g.unrepeatable = now, true
		case !k.point.timed:
		case t.delay > 0 && len(previous) == 2*stateful.WordSize:
			t.requestedAt = min(stateful.Word(previous, 0), now)
		default:
			t.requestedAt = min(k.point.requestedAt, now)
		}
		m.warnOfLag(c.answer.ReadTime, c.at, now)
		m.insertTimeout(g, t)
		g.added = append(g.added, t)
	}
	if !k.point.timed {
		return
	}

	s.State.Scan(k.branch, tableTimeouts, nil, renewalKey(0), false, func(subkey, value []byte) bool {
		if len(subkey) != 8 || len(value) != 2*stateful.WordSize {
			s.Err = stateful.ErrMalformed
			return false
		}
		m.insertTimeout(g, timeout{
			handle: int64(binary.BigEndian.Uint64(subkey)), requestedAt: min(stateful.Word(value, 0), now),
			delay: stateful.Word(value, 1), inherited: true,
		})
		g.inherited++
		return true
	})
}

// renewFromRestore replaces inherited timeouts with those that a guest has requested in restore. If n
// requests have the same delay, they continue the last n waits with that delay, oldest first.
func (m *machine) renewFromRestore(g *instance, c *creation) {
	if len(c.restored.Timeouts) == 0 {
		return
	}
	waits := make(map[int64][]int64) // their starts, by delay
	for _, t := range g.timeouts {
		waits[t.delay] = append(waits[t.delay], t.requestedAt)
	}
	for _, starts := range waits {
		slices.Sort(starts)
	}
	remaining := make(map[int64]int) // requests, by delay
	for _, request := range c.restored.Timeouts {
		remaining[request.Delay]++
	}

	for _, request := range c.restored.Timeouts {
		t := timeout{handle: request.Handle, requestedAt: c.at, delay: request.Delay}
		if c.restored.ReadTime {
			t.requestedAt = c.now.NS()
		}
		if starts := waits[t.delay]; len(starts) > 0 {
			t.requestedAt = starts[max(0, len(starts)-remaining[t.delay])]
		}
		remaining[t.delay]--
		m.warnOfLag(c.restored.ReadTime, c.at, c.now.NS())
		m.insertTimeout(g, t)
		g.added = append(g.added, t)
	}
	g.remove(func(t timeout) bool { return t.inherited && replaces(c.restored, t.delay) })
}

// addTimeouts schedules the timeouts that a guest has requested in a callback.
func (m *machine) addTimeouts(k *key, c *callback) error {
	g, now := k.guest, c.now.NS()
	if c.op == protocol.OpTimeout || len(c.answer.Timeouts)+len(g.timeouts) > 0 {
		m.warnOfLag(c.answer.ReadTime, c.at, now)
	}
	g.unrepeatable = g.unrepeatable || c.answer.ReadTime
	if len(c.answer.Timeouts) > 0 {
		g.dropDuplicates(c)
	}
	for _, request := range c.answer.Timeouts {
		t := timeout{handle: request.Handle, requestedAt: c.at, delay: request.Delay}
		g.lastBatch = c.firstToken
		if c.answer.ReadTime {
			t.requestedAt, g.lastBatch = now, 0
		}
		g.unrepeatable = g.unrepeatable || c.op != protocol.OpBatch
		if c.op == protocol.OpTimeout && t.delay <= 0 { // a chain of these must not stop time
			t.requestedAt, t.delay = max(c.at, now), 1
		}
		m.insertTimeout(g, t)
		g.added = append(g.added, t)
		if !g.renews(t) {
			c.unrenewed = append(c.unrenewed, t)
		}
	}
	limit := max(minTimeoutLimit, m.config.Plan.MaxMemory/bytesPerTimeout)
	if uint64(len(g.timeouts)) > limit {
		return fault.New(fault.WasmOutput, "invoker", ident.Ref{}, fmt.Sprintf(
			"the guest has more than %d pending timeouts; raise MAX MEMORY, or request fewer", limit), nil)
	}
	return nil
}

// dropDuplicates removes the timeouts that exist twice because a guest does not expect inherited ones. It is
// called for a callback with requests, before those are added.
func (l *timeoutList) dropDuplicates(c *callback) {
	l.overlaps = l.overlaps || c.op == protocol.OpBatch && l.unrenewed > l.inherited
	switch {
	case c.seenRows > 0: // a redelivered batch repeats its requests
		l.remove(func(t timeout) bool { return t.inherited && t.requestedAt == c.at })
	case c.timeout.inherited && !l.overlaps && !l.transfer.exact:
		// A periodic timeout continues, but a batch has restarted it.
		l.remove(func(t timeout) bool { return !t.inherited && !l.renews(t) || t.delay == c.timeout.delay })
	}
}

func (l *timeoutList) remove(match func(timeout) bool) {
	for _, t := range l.timeouts {
		if match(t) {
			l.noteEnded(t)
		}
	}
	l.timeouts = slices.DeleteFunc(l.timeouts, match)
}

// storeTimeouts updates tableTimeouts for a new restore point, and returns the timeouts' part of its header.
func (k *key) storeTimeouts(state keyed.State) pointHeader {
	g := k.guest
	h := pointHeader{
		timed: len(g.timeouts) > 0, requestedAt: g.requestedAt, overlaps: g.overlaps, lastHandle: k.point.lastHandle,
		transfer: g.transfer,
	}
	for _, t := range g.added {
		value := stateful.AppendWords(nil, t.requestedAt, t.delay)
		if !g.renews(t) {
			state.Put(k.branch, tableTimeouts, numberKey(uint64(t.handle)), value)
			h.lastHandle = t.handle
		}
		for i, request := range g.initial {
			if request.Delay == t.delay {
				state.Put(k.branch, tableTimeouts, renewalKey(i), value)
			}
		}
	}
	for _, t := range g.ended {
		state.Delete(k.branch, tableTimeouts, numberKey(uint64(t.handle)))
	}
	repeatsBatch := g.sequences[g.lastBatch] != nil // it is held, so a successor gets it again
	movesDeadline := g.initialReadTime && len(g.initial) > 0
	transfers := g.transfer.exact && g.unrenewed <= maxEvictedTimeouts
	h.renewable = (g.unrenewed == 0 || repeatsBatch || transfers) && !movesDeadline
	g.added, g.ended = g.added[:0], g.ended[:0]
	return h
}

func deleteTimeouts(state keyed.State, b keyed.Branch) {
	state.ScanKeys(b, tableTimeouts, nil, func(subkey, _ []byte) bool {
		state.Delete(b, tableTimeouts, subkey)
		return true
	})
}

// fireTimeout calls the guest of a key for its earliest timeout.
func (m *machine) fireTimeout(s *stateful.Step, k *key) {
	g := k.guest
	t := g.timeouts[0]
	g.timeouts = g.timeouts[1:]
	g.noteEnded(t)
	m.call(s, k, &callback{op: protocol.OpTimeout, timeout: t, at: m.arrivalTime(s, t.deadline)})
}

// checkInherited marks the view if a guest does not seem to know an inherited timeout. One that keeps
// failing is dropped, so that it does not block its key.
func (m *machine) checkInherited(s *stateful.Step, k *key, c *callback) {
	switch {
	case c.err == nil:
		if !k.guest.transfer.doubtful {
			return
		}
		if _, before := readPoint(s, k.branch); !c.recognizes(before) {
			s.Losses = append(s.Losses, loss.Event{
				Kind: loss.MissedChange, Count: 1,
				Cause: "a guest of " + m.name() + " was restarted, and may have ignored a timeout; " + renewalHint,
			})
		}
	case m.keepsFailing(k, c.err):
		s.State.Delete(k.branch, tableTimeouts, numberKey(uint64(c.timeout.handle)))
		s.Losses = append(s.Losses, loss.Event{
			Kind: loss.MissedChange, Count: 1, Cause: "a guest of " + m.name() + " kept failing in a timeout, which was dropped",
		})
	}
}

// after adds a delay to a time. A negative delay counts as 0, and the result of an overflow is never.
func after(at, delay int64) int64 {
	delay = max(delay, 0)
	return min(at, never-delay) + delay
}
