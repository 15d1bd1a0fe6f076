// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// AwaitPublished hurries the group of an operator, and waits until a result table that directly follows
// it has published epoch n or a later one. If table is empty, any of them will do. If ctx ends first, it
// returns what delays the epoch, which may be zero, with the error.
func (s *Service) AwaitPublished(ctx context.Context, operator, table ident.Name, n epoch.Number) (epoch.Delay, error) {
	for {
		stored, delay, err := s.hurry(operator, table, n)
		if stored == nil {
			return delay, err
		}
		if ctx.Err() != nil {
			return delay, context.Cause(ctx)
		}
		select {
		case <-stored:
		case <-ctx.Done():
		}
	}
}

// hurry returns a channel if AwaitPublished must wait for it and try again.
func (s *Service) hurry(operator, table ident.Name, n epoch.Number) (stored <-chan struct{}, _ epoch.Delay, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return nil, epoch.Delay{}, ErrStopped
	}
	for _, g := range s.groups {
		op, ok := g.group.Operators.Get(operator)
		if !ok {
			continue
		}
		u := g.Update(osclock.Mono())
		if u.State.Epoch < n { // the numbers begin again when all tables have been replaced
			return nil, epoch.Delay{}, nil
		}
		for _, tables := range op.Next {
			if (table == "" || table == tables[0]) && u.State.View(tables[0]).Published >= n {
				return nil, epoch.Delay{}, nil
			}
		}
		g.Hurry()
		if u.State.Phase != epoch.Drain {
			s.stepLocked(g)
		}
		return g.stored.Chan(), u.Delay, nil
	}
	return s.changed.Chan(), epoch.Delay{}, nil
}

// notifyStored wakes the callers of AwaitPublished.
func (g *coordinated) notifyStored() { g.stored.Notify() }
