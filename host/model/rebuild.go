// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Rebuild is Build for the definitions of an earlier graph, after some drops and then some puts. The new graph
// shares the plans of the views that the change does not concern, so neither graph may be modified.
func Rebuild(previous *Graph, drops []ident.Ref, puts []ast.Definition, options ...Option) (*Graph, fault.Diagnostics) {
	reuse := planReuse{graph: previous, fingerprints: previous.fingerprints, touched: make(map[ident.Ref]bool)}
	reuse.changed = make(map[ast.Definition]bool)
	definitions := previous.catalog
	for _, ref := range drops {
		reuse.touch(previous.catalog, definitions.Find(ref))
		definitions = definitions.Without(ref)
	}
	for _, def := range puts {
		reuse.touch(previous.catalog, definitions.Find(definitions.Ref(def)))
		reuse.touch(previous.catalog, def)
		reuse.changed[def] = true
		definitions = definitions.With(def)
	}
	for _, ref := range drops {
		for referrer := range definitions.Referrers(ref) {
			reuse.changed[definitions.Find(referrer)] = true
		}
	}
	c, all := newWhole(definitions, options)
	c.reuse = reuse
	return buildWhole(c, all)
}

// planReuse finds the plans that Rebuild can share. The zero value finds none.
type planReuse struct {
	// graph is nil if no plan can be shared.
	graph        *Graph
	fingerprints map[fingerprintInput]Fingerprint
	// touched has the tables and views that have changed, or whose readers have.
	touched map[ident.Ref]bool
	// changed has the new definitions, and those that name a dropped one.
	changed map[ast.Definition]bool
}

// touch records that a definition is added or removed. def may be nil.
func (p *planReuse) touch(before catalog.Catalog, def ast.Definition) {
	if def == nil {
		return
	}
	// Other definitions can affect a view from afar, as the client of its emitter does.
	if !ast.IsSQL(def.DefKind()) && !ast.IsGenerated(def) || def.DefKind() == ident.KindEmitter {
		p.graph = nil
	}
	p.touched[before.Declared(before.Ref(def))] = true
	if owner := ast.OwnerOf(def); owner.Name != "" {
		p.touched[ident.Ref{Domain: before.Domain, Kind: owner.Kind, Name: owner.Name}] = true
	}
	for _, r := range def.References() {
		p.touched[before.Declared(ident.Ref{Domain: before.Domain, Kind: r.Kind, Name: r.Name})] = true
	}
}

// unchanged reports whether the earlier graph has the same definition.
func (p *planReuse) unchanged(e *entry) bool {
	return p.graph != nil && !p.changed[e.def]
}

// schema returns the earlier plan of a schema, or nil.
func (p *planReuse) schema(e *entry) *types.Schema {
	if !p.unchanged(e) {
		return nil
	}
	return p.graph.Schema(e.ref.Name)
}

// branch returns the earlier plan of a branch if it is equal, and otherwise plan.
func (p *planReuse) branch(e *entry, plan *Branch) *Branch {
	if !p.unchanged(e) {
		return plan
	}
	if old := p.graph.Branch(e.ref.Name); *old == *plan {
		return old
	}
	return plan
}

// relay is like branch.
func (p *planReuse) relay(e *entry, plan *Relay) *Relay {
	if !p.unchanged(e) {
		return plan
	}
	old := p.graph.Relay(e.ref.Name)
	sameParts := old.Schema == plan.Schema && old.Branch == plan.Branch && old.Fingerprint == plan.Fingerprint
	if sameParts && old.Parallelism == plan.Parallelism && old.OfView == plan.OfView {
		return old
	}
	return plan
}

// node returns the earlier plan of an operator if it is valid in next, which has its relays, or else nil.
func (p *planReuse) node(e *entry, next *Graph) *Node {
	if ast.OwnerOf(e.def).Kind != ident.KindView || !p.unchanged(e) || p.touched[ast.OwnerOf(e.def).In(e.ref.Domain)] {
		return nil
	}
	old := p.graph.Node(e.ref.Kind, e.ref.Name)
	if old == nil || !dependsOnlyOnNeighbors(old) {
		return nil
	}
	for _, in := range old.Inputs {
		if next.Relay(in.Relay.Ref.Name) != in.Relay {
			return nil
		}
	}
	for i, route := range old.Routes {
		// Other policies are applied by modifying the finished plan.
		policy, _ := errorPolicy(next.catalog, e.def, i)
		hasPolicy := route.Policy.Kind != PolicyWarn || policy == ast.PolicyIgnore || policy == ast.PolicySendTo
		if hasPolicy || next.Relay(route.Relay.Ref.Name) != route.Relay {
			return nil
		}
	}
	return old
}

// dependsOnlyOnNeighbors reports whether a plan follows from its view, its relays, and the readers of those.
func dependsOnlyOnNeighbors(n *Node) bool {
	if n.CallsGuests || len(n.Dependencies) > 0 || ast.IsPending(n.Definition) {
		return false
	}
	switch plan := n.whole.(type) {
	case *Aggregator, *Ranker:
		return true
	case *Joiner:
		return !plan.Current
	case *ResultTable:
		return !plan.Handover.Active()
	default: // of the others, only those that pass rows from relay to relay are known to qualify
		return ast.StateOf(n.Ref.Kind) == ast.Stateless && len(n.Inputs) > 0 && len(n.Routes) > 0
	}
}
