// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/relay/owner"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
)

// groupOutputs has the relay buffers of an execution at which rows can leave an epoch group. It is immutable.
type groupOutputs struct {
	// gates has the ingestors upstream of each buffer.
	gates map[*owner.Owner][]ident.Name
	// readers has the titles of the operators outside the groups.
	readers map[*owner.Subscription]string
}

// blockingOutputs returns the relays whose backpressure stops the input of an operator. That of passes does not.
func (g *grouping) blockingOutputs(plan *model.Node) []ident.Name {
	relays := g.whole.Outputs[plan]
	if plan.Ref.Kind != ident.KindResultTable {
		return relays
	}
	if table := model.PlanOf[model.ResultTable](plan); !table.Updating() && table.Changes == nil {
		return relays
	}
	passes := plan.Routes[0].Relay.Ref.Name
	return slices.DeleteFunc(slices.Clone(relays), func(relay ident.Name) bool { return relay == passes })
}

// observers returns epoch.Group.Observers for the operators of a group. Subscriptions read a relay in the
// shard that owns it.
func (g *grouping) observers(plans []*model.Node) []ident.Shard {
	if !g.domain.Split() {
		return nil
	}
	var shards []ident.Shard
	hasMember := make(map[ident.Shard]bool)
	for _, plan := range plans {
		for _, task := range outline.TasksOf(plan) {
			if joinsGroup(plan) {
				hasMember[g.domain.ShardOfTask(task)] = true
			}
		}
		for _, relay := range g.blockingOutputs(plan) {
			tasks := g.graph.Tasks(g.graph.Relay(relay).Ref)
			for _, reader := range g.whole.Readers[relay] {
				tasks = slices.Concat(tasks, outline.TasksOf(reader))
			}
			for _, task := range tasks {
				shards = append(shards, g.domain.ShardOfTask(task))
			}
		}
	}
	slices.Sort(shards)
	return slices.DeleteFunc(slices.Compact(shards), func(shard ident.Shard) bool { return hasMember[shard] })
}

// outputs returns the groupOutputs of the topology, whose components must be subscribed.
func (g *grouping) outputs() *groupOutputs {
	out := &groupOutputs{make(map[*owner.Owner][]ident.Name, len(g.relays)), make(map[*owner.Subscription]string)}
	for p, b := range g.relays {
		for _, writer := range g.whole.Writers[p.relay] {
			if g.has(writer) && slices.Contains(g.blockingOutputs(writer), p.relay) {
				out.gates[b.Owner] = append(out.gates[b.Owner], g.gates[writer]...)
			}
		}
	}
	for _, c := range g.components {
		plan := c.plan
		if g.has(plan) {
			continue
		}
		for _, in := range c.inputs {
			for _, s := range *in.subscriptions.Load() {
				out.readers[s] = g.title(plan)
			}
		}
	}
	return out
}

// checkOverflow lets the rows of the groups pass the readers that take none, and throttles the sources of the
// relays that are congested as a result. relays must include all that have rows. Only upkeep may call it.
func (e *epochs) checkOverflow(relays map[port]*buffer, now vtime.Mono) {
	out, previous := e.outputs.Load(), e.checkedOutputs
	if out == nil {
		return
	}
	e.checkedOutputs = out
	if previous != nil && previous != out {
		for relay := range previous.gates {
			if _, kept := out.gates[relay]; !kept {
				relay.EndOverflow()
			}
		}
	}

	throttled := make(map[ident.Name]epoch.Delay)
	outside := func(s *owner.Subscription) bool { return out.readers[s] != "" }
	for _, relay := range relays {
		gates, ofGroup := out.gates[relay.Owner]
		if !ofGroup {
			continue
		}
		c := relay.Overflow(now.NS(), epoch.ReaderTimeout, outside)
		if c.Consumer == nil {
			continue
		}
		cause := epoch.Delay{Reason: cmp.Or(out.readers[c.Consumer], "a subscription"), Blocked: c.Idle >= epoch.ReaderOutage}
		for _, gate := range gates {
			// The choice among several causes must not depend on the order of the map.
			if other := throttled[gate]; other.Reason < cause.Reason {
				throttled[gate] = other.Or(cause)
			} else {
				throttled[gate] = cause.Or(other)
			}
		}
	}
	e.Throttle(throttled)
}
