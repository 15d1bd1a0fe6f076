// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"errors"
	"slices"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

var errRouteRemoved = errors.New("a route was removed before its results were acknowledged")

// Reroute switches a running operator to other routes, so that it need not load its state again. targets is called
// for the new ones. The caller must have stopped all lanes, and must call Reconfigure before they continue. If a
// route is removed, the operator must be paused and have no results for it.
func (o *Operator) Reroute(routes []model.Route, targets func(model.Route) runtime.Targets) {
	before := new(model.Node)
	if slices.ContainsFunc(o.units, func(u *unit) bool { return len(u.outbox.parcels) > 0 }) {
		before.Routes = slices.Clone(o.Plan.Routes)
	}
	kept, former := o.ReplaceRoutes(routes, targets)
	for _, u := range o.units {
		exits := make([]exit, len(former))
		for i, at := range former {
			if at < 0 {
				exits[i] = u.newExit(kept + i)
				continue
			}
			// Its outlets may have rows.
			exits[i] = exit{u.exits[at].outlet, o.NewFaults(kept+i, u.lane, u.branch)}
			exits[i].faults.Outlet = u.exits[at].faults.Outlet
		}
		u.exits = slices.Replace(u.exits, kept, len(u.exits), exits...)
		u.redirect(u.outbox.parcels, before)
	}
}

func (u *unit) newExit(route int) exit {
	o, l := u.op, u.lane
	var holder runtime.Holder = u.branch
	if route == 0 && u.tracker != nil {
		holder = neverParked{}
	}
	return exit{runtime.NewOutlet(o.Routes[route], l, holder, o.Node().Alive(l)), o.NewFaults(route, l, u.branch)}
}

// neverParked is the runtime.Holder of a route with a Tracker. A full relay must not stop the input, and
// the tracker bounds what waits for it.
type neverParked struct{}

func (neverParked) Park()              {}
func (neverParked) Unpark(*lanes.Lane) {}

// redirect moves parcels from the routes of an earlier plan to the current ones with the same relays. If one has
// none, the unit fails, and its next start sets those results aside.
func (u *unit) redirect(parcels []*parcel, before *model.Node) {
	if len(parcels) == 0 || slices.EqualFunc(before.Routes, u.op.Plan.Routes, model.Route.SameRelays) {
		return
	}
	destinations := destinationsOf(u.op.Plan)
	for _, p := range parcels {
		if p.settled() {
			continue
		}
		to, ok := destinations[relayID(p.destination.relay(before))]
		if !ok {
			u.fail(errRouteRemoved)
		}
		p.destination = to
	}
}
