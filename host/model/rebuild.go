// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Rebuild is Build for the definitions of an earlier graph, after some drops and then some puts. The new
// graph shares the plans of the tables and views that the change does not concern, without visiting them.
// So neither graph may be modified.
//
// Calls for graphs with a write log must not overlap if those descend from the same one; see routeLists.
// Reading the graphs meanwhile is safe.
func Rebuild(previous *Graph, drops []ident.Ref, puts []ast.Definition, options ...Option) (*Graph, fault.Diagnostics) {
	reuse := planReuse{graph: previous, fingerprints: previous.fingerprints, touched: make(map[ident.Ref]bool)}
	definitions, changed := previous.catalog, slices.Clone(drops)
	for _, ref := range drops {
		reuse.touch(previous.catalog, definitions.Find(ref))
		definitions = definitions.Without(ref)
	}
	for _, def := range puts {
		reuse.touch(previous.catalog, definitions.Find(definitions.Ref(def)))
		reuse.touch(previous.catalog, def)
		changed = append(changed, definitions.Ref(def))
		definitions = definitions.With(def)
	}
	reuse.touchUpstream(previous.catalog, changed)
	reuse.touchUpstream(definitions, changed)
	if !definitions.SameLoggedTables(previous.catalog) { // the definition of the log does not show that
		changed = append(changed, ident.Ref{Domain: definitions.Domain, Kind: ident.KindExpander, Name: ast.WriteLogName})
	}
	reuse.invalidate(previous, definitions, changed)
	if !previous.catalog.HasSQL() { // it has no operator whose plan can be shared
		reuse.graph = nil
		c, all := newWhole(definitions, options)
		c.reuse = reuse
		return buildWhole(c, all)
	}

	c := newCandidate(definitions, options)
	c.whole, c.reuse = true, reuse
	graph, diagnostics := buildWhole(c, reuse.stale)
	if graph != nil {
		graph.inherited = reuse.inheritFeeds(graph)
	}
	return graph, diagnostics
}

// planReuse finds the plans that Rebuild can share. The zero value finds none.
type planReuse struct {
	// graph is nil if no plan can be shared. fingerprints are valid even then.
	graph        *Graph
	fingerprints fingerprintMap
	// touched has the tables and views that have changed, or whose readers have.
	touched map[ident.Ref]bool
	// changed has the new, changed and dropped objects, and all that depend on them.
	changed map[ident.Ref]bool
	// stale lists all objects whose plans cannot be shared, by kind and name.
	stale []ident.Ref
}

// touch records that a definition is added or removed. def may be nil.
func (p *planReuse) touch(before catalog.Catalog, def ast.Definition) {
	if def == nil || ast.IsWriteLog(def) { // no plan depends on the routes of the log
		return
	}
	p.touched[before.Declared(before.Ref(def))] = true
	if owner := ast.OwnerOf(def); owner.Name != "" {
		p.touched[owner.In(before.Domain)] = true
	}
	for _, r := range def.References() {
		p.touched[before.Declared(ident.Ref{Domain: before.Domain, Kind: r.Kind, Name: r.Name})] = true
	}
}

// touchUpstream touches the tables and views that changed NSPL definitions can affect without being
// named by them: those of an index, and those whose rows reach an operator that depends on a change.
func (p *planReuse) touchUpstream(definitions catalog.Catalog, changed []ident.Ref) {
	declared := slices.DeleteFunc(slices.Clone(changed), func(ref ident.Ref) bool {
		def := definitions.Find(ref)
		isSinkOrIndex := ref.Kind == ident.KindEmitter || ref.Kind == ident.KindClient || ref.Kind == ident.KindIndex
		return def == nil || ast.IsSQL(ref.Kind) || ast.IsWriteLog(def) || ast.IsGenerated(def) && !isSinkOrIndex
	})
	var operators, indexed []ident.Ref
	for _, ref := range withDependents(definitions, declared) {
		indexed = append(indexed, definitions.IndexedBy(definitions.Find(ref))...)
		if ref.Kind.Operator() {
			operators = append(operators, ref)
		}
	}
	upstream := catalog.Closure(operators, func(ref ident.Ref, add func(ident.Ref)) {
		for next := range definitions.Upstream(ref) {
			add(next)
		}
	})
	for _, object := range append(upstream, indexed...) {
		p.touched[definitions.Declared(object)] = true
	}
}

// withDependents returns some objects and all whose plans depend on them. Plans depend on the parts of
// a table or view, so those that name the whole need only its existence.
func withDependents(definitions catalog.Catalog, objects []ident.Ref) []ident.Ref {
	return catalog.Closure(objects, func(ref ident.Ref, add func(ident.Ref)) {
		if ast.IsSQL(ref.Kind) && definitions.Find(ref) != nil {
			return
		}
		for referrer := range definitions.Referrers(ref) {
			add(referrer)
		}
	})
}

// invalidate sets p.changed and p.stale, and removes the outdated fingerprints.
func (p *planReuse) invalidate(previous *Graph, definitions catalog.Catalog, changed []ident.Ref) {
	// The parts of a table or view depend on it and on its readers, although they name neither.
	p.stale = slices.Clone(previous.unshared)
	for owner := range p.touched {
		for part := range definitions.Parts(owner) {
			if part.Kind.Operator() {
				p.stale = append(p.stale, part)
			}
			if part.Kind != ident.KindRelay {
				continue
			}
			if old := previous.Relay(part.Name); old != nil && old.OfView != needsNoReader(definitions, definitions.Find(part)) {
				changed = append(changed, part)
			}
		}
	}

	changed = withDependents(definitions, changed)
	p.changed = make(map[ident.Ref]bool, len(changed))
	for _, ref := range changed {
		p.changed[ref] = true
		p.fingerprints = p.fingerprints.Without(objectKey(ref))
	}
	p.stale = append(p.stale, changed...)
	slices.SortFunc(p.stale, catalog.CompareRefs)
	p.stale = slices.Compact(p.stale)
}

// unchanged reports whether the earlier graph has the same definition, with the same dependencies.
func (p *planReuse) unchanged(e *entry) bool {
	return p.graph != nil && !p.changed[e.ref]
}

// withShared merges the new plans of a kind with those of the earlier graph that are not stale. All lists
// are sorted by name.
func withShared[T any](p *planReuse, kind ident.Kind, earlier, planned []*T, nameOf func(*T) ident.Name) []*T {
	all := make([]*T, 0, len(earlier)+len(planned))
	byName := func(plan *T, name ident.Name) int { return cmp.Compare(nameOf(plan), name) }
	for _, ref := range p.stale {
		if ref.Kind != kind {
			continue
		}
		at, found := slices.BinarySearchFunc(earlier, ref.Name, byName)
		all = append(all, earlier[:at]...)
		if found {
			at++
		}
		earlier = earlier[at:]
		if plan := find(planned, ref.Name, nameOf); plan != nil {
			all = append(all, plan)
		}
	}
	return append(all, earlier...)
}

// share adds the shared schemas, branches or relays to a graph that has the new ones.
func (p *planReuse) share(g *Graph, kind ident.Kind) {
	switch {
	case p.graph == nil:
	case kind == ident.KindSchema:
		g.Schemas = withShared(p, kind, p.graph.Schemas, g.Schemas, (*types.Schema).Name)
	case kind == ident.KindBranch:
		g.Branches = withShared(p, kind, p.graph.Branches, g.Branches, func(b *Branch) ident.Name { return b.Ref.Name })
	case kind == ident.KindRelay:
		g.Relays = withShared(p, kind, p.graph.Relays, g.Relays, func(r *Relay) ident.Name { return r.Ref.Name })
	}
}

// shareNodes is share for the operators of all kinds.
func (p *planReuse) shareNodes(g *Graph) {
	if p.graph == nil {
		return
	}
	nodes := make([]*Node, 0, len(p.graph.Nodes)+len(g.Nodes))
	nameOf := func(n *Node) ident.Name { return n.Ref.Name }
	for _, k := range ast.Kinds {
		nodes = append(nodes, withShared(p, k.Kind, p.graph.OfKind(k.Kind), g.OfKind(k.Kind), nameOf)...)
	}
	g.Nodes = nodes
}

// canShare reports whether the plan of an object stays valid until a change touches it, its dependencies,
// or its table or view.
func (g *Graph) canShare(ref ident.Ref) bool {
	if ast.IsSQL(ref.Kind) || astutil.IsRelayOrSchema(ref) || ref.Kind == ident.KindBranch {
		return true
	}
	n := g.Node(ref.Kind, ref.Name)
	if n == nil || !dependsOnlyOnNeighbors(n) {
		return false
	}
	owner := ast.OwnerOf(n.Definition).In(g.Domain)
	if owner.Kind != ident.KindView && ast.AsWritableTable(g.catalog.Find(owner)) == nil {
		return false
	}
	for i, policy := range errorPolicies(g.catalog, n) {
		// Other policies are applied by modifying the finished plan.
		if n.Routes[i].Policy.Kind != PolicyWarn || policy.kind == ast.PolicyIgnore || policy.kind == ast.PolicySendTo {
			return false
		}
	}
	return true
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
	case *Expander:
		return plan.Logged != nil
	case *ResultTable:
		return !plan.Handover.Active()
	default: // of the others, only those that pass rows from relay to relay are known to qualify
		return ast.StateOf(n.Ref.Kind) == ast.Stateless && len(n.Inputs) > 0 && len(n.Routes) > 0
	}
}

// inheritedFeeds has the cached feeds of an earlier graph.
type inheritedFeeds struct {
	byOperator Feeds
	// stale lists the operators of either graph whose feeds may differ, by kind and name.
	stale []ident.Ref
}

// inheritFeeds returns nil if next can use no feed of the earlier graph. It can use those of the shared
// operators whose rows pass no relay with a changed writer.
func (p *planReuse) inheritFeeds(next *Graph) *inheritedFeeds {
	if p.graph.feeds == nil {
		return nil
	}
	// The Peers of an operator with a watermark also depend on what lies downstream.
	stale := slices.Collect(next.catalog.WatermarkUsers())
	stale = slices.AppendSeq(stale, p.graph.catalog.MaterializedRelays())

	var changedRelays []ident.Ref
	removed, added := Difference(p.graph.Nodes, next.Nodes)
	for _, n := range slices.Concat(removed, added) {
		if len(n.Dependencies) > 0 { // it affects the feeds upstream of a materialized relay
			return nil
		}
		stale = append(stale, n.Ref)
		if !p.keepsOutput(n.Ref, next) {
			changedRelays = append(changedRelays, writtenRelays(n)...)
		}
	}
	catalog.Closure(changedRelays, func(relay ident.Ref, add func(ident.Ref)) {
		for reader := range next.catalog.Downstream(relay) {
			stale = append(stale, reader)
			for _, written := range writtenRelays(next.Node(reader.Kind, reader.Name)) {
				add(written)
			}
		}
	})
	slices.SortFunc(stale, catalog.CompareRefs)
	return &inheritedFeeds{*p.graph.feeds, slices.Compact(stale)}
}

// writtenRelays returns the relays that get the rows or error records of an operator. Unlike the catalog,
// it knows those of dead letters. n may be nil.
func writtenRelays(n *Node) (relays []ident.Ref) {
	if n == nil {
		return nil
	}
	add := func(relay *Relay) {
		if relay != nil {
			relays = append(relays, relay.Ref)
		}
	}
	if emitter := PlanOf[Emitter](n); emitter != nil {
		add(emitter.Policy.Relay)
	}
	for _, route := range n.Routes {
		add(route.Relay)
		add(route.Policy.Relay)
	}
	return relays
}

// keepsOutput reports whether the old and the new plan of an operator are alike for the feeds downstream.
func (p *planReuse) keepsOutput(ref ident.Ref, next *Graph) bool {
	before, after := p.graph.Node(ref.Kind, ref.Name), next.Node(ref.Kind, ref.Name)
	if before == nil || after == nil {
		return false
	}
	if ast.IsWriteLog(before.Definition) && ast.IsWriteLog(after.Definition) { // a route lasts as long as its table
		return true
	}
	return !p.changed[ref] && before.SameWiring(after) && p.graph.timedTable(before).Lead == next.timedTable(after).Lead
}

// Difference returns the elements that only before has, and those that only after has. It compares
// pointers without following them. The common elements must have the same order in both lists.
func Difference[T any](before, after []*T) (removed, added []*T) {
	for len(before) > 0 && len(after) > 0 {
		if before[0] == after[0] {
			before, after = before[1:], after[1:]
			continue
		}
		i, j := firstCommon(before, after)
		removed = append(removed, before[:i]...)
		added = append(added, after[:j]...)
		before, after = before[i:], after[j:]
	}
	return append(removed, before...), append(added, after...)
}

// firstCommon returns the indexes of the first element that two lists share, or else their lengths. It
// reads neither list beyond the greater index.
func firstCommon[T any](a, b []*T) (inA, inB int) {
	seen := make(map[*T]int)
	for i := range max(len(a), len(b)) {
		if i < len(a) {
			if j, ok := seen[a[i]]; ok {
				return i, j
			}
			seen[a[i]] = i
		}
		if i < len(b) {
			if j, ok := seen[b[i]]; ok {
				return j, i
			}
			seen[b[i]] = i
		}
	}
	return len(a), len(b)
}
