// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/exactlyonce"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/versioned"
)

var passRequest = peer.Request[passQuery, []exactlyonce.PassProgress]{
	Operation: peer.Operation{Name: "engine.pass", Class: peer.Relay, Slots: 256},
	Timeout:   2 * time.Second, MaxBytes: 64 << 20,
}

// passQuery asks for the progress of subtasks of a result table. The answer has an element for each unit.
type passQuery struct {
	Run   run
	Tasks []ident.Task
	// Model is the revision of the emitter's definitions. A shard with an older one may yet begin a backfill.
	Model ident.Revision
	// Split reports that the emitter does not write the pass in flight as a whole.
	Split bool `json:",omitempty"`
}

// tableOf returns the passes and readers of a subtask of a result table.
func tableOf(c *component) versioned.Table { return versioned.TableOf(c.op.(versioned.Operator)) }

// askPass returns the progress of all units of the result table that an emitter reads, or nil if a node has
// not answered. split is passQuery.Split.
func (x *execution) askPass(ctx context.Context, reader ident.Ref, split bool) (units []exactlyonce.PassProgress) {
	t := x.current()
	plan := t.whole.ByRef(reader)
	// A dropped or detached emitter has no passes, so nothing is worth waiting for.
	if plan == nil || len(t.whole.TablesOf(plan)) == 0 {
		return make([]exactlyonce.PassProgress, 1)
	}
	byNode := make(map[ident.Node][]ident.Task)
	for _, table := range t.whole.Writers(plan.Inputs[0].Relay.Ref.Name) {
		if table.Ref.Kind != ident.KindResultTable {
			continue
		}
		for _, task := range t.graph.Tasks(table.Ref) {
			node := x.engine.config.Node
			if !t.holds(task) {
				node = t.domain.OwnerOf(task)
			}
			byNode[node] = append(byNode[node], task)
		}
	}
	for node, tasks := range byNode {
		q := passQuery{Run: runOf(x.built), Tasks: tasks, Model: t.domain.Model, Split: split}
		answer, err := callOwner(ctx, x.engine, node, passRequest, (*Engine).answerPass, q)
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
		answer := []exactlyonce.PassProgress{exactlyonce.UnavailableUnit()} // it has yet to start
		for _, x := range executions {
			t := x.current()
			switch c := t.find(task); {
			case c == nil || task.Ref.Kind != ident.KindResultTable:
			case q.Split:
				x.guarded(tableOf(c).SplitPass)
			case t.domain.Model >= q.Model:
				x.guarded(func() { answer = tableOf(c).PassProgress() })
			}
		}
		units = append(units, answer...)
	}
	return units, nil
}

// finishPassWait is how long a change waits for passes to reach their relays.
const finishPassWait = 10 * time.Second

// passFact has a pass that may have begun, and the name of its result table. Nodes exchange it at a barrier.
const passFact = "pass %d of %s"

// holdPasses holds back the next passes of some result tables until the pause ends. An emitter cannot drain while
// it has only part of a pass.
func (p *pause) holdPasses(tables []*model.Node) {
	for _, c := range p.running(tables) {
		p.told = append(p.told, fmt.Sprintf(passFact, tableOf(c).HoldPasses(), c.ref.Name))
		p.undoLater(c.x, func() { tableOf(c).AllowPasses(versioned.Current) })
	}
}

// finishPasses lets the passes that holdPasses has found reach their relays. If one takes too long, its emitters keep
// their part of it; see keepsPass.
func (p *pause) finishPasses(ctx context.Context, tables []*model.Node) {
	// Shards learn of a pass at different times. If one may have begun it, all must send it.
	last := make(map[ident.Name]epoch.Number)
	for _, fact := range slices.Concat(p.learned, p.told) {
		var pass epoch.Number
		var table ident.Name
		if _, err := fmt.Sscanf(fact, passFact, &pass, &table); err == nil {
			last[table] = max(last[table], pass)
		}
	}
	subtasks := p.running(tables)
	for _, c := range subtasks {
		tableOf(c).AllowPasses(last[c.ref.Name])
	}

	ctx, cancel := beforeDrain(ctx, finishPassWait)
	defer cancel()
	for _, c := range subtasks {
		poll(ctx, func() bool {
			sent := tableOf(c).PassesSent()
			if sent && p.scope.beginsAtomicBackfill(c.plan) { // a backfill waits for acknowledgements
				flushAll(p.running(p.whole.Readers(c.plan.Routes[0].Relay.Ref.Name)))
				sent = tableOf(c).Delivered(last[c.ref.Name])
			}
			if !sent {
				p.flush()
			}
			return sent
		})
	}
}

// keepsPass reports whether an emitter need not drain, because it holds part of a pass whose rest waits for the
// end of the pause. It commits that afterwards. If it is stopped instead, the table sends the rows again.
func (p *pause) keepsPass(c *component) bool {
	return !p.changes[0].actions[c.ref].inPlace() && c.op.Awaits(runtime.SuspendedPass)
}
