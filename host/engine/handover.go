// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/storage/state"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// gatherTimeout is how long a source that is being opened waits for the positions of other subtasks.
const gatherTimeout = 2 * time.Second

var positionsRequest = peer.Request[positionsQuery, []connector.Partition]{
	Operation: peer.Operation{Name: "engine.positions", Class: peer.Relay, Slots: 256},
	MaxBytes:  64 << 20,
}

// positionsQuery asks for the stored partitions of a subtask of an ingestor.
type positionsQuery struct {
	Run  run
	Task ident.Task
	Key  state.PositionKey
}

// handover returns the last handover of an ingestor, or nil if it has had none. key is that of its
// positions.
func (s site) handover(plan *model.Ingestor, key state.PositionKey) *connector.Handover {
	h := s.domain.History(keyOf(s.ref))
	// A table with a key needs its whole topic, whatever the group's offsets or START AT say. Each event
	// that leaves it without rows therefore counts as a handover.
	feedsTable := plan.Source.Options[descriptor.UpsertsOption] != ""
	if feedsTable {
		h.Revision = max(h.Revision, s.created, s.domain.Seek.Revision)
	}
	if h.Revision == 0 || !plan.Source.Traits.Handover {
		return nil
	}
	e, query, tasks := s.x.engine, positionsQuery{Run: runOf(s.x.built), Key: key}, s.graph.Tasks(s.ref)
	own := s.task
	if h.Rewound || h.Revision <= s.domain.Seek.Revision { // the offsets were discarded
		h.FormerSources = nil
	}
	return &connector.Handover{
		ID:           xxh3.HashString(fmt.Sprint(s.connectorID(), " ", h.Revision, " ", s.domain.Restore.Reference)) | 1,
		Rewound:      feedsTable || h.Rewound && h.Revision > s.domain.Seek.Revision,
		FormerGroups: h.FormerSources,
		Partitions: func(ctx context.Context) (all []connector.Partition, _ error) {
			ctx, cancel := osclock.WithTimeout(ctx, gatherTimeout)
			defer cancel()
			for _, task := range tasks {
				q := query
				q.Task, q.Key.Subtask = task, task.Subtask.Index
				stored, err := e.subtaskPositions(ctx, q, task == own)
				if err != nil {
					return nil, fmt.Errorf("waiting for the offsets of subtask %d: %w", task.Subtask.Index, err)
				}
				all = append(all, stored...)
			}
			return all, nil
		},
	}
}

// hasRead reports whether the stored totals show output of an ingestor that accepts handovers. They are
// the only trace of a stateless ingestor that release 0.3 has run in a consumer group.
//
// For captured tables, it reports whether the ingestor replaces an earlier one, as after RESET INGESTOR.
func (s site) hasRead(plan *model.Ingestor) bool {
	if plan.Source.CapturesTables() {
		table := s.domain.Definitions.At(keyOf(s.graph.Catalog().Declared(s.ref)))
		return table != nil && table.Created < s.created
	}
	if !plan.Source.Traits.Handover {
		return false
	}
	kind, name := ident.Name(s.ref.Kind.String()), s.plan.StorageName()
	for edge, t := range s.x.engine.storedTraffic(s.x.shard) {
		if edge.Kind == kind && edge.Node == name && edge.Created == uint64(s.created) && t.Total > 0 {
			return true
		}
	}
	return false
}

// subtaskPositions returns the stored partitions of a subtask on any node. It retries until ctx ends,
// since the shards of a domain start independently.
func (e *Engine) subtaskPositions(ctx context.Context, q positionsQuery, own bool) ([]connector.Partition, error) {
	if own {
		return e.positions.Reader(q.Key).LoadPartitions()
	}
	retry := osclock.FixedBackoff(minProgressInterval)
	for {
		d := e.committed(q.Run.Domain)
		if !q.Run.continuesIn(d) || !d.Definitions.Has(keyOf(q.Task.Ref)) {
			return nil, errNotRunning(q.Run.Domain)
		}
		stored, err := callOwner(ctx, e, d.OwnerOf(q.Task), positionsRequest, (*Engine).answerPositions, q)
		if err == nil || osclock.Wait(ctx, retry.Next()) != nil {
			return stored, err
		}
	}
}

// answerPositions answers only for a subtask that runs here, because the store then has all its state.
func (e *Engine) answerPositions(_ context.Context, q positionsQuery) ([]connector.Partition, error) {
	if !slices.ContainsFunc(e.executionsIn(q.Run), func(x *execution) bool { return x.current().find(q.Task) != nil }) {
		return nil, errNotRunning(q.Run.Domain)
	}
	return e.positions.Reader(q.Key).LoadPartitions()
}
