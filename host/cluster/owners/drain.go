// SPDX-License-Identifier: Apache-2.0

package owners

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/schedule"
)

const (
	// movesAtOnce bounds the domains that leave a node at the same time. A node that has to start too many at once loses its lease.
	movesAtOnce = 8
	// quorumPatience is how long a node that stops waits for a lease. Without one none of its domains runs.
	quorumPatience = time.Second
)

// Outcome is what a drain did about one domain.
type Outcome struct {
	// Domain is as it was before.
	Domain *registry.Domain
	// To is its owner afterwards; 0 with a Failure.
	To      ident.Node
	Failure registry.MoveFailure
}

// Drain cordons a node and moves its domains and copies to others. One that fails holds up no other (H-023). The outcomes are ascending by
// domain; a copy has one only if it failed.
func (s *Controller) Drain(ctx context.Context, n ident.Node) ([]Outcome, error) {
	if _, err := s.commit(ctx, &registry.Cordon{Node: n, Cordoned: true}); err != nil {
		return nil, err
	}
	return s.vacate(ctx, n), context.Cause(ctx)
}

// vacate empties a node that is not schedulable.
func (s *Controller) vacate(ctx context.Context, n ident.Node) (outcomes []Outcome) {
	s.rollCall(ctx)
	for _, d := range s.cfg.Log.State().Domains {
		if d.Owner() == n {
			outcomes = append(outcomes, Outcome{Domain: d})
		}
	}
	var moves sync.WaitGroup
	slots := make(chan struct{}, movesAtOnce)
	for i := range outcomes {
		slots <- struct{}{}
		moves.Go(func() {
			defer func() { <-slots }()
			o := &outcomes[i]
			if err := s.move(ctx, o.Domain.Name, n, s.elsewhere); err != nil {
				o.Failure = failureOf(err)
			} else if d := s.cfg.Log.State().Domains[o.Domain.Name]; d != nil {
				o.To = d.Owner()
				s.awaitArrival(ctx, d.Name, n)
			}
		})
	}
	moves.Wait()
	dropped := func(o Outcome) bool { return o.To == 0 && o.Failure.Code == "" }
	outcomes = append(slices.DeleteFunc(outcomes, dropped), s.awaitRelief(ctx, n)...)
	slices.SortStableFunc(outcomes, func(a, b Outcome) int { return cmp.Compare(a.Domain.Name, b.Domain.Name) })
	return outcomes
}

// awaitArrival paces moves by those who receive them: a successor that has filled its own replica has room for the next domain.
func (s *Controller) awaitArrival(ctx context.Context, name ident.Domain, from ident.Node) {
	ctx, cancel := osclock.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = s.until(ctx, func(state *registry.State) bool {
		d := state.Domains[name]
		return d == nil || !s.plan(state).Relieves(d, from)
	})
}

// awaitRelief waits until the leader has put the copies of a node elsewhere, so that no checkpoint waits when it is gone.
func (s *Controller) awaitRelief(ctx context.Context, n ident.Node) (left []Outcome) {
	ctx, cancel := osclock.WithTimeout(ctx, stepTimeout)
	defer cancel()
	late := registry.MoveFailure{Code: fault.ClusterMove, Text: "the replica that replaces node " + n.String() + " is still being filled"}
	_ = s.until(ctx, func(state *registry.State) bool {
		left = nil
		plan := s.plan(state)
		for _, d := range state.Domains {
			if plan.Relieves(d, n) {
				left = append(left, Outcome{Domain: d, Failure: late})
			}
		}
		return len(left) == 0
	})
	return left
}

// HandOver is the first act of a node that stops (D-010, D-021): it takes no more domains in this incarnation, and gives away those that another
// node can take. The caller drains the rest in place. It sets no cordon, so it has none to clear (D-011).
func (s *Controller) HandOver(ctx context.Context) error {
	defer s.handedOver.Store(true)
	if s.cfg.Log.State().ReplicasWanted() == 0 {
		return nil
	}
	ctx, end := s.whileQuorum(ctx)
	defer end()
	if _, err := s.commit(ctx, &registry.Terminate{Node: s.cfg.Self.Node, Incarnation: s.cfg.Self.Incarnation}); err != nil {
		return context.Cause(ctx)
	}
	for _, o := range s.vacate(ctx, s.cfg.Self.Node) {
		if o.To == 0 {
			s.cfg.Logger.Info("a domain is not handed over", "domain", string(o.Domain.Name), "reason", o.Failure.Text)
		}
	}
	return context.Cause(ctx)
}

// Leave follows the drain in place. Nodes that stop at the same time need this one as voter and replica, so it waits until they have drained
// too. Then it passes the lead on, which spares the others an election.
func (s *Controller) Leave(ctx context.Context) {
	s.drained.Store(true)
	state := s.cfg.Log.State()
	var heir ident.Node
	for _, n := range state.NodeIDs() {
		switch {
		case n == s.cfg.Self.Node || s.cfg.Lease.Standing(n) != schedule.Up:
		case state.Nodes[n].Terminating:
			up, end := s.whileUp(ctx, n)
			_, _ = askDrained.Call(up, s.cfg.Network, n, struct{}{}) // one that is gone needs nothing
			end()
		case state.Nodes[n].Role == registry.Voter:
			heir = n
		}
	}
	if heir != 0 {
		ctx, cancel := osclock.WithTimeout(ctx, schedule.Silence/2)
		defer cancel()
		_ = s.cfg.Log.Resign(ctx, heir) // else they elect
	}
}

func (s *Controller) whileQuorum(ctx context.Context) (_ context.Context, end func()) {
	good := osclock.Boot()
	return s.while(ctx, func(*registry.State) error {
		if now := osclock.Boot(); s.cfg.Lease.Good() {
			good = now
		} else if now.Sub(good) >= quorumPatience {
			return failed(fault.ControlUnavailable, "this node reaches no quorum")
		}
		return nil
	})
}
