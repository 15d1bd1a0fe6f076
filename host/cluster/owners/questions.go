// SPDX-License-Identifier: Apache-2.0

package owners

import (
	"context"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/peer"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/schedule"
)

// about names a domain as it is at a revision or later.
type about struct {
	Domain   ident.Domain   `json:"domain"`
	Revision ident.Revision `json:"revision"`
}

func aboutDomain(d *registry.Domain) about { return about{d.Name, max(d.Model, d.Ownership.Changed)} }

// What nodes ask each other.
var (
	askLacks   = peer.Request[about, []string]{Operation: peer.Operation{Name: "owners.lacks", Class: peer.Control, Slots: 64}}
	askProof   = peer.Request[about, struct{}]{Operation: peer.Operation{Name: "owners.prove", Class: peer.Control, Slots: 64}, Timeout: stepTimeout}
	askDrained = peer.Request[struct{}, struct{}]{Operation: peer.Operation{Name: "owners.drained", Class: peer.Control, Slots: 1}, Timeout: time.Hour}
)

// maxLacks bounds an answer to askLacks.
const maxLacks = 200

func (s *Controller) serve() {
	askLacks.Serve(s.cfg.Network, func(ctx context.Context, _ peer.Caller, q about) ([]string, error) { return s.ownLacks(ctx, q) })
	askProof.Serve(s.cfg.Network, func(ctx context.Context, _ peer.Caller, q about) (struct{}, error) {
		d, err := s.find(ctx, q)
		if err == nil {
			err = s.cfg.Prove(ctx, d)
		}
		return struct{}{}, err
	})
	askDrained.Serve(s.cfg.Network, func(ctx context.Context, _ peer.Caller, q struct{}) (struct{}, error) {
		return q, s.until(ctx, func(*registry.State) bool { return s.drained.Load() })
	})
}

func (s *Controller) find(ctx context.Context, q about) (d *registry.Domain, err error) {
	err = s.until(ctx, func(state *registry.State) bool { d = state.Domains[q.Domain]; return state.Revision >= q.Revision })
	if err == nil && d == nil {
		err = failed(fault.DomainUnknown, "there is no domain "+string(q.Domain))
	}
	return d, err
}

func (s *Controller) ownLacks(ctx context.Context, q about) ([]string, error) {
	d, err := s.find(ctx, q)
	if err != nil {
		return nil, err
	}
	missing := s.cfg.Lacks(d)
	return missing[:min(len(missing), maxLacks)], nil
}

// survey asks nodes in their order what they lack for a domain, until one lacks nothing. Who does not answer is left out.
func (s *Controller) survey(ctx context.Context, d *registry.Domain, nodes []ident.Node) schedule.Lacks {
	found := schedule.Lacks{}
	for _, n := range nodes {
		if missing, err := s.lacks(ctx, d, n); err == nil {
			if found[n] = missing; len(missing) == 0 {
				break
			}
		}
	}
	return found
}

func (s *Controller) lacks(ctx context.Context, d *registry.Domain, n ident.Node) ([]string, error) {
	if n == s.cfg.Self.Node {
		return s.ownLacks(ctx, aboutDomain(d))
	}
	ctx, end := s.whileUp(ctx, n)
	defer end()
	return askLacks.Call(ctx, s.cfg.Network, n, aboutDomain(d))
}

func (s *Controller) whileUp(ctx context.Context, n ident.Node) (_ context.Context, end func()) {
	return s.while(ctx, func(*registry.State) error {
		if s.cfg.Lease.Standing(n) != schedule.Up {
			return failed(fault.LinkUnreachable, "node "+n.String()+" does not answer")
		}
		return nil
	})
}

// rollCall gives the nodes that have only just started the time to answer a probe.
func (s *Controller) rollCall(ctx context.Context) {
	s.cfg.Lease.Hurry()
	ctx, cancel := osclock.WithTimeout(ctx, 3*schedule.Round)
	defer cancel()
	_ = s.until(ctx, func(state *registry.State) bool {
		return !slices.ContainsFunc(state.NodeIDs(), func(n ident.Node) bool { return state.Schedulable(n) && s.cfg.Lease.Standing(n) != schedule.Up })
	})
}
