// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"slices"

	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// Reconfigure switches a running operator to the predicates, constructions, flush settings and error
// policies of next, which must read and write the same relays. Buffered rows and counters are kept.
//
// The caller must have stopped all lanes (lanes.Executor.Exclusive). The operator's plan is
// overwritten in place, because units of work point into it, so it must not be shared.
func (b *Base) Reconfigure(next *model.Node) { b.ReconfigureWith(next, Growth(next)) }

// ReconfigureWith is Reconfigure with the argument for SetGrowth.
func (b *Base) ReconfigureWith(next *model.Node, growth float64) {
	b.Plan.Filter, b.Plan.CallsGuests = next.Filter, next.CallsGuests
	b.Plan.SlowCalls = next.SlowCalls
	flushChanged := !slices.EqualFunc(b.Plan.Inputs, next.Inputs, func(a, b model.Input) bool { return a.Collect == b.Collect })
	copy(b.Plan.Inputs, next.Inputs)
	copy(b.Plan.Routes, next.Routes)
	b.SetGrowth(growth)
	for i, r := range next.Routes {
		flushChanged = flushChanged || b.Routes[i].Flush != r.Flush
		b.Routes[i].Flush = r.Flush
		if b.ErrorRoutes[i] != nil {
			b.ErrorRoutes[i].Flush = r.Flush
		}
	}
	if flushChanged { // buffered rows would otherwise wait for the old deadline
		b.node.ForceFlush()
	}
}

// SetGrowth replaces the estimate by which batches are split into portions. The caller must have
// stopped all lanes.
func (b *Base) SetGrowth(growth float64) {
	// Zero disables portions altogether, which would repeat the rows of a partly processed batch.
	if growth > 0 {
		b.node.growth = growth
	}
}

// ReplaceRoutes switches to other routes. targets is called for the new ones. The first kept routes stay as they
// are. former has the former index of each of the others, or -1 for a new one.
//
// The caller must have stopped all lanes, and must replace the Faults of the routes that are not kept.
func (b *Base) ReplaceRoutes(next []model.Route, targets func(model.Route) Targets) (kept int, former []int) {
	before, size := b.Plan.Routes, len(next)
	head, tail := model.CommonRoutes(before, next)
	byRelay := make(map[ident.Name][]int)
	for i := head; i < len(before)-tail; i++ {
		name := before[i].Relay.Ref.Name
		byRelay[name] = append(byRelay[name], i)
	}
	formerIndex := func(i int, r model.Route) int {
		switch {
		case i < head:
			return i
		case i >= size-tail:
			return i - size + len(before)
		}
		for _, candidate := range byRelay[r.Relay.Ref.Name] {
			if r.SameRelays(before[candidate]) {
				return candidate
			}
		}
		return -1
	}

	if size <= cap(before) { // otherwise the routes move, and Faults point into them
		kept = head
	}
	routes := append(make([]*Route, 0, size), b.Routes[:kept]...)
	errorRoutes := append(make([]*Route, 0, size), b.ErrorRoutes[:kept]...)
	for i := kept; i < size; i++ {
		r := next[i]
		at := formerIndex(i, r)
		former = append(former, at)
		if at >= 0 {
			routes = append(routes, b.Routes[at])
			errorRoutes = append(errorRoutes, b.ErrorRoutes[at])
			continue
		}
		to := targets(r)
		routes = append(routes, b.NewRoute(r.Relay, to.Relay, r.Flush))
		errorRoutes = append(errorRoutes, b.NewRoute(r.Policy.Relay, to.Error, r.Flush))
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	b.Plan.Routes = slices.Replace(before, head, len(before), next[head:]...)
	b.Routes, b.ErrorRoutes, b.Targets = routes, errorRoutes, nil
	return kept, former
}

// routeGrowth is the result of RouteGrowth for some plans.
type routeGrowth struct {
	plans  [3]*construct.Plan
	growth float64
}

// GrowthOf is Growth for a later plan of the operator. It analyzes only the routes that differ from those of
// its previous call. The caller must have stopped all lanes.
func (b *Base) GrowthOf(next *model.Node) float64 {
	if missing := len(next.Routes) - len(b.growths); missing > 0 {
		b.growths = append(b.growths, make([]routeGrowth, missing)...)
	}
	others := *next
	others.Routes = nil
	sum := Growth(&others)
	for i := range next.Routes {
		r := &next.Routes[i]
		if plans := [3]*construct.Plan{r.Construct, r.Key, r.Policy.Record}; b.growths[i].plans != plans {
			b.growths[i] = routeGrowth{plans, RouteGrowth(r.Construct, r.Key, r.Policy.Record)}
		}
		sum += b.growths[i].growth
	}
	return sum
}
