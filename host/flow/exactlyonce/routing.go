// SPDX-License-Identifier: Apache-2.0

package exactlyonce

import (
	"slices"

	"github.com/nervix-go/nervix/host/flow/origin"
)

// Routing has hashes of the parts of the graph on which recognizing a redelivered row depends. If
// one of them goes away, such a row can arrive under another origin or at another subtask.
type Routing struct {
	// Producers identify the operators that give rows their origins.
	Producers []uint64
	// Keys identify the clauses that choose a row's subtask.
	Keys []uint64
}

func containsAll(list, wanted []uint64) bool {
	return !slices.ContainsFunc(wanted, func(hash uint64) bool { return !slices.Contains(list, hash) })
}

// SetRouting follows a change of the graph, and records a lapse if rows may now be redelivered
// another way. That includes live changes: they drain only the operators that they replace, so
// another emitter can still hold rows that this one has written.
func (m *Machine) SetRouting(r Routing) {
	if slices.Equal(r.Producers, m.routing.Producers) && slices.Equal(r.Keys, m.routing.Keys) {
		return
	}
	hasRows := func(s *origin.Set) bool { return !s.Empty() }
	inDoubt := m.intent != "" || m.hasOrphans()
	redeliverable := inDoubt || slices.ContainsFunc(slices.Concat(m.applied, m.staged, m.collected), hasRows)
	if queued := m.queued(); queued != nil {
		redeliverable = hasRows(queued)
	}
	kept := containsAll(r.Producers, m.routing.Producers) && containsAll(r.Keys, m.routing.Keys)
	if redeliverable && !kept {
		m.NoteLapse(LapseRouting)
	}
	m.routing, m.changed = r, true
}

// Drained records that the emitter stops while its producers have no unacknowledged rows. Unless
// they have yet to redeliver rows of an earlier run, a successor then accepts any routing.
func (m *Machine) Drained(floor func(origin.Stream) uint64) {
	sets, inDoubt := m.applied, m.intent != "" || m.hasOrphans()
	if queued := m.queued(); queued != nil {
		sets, inDoubt = []*origin.Set{queued}, false
	}
	var unsettled origin.Set
	for _, set := range sets {
		unsettled.Union(set)
	}
	// The floor of a file stays at its last line, which may continue.
	unsettled.Prune(func(s origin.Stream) uint64 { return min(floor(s), origin.Ended-1) + 1 })
	if unsettled.Empty() && !inDoubt {
		m.routing, m.changed = Routing{}, true
	}
}

// queued returns the result of Config.Queued, or nil.
func (m *Machine) queued() *origin.Set {
	if m.config.Queued == nil {
		return nil
	}
	return m.config.Queued()
}
