// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"github.com/nervix-go/nervix/host/describe"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/observe"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/state"
)

// keepEvery is how often the traffic of a domain is stored while it changes, in samples.
const keepEvery = 5

// edgeTraffic is the past of one edge, over all executions of its node.
type edgeTraffic struct {
	name state.Edge
	// before counts the rows of earlier executions, rows those of this one at the last sample.
	before, rows uint64
	// The rates are by a second of physical and a second of domain time.
	wall, domain observe.Rate
}

// recall gives every edge of a graph, with what the store has of it. A node that was created anew begins at 0.
func (e *Engine) recall(graph *model.Graph, d *registry.Domain) map[edgeKey]*edgeTraffic {
	stored := make(map[state.Edge]state.Traffic)
	for _, t := range e.config.Store.GetTraffic(ident.ShardID{Domain: d.Name}) {
		stored[t.Edge] = t
	}
	edges := make(map[edgeKey]*edgeTraffic)
	eachEdge(graph, func(key edgeKey, relay *model.Relay) {
		name := state.Edge{Kind: ident.Name(key.ref.Kind.String()), Node: key.ref.Name, Relay: relay.Ref.Name, Out: key.out, Index: uint32(key.i)}
		name.Created = uint64(d.Definitions.At(registry.Key{Kind: key.ref.Kind, Name: key.ref.Name}).Created)
		t := stored[name]
		edges[key] = &edgeTraffic{name: name, before: t.Total, wall: resumed(t.Wall), domain: resumed(t.Domain)}
	})
	return edges
}

func eachEdge(graph *model.Graph, visit func(edgeKey, *model.Relay)) {
	for _, plan := range graph.Nodes {
		for i, in := range plan.Inputs {
			visit(edgeKey{plan.Ref, false, i}, in.Relay)
		}
		for i, r := range plan.Routes {
			visit(edgeKey{plan.Ref, true, i}, r.Relay)
		}
	}
}

func resumed(r state.Rates) observe.Rate {
	if !r.Measured {
		return observe.Rate{}
	}
	return observe.ResumeRate(r.Now, r.Over1m, r.Over15m)
}

func storedRates(r *observe.Rate) (s state.Rates) {
	s.Now, s.Over1m, s.Over15m, s.Measured = r.Rates()
	return s
}

// keepTrafficLocked stores the last sample. Nobody waits for it: no acknowledgement depends on it.
func (x *execution) keepTrafficLocked() {
	if x.engine.config.Transient || x.failed() != nil {
		return
	}
	all := make([]state.Traffic, 0, len(x.history.edges))
	for _, t := range x.history.edges {
		all = append(all, state.Traffic{Edge: t.name, Total: t.before + t.rows, Wall: storedRates(&t.wall), Domain: storedRates(&t.domain)})
	}
	x.save(state.Selection{Traffic: true}, func() state.Ticket { return x.engine.config.Store.PutTraffic(ident.ShardID{Domain: x.domain}, all) }, func(error) {})
}

// keepFinalTraffic stores the totals of an execution that has ended, with the rates of its last sample.
func (x *execution) keepFinalTraffic() {
	if x.failed() != nil {
		return // the panic may have left a lock held
	}
	x.history.mu.Lock()
	defer x.history.mu.Unlock()
	x.sampleEdgesLocked(0, 0)
	x.keepTrafficLocked()
}

// observation describes the edge when the running execution has counted this many rows.
func (t *edgeTraffic) observation(node string, rows uint64) describe.EdgeObservation {
	o := describe.EdgeObservation{Relay: string(t.name.Relay), Node: node, Total: t.before + rows}
	if now, m1, m15, ok := t.wall.Rates(); ok {
		o.Rates.Wall, o.Rates.Wall1m, o.Rates.Wall15m = &now, &m1, &m15
	}
	if now, m1, m15, ok := t.domain.Rates(); ok {
		o.Rates.Domain, o.Rates.Domain1m, o.Rates.Domain15m = &now, &m1, &m15
	}
	return o
}

// edges describes the inputs and routes of a node, whether it runs or not.
func (in inspection) edges(plan *model.Node) (received, sent []describe.EdgeObservation) {
	node := running[component](in.x, plan.Ref)
	if node == nil {
		return in.e.PastEdges(in.graph, in.d, plan.Ref)
	}
	c, h := node.Counts(), in.x.history
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range plan.Inputs {
		received = append(received, h.edges[edgeKey{plan.Ref, false, i}].observation(in.e.NodeName(), c.Received[i].Rows))
	}
	for i := range plan.Routes {
		sent = append(sent, h.edges[edgeKey{plan.Ref, true, i}].observation(in.e.NodeName(), c.Sent[i].Rows))
	}
	return received, sent
}

// PastEdges describes the edges of a node that does not run; none if no row ever passed it.
func (e *Engine) PastEdges(graph *model.Graph, d *registry.Domain, ref ident.Ref) (received, sent []describe.EdgeObservation) {
	edges, used := e.recall(graph, d), false
	side := func(out bool) (all []describe.EdgeObservation) {
		for key := (edgeKey{ref, out, 0}); edges[key] != nil; key.i++ {
			all = append(all, edges[key].observation(e.NodeName(), 0))
			used = used || edges[key].before > 0
		}
		return all
	}
	if received, sent = side(false), side(true); !used {
		return nil, nil
	}
	return received, sent
}
