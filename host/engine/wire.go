// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/engine/grouping"
	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/flow/relay/owner"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/registry"
)

// build creates the first topology. Nothing flows until start. A panic is not returned as an error,
// because it must stop the domain instead of being retried.
func (x *execution) build() error {
	defer x.contain()
	graph, err := x.engine.Graph(x.built)
	if err != nil {
		return err
	}
	x.changing.Lock()
	defer x.changing.Unlock()
	return x.wire(x.diff(x.built, graph), x.built)
}

// install makes the running graph equal to a committed revision:
//
//  1. Drain the operators that need it, unless Quiesce has done so for this very change.
//  2. Stop the operators that are removed or replaced.
//  3. Call stopped, which may delete their state.
//  4. Build the new operators and switch to the new topology.
//  5. Open the new operators in the background. Their rows wait until then.
//
// After an error the execution must be stopped.
func (x *execution) install(d *registry.Domain, stopped func()) (err error) {
	err = errStopped // remains after a panic
	defer x.contain()
	defer x.evaluations.interruptForChange()()
	x.changing.Lock()
	defer x.changing.Unlock()
	t := x.current()
	change := &diff{from: t, to: t.graph}
	if d.Model != t.domain.Model {
		graph, err := x.engine.Graph(d)
		if err != nil {
			return err
		}
		change = x.diff(d, graph)
	}
	rewire := wiringOf(d) != t.wiring
	// Other revisions, such as a change of replicas, can precede the end of a relocation. What it has
	// stopped must stay stopped until then, because the successors open their sinks at once.
	moveEnded := d.Relocation == nil || d.Relocation.Began != x.releasedFor
	var surviving []operator.Stateful
	for _, c := range x.affectedBy(d) {
		if c.released.Load() {
			rewire = rewire || moveEnded
		} else if stops := change.actions[c.ref].stops(); !stops && d.ShardOfTask(c.task) != t.shard {
			return fmt.Errorf("%s has moved without a drain", c.task)
		} else if s := c.stateful(); s != nil && !stops {
			if !s.CanInstall(d, change.to) {
				return fmt.Errorf("%s is not paused", c.ref)
			}
			surviving = append(surviving, s)
		}
	}
	if (change.has(action.drains) || change.has(action.starts)) && !change.equal(x.quiesced.Load()) {
		if change.has(action.drains) && t.domain.Split() {
			return errors.New("its shards were not paused for the change")
		}
		ctx, cancel := osclock.WithTimeout(x.tasks.ctx, stopDrain)
		defer cancel()
		p := x.pauseAlone(change)
		if err := p.engage(ctx); err != nil {
			return err
		}
		defer p.resume()
	}
	stopping := slices.DeleteFunc(change.components(action.stops), func(c *component) bool { return c.released.Load() })
	redelivers := len(stopping) > 0 && change.addsEmitter()
	for _, c := range stopping {
		if change.actions[c.ref] == remove && (c.role != sink || !redelivers) {
			c.op.DiscardInput()
		}
		if keep := x.engine.kinds[c.ref.Kind].keepMemory; keep != nil && change.actions[c.ref] == recreate {
			defer keep(c.op)()
		}
	}
	_ = x.stopDrained(stopping) // logged; the change is committed and must proceed
	stopped()
	for _, s := range surviving {
		s.Install(d, change.to)
	}
	if !rewire {
		return nil
	}
	if err := x.wire(change, d); err != nil {
		x.tasks.cancel() // the stopped operators have no replacements, so the graph must not drain
		return err
	}
	for _, c := range x.current().added {
		c.openInBackground()
	}
	return nil
}

// affectedBy returns the components that may have to follow a revision, or be unable to. The caller holds
// x.changing.
func (x *execution) affectedBy(d *registry.Domain) []*component {
	t := x.current()
	sameState := d.PositionEpoch == x.built.PositionEpoch && d.ClearingStarts() == x.built.ClearingStarts()
	if !sameState || x.releasedFor != 0 || !keepsPlacement(t.domain, d) {
		return t.components
	}

	// Keyed state depends only on the operator's definition. Checkpoints also follow resets.
	plans := t.whole.Redefined(d)
	for _, k := range ast.Kinds {
		if k.State == ast.Checkpoints {
			plans = append(plans, t.graph.OfKind(k.Kind)...)
		}
	}
	return t.running(sortPlans(plans))
}

// stopDrained stops components and returns the errors of the sinks among them.
func (x *execution) stopDrained(components []*component) error {
	if len(components) == 0 {
		return nil
	}
	ctx, cancel := x.closeContext(x.engine.config.DrainTimeout)
	defer cancel()
	for _, c := range components {
		c.stopIntake(ctx)
	}
	return x.stopComponents(ctx, components)
}

// wire builds the topology after a change and switches to it. The new components are not open yet.
// A row passes the components in this order:
//
//	source -> ingestor -> relay -> processor -> relay -> ... -> emitter -> sink
func (x *execution) wire(change *diff, d *registry.Domain) error {
	if err := change.to.LoadFunctions(); err != nil {
		return err
	}
	if len(change.to.HashMaps) > 0 {
		if err := x.engine.config.LoadHashMaps(d, change.to); err != nil {
			return err
		}
	}
	previous := change.from
	next := &topology{domain: d, shard: x.shard.Shard, wiring: wiringOf(d), graph: change.to, whole: previous.whole}
	if next.graph != previous.graph {
		next.whole = previous.whole.Next(next.graph, d)
	}
	next.unmoved = keepsPlacement(previous.domain, d)
	relays := changedRelays(previous, next)
	links := next.links(previous, relays)
	if err := previous.checkRetired(next.graph, links); err != nil {
		return err
	}
	rewired := x.wireRelays(previous, next, relays, links)
	updates, err := x.wireComponents(change, next)
	if err != nil {
		return err
	}
	replaced, changed := model.Difference(previous.components, next.components)
	next.index(previous, replaced, changed)
	next.internal = next.internalRelays(previous.internal, links, relays, changed)
	if err := x.narrowRegion(previous, next); err != nil {
		return err
	}

	// The switch happens between two tasks of every lane, so no batch sees a part of the change. New
	// consumers are attached before old ones leave, so that no buffer is ever without one.
	stored := x.earlierTraffic(next, changed)
	difference := topologyChange{replaced, changed, rewired}
	var unconnected error
	var passed []model.LateInput
	swap := func() {
		passed = change.passedRows(d)
		x.connectTables(next)
		x.wireLinks(previous, next, links)
		for _, c := range changed {
			next.subscribe(c)
		}
		x.retireLinks(previous, next)
		x.streams.feed.Connect(next.graph, next.homesOf)
		x.publish(next, difference, stored, updates)
		if x.region != nil {
			x.region.SetInternal(next.internal)
		}
		unconnected = cmp.Or(x.connectUpstream(previous, next, replaced), x.configureEpochs(next, difference))
	}
	if previous.domain == nil {
		swap() // no lane has work yet
	} else if err := x.exec.Exclusive(x.tasks.ctx, swap); err != nil {
		return err
	}
	x.releasedFor = 0
	x.markLateEmitters(passed)
	kept := make(map[*owner.Owner]bool)
	for _, p := range rewired {
		if b := next.relays.At(p); b != nil {
			kept[b.Owner] = true
		}
	}
	for _, p := range rewired {
		if b := previous.relays.At(p); b != nil && !kept[b.Owner] {
			b.Close()
		}
	}
	for l, out := range next.outlets {
		if previous.outlets[l] == nil {
			x.tasks.spawn(out.Run)
		}
	}
	x.pollProgress(d)
	return unconnected
}

// wireComponents adds the subtasks of the shard to next. It returns the calls that reconfigure those
// that continue.
func (x *execution) wireComponents(change *diff, next *topology) (updates []func(), err error) {
	unwired := change.unwired(next, x.releasedFor != 0)
	joinsRegion := regionPlans(next.whole, unwired)

	// The other components continue with the same plans and the same buffers.
	remaining := change.from.components
	if !next.unmoved {
		remaining = nil
	}
	next.components = make([]*component, 0, len(remaining)+len(unwired))
	dropped, _ := model.Difference(change.from.whole.Plans, next.whole.Plans)
	dropped = slices.DeleteFunc(dropped, func(plan *model.Node) bool { return next.whole.ByRef(plan.Ref) != nil })
	for _, plan := range sortPlans(slices.Concat(unwired, dropped)) {
		before, _ := slices.BinarySearchFunc(remaining, plan.Ref, func(c *component, ref ident.Ref) int {
			return outline.Compare(c.ref, ref)
		})
		next.components = append(next.components, remaining[:before]...)
		remaining = remaining[before:]
		for len(remaining) > 0 && remaining[0].ref == plan.Ref {
			remaining = remaining[1:]
		}
		if next.whole.ByRef(plan.Ref) == nil {
			continue
		}

		a, k := change.actions[plan.Ref], x.engine.kinds[plan.Ref.Kind]
		former := change.formerRef(plan)
		for _, task := range outline.TasksOf(plan) {
			if !next.holds(task) {
				continue
			}
			c, old := &component{plan: plan}, change.from.find(ident.Task{Ref: former, Subtask: task.Subtask})
			s := site{x: x, topology: next, component: c}
			if old == nil || a.starts() || old.released.Load() {
				c.instance = x.newInstance(plan, task, next.domain)
				if joinsRegion[plan] {
					c.region = x.region
				}
				c.outputs = next.routesOf(c, nil)
				if old != nil && old.created == c.created {
					c.earlier, s.predecessor = old.totals(), old
				}
				for _, other := range change.from.byRef.At(former) {
					if old == nil && other.created == c.created && other.task.Subtask.Count != task.Subtask.Count {
						s.rescaled = append(s.rescaled, other.stateful())
					}
				}
				if c.op, err = k.build(s); err != nil {
					return nil, err
				}
				next.added = append(next.added, c)
			} else {
				c.instance = old.instance
				c.outputs = next.routesOf(c, old)
				if a.inPlace() {
					updates = append(updates, func() { k.reconfigure(s) })
				}
			}
			next.components = append(next.components, c)
		}
	}
	next.components = append(next.components, remaining...)
	return updates, nil
}

// unwired returns the operators of next that need other components than they have, in the order of its
// plans. They may run in any shard. released means that a relocation has stopped components.
func (d *diff) unwired(next *topology, released bool) []*model.Node {
	if !next.unmoved {
		return next.whole.Plans
	}
	_, plans := model.Difference(d.from.whole.Plans, next.whole.Plans)
	for ref := range d.actions {
		plans = append(plans, next.whole.ByRef(ref))
	}
	for _, c := range d.from.components {
		if released && c.released.Load() {
			plans = append(plans, next.whole.ByRef(c.ref))
		}
	}
	return sortPlans(slices.DeleteFunc(plans, func(plan *model.Node) bool { return plan == nil }))
}

// sortPlans puts some plans into the order of an outline, and removes the duplicates.
func sortPlans(plans []*model.Node) []*model.Node {
	slices.SortFunc(plans, func(a, b *model.Node) int { return outline.Compare(a.Ref, b.Ref) })
	return slices.Compact(plans)
}

// site is what a kind needs to build or reconfigure an operator.
type site struct {
	x *execution
	*topology
	*component
	predecessor *component          // the instance of the same operator that this one replaces, or nil
	rescaled    []operator.Stateful // its subtasks before a change of parallelism
}

// setup returns the operator's surroundings, with a copy of its plan that it may overwrite.
func (s site) setup() runtime.Setup {
	x, plan := s.x, *s.plan
	plan.Inputs, plan.Routes = slices.Clone(plan.Inputs), slices.Clone(plan.Routes)
	out := runtime.Setup{
		Plan: &plan, Subtask: s.task.Subtask, Losses: s.lossRecorder(), Epochs: s.epochs,
		Clock: x.clock, Lanes: x.exec, Benches: x.benches, Alloc: x.alloc, Log: x.engine.config.Log,
	}
	out.FlushesAtOnce = s.region != nil
	if s.region != nil && !grouping.HoldsRows(s.plan) {
		out.Losses = s.region.DelayLosses(out.Losses)
	}
	out.Targets = slices.Grow(out.Targets, len(plan.Routes))
	for _, r := range plan.Routes {
		out.Targets = append(out.Targets, s.targets(r))
	}
	return out
}

func (s site) targets(r model.Route) runtime.Targets {
	return runtime.Targets{Relay: s.target(r.Relay), Error: s.target(r.Policy.Relay)}
}

// target returns the operator's route into a relay, or nil if relay is nil.
func (s site) target(relay *model.Relay) runtime.Target {
	if relay == nil {
		return nil
	}
	if relay.Parallelism <= 1 {
		return s.outputs.At(route{relay.Ref.Name, ident.Subtask{}})
	}
	var all runtime.Scatter
	for _, subtask := range written(s.plan, s.task.Subtask, relay) {
		all = append(all, s.outputs.At(route{relay.Ref.Name, subtask}))
	}
	if len(all) == 1 {
		return all[0]
	}
	return all
}

// env returns what a stateful operator needs in addition to setup.
func (s site) env() operator.Env {
	return operator.Env{
		Context: s.tasks.ctx, Domain: s.domain, Shard: s.x.shard.Shard, Subtask: s.task.Subtask, Clock: s.x.clock,
		Predecessor: s.predecessor.stateful(), Rescaled: s.rescaled, Failed: s.x.failed, RequestReset: s.requestReset,
	}
}
