// SPDX-License-Identifier: Apache-2.0

package grouping

import (
	"slices"

	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// IsLookup reports whether an operator is a join that reads the current rows of a table.
func IsLookup(plan *model.Node) bool {
	return plan.Ref.Kind == ident.KindJoiner && model.PlanOf[model.Joiner](plan).Current
}

// producers returns the nearest operators above an input that the epochs of writers drain.
func (g *Grouping) producers(input model.Input) (names []ident.Name) {
	isMember := func(n *model.Node) bool { return g.Has(n) && HoldsRows(n) }
	untilMember := func(n *model.Node) []ident.Name {
		if isMember(n) {
			return nil
		}
		return outline.InputsOf(n)
	}
	for _, n := range outline.Reachable(g.whole.Writers(input.Relay.Ref.Name), g.whole.Writers, untilMember) {
		if isMember(n) && g.SharesWriteLog(n) {
			names = append(names, n.Ref.Name)
		}
	}
	return names
}

// LookupInputs returns the producers of the table of a lookup.
func (g *Grouping) LookupInputs(lookup *model.Node) (names []ident.Name) {
	for _, input := range lookup.Inputs {
		if input.Side == model.Right {
			names = append(names, g.producers(input)...)
		}
	}
	return names
}

// addLagReaders adds the lookups, joins, unions and pending generations among some operators, which may be in
// any group or none, to the group of the writers.
func (b *builder) addLagReaders(plans []*model.Node) {
	d := &b.writers
	for _, plan := range plans {
		name := plan.Ref.Name
		if b.in.DefersInputs(plan) {
			for _, input := range plan.Inputs {
				d.DeferrableInputs[name] = append(d.DeferrableInputs[name], b.producers(input))
			}
		}
		if ast.IsPending(plan.Definition) {
			d.Rebuilding[name] = true
		}
		if !IsLookup(plan) {
			continue
		}
		inputs := b.LookupInputs(plan)
		for _, input := range inputs {
			d.LookupInputs[input] = true
		}
		if len(inputs) > 0 && !b.SharesWriteLog(plan) {
			d.outsideLookups[plan] = true
		}
	}
}

// lookupObservers returns the shards of the lookups that read the writers' tables from outside their group.
func (b *builder) lookupObservers() (shards []ident.Shard) {
	for plan := range b.writers.outsideLookups {
		for _, task := range outline.TasksOf(plan) {
			shards = append(shards, b.domain.ShardOfTask(task))
		}
	}
	slices.Sort(shards)
	return slices.Compact(shards)
}
