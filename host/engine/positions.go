// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"maps"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/sorted"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
)

// positions stores the source positions of one ingestor. It implements ingestor.Positions. The
// ingestor has one write in flight at a time.
//
// After a panic nothing is stored and durable is never called, so the source is not acknowledged.
type positions struct {
	x        *execution
	store    *state.Store
	key      state.PositionKey
	sequence uint64
	// division is that of a parallel ingestor. divided is set once it has been written.
	division division
	divided  bool
	// copying serializes SaveCopies.
	copying sync.Mutex
	// groupTag is appended to the name of each copy. It is empty unless the ingestor has a model.OriginalGroup.
	groupTag string
	// hasHistory is set if the first discarded position must be kept; see keepDiscarded.
	hasHistory bool
}

func (x *execution) newPositions(key state.PositionKey) *positions {
	return &positions{x: x, store: x.engine.config.Store, key: key}
}

// positionKey returns the key of an ingestor's positions. Its epoch changes when the ingestor is
// created and with START AT NOW. It depends only on committed state, so a position cannot outlive a
// DROP even if the process dies before deleting it.
func positionKey(d *registry.Domain, name ident.Name) state.PositionKey {
	stored := d.StorageRef(ident.Ref{Kind: ident.KindIngestor, Name: name})
	return state.PositionKey{Domain: d.Name, Ingestor: stored.Name, Epoch: state.Epoch(d.IngestorEpoch(name))}
}

// positionKeyOf is positionKey for one subtask.
func positionKeyOf(d *registry.Domain, task ident.Task) state.PositionKey {
	key := positionKey(d, task.Ref.Name)
	key.Subtask = task.Subtask.Index
	return key
}

// positions returns the positions of a subtask, which it repartitions first if the parallelism has changed.
func (s site) positions() (p *positions, err error) {
	e := s.x.engine
	if err := e.rescalePositions(s.domain, s.graph.Ingestor(s.ref.Name)); err != nil {
		return nil, err
	}
	p = s.x.newPositions(positionKeyOf(s.domain, s.task))
	if s.task.Subtask.Parallel() {
		p.division, p.divided, err = e.storedDivision(p.key)
		p.division.parallelism = s.task.Subtask.Parallelism()
	}
	return p, err
}

// Load implements ingestor.Positions.
func (p *positions) Load() (identity, position []byte, err error) {
	stored, found, err := p.store.GetPosition(p.key)
	if err != nil || !found {
		return nil, nil, err
	}
	p.sequence = stored.Sequence
	return stored.Identity, stored.Bytes, nil
}

// Save implements ingestor.Positions.
func (p *positions) Save(identity, position []byte, durable func(error)) {
	p.SaveRecord(identity, position, nil, durable)
}

// SaveRecord implements ingestor.Records.
func (p *positions) SaveRecord(identity, position, record []byte, durable func(error)) {
	if p.x.failed() != nil {
		return
	}
	if p.hasHistory {
		p.keepReplaced(identity, position)
	}
	p.sequence++
	p.x.save(state.Selection{Positions: []state.PositionKey{p.key}}, func() state.Ticket {
		return p.store.PutPosition(p.key, state.Position{
			Sequence: p.sequence, Identity: identity, Bytes: position, Tracking: record,
		})
	}, durable)
}

// LoadPartitions implements ingestor.Positions.
func (p *positions) LoadPartitions() (all []connector.Partition, err error) {
	stored, err := p.store.GetPartitions(p.key)
	for _, s := range stored {
		onlyRecord := s.Name == "" && len(s.Identity)+len(s.Bytes) == 0 && len(s.Tracking) > 0
		if onlyRecord || s.Instance == divisionNumber || s.Instance == discardedNumber {
			continue // not the source's
		}
		name, _ := model.CutGroupTag(s.Name)
		all = append(all, connector.Partition{
			Number: uint32(s.Instance), Name: name, Identity: s.Identity, Position: s.Bytes,
		})
	}
	return all, err
}

// LoadRecords implements ingestor.Records.
func (p *positions) LoadRecords() (map[uint32][]byte, error) {
	single, _, err := p.store.GetPosition(p.key)
	if err != nil {
		return nil, err
	}
	stored, err := p.store.GetPartitions(p.key)
	records := make(map[uint32][]byte)
	for _, s := range append(stored, state.Partition{Tracking: single.Tracking}) {
		if len(s.Tracking) > 0 {
			records[uint32(s.Instance)] = s.Tracking
		}
	}
	return records, err
}

// SavePartitions implements ingestor.Positions.
func (p *positions) SavePartitions(changed []connector.Partition, retired []uint32, durable func(error)) {
	p.SaveRecords(changed, retired, nil, durable)
}

// SaveRecords implements ingestor.Records.
func (p *positions) SaveRecords(
	changed []connector.Partition, retired []uint32, records map[uint32][]byte, durable func(error),
) {
	if p.x.failed() != nil {
		return
	}
	if p.hasHistory {
		p.keepRetired(changed, retired)
	}
	put, deleted := make([]state.Partition, len(changed)), make([]state.Instance, len(retired))
	var touched state.Selection
	touch := func(number uint32) state.Instance {
		key := p.key
		key.Instance = state.Instance(number)
		touched.Positions = append(touched.Positions, key)
		return key.Instance
	}
	alone := maps.Clone(records)
	for i, c := range changed {
		put[i] = state.Partition{
			Instance: touch(c.Number), Name: c.Name, Identity: c.Identity, Bytes: c.Position, Tracking: records[c.Number],
		}
		delete(alone, c.Number)
	}
	for number, record := range alone {
		put = append(put, state.Partition{Instance: touch(number), Tracking: record})
	}
	if p.division.parallelism > 1 && !p.divided {
		touch(divisionNumber)
		put, p.divided = append(put, p.division.partition()), true
	}
	for i, number := range retired {
		deleted[i] = touch(number)
	}
	p.x.save(touched, func() state.Ticket { return p.store.PutPartitions(p.key, put, deleted) }, durable)
}

// loadPosition returns the stored position in the newest partition with the given name, or else the
// position of an unpartitioned source.
func (e *Engine) loadPosition(key state.PositionKey, partition string) ([]byte, error) {
	partitions, err := e.config.Store.GetPartitions(key)
	if err != nil {
		return nil, err
	}
	for _, p := range slices.Backward(partitions) {
		name, _ := model.CutGroupTag(p.Name)
		if name != "" && name == partition {
			return p.Bytes, nil
		}
	}
	stored, _, err := e.config.Store.GetPosition(key)
	return stored.Bytes, err
}

// AtNoPartition reports whether an ingestor of a running domain has no position in any partition, so
// that it loses nothing on a node where it finds none. It returns false on a node that does not hold
// all state of the ingestor.
func (e *Engine) AtNoPartition(d *registry.Domain, name ident.Name) bool {
	elsewhere := func(s ident.Shard) bool { return !slices.Contains(d.Shard(s).Holders(), e.config.Node) }
	shards := d.ShardsOf(registry.Key{Kind: ident.KindIngestor, Name: name})
	if d.Status != registry.Running || slices.ContainsFunc(shards, elsewhere) {
		return false
	}
	stored, err := e.storedPartitions(positionKey(d, name))
	// An entry without a name is the source's own metadata.
	return err == nil && !slices.ContainsFunc(slices.Concat(stored...), func(p state.Partition) bool { return p.Name != "" })
}

// storedPartitions returns the partitions of an ingestor that this node has, by subtask.
func (e *Engine) storedPartitions(key state.PositionKey) (stored [][]state.Partition, err error) {
	stored = make([][]state.Partition, ident.MaxParallelism)
	for key.Subtask = 0; key.Subtask < ident.MaxParallelism && err == nil; key.Subtask++ {
		stored[key.Subtask], err = e.config.Store.GetPartitions(key)
	}
	return stored, err
}

// deletePositions deletes what is stored for a dropped domain or its dropped ingestors. now may be nil.
func (e *Engine) deletePositions(before, now *registry.Domain) {
	if !before.OwnedBy(e.config.Node) { // replication deletes the copies
		return
	}
	if now == nil || now.Created != before.Created {
		e.dropped.forget(func(table state.PositionKey) bool { return table.Domain == before.Name })
		e.config.Store.DeleteDomain(before.Name)
		return
	}
	for key := range sorted.Changed(before.Definitions, now.Definitions) {
		old := before.Definitions.At(key)
		if key.Kind != ident.KindIngestor || old == nil {
			continue
		}
		if def := now.FindStored(key.Kind, old.StoredAs()); def == nil || def.Created != old.Created {
			e.keepHistory(before, old)
			e.config.Store.DeletePositions(before.Name, old.StoredAs())
		}
	}
	e.dropped.forget(func(table state.PositionKey) bool {
		if table.Domain != now.Name {
			return false
		}
		def := now.FindStored(ident.KindIngestor, table.Ingestor)
		return def == nil || positionKey(now, def.Key.Name) != table
	})
}
