// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// route is one way out of the ingestor.
type route struct {
	plan   *model.Route
	shared *runtime.Route
	errors *runtime.Route // of its error records, or nil
	faults *runtime.Faults
	outlet *runtime.Outlet
}

func (i *instance) openRoutes() {
	for n := range i.plan.Routes {
		p := &i.plan.Routes[n]
		r := &route{plan: p, shared: i.sharedRoute(p.Relay, i.config.Targets[n].Relay, p.Flush)}
		r.faults = &runtime.Faults{
			Node: i.routeOwner(n), Route: n, Policy: &p.Policy, Log: i.config.Log,
			Warnings: i.warnings, NoAck: !i.plan.Mode.Ack,
			Input: i.plan.Codec.Schema, Metadata: i.plan.Source.Metadata, Output: p.Relay.Schema,
		}
		if i.sharedByTables() {
			r.faults.Input = i.plan.Tables[n].Schema
		}
		if p.Policy.Relay != nil {
			r.errors = i.sharedRoute(p.Policy.Relay, i.config.Targets[n].Error, p.Flush)
			r.faults.Outlet = runtime.NewOutlet(r.errors, i.lane, i, &i.alive)
		}
		if p.Relay.Branch == nil {
			r.outlet = runtime.NewOutlet(r.shared, i.lane, i, &i.alive)
		} else {
			r.outlet = runtime.NewKeyedOutlet(r.shared, p.Relay.Branch, i.config.Lanes, i.lane, i, &i.alive)
		}
		i.routes = append(i.routes, r)
	}
}

func (i *instance) sharedRoute(relay *model.Relay, target runtime.Target, flush model.Flush) *runtime.Route {
	r := &runtime.Route{
		Relay: relay.Ref, Subtasks: relay.Parallelism, Target: target, Schema: relay.Schema.Arrow(), Flush: flush,
		Clock: i.config.Clock, Alloc: i.config.Alloc,
	}
	r.Track = func(deliveries []uint64) lineage.Lineage { return i.track(r, deliveries) }
	return r
}

// tokenAnswers settles failed rows of a group: the acknowledgement of the delivery itself.
type tokenAnswers struct {
	i      *instance
	tokens []uint64       // by failure
	route  *runtime.Route // of the error records
}

// Refuse implements runtime.Answers.
func (a tokenAnswers) Refuse(n int, reason error) {
	a.i.window.Fail(a.tokens[n], reason, true, a.i.lane.Now())
}

// Move implements runtime.Answers: the error record becomes one more row of its delivery.
func (a tokenAnswers) Move(l *lanes.Lane, outlet *runtime.Outlet, piece batch.Piece, records []int, now vtime.Logical) {
	tokens := make([]uint64, len(records))
	for n, r := range records {
		tokens[n] = a.tokens[r]
		a.i.window.Expect(tokens[n])
	}
	outlet.AddDeliveries(l, piece, a.i.handles(a.route, outlet, tokens, nil, nil), now)
}
