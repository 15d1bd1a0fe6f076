// SPDX-License-Identifier: Apache-2.0

package owners

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/schedule"
)

// moveTimeout bounds the wait for a move. It is longer than both steps, so that the owner's reason arrives first.
const moveTimeout = 2*stepTimeout + 10*time.Second

// destination chooses where a domain goes; 0 leaves it where it is.
type destination func(context.Context, *schedule.Plan, *registry.Domain) (ident.Node, error)

// move returns when a domain has left a node, or why it has not. A move whose successor falls away is begun again with another.
func (s *Controller) move(ctx context.Context, name ident.Domain, from ident.Node, choose destination) error {
	ctx, cancel := osclock.WithTimeout(ctx, moveTimeout)
	defer cancel()
	var tried ident.Node
	var base ident.Revision
	for {
		d, err := s.atRest(ctx, name, from)
		if err != nil || d == nil || d.Owner() != from {
			return err
		}
		o, plan := d.Ownership, s.plan(s.cfg.Log.State())
		if plan.Lost(from) && o.Waiting != "" {
			return failed(fault.ClusterNoPlace, o.Waiting)
		}
		if o.Move > base && o.Failure.Code != "" && plan.Takes(tried) {
			return failed(o.Failure.Code, o.Failure.Text)
		}
		if tried, err = choose(ctx, plan, d); tried == 0 {
			return err
		}
		base = o.Changed
		if _, err = s.commit(ctx, plan.Move(d, tried)); err != nil {
			return err
		}
	}
}

// atRest waits for a move that is under way, and for the judgement on a silent owner. The domain is nil when it was dropped.
func (s *Controller) atRest(ctx context.Context, name ident.Domain, owner ident.Node) (d *registry.Domain, err error) {
	err = s.until(ctx, func(state *registry.State) bool {
		if d = state.Domains[name]; d == nil || d.Owner() != owner {
			return true
		}
		standing := s.cfg.Lease.Standing(owner)
		return d.Ownership.Successor == 0 && (standing == schedule.Up || standing >= schedule.Lost && d.Ownership.Waiting != "")
	})
	return d, err
}

// elsewhere is any node on which the domain does as well as where it is.
func (s *Controller) elsewhere(ctx context.Context, plan *schedule.Plan, d *registry.Domain) (ident.Node, error) {
	var lacks schedule.Lacks
	if d.Status == registry.Running {
		lacks = s.survey(ctx, d, append(plan.Candidates(d), d.Owner()))
	}
	heir, why := plan.Heir(d, lacks)
	if heir == 0 {
		return 0, failed(fault.ClusterNoPlace, "no other node can take the domain: "+why)
	}
	return heir, nil
}

// bestEquipped is the node that lacks least of what a stopped domain needs. Among equals the owner keeps it, if it takes domains.
func (s *Controller) bestEquipped(ctx context.Context, plan *schedule.Plan, d *registry.Domain) (best ident.Node, _ error) {
	nodes := plan.Candidates(d)
	switch {
	case len(nodes) == 0 || d.Status == registry.Running:
		return 0, nil
	case plan.Takes(d.Owner()):
		nodes = slices.Insert(nodes, 0, d.Owner())
	default:
		nodes = append(nodes, d.Owner())
	}
	lacks := s.survey(ctx, d, nodes)
	for _, n := range nodes {
		if missing, asked := lacks[n]; asked && (best == 0 || len(missing) < len(lacks[best])) {
			best = n
		}
	}
	if best == d.Owner() {
		return 0, nil
	}
	return best, nil
}

// FirstOwner is the node for a domain that is being created: the one with the fewest, or this one when none takes any.
func (s *Controller) FirstOwner() ident.Node {
	return cmp.Or(s.plan(s.cfg.Log.State()).FirstOwner(), s.cfg.Self.Node)
}

// Place brings a domain that is about to start to the node that has its connectors and files. Where that fails it stays, and its START tells
// what is missing there.
func (s *Controller) Place(ctx context.Context, name ident.Domain) {
	s.rollCall(ctx)
	d := s.cfg.Log.State().Domains[name]
	if d == nil || d.Status == registry.Running {
		return
	}
	d, err := s.atRest(ctx, name, d.Owner())
	if err == nil && d != nil {
		err = s.move(ctx, name, d.Owner(), s.bestEquipped)
	}
	if err != nil {
		s.cfg.Logger.Warn("a domain could not be moved before its start", "domain", string(name), "reason", failureOf(err).Text)
	}
}
