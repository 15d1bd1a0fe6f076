// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"maps"
	"slices"
	"time"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// table is a SQL table that the stream feeds.
type table struct {
	descriptor.CapturedTable
	name  tableName
	index int
	// plan is nil if the table has not been valid in this session.
	plan *tablePlan
	// problem is the reason why the table is suspended, or is empty. Such a table keeps its rows.
	problem string

	// partition stores state, which covers the pages that have joined the stream.
	state     tableState
	partition uint32
	// stalePartition is 0 unless the snapshot must be repeated once it has ended, and repeatAt has come.
	// It is separate because it is stored at once, and a cursor only when its rows are acknowledged.
	stalePartition uint32
	repeatAt       osclock.Deadline
	// loggedUntil is the latest creation time that a logged statement explains.
	loggedUntil uint64
	// retryAt postpones the scan after a failed query, and reportAt a gap that no snapshot repairs.
	retryAt, reportAt osclock.Deadline
}

// tableState is stored as JSON.
type tableState struct {
	// ID is a hash of descriptor.CapturedTable.ID.
	ID uint64 `json:"id"`
	// Signature and Seek are those under which the snapshot began. Signature is 0 if a new one has to begin.
	Signature uint64         `json:"signature,omitempty"`
	Seek      uint64         `json:"seek,omitempty"`
	Cursor    capture.Cursor `json:"cursor"`
	Done      bool           `json:"done,omitempty"`
	// Declared is capture.Declaration, and Columns belongs to the last valid plan.
	Declared uint32     `json:"declared,omitempty"`
	Columns  *columnUse `json:"columns,omitempty"`
	// FileCreated is stream.fileCreated when the snapshot began. Release 0.5 does not store it.
	FileCreated uint32 `json:"file_created,omitempty"`
	// Creation is zero while it is unknown.
	Creation creation `json:"creation,omitzero"`
}

func (t *table) storedState() sdk.Partition {
	state := t.state
	if len(state.Cursor.After) > capture.MaxStoredKey { // the next session scans from the start
		state.Cursor = capture.Cursor{}
	}
	return record{Table: &state}.partition(t.partition)
}

func (t *table) redeclared() bool { return t.state.Declared != capture.Declaration(&t.CapturedTable) }

// loading reports whether the table waits for the end of a snapshot.
func (t *table) loading() bool { return t.Snapshot && !t.state.Done && t.problem == "" }

// takesChanges reports whether changes are applied. A snapshot that has yet to begin replaces them.
func (t *table) takesChanges() bool { return t.plan != nil && (t.state.Signature != 0 || !t.Snapshot) }

func (t *table) progress() descriptor.SnapshotProgress {
	var estimate uint64
	if t.plan != nil {
		estimate = t.plan.estimatedRows
	}
	return t.state.Cursor.Progress(&t.CapturedTable, t.problem, t.state.Done, estimate)
}

// checkpoint stores the state of a table once the entries so far are acknowledged.
func (s *stream) checkpoint(t *table) {
	c := &capture.Checkpoint{Table: t.index, Progress: t.progress(), State: t.storedState()}
	s.addNotice(&capture.Notice{Checkpoint: c})
}

const (
	// The catalog is read after DDL, but at most once in minCheckInterval. Without DDL it is read after
	// checkInterval, because a session can turn off logging.
	minCheckInterval, checkInterval = 200 * time.Millisecond, 10 * time.Second
	// repeatInterval separates the snapshots that cascades cause.
	repeatInterval = time.Minute
)

func (s *stream) adoptAll(plans []*tablePlan) {
	for i, plan := range plans {
		s.adopt(s.tables[i], plan)
	}
	if !maps.Equal(s.warnings, s.reportedWarnings) {
		s.reportedWarnings = maps.Clone(s.warnings)
		s.addNotice(&capture.Notice{Warnings: s.reportedWarnings})
	}
	clear(s.relations)
	s.checkDue = false
	s.earliestCheck, s.nextCheck = osclock.After(minCheckInterval), osclock.After(checkInterval)
}

// adopt switches a table to a plan, or suspends it if the plan has a problem. It begins a snapshot if the
// rows so far may be outdated.
func (s *stream) adopt(t *table, plan *tablePlan) {
	old, redeclared := t.state, t.redeclared()
	t.state.Declared = capture.Declaration(&t.CapturedTable)
	if t.problem != plan.problem {
		// A dropped table of a mirror misses no further changes, so later sessions do not report it again.
		gap := plan.problem
		reported := t.plan == nil && old.Signature == 0 && !redeclared
		if plan.dropped && t.Mirrored && reported {
			gap = ""
		}
		t.problem = plan.problem
		s.addNotice(&capture.Notice{Unread: map[string]string{descriptor.SuspendedTable(t.Source): t.problem}})
		s.invalidate(t, gap)
		s.checkpoint(t)
	}
	if t.problem != "" {
		return
	}
	if t.plan == nil || t.plan.signature != plan.signature {
		s.addNotice(&capture.Notice{Unread: plan.unread})
	}
	t.plan, t.state.Columns = plan, &plan.use
	erased := s.seek != 0 && s.seek != old.Seek // by START AT
	if old.Signature == plan.signature && !erased {
		if redeclared || old.Columns == nil || *old.Columns != plan.use {
			s.checkpoint(t)
		}
		return
	}

	var gap string
	if old.Signature != 0 && !erased && !(redeclared && t.Snapshot) {
		gap = "the definition of table " + t.Source + " has changed, which can change rows without an event"
	}
	s.invalidate(t, gap)
	if t.Snapshot {
		s.addControl(t, descriptor.OpBeginSnapshot, 0)
	}
	// The checkpoint stores the signature only once OpBeginSnapshot is acknowledged.
	t.state.Signature = plan.signature
	s.checkpoint(t)
}

// invalidate reports a gap, unless that is empty, and stores a state without a signature. The next call of
// adopt, in this session or a later one, then begins a snapshot.
func (s *stream) invalidate(t *table, gap string) {
	s.discardPage(t)
	t.retryAt = osclock.After(0)
	t.state = tableState{
		ID: t.state.ID, Seek: s.seek, Declared: t.state.Declared, Columns: t.state.Columns,
		FileCreated: s.fileCreated, Creation: t.state.Creation,
	}
	n := &capture.Notice{
		Announced: []sdk.Partition{t.storedState()}, Gap: s.tableGap(t, gap), Loading: map[int]bool{t.index + 1: t.loading()},
	}
	if t.stalePartition != 0 {
		n.Retired = []uint32{t.stalePartition}
		t.stalePartition = 0
	}
	s.addNotice(n)
	s.checkDue = true
}

func (s *stream) tableGap(t *table, reason string) string {
	return capture.TableGap(reason, t.index, len(s.tables), !t.Snapshot && t.problem == "")
}

// miss is a possible change of a table for which the log has no rows.
type miss struct {
	table  *table
	reason string
	// redefined means that a running scan cannot continue. frequent means that more may follow,
	// so that the snapshot waits for table.repeatAt.
	redefined, frequent bool
}

// miss records one for the end of the transaction.
func (s *stream) miss(m miss) {
	if !slices.Contains(s.transaction.misses, m) {
		s.transaction.misses = append(s.transaction.misses, m)
	}
}

func (s *stream) missAll(tables []*table, reason string) {
	for _, t := range tables {
		s.miss(miss{table: t, reason: reason})
	}
}

// repair reports a miss as a gap, and schedules a snapshot. A running one is finished first if possible,
// because repeated misses would otherwise keep it from ever ending.
func (s *stream) repair(m miss) {
	t := m.table
	gap := "changes of table " + t.Source + " may be missing: " + m.reason
	switch {
	case !t.takesChanges():
	case !t.Snapshot:
		if t.reportAt.Left() <= 0 {
			t.reportAt = osclock.After(time.Second)
			s.addNotice(&capture.Notice{Gap: s.tableGap(t, gap)})
		}
	case m.redefined, t.state.Done && !m.frequent:
		s.invalidate(t, gap)
		s.checkpoint(t) // so that the snapshot does not show as complete while the next one waits
	case t.stalePartition == 0:
		t.stalePartition = s.newPartition()
		stale := record{Stale: t.state.ID}.partition(t.stalePartition)
		s.addNotice(&capture.Notice{Announced: []sdk.Partition{stale}, Gap: s.tableGap(t, gap)})
	}
	if !m.frequent {
		t.repeatAt = osclock.After(0)
	}
}
