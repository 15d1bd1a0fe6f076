// SPDX-License-Identifier: Apache-2.0

package grouping

import (
	"slices"

	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Awaited reports whether some member waits until the rows of a relay are applied.
func (g *Grouping) Awaited(relay ident.Name) bool {
	return slices.ContainsFunc(g.whole.Writers(relay), func(writer *model.Node) bool {
		return g.Has(writer) && (ast.StateOf(writer.Ref.Kind) != ast.StoresRows || g.feeds(relay))
	})
}

func (g *Grouping) feeds(relay ident.Name) bool {
	return slices.ContainsFunc(g.whole.Readers(relay), g.Has)
}

// next returns the nearest operators behind a relay that the group drains.
func (g *Grouping) next(relay ident.Name) (names []ident.Name) {
	if readers := g.whole.Readers(relay); len(readers) == 1 && g.Has(readers[0]) && HoldsRows(readers[0]) {
		return []ident.Name{readers[0].Ref.Name} // as for each of the many relays of the write log
	}
	passes := func(n *model.Node) []ident.Name {
		if g.Has(n) && !HoldsRows(n) {
			return g.whole.Outputs(n)
		}
		return nil
	}
	for _, n := range outline.Reachable(g.whole.Readers(relay), g.whole.Readers, passes) {
		if g.Has(n) && HoldsRows(n) {
			names = append(names, n.Ref.Name)
		}
	}
	return names
}

// feedReaders returns epoch.Operator.Readers for the outputs of an operator.
func (g *Grouping) feedReaders(outputs []ident.Name) map[int][]ident.Name {
	readers := make(map[int][]ident.Name)
	for _, relay := range outputs {
		for _, reader := range g.whole.Readers(relay) {
			if serial := sqlparts.ReaderSerial(reader.Definition); serial != 0 {
				readers[serial] = append(readers[serial], g.next(reader.Routes[0].Relay.Ref.Name)...)
			}
		}
	}
	return readers
}

// Gates returns the gates upstream of a relay. ok is false unless the backpressure of that relay stops the
// input of an operator in a group.
func (g *Grouping) Gates(relay ident.Name) (gates []ident.Name, ok bool) {
	for _, writer := range g.whole.Writers(relay) {
		if g.Has(writer) && relay != unblockingOutput(writer) {
			gates = append(gates, g.descriptions.At(writer).Gates...)
			ok = true
		}
	}
	return gates, ok
}

// blockingOutputs returns the relays whose backpressure stops the input of an operator.
func (g *Grouping) blockingOutputs(plan *model.Node) []ident.Name {
	passes := unblockingOutput(plan)
	return slices.DeleteFunc(slices.Clone(g.whole.Outputs(plan)), func(relay ident.Name) bool { return relay == passes })
}

// unblockingOutput returns the relay of an operator's passes, whose backpressure does not stop its input.
// It returns "" if the operator sends none.
func unblockingOutput(plan *model.Node) ident.Name {
	table := model.PlanOf[model.ResultTable](plan)
	if table == nil || !table.Updating() && table.Changes == nil {
		return ""
	}
	return plan.Routes[0].Relay.Ref.Name
}

// observers returns epoch.Group.Observers for the operators of a group. Subscriptions read a relay in the
// shard that owns it.
func (g *Grouping) observers(plans []*model.Node) []ident.Shard {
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
			tasks := g.whole.Graph.Tasks(g.whole.Graph.Relay(relay).Ref)
			for _, reader := range g.whole.Readers(relay) {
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
