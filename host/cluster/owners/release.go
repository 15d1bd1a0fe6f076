// SPDX-License-Identifier: Apache-2.0

package owners

import (
	"context"
	"errors"
	"maps"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/schedule"
)

// tenure is a domain of this node.
type tenure struct {
	began ident.Revision
	opens vtime.Boot
	move  ident.Revision // the last one that was taken up
}

// obey carries out each move that is committed for a domain of this node.
func (s *Controller) obey(ctx context.Context) {
	var seen *registry.State
	held := map[ident.Domain]tenure{}
	_ = s.until(ctx, func(state *registry.State) bool {
		if state == seen {
			return false
		}
		seen = state
		maps.DeleteFunc(held, func(name ident.Domain, _ tenure) bool { return state.Domains[name] == nil })
		for name, d := range state.Domains {
			if d.Owner() != s.cfg.Self.Node {
				continue
			}
			t, o := held[name], d.Ownership
			if t.began != o.OwnerEpoch {
				t = tenure{began: o.OwnerEpoch, opens: schedule.Opens(o, osclock.Boot())}
				s.cfg.Lease.Hurry() // it runs only under a read that shows the tenure
			}
			if o.Successor != 0 && o.Move != t.move {
				t.move = o.Move
				s.workers.Go(func() { s.conclude(ctx, d, t.opens) })
			}
			held[name] = t
		}
		return false
	})
}

// conclude ends a move by an entry, one way or the other: a released domain stands still until then.
func (s *Controller) conclude(ctx context.Context, d *registry.Domain, opens vtime.Boot) {
	o := d.Ownership
	moving, stop := s.while(ctx, func(state *registry.State) error {
		if !underWay(state.Domains[d.Name], o.Move) || s.handedOver.Load() {
			return failed(fault.ClusterMove, "the move was called off")
		}
		return nil
	})
	defer stop()
	err := s.prepare(moving, d, opens)
	if err == nil {
		draining, cancel := osclock.WithTimeout(moving, stepTimeout)
		err = s.cfg.Release(draining, d.Name, o.OwnerEpoch)
		cancel()
	}
	end := &registry.EndMove{Domain: d.Name, Move: o.Move}
	if err != nil {
		end.Failure = failureOf(err)
	}
	if _, err := s.commit(ctx, end); err != nil {
		return
	}
	log := s.cfg.Logger.With("domain", string(d.Name), "to", o.Successor.String())
	switch now := s.cfg.Log.State().Domains[d.Name]; {
	case now == nil:
	case now.Owner() == d.Owner():
		log.Info("a move is given up", "reason", now.Ownership.Failure.Text)
	case !now.Ownership.Forced:
		log.Info("a domain is handed over")
	}
}

func underWay(d *registry.Domain, move ident.Revision) bool {
	return d != nil && d.Ownership.Successor != 0 && d.Ownership.Move == move
}

// prepare returns when the successor can go on with the domain, which runs meanwhile. The successor writes at once, so the lease of an owner
// before this one must have run out.
func (s *Controller) prepare(ctx context.Context, d *registry.Domain, opens vtime.Boot) error {
	ctx, cancel := osclock.WithTimeout(ctx, stepTimeout)
	defer cancel()
	name, to, move := d.Name, d.Ownership.Successor, d.Ownership.Move
	if s.until(ctx, func(state *registry.State) bool {
		d = state.Domains[name]
		return underWay(d, move) && !d.Ownership.Recovering && d.Ownership.Replica(to).Complete && !osclock.Boot().Before(opens)
	}) != nil {
		return failed(fault.ClusterMove, "node "+to.String()+" did not get the state of the domain in time")
	}
	for {
		_, err := askProof.Call(ctx, s.cfg.Network, to, aboutDomain(d))
		if err == nil {
			return nil
		}
		// A broken link is no verdict: it heals, or the leader calls the move off.
		if f := failureOf(err); f.Code != fault.LinkBroken && f.Code != fault.LinkUnreachable || osclock.Wait(ctx, glance) != nil {
			return failed(f.Code, "node "+to.String()+" cannot go on with the domain: "+f.Text)
		}
	}
}

// failureOf is an error as it is stored and shown.
func failureOf(err error) registry.MoveFailure {
	f, ok := errors.AsType[*fault.Error](err)
	switch {
	case ok && f.Op == "":
		return registry.MoveFailure{Code: f.Code, Text: f.Detail}
	case ok:
		return registry.MoveFailure{Code: f.Code, Text: strings.ToValidUTF8(err.Error(), "?")}
	case errors.Is(err, context.DeadlineExceeded):
		return registry.MoveFailure{Code: fault.ClusterMove, Text: "the move did not end in time"}
	}
	return registry.MoveFailure{Code: fault.ClusterMove, Text: strings.ToValidUTF8(err.Error(), "?")}
}
