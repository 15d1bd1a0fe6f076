// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/emitter"
)

var orphansRequest = peer.Request[orphansQuery, emitter.OrphanReport]{
	Operation: peer.Operation{Name: "engine.orphans", Class: peer.Relay, Slots: 256},
	Timeout:   2 * time.Second, MaxBytes: 1 << 20,
}

// orphansQuery asks subtask 0 of an emitter about the commits that were in doubt at its last rescale.
type orphansQuery struct {
	Run  run
	Task ident.Task
	// Model is the revision of the caller's definitions. A shard with an older one may precede the rescale.
	Model ident.Revision
}

func (s site) orphanConfig() emitter.OrphanConfig {
	x, first := s.x, s.graph.Tasks(s.ref)[0]
	c := emitter.OrphanConfig{Spawn: s.tasks.spawn}
	c.Ask = func(ctx context.Context) emitter.OrphanReport {
		t, node := x.current(), x.engine.config.Node
		if !t.holds(first) {
			node = t.domain.OwnerOf(first)
		}
		q := orphansQuery{Run: runOf(x.built), Task: first, Model: t.domain.Model}
		report, _ := callOwner(ctx, x.engine, node, orphansRequest, (*Engine).answerOrphans, q)
		return report
	}
	if s.task == first {
		id, sink := s.connectorID(), s.graph.Emitter(s.ref.Name).Sink
		c.Identity = func(index int) (string, map[string]string) {
			subtask := ident.Subtask{Index: uint8(index)}
			return sinkID(id, subtask), sink.For(subtask).Options
		}
	}
	return c
}

func (e *Engine) answerOrphans(_ context.Context, q orphansQuery) (report emitter.OrphanReport, _ error) {
	for _, x := range e.executionsIn(q.Run) {
		t := x.current()
		if c := t.find(q.Task); c != nil && c.emitter() != nil && t.domain.Model >= q.Model {
			x.guarded(func() { report = c.emitter().ReportOrphans() })
		}
	}
	return report, nil
}
