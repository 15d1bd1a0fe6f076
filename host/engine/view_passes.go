// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/flow/exactlyonce"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/emitter"
)

var passRequest = peer.Request[passQuery, []exactlyonce.PassProgress]{
	Operation: peer.Operation{Name: "engine.pass", Class: peer.Relay, Slots: 256},
	Timeout:   2 * time.Second, MaxBytes: 64 << 20,
}

// passQuery asks for the progress of subtasks of a result table. The answer has an element for each unit.
type passQuery struct {
	Run   run
	Tasks []ident.Task
}

// passConfig returns nil unless the emitter reads an updating view.
func (s site) passConfig() *emitter.PassConfig {
	x, ref, tasks := s.x, s.ref, s.tasks
	plan := s.graph.Emitter(ref.Name)
	if plan.Changes == nil || x.engine.config.Simulation != nil {
		return nil
	}
	return &emitter.PassConfig{
		Atomic: plan.Sink.ExactlyOnce && !s.task.Subtask.Parallel(),
		Ask: func(done func([]exactlyonce.PassProgress)) {
			tasks.spawn(func(ctx context.Context) { done(x.askPass(ctx, ref)) })
		},
	}
}

// askPass returns the progress of all units of the result table that an emitter reads, or nil if a node has
// not answered.
func (x *execution) askPass(ctx context.Context, reader ident.Ref) (units []exactlyonce.PassProgress) {
	t := x.current()
	plan := t.whole.byRef[reader]
	if plan == nil || x.engine.upgrading.Load() { // there are no passes, so nothing is worth waiting for
		return make([]exactlyonce.PassProgress, 1)
	}
	byNode := make(map[ident.Node][]ident.Task)
	for _, table := range t.whole.writers[plan.Inputs[0].Relay.Ref.Name] {
		for _, task := range t.graph.Tasks(table.Ref) {
			if table.Ref.Kind == ident.KindResultTable {
				node := t.domain.OwnerOf(task)
				byNode[node] = append(byNode[node], task)
			}
		}
	}
	for node, tasks := range byNode {
		answer, err := callOwner(ctx, x.engine, node, passRequest, (*Engine).answerPass, passQuery{runOf(x.built), tasks})
		if err != nil {
			return nil
		}
		units = append(units, answer...)
	}
	return units
}

func (e *Engine) answerPass(_ context.Context, q passQuery) (units []exactlyonce.PassProgress, _ error) {
	executions := e.executionsIn(q.Run)
	for _, task := range q.Tasks {
		answer := []exactlyonce.PassProgress{{Sending: true}} // it has yet to start
		for _, x := range executions {
			if c := x.current().find(task); c != nil && task.Ref.Kind == ident.KindResultTable {
				x.guarded(func() { answer = c.keyed().PassProgress() })
			}
		}
		units = append(units, answer...)
	}
	return units, nil
}
