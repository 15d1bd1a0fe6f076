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
	if waiting := a.last.handle != 0; waiting != s.metrics.waiting.Load() {
		s.metrics.waiting.Store(waiting)
		s.p.waitingChanges.Add(1)
	}
}

// markEvictedTimeout marks the readers of a branch that is evicted before its awaited timeout.
func (s *state) markEvictedTimeout() {
	a, losses := s.instance.timeouts.awaited, s.p.config.Losses
	if a.last.handle == 0 || a.repeats || losses == nil {
		return
	}
	const cause = "a branch was evicted before the timeout of its guest; raise its TTL or MAX INSTANCES"
	update := loss.Update{Op: loss.Add, Event: loss.Event{Kind: loss.MissedChange, Count: 1, Cause: cause}}
	losses.Record(s.p.plan.Ref, update, func() {}) // no acknowledgement depends on it
}
