// SPDX-License-Identifier: Apache-2.0

// Package sourcepos stores how far each ingestor has read its source. It divides those positions when the
// parallelism changes, and remembers which files a replay of a table must find.
package sourcepos

import (
	"slices"

	"github.com/nervix-go/nervix/host/clock/fifo"
	"github.com/nervix-go/nervix/host/cluster/standby"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/sorted"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
)

// Store has the positions on one node. It is safe for concurrent use.
type Store struct {
	node    ident.Node
	store   *state.Store
	standby *standby.Standby
	dropped droppedHistories
	// rescaling serializes Rescale.
	rescaling fifo.Mutex
}

// NewStore returns the Store of a node. replicas is nil if the node has no peers.
func NewStore(node ident.Node, store *state.Store, replicas *standby.Standby) *Store {
	return &Store{node: node, store: store, standby: replicas}
}

// Key returns the key of an ingestor's positions. Its epoch changes when the ingestor is
// created and with START AT NOW. It depends only on committed state, so a position cannot outlive a
// DROP even if the process dies before deleting it.
func Key(d *registry.Domain, name ident.Name) state.PositionKey {
	stored := d.StorageRef(ident.Ref{Kind: ident.KindIngestor, Name: name})
	return state.PositionKey{Domain: d.Name, Ingestor: stored.Name, Epoch: state.Epoch(d.IngestorEpoch(name))}
}

// SubtaskKey is Key for one subtask.
func SubtaskKey(d *registry.Domain, task ident.Task) state.PositionKey {
	key := Key(d, task.Ref.Name)
	key.Subtask = task.Subtask.Index
	return key
}

// Position returns the stored position in the newest partition with the given name, or else the
// position of an unpartitioned source.
func (s *Store) Position(key state.PositionKey, partition string) ([]byte, error) {
	partitions, err := s.store.GetPartitions(key)
	if err != nil {
		return nil, err
	}
	for _, p := range slices.Backward(partitions) {
		name, _ := model.CutGroupTag(p.Name)
		if name != "" && name == partition {
			return p.Bytes, nil
		}
	}
	stored, _, err := s.store.GetPosition(key)
	return stored.Bytes, err
}

// AtNoPartition reports whether an ingestor of a running domain has no position in any partition, so
// that it loses nothing on a node where it finds none. It returns false on a node that does not hold
// all state of the ingestor.
func (s *Store) AtNoPartition(d *registry.Domain, name ident.Name) bool {
	elsewhere := func(shard ident.Shard) bool { return !slices.Contains(d.Shard(shard).Holders(), s.node) }
	shards := d.ShardsOf(registry.Key{Kind: ident.KindIngestor, Name: name})
	if d.Status != registry.Running || slices.ContainsFunc(shards, elsewhere) {
		return false
	}
	stored, err := s.Partitions(Key(d, name))
	// An entry without a name is the source's own metadata.
	return err == nil && !slices.ContainsFunc(slices.Concat(stored...), func(p state.Partition) bool { return p.Name != "" })
}

// Partitions returns the partitions of an ingestor that this node has, by subtask.
func (s *Store) Partitions(key state.PositionKey) (stored [][]state.Partition, err error) {
	stored = make([][]state.Partition, ident.MaxParallelism)
	for key.Subtask = 0; key.Subtask < ident.MaxParallelism && err == nil; key.Subtask++ {
		stored[key.Subtask], err = s.store.GetPartitions(key)
	}
	return stored, err
}

// DeleteDropped deletes what is stored for a dropped domain or its dropped ingestors. now may be nil.
func (s *Store) DeleteDropped(before, now *registry.Domain) {
	if !before.OwnedBy(s.node) { // replication deletes the copies
		return
	}
	if now == nil || now.Created != before.Created {
		s.dropped.forget(func(table state.PositionKey) bool { return table.Domain == before.Name })
		s.store.DeleteDomain(before.Name)
		return
	}
	var changed []*registry.Definition
	for key := range sorted.Changed(before.Definitions, now.Definitions) {
		old := before.Definitions.At(key)
		if key.Kind != ident.KindIngestor || old == nil {
			continue
		}
		changed = append(changed, old)
		if def := now.FindStored(key.Kind, old.StoredAs()); def != nil && def.Created == old.Created {
			continue
		}
		s.keepHistory(before, old, now.Model)
		if !isReset(before, now, old) {
			s.store.DeletePositions(before.Name, old.StoredAs())
		}
	}
	if now.PositionEpoch != before.PositionEpoch {
		for _, old := range before.OfKind(ident.KindIngestor) {
			s.keepResetHistory(before, now, old)
		}
	}
	for _, old := range changed {
		s.keepResetHistory(before, now, old)
	}
	s.dropped.forget(func(table state.PositionKey) bool {
		if table.Domain != now.Name {
			return false
		}
		def := now.FindStored(ident.KindIngestor, table.Ingestor)
		return def == nil || Key(now, def.Key.Name) != table
	})
}
