// SPDX-License-Identifier: Apache-2.0

package sourcepos

import (
	"bytes"
	"maps"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
)

// A view that replays a table must report files and objects that are gone. Its source gets the
// table's history, and looks for each entry. The history consists of the positions, on this node, of
// the table's ingestor, of the ingestors of other views, and of those that were just dropped.
//
// A source discards the position of a file that has disappeared. Each of these ingestors therefore
// keeps the first position that it discards: one missing file shows that a replay is incomplete.

const (
	// discardedNumber is the unnamed partition with the first discarded position. Its identity is the
	// former name, a zero byte, and the former identity.
	discardedNumber = divisionNumber - 1
	// maxHistory bounds the entries that a source is asked to find.
	maxHistory = connector.MaxPartitions
)

// droppedHistories has the positions of dropped ingestors of views, by the position key of their
// table. It is not stored, because the next reader of the table normally starts in the same process.
type droppedHistories struct {
	mu      sync.Mutex
	byTable map[state.PositionKey]droppedHistory
	// beforeReset has what a table or view had read before RESET INGESTOR or START AT NOW, by the new
	// position key of its ingestor. After a restart, recallResetHistory fills it from the store.
	beforeReset map[state.PositionKey][]connector.Partition
}

// droppedHistory has the entries of one table, in the order of their drops.
type droppedHistory struct {
	entries []connector.Partition
	// revisions has the revision that dropped the first ingestor with each entry.
	revisions []ident.Revision
}

// after returns the entries that were added after a revision.
func (h droppedHistory) after(revision ident.Revision) []connector.Partition {
	first, _ := slices.BinarySearch(h.revisions, revision+1)
	return h.entries[first:]
}

// HasHistory reports whether an ingestor reads files or objects for a table. Kafka needs no history,
// because its offsets show what was deleted.
func HasHistory(plan *model.Ingestor) bool {
	return ast.IsGenerated(plan.Definition) && plan.Source.Traits.Replayable && !plan.Source.Traits.Handover
}

// keepHistory remembers the positions of an ingestor of d before they are deleted, if it replays a table.
func (s *Store) keepHistory(d *registry.Domain, ingestor *registry.Definition, droppedAt ident.Revision) {
	owner, _ := planner.StoredOwner(ingestor)
	if owner.Kind != ident.KindView {
		return
	}
	read, _ := planner.Read(d, planner.Domain{}) // a definition with defects is not found
	def, ok := read.Catalog.Find(ingestor.Key.In(d.Name)).(*ast.CreateIngestor)
	if !ok {
		return
	}
	table := Key(d, sqlparts.TableOf(read.Catalog, def))
	s.dropped.mu.Lock()
	defer s.dropped.mu.Unlock()
	if s.dropped.byTable == nil {
		s.dropped.byTable = make(map[state.PositionKey]droppedHistory)
	}
	h := s.dropped.byTable[table]
	h.entries = s.appendHistory(h.entries, Key(d, def.DefName()))
	h.revisions = append(h.revisions, slices.Repeat([]ident.Revision{droppedAt}, len(h.entries)-len(h.revisions))...)
	s.dropped.byTable[table] = h
}

// isReset reports whether an ingestor of before is about to read the same source again from the start.
// Its old positions must then stay in the store, until the first new one deletes them.
func isReset(before, now *registry.Domain, old *registry.Definition) bool {
	next := now.FindStored(ident.KindIngestor, old.StoredAs())
	if owner, _ := planner.StoredOwner(old); owner.Name == "" || next == nil {
		return false
	}
	return Key(before, old.Key.Name) != Key(now, next.Key.Name) && sourceOf(old) == sourceOf(next)
}

// keepResetHistory remembers what an ingestor of before has read, if it is reset. A file with the same
// name may replace an earlier one, because correcting a file is the usual reason for a reset.
//
// It must follow keepHistory, because a view may have read files while the ingestor of its table was idle.
func (s *Store) keepResetHistory(before, now *registry.Domain, old *registry.Definition) {
	if isReset(before, now, old) {
		next := now.FindStored(ident.KindIngestor, old.StoredAs())
		s.setResetHistory(Key(before, old.Key.Name), Key(now, next.Key.Name))
	}
}

// recallResetHistory does the work of keepResetHistory for a reset that happened before this process began,
// if the ingestor has stored nothing since. It must be called before the ingestor writes.
func (s *Store) recallResetHistory(key state.PositionKey) {
	s.dropped.mu.Lock()
	isKnown := len(s.dropped.beforeReset[key]) > 0
	s.dropped.mu.Unlock()
	if isKnown || s.HasRead(key) {
		return
	}
	oldKey := key
	oldKey.Epoch = 0
	for _, p := range s.store.Positions(key.Domain) {
		if p.Key.Ingestor == key.Ingestor {
			oldKey.Epoch = max(oldKey.Epoch, p.Key.Epoch)
		}
	}
	if 0 < oldKey.Epoch && oldKey.Epoch < key.Epoch {
		s.setResetHistory(oldKey, key)
	}
}

// setResetHistory makes all that was read under oldKey the history that the ingestor with nextKey must find.
func (s *Store) setResetHistory(oldKey, nextKey state.PositionKey) {
	s.dropped.mu.Lock()
	defer s.dropped.mu.Unlock()
	history := s.appendHistory(s.dropped.beforeReset[oldKey], oldKey)
	ofViews := s.dropped.byTable[oldKey].entries
	history = append(history, ofViews[:min(len(ofViews), maxHistory-len(history))]...)
	for i := range history {
		history[i].Number = connector.Replaceable
	}
	if s.dropped.beforeReset == nil {
		s.dropped.beforeReset = make(map[state.PositionKey][]connector.Partition)
	}
	s.dropped.beforeReset[nextKey] = history
}

// sourceOf describes what a committed ingestor reads.
func sourceOf(ingestor *registry.Definition) string {
	def, _ := planner.Parse(ingestor.Text, "") // its descriptor does not matter
	source, _ := ast.ConnectionOf(def)
	return astutil.Shape(source)
}

// forget removes the histories with the keys for which gone returns true.
func (h *droppedHistories) forget(gone func(table state.PositionKey) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.byTable, func(key state.PositionKey, _ droppedHistory) bool { return gone(key) })
	maps.DeleteFunc(h.beforeReset, func(key state.PositionKey, _ []connector.Partition) bool { return gone(key) })
}

// historyEntry is what tells the entries of a history apart.
type historyEntry struct{ identity, position string }

func entryOf(p connector.Partition) historyEntry {
	return historyEntry{string(p.Identity), string(p.Position)}
}

// appendHistory appends the positions of all subtasks of an ingestor, except those that are in history.
func (s *Store) appendHistory(history []connector.Partition, key state.PositionKey) []connector.Partition {
	known := make(map[historyEntry]bool, len(history))
	for _, p := range history {
		known[entryOf(p)] = true
	}
	for key.Subtask = 0; key.Subtask < ident.MaxParallelism; key.Subtask++ {
		for _, p := range s.subtaskHistory(key) {
			if len(history) < maxHistory && !known[entryOf(p)] {
				history = append(history, p)
			}
		}
	}
	return history
}

// subtaskHistory returns the positions of a subtask, beginning with the discarded one. It ignores
// errors of the store, which stop the node.
func (s *Store) subtaskHistory(key state.PositionKey) (history []connector.Partition) {
	single, _, _ := s.store.GetPosition(key)
	stored, _ := s.store.GetPartitions(key)
	for _, p := range append(stored, state.Partition{Identity: single.Identity, Bytes: single.Bytes}) {
		switch {
		case p.Instance == discardedNumber:
			history = slices.Insert(history, 0, historyPartition(p))
		case len(p.Bytes) > 0:
			history = append(history, historyPartition(p))
		}
	}
	return history
}

// historyPartition returns a stored partition as the source has known it.
func historyPartition(p state.Partition) connector.Partition {
	if p.Instance == discardedNumber {
		name, identity, _ := bytes.Cut(p.Identity, []byte{0})
		p.Name, p.Identity = string(name), identity
	}
	return connector.Partition{Name: p.Name, Identity: p.Identity, Position: p.Bytes}
}

// keepDiscarded stores a position that the next write discards, unless one is stored already.
func (p *Positions) keepDiscarded(old state.Partition) {
	identity := slices.Concat([]byte(old.Name), []byte{0}, old.Identity)
	if len(old.Bytes) == 0 || len(identity) > connector.MaxPartitionBytes+1 {
		return
	}
	key := p.key
	key.Instance = discardedNumber
	_, found, _ := p.store.GetPosition(key)
	if found {
		return
	}
	put := []state.Partition{{Instance: discardedNumber, Identity: identity, Bytes: old.Bytes}}
	write := func() state.Ticket { return p.store.PutPartitions(p.key, put, nil) }
	p.save(state.Selection{Positions: []state.PositionKey{key}}, write, func(error) {}) // the next write fails too
}

// keepReplaced calls keepDiscarded if a source without partitions moves to another file or starts over.
func (p *Positions) keepReplaced(identity, position []byte) {
	old, _, _ := p.store.GetPosition(p.key)
	if len(position) == 0 || !bytes.Equal(old.Identity, identity) {
		p.keepDiscarded(state.Partition{Identity: old.Identity, Bytes: old.Bytes})
	}
}

// keepRetired calls keepDiscarded for the named partitions that are retired or lose their name.
func (p *Positions) keepRetired(changed []connector.Partition, retired []uint32) {
	numbers := slices.Clone(retired)
	for _, c := range changed {
		if c.Name == "" {
			numbers = append(numbers, c.Number)
		}
	}
	slices.Sort(numbers)
	for _, number := range numbers {
		key := p.key
		key.Instance = state.Instance(number)
		old, _ := p.store.GetPartition(key)
		if old.Name != "" {
			p.keepDiscarded(old)
		}
	}
}

// HistoryBeforeReset returns the positions that a subtask must find in order to read all that its
// ingestor had read before it was reset. It returns nil once it has begun to.
func (s *Store) HistoryBeforeReset(d *registry.Domain, task ident.Task) []connector.Partition {
	s.dropped.mu.Lock()
	history := s.dropped.beforeReset[Key(d, task.Ref.Name)]
	s.dropped.mu.Unlock()
	if len(history) == 0 || s.HasRead(SubtaskKey(d, task)) {
		return nil
	}
	return slices.Clone(history)
}

// History returns the positions that a subtask must find in order to replay a table completely. It
// returns nil once that replay has begun. One that continues from a restore point must find only what
// the others have read since.
func (s *Store) History(
	d *registry.Domain, definitions catalog.Catalog, table ident.Name, replay ident.Task,
) []connector.Partition {
	point := s.restoredFrom(SubtaskKey(d, replay))
	if point == 0 && s.HasRead(SubtaskKey(d, replay)) {
		return nil
	}
	s.dropped.mu.Lock()
	all := slices.Clone(s.dropped.byTable[Key(d, table)].after(point))
	s.dropped.mu.Unlock()
	readers := map[ident.Name]bool{}
	for def := range definitions.OfKind(ident.KindIngestor) {
		if sqlparts.TableOf(definitions, def.(*ast.CreateIngestor)) == table {
			key := Key(d, def.DefName())
			all, readers[key.Ingestor] = s.appendHistory(all, key), true
		}
	}
	if point == 0 {
		return all
	}

	// An idle ingestor keeps the positions of files that the replay had read and discarded before the point.
	earlier := map[historyEntry]bool{}
	for _, p := range s.positionsAtPoint(d.Name, point) {
		if readers[p.Key.Ingestor] {
			earlier[entryOf(historyPartition(p.Partition()))] = true
		}
	}
	for _, p := range s.appendHistory(nil, Key(d, replay.Ref.Name)) {
		earlier[entryOf(p)] = true
	}
	return slices.DeleteFunc(all, func(p connector.Partition) bool { return earlier[entryOf(p)] })
}

// restoredFrom returns the revision of the restore point that a subtask has its positions from. It returns 0
// if there is none, or if the subtask has changed a position.
func (s *Store) restoredFrom(key state.PositionKey) (point ident.Revision) {
	partitions, _ := s.store.GetPartitions(key) // an error stops the node
	for _, partition := range append(partitions, state.Partition{}) {
		key.Instance = partition.Instance
		p, found, _ := s.store.GetPosition(key)
		if !found {
			continue
		}
		point = p.RestoredFrom()
		if point == 0 {
			break
		}
	}
	return point
}

// positionsAtPoint returns the positions in the restore point of a revision. It returns nil if this node
// cannot read that point, so a replay may then report a file that it had read.
func (s *Store) positionsAtPoint(domain ident.Domain, revision ident.Revision) []state.StoredPosition {
	points := s.store.Points()
	i := slices.IndexFunc(points, func(p state.PointInfo) bool {
		return p.ID.Domain == domain && registry.PointBase(p.ID.Serial) == revision
	})
	if i < 0 {
		return nil
	}
	point, err := s.store.OpenPoint(points[i].ID)
	if err != nil {
		return nil
	}
	defer point.Close()
	return point.Positions()
}

// HasRead reports whether a subtask has a position, even a discarded one.
func (s *Store) HasRead(key state.PositionKey) bool { return len(s.subtaskHistory(key)) > 0 }

// HasDiscarded reports whether a file or object that a subtask has read is gone.
func (s *Store) HasDiscarded(key state.PositionKey) bool {
	key.Instance = discardedNumber
	_, found, _ := s.store.GetPosition(key) // an error stops the node
	return found
}
