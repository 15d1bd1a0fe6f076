// SPDX-License-Identifier: Apache-2.0

package owners

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// retryInterval is the time between two searches for a node that can take a waiting shard.
const retryInterval = 500 * time.Millisecond

// repairLoop reviews all shards while this node is the leader and has a lease. It skips the review
// when neither the state nor any node has changed since one that found nothing to do.
func (c *Controller) repairLoop(ctx context.Context) {
	var clean *registry.State
	var previous []schedule.Condition
	var severed map[ident.Domain]string
	_ = c.until(ctx, func(state *registry.State) bool {
		leader, term, _ := c.cfg.Log.Leadership()
		if !c.cfg.Lease.Valid() {
			return false
		}
		var conditions []schedule.Condition
		for _, n := range state.NodeIDs() {
			conditions = append(conditions, c.cfg.Lease.Condition(n))
		}
		if leader != c.cfg.Self.Node {
			if slices.ContainsFunc(conditions, func(n schedule.Condition) bool { return n.Status >= schedule.Lost }) {
				c.replaceUnreachableReplicas(ctx, state)
			}
			return false
		}
		if state == clean && slices.Equal(conditions, previous) && maps.Equal(severed, *c.severed.Load()) {
			return false
		}
		clean, previous, severed = nil, conditions, *c.severed.Load()
		if c.review(ctx, term, state) {
			clean = state
		}
		return false
	})
}

// failover is a shard that must leave its owner.
type failover struct {
	shard registry.Shard
	// candidates are the nodes to check, best first. The first is reserved.
	candidates []ident.Node
}

// sharedPlan is the plan of one review, which its failovers use concurrently.
type sharedPlan struct {
	mu   sync.Mutex
	plan *schedule.Plan
}

func (p *sharedPlan) review(sh registry.Shard, missing schedule.Missing) *registry.Reassign {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.plan.Review(sh, missing)
}

// review starts the repairs that state needs, and reports whether it needs none. Building a plan
// visits every shard, so all repairs share one.
func (c *Controller) review(ctx context.Context, term uint64, state *registry.State) (clean bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	plan := c.reservedPlanLocked(state)
	failovers := map[ident.Domain][]failover{}
	clean = true
	for sh := range state.Shards() {
		if _, busy := c.repairing.Load(sh.ID); busy {
			clean = false
			continue
		}
		if plan.NeedsFailover(sh) && sh.Running() {
			clean = false
			f := failover{sh, plan.Candidates(sh)}
			if len(f.candidates) > 0 {
				c.reserveLocked(plan, sh, f.candidates[0])
			}
			failovers[sh.ID.Domain] = append(failovers[sh.ID.Domain], f)
			continue
		}
		// A stopped shard needs no preflight check, so its failover is decided here.
		change := plan.Review(sh, nil)
		if change == nil {
			continue
		}
		clean = false
		moves := change.Owner != sh.Owner()
		if moves {
			c.reserveLocked(plan, sh, change.Owner)
		}
		c.startRepair(sh.ID, func() {
			c.proposeRepair(ctx, term, sh, change)
			if moves {
				c.unreserve(sh.ID)
			}
		})
	}

	shared := &sharedPlan{plan: plan}
	for _, list := range failovers {
		check := c.missingOn
		if len(list) > 1 {
			check = c.checkOncePerNode()
		}
		for _, f := range list {
			c.startRepair(f.shard.ID, func() { c.failOver(ctx, term, shared, f, check) })
		}
	}
	return clean
}

// reserveLocked counts a shard as load of its target, in plan and in later plans until unreserve.
func (c *Controller) reserveLocked(plan *schedule.Plan, sh registry.Shard, to ident.Node) {
	if _, counted := c.mu.reserved[sh.ID]; !counted {
		plan.Reserve(sh, to)
	}
	c.mu.reserved[sh.ID] = to
}

// startRepair runs repair unless the shard already has one in progress. Each repair has its own
// goroutine, so that a slow preflight check delays no other shard.
func (c *Controller) startRepair(id ident.ShardID, repair func()) {
	if _, busy := c.repairing.LoadOrStore(id, nil); !busy {
		c.workers.Go(func() {
			defer c.repairing.Delete(id)
			repair()
		})
	}
}

// replaceUnreachableReplicas replaces the replicas that this node, their owner, cannot reach. The
// leader may reach both and see no fault. Only available nodes are chosen, since the leader would
// undo any other choice.
func (c *Controller) replaceUnreachableReplicas(ctx context.Context, state *registry.State) {
	plan := c.plan(state)
	unavailable := func(n ident.Node) bool { return !plan.Available(n) }
	for sh := range state.Shards() {
		if sh.Owner() != c.cfg.Self.Node || plan.NeedsFailover(sh) || !slices.ContainsFunc(sh.ReplicaNodes(), plan.Lost) {
			continue
		}
		if change := plan.Review(sh, nil); change != nil && !slices.ContainsFunc(change.Replicas, unavailable) {
			c.startRepair(sh.ID, func() {
				ctx, cancel := osclock.WithTimeout(ctx, c.timing().Timeout)
				defer cancel()
				_ = c.commit(ctx, change) // the next pass retries
			})
		}
	}
}

// reuniteAll handles the domains whose owners cannot reach each other, if this node is the leader.
func (c *Controller) reuniteAll(ctx context.Context) {
	severed := map[ident.Domain]string{}
	defer c.severed.Store(&severed)
	leader, term, _ := c.cfg.Log.Leadership()
	if leader != c.cfg.Self.Node || !c.cfg.Lease.Valid() || len(c.usage.Load().Broken) == 0 {
		return
	}
	state := c.cfg.Log.State()
	plan := c.plan(state)
	for name, d := range state.Domains {
		if link, found := plan.Severed(d); found {
			if why := c.reunite(ctx, term, d, link); why != "" {
				severed[name] = why
			}
		}
	}
}

// failOver reassigns a running shard to another node, or records why none can take it. The reservation
// lasts until the proposal has ended, so that no later review sees the target without this load.
func (c *Controller) failOver(ctx context.Context, term uint64, plan *sharedPlan, f failover, check preflightCheck) {
	sh := f.shard
	missing := c.preflightWith(ctx, sh, append(f.candidates, sh.Owner()), check)
	change := plan.review(sh, missing)
	owner := c.cfg.Lease.Condition(sh.Owner()) // it may have recovered during the checks
	// The failure detector knows only members, so it may never report a dropped owner as lost.
	dropped := c.cfg.Log.State().Dropped(sh.Owner())
	if change != nil && (dropped || owner.Status >= schedule.Lost || owner.Evacuate) {
		c.proposeRepair(ctx, term, sh, change)
	}
	c.unreserve(sh.ID)
	if change == nil {
		_ = osclock.Wait(ctx, retryInterval)
	}
}

// proposeRepair proposes once, and only in the term in which the decision was made. If the command
// is lost or stale, the next review decides again.
func (c *Controller) proposeRepair(ctx context.Context, term uint64, sh registry.Shard, change *registry.Reassign) {
	res, err := c.cfg.Log.ProposeIn(ctx, term, entry(change))
	log := c.logger(sh.ID)
	switch {
	case err != nil || res.Verdict != registry.Applied:
	case change.Owner != sh.Owner():
		log.Warn("domain failed over", "from", sh.Owner().String(), "to", change.Owner.String(),
			"revision", uint64(res.Revision), "reason", change.Reason)
	case change.Waiting != "":
		log.Warn("domain is waiting for a node", "reason", change.Waiting)
	case sh.HasRun():
		log.Info("replicas assigned", "replicas", fmt.Sprint(change.Replicas))
	}
}
