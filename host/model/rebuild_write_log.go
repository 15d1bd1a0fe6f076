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
	replanned := make(map[*Relay]int, len(plan.Routes)) // indexes of plan.Routes
	for i, route := range plan.Routes {
		replanned[route.Relay] = i
	}

	// Find the earlier routes that remain. One that was planned again with the same result counts among them.
	stored := definitions.Find(plan.Ref)
	policy, _ := errorPolicy(definitions, stored, 0)
	mayShare := stored == p.graph.catalog.Find(earlier.Ref) && policy != ast.PolicyIgnore && policy != ast.PolicySendTo
	dropped, same := make(map[int]bool), make(map[int]bool) // indexes of earlier.Routes and of plan.Routes
	plan.routesDigest = plan.routesDigest.xor(earlier.routesDigest)
	for at := range earlier.Routes {
		relay := earlier.Routes[at].Relay
		if !outdated[relay] {
			continue
		}
		plan.routesDigest = plan.routesDigest.xor(routeDigest(relay, earlier.Logged[at]))
		if i, ok := replanned[relay]; ok && mayShare && plan.Logged[i] == earlier.Logged[at] {
			same[i] = true
		} else {
			dropped[at] = true
		}
	}
	var added []int // indexes of plan.Routes
	for i := range plan.Routes {
		if !same[i] {
			added = append(added, i)
		}
	}

	compareTo := func(at int, relay ident.Name) int {
		return definitions.CompareLogged(earlier.Routes[at].Relay.Ref.Name, relay)
	}
	onlyAppends := mayShare && len(dropped) == 0 &&
		(len(added) == 0 || compareTo(len(earlier.Routes)-1, plan.Routes[added[0]].Relay.Ref.Name) < 0)
	if onlyAppends && earlier.lists.extend(earlier, plan, added) {
		return
	}

	// Merge both into new lists.
	kept := make([]int, 0, len(earlier.Routes))
	for at := range earlier.Routes {
		if !dropped[at] {
			kept = append(kept, at)
		}
	}
	size := len(kept) + len(added)
	lists := &routeLists{
		written: make([]ast.Route, 0, size), routes: make([]Route, 0, size), logged: make([]LoggedTable, 0, size),
	}
	for _, i := range added {
		older, _ := slices.BinarySearchFunc(kept, plan.Routes[i].Relay.Ref.Name, compareTo)
		lists.take(earlier, kept[:older]...)
		lists.take(plan, i)
		kept = kept[older:]
	}
	lists.take(earlier, kept...)
	lists.assignTo(plan, size)
}

// routeLists has the routes of consecutive plans of the write log, so that a new table does not copy those of all
// others. Each plan uses a prefix of the lists, which never changes. Only the plan with the longest can be extended:
//
//	a b c     the lists
//	a b       an earlier plan; its successor with a b d needs new lists
//	a b c     the latest plan; its successor appends d
type routeLists struct {
	written []ast.Route
	routes  []Route
	logged  []LoggedTable
}

// extend sets the routes of plan to those of earlier, which uses l, followed by some of its own. It reports false
// if another plan has extended earlier already. l may be nil.
func (l *routeLists) extend(earlier, plan *Expander, added []int) bool {
	if l == nil {
		return false
	}
	if len(added) > 0 && len(l.routes) != len(earlier.Routes) {
		return false
	}
	l.take(plan, added...)
	l.assignTo(plan, len(earlier.Routes)+len(added))
	return true
}

// take appends some routes of a plan.
func (l *routeLists) take(from *Expander, indexes ...int) {
	for _, i := range indexes {
		route := from.Routes[i]
		route.Index = len(l.routes)
		l.written = append(l.written, from.Node.Definition.(*ast.CreateExpander).Routes[i])
		l.routes = append(l.routes, route)
		l.logged = append(l.logged, from.Logged[i])
	}
}

// assignTo replaces the routes of a plan with the first n.
func (l *routeLists) assignTo(plan *Expander, n int) {
	plan.Node.Definition.(*ast.CreateExpander).Routes = l.written[:n:n] // withImpliedRoutes has copied it
	plan.Routes, plan.Logged, plan.lists = l.routes[:n:n], l.logged[:n:n], l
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
