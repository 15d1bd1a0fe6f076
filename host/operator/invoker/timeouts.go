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
	handle, requestedAt, delay int64
	// deadline is its dueAt, or later after a restart; see restoreGrace.
	deadline int64
	// lateness is how late the timeout was that requested this one, if one did. It is not stored.
	lateness int64
	// inherited means that another instance requested it, before a fallback.
	inherited bool
}

func (t timeout) dueAt() int64 { return after(t.requestedAt, t.delay) }

// timeoutList has the timeouts of an instance.
type timeoutList struct {
	// timeouts is sorted by dueAt, and then by handle. They fire in this order, so one that a restart
	// has postponed also delays those behind it.
	timeouts []timeout
	// requestedAt is that of the newest request.
	requestedAt int64
	// firedDueAt is the dueAt of the timeout that fired last.
	firedDueAt int64
	// startsTimeouts means that the guest has requested one in create or restore.
	startsTimeouts bool
	// added and ended are the changes that tableTimeouts lacks.
	added, ended []timeout
}

func (l *timeoutList) nextDeadline() int64 {
	if len(l.timeouts) == 0 {
		return never
	}
	return l.timeouts[0].deadline
}

// countDue returns the number of timeouts whose dueAt is at most at.
func (l *timeoutList) countDue(at int64) int {
	return sort.Search(len(l.timeouts), func(i int) bool { return l.timeouts[i].dueAt() > at })
}

// overtakes reports whether a pending timeout precedes a new one only because of its lateness.
func (l *timeoutList) overtakes(t timeout) bool {
	onTime := t.dueAt() - t.lateness
	between := l.timeouts[l.countDue(onTime):l.countDue(t.dueAt())]
	return slices.ContainsFunc(between, func(other timeout) bool { return other.dueAt()-other.lateness > onTime })
}

// insertTimeout adds a timeout to an instance, and sets its deadline.
func (m *machine) insertTimeout(g *instance, t timeout) {
	t.deadline = t.dueAt()
	if m.config.Pacing != Paced {
		t.deadline = max(t.deadline, after(m.startedAt, min(t.delay, int64(restoreGrace))))
	}
	place := g.countDue(t.dueAt())
	g.timeouts = slices.Insert(g.timeouts, place, t)
	g.requestedAt = t.requestedAt
	m.usesTimeouts = true
}

// loadTimeouts adds to a new instance the stored timeouts whose handles are below a limit.
func (m *machine) loadTimeouts(s *stateful.Step, k *key, below uint64) {
	if !k.point.timed || below == 0 {
		return
	}
	s.State.Scan(k.branch, tableTimeouts, nil, numberKey(below), false, func(subkey, value []byte) bool {
		if len(subkey) != 8 || len(value) != 2*stateful.WordSize {
			s.Err = stateful.ErrMalformed
			return false
		}
		m.insertTimeout(k.guest, timeout{
			handle: int64(binary.BigEndian.Uint64(subkey)), requestedAt: min(stateful.Word(value, 0), s.Now.NS()),
			delay: stateful.Word(value, 1), inherited: k.fallback,
		})
		return true
	})
}

// addInitialTimeouts schedules the timeouts that a guest has requested in create and restore. If there
// are none, it inherits those that have been pending since its state was saved.
func (m *machine) addInitialTimeouts(s *stateful.Step, k *key, c *creation) {
	g := k.guest
	m.addRequests(g, protocol.OpInit, c.answer, c.at, c.now.NS())
	m.addRequests(g, protocol.OpRestore, c.restored, c.at, c.now.NS())
	g.startsTimeouts = len(g.timeouts) > 0
	if !g.startsTimeouts {
		m.loadTimeouts(s, k, k.point.savedHandle)
		g.added = slices.Clone(g.timeouts)
	}
}

// addRequests schedules the timeouts of an operation that was due at the time at.
func (m *machine) addRequests(g *instance, op protocol.Op, answer protocol.Answer, at, now int64) {
	if op == protocol.OpTimeout || len(answer.Timeouts)+len(g.timeouts) > 0 {
		m.warnOfLag(answer.ReadTime, at, now)
	}
	for _, request := range answer.Timeouts {
		t := timeout{handle: request.Handle, requestedAt: at, delay: request.Delay}
		if answer.ReadTime { // the guest may have computed its delay from the clock
			t.requestedAt = now
		}
		if op == protocol.OpTimeout && t.delay <= 0 { // a chain of these must not stop time
			t.requestedAt, t.delay = max(at, now), 1
		}
		if op == protocol.OpTimeout {
			t.lateness = max(t.requestedAt-g.firedDueAt, 0)
			if g.overtakes(t) {
				m.reordered++
			}
		}
		m.insertTimeout(g, t)
		g.added = append(g.added, t)
	}
}

// reorderedKey, in tableChangeCounters, has a key group's part of RunnerStatus.ReorderedTimers.
var reorderedKey = []byte{1}

func storedReordered(state keyed.State) (count uint64) {
	for group := range keyed.Groups {
		if value, ok := state.Get(keyed.Shared(uint8(group)), tableChangeCounters, reorderedKey); ok {
			count += uint64(stateful.Word(value, 0))
		}
	}
	return count
}

// addTimeouts schedules the timeouts that a guest has requested in a callback.
func (m *machine) addTimeouts(state keyed.State, k *key, c *callback) error {
	g, before := k.guest, m.reordered
	m.addRequests(g, c.op, c.answer, c.at, c.now.NS())
	if m.reordered > before {
		value, _ := state.Update(keyed.Shared(k.branch.Group()), tableChangeCounters, reorderedKey, stateful.WordSize)
		stateful.PutWord(value, 0, stateful.Word(value, 0)+int64(m.reordered-before))
	}
	limit := max(minTimeoutLimit, m.config.Plan.MaxMemory/bytesPerTimeout)
	if uint64(len(g.timeouts)) > limit {
		return fault.New(fault.WasmOutput, "invoker", ident.Ref{}, fmt.Sprintf(
			"the guest has more than %d pending timeouts; raise MAX MEMORY, or request fewer", limit), nil)
	}
	return nil
}

// storeTimeouts brings tableTimeouts up to date.
func (k *key) storeTimeouts(state keyed.State) {
	g := k.guest
	for _, t := range g.added {
		state.Put(k.branch, tableTimeouts, numberKey(uint64(t.handle)), stateful.AppendWords(nil, t.requestedAt, t.delay))
	}
	for _, t := range g.ended {
		state.Delete(k.branch, tableTimeouts, numberKey(uint64(t.handle)))
	}
	g.added, g.ended = g.added[:0], g.ended[:0]
}

// fireTimeout calls the guest of a key for its earliest timeout.
func (m *machine) fireTimeout(s *stateful.Step, k *key) {
	g := k.guest
	t := g.timeouts[0]
	g.timeouts, g.firedDueAt = g.timeouts[1:], t.dueAt()
	g.ended = append(g.ended, t)
	m.call(s, k, &callback{op: protocol.OpTimeout, timeout: t, at: m.arrivalTime(s, t.deadline)})
}

// dropTimeout deletes a timeout that keeps failing, so that it does not block its key.
func (m *machine) dropTimeout(s *stateful.Step, k *key, t timeout) {
	s.State.Delete(k.branch, tableTimeouts, numberKey(uint64(t.handle)))
	s.Losses = append(s.Losses, loss.Event{
		Kind: loss.MissedChange, Count: 1, Cause: "a guest of " + m.name() + " kept failing in a timeout, which was dropped",
	})
}

// after adds a delay to a time. A negative delay counts as 0, and the result of an overflow is never.
func after(at, delay int64) int64 {
	delay = max(delay, 0)
	return min(at, never-delay) + delay
}
