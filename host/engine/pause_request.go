// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"slices"

	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/engine/pauseplan"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/registry"
)

// pauseScope is what a pause affects. It follows from the two graphs and the layout, so it is the same on all nodes.
type pauseScope struct {
	*diff
	drained scope
	// drainedPlans lists the same operators, upstream first.
	drainedPlans []*model.Node
	// relocation shows the relocation that the pause is for. It is nil for a change of definitions or a backup.
	relocation *registry.Domain
	// redelivering has the operators downstream of a source that stops.
	redelivering map[*model.Node]bool
}

func newPauseScope(change *diff, level model.Level, relocation *registry.Domain) *pauseScope {
	s := &pauseScope{
		diff: change, drained: change.scope(level), relocation: relocation,
		redelivering: make(map[*model.Node]bool),
	}
	whole := change.from.whole
	if relocation != nil {
		// Acknowledgements cannot follow a move, so no row that has passed what moves may be retained.
		moved := change.plans(action.stops)
		for _, relay := range movedRelays(relocation, change.to) {
			moved = append(moved, whole.Readers(relay)...)
		}
		s.drained.include(whole.Downstream(moved), drainRetained)
	}
	for _, plan := range whole.Downstream(change.stoppingSources()) {
		s.redelivering[plan] = true
	}
	drained := make(map[*model.Node]bool, len(s.drained))
	for ref := range s.drained {
		drained[whole.ByRef(ref)] = true
	}
	s.drainedPlans = outline.Select(whole.UpstreamFirst, drained)
	return s
}

// involved returns the operators that the steps of the pause may name: those that change or drain,
// those that feed a drained one, and the emitters.
func (s *pauseScope) involved() map[*model.Node]bool {
	whole := s.from.whole
	involved := make(map[*model.Node]bool)
	for ref := range s.actions {
		if plan := whole.ByRef(ref); plan != nil {
			involved[plan] = true
		}
	}
	for _, plan := range s.drainedPlans {
		involved[plan] = true
		for _, relay := range outline.InputsOf(plan) {
			for _, writer := range whole.Writers(relay) {
				involved[writer] = true
			}
		}
	}
	for _, plan := range s.from.graph.OfKind(ident.KindEmitter) {
		involved[plan] = true
	}
	return involved
}

func (s *pauseScope) drains(plan *model.Node) bool { return s.drained[plan.Ref] != notDrained }

// pausesState reports whether a stateful operator must be paused, because it changes or has to emit the rows that
// it retains. It need not be drained.
func (s *pauseScope) pausesState(plan *model.Node) bool {
	a := s.actions[plan.Ref]
	return a == reconfigurePaused || a.drains() || s.drained[plan.Ref] == drainRetained
}

// queueFate is what a change means for the rows that an emitter has queued.
type queueFate uint8

const (
	// queueKept means that the emitter or its successor writes them to the same sink.
	queueKept queueFate = iota
	// queueRedirected means that the successor has another sink, and queueDropped that there is none. The old sink
	// gets the rows first, unless it is down. If a dropped emitter still has a queue then, the leader retires it.
	queueRedirected
	queueDropped
	// queueStranded means that only the old emitter can write them, so it must retire unless its sink takes them.
	queueStranded
)

// fateOf returns the queueFate of an emitter.
func (s *pauseScope) fateOf(plan *model.Node) queueFate {
	if s.relocation != nil || s.actions[plan.Ref] == keep {
		return queueKept
	}
	successor := s.successor(plan)
	if successor == nil {
		return queueDropped
	}
	return compareQueues(model.PlanOf[model.Emitter](plan), model.PlanOf[model.Emitter](successor))
}

// request describes the pause to the planner. It visits only the candidates, which must include the
// result of involved.
func (s *pauseScope) request(candidates map[*model.Node]bool) pauseplan.Request {
	whole := s.from.whole
	r := pauseplan.Request{Split: s.from.domain.Split(), Moves: s.relocation != nil, Discarded: s.discardable()}
	for _, stage := range whole.Stages {
		stage = outline.Select(stage, candidates)
		stateless := func(plan *model.Node) bool { return !s.pausesState(plan) || roleOf(plan) != processor }
		r.Stages = append(r.Stages, pauseplan.Stage{
			Drained: slices.DeleteFunc(slices.Clone(stage), func(plan *model.Node) bool { return !s.drains(plan) }),
			Paused:  slices.DeleteFunc(slices.Clone(stage), stateless),
		})
	}
	if r.Moves {
		r.LastRelays = movedRelays(s.relocation, s.to)
	}

	for _, plan := range outline.Select(whole.Plans, candidates) {
		if plan.Ref.Kind == ident.KindEmitter {
			s.requestEmitter(&r, plan)
		}
		atomic := plan.Ref.Kind == ident.KindResultTable && model.PlanOf[model.ResultTable](plan).AtomicPasses
		if atomic && s.touchesPasses(plan) || s.beginsAtomicBackfill(plan) {
			r.AtomicTables = append(r.AtomicTables, plan)
		}

		// The links of a table that may lose routes must be empty even if they have no reader. One that gains readers
		// must not send them its stored rows before their shards have installed the change.
		switch a := s.actions[plan.Ref]; {
		case r.Moves || !sendsStoredRows(plan):
			continue
		case a.drains() && s.drains(plan):
			r.LastRelays = append(r.LastRelays, whole.Outputs(plan)...)
		}
		if s.actions[plan.Ref].inPlace() {
			r.StoredRelays = slices.Concat(r.StoredRelays, outline.InputsOf(plan), whole.Outputs(plan))
		}
	}
	r.Restarting = slices.DeleteFunc(slices.Clone(r.Emitters), func(plan *model.Node) bool { return !s.restarts(plan) })
	return r
}

// restarts reports whether another instance of an emitter continues with its queue and sink.
func (s *pauseScope) restarts(plan *model.Node) bool {
	return s.actions[plan.Ref].stops() && s.fateOf(plan) == queueKept
}

// touchesPasses reports whether the pause drains a result table or one of its emitters.
func (s *pauseScope) touchesPasses(table *model.Node) bool {
	return s.drains(table) || slices.ContainsFunc(s.from.whole.Readers(table.Routes[0].Relay.Ref.Name), s.drains)
}

// beginsAtomicBackfill reports whether the change adds an emitter to a running result table, some emitter of
// which will commit whole passes. All subtasks must then send the rows of the same epoch.
func (s *pauseScope) beginsAtomicBackfill(plan *model.Node) bool {
	if plan.Ref.Kind != ident.KindResultTable || !s.actions[plan.Ref].inPlace() {
		return false
	}
	before, after := model.PlanOf[model.ResultTable](plan), model.PlanOf[model.ResultTable](s.successor(plan))
	isNew := func(backfill string) bool { return !slices.Contains(before.Backfills, backfill) }
	return after.AtomicPasses && slices.ContainsFunc(after.Backfills, isNew)
}

// requestEmitter adds an emitter to the lists of a request in which it belongs. One outside the scope can delay the
// pause too, since the emitters of a view share its passes and links.
func (s *pauseScope) requestEmitter(r *pauseplan.Request, plan *model.Node) {
	tables := s.from.whole.TablesOf(plan)
	holdsPasses := func(table *model.Node) bool { return s.touchesPasses(table) || s.beginsAtomicBackfill(table) }
	if !s.drains(plan) && !slices.ContainsFunc(tables, holdsPasses) {
		return
	}
	r.Emitters = append(r.Emitters, plan)
	fate, stops := s.fateOf(plan), s.actions[plan.Ref].stops()
	discarded := fate == queueDropped && retired.Is(plan.Definition)
	delivers := fate == queueStranded || stops && fate != queueKept && !discarded
	if delivers {
		r.Delivering = append(r.Delivering, plan)
	}
	if !plan.Attached || !delivers && !s.detaches(plan) {
		return
	}
	for _, table := range tables {
		if !slices.Contains(r.DeliveringTables, table) {
			r.DeliveringTables = append(r.DeliveringTables, table)
		}
	}
}

// detaches reports whether an emitter is retired after the change, and gets no more rows.
func (s *pauseScope) detaches(plan *model.Node) bool {
	successor := s.successor(plan)
	if successor == nil || !retired.Is(successor.Definition) {
		return false
	}
	return retired.TableOf(s.to.Catalog(), model.PlanOf[model.Emitter](successor).Definition) == nil
}
