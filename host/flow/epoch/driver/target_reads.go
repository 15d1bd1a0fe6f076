// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// targetReadTimeout is how long a targetRead is kept for a reader that has stopped asking.
const targetReadTimeout = 10 * time.Second

// targetRead is a statement that waits for lagging tables. When those get their next target, it pins that epoch
// of its other tables. It adds each lagging table once that has published the rows of the target. The snapshot
// is then consistent, and has every commit that returned before the statement began.
type targetRead struct {
	tables, optional []ident.Name
	// inOrder means that only an ordered target will do.
	inOrder bool
	// target is 0 until one is chosen. missing lists the tables that have yet to reach it.
	target  epoch.TargetID
	missing []ident.Name
}

func (r *targetRead) complete() bool { return r != nil && r.target != 0 && len(r.missing) == 0 }

// awaitTarget registers a waiting statement, or extends its registration.
func (s *Service) awaitTarget(id PinID, read targetRead) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, known := s.pins[id]
	if known && p.read == nil { // another attempt of the same statement has succeeded
		return
	}
	if !known {
		p = pin{snapshot: epoch.Snapshot{}, read: &read}
	}
	p.expiry = osclock.After(targetReadTimeout)
	s.pins[id] = p
}

// advanceReadsLocked updates the waiting statements after g has published an epoch.
func (s *Service) advanceReadsLocked(g *coordinated) {
	var aligned []ident.Name
	for id, p := range s.pins {
		r := p.read
		if r == nil {
			continue
		}
		r.addReached(g, p.snapshot)
		if r.target == 0 {
			s.chooseTargetLocked(g, r, p.snapshot)
			p.late = s.lateReadsLocked(p.snapshot)
			s.pins[id] = p
		}
		if r.target == 0 && len(r.missing) > 1 {
			aligned = append(aligned, r.missing...)
		}
	}
	g.AlignTargets(aligned)
}

// addReached pins the missing tables that have reached the target. It gives the target up if one never will.
func (r *targetRead) addReached(g *coordinated, snapshot epoch.Snapshot) {
	r.missing = slices.DeleteFunc(r.missing, func(table ident.Name) bool {
		progress := g.TargetProgress(table)
		if r.target != 0 && progress.Reached == r.target {
			snapshot[table] = g.Update(osclock.Mono()).State.View(table).Published
			return true
		}
		if r.target < progress.Next || r.target > progress.Newest {
			r.target = 0
		}
		return false
	})
}

// chooseTargetLocked starts a new snapshot, if each table is either readable or has the last epoch as its target.
func (s *Service) chooseTargetLocked(g *coordinated, r *targetRead, snapshot epoch.Snapshot) {
	clear(snapshot)
	r.missing = nil
	possible := s.wanted == nil
	for _, table := range r.tables {
		group := s.groupOfLocked(table)
		if group == nil {
			continue
		}
		switch view := group.Update(osclock.Mono()).State.View(table); {
		case readable(view):
			snapshot[table] = view.Published
		case slices.Contains(r.optional, table):
			snapshot[table] = 0
		default:
			progress := g.TargetProgress(table)
			possible = possible && progress.IsNew && (progress.Ordered || !r.inOrder)
			r.target, r.missing = progress.Newest, append(r.missing, table)
		}
	}
	if !possible || r.target == 0 {
		r.target = 0
		clear(snapshot)
	}
}
