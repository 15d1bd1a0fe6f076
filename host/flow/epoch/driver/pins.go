// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// ErrStopped means that the service has ended, or has replaced the session.
var ErrStopped = errors.New("the coordinator of the epochs has stopped")

// PinID identifies the pin of one statement. The reader chooses it at random, so that it can release a pin
// whose answer was lost.
type PinID uint64

type pin struct {
	snapshot epoch.Snapshot
	expiry   osclock.Deadline
	// read is set until the statement has got its snapshot.
	read *targetRead
	// late has the optional tables that may yet publish the rows of the snapshot.
	late map[ident.Name]lateRead
}

// Pin returns the published epochs of some tables, and keeps them readable until Unpin or for epoch.MaxPin.
// It waits while a table is loading and can finish, unless the table is among optional; its epoch is then 0.
// The caller must not change the result.
func (s *Service) Pin(ctx context.Context, id PinID, tables []ident.Name, optional ...ident.Name) (epoch.Snapshot, error) {
	return s.awaitPin(ctx, id, targetRead{tables: tables, optional: optional})
}

// PinInOrder is Pin for a reader that needs each later commit. It skips the epochs of a lagging table while that
// merges commits.
func (s *Service) PinInOrder(ctx context.Context, id PinID, tables []ident.Name) (epoch.Snapshot, error) {
	return s.awaitPin(ctx, id, targetRead{tables: tables, inOrder: true})
}

func (s *Service) awaitPin(ctx context.Context, id PinID, read targetRead) (epoch.Snapshot, error) {
	for _, table := range read.tables {
		s.awaitSentRows(ctx, table)
	}
	for {
		snapshot, changed, err := s.tryPin(id, read.tables, read.optional, false)
		if changed == nil {
			return snapshot, err
		}
		s.awaitTarget(id, read)
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// PinNow is Pin for the usual case that there is nothing to wait for. Otherwise ok is false. With stale, any
// published epoch will do.
func (s *Service) PinNow(id PinID, tables []ident.Name, stale bool) (_ epoch.Snapshot, ok bool) {
	var sending bool
	s.locked(func() {
		sending = slices.ContainsFunc(tables, func(table ident.Name) bool {
			g := s.groupOfLocked(table)
			return g != nil && g.group.HasSenders && g.Update(osclock.Mono()).Active
		})
	})
	if sending && !stale {
		return nil, false
	}
	snapshot, changed, err := s.tryPin(id, tables, nil, stale)
	return snapshot, changed == nil && err == nil
}

// maxSenderWait is the age up to which a read waits for an open epoch.
const maxSenderWait = 5 * time.Second

// awaitSentRows lets a sender read its own rows. They are acknowledged once they are durable, which can be before
// their epoch is published. It does not wait for an epoch that is blocked or old.
func (s *Service) awaitSentRows(ctx context.Context, table ident.Name) {
	ctx, cancel := osclock.WithTimeout(ctx, maxSenderWait)
	defer cancel()
	var open epoch.Number
	for {
		var changed <-chan struct{}
		s.locked(func() {
			g := s.groupOfLocked(table)
			if s.stopped || g == nil || !g.group.HasSenders {
				return
			}
			u := g.Update(osclock.Mono())
			open = cmp.Or(open, u.State.Epoch)
			if u.Active && u.State.Epoch == open && u.Age < maxSenderWait && !u.Delay.Blocked {
				changed = s.changed.Chan()
				g.Hurry()
				s.stepLocked(g)
			}
		})
		if changed == nil {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// tryPin returns a channel if the caller must wait for it and try again.
func (s *Service) tryPin(
	id PinID, tables, optional []ident.Name, stale bool,
) (_ epoch.Snapshot, changed <-chan struct{}, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return nil, nil, ErrStopped
	}
	if p := s.pins[id]; p.read.complete() {
		s.pins[id] = pin{snapshot: p.snapshot, expiry: osclock.After(epoch.MaxPin), late: p.late}
		return p.snapshot, nil, nil
	}
	snapshot := epoch.Snapshot{}
	for _, table := range tables {
		g := s.groupOfLocked(table)
		if g == nil && s.wanted != nil {
			return nil, s.changed.Chan(), nil
		}
		if g == nil {
			continue
		}
		u := g.Update(osclock.Mono())
		switch view := u.State.View(table); {
		case readable(view), stale && view.Published != 0:
			snapshot[table] = view.Published
		case delayOf(u, table).NeedsRepair() && !view.Lagging:
		case view.Loading && slices.Contains(optional, table):
			snapshot[table] = 0
		case view.Loading:
			return nil, s.changed.Chan(), nil
		default:
			g.Hurry()
			s.stepLocked(g)
			return nil, s.changed.Chan(), nil
		}
	}
	s.pins[id] = pin{snapshot: snapshot, expiry: osclock.After(epoch.MaxPin), late: s.lateReadsLocked(snapshot)}
	return snapshot, nil, nil
}

// LoadFaults returns the fault of each table that Pin has left out of a snapshot because it cannot load.
func (s *Service) LoadFaults(snapshot epoch.Snapshot, tables []ident.Name) (faults map[ident.Name]string) {
	for _, table := range tables {
		if _, pinned := snapshot[table]; pinned {
			continue
		}
		s.locked(func() {
			if g := s.groupOfLocked(table); g != nil {
				reason := delayOf(g.Update(osclock.Mono()), table).Reason
				put(&faults, table, cmp.Or(reason, "a fault has delayed it"))
			}
		})
	}
	return faults
}

// LoadingCause returns why one of some tables is loading, if that is known.
func (s *Service) LoadingCause(tables []ident.Name) epoch.Delay {
	s.mu.Lock()
	defer s.mu.Unlock()
	var cause epoch.Delay
	for _, table := range tables {
		g := s.groupOfLocked(table)
		if g == nil {
			continue
		}
		u := g.Update(osclock.Mono())
		view, delay := u.State.View(table), u.Loading[table]
		if !readable(view) && (view.Lagging || !delay.Blocked) {
			cause = cause.Or(delay)
		}
	}
	return cause
}

// Hurry notes that a client waits for the open epoch of a table.
func (s *Service) Hurry(table ident.Name) {
	s.locked(func() {
		if g := s.groupOfLocked(table); g != nil {
			g.Hurry()
			s.stepLocked(g)
		}
	})
}

// Unpin releases a pin, if it exists.
func (s *Service) Unpin(id PinID) {
	s.locked(func() { delete(s.pins, id) })
}

// updatePinsLocked reports to a coordinator which epochs of its tables are being read. That matters only
// when it gets new records. A statement does not survive the rename of its table.
func (s *Service) updatePinsLocked(g *coordinated) {
	var pinned map[ident.Name][]epoch.Number
	for id, p := range s.pins {
		if p.expiry.Left() <= 0 {
			delete(s.pins, id)
			continue
		}
		for table, number := range p.snapshot {
			if s.groupOfLocked(table) == g {
				put(&pinned, table, append(pinned[table], number))
			}
		}
	}
	g.SetPins(pinned)
}
