// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// sharedWriteLog returns the write log of the earlier graph, and the relays whose routes cannot be taken
// from it, in any order. Some of those may have no route in either log. It returns nil if no route can be
// shared. stored is the write log of definitions.
func (p *planReuse) sharedWriteLog(
	definitions catalog.Catalog, stored *ast.CreateExpander,
) (earlier *Expander, stale []ident.Name) {
	if p.graph == nil {
		return nil, nil
	}
	earlier = PlanOf[Expander](p.graph.WriteLog())
	if earlier == nil || earlier.Logged == nil || slices.Contains(p.graph.unshared, earlier.Ref) {
		return nil, nil
	}
	storedBefore := p.graph.catalog.Find(earlier.Ref).(*ast.CreateExpander)
	if !namesOnlyOldest(p.graph.catalog, storedBefore) || !namesOnlyOldest(definitions, stored) {
		return nil, nil
	}

	stale = append(stale, stored.Routes[0].To.Name)
	for _, ref := range p.stale {
		if ref.Kind == ident.KindRelay {
			stale = append(stale, ref.Name)
		}
	}
	for owner := range p.touched {
		if owner.Kind == ident.KindTable {
			stale = append(stale, owner.Name+ast.ChangesSuffix)
		}
	}
	slices.Sort(stale)
	return earlier, slices.Compact(stale)
}

// namesOnlyOldest reports whether a stored write log has only the route to the oldest table. All routes
// of its plan are then in the order of catalog.LoggedTables.
func namesOnlyOldest(definitions catalog.Catalog, log *ast.CreateExpander) bool {
	for _, oldest := range definitions.LoggedTables() {
		return len(log.Routes) == 1 && log.Routes[0].To.Name == oldest
	}
	return false
}

// shareRoutes merges the routes that a write log has for the stale relays with the other routes of the
// earlier log. earlier and stale are the results of sharedWriteLog.
func (p *planReuse) shareRoutes(definitions catalog.Catalog, plan, earlier *Expander, stale []ident.Name) {
	outdated := make(map[*Relay]bool, len(stale))
	for _, name := range stale {
		outdated[p.graph.Relay(name)] = true
	}
	kept := make([]int, 0, len(earlier.Routes)) // indexes of earlier.Routes
	for i := range earlier.Routes {
		if !outdated[earlier.Routes[i].Relay] {
			kept = append(kept, i)
		}
	}

	size := len(kept) + len(plan.Routes)
	written, routes, logged := make([]ast.Route, 0, size), make([]Route, 0, size), make([]LoggedTable, 0, size)
	take := func(from *Expander, i int) {
		written = append(written, from.Node.Definition.(*ast.CreateExpander).Routes[i])
		routes = append(routes, from.Routes[i])
		routes[len(routes)-1].Index = len(routes) - 1
		logged = append(logged, from.Logged[i])
	}
	for i, route := range plan.Routes {
		older, _ := slices.BinarySearchFunc(kept, route.Relay.Ref.Name, func(at int, relay ident.Name) int {
			return definitions.CompareLogged(earlier.Routes[at].Relay.Ref.Name, relay)
		})
		for _, at := range kept[:older] {
			take(earlier, at)
		}
		kept = kept[older:]
		take(plan, i)
	}
	for _, at := range kept {
		take(earlier, at)
	}
	plan.Node.Definition.(*ast.CreateExpander).Routes = written // withImpliedRoutes has copied it
	plan.Routes, plan.Logged = routes, logged
}

// CommonRoutes returns how many routes at the start, and how many further ones at the end, lead to the
// very same relays in two lists. It follows no pointer, so that a change of a write log with thousands
// of routes need visit only the others. A route with a key or an error relay is never common.
func CommonRoutes(a, b []Route) (head, tail int) {
	common := func(x, y *Route) bool {
		return x.Relay == y.Relay && x.Key == nil && y.Key == nil && x.Policy.Relay == nil && y.Policy.Relay == nil
	}
	shorter := min(len(a), len(b))
	for head < shorter && common(&a[head], &b[head]) {
		head++
	}
	for head+tail < shorter && common(&a[len(a)-1-tail], &b[len(b)-1-tail]) {
		tail++
	}
	return head, tail
}
