// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe/describe"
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
// table. It is not stored, because the next generation of a view normally starts in the same process.
type droppedHistories struct {
	mu      sync.Mutex
	byTable map[state.PositionKey][]connector.Partition
}

// hasHistory reports whether an ingestor reads files or objects for a table. Kafka needs no history,
// because its offsets show what was deleted.
func hasHistory(plan *model.Ingestor) bool {
	return ast.IsGenerated(plan.Definition) && plan.Source.Traits.Replayable && !plan.Source.Traits.Handover
}

// history returns connector.SourcePlan.History for the first subtask of a replay on this node, and
// nil for any other.
func (s site) history(plan *model.Ingestor) func() []connector.Partition {
	e, d, definitions := s.x.engine, s.domain, s.graph.Catalog()
	if !hasHistory(plan) || !ast.IsPrivate(plan.Definition) {
		return nil
	}
	local := func(t ident.Task) bool { return d.OwnerOf(t) == e.config.Node }
	if slices.IndexFunc(s.graph.Tasks(s.ref), local) != int(s.task.Subtask.Index) {
		return nil
	}
	own, table := positionKeyOf(d, s.task), sqlparts.TableOf(definitions, plan.Definition)
	return func() []connector.Partition {
		if len(e.subtaskHistory(own)) > 0 { // the replay has begun
			return nil
		}
		e.dropped.mu.Lock()
		all := slices.Clone(e.dropped.byTable[positionKey(d, table)])
		e.dropped.mu.Unlock()
		for def := range definitions.OfKind(ident.KindIngestor) {
			if sqlparts.TableOf(definitions, def.(*ast.CreateIngestor)) == table {
				all = e.appendHistory(all, positionKey(d, def.DefName()))
			}
		}
		return all
	}
}

// keepHistory remembers the positions of an ingestor of d before they are deleted, if it replays a table.
func (e *Engine) keepHistory(d *registry.Domain, ingestor *registry.Definition) {
	owner, _ := planner.StoredOwner(ingestor)
	if owner.Kind != ident.KindView {
		return
	}
	read, _ := planner.Read(d, planner.Domain{}) // a definition with defects is not found
	def, ok := read.Catalog.Find(ingestor.Key.In(d.Name)).(*ast.CreateIngestor)
	if !ok {
		return
	}
	table := positionKey(d, sqlparts.TableOf(read.Catalog, def))
	e.dropped.mu.Lock()
	defer e.dropped.mu.Unlock()
	if e.dropped.byTable == nil {
		e.dropped.byTable = make(map[state.PositionKey][]connector.Partition)
	}
	e.dropped.byTable[table] = e.appendHistory(e.dropped.byTable[table], positionKey(d, def.DefName()))
}

// forget removes the histories of the tables for which gone returns true.
func (h *droppedHistories) forget(gone func(table state.PositionKey) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for table := range h.byTable {
		if gone(table) {
			delete(h.byTable, table)
		}
	}
}

// appendHistory appends the positions of all subtasks of an ingestor, except those that are in history.
func (e *Engine) appendHistory(history []connector.Partition, key state.PositionKey) []connector.Partition {
	type entry struct{ identity, position string }
	known := make(map[entry]bool, len(history))
	for _, p := range history {
		known[entry{string(p.Identity), string(p.Position)}] = true
	}
	for key.Subtask = 0; key.Subtask < ident.MaxParallelism; key.Subtask++ {
		for _, p := range e.subtaskHistory(key) {
			if len(history) < maxHistory && !known[entry{string(p.Identity), string(p.Position)}] {
				history = append(history, p)
			}
		}
	}
	return history
}

// subtaskHistory returns the positions of a subtask, beginning with the discarded one. It ignores
// errors of the store, which stop the node.
func (e *Engine) subtaskHistory(key state.PositionKey) (history []connector.Partition) {
	single, _, _ := e.config.Store.GetPosition(key)
	stored, _ := e.config.Store.GetPartitions(key)
	for _, p := range append(stored, state.Partition{Identity: single.Identity, Bytes: single.Bytes}) {
		switch {
		case p.Instance == discardedNumber:
			name, identity, _ := bytes.Cut(p.Identity, []byte{0})
			history = slices.Insert(history, 0, connector.Partition{Name: string(name), Identity: identity, Position: p.Bytes})
		case len(p.Bytes) > 0:
			history = append(history, connector.Partition{Name: p.Name, Identity: p.Identity, Position: p.Bytes})
		}
	}
	return history
}

// keepDiscarded stores a position that the next write discards, unless one is stored already.
func (p *positions) keepDiscarded(old state.Partition) {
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
	p.x.save(state.Selection{Positions: []state.PositionKey{key}}, write, func(error) {}) // the next write fails too
}

// keepReplaced calls keepDiscarded if a source without partitions moves to another file or starts over.
func (p *positions) keepReplaced(identity, position []byte) {
	old, _, _ := p.store.GetPosition(p.key)
	if len(position) == 0 || !bytes.Equal(old.Identity, identity) {
		p.keepDiscarded(state.Partition{Identity: old.Identity, Bytes: old.Bytes})
	}
}

// keepRetired calls keepDiscarded for the named partitions that are retired or lose their name.
func (p *positions) keepRetired(changed []connector.Partition, retired []uint32) {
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

// countsRecords reports whether an ingestor reads a log for a table. A log can lose records between those that it
// keeps, which only their number shows.
func countsRecords(plan *model.Ingestor) bool {
	return ast.IsGenerated(plan.Definition) && plan.Source.Traits.Replayable && plan.Source.Traits.Handover
}

// coverage describes what a subtask of an ingestor has read.
func (in inspection) coverage() (c describe.Coverage) {
	running := in.x.find(in.task)
	if running == nil {
		return describe.Coverage{Unknown: true}
	}
	refusal, ok := errors.AsType[*fault.Error](running.openError())
	if ok && refusal.Code == fault.PluginRefused && hasHistory(in.graph.Ingestor(in.task.Ref.Name)) {
		c.Missing = cmp.Or(refusal.Detail, refusal.Error())
	}
	if source := in.x.hub.Source(in.task); source != nil {
		for _, p := range source.Coverage() {
			c.Partitions = append(c.Partitions, describe.PartitionCoverage(p))
		}
	}
	key := positionKeyOf(in.d, in.task)
	c.HasHistory = hasHistory(in.graph.Ingestor(in.task.Ref.Name)) && len(in.e.subtaskHistory(key)) > 0
	key.Instance = discardedNumber
	_, c.Discarded, _ = in.e.config.Store.GetPosition(key) // an error stops the node
	return c
}
