// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// maxTickGap is the longest time between two calls of Hub.Tick in a process that was not suspended. After a
// longer one, the sources get as long again to show their backlog.
const maxTickGap = int64(time.Second)

// health tracks the delays that the lag of a source does not show: a suspended process and stalled relays.
type health struct {
	// tickedAt is the time of the last Tick, and resumedAt that of the last one that came late. Both are 0
	// before the first.
	tickedAt, resumedAt atomic.Int64
	stalled             atomic.Pointer[[]ident.Name]
}

// Tick records that the execution is running, and which of its relays admit no rows. It must be called
// several times a second.
func (h *Hub) Tick(stalled []ident.Name) {
	now := h.Now()
	if h.health.missedTick(now) {
		h.health.resumedAt.Store(now)
	}
	h.health.tickedAt.Store(now)
	h.health.stalled.Store(&stalled)
}

func (h *health) missedTick(now int64) bool {
	last := h.tickedAt.Load()
	return last != 0 && now-last > maxTickGap
}

// suspended reports whether the process was suspended within the last maxTickGap. The lags of the sources
// are then out of date. It reads tickedAt first, which Tick writes last.
func (h *health) suspended(now int64) bool {
	if h.missedTick(now) {
		return true
	}
	resumed := h.resumedAt.Load()
	return resumed != 0 && resumed <= now && now-resumed <= maxTickGap
}

// Lag implements origin.Upstream. An operator that only generators feed has no source that could lag.
func (v *view) Lag() origin.Lag {
	s, health := v.hub.current(), &v.hub.health
	if v.hub.Now != nil && health.suspended(v.hub.Now()) {
		return origin.Unreachable
	}
	var greatest origin.Lag
	mayWait := false
	for _, source := range s.expirySources.At(v.operator.Ref) {
		lag := s.lag(source.task)
		if lag == origin.Behind && source.mayWait {
			lag = origin.CaughtUp
		}
		greatest, mayWait = max(greatest, lag), mayWait || source.mayWait
	}

	// Backpressure need not reach a source: an operator in between may buffer or store the rows.
	feed, stalled := s.ByOperator.At(v.operator.Ref), health.stalled.Load()
	onTheWay := func(relay ident.Name) bool { return feed.ExpiryRelays[relay] }
	if feed != nil && stalled != nil && !mayWait && slices.ContainsFunc(*stalled, onTheWay) {
		greatest = max(greatest, origin.Behind)
	}
	return cmp.Or(greatest, origin.CaughtUp)
}

// backlogGrace is how long a source may take to show its backlog after it has connected.
const backlogGrace = int64(time.Second)

// CaughtUp implements origin.Upstream.
func (v *view) CaughtUp() bool {
	if v.sourcesFinished() {
		return true
	}
	lag := v.Lag()
	if lag == origin.Unreachable {
		v.reachableAt.Store(0)
		return false
	}
	simulated := v.hub.health.tickedAt.Load() == 0
	if simulated || lag == origin.Finished {
		return lag <= origin.CaughtUp
	}
	now, since := v.hub.Now(), v.reachableAt.Load()
	if since == 0 || since > now+backlogGrace { // the clock can be set back
		v.reachableAt.Store(now)
		return false
	}
	return lag == origin.CaughtUp && now-since >= backlogGrace
}

// sourcesFinished reports whether all sources are local and have ended. Their lag shows that only later.
func (v *view) sourcesFinished() bool {
	s := v.hub.current()
	for _, ingestor := range s.expirySources.At(v.operator.Ref) {
		source := s.sources[ingestor.task]
		if source == nil || !source.ended() {
			return false
		}
	}
	return true
}

// ended reports whether all rows of a finite source have been acknowledged.
func (s *Source) ended() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !slices.ContainsFunc(s.readers, func(r *Reader) bool { return !r.shared.finished })
}

// expirySource is a subtask of one of model.Feed.ExpirySources.
type expirySource struct {
	task    ident.Task
	mayWait bool
}

// lag returns the lag of a subtask of an ingestor in any shard.
func (s *hubState) lag(task ident.Task) origin.Lag {
	r := s.remotes[task]
	if r == nil {
		return s.LagOf(task)
	}
	return cmp.Or(r.answer().Lag, origin.Unreachable)
}

// phase returns the phase of a source with the given lag. finished means that all its rows are acknowledged.
func (s *Source) phase(now int64, finished bool, lag origin.Lag) origin.Phase {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case finished:
		return origin.Exhausted
	case !slices.ContainsFunc(s.readers, func(r *Reader) bool { return !r.shared.awaitsClock }):
		return origin.Quiescent
	case s.config.Finite || lag > origin.CaughtUp:
		return origin.Loading
	case s.hold(new(origin.Progress), now, origin.Idleness{Timeout: quietPeriod}):
		return origin.Streaming
	}
	return origin.Quiescent
}

// quietPeriod is how long a source must be without rows to be quiescent. A source that has just opened
// may not have announced its partitions yet.
const quietPeriod = 500 * time.Millisecond

// IsAhead reports whether each partition with unread rows has passed domain time now.
func (s *Source) IsAhead(now int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	var p origin.Progress
	return s.hold(&p, now, origin.Idleness{}) && p.Time > now
}

// AwaitClock records whether a paced table has stopped reading because its next rows are early. They are then
// no backlog.
func (r *Reader) AwaitClock(waiting bool) { r.update(func(*Source) { r.shared.awaitsClock = waiting }) }
