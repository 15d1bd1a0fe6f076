// SPDX-License-Identifier: Apache-2.0

package wasmproc

import "github.com/nervix-go/nervix/host/kernel/loss"

// An awaitedTimeout is the last pending timeout of an instance that would be lost for good with it.
//
// Timeouts are not stored. Most need not be, because a new instance requests them again:
//
//   - A guest that requests one in nervix_init does so in every instance.
//   - A guest that requests one for rows that it holds gets those rows again, or has emitted them.
//
// Any other timeout is awaited. For example, a guest acknowledges a heartbeat, and requests a timeout to
// report a minute of silence. After a failover or an eviction, that report never comes.
type awaitedTimeout struct {
	// last is the awaited timeout, and requested the last one that the current work has requested.
	// Handles are positive, so the zero deadline stands for none.
	last, requested deadline
	// repeats is set if last was requested by an earlier timeout. Such a series ends only with its branch.
	repeats bool
	// pendingAtCallback is set if there was an awaited timeout when the latest timeout callback began.
	pendingAtCallback bool
	// requestsInInit is set if the instance has requested a timeout in nervix_init.
	requestsInInit bool
}

// later returns the deadline that is reached last. Either may be zero.
func later(a, b deadline) deadline {
	if a.handle == 0 || b.handle != 0 && !b.at.Before(a.at) {
		return b
	}
	return a
}

// updateAwaited ends a piece of work, and publishes whether the branch has an awaited timeout.
func (s *state) updateAwaited(holdsRows bool) {
	a := &s.instance.timeouts.awaited
	if next := later(a.last, a.requested); next != a.last && !holdsRows && !a.requestsInInit {
		a.last, a.repeats = next, s.m.work == workTimeout
	}
	a.requested = deadline{}

	awaits := a.last.handle != 0
	if awaits == s.instance.timeouts.counted {
		return
	}
	s.instance.timeouts.counted = awaits
	var firstOrLast bool
	if awaits {
		firstOrLast = s.p.awaiting.Add(1) == 1
	} else {
		firstOrLast = s.p.awaiting.Add(-1) == 0
	}
	if firstOrLast {
		select {
		case s.p.awaitedChanged <- struct{}{}:
		default:
		}
	}
}

// AwaitsTimeouts reports whether any guest has a timeout that a new instance would not request again.
// That has no meaning once the processor has ended, and so has discarded its guests.
func (p *Processor) AwaitsTimeouts() (awaits, ended bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.awaiting.Load() > 0, p.mu.ending != nil
}

// AwaitedChanged returns a channel that has a value after the result of AwaitsTimeouts has changed.
func (p *Processor) AwaitedChanged() <-chan struct{} { return p.awaitedChanged }

// markEvictedTimeout marks the readers of a branch that is evicted before its awaited timeout.
func (s *state) markEvictedTimeout() {
	if a := s.instance.timeouts.awaited; a.last.handle != 0 && !a.repeats {
		s.markLostTimeout("a branch was evicted before the timeout of its guest; raise its TTL or MAX INSTANCES")
	}
}

// markFailedTimeout marks the readers of a branch whose timeout callback has failed while it had an awaited timeout.
// Unlike a row, a timeout is not delivered again. It must be called before the machine handles e.
func (s *state) markFailedTimeout(e event) {
	if e.kind != evReturned || s.m.work != workTimeout || !s.instance.timeouts.awaited.pendingAtCallback {
		return
	}
	failed := e.outcome == rejected || e.outcome == invalid || e.outcome == lost || e.outcome == faulty
	if failed && s.m.log && !e.reset {
		s.markLostTimeout("a guest failed in a timeout, which is not repeated")
	}
}

func (s *state) markLostTimeout(cause string) {
	if losses := s.p.config.Losses; losses != nil {
		update := loss.Update{Op: loss.Add, Event: loss.Event{Kind: loss.MissedChange, Count: 1, Cause: cause}}
		losses.Record(s.p.plan.Ref, update, func() {}) // no acknowledgement depends on it
	}
}
