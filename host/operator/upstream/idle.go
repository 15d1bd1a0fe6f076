// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"math"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// noProducers is the progress from which mergeTimes starts.
var noProducers = origin.Progress{Time: origin.NoTime, Idle: true}

// mergeTimes adds a producer to the progress of others. The least time of the active producers counts.
// If none is active, the greatest time counts.
func mergeTimes(merged, p origin.Progress) origin.Progress {
	if !p.Known {
		p.Time = origin.NoTime
	}
	ticking := merged.Ticking || p.Ticking
	switch {
	case !p.Idle && (merged.Idle || p.Time < merged.Time):
		merged = p
	case p.Idle && merged.Idle && p.Time >= merged.Time:
		merged = p
	}
	merged.Ticking = ticking
	return merged
}

// tableProgress is progress under the IDLE TIMEOUT of the source's table, which is zero if it has none.
// That replaces the default timeout of an operator, but not a written one.
func (s *Source) tableProgress(table model.TimedTable, now int64, idle origin.Idleness) origin.Progress {
	if table.IdleTimeout > 0 && idle.Timeout > 0 && !idle.Written {
		idle.Timeout, idle.Written = table.IdleTimeout, true
	}
	p := s.progress(now, idle)
	if p.Idle && !p.Final && !idle.Written && table.Endless {
		p.SilentTable = string(table.Name)
	}
	return p
}

// Horizon returns the latest plausible event time of a row at domain time now. s may be nil.
func (s *Source) Horizon(now int64) int64 { return origin.Horizon(s.localTime(now)) }

// localTime returns the event time of a row that is made at domain time now.
func (s *Source) localTime(now int64) int64 {
	if s == nil || s.hub == nil {
		return now
	}
	lead := int64(s.hub.current().Tables[s.ingestor].Lead)
	return min(now, math.MaxInt64-lead) + lead
}

// PeerProgress implements origin.Upstream. No operator downstream may stall, so the furthest group counts.
func (v *view) PeerProgress(now int64, idle origin.Idleness) (furthest origin.Progress) {
	n := v.neighbors()
	if n.feed == nil || len(n.feed.Peers) == 0 {
		return furthest
	}
	lateness := int64(n.feed.UpstreamLateness)
	for _, tasks := range n.state.peers.At(v.operator.Ref) {
		p := n.state.mergedProgress(tasks, now, idle)
		p.Time = max(p.Time, math.MinInt64+lateness) - lateness
		if p.Known && (!furthest.Known || p.Time > furthest.Time) {
			furthest = p
		}
	}
	return furthest
}

func (s *hubState) mergedProgress(tasks []ident.Task, now int64, idle origin.Idleness) origin.Progress {
	merged := noProducers
	for _, task := range tasks {
		merged = mergeTimes(merged, s.progress(task, now, idle))
	}
	return merged
}
