// SPDX-License-Identifier: Apache-2.0

package wasmproc

import (
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator"
)

// turn is the scheduling state of a branch. While work is in progress or due, the branch is held, so
// that the runtime passes it no batch. Work that completes within Handle needs no hold.
type turn struct {
	held       bool
	blocked    int  // publications that wait for room
	posted     bool // a task of the branch waits in its lane
	queueClass queueClass
	waiting    [queueClasses]bool // it is in that queue; guarded by the queue's lock

	pause    *Pause // that selects it
	stopping bool   // the pause waits for it
	revive   bool   // its instance was retired, and the successor is due
	restore  bool   // its checkpoint is read, and it is queued to create its instance
	flush    bool   // a flush was asked for

	now      vtime.Logical // of the work in progress
	finished bool
}

// Account implements lanes.ChargedTask.
func (s *state) Account() *lanes.Account { return s.p.Node().Account() }

// Run begins the next work of the branch. It implements lanes.Task.
func (s *state) Run(l *lanes.Lane) {
	s.turn.posted = false
	s.p.pollQueues(l)
	if s.turn.restore && !s.closed {
		// The wait may have been long, and the guest must not see a stale time.
		if snapshot, err := s.p.config.Clock.Snapshot(); err == nil {
			s.turn.now = snapshot.Now
		}
		s.admitRestore(l)
		return
	}
	s.next(l)
}

// next begins one piece of work if the branch is free and there is some.
func (s *state) next(l *lanes.Lane) {
	if s.closed || !s.m.free() || s.turn.blocked > 0 {
		return // the end of what it does asks again
	}
	w, some := s.pick()
	if !some {
		s.rest(l)
		return
	}
	if !s.p.ready(s.turn.queueClass) {
		s.hold()
		s.p.enqueue(l, s)
		return
	}
	snapshot, err := s.p.config.Clock.Snapshot()
	if err != nil {
		s.skip(l, w, err)
		return
	}
	s.turn.now = snapshot.Now
	switch w {
	case workInput:
		s.pending.Take()
	case workFlush:
		s.turn.flush = false
	case workRevive:
		s.turn.revive = false
	}
	s.advance(l, event{kind: evWork, work: w, now: l.Now()})
	if !s.closed && !s.m.free() {
		s.hold()
	}
}

func (s *state) pick() (w work, some bool) {
	switch {
	case s.turn.pause != nil:
		return s.pickBeforePause()
	case s.turn.revive:
		return workRevive, true
	case s.instance.timeouts.due:
		return workTimeout, true
	case s.pending.Queued():
		return workInput, true
	default:
		return workFlush, s.turn.flush
	}
}

// skip ends work that cannot run because the clock cannot be read.
func (s *state) skip(l *lanes.Lane, w work, err error) {
	switch w {
	case workInput:
		s.pending.FailQueue(err)
	case workFlush:
		s.turn.flush = false
	case workRevive:
		s.turn.revive = false
	case workTimeout:
		s.instance.timeouts.due = false
		l.Arm(&s.instance.timeouts.timer, clockRetry, (*alarm)(s))
	}
	s.proceed(l)
}

// finish ends a piece of work.
func (s *state) finish(l *lanes.Lane) {
	s.storage.dump, s.storage.saved = nil, operator.Checkpoint{}
	s.turn.queueClass = queueClassAfter(s.trouble.failure)
	if s.m.failed == 0 {
		s.trouble.failure, s.trouble.revision = nil, 0
	}
	if s.m.phase == ended {
		s.close(l)
		return
	}
	s.pending.Finish()
	if s.pending.Ledger != nil {
		held := s.pending.Ledger.Live()
		put(&s.metrics.held, uint64(held))
		s.updateAwaited(held > 0)
	}
	s.proceed(l)
}

// proceed schedules the next work as a separate task, so that the branches of a lane take turns.
func (s *state) proceed(l *lanes.Lane) {
	if s.closed {
		return
	}
	if !s.m.free() || s.turn.blocked > 0 {
		s.hold()
		return
	}
	if _, some := s.pick(); !some {
		s.rest(l)
		return
	}
	s.hold()
	if !s.turn.posted {
		s.turn.posted = true
		l.Post(s)
	}
}

// hold keeps the runtime from giving the branch another batch.
func (s *state) hold() {
	if !s.turn.held {
		s.turn.held = true
		s.p.active.Add(1)
		s.b.Park()
	}
}

func (s *state) unhold(l *lanes.Lane) {
	if s.turn.held {
		s.turn.held = false
		s.b.Unpark(l)
		s.p.active.Add(-1)
	}
}

// Park implements runtime.Holder.
func (s *state) Park() { s.turn.blocked++ }

// Unpark implements runtime.Holder.
func (s *state) Unpark(l *lanes.Lane) {
	s.turn.blocked--
	if s.closed {
		s.unhold(l)
		return
	}
	s.proceed(l)
}

// quiet reports whether nothing runs, waits or is due. The guest may hold inputs.
func (s *state) quiet() bool {
	return s.closed || s.m.free() && s.m.phase != resetting && !s.turn.held && s.turn.blocked == 0 &&
		!s.pending.Queued() && !s.instance.timeouts.due
}
