// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/model/generations"
)

// replayProgress is guarded by Source.mu.
type replayProgress struct {
	// ReplayTime is as it was when the source was opened. A later one may depend on records that it has yet to read.
	generations.ReplayTime
	// complete is set once all records that existed when the source was opened are acknowledged. active is
	// Source.active at that time.
	complete bool
	active   int64
}

// Replayed records that a replay has had the time to list its partitions, and has reached their ends.
func (r *Reader) Replayed() {
	if !r.shared.replayed {
		r.update(func(*Source) { r.shared.replayed = true })
	}
}

// replayComplete updates and returns replayProgress.complete. The caller holds mu.
func (s *Source) replayComplete() bool {
	if s.replay.complete {
		return true
	}
	if s.assigned == 0 && !s.replay.MayBeEmpty { // the listing may just be slow
		return false
	}
	for _, r := range s.readers {
		if !r.shared.replayed || !r.shared.open || r.shared.failing {
			return false
		}
	}
	for e := s.busy.Front(); e != nil; e = e.Next() {
		if !e.Value.(*partition).reachedEnd {
			return false
		}
	}
	s.replay.complete, s.replay.active = true, s.active
	return true
}

// continueTime raises the progress of a complete replay to that of the view's previous generation. The caller
// holds mu.
func (s *Source) continueTime(p *origin.Progress, now int64) {
	if !s.replay.Known || !s.replayComplete() {
		return
	}

	// If that generation was following the clock, it has done so during the replay too. This one takes over,
	// until the next record arrives.
	table := s.hub.current().Tables[s.ingestor]
	at, limit := s.replay.Reached, s.localTime(now)
	wasIdle := table.IdleTimeout > 0 && !within(s.greatest, table.IdleTimeout, at)
	if wasIdle && s.active == s.replay.active && !s.hold(new(origin.Progress), now, origin.Idleness{}) {
		openedAt := s.readers[0].shared.since
		if openedAt != origin.NoTime && openedAt < now && at < limit {
			at += int64(min(uint64(now-openedAt), uint64(limit-at)))
		}
		p.Ticking = true
	}
	p.Time = max(p.Time, at)
}
