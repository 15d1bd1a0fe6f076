// SPDX-License-Identifier: Apache-2.0

package wasmproc

import (
	"container/heap"
	"fmt"
	"time"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// clockRetry is the pause before a deadline is looked at again while the domain clock cannot be read.
const clockRetry = 50 * time.Millisecond

// timeouts are those of one instance, earliest first. Deadlines are domain time; the lane's timer only
// guesses when they come.
type timeouts struct {
	heap  deadlines
	timer lanes.Timer
	due   bool // the earliest was reached

	awaited awaitedTimeout
	counted bool // the branch is one of Processor.awaiting
}

type deadline struct {
	at     vtime.Logical
	handle int64
}

// deadlines is a heap; equal instants go by handle.
type deadlines []deadline

func (d deadlines) Len() int { return len(d) }
func (d deadlines) Less(i, j int) bool {
	return d[i].at.Before(d[j].at) || d[i].at == d[j].at && d[i].handle < d[j].handle
}
func (d deadlines) Swap(i, j int) { d[i], d[j] = d[j], d[i] }
func (d *deadlines) Push(x any)   { *d = append(*d, x.(deadline)) }
func (d *deadlines) Pop() any {
	last := (*d)[len(*d)-1]
	*d = (*d)[:len(*d)-1]
	return last
}

// ask schedules the timeouts that the guest requested at now. A delay of zero or less is due at once,
// and one that overflows the clock never expires.
func (s *state) ask(now vtime.Logical, asked []protocol.Timeout) error {
	if err := checkTimeouts(len(s.instance.timeouts.heap) + len(asked)); err != nil {
		return err
	}
	for _, t := range asked {
		at, err := now.Add(time.Duration(max(0, t.Delay)))
		if err != nil {
			at = vtime.LogicalFromNS(1<<63 - 1)
		}
		next, awaited := deadline{at, t.Handle}, &s.instance.timeouts.awaited
		heap.Push(&s.instance.timeouts.heap, next)
		awaited.requested = later(awaited.requested, next)
		s.p.timeouts.Add(1)
	}
	return nil
}

// arm sets the timer for the earliest deadline, or notes that it was reached.
func (s *state) arm(l *lanes.Lane) {
	t := &s.instance.timeouts
	if t.due || len(t.heap) == 0 {
		l.Disarm(&t.timer)
		return
	}
	left, err := s.p.config.Clock.Until(t.heap[0].at)
	if err != nil {
		left = clockRetry
	}
	if left <= 0 {
		t.due = true
		l.Disarm(&t.timer)
		return
	}
	l.Arm(&t.timer, left, (*alarm)(s))
}

// alarm is what the timer runs; it is the state itself, so that arming allocates nothing.
type alarm state

// Run implements lanes.Task.
func (a *alarm) Run(l *lanes.Lane) {
	s := (*state)(a)
	if s.closed {
		return
	}
	s.arm(l)
	if s.instance.timeouts.due && s.m.free() {
		s.proceed(l)
	}
}

// nextDue takes the deadline that was reached.
func (s *state) nextDue() (handle int64) {
	t := &s.instance.timeouts
	t.due = false
	s.p.timeouts.Add(-1)
	reached := heap.Pop(&t.heap).(deadline)
	t.awaited.pendingAtCallback = t.awaited.last.handle != 0
	if reached == t.awaited.last {
		t.awaited.last = deadline{}
	}
	return reached.handle
}

// forget drops all timeouts with their instance.
func (s *state) forget(l *lanes.Lane) {
	l.Disarm(&s.instance.timeouts.timer)
	s.p.timeouts.Add(-int64(len(s.instance.timeouts.heap)))
	s.instance.timeouts.heap, s.instance.timeouts.due = nil, false
	s.instance.timeouts.awaited = awaitedTimeout{}
	s.updateAwaited(false)
}

// checkTimeouts fails with wasm.output if one instance may not have so many pending timeouts.
func checkTimeouts(pending int) error {
	if pending <= maxTimeouts {
		return nil
	}
	text := fmt.Sprintf("the guest has more than %d pending timeouts", maxTimeouts)
	return fault.New(fault.WasmOutput, "wasmproc.ask", ident.Ref{}, text, nil)
}
