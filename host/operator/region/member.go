// SPDX-License-Identifier: Apache-2.0

package region

import (
	"sync/atomic"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// A Member is one partition of a stateful operator. Calls of its methods must not overlap.
type Member struct {
	region    *Region
	wake      func()
	committed func(error)
	// changed means that the member is part of the next commit. It is guarded by region.mu.
	changed bool
	due     atomic.Bool
}

// Join adds a member. After a call of wake, it must check Due, and may try again what Changed has
// prevented. committed gets the outcome of each commit that has asked for the member, or the failure of the
// region. Neither may call the region.
func (r *Region) Join(wake func(), committed func(error)) *Member {
	return &Member{region: r, wake: wake, committed: committed}
}

// Changed makes the member part of the next commit, which begins as soon as possible if urgent is set.
//
// If mayPass is true, the member may at once acknowledge the rows of other members, and send results to the
// internal relays. Otherwise it is woken or gets an error later.
func (m *Member) Changed(urgent bool) (internal Relays, mayPass bool) {
	r := m.region
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil {
		m.committed(r.err)
		return Relays{}, false
	}
	if m.Due() { // the current commit takes these changes too
		return Relays{}, false
	}
	r.lastChange = osclock.Mono()
	if len(r.next.members) == 0 {
		r.firstChange = r.lastChange
		r.armLocked(maxIdleDelay)
	}
	if !m.changed {
		m.changed = true
		r.next.members = append(r.next.members, m)
	}
	mayPass = r.current == nil || r.current.missing == 0
	r.next.urgent = r.next.urgent || urgent
	r.beginLocked()
	return r.internal, mayPass
}

// Due reports whether a commit waits for the member to call Commit or Skip.
func (m *Member) Due() bool { return m.due.Load() }

// Commit adds the member's delta to the commit that is due; see keyed.Group.Collect.
func (m *Member) Commit(log keyed.Log, appendDelta func() error) {
	m.region.current.group.Collect(log, appendDelta) // current cannot change while a member is due
	m.Skip()
}

// Skip lets a commit that is due proceed without the member, which must have passed on nothing since its
// last one.
func (m *Member) Skip() {
	if m.due.Swap(false) {
		m.region.collected()
	}
}
