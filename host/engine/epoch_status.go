// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"context"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/registry"
)

// storedEpochWait bounds how long DESCRIBE waits for the last epoch of a stopped domain.
const storedEpochWait = time.Second

// epochStatus describes the epochs of a result table. ok is false for other operators. c may be nil.
func (c *component) epochStatus() (_ epoch.Status, ok bool) {
	if c == nil || c.ref.Kind != ident.KindResultTable {
		return epoch.Status{}, false
	}
	return c.x.epochStatus(c.ref.Name)
}

// observeEpoch adds the epochs of a result table to its observation, and a stall to its state.
func (c *component) observeEpoch(into *describe.Observation) {
	status, ok := c.epochStatus()
	if !ok {
		return
	}
	into.Epoch = &status
	if reason := describe.StallReason(status); reason != "" {
		into.State = cmp.Or(into.State, new(describe.StateObservation))
		into.State.Blocked = cmp.Or(into.State.Blocked, reason)
	}
}

// stoppedEpoch returns the epoch that queries of a result table read in a stopped domain, or nil if
// the node that has it does not respond.
func (e *Engine) stoppedEpoch(
	ctx context.Context, d *registry.Domain, graph *model.Graph, table ident.Name,
) *epoch.Status {
	ctx, cancel := osclock.WithTimeout(ctx, storedEpochWait)
	defer cancel()
	answer, release, err := e.pins.Pin(ctx, d, []ident.Name{table}, query.ReadOptions{Stale: true})
	if err != nil {
		return nil
	}
	release()
	status := &epoch.Status{Epoch: answer.Snapshot[table], Splits: answer.Splits, Consistency: epoch.Transactional}
	feed := cmp.Or(graph.Feeds().At(ident.Ref{Domain: d.Name, Kind: ident.KindResultTable, Name: table}), new(model.Feed))
	for _, plan := range graph.Nodes {
		kind := plan.Ref.Kind
		if feed.Above[plan.Ref] && !ast.IsGenerated(plan.Definition) && kind != ident.KindIngestor && kind != ident.KindRelay {
			status.Reason = "it reads a relay of " + kind.String() + " " + string(plan.Ref.Name)
		}
	}
	if status.Epoch == 0 {
		status.Reason = "it has not finished loading, and its domain is stopped"
	}
	if len(answer.Lagging) > 0 {
		status.Reason = "it was lagging when its domain stopped"
	}
	if status.Reason != "" {
		status.Consistency = epoch.Eventual
	}
	return status
}

// addEpoch adds the metrics of a result table. Its subtasks share them, so only the first reports.
func (r *readings) addEpoch(c *component) {
	status, ok := c.epochStatus()
	if !ok || c.task.Subtask.Index > 0 {
		return
	}
	r.put(observe.Epoch, c.ref, uint64(status.Epoch))
	r.putBool(observe.EpochStalled, c.ref, describe.StallReason(status) != "")
	r.putBool(observe.EpochLoading, c.ref, status.Consistency == epoch.Loading)
	r.all = append(r.all, observe.Reading{
		Metric: observe.EpochAgeSeconds, Value: status.Age.Seconds(), Labels: r.labels(c.ref),
	})
	lag := observe.Reading{Metric: observe.ViewLagSeconds, Labels: r.labels(c.ref)}
	if status.Lagging {
		lag.Value = status.Age.Seconds()
	}
	r.all = append(r.all, lag)
}
