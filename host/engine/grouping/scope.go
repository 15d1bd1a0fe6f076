// SPDX-License-Identifier: Apache-2.0

package grouping

import (
	"slices"

	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// newPartialBuilder returns a builder for the scope of a change, or nil if all operators must be visited.
// previous may be nil.
func newPartialBuilder(in Input, previous *Grouping) *builder {
	if previous == nil || !previous.suits(in) {
		return nil
	}
	b := newBuilder(in, previous)
	oldLog, log := previous.whole.WriteLog(), b.whole.WriteLog()
	hasLog := oldLog != nil || log != nil
	if hasLog && !(previous.hasImpliedRoutes(oldLog) && previous.Has(oldLog) && b.hasImpliedRoutes(log)) {
		return nil // the ID of its group depends on the order of all operators; see builder.describe
	}

	// The scope begins with the changed operators, and with all that shared a relay with a removed one.
	search := scopeSearch{whole: b.whole, plans: make(map[*model.Node]bool), relays: make(map[ident.Name]bool)}
	removed, added := model.Difference(previous.whole.Plans, b.whole.Plans)
	for _, plan := range removed {
		if plan != oldLog {
			search.addNeighbors(plan, previous.whole.Outputs(plan))
		}
	}
	search.addPlans(added)
	for _, plan := range previous.whole.Redefined(in.Domain) {
		search.addPlans([]*model.Node{b.whole.ByRef(plan.Ref)})
	}
	if hasLog {
		lost, gained := outline.ChangedRoutes(oldLog, log)
		search.addRelays(slices.Concat(lost, gained))
		search.plans[log] = true
	}
	b.setScope(search.plans)

	// Take the scope out of the previous groups.
	b.grouped, b.writers = previous.grouped, previous.writers.clone()
	replaced := make(map[epoch.GroupID]bool)
	isNew := func(plan *model.Node) bool { return previous.whole.ByRef(plan.Ref) != plan }
	for _, plan := range append(slices.DeleteFunc(slices.Clone(b.plans), isNew), removed...) {
		at, grouped := previous.grouped.Get(plan)
		b.grouped.Delete(plan)
		b.writers.removeLagReader(plan)
		if grouped && at.group != nil {
			replaced[*at.group] = true
		} else if grouped {
			b.writers.remove(plan, at.level, previous.descriptions.At(plan))
		}
	}
	if hasLog {
		replaced[previous.writers.ID] = true
		b.previousLog, b.logRelays = previous.descriptions.At(oldLog), search.relays
	}
	b.Groups = slices.DeleteFunc(slices.Clone(previous.Groups), func(g *epoch.Group) bool { return replaced[g.ID] })
	return b
}

// suits reports whether the groups for in differ from those of g only because of changed definitions. In a split
// domain, the observers of a group depend on all its operators.
func (g *Grouping) suits(in Input) bool {
	before, after := g.domain, in.Domain
	return g.in.FinalOnly == in.FinalOnly && g.in.Transient == in.Transient && !before.Split() && !after.Split() &&
		before.PositionEpoch == after.PositionEpoch && before.Shard(0).OwnerEpoch == after.Shard(0).OwnerEpoch
}

// scopeSearch collects operators with all that share a relay with them. It never crosses the write log.
type scopeSearch struct {
	whole        *outline.Outline
	plans        map[*model.Node]bool
	relays       map[ident.Name]bool
	hasIngestors bool
}

// addPlans ignores nil.
func (s *scopeSearch) addPlans(plans []*model.Node) {
	for _, plan := range plans {
		if plan != nil && plan != s.whole.WriteLog() && !s.plans[plan] {
			s.plans[plan] = true
			s.addNeighbors(plan, s.whole.Outputs(plan))
		}
	}
}

// addNeighbors adds all that may share a group with an operator, which may have been removed.
func (s *scopeSearch) addNeighbors(plan *model.Node, outputs []ident.Name) {
	s.addRelays(outline.InputsOf(plan))
	s.addRelays(outputs)
	if plan.Ref.Kind == ident.KindIngestor && !s.hasIngestors { // others may read the same table
		s.hasIngestors = true
		s.addPlans(s.whole.Graph.OfKind(ident.KindIngestor))
	}
}

func (s *scopeSearch) addRelays(relays []ident.Name) {
	for _, relay := range relays {
		if !s.relays[relay] {
			s.relays[relay] = true
			s.addPlans(s.whole.Readers(relay))
			s.addPlans(s.whole.Writers(relay))
		}
	}
}
