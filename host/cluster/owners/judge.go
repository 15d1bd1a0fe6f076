// SPDX-License-Identifier: Apache-2.0

package owners

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/schedule"
)

// lookAgain is the time between two searches for a node that can take a waiting domain.
const lookAgain = 500 * time.Millisecond

// judge reviews all domains while this node leads with a lease. Each judgement has a goroutine, so none waits for another (G-047).
func (s *Controller) judge(ctx context.Context) {
	var settled *registry.State // needed nothing under the standings in before and with wasFull
	var wasFull []ident.Node
	var before []schedule.Standing
	_ = s.until(ctx, func(state *registry.State) bool {
		leader, term, _ := s.cfg.Log.Leadership()
		if !s.cfg.Lease.Good() {
			return false
		}
		var standings []schedule.Standing
		for _, n := range state.NodeIDs() {
			standings = append(standings, s.cfg.Lease.Standing(n))
		}
		if leader != s.cfg.Self.Node {
			if slices.ContainsFunc(standings, func(of schedule.Standing) bool { return of >= schedule.Lost }) {
				s.bypass(ctx, state)
			}
		} else if full := s.full(state); state != settled || !slices.Equal(standings, before) || !slices.Equal(full, wasFull) {
			if settled, before, wasFull = nil, standings, full; s.review(ctx, term, state) {
				settled = state
			}
		}
		return false
	})
}

func (s *Controller) review(ctx context.Context, term uint64, state *registry.State) (settled bool) {
	plan, settled := s.plan(state), true
	for name, d := range state.Domains {
		var act func()
		if plan.Lost(d.Owner()) {
			act = func() { s.replace(ctx, term, d) }
		} else if change := plan.Review(d, nil); change != nil {
			act = func() { s.publish(ctx, term, d, change) }
		} else {
			continue
		}
		settled = false
		s.begin(name, act)
	}
	return settled
}

// begin starts a judgement, unless one is under way for the domain.
func (s *Controller) begin(name ident.Domain, act func()) {
	if _, busy := s.judging.LoadOrStore(name, nil); !busy {
		s.workers.Go(func() {
			defer s.judging.Delete(name)
			act()
		})
	}
}

// bypass replaces the replicas that this node, their owner, does not reach: the leader may reach both and see no reason. It takes only
// replacements that the leader has no reason to undo.
func (s *Controller) bypass(ctx context.Context, state *registry.State) {
	plan := s.plan(state)
	for name, d := range state.Domains {
		if d.Owner() != s.cfg.Self.Node || !slices.ContainsFunc(d.Ownership.ReplicaNodes(), plan.Lost) {
			continue
		}
		if change := plan.Review(d, nil); change != nil && !slices.ContainsFunc(change.Replicas, func(n ident.Node) bool { return !plan.Takes(n) }) {
			s.begin(name, func() {
				ctx, cancel := osclock.WithTimeout(ctx, schedule.Silence)
				defer cancel()
				_, _ = s.commit(ctx, change) // else it is judged anew
			})
		}
	}
}

// replace finds another owner. The survey takes time, so the standings are taken again after it.
func (s *Controller) replace(ctx context.Context, term uint64, d *registry.Domain) {
	var lacks schedule.Lacks
	if d.Status == registry.Running {
		lacks = s.survey(ctx, d, s.plan(s.cfg.Log.State()).Candidates(d))
	}
	if change := s.plan(s.cfg.Log.State()).Review(d, lacks); change != nil {
		s.publish(ctx, term, d, change)
	} else {
		_ = osclock.Wait(ctx, lookAgain)
	}
}

// publish tries once; what is stale or lost is judged anew by the next review (G-048).
func (s *Controller) publish(ctx context.Context, term uint64, d *registry.Domain, change *registry.Reassign) {
	res, err := s.cfg.Log.ProposeIn(ctx, term, entry(change))
	log := s.cfg.Logger.With("domain", string(d.Name))
	switch {
	case err != nil || res.Verdict != registry.Applied:
	case change.Owner != d.Owner():
		log.Warn("a domain of a lost node is taken over", "from", d.Owner().String(), "to", change.Owner.String(), "revision", uint64(res.Revision))
	case change.Waiting != "":
		log.Warn("a domain waits for a node", "reason", change.Waiting)
	case d.Generation > 0:
		log.Info("the replicas of a domain are assigned", "replicas", fmt.Sprint(change.Replicas))
	}
}
