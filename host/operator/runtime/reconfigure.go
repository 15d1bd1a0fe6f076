// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"slices"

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

// ReplaceRoutes takes over the routes of next. It returns the former index of each, or -1 for a new one. The
// caller must have stopped all lanes, and must replace the Faults of all routes.
func (b *Base) ReplaceRoutes(next Setup) (former []int) {
	before, size := b.Plan.Routes, len(next.Plan.Routes)
	head, tail := model.CommonRoutes(before, next.Plan.Routes)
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

	former = make([]int, 0, size)
	routes, errorRoutes := make([]*Route, 0, size), make([]*Route, 0, size)
	for i, r := range next.Plan.Routes {
		at := formerIndex(i, r)
		former = append(former, at)
		if at >= 0 {
			routes = append(routes, b.Routes[at])
			errorRoutes = append(errorRoutes, b.ErrorRoutes[at])
		} else {
			routes = append(routes, next.NewRoute(r.Relay, next.Targets[i].Relay, r.Flush))
			errorRoutes = append(errorRoutes, next.NewRoute(r.Policy.Relay, next.Targets[i].Error, r.Flush))
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.Plan.Routes, b.Targets = next.Plan.Routes, next.Targets
	b.Routes, b.ErrorRoutes = routes, errorRoutes
	return former
}
