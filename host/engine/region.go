// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/engine/grouping"
	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/region"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/state"
)

// newRegion returns the region of an execution, or nil if it has none. The coordinators of the epochs
// commit the region before they publish, so it must be in their shard.
func (x *execution) newRegion() *region.Region {
	if x.shard.Shard != 0 || x.engine.config.Transient {
		return nil
	}
	newGroup := func() keyed.Group { return new(state.KeyedGroup) }
	return region.New(newGroup, func(err error) {
		if !x.ended() {
			x.stateFailed(err)
		}
	})
}

// regionPlans returns the operators that join the region when they are built: the write log, and the SQL
// operators that get all their rows from it or from constants. Those behind an ingestor commit alone, so
// that each can delay its commits during a backlog. Only the candidates are sure to be covered.
func regionPlans(whole *outline.Outline, candidates []*model.Node) map[*model.Node]bool {
	if log := whole.ByRef(writeLogKey.In(whole.Graph.Domain)); log == nil || !ast.IsWriteLog(log.Definition) {
		return nil
	}
	joins := make(map[*model.Node]bool)
	writtenOutside := func(relay ident.Name) bool {
		return slices.ContainsFunc(whole.Writers(relay), func(writer *model.Node) bool { return !joins[writer] })
	}
	for _, plan := range whole.Upstream(candidates) {
		suits := regionKinds[plan.Ref.Kind] && ast.IsGenerated(plan.Definition) && !grouping.FollowsWatermark(plan)
		joins[plan] = suits && !slices.ContainsFunc(outline.InputsOf(plan), writtenOutside)
	}
	return joins
}

// internalRelays returns the relays of a topology whose rows reach only members of the region.
// It decides again only for the changed relays and components, and for what is upstream of them.
func (t *topology) internalRelays(
	previous region.Relays, links map[link]bool, relays map[ident.Name]*model.Relay, changed []*component,
) region.Relays {
	internal := previous
	stale := make(map[ident.Name]bool, len(relays))
	markStale := func(names []ident.Name) {
		for _, name := range names {
			stale[name] = true
		}
	}
	markStale(slices.Collect(maps.Keys(relays)))
	for _, c := range changed {
		// A write log that keeps running gains and loses a route only with the relay.
		if !ast.IsWriteLog(c.plan.Definition) || slices.Contains(t.added, c) {
			markStale(t.whole.Outputs(c.plan))
		}
	}
	affected := t.plansOf(changed)
	for relay := range stale {
		affected = append(affected, t.whole.Writers(relay)...)
	}
	affected = t.whole.Upstream(affected)
	for _, plan := range affected {
		markStale(outline.InputsOf(plan))
	}
	for relay := range stale {
		internal.Delete(relay)
	}

	linked := make(map[ident.Name]bool)
	for l := range links {
		linked[l.Relay] = true
	}
	leaks := func(reader *model.Node) bool {
		if slices.ContainsFunc(t.byRef.At(reader.Ref), func(c *component) bool { return c.region == nil }) {
			return true
		}
		passesRows := !grouping.HoldsRows(reader)
		return passesRows && slices.ContainsFunc(t.whole.Outputs(reader), func(r ident.Name) bool { return !internal.Has(r) })
	}

	// Readers are decided before their writers. Only relays of changes qualify, because a client can
	// subscribe to the relay of an append-only view at any time.
	for _, c := range slices.Backward(t.running(affected)) {
		if c.region == nil {
			continue
		}
		for _, relay := range t.routedRelays(c.plan, stale) {
			_, weighted := relay.Schema.Index(model.WeightField)
			private := (weighted || ast.IsWriteLog(c.plan.Definition)) && !linked[relay.Ref.Name]
			if private && !slices.ContainsFunc(t.whole.Readers(relay.Ref.Name), leaks) {
				internal.Set(relay.Ref.Name, true)
			}
		}
	}
	return internal
}

// routedRelays returns the relays in a set that the routes of an operator lead to.
func (t *topology) routedRelays(plan *model.Node, set map[ident.Name]bool) (relays []*model.Relay) {
	if ast.IsWriteLog(plan.Definition) { // it has many routes, and no other outputs
		for name := range set {
			if slices.Contains(t.whole.Writers(name), plan) {
				relays = append(relays, t.graph.Relay(name))
			}
		}
		return relays
	}
	for _, route := range plan.Routes {
		if set[route.Relay.Ref.Name] {
			relays = append(relays, route.Relay)
		}
	}
	return relays
}

// narrowRegion must precede the switch to a topology. If a relay stops being internal, it waits until the
// rows on their way to it are durable.
func (x *execution) narrowRegion(previous, next *topology) error {
	narrows := false
	for relay := range hashtrie.Changed(previous.internal, next.internal) {
		narrows = narrows || !next.internal.Has(relay) && next.graph.Relay(relay) != nil
	}
	if !narrows {
		return nil
	}
	x.region.SetInternal(region.Relays{})
	durable := make(chan struct{})
	if !x.region.Sync(func() { close(durable) }) {
		return nil
	}
	ctx, cancel := osclock.WithTimeout(x.tasks.ctx, changePatience)
	defer cancel()
	return receive(ctx, durable)
}

// groupsInRegion returns those of some groups that have a member of the region.
func (t *topology) groupsInRegion(groups []*epoch.Group) (ids []epoch.GroupID) {
	inRegion := func(c *component) bool { return c.region != nil }
	isMember := func(name ident.Name) bool {
		for kind := range regionKinds {
			if slices.ContainsFunc(t.byRef.At(ident.Ref{Domain: t.domain.Name, Kind: kind, Name: name}), inRegion) {
				return true
			}
		}
		return false
	}
	for _, g := range groups {
		for name := range g.Operators.Keys() {
			if isMember(name) {
				ids = append(ids, g.ID)
				break
			}
		}
	}
	return ids
}
