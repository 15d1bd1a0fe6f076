// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// action is what a change does to one operator.
type action uint8

const (
	keep               action = iota
	add                       // start it
	reconfigure               // switch its plan between two batches
	reconfigurePaused         // the same, during Stateful.Pause
	reconfigureDrained        // the same, while it holds no rows
	recreate                  // drain it, stop it and start a new instance
	remove                    // drain it and stop it
)

func (a action) stops() bool  { return a == recreate || a == remove }
func (a action) starts() bool { return a == recreate || a == add }
func (a action) drains() bool { return a.stops() || a == reconfigureDrained }
func (a action) inPlace() bool {
	return a == reconfigure || a == reconfigurePaused || a == reconfigureDrained
}

// diff is the difference between a running topology and a graph.
type diff struct {
	from *topology
	to   *model.Graph
	// actions covers the operators of all shards, without keep.
	actions map[ident.Ref]action
}

// diff compares the running topology with graph. d supplies the creation revision of each operator; it
// may be the revision before graph is committed.
func (x *execution) diff(d *registry.Domain, graph *model.Graph) *diff {
	t := x.current()
	actions := make(map[ident.Ref]action)
	removed, added := model.Difference(t.whole.Plans, outline.PlansOf(graph))
	for _, plan := range removed {
		actions[plan.Ref] = remove
		if ref, ok := graph.Counterpart(plan); ok && ref != plan.Ref {
			actions[plan.Ref] = recreate // its new instance starts under the new name
		}
	}
	// An operator that was dropped and created again can have the same plan.
	redefined := slices.DeleteFunc(t.whole.Redefined(d), func(plan *model.Node) bool { return actions[plan.Ref] != keep })
	for _, plan := range append(added, redefined...) {
		ref, old := plan.Ref, t.whole.ByRef(plan.Ref)
		switch def := d.Definitions.At(keyOf(ref)); {
		case old == nil:
			actions[ref] = add
		case old.StorageName() != plan.StorageName(): // the name now belongs to another operator
			actions[ref] = recreate
		case def == nil || def.Created != t.whole.Created(ref): // dropped and created again in skipped revisions
			actions[ref] = recreate
		case old == plan: // its relays are shared too
		case old.Parallelism != plan.Parallelism || t.whole.TouchesRescaled(old, graph):
			actions[ref] = recreate
		case model.SamePlan(old, plan):
			delete(actions, ref)
		default:
			actions[ref] = x.engine.kinds[ref.Kind].compare(t.graph, graph, ref)
		}
	}
	return &diff{from: t, to: graph, actions: actions}
}

// successor returns the plan that a running operator has after the change, under whichever name. It
// returns nil if the change drops the operator.
func (d *diff) successor(plan *model.Node) *model.Node {
	ref, _ := d.to.Counterpart(plan)
	return d.to.Node(ref.Kind, ref.Name)
}

// formerRef returns the name under which an operator of the new graph runs now, or zero if it is new.
func (d *diff) formerRef(plan *model.Node) ident.Ref {
	ref, _ := d.from.graph.Counterpart(plan)
	return ref
}

// equal reports whether two diffs do the same to the same topology. other may be nil.
func (d *diff) equal(other *diff) bool {
	return other != nil && d.from == other.from && maps.Equal(d.actions, other.actions)
}

// has reports whether any action matches.
func (d *diff) has(match func(action) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(d.actions)), match)
}

// plans returns the operators of the running graph whose action matches, upstream first. It never
// returns those that the change keeps.
func (d *diff) plans(match func(action) bool) []*model.Node {
	matching := make(map[*model.Node]bool)
	for ref, a := range d.actions {
		if plan := d.from.whole.ByRef(ref); plan != nil && match(a) {
			matching[plan] = true
		}
	}
	return outline.Select(d.from.whole.UpstreamFirst, matching)
}

// components returns the running components whose action matches, upstream first.
func (d *diff) components(match func(action) bool) []*component {
	return d.from.running(d.plans(match))
}

// stoppingSources returns the sources in all shards that the change stops.
func (d *diff) stoppingSources() []*model.Node {
	return slices.DeleteFunc(d.plans(action.stops), func(plan *model.Node) bool { return roleOf(plan) != source })
}

// depth describes how far an operator must be drained.
type depth uint8

const (
	notDrained    depth = iota
	drainInFlight       // rows that it retains in its state may stay
	drainRetained       // those must be emitted too
)

// scope maps the operators that a pause drains to their depth.
type scope map[ident.Ref]depth

func (s scope) include(plans []*model.Node, to depth) {
	for _, plan := range plans {
		s[plan.Ref] = max(s[plan.Ref], to)
	}
}

// scope returns the operators to drain before the change is applied at a level.
func (d *diff) scope(level model.Level) scope {
	o, s := d.from.whole, make(scope)
	if level == model.LevelDomainPause {
		s.include(o.Plans, drainRetained)
		return s
	}
	changed := d.plans(func(a action) bool { return a.drains() || a == reconfigure && level > model.LevelDynamic })
	changed = slices.DeleteFunc(changed, d.onlyGainsReaders)
	if i := slices.IndexFunc(changed, d.reroutesWriteLog); i >= 0 {
		d.includeWriteLog(s, changed[i])
		changed = slices.Delete(changed, i, i+1)
	}

	// Everything downstream drains too, so that rows on a new path cannot overtake those on the old one.
	s.include(o.Downstream(changed), drainInFlight)

	// A source resumes at its stored position, which covers only acknowledged rows.
	s.include(o.Downstream(d.stoppingSources()), drainRetained)

	// If reading moves from one relay to another, both must be cut at the same source row. Otherwise a
	// row that reaches them at different times would be read twice or not at all.
	s.include(d.upstreamOfSwitch(), drainRetained)
	return s
}

// upstreamOfSwitch returns the operators above the relays that gain or lose a reader, if the change moves
// reading between relays.
func (d *diff) upstreamOfSwitch() []*model.Node {
	var inputs model.InputChanges
	onlyViews := true
	for ref := range d.actions {
		before, after := d.from.graph.Node(ref.Kind, ref.Name), d.to.Node(ref.Kind, ref.Name)
		if slices.Equal(outline.InputsOf(before), outline.InputsOf(after)) {
			continue
		}
		def := cmp.Or(after, before).Definition
		if ast.IsPending(def) { // it continues no other reader, and none continues it if it is cancelled
			continue
		}
		if retired.Is(def) { // it gets no new rows
			continue
		}
		inputs.Add(outline.InputsOf(before), outline.InputsOf(after))
		onlyViews = onlyViews && ast.OwnerOf(def).Kind == ident.KindView
	}

	// A view starts from the stored rows of its inputs, so it needs no cut above an unchanged result table.
	o := d.from.whole
	needsNoCut := func(relay ident.Name) bool {
		return onlyViews && slices.ContainsFunc(o.Writers(relay), func(plan *model.Node) bool {
			isFeed := plan.Ref.Kind == ident.KindResultTable && strings.HasSuffix(string(relay), ast.WeightedSuffix)
			return isFeed && !d.actions[plan.Ref].drains()
		})
	}
	var writers []*model.Node
	for _, relay := range slices.DeleteFunc(inputs.Switched(), needsNoCut) {
		writers = append(writers, o.Writers(relay)...)
	}
	return outline.Reachable(writers, o.Writers, func(plan *model.Node) []ident.Name {
		return slices.DeleteFunc(outline.InputsOf(plan), needsNoCut)
	})
}
