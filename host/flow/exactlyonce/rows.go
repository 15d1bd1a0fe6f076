// SPDX-License-Identifier: Apache-2.0

package exactlyonce

import (
	"slices"

	"github.com/nervix-go/nervix/host/flow/origin"
)

// CanAdmit reports whether Admit may be called. It is false until the outcome of a predecessor's
// last commit is known.
func (m *Machine) CanAdmit() bool { return !m.inherited && !m.hasOrphans() }

// Admit decides about some rows of a batch (ascending; nil means all). The fresh ones are to be
// written, and are pending from now on. The copies are further deliveries of pending rows, and must
// wait for those. All others have been written. fresh is valid until batch is used again.
func (m *Machine) Admit(input int, batch *origin.Rows, rows []uint32) (fresh, copies []uint32) {
	// Redeliveries are rare, so each row is visited once, and the rest works on pages of bits.
	set := new(origin.Set)
	fresh, known := batch.Apply(set, rows)
	if set.Len() < len(fresh) {
		m.NoteLapse(LapseNoOrigins)
	}
	if set.Intersects(m.applied[input]) || set.Intersects(m.staged[input]) || set.Intersects(m.collected[input]) {
		kept := fresh[:0]
		for _, row := range fresh {
			o := batch.Origins[row]
			if m.Applied(input, o) || m.Pending(input, o) {
				set.Remove(o)
				known = append(known, row)
			} else {
				kept = append(kept, row)
			}
		}
		fresh = kept
	}
	m.collected[input].Union(set)
	for _, row := range known {
		if !batch.Settled(row) && m.Pending(input, batch.Origins[row]) {
			copies = append(copies, row)
		}
	}
	return fresh, copies
}

// Reject withdraws a pending row that will not be written. It must not be part of an intent.
func (m *Machine) Reject(input int, o origin.Origin) {
	m.collected[input].Remove(o)
	m.staged[input].Remove(o)
}

// Staged records that the sink has staged all pending rows. Next must have returned Stage.
func (m *Machine) Staged() {
	for i, set := range m.collected {
		if m.staged[i].Empty() {
			m.staged[i] = set
		} else {
			m.staged[i].Union(set)
		}
		m.collected[i] = new(origin.Set)
	}
}

// DiscardRejected frees the memory of the staged rows, all of which must have been rejected.
func (m *Machine) DiscardRejected() { m.staged = newSets(len(m.inputs)) }

// Pending reports whether a row is admitted, and neither published nor rejected.
func (m *Machine) Pending(input int, o origin.Origin) bool {
	return m.collected[input].Has(o) || m.staged[input].Has(o)
}

// Applied reports whether a row is published and not pruned yet.
func (m *Machine) Applied(input int, o origin.Origin) bool { return m.applied[input].Has(o) }

// AppliedOrigins returns the rows for which Applied holds. The caller must not modify the set.
func (m *Machine) AppliedOrigins(input int) *origin.Set { return m.applied[input] }

// Intended reports whether a row is part of a commit whose outcome is unknown.
func (m *Machine) Intended(input int, o origin.Origin) bool {
	orphaned := slices.ContainsFunc(m.orphans, func(s storedOrphan) bool { return s.intended[input].Has(o) })
	return orphaned || m.intent != "" && m.intended[input].Has(o)
}

// Prune forgets the origins that cannot be redelivered. floor is origin.Upstream.Floor.
func (m *Machine) Prune(floor func(origin.Stream) uint64) {
	for _, set := range m.applied {
		set.Prune(floor)
	}
}

// Origins returns a new set of the rows that are published and not pruned yet, or may be published.
func (m *Machine) Origins() *origin.Set {
	all := new(origin.Set)
	for _, set := range m.applied {
		all.Union(set)
	}
	for _, set := range m.intended {
		all.Union(set)
	}
	for _, o := range m.orphans {
		for _, set := range o.intended {
			all.Union(set)
		}
	}
	return all
}
