// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"
	"maps"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// lateRead is a table that was behind when a transaction took its snapshot. It is added to the pin if
// it publishes an epoch with exactly the commits of that snapshot.
type lateRead struct {
	group *coordinated
	// commits is epoch.CommitCount.Committed at the snapshot.
	commits int
}

// lateReadsLocked returns pin.late for a snapshot of the last epoch.
func (s *Service) lateReadsLocked(snapshot epoch.Snapshot) (late map[ident.Name]lateRead) {
	for table, number := range snapshot {
		if number != 0 {
			continue
		}
		g := s.groupOfLocked(table)
		if count, ok := g.CommitCount(table); ok {
			put(&late, table, lateRead{group: g, commits: count.Committed})
		}
	}
	return late
}

// advanceLateReadsLocked updates the pins after g has published an epoch.
func (s *Service) advanceLateReadsLocked(g *coordinated) {
	for id, p := range s.pins {
		for table, read := range p.late {
			if read.group != g {
				continue
			}
			count, ok := g.CommitCount(table)
			state := g.Update(osclock.Mono()).State
			switch {
			case !ok || !g.CountsAreExact():
				delete(p.late, table)
			case !state.Loading[table] && count.Applied == read.commits:
				p.snapshot = maps.Clone(p.snapshot) // the reader has the old map
				p.snapshot[table] = state.View(table).Published
				s.pins[id] = p
				delete(p.late, table)
			case count.Due > read.commits:
				delete(p.late, table)
			}
		}
	}
}

// AwaitLate waits until an optional table that Pin has skipped has the rows of that snapshot, and returns
// its epoch, which the pin then includes. The result is 0 if the table will never have them.
func (s *Service) AwaitLate(ctx context.Context, id PinID, table ident.Name) (epoch.Number, error) {
	for {
		var number epoch.Number
		var changed <-chan struct{}
		s.locked(func() {
			p := s.pins[id]
			number = p.snapshot[table]
			if read, ok := p.late[table]; ok && read.group == s.groupOfLocked(table) && !s.stopped {
				changed = s.changed.Chan()
			}
		})
		if changed == nil {
			return number, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
	}
}
