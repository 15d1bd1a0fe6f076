// SPDX-License-Identifier: Apache-2.0

package owners

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// maxConcurrentMoves limits the shards that leave a node at the same time. A node that has to start
// too many at once can lose its lease.
const maxConcurrentMoves = 8

// Outcome is the result of moving one shard, or one of its replicas, off a node.
type Outcome struct {
	// Shard is the shard before the move.
	Shard registry.Shard
	From  ident.Node
	// To is the new owner, or 0 if there is a Failure.
	To      ident.Node
	Failure registry.MoveFailure
}

// dropped reports whether the domain was dropped during the move.
func (o Outcome) dropped() bool { return o.To == 0 && o.Failure.Code == "" }

// outcome describes a move of sh that returned err. Other shards of the same move may have failed alone.
func (c *Controller) outcome(sh registry.Shard, err error) Outcome {
	o := Outcome{Shard: sh, From: sh.Owner()}
	if d := c.cfg.Log.State().Domains[sh.ID.Domain]; d != nil {
		o.To = ownerAfter(sh, d)
	}
	if err != nil && (o.To == 0 || o.To == o.From) {
		o.To, o.Failure = 0, failureOf(err)
	}
	return o
}

// ownerAfter returns the node that runs the members of sh in a later revision of its domain. The shard
// may have been merged into another.
func ownerAfter(sh registry.Shard, later *registry.Domain) ident.Node {
	for k, entry := range sh.Domain.Layout.All() {
		if subtask := slices.Index(entry, sh.ID.Shard); subtask >= 0 {
			if a, defined := later.SubtaskAssignment(k, subtask); defined {
				return a.Node
			}
		}
	}
	return later.Owner()
}

// Drain cordons a node and moves its shards and replicas away for good. A failed move does not stop
// the others. Outcomes are ordered by domain; a replica has one only if it could not be replaced.
func (c *Controller) Drain(ctx context.Context, n ident.Node) ([]Outcome, error) {
	if err := c.commit(ctx, &registry.Cordon{Node: n, Cordoned: true}); err != nil {
		return nil, err
	}
	outcomes := c.vacate(ctx, n, moveRequest{target: c.anyTarget, permanent: true, reason: "DRAIN NODE " + n.String()})
	err := c.preferOwners(ctx, func(sh registry.Shard) bool { return sh.Preferred == n })
	return outcomes, cmp.Or(context.Cause(ctx), err)
}

// vacate moves everything off a node that is no longer schedulable.
func (c *Controller) vacate(ctx context.Context, n ident.Node, r moveRequest) []Outcome {
	c.awaitProbes(ctx)
	c.collectUsage(ctx)
	var domains [][]registry.Shard // the shards of a domain move together, with one pause
	for sh := range c.cfg.Log.State().Shards() {
		if last := len(domains) - 1; sh.Owner() == n && last >= 0 && domains[last][0].Domain == sh.Domain {
			domains[last] = append(domains[last], sh)
		} else if sh.Owner() == n {
			domains = append(domains, []registry.Shard{sh})
		}
	}
	results := make([][]Outcome, len(domains))
	var moves sync.WaitGroup
	slots := make(chan struct{}, maxConcurrentMoves)
	for i, shards := range domains {
		slots <- struct{}{}
		for _, sh := range shards {
			c.reserve(sh) // in order, so that targets do not depend on goroutine scheduling
		}
		moves.Go(func() {
			defer func() { <-slots }()
			if results[i] = c.moveTogether(ctx, shards, r); results[i][0].To != 0 {
				c.throttle(ctx, shards[0].ID, n)
			}
		})
	}
	moves.Wait()
	outcomes := append(slices.DeleteFunc(slices.Concat(results...), Outcome.dropped), c.awaitReplicasReplaced(ctx, n)...)
	slices.SortStableFunc(outcomes, func(a, b Outcome) int { return cmp.Compare(a.Shard.ID.Domain, b.Shard.ID.Domain) })
	return outcomes
}

// moveTogether moves shards that have the same domain and owner.
func (c *Controller) moveTogether(ctx context.Context, shards []registry.Shard, r moveRequest) (outcomes []Outcome) {
	first := shards[0]
	var numbers []ident.Shard
	for _, sh := range shards {
		numbers = append(numbers, sh.ID.Shard)
	}
	err := c.moveShards(ctx, first.ID.Domain, numbers, first.Owner(), r)
	for _, sh := range shards {
		outcomes = append(outcomes, c.outcome(sh, err))
	}
	return outcomes
}

// throttle waits briefly for the new owner of a shard to fill its own replica, which shows that it
// is ready for the next shard.
func (c *Controller) throttle(ctx context.Context, id ident.ShardID, from ident.Node) {
	ctx, cancel := osclock.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = c.until(ctx, func(state *registry.State) bool {
		sh, exists := state.Shard(id)
		return !exists || !c.plan(state).ReplacingReplica(sh, from)
	})
}

// awaitReplicasReplaced waits until the leader has replaced the replicas on a node, so that no
// checkpoint waits for it after it stops. It returns those left after stepTimeout.
func (c *Controller) awaitReplicasReplaced(ctx context.Context, n ident.Node) (left []Outcome) {
	ctx, cancel := osclock.WithTimeout(ctx, stepTimeout)
	defer cancel()
	late := registry.MoveFailure{
		Code: fault.ClusterMove, Text: "the replica that replaces node " + n.String() + " is still catching up",
	}
	_ = c.until(ctx, func(state *registry.State) bool {
		left = nil
		plan := c.plan(state)
		for sh := range state.Shards() {
			if plan.ReplacingReplica(sh, n) {
				left = append(left, Outcome{Shard: sh, From: n, Failure: late})
			}
		}
		return len(left) == 0
	})
	return left
}

// HandOver is the first step of a shutdown. It marks this incarnation as terminating and moves away
// the shards that another node can take; the caller drains the rest in place. Preferred owners do
// not change, so the shards return after a restart.
func (c *Controller) HandOver(ctx context.Context) error {
	defer c.handedOver.Store(true)
	if c.cfg.Log.State().ReplicasWanted() == 0 && !c.isWorker() { // nothing runs without the only voter
		return nil
	}
	ctx, end := c.whileQuorum(ctx)
	defer end()
	self := c.cfg.Self
	if c.commit(ctx, &registry.Terminate{Node: self.Node, Incarnation: self.Incarnation}) != nil {
		return context.Cause(ctx)
	}
	for _, o := range c.vacate(ctx, self.Node, moveRequest{target: c.anyTarget, reason: "shutdown of " + self.Node.String()}) {
		if o.To == 0 {
			c.logger(o.Shard.ID).Info("a domain is not handed over", "reason", o.Failure.Text)
		}
	}
	return context.Cause(ctx)
}

// Leave is the last step of a shutdown. Nodes that are stopping at the same time still need this
// one as a voter and replica, so it waits until they have drained too. It then transfers leadership
// to spare the others an election.
func (c *Controller) Leave(ctx context.Context) {
	c.drained.Store(true)
	state := c.cfg.Log.State()
	var nextLeader ident.Node
	for _, n := range state.NodeIDs() {
		switch {
		case n == c.cfg.Self.Node || c.status(n) != schedule.Up:
		case state.Nodes[n].Terminating:
			up, end := c.whileUp(ctx, n)
			_, _ = drainedRequest.Call(up, c.cfg.Network, n, struct{}{}) // a node that is gone needs nothing
			end()
		case state.Nodes[n].Role == registry.Voter:
			nextLeader = n
		}
	}
	if nextLeader != 0 {
		ctx, cancel := osclock.WithTimeout(ctx, c.timing().Timeout/2)
		defer cancel()
		_ = c.cfg.Log.Resign(ctx, nextLeader) // otherwise the others hold an election
	}
}

// whileQuorum returns a context that ends when this node has had no lease for the failure timeout.
func (c *Controller) whileQuorum(ctx context.Context) (_ context.Context, end func()) {
	lastValid := osclock.Boot()
	return c.while(ctx, func(state *registry.State) error {
		now := osclock.Boot()
		if c.cfg.Lease.Valid() {
			lastValid = now
		} else if now.Sub(lastValid) >= state.FailureTimeout() {
			return failed(fault.ControlUnavailable, "this node cannot reach a quorum")
		}
		return nil
	})
}
