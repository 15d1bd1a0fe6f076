// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// unfinishedWorkWait is how long the operators of a dropped view may drain before their work is discarded.
const unfinishedWorkWait = time.Second

// addsEmitter reports whether a change creates an emitter. That may continue where a dropped one stops, so no
// row between the two may be discarded.
func (d *diff) addsEmitter() bool {
	return slices.ContainsFunc(d.to.OfKind(ident.KindEmitter), func(plan *model.Node) bool {
		return d.formerRef(plan).Name == "" && !retired.Is(plan.Definition)
	})
}

// discardable returns the sources and stateful operators whose unfinished work the change may discard,
// upstream first. They belong to dropped tables, views or generations, and feed nothing that remains.
// The result also has the draining result tables above them, which must ignore their backpressure.
func (s *pauseScope) discardable() []*model.Node {
	if s.relocation != nil || !s.has(action.stops) {
		return nil
	}
	whole := s.from.whole

	addsEmitter := s.addsEmitter()
	needsNoRows := func(plan *model.Node) bool {
		if plan.Ref.Kind == ident.KindEmitter {
			mayBeContinued := addsEmitter && model.PlanOf[model.Emitter](plan).Changes == nil
			return !mayBeContinued && (s.successor(plan) == nil || s.detaches(plan))
		}
		dropped := s.actions[plan.Ref] != keep && s.successor(plan) == nil
		return ast.IsLetters(plan.Definition) || ast.IsGenerated(plan.Definition) && dropped
	}

	// A stopped operator is needed if something downstream of it needs rows.
	needed := make(map[*model.Node]bool)
	for _, plan := range whole.Upstream(slices.DeleteFunc(whole.Downstream(s.plans(action.stops)), needsNoRows)) {
		needed[plan] = true
	}

	// Any other operator that drains may wait for acknowledgements from downstream. A result table that is
	// dropped or keeps its routes ends that dependency, because it can apply its input whatever its readers do.
	var discarded, keptTables []*model.Node
	awaited := make(map[ident.Name]bool)
	for _, plan := range s.drainedPlans {
		state := ast.StateOf(plan.Ref.Kind)
		dropped := s.actions[plan.Ref] == remove && !needed[plan] && state != ast.Checkpoints
		isAwaited := plan.Ref.Kind != ident.KindResultTable &&
			slices.ContainsFunc(outline.InputsOf(plan), func(relay ident.Name) bool { return awaited[relay] })
		switch {
		case roleOf(plan) == sink:
		case plan.Ref.Kind == ident.KindResultTable && !s.actions[plan.Ref].drains():
			keptTables = append(keptTables, plan)
		case isAwaited || !dropped:
			for _, relay := range whole.Outputs(plan) {
				awaited[relay] = true
			}
		case state.Keyed() || roleOf(plan) == source:
			discarded = append(discarded, plan)
		}
	}
	above := whole.Upstream(discarded)
	keptTables = slices.DeleteFunc(keptTables, func(table *model.Node) bool { return !slices.Contains(above, table) })
	return append(keptTables, discarded...)
}

// discardLater keeps some operators from delaying the remaining steps for more than unfinishedWorkWait.
// They lose nothing before the change is installed.
func (p *pause) discardLater(plans []*model.Node) {
	components := p.running(plans)
	x := p.changes[0].x
	timer := x.newTaskGroup(x.tasks.ctx)
	var ends []func()
	timer.spawn(func(ctx context.Context) {
		if osclock.Wait(ctx, unfinishedWorkWait) != nil {
			return
		}
		for _, c := range components {
			ends = append(ends, c.hold(runtime.Hold{Level: runtime.NoBackpressure}))
		}
		p.discarding.Store(true)
	})
	p.endSteps = append(p.endSteps, timer.stop)
	p.undoLater(x, func() {
		p.discarding.Store(false)
		for _, end := range ends {
			end()
		}
	})
}

// discards reports whether the pause has stopped waiting for the acknowledgements of an operator.
func (p *pause) discards(c *component) bool {
	return p.discarding.Load() && slices.Contains(p.request.Discarded, p.whole.ByRef(c.ref))
}
