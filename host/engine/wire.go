// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"github.com/nervix-go/nervix/host/budget"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/node/emitter"
	"github.com/nervix-go/nervix/host/node/ingestor"
	"github.com/nervix-go/nervix/host/node/runtime"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/relay/owner"
	"github.com/nervix-go/nervix/host/timekeeper"
)

// wire builds the graph of the generation in which a domain runs, in the order in which a record passes it. docs/internals/record-path.md has a row for each hop.
//
//	source process -> ingestor -> relay -> processor -> relay -> ... -> emitter -> sink process
//
// Nothing flows yet: start opens the sinks first and the sources last. After an error the caller ends what there is.
func (e *Engine) wire(graph *model.Graph, d *registry.Domain) (x *execution, _ error) {
	x = newExecution(e, graph, d)
	defer x.contain()

	// 1. The clock handle that every unit of work of this generation reads.
	x.clock = e.config.Clocks.Retain(graph.Domain, d.Generation)
	x.history.edges = e.recall(graph, d)

	// 2. Relays: each has one owner with one buffer. They come first because every hop ends in one.
	for _, plan := range graph.Relays {
		x.relays[plan.Ref.Name] = newOwner(plan, x.clock, x.alloc)
	}

	// 3. Nodes, each with its place at the relays that it reads.
	for _, plan := range graph.Nodes {
		setup := runtime.Setup{Plan: plan, Clock: x.clock, Lanes: x.exec, Benches: x.benches, Alloc: x.alloc, Log: e.config.Log}
		for _, r := range plan.Routes {
			setup.Targets = append(setup.Targets, runtime.Targets{Relay: x.target(r.Relay), Error: x.target(r.Policy.Relay)})
		}
		c, err := kinds[plan.Ref.Kind].build(x, setup)
		if err != nil {
			return x, err
		}
		for i, in := range plan.Inputs {
			input := c.(reader).Node().Input(i)
			input.Connect(x.relays[in.Relay.Ref.Name].Attach(input, plan.Attached))
		}
		x.components = append(x.components, placed{c, plan})
	}
	return x, nil
}

func (x *execution) newIngestor(s runtime.Setup) (component, error) {
	ref := s.Plan.Ref
	return ingestor.New(ingestor.Config{
		Plan: x.graph.Ingestor(ref.Name), Targets: s.Targets, Sources: x.engine.config.Sources, Lease: x.lease,
		Positions: x.newPositions(ref, positionEpoch(x.built, ref.Name)),
		Clock:     x.clock, Lanes: s.Lanes, Benches: s.Benches, Alloc: s.Alloc, Log: s.Log,
	}), nil
}

func (x *execution) newEmitter(s runtime.Setup) (component, error) {
	plan := x.graph.Emitter(s.Plan.Ref.Name)
	return emitter.New(emitter.Config{
		Plan: plan, Error: x.target(plan.Policy.Relay), Sinks: x.engine.config.Sinks, Lease: x.lease,
		Clock: s.Clock, Lanes: s.Lanes, Benches: s.Benches, Alloc: s.Alloc, Log: s.Log,
	}), nil
}

// newOwner builds a relay from its plan.
func newOwner(plan *model.Relay, clock *timekeeper.Handle, account *budget.Account) *owner.Owner {
	c := owner.Config{Ref: plan.Ref, Capacity: plan.Capacity, Now: clock.Now, Tight: account.Tight, Keys: account.RelayKeys(plan.Ref)}
	if plan.Branch != nil {
		c.TTL, c.MaxInstances = plan.Branch.TTL, plan.Branch.MaxInstances
	}
	return owner.New(c)
}

// target gives the relay as somewhere to publish; nil for no relay.
func (x *execution) target(relay *model.Relay) runtime.Target {
	if relay == nil {
		return nil
	}
	return x.relays[relay.Ref.Name]
}
