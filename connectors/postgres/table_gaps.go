// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/connectors/postgres/pgoutput"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// Some events change a table without a change in the log. Most are found by comparing the catalog with the
// stored tableState, so it does not matter whether the source was running. Each is reported as a gap, and
// then repaired by a new snapshot if the table takes snapshots.
//
// A SQL table that cannot be read at all is suspended. It keeps its rows, and the slot advances without it.

// storageVersion detects ALTER COLUMN ... USING in a table without snapshots. That changes both fields,
// whereas TRUNCATE and VACUUM FULL change only File.
type storageVersion struct {
	File    uint32 `json:"file"`
	Columns uint32 `json:"columns"`
}

func (p *tablePlan) storageVersion() storageVersion {
	var versions []string
	for _, c := range p.read {
		versions = append(versions, c.Version)
	}
	return storageVersion{p.File, shortHash(strings.Join(versions, " "))}
}

func (p *tablePlan) rewrittenSince(old storageVersion) bool {
	return old.File != 0 && old.File != p.File && old.Columns != p.storageVersion().Columns
}

func (t *trackedSource) redeclaredSince(old tableState) bool {
	return old.Declared != 0 && old.Declared != capture.Declaration(&t.CapturedTable)
}

// takesChanges reports whether the changes in the log are applied to a table. A suspended one still takes
// those that it can if no snapshot will make up for them.
func (t *trackedSource) takesChanges() bool {
	return t.plan != nil && (t.problem == "" || !t.Snapshot)
}

// mustWait reports whether the slot has to wait for an invalid table, instead of suspending it. That holds
// if a column that it reads was renamed, and no snapshot could make up for the changes meanwhile.
func (t *trackedSource) mustWait(plan *tablePlan) bool {
	if t.Snapshot || t.state.Suspended || !plan.Published {
		return false
	}
	return slices.ContainsFunc(plan.Columns, func(c sourceColumn) bool {
		declares := func(declared descriptor.CapturedColumn) bool {
			return strings.EqualFold(declared.Name, string(c.UTF8Name))
		}
		return t.state.Columns.has(c.Number) && !slices.ContainsFunc(t.Columns, declares)
	})
}

func (p *tablePlan) lacksPartition(oid uint32) bool {
	return !slices.ContainsFunc(p.Leaves, func(leaf tablePart) bool { return leaf.OID == oid })
}

func removedPartitionGap(t *trackedSource) string {
	return "a partition of table " + t.Source + " was detached or dropped, which the log does not show"
}

// notePartition handles the first change that a SQL table takes from a relation. A partition can be
// created, filled and removed between two checks of the catalog, which would then show no difference.
func (s *snapshots) notePartition(t *trackedSource, oid uint32) {
	plan := t.plan
	if !plan.Partitioned || oid == plan.OID || !plan.lacksPartition(oid) || slices.Contains(t.newPartitions, oid) {
		return
	}
	attached := slices.Contains(s.ancestors(oid), plan.OID)
	switch {
	case s.stream.err != nil:
	case attached: // the next check stores it, or finds it gone
		t.newPartitions = append(t.newPartitions, oid)
		s.checkDue = true
		capture.Signal(s.stream.keepaliveWanted)
	default:
		s.missChanges(t, removedPartitionGap(t))
	}
}

// columnLabel is a value of the enum column with a sourceColumn.Number.
type columnLabel struct {
	column int
	text   string
}

func (p *tablePlan) lacksLabel(l columnLabel) bool {
	hasText := func(label tablePart) bool { return string(label.Text) == l.text }
	return !slices.ContainsFunc(p.column(l.column).Labels, hasText)
}

// enumColumn locates an enum column in the tuples of a relation.
type enumColumn struct {
	index, number int
	// labels has the texts that need no further check.
	labels map[string]bool
}

// enumsIn returns the enum columns that a table reads from a relation.
func (p *tablePlan) enumsIn(definition *pgoutput.Table) (enums []enumColumn) {
	for _, c := range p.read {
		index := definition.Index(string(c.Name))
		if c.Enum && index >= 0 {
			enums = append(enums, enumColumn{index: index, number: c.Number, labels: map[string]bool{}})
		}
	}
	return enums
}

// noteLabels has the next check of the catalog look for the unknown labels of a row. Like a partition, a
// label can be added, used and renamed between two checks.
func (s *snapshots) noteLabels(layout *tupleLayout, row []capture.Field) {
	t := layout.table
	if len(row) == 0 || !t.state.Done && !t.caughtUp { // a scan that replaces the row has yet to start
		return
	}
	for _, c := range layout.enums {
		value := row[c.index]
		if value.Kind != capture.Text || c.labels[string(value.Text)] {
			continue
		}
		label := columnLabel{c.number, string(value.Text)}
		c.labels[label.text] = true
		if !t.plan.lacksLabel(label) {
			continue
		}
		if t.newLabels == nil {
			t.newLabels = map[columnLabel]bool{}
		}
		t.newLabels[label] = true
		s.checkDue = true
		capture.Signal(s.stream.keepaliveWanted)
	}
}

// compare reports whether the rows so far may be outdated under a plan. gap is the reason to report, if any.
func (s *snapshots) compare(t *trackedSource, plan *tablePlan) (outdated bool, gap string) {
	old := t.state
	switch {
	case !s.keyed:
		return old.Signature != plan.signature, ""
	case s.seek != 0 && s.seek != old.Seek: // START AT has erased the table
		return true, ""
	case old.Suspended:
		return true, "changes of table " + t.Source + " may have been missed while it could not be read"
	case old.Signature == 0:
		return true, ""
	case old.Key != 0 && old.Key != plan.keyVersion:
		return true, "table " + t.Source + ", its key or its replica identity was replaced, which the log does not show"
	case slices.ContainsFunc(t.newPartitions, plan.lacksPartition):
		return true, removedPartitionGap(t)
	case slices.ContainsFunc(slices.Collect(maps.Keys(t.newLabels)), plan.lacksLabel):
		return true, "an enum label of table " + t.Source + " was renamed, which the log does not show"
	case old.Signature == plan.signature && old.Parts == plan.partsHash(old.LastPart) && !plan.rewrittenSince(old.Storage):
		return false, ""
	case t.Snapshot && (t.truncated || t.redeclaredSince(old)): // either explains the difference
		return true, ""
	}
	return true, "the definition, storage, partitions or publication of table " + t.Source + " have changed, " +
		"which can change rows without an event"
}

// adopt switches a table to a plan, or suspends it if the plan has a problem. It starts the snapshot again
// if the rows so far may be outdated.
func (s *snapshots) adopt(t *trackedSource, plan *tablePlan) {
	if plan.problem != "" {
		s.suspend(t, plan)
		return
	}
	s.setProblem(t, "")
	if t.plan == nil || !maps.Equal(t.plan.warnings, plan.warnings) {
		s.addNotice(&capture.Notice{Unread: plan.warnings})
	}
	old := t.state
	outdated, gap := s.compare(t, plan)
	sameType := func(a, b sourceColumn) bool { return a.TypeOID == b.TypeOID }
	if t.plan != nil && !slices.EqualFunc(t.plan.read, plan.read, sameType) {
		clear(s.targets) // the signature ignores a change between domains, but tupleLayout.redefined does not
	}
	t.plan = plan
	t.truncated = false
	t.newPartitions = nil
	t.newLabels = nil
	// The columns are stored before the first row, so that a rename is noticed even without a checkpoint.
	t.state.Columns = plan.use
	if outdated {
		if old.Key != plan.keyVersion {
			s.cancelRereads(t)
		}
		s.invalidate(t, gap)
		if s.keyed && t.Snapshot {
			s.addControl(t.index+1, descriptor.OpBeginSnapshot, 0)
		}
	}

	// The checkpoint stores the signature only once OpBeginSnapshot is acknowledged.
	state := &t.state
	for _, part := range plan.parts {
		state.LastPart = max(state.LastPart, part.OID)
	}
	state.Signature = plan.signature
	state.Parts = plan.partsHash(state.LastPart)
	state.Key = plan.keyVersion
	if s.keyed {
		state.Declared = capture.Declaration(&t.CapturedTable)
	}
	if !t.Snapshot {
		state.Storage = plan.storageVersion()
	}
	if outdated || string(state.encode()) != string(old.encode()) {
		s.checkpoint(t, nil)
	}
}

// invalidate reports a gap, unless that is empty, and stores a state without a signature. The next call of
// adopt, in this session or a later one, then finds the table outdated.
func (s *snapshots) invalidate(t *trackedSource, gap string) {
	s.discard()
	if s.keyless.reads(t) {
		s.closeKeylessScan()
	}
	clear(s.targets)
	if t.Snapshot || t.problem != "" {
		s.cancelRereads(t)
	}
	t.state = tableState{
		ID: t.state.ID, Seek: s.seek, Done: !t.Snapshot, Columns: t.state.Columns, Suspended: t.problem != "",
	}
	t.ahead = capture.Cursor{}
	t.caughtUp = false
	s.addNotice(&capture.Notice{
		Announced: []sdk.Partition{t.storedState()}, Gap: s.tableGap(t, gap),
		Loading: map[int]bool{t.index + 1: t.scanning()},
	})
}

// cancelRereads drops the rereads of a table, which would keep the slot from advancing.
func (s *snapshots) cancelRereads(t *trackedSource) {
	s.discard()
	t.rereads = nil
	t.lastReread = nil
}

// tableGap completes the reason of a gap that concerns one table. An empty reason stays empty.
func (s *snapshots) tableGap(t *trackedSource, reason string) string {
	return capture.TableGap(reason, t.index, len(s.tables), !t.Snapshot && t.problem == "")
}

// suspend stops reading a table until adopt gets a valid plan. Each session reports that as a gap,
// because the table keeps missing changes. A dropped table of a mirror does not, and is reported once.
func (s *snapshots) suspend(t *trackedSource, plan *tablePlan) {
	previous, gap := t.problem, plan.problem
	if dropped := plan.OID == 0 && !plan.SchemaDenied; dropped && t.Mirrored && t.state.Suspended {
		gap = ""
	}
	s.setProblem(t, plan.problem)
	if previous == "" {
		s.invalidate(t, gap)
	}
	if previous != plan.problem {
		s.checkpoint(t, nil)
	}
}

func (s *snapshots) setProblem(t *trackedSource, problem string) {
	if t.problem != problem {
		t.problem = problem
		s.addNotice(&capture.Notice{Unread: map[string]string{descriptor.SuspendedTable(t.Source): problem}})
	}
}

// missChanges reports a gap of a SQL table at the current place in the stream, which may be inside a
// transaction, and schedules a snapshot.
func (s *snapshots) missChanges(t *trackedSource, reason string) {
	switch {
	case !t.Snapshot:
		s.addNotice(&capture.Notice{Gap: s.tableGap(t, reason)})
	case t.state.Done || t.caughtUp: // otherwise a scan that covers the gap has yet to start
		s.invalidate(t, reason)
		s.checkDue = true
	}
}
