// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// A source with snapshots has partitions. StreamPartition has the changes, and each table stores its
// tableState in one without a name.
//
// For an ingestor, each chunk is a further partition, so that the sequence of changes is unaffected. After a
// crash, a chunk with the same digest resumes exactly.
//
// For SQL tables, chunks and changes need one order, so both are in StreamPartition. Their sequence is the
// serial, which no session repeats; descriptor.OpResume and descriptor.ChangeNumber remove the duplicates instead.

// tableState is stored as JSON in the identity of a partition.
type tableState struct {
	// ID is a hash of descriptor.CapturedTable.ID.
	ID uint64 `json:"id"`
	// Signature, Parts and Seek are those under which the snapshot began; see snapshots.adopt.
	Signature uint64         `json:"signature,omitempty"`
	Parts     uint64         `json:"parts,omitempty"`
	LastPart  uint32         `json:"last_part,omitempty"`
	Seek      uint64         `json:"seek,omitempty"`
	Cursor    capture.Cursor `json:"cursor"`
	Done      bool           `json:"done,omitempty"`
	// Digest and ChunkRows are set in the partition of a chunk, where the other fields apply after it.
	Digest    uint64 `json:"digest,omitempty"`
	ChunkRows uint64 `json:"chunk_rows,omitempty"`

	// The fields below are set only for a SQL table, which has no such partitions.
	Columns columnUse `json:"columns,omitzero"`
	// Key is keyPlan.keyVersion, and Declared is capture.Declaration. Release 0.4 stores neither.
	Key      uint32 `json:"key,omitempty"`
	Declared uint32 `json:"declared,omitempty"`
	// Storage and Suspended are set only while Cursor is zero.
	Storage   storageVersion `json:"storage,omitzero"`
	Suspended bool           `json:"suspended,omitempty"`
}

func (st tableState) encode() []byte {
	if st.Done || len(st.Cursor.After) > capture.MaxStoredKey {
		st.Cursor.After = nil
	}
	text, _ := json.Marshal(st) // none of its types can fail
	return text
}

func (t *trackedSource) storedState() sdk.Partition {
	return sdk.Partition{Number: t.partition, Identity: t.state.encode()}
}

// storedChunk is a chunk of an earlier session. In its position, lsn is the digest and sequence the row.
type storedChunk struct {
	sdk.Partition
	state tableState
}

// acknowledged returns how many rows of a chunk with the given digest need not be sent again.
func (c storedChunk) acknowledged(digest uint64) uint64 {
	if at := capture.ParsePartitionPosition(c.Position); at.LSN == digest {
		return at.Sequence
	}
	return 0
}

// snapshotSettings apply to the connection that reads tables. Without statistics, the planner might sort
// the rest of a table for each chunk.
var snapshotSettings = settings{"lock_timeout": "1s", "row_security": "off", "enable_sort": "off"}

// newSnapshots returns nil if a source has no partitions. That includes an ingestor which got SNAPSHOT when
// it had a position already.
func newSnapshots(r sdk.SourceRequest, in *stream) (*snapshots, error) {
	s := &snapshots{
		stream: in, lookups: in.lookups, seek: r.Start.Seek,
		targets: map[uint32]*relationTargets{}, lastPartition: capture.StreamPartition,
	}
	s.lookups.settings = in.lookups.settings.with(snapshotSettings)
	text := r.Options[descriptor.TablesOption]
	if text == "" {
		if len(r.Partitions) == 0 && (r.Options[descriptor.SnapshotOption] != "true" || len(r.Position) > 0) {
			return nil, nil
		}
		return s, nil
	}
	var tables []descriptor.CapturedTable
	if json.Unmarshal([]byte(text), &tables) != nil {
		return nil, sdk.Definitive(errors.New("the option 'tables' is malformed; only CREATE TABLE should set it"))
	}
	s.keyed = true
	for _, t := range tables {
		name := quoteAll(sourcePath(t.Source), ".")
		s.tables = append(s.tables, &trackedSource{CapturedTable: capture.WithoutRowID(t), quotedName: name})
	}
	return s, nil
}

// open restores the state of the tables from stored partitions, and validates those that may have to be
// read. It returns the partitions to keep.
func (s *snapshots) open(ctx context.Context, r sdk.SourceRequest, stored []sdk.Partition) (kept []sdk.Partition, err error) {
	previous := map[uint64]tableState{}
	for _, p := range r.Partitions {
		s.lastPartition = max(s.lastPartition, p.Number)
		var state tableState
		if s.keyed && json.Unmarshal(p.Identity, &state) == nil {
			previous[state.ID] = state
		}
	}
	err = s.lookups.use(ctx, func(ctx context.Context) (err error) {
		s.writers, err = s.lookups.readWriters(ctx)
		if err == nil && !s.keyed && r.Options[descriptor.SnapshotOption] == "true" {
			s.tables, err = s.lookups.publishedTables(ctx)
		}
		if err != nil {
			return err
		}
		kept = s.restore(stored, previous)
		active := s.activeTables()
		plans, err := s.planTables(ctx, active...)
		for i, plan := range plans {
			active[i].plan = plan
		}
		return err
	})
	if err != nil {
		return nil, err
	}

	// A table that was valid as it is declared now will be suspended. Any other rejects START.
	// After a reset nothing is known about any table, and one of them must not stop its neighbours.
	if r.HasRead && len(previous) == 0 && len(s.tables) > 1 {
		return kept, nil
	}
	for _, t := range s.activeTables() {
		old, known := previous[t.state.ID]
		if t.plan.problem != "" && !t.Mirrored && (!known || t.redeclaredSince(old)) {
			return nil, sdk.Definitive(errors.New(t.plan.problem))
		}
	}
	return kept, nil
}

// restore sets the state of each table, and returns the partitions to keep. previous has the last state
// of each SQL table by its ID, even if stored is empty because the position was lost.
func (s *snapshots) restore(stored []sdk.Partition, previous map[uint64]tableState) (kept []sdk.Partition) {
	byTable := map[uint64][]storedChunk{}
	for _, p := range stored {
		c := storedChunk{Partition: p}
		if p.Number != capture.StreamPartition && json.Unmarshal(p.Identity, &c.state) == nil {
			byTable[c.state.ID] = append(byTable[c.state.ID], c)
		}
	}

	// The partition without a name is the table's checkpoint, and the others are chunks of its scan. In the
	// order of the scan, each acknowledged chunk advances the cursor. The others remain as leftovers.
	for i, t := range s.tables {
		t.index, t.state, t.partition, t.leftovers = i, tableState{ID: xxh3.HashString(t.ID)}, 0, nil
		t.state.Columns = previous[t.state.ID].Columns
		own := byTable[t.state.ID]
		slices.SortStableFunc(own, func(a, b storedChunk) int { return cmp.Compare(a.state.Cursor.Rows, b.state.Cursor.Rows) })
		for _, c := range own {
			switch {
			case c.Name == "":
				t.state, t.partition = c.state, c.Number
			case c.acknowledged(c.state.Digest) == c.state.ChunkRows: // only its checkpoint is missing
				t.state.Signature, t.state.Cursor, t.state.Done = c.state.Signature, c.state.Cursor, c.state.Done
			default:
				t.leftovers = append(t.leftovers, c)
			}
		}
		if t.partition == 0 {
			t.partition = s.newPartition()
		}
		t.ahead, t.caughtUp = t.state.Cursor, t.state.Cursor.Rows > 0
		kept = append(kept, t.storedState())
		for n := 0; n < len(t.leftovers) && !t.state.Done; n++ {
			kept = append(kept, t.leftovers[n].Partition)
		}
	}
	return kept
}

func (s *snapshots) newPartition() uint32 {
	s.lastPartition++
	return s.lastPartition
}

// restartLostScan starts a scan again if its key was too long to be stored.
func (s *snapshots) restartLostScan(t *trackedSource) {
	if t.state.Done || t.ahead.Rows == 0 || len(t.ahead.After) > 0 {
		return
	}
	t.state.Cursor, t.ahead = capture.Cursor{}, capture.Cursor{}
	if !s.keyed {
		s.addNotice(&capture.Notice{Gap: fmt.Sprintf("the snapshot of %s repeats its rows, "+
			"because it cannot resume at a key of more than %d bytes",
			t.Source, capture.MaxStoredKey)})
	}
}

// emitPartition adds the rows of an ingestor's chunk, in place of the table's first leftover if there is one.
//
// If their rows differ, the host must record that some may count twice. It does so if a partition goes back,
// or is retired with rows in flight.
func (s *snapshots) emitPartition(c *snapshotChunk) {
	t, begin := c.table, new(capture.Notice)
	var finished []uint32
	if len(c.Rows) > 0 {
		p, first := &capture.PagePartition{Number: s.newPartition(), Digest: c.digest()}, 0
		if len(t.leftovers) > 0 {
			old := t.leftovers[0]
			t.leftovers = t.leftovers[1:]
			if old.state.Digest == p.Digest || len(old.Position) > 0 {
				p.Number, first = old.Number, int(old.acknowledged(p.Digest))
			} else {
				begin.Retired = []uint32{old.Number}
			}
		}
		state := t.state
		state.Digest, state.ChunkRows = p.Digest, uint64(len(c.Rows))
		begin.Announced = []sdk.Partition{{Number: p.Number, Name: "the snapshot", Identity: state.encode()}}
		s.addNotice(begin)
		for i := first; i < len(c.Rows); i++ {
			s.event = c.definition.AppendRead(s.event[:0], c.Rows[i])
			s.addRow(c, i, p, "")
		}
		finished = append(finished, p.Number)
	}
	for ; t.state.Done && len(t.leftovers) > 0; t.leftovers = t.leftovers[1:] {
		finished = append(finished, t.leftovers[0].Number)
	}
	s.checkpoint(t, finished)
	if !s.scanning() {
		s.lookups.close()
	}
}
