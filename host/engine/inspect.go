// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"slices"

	"github.com/nervix-go/nervix/host/engine/pauseplan"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/registry"
)

// Observe returns what this node knows about the subject of a query. For an operator that does not
// run here, that is its stored totals and position.
func (e *Engine) Observe(ctx context.Context, d *registry.Domain, q describe.Query) (o describe.Observation, _ error) {
	graph, err := e.Graph(d)
	if err != nil {
		return o, err
	}
	if q.Entries {
		o.Entries, err = e.entries(ctx, d, graph.Relay(q.Name))
		return o, err
	}
	ref := ident.Ref{Domain: d.Name, Kind: q.Kind, Name: q.Name}
	for i, in := range e.inspections(d, graph, ref) {
		in.summary = q.Summary
		var one describe.Observation
		if in.x == nil {
			one = in.observe(q)
		} else {
			in.x.guarded(func() { one = in.observe(q) })
			if err := in.x.failed(); err != nil {
				return o, err
			}
		}
		if i == 0 {
			o = one
			continue
		}
		o.Merge(one)
	}
	if q.Kind == ident.KindResultTable && d.Status != registry.Running {
		o.Epoch = e.stoppedEpoch(ctx, d, graph, q.Name)
	}
	return o, nil
}

// inspections returns an inspection for each subtask of an operator or relay that this node owns, or for
// each execution if ref has no name. It returns at least one.
func (e *Engine) inspections(d *registry.Domain, graph *model.Graph, ref ident.Ref) (all []inspection) {
	// An execution of an earlier generation may still be draining.
	running := slices.DeleteFunc(e.executionsOf(d.Name), func(x *execution) bool {
		return d.Status != registry.Running || x.built.Generation != d.Generation || x.failed() != nil
	})
	if ref.Name == "" {
		for _, x := range running {
			all = append(all, inspection{e: e, d: d, graph: graph, x: x})
		}
	}
	tasks := graph.Tasks(ref)
	for _, task := range tasks {
		if ref.Name != "" && d.OwnerOf(task) == e.config.Node {
			in := inspection{e: e, d: d, graph: graph, task: task}
			if i := slices.IndexFunc(running, func(x *execution) bool { return x.shard.Shard == d.ShardOfTask(task) }); i >= 0 {
				in.x = running[i]
			}
			all = append(all, in)
		}
	}
	if len(all) == 0 {
		all = append(all, inspection{e: e, d: d, graph: graph, task: tasks[0]})
	}
	return all
}

// inspection reads one domain. The execution can be ahead of d or behind it, so an object of the
// graph need not be running.
type inspection struct {
	e     *Engine
	d     *registry.Domain
	graph *model.Graph
	task  ident.Task
	x     *execution // nil if the subtask does not run here
	// summary is describe.Query.Summary.
	summary bool
}

func (in inspection) observe(q describe.Query) (o describe.Observation) {
	ref := ident.Ref{Domain: in.d.Name, Kind: q.Kind, Name: q.Name}
	switch plan := in.graph.Node(q.Kind, q.Name); {
	case q.Kind == ident.KindIngestor && q.Name == "":
		o.Ingestors = in.listIngestors()
	case q.Kind == ident.KindDomain && in.x != nil:
		// A node that only waits for the others does not know what holds the pause up.
		if step := in.x.pauseStep.Load(); step != nil && step.Kind != pauseplan.Meet {
			o.PauseStep = model.InUserTerms(in.graph.Catalog(), step.String())
		}
	case q.Kind == ident.KindRelay:
		o.Buffers = in.buffers(q)
	case plan != nil:
		o.Traffic = in.traffic(plan)
		k, c := in.e.kinds[q.Kind], in.x.find(in.task)
		if c != nil {
			total := c.totals()
			o.Warned, o.LastWarning = total.warned, total.lastWarning
			o.Dependencies, _ = c.binders.absences()
		}
		if c != nil && q.Summary {
			o.Usage = in.x.usage(in.task)
		}
		if k.observe != nil {
			k.observe(in, ref, &o)
		}
		if k.backend != nil {
			k.backend.Inspect(in.d, ref, &o)
		}
		if s := c.stateful(); s != nil {
			s.Inspect(in.d, &o)
		}
		c.observeEpoch(&o)
		if q.Kind == ident.KindResultTable && in.d.OwnerOf(in.task) == in.e.config.Node {
			o.Starting = o.State == nil || in.x.current().domain.Model < in.d.Model
		}
		if q.Coverage && in.d.OwnerOf(in.task) == in.e.config.Node {
			o.Coverage = in.coverage()
		}
	}
	return o
}

// buffers returns the relay's buffer if it is on this node and has the branch that q asks for.
func (in inspection) buffers(q describe.Query) []describe.RelayObservation {
	if in.x == nil {
		return nil
	}
	t, p := in.x.current(), port{q.Name, in.task.Subtask, home}
	r := t.relays.At(p)
	if r == nil || q.Branch != "" && !r.Exists(q.Branch) {
		return nil
	}
	o := r.Observe()
	fill := in.x.traffic.percentiles(p, o.Depths)
	seen := describe.RelayObservation{
		Node: in.e.NodeName(), Buffered: o.Depth, Branches: uint64(o.Branches), Wall: fill, Domain: fill, Admitted: o.Batches,
	}
	t.relayLinks(p, &seen)
	return []describe.RelayObservation{seen}
}

// traffic returns the edges of an operator. It is empty if the operator is not running and no row has
// ever passed it.
func (in inspection) traffic(plan *model.Node) (t describe.Traffic) {
	put := func(e *edge, counter uint64) {
		o := describe.EdgeObservation{
			Relay: string(e.relay), Node: in.e.NodeName(), Total: e.stored + e.offset + counter,
		}
		if now, m1, m15, ok := e.wall.Rates(); ok {
			o.Rates.Wall, o.Rates.Wall1m, o.Rates.Wall15m = &now, &m1, &m15
		}
		if now, m1, m15, ok := e.domain.Rates(); ok {
			o.Rates.Domain, o.Rates.Domain1m, o.Rates.Domain15m = &now, &m1, &m15
		}
		if e.name.Out {
			t.Sent = append(t.Sent, o)
		} else {
			t.Received = append(t.Received, o)
		}
	}
	if in.x != nil && in.x.eachEdgeOf(in.task, put) {
		return t
	}
	key := keyOf(plan.Ref)
	stored := in.e.storedTraffic(ident.ShardID{Domain: in.d.Name, Shard: in.d.ShardOfTask(in.task)})
	created := in.d.Definitions.At(key).Created
	edges := slices.Concat(loadEdges(plan, in.task.Subtask, created, stored, keptEdges{}))
	if slices.ContainsFunc(edges, func(e *edge) bool { return e.stored > 0 }) {
		for _, e := range edges {
			put(e, 0)
		}
	}
	return t
}

// eachEdgeOf visits the edges of an operator and reports whether it is running.
func (x *execution) eachEdgeOf(task ident.Task, visit func(e *edge, counter uint64)) bool {
	x.traffic.mu.Lock()
	defer x.traffic.mu.Unlock()
	c := x.find(task)
	if c != nil {
		c.eachEdge(visit)
	}
	return c != nil
}
