// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"slices"

	"github.com/nervix-go/nervix/host/engine/grouping"
	"github.com/nervix-go/nervix/host/engine/keyedop"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/operator/expander"
	"github.com/nervix-go/nervix/host/operator/joiner"
	"github.com/nervix-go/nervix/host/operator/materialized"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/versioned"
)

// keyedKind returns a kind whose operators package stateful runs. P is the type of their plans.
func keyedKind[P any](c Config, k ident.Kind, spec func(*P) stateful.Spec) kind {
	return keyedKindOf(c, k, func(s site) stateful.Spec {
		return materialized.Wrap(spec(model.PlanOf[P](s.graph.Node(k, s.ref.Name))), s.plan, s.dependencies())
	})
}

// keyedKindOf is keyedKind for operators that depend on more than their plans.
func keyedKindOf(c Config, k ident.Kind, specOf func(site) stateful.Spec) kind {
	backend := &keyedop.Backend{
		Kind: k, Node: c.Node, Store: c.Store, Standby: c.Standby, Log: c.Log, Transient: c.Transient,
	}
	return kind{
		build: func(s site) (runner, error) {
			config := stateful.Config{Setup: s.setup(), Spec: specOf(s), Upstream: s.upstream(), Fail: s.x.stateFailed}
			config.Region = s.region
			config.MayLag, config.LagLimits = s.instance.mayLag, c.LagLimits
			config.SimulatedPairTime, config.SimulatedLoadStep = c.SimulatedPairTime, c.SimulatedLoadStep
			config.Published, config.LookupLags = s.instance.publishedDownstream, s.instance.lookupLags
			config.DiskLow, config.LagsForever = s.x.engine.diskLow, s.inDiscardedView()
			config.StoreBusy = s.x.engine.config.Store.YieldToMerges
			config.Missed = s.missed()
			config.Upgrading = s.x.engine.upgrading.Load
			config.Discarded = s.x.engine.discarding.Load
			op, running := backend.New(config, s.env()), s.instance
			op.MakesRows = func() bool { return keyOf(running.ref) == writeLogKey || running.expandsConstants() }
			if k == ident.KindResultTable && s.domain.Flushing {
				versioned.TableOf(op).HoldPasses() // see allowFlushedPasses
			}
			return op, nil
		},
		compare: func(old, next *model.Graph, ref ident.Ref) action {
			if old.Node(ref.Kind, ref.Name).State != next.Node(ref.Kind, ref.Name).State {
				return recreate
			}
			if plan := old.Node(ref.Kind, ref.Name); ast.IsWriteLog(plan.Definition) {
				return compareWriteLog(plan, next.Node(ref.Kind, ref.Name))
			}
			if plan := old.Node(ref.Kind, ref.Name); reroutesLive(plan) {
				return compareRoutes(plan, next.Node(ref.Kind, ref.Name))
			}
			return compareWiring(old, next, ref)
		},
		reconfigure: func(s site) {
			op := s.op.(*keyedop.Operator)
			if reroutesLive(s.plan) {
				op.Reroute(s.plan.Routes, s.targets)
			}
			op.Reconfigure(s.plan, specOf(s))
		},
		keepMemory: func(op runner) (release func()) { return op.(*keyedop.Operator).KeepMemory() },
		observe: func(in inspection, ref ident.Ref, into *describe.Observation) {
			if in.summary {
				return
			}
			into.Counting = &describe.Counting{Inexact: in.counting(ref)}
			plan := in.graph.Node(k, ref.Name)
			ownsFirst := in.task.Subtask.Index == 0 && in.d.OwnerOf(in.task) == c.Node
			if in.x == nil && ownsFirst && ast.IsGenerated(plan.Definition) && grouping.FollowsWatermark(plan) {
				into.StoredWatermark = backend.StoredWatermark(in.d, ref)
			}
		},
		backend: backend,
	}
}

// defersInputs reports whether an operator is a join or union that can queue its input.
func defersInputs(plan *model.Node) bool {
	switch plan.Ref.Kind {
	case ident.KindJoiner:
		return joiner.Spec(model.PlanOf[model.Joiner](plan)).Lag.Class.Queues()
	case ident.KindExpander:
		union := model.PlanOf[model.Expander](plan)
		return len(plan.Inputs) > 1 && union.Letters == nil && expander.Spec(union).Lag.Class.Queues()
	default: // the others get all their rows through one input, or cannot reorder them
		return false
	}
}

// hasKeyedState reports whether package stateful runs the operators of a kind.
func hasKeyedState(kind ident.Kind) bool { return kind == ident.KindRelay || ast.StateOf(kind).Keyed() }

// expandsConstants reports whether the operator is an expander that has inputs, but no table upstream.
// Its series can be as long as a source, so drains and pauses interrupt it like one.
func (i *instance) expandsConstants() bool {
	feed := i.x.hub.Feed(i.ref)
	return i.ref.Kind == ident.KindExpander && feed != nil && len(feed.Producers) > 0 && len(feed.ExpirySources) == 0 &&
		!feed.Above[writeLogKey.In(i.ref.Domain)]
}

// stateFailed handles a failure to read or commit keyed state. The state in memory may be ahead of the
// store then, so the execution cannot continue. Unless the stored state is damaged, a new execution
// starts from it, which lets a domain outlast a full disk.
func (x *execution) stateFailed(err error) {
	e := x.engine
	switch {
	case fault.Has(err, fault.StateNotOwner), e.config.Store.Err() != nil:
		// The execution is about to be revoked, or the node to exit.
	case fault.Has(err, fault.StateUnreadable):
		x.fail(fault.New(fault.StateUnreadable, "engine", domainRef(x.shard.Domain), "", err),
			"the domain is stopped because stored state cannot be read")
	case fault.Has(err, fault.StateMemory):
		x.fail(fault.New(fault.StateMemory, "engine", domainRef(x.shard.Domain), "", err),
			"the domain is stopped because the state of an operator does not fit in memory")
	default:
		e.config.Log.Error("state cannot be stored, so the domain restarts; unacknowledged rows will be redelivered",
			"domain", x.shard.Domain, "error", err)
		e.mu.Lock()
		defer e.mu.Unlock()
		if r := e.mu.shards[x.shard]; r != nil && r.execution == x {
			r.machine.Rebuild()
			r.notifyLocked()
		}
	}
}

// retires reports whether a change discards state from which the operator can still emit results.
func (d *diff) retires(c *component) bool {
	if !hasKeyedState(c.ref.Kind) || !model.EmitsOnReset(c.ref.Kind) || !d.actions[c.ref].stops() {
		return false
	}
	if ast.IsGenerated(c.plan.Definition) { // the rows of a view cannot be marked as partial
		return false
	}
	next := d.successor(c.plan)
	return next == nil || !next.KeepsStateOf(c.plan)
}

// awaitOutbox waits until the results of a drained operator are acknowledged, if the change leaves them
// without a route. A paused operator does not resend results, so one that has failed is an error at once.
func (p *pause) awaitOutbox(ctx context.Context, c *component) error {
	if !hasKeyedState(c.ref.Kind) || !c.op.Activity().Has(runtime.Unacknowledged|runtime.Retrying) {
		return nil
	}
	if stateful.KeepsDestinations(c.plan, p.changes[0].successor(c.plan)) {
		return nil
	}
	var a runtime.Activity
	finished := poll(ctx, func() bool {
		p.flushUndrainedReaders(c)
		a = c.op.Activity()
		return !a.Has(runtime.Unacknowledged) || a.Has(runtime.Retrying) || p.discards(c)
	})
	if !finished {
		return p.timeout(c)
	}
	if a.Has(runtime.Retrying) && !p.discardsResults(c) {
		const text = "some of its results have failed downstream, and the change would leave them without a route"
		return fault.New(fault.DomainBusy, "engine.Quiesce", c.ref, text, nil)
	}
	return nil
}

// flushUndrainedReaders makes the readers outside the scope commit what they have from an operator, so
// that they acknowledge it. The unchanged tables behind the write log are such readers.
func (p *pause) flushUndrainedReaders(c *component) {
	for _, relay := range p.whole.Outputs(p.whole.ByRef(c.ref)) {
		for _, reader := range p.running(p.whole.Readers(relay)) {
			if !p.scope.drains(reader.plan) && reader.activity().Has(runtime.Applying) {
				reader.op.Flush()
			}
		}
	}
}

// discardsResults reports whether c is a part of a view that is removed together with a stateful part that it
// feeds. The view is dropped or rebuilt then, and has not published the rows that have failed there. Waiting
// for them would make it impossible to replace a failing operator.
func (p *pause) discardsResults(c *component) bool {
	change := p.changes[0]
	if !ast.IsGenerated(c.plan.Definition) || change.successor(c.plan) != nil {
		return false
	}
	owner := ast.OwnerOf(c.plan.Definition)
	downstream := p.whole.Downstream([]*model.Node{p.whole.ByRef(c.ref)})
	return slices.ContainsFunc(downstream, func(plan *model.Node) bool {
		hasState := plan.Ref != c.ref && ast.StateOf(plan.Ref.Kind) != ast.Stateless
		return hasState && ast.OwnerOf(plan.Definition) == owner && change.successor(plan) == nil
	})
}

// DiscardState announces that the node is about to end. Operators then do not write what they have in
// memory to a Transient store.
func (e *Engine) DiscardState() { e.discarding.Store(true) }
