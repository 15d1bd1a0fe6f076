// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/storage/state"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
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
	feedsTable := plan.Source.Options[bundled.UpsertsOption] != ""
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
	if plan.Source.Options[bundled.TablesOption] != "" {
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
		return (&positions{store: e.config.Store, key: q.Key}).LoadPartitions()
	}
	for {
		d := e.committed(q.Run.Domain)
		if !q.Run.continuesIn(d) || !d.Definitions.Has(keyOf(q.Task.Ref)) {
			return nil, errNotRunning(q.Run.Domain)
		}
		stored, err := callOwner(ctx, e, d.OwnerOf(q.Task), positionsRequest, (*Engine).answerPositions, q)
		if err == nil || osclock.Wait(ctx, minProgressInterval) != nil {
			return stored, err
		}
	}
}

// answerPositions answers only for a subtask that runs here, because the store then has all its state.
func (e *Engine) answerPositions(_ context.Context, q positionsQuery) ([]connector.Partition, error) {
	if !slices.ContainsFunc(e.executionsIn(q.Run), func(x *execution) bool { return x.current().find(q.Task) != nil }) {
		return nil, errNotRunning(q.Run.Domain)
	}
	return (&positions{store: e.config.Store, key: q.Key}).LoadPartitions()
}

// groupTag returns the value of positions.groupTag for an ingestor.
func groupTag(plan *model.Ingestor) string {
	if model.OriginalGroup(plan.Definition) == "" {
		return ""
	}
	return model.GroupTag(astutil.ConsumerGroup(plan.Definition))
}

// SaveCopies implements ingestor.Copies.
func (p *positions) SaveCopies(changed []connector.Partition, records map[uint32][]byte, durable func(error)) {
	p.copying.Lock()
	defer p.copying.Unlock()
	numbers := make(map[uint32]bool)
	for number := range records {
		numbers[number] = true
	}
	for _, c := range changed {
		numbers[c.Number] = true
	}
	merged, kept := make([]connector.Partition, 0, len(numbers)), make(map[uint32][]byte, len(numbers))
	for number := range numbers {
		key := p.key
		key.Instance = state.Instance(number)
		old, err := p.store.GetPartition(key)
		if err != nil {
			durable(err)
			return
		}
		next := connector.Partition{Number: number, Name: old.Name, Identity: old.Identity, Position: old.Bytes}
		if i := slices.IndexFunc(changed, func(c connector.Partition) bool { return c.Number == number }); i >= 0 {
			next = changed[i]
			next.Name += p.groupTag
		}
		merged, kept[number] = append(merged, next), old.Tracking
		if record, ok := records[number]; ok {
			kept[number] = record
		}
	}
	p.SaveRecords(merged, nil, kept, durable)
}

// furthestCopies returns, for each numbered partition, the subtask that has read furthest in it. Several
// have a position if a consumer group has moved the partition. Such a position begins with its offset.
func furthestCopies(stored [][]state.Partition) map[state.Instance]int {
	subtasks, offsets := make(map[state.Instance]int), make(map[state.Instance]int64)
	for subtask, partitions := range stored {
		for _, p := range partitions {
			offset := int64(math.MinInt64)
			if len(p.Bytes) >= 8 {
				offset = int64(binary.LittleEndian.Uint64(p.Bytes))
			}
			if best, known := offsets[p.Instance]; !known || offset > best {
				subtasks[p.Instance], offsets[p.Instance] = subtask, offset
			}
		}
	}
	return subtasks
}
