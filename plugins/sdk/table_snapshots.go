// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// snapshotState is how far the snapshot of a follower is. It is stored in two bits.
type snapshotState uint64

const (
	snapshotNeeded snapshotState = iota
	snapshotRunning
	snapshotComplete
	// snapshotOfMissingTable is only stored. It stands for snapshotComplete with Table.missing.
	snapshotOfMissingTable

	snapshotStateMask = 3
	// tableStateBytes is the size of follower.identity together with its snapshotState.
	tableStateBytes = 8
	// progressRows is the number of rows of a snapshot between two reports of its progress.
	progressRows = 10_000
)

// shownStates has descriptor.SnapshotProgress.State by snapshotState.
var shownStates = [...]string{descriptor.SnapshotWaiting, descriptor.SnapshotRunning, descriptor.SnapshotComplete}

// follower is a SQL table that follows a Table.
type follower struct {
	descriptor.CapturedTable
	// number is its descriptor.ChangeTable. identity finds its state among those of a checkpoint, and changes
	// whenever the table needs all rows again.
	number   int
	identity uint64
	// snapshot is the current state, and checkpointed that of the last checkpoint.
	snapshot, checkpointed snapshotState
	// resumable means that a checkpoint within a snapshot may still be the last durable one.
	resumable    bool
	snapshotRows uint64
}

// tableSet is the part of an Output that a capture uses. It is zero for another Reader.
type tableSet struct {
	all       []*Table
	byName    map[string]*Table
	followers []*follower
	// changed means that a snapshotState may differ from the checkpointed one.
	changed     bool
	catalogHash string
	logPosition uint64
	parser      objectParser
	missing     missingTables
}

// capturedTables decodes descriptor.TablesOption.
func capturedTables(r SourceRequest) (tables []descriptor.CapturedTable, _ error) {
	err := json.Unmarshal([]byte(r.Options[descriptor.TablesOption]), &tables)
	if err != nil || len(tables) == 0 {
		return nil, Definitive(errors.New("this source feeds only SQL tables that have a key and no DECODE"))
	}
	if i := slices.IndexFunc(tables, func(t descriptor.CapturedTable) bool { return t.Keyless }); i >= 0 {
		return nil, Definitive(fmt.Errorf("an sdk.Reader cannot follow %s, which has no key", tables[i].Source))
	}
	return tables, nil
}

// follow sets the tables of o. stored is checkpoint.tables.
func (o *Output) follow(tables []descriptor.CapturedTable, stored []byte) {
	states := map[uint64]snapshotState{}
	for entry := range slices.Chunk(stored, tableStateBytes) {
		word := binary.LittleEndian.Uint64(entry)
		states[word&^snapshotStateMask] = snapshotState(word & snapshotStateMask)
	}
	s := &o.tables
	s.byName, s.changed = map[string]*Table{}, true
	for i, declared := range tables {
		f := &follower{CapturedTable: declared, number: i + 1, identity: identityOf(declared)}
		state, known := states[f.identity]
		wasMissing := state == snapshotOfMissingTable
		if wasMissing || !known && !declared.Snapshot {
			state = snapshotComplete
		}
		f.snapshot, f.checkpointed, f.resumable = state, state, state == snapshotRunning
		if s.byName[f.Source] == nil {
			s.byName[f.Source] = &Table{out: o, name: f.Source}
			s.all = append(s.all, s.byName[f.Source])
		}
		t := s.byName[f.Source]
		t.followers, s.followers = append(t.followers, f), append(s.followers, f)
		o.reportProgress(f)
		t.missing = t.missing || wasMissing
		if !f.Mirrored && !slices.Contains(s.missing.watched, t) {
			s.missing.watched = append(s.missing.watched, t)
		}
	}
}

func identityOf(t descriptor.CapturedTable) uint64 {
	h := fnv.New64a()
	fmt.Fprintf(h, "%q %q %t", t.ID, t.Source, t.Snapshot)
	for _, c := range t.Columns {
		fmt.Fprintf(h, " %q %s %t", c.Name, c.Form, c.List)
	}
	return h.Sum64() &^ snapshotStateMask
}

func (o *Output) setSnapshot(f *follower, state snapshotState) {
	if state != snapshotComplete {
		f.snapshotRows = 0
	}
	f.snapshot, o.tables.changed = state, true
	o.reportProgress(f)
}

func (o *Output) countSnapshotRow(f *follower) {
	f.snapshotRows++
	if f.snapshotRows%progressRows == 0 {
		o.reportProgress(f)
	}
}

// abandonSnapshot precedes the beginning of a snapshot. If a crash then resumed an earlier snapshot, the end of
// that would delete the rows before its cursor. So the last checkpoint is repeated with the snapshot as needed,
// and the beginning waits until that is durable.
func (o *Output) abandonSnapshot(f *follower) {
	if f.checkpointed == snapshotRunning {
		f.checkpointed = snapshotNeeded
		o.addTableStates()
		o.add(checkpointEntry, o.cursor)
	}
	if f.resumable {
		f.resumable = false
		o.add(barrierEntry, nil)
	}
}

// checkpointTables precedes a checkpoint if a state has changed, and adds all states.
func (o *Output) checkpointTables() {
	o.tables.changed = false
	for _, f := range o.tables.followers {
		f.checkpointed = f.snapshot
		f.resumable = f.resumable || f.snapshot == snapshotRunning
	}
	o.addTableStates()
}

func (o *Output) addTableStates() {
	o.scratch = o.scratch[:0]
	for _, f := range o.tables.followers {
		state := f.checkpointed
		if state == snapshotComplete && o.tables.byName[f.Source].missing {
			state = snapshotOfMissingTable
		}
		o.scratch = binary.LittleEndian.AppendUint64(o.scratch, f.identity|uint64(state))
	}
	o.add(tablesEntry, o.scratch)
}
