// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"maps"
	"time"

	"github.com/nervix-go/nervix/host/flow/epoch"
)

const (
	tickInterval = 100 * time.Millisecond
	// maxShutWait is how long writers wait for a gate that reports no fault.
	maxShutWait = time.Second
)

// stallTicks returns the number of calls of Shard.Tick after which a gate that has not shut is stalled.
func (g *localGroup) stallTicks() int {
	if g.HasSenders { // their queries expect their rows in the epoch that is closing
		return int(maxSenderWait / tickInterval)
	}
	return int(maxShutWait / tickInterval)
}

// stalled reports whether the member is a gate in epoch.State.Stalled.
func (m *member) stalled() bool {
	_, ok := m.port.group.update.State.Stalled[m.port.name]
	return ok
}

// addStall adds the member to Summary.Unshut or Summary.Changed, if it belongs there.
func (m *member) addStall(s *epoch.Summary) {
	g, name, r := m.port.group, m.port.name, &m.report
	state := g.update.State
	if m.port.Role().Level != 0 {
		// The write log changes with every commit, but its tables show which views that concerns.
		published := state.Phase == epoch.Drain && !state.Loading[name] && r.Round == state.Round
		outdates := len(state.Stalled) > 0 || len(state.Loading) > 0 && len(m.port.operator.Load().Gates) == 0
		written := r.Rows > 0 && g.WritableTables.Has(name)
		if (outdates || written) && published && r.Pending && name != g.WriteLog {
			s.Changed = append(s.Changed, name)
		}
		return
	}

	followed := state.ForGate(name)
	current := r.Round == followed.Round
	switch {
	case followed.Phase != epoch.Shut:
	case current && r.Done:
		if m.stalled() && state.Phase == epoch.Shut { // it may rejoin this epoch
			m.addTo(s)
		}
	case m.stalled(), current && r.Blocked, g.ticks >= g.stallTicks():
		cause := m.delay("it is busy")
		cause.LaggingSince = g.time
		put(&s.Unshut, name, s.Unshut[name].Or(cause))
	}
}

// resumeMerged ends the idleness of the members that are new in State.Merged. Commits that cancel each
// other cause no input, but the drain must wait until a reader of CHANGES has marked its view.
func (g *localGroup) resumeMerged(old, state *epoch.State) {
	if len(state.Merged) == 0 || maps.Equal(old.Merged, state.Merged) {
		return
	}
	for _, p := range g.ports {
		if _, merged := state.Merged[p.name]; !merged || g.tables[p.name] > 0 {
			continue
		}
		for _, m := range p.members {
			m.endIdle(old)
			g.noteReport(m)
		}
	}
}
