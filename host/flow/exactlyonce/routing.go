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

// checkRouting records a lapse if loaded state has rows that may be redelivered another way.
func (m *Machine) checkRouting(r Routing) {
	unacknowledged := m.intent != "" || slices.ContainsFunc(m.applied, func(s *origin.Set) bool { return !s.Empty() })
	kept := containsAll(r.Producers, m.routing.Producers) && containsAll(r.Keys, m.routing.Keys)
	if unacknowledged && !kept {
		m.NoteLapse(LapseRouting)
	}
	m.SetRouting(r)
}

// SetRouting follows a change of the running graph. That is no lapse, because it drains the rows first.
func (m *Machine) SetRouting(r Routing) {
	if !slices.Equal(r.Producers, m.routing.Producers) || !slices.Equal(r.Keys, m.routing.Keys) {
		m.routing, m.changed = r, true
	}
}

// Drained records that the emitter stops while its producers have no unacknowledged rows. Unless
// they have yet to redeliver rows of an earlier run, a successor then accepts any routing.
func (m *Machine) Drained(floor func(origin.Stream) uint64) {
	var unsettled origin.Set
	for _, set := range m.applied {
		unsettled.Union(set)
	}
	// The floor of a file stays at its last line, which may continue.
	unsettled.Prune(func(s origin.Stream) uint64 { return min(floor(s), origin.Ended-1) + 1 })
	if unsettled.Empty() && m.intent == "" {
		m.SetRouting(Routing{})
	}
}
