// SPDX-License-Identifier: Apache-2.0

package wasmproc

// An awaitedTimeout is the last pending timeout of an instance that would be lost for good with it.
//
// Timeouts are not stored. Most need not be, because a new instance requests them again:
//
//   - A guest that requests one in nervix_init does so in every instance.
//   - A guest that requests one for rows that it holds gets those rows again, or has emitted them.
//
// Any other timeout is awaited. For example, a guest acknowledges a heartbeat, and requests a timeout to
// report a minute of silence. After a failover, that report never comes.
type awaitedTimeout struct {
	// last is the awaited timeout, and requested the last one that the current work has requested.
	// Handles are positive, so the zero deadline stands for none.
	last, requested deadline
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
	if !holdsRows && !a.requestsInInit {
		a.last = later(a.last, a.requested)
	}
	a.requested = deadline{}
	if waiting := a.last.handle != 0; waiting != s.metrics.waiting.Load() {
		s.metrics.waiting.Store(waiting)
		s.p.waitingChanges.Add(1)
	}
}
