// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/backoff"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/registry"
)

// Transfer is a planned move that would improve the placement.
type Transfer struct {
	Shard ident.ShardID
	From  ident.Node
	// To is 0 for any candidate.
	To     ident.Node
	Reason string
}

// movable reports whether a shard is in a steady state, in which an optional move may begin.
func (p *Plan) movable(sh registry.Shard) bool {
	return p.Status(sh.Owner()) == Up && !p.NeedsFailover(sh) && sh.Successor == 0 && !sh.Recovering &&
		sh.Domain.Relocation == nil
}

// Rebalance returns the next move that evens out the running shards of the available nodes, leaving
// out those in skip. ok is false when no move would help. If a worker is healthy, only workers gain
// shards. Every move goes from a voter to a worker, or to a node with at least two shards fewer, so
// repeating it terminates.
func (p *Plan) Rebalance(skip map[Transfer]bool) (best Transfer, ok bool) {
	var lowest []int
	least := p.ranked(p.healthy, func(n ident.Node) []int { return []int{p.loads[n].running} })
	least = p.preferWorkers(least)
	for sh := range p.state.Shards() {
		if !sh.Running() || !p.Available(sh.Owner()) || !p.movable(sh) {
			continue
		}
		for _, to := range least {
			t := Transfer{sh.ID, sh.Owner(), to, "REBALANCE"}
			gap := p.loads[t.From].running - p.loads[to].running
			leavesVoter := p.workers[to] && !p.workers[t.From]
			if gap < 2 && !leavesVoter || ok && -gap > lowest[0] {
				break
			}
			if skip[t] || !p.hasCapacity(to, sh) || !p.reachesOwners(to, sh.Domain) {
				continue
			}
			costs := []int{
				-gap, cost(sh.Domain.OwnedBy(to)), cost(to != sh.PreferredOwner()), copyCost(sh, to), p.usage.Instances[sh.ID],
			}
			if !ok || slices.Compare(costs, lowest) < 0 {
				best, lowest, ok = t, costs, true
			}
		}
	}
	return best, ok
}

// Failed automatic moves are retried after twice the previous delay, within these bounds.
const (
	minRetryDelay = 2 * time.Second
	maxRetryDelay = time.Hour
)

// Balancer chooses the planned moves that nobody requests: failback to preferred owners, and the
// evacuation of shards that can still drain from a full disk. It is not safe for concurrent use.
type Balancer struct {
	healthy map[ident.Node]uptime
	retries map[ident.ShardID]retry
}

// uptime is an uninterrupted period in which one process was healthy.
type uptime struct {
	incarnation ident.Incarnation
	since       vtime.Boot
}

type retry struct {
	epoch ident.Revision
	delay time.Duration
	at    vtime.Boot
}

// NewBalancer returns a Balancer that has observed nothing.
func NewBalancer() *Balancer {
	return &Balancer{healthy: map[ident.Node]uptime{}, retries: map[ident.ShardID]retry{}}
}

// Observe records which nodes are healthy. Every node calls it periodically, so that a new leader
// does not restart the failback delay.
func (b *Balancer) Observe(s *registry.State, observe func(ident.Node) Condition, now vtime.Boot) {
	for id, n := range s.Nodes {
		if c := observe(id); c.Status != Up || c.Disk != DiskOK || !s.Schedulable(id) {
			delete(b.healthy, id)
		} else if b.healthy[id].incarnation != n.Incarnation {
			b.healthy[id] = uptime{n.Incarnation, now}
		}
	}
	maps.DeleteFunc(b.retries, func(id ident.ShardID, r retry) bool {
		sh, exists := s.Shard(id)
		return !exists || sh.OwnerEpoch != r.epoch
	})

	// A move cannot end before the lease of a failed owner has expired. One that began earlier would block
	// changes of its domain until then, or time out.
	for sh := range s.Shards() {
		if _, known := b.retries[sh.ID]; sh.Forced && !known {
			b.retries[sh.ID] = retry{epoch: sh.OwnerEpoch, at: TimingOf(s).WritableAt(sh.Ownership, now)}
		}
	}
}

// Next returns a move that is due.
func (b *Balancer) Next(p *Plan, now vtime.Boot) (_ Transfer, ok bool) {
	for sh := range p.state.Shards() {
		if r, failed := b.retries[sh.ID]; failed && now.Before(r.at) || !p.movable(sh) || !sh.Domain.Committing.IsZero() {
			continue
		}
		if p.evacuating(sh) && len(p.Candidates(sh)) > 0 {
			return Transfer{sh.ID, sh.Owner(), 0, p.ownerFault(sh.Owner())}, true
		}
		to, delay := sh.Preferred, p.state.Failback
		up, observed := b.healthy[to]
		if observed && delay != registry.FailbackOff && now.Sub(up.since) >= delay && p.healthy(to) &&
			p.hasCapacity(to, sh) && p.reachesOwners(to, sh.Domain) {
			return Transfer{sh.ID, sh.Owner(), to, "failback"}, true
		}
	}
	return Transfer{}, false
}

// Failed records that a move returned by Next failed, and returns the delay before the next attempt.
func (b *Balancer) Failed(s *registry.State, id ident.ShardID, now vtime.Boot) time.Duration {
	delay := backoff.Policy{Min: minRetryDelay, Max: maxRetryDelay}.Next(cmp.Or(b.retries[id].delay, s.Failback))
	if sh, exists := s.Shard(id); exists {
		b.retries[id] = retry{sh.OwnerEpoch, delay, now.Add(delay)}
	}
	return delay
}
