// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"fmt"
	"math"

	"github.com/apache/iceberg-go/table"
)

// ancestry is the chain of parents from a table's current snapshot, as far as expiry has left it.
//
// A commit that is missing from the chain may have expired. It was rolled back only if the chain goes past
// its sequence number. With the chain 5, 4, 2, for example, commit 3 was rolled back, and nothing is known
// of commit 1. Format version 1 has no sequence numbers, so its rollbacks are not noticed.
type ancestry struct {
	snapshots      map[int64]bool // by id
	oldestSequence int64
}

func ancestryOf(m table.Metadata) ancestry {
	unvisited := map[int64]table.Snapshot{}
	for _, snapshot := range m.Snapshots() {
		unvisited[snapshot.SnapshotID] = snapshot
	}
	a := ancestry{snapshots: map[int64]bool{}, oldestSequence: math.MaxInt64}
	current := m.CurrentSnapshot()
	if current == nil {
		return a
	}
	for id := &current.SnapshotID; id != nil; {
		a.snapshots[*id] = true
		snapshot, ok := unvisited[*id]
		if !ok {
			break
		}
		delete(unvisited, *id) // corrupt metadata may have a cycle
		a.oldestSequence, id = snapshot.SequenceNumber, snapshot.ParentSnapshotID
	}
	return a
}

func (a ancestry) hasRolledBack(c *commit) bool {
	return !a.snapshots[c.SnapshotID] && a.oldestSequence < c.Sequence
}

// checkRollback warns if t was rolled back to a snapshot before one of the recent commits. Their rows are
// not written again, because a user may have meant to remove them. The warning ends if the rollback is
// undone. t must have lost none of the recent commits.
func (s *sink) checkRollback(t *table.Table) {
	m := t.Metadata()
	chain := ancestryOf(m)
	if c := s.rolledBack; c != nil && (c.Table != m.TableUUID() || chain.snapshots[c.SnapshotID]) {
		s.rolledBack = nil
	}
	if s.rolledBack == nil {
		s.rolledBack = s.lastRolledBack(t, chain)
	}
	var cause error
	if c := s.rolledBack; c != nil {
		cause = fmt.Errorf("the last was snapshot %d; to clear this warning, stop the domain and delete %s",
			c.SnapshotID, s.journal.location)
	}
	s.report(commitRolledBack, cause)
}

// lastRolledBack returns a journal entry for the newest recent commit whose changes a rollback has undone,
// or nil. A commit that has only stored a token does not count.
func (s *sink) lastRolledBack(t *table.Table, chain ancestry) (last *commit) {
	for _, c := range s.recent {
		if c.Table == t.Metadata().TableUUID() && !c.Empty && chain.hasRolledBack(c) {
			last = &commit{ID: c.ID, Table: c.Table, SnapshotID: c.SnapshotID, RolledBack: true}
		}
	}
	return last
}
