// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/connectors/postgres/pgoutput"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// Package capture describes the steps of a snapshot. Here, a chunk must also see the earlierWriters
// of its table.
//
// Several chunks can wait in step 3, because the server may take a while to flush its log.
//
// The snapshot of a SQL table also deletes the rows that were not written during it. A backlog can still
// insert a row that something has since removed without a change in the log, such as the truncation of a
// partition. The scan therefore starts with a barrier, a chunk without a query, and OpBeginSnapshot is
// repeated at its horizon.

const (
	// No further chunk is read while so many, or so many bytes, wait for their horizon.
	maxWaitingChunks, maxWaitingBytes = 16, 8 << 20
	// maxRereads bounds the keys of one query.
	maxRereads = 1000
	// maxUnseen is the number of streamed transactions after which the visible ones are forgotten.
	maxUnseen = 1 << 16
	// After quickRetries, attempts to read a chunk wait for retryInterval.
	quickRetries, retryInterval = 3, 500 * time.Millisecond
	// checkInterval separates the checks for changes that the log does not show, such as a new column.
	// A check pauses the stream, so each tablesPerCheckInterval tables add another interval.
	checkInterval          = 2 * time.Second
	tablesPerCheckInterval = 100
)

// snapshots is the part of a stream that reads tables. Only the goroutine of the stream uses it.
type snapshots struct {
	stream  *stream
	lookups lookups
	tables  []*trackedSource
	// keyed means that the tables are those of descriptor.TablesOption, so that events are table changes.
	keyed bool
	// targets caches the tables to which the changes of a relation belong, by its OID.
	targets map[uint32]*relationTargets

	waiting []*snapshotChunk
	// keyless is the running scan of a table without a key, or nil.
	keyless *keylessScan
	// mayReread is false while no table has rereads, which spares each change a loop over the tables.
	mayReread bool
	// warnings wait for the end of the transaction.
	warnings []*capture.Notice
	hold     rereadHold
	// unseen has the streamed transactions that the next chunk must see.
	unseen  []uint32
	writers earlierWriters
	// due is set by a keepalive. Waiting for one gives the stream a turn after each chunk.
	due, checkDue          bool
	failures               int
	nextAttempt, nextCheck osclock.Deadline
	// obstacle is the reason why no chunk can be read, or is nil. Other goroutines may load it.
	obstacle atomic.Pointer[string]

	// lastPartition is the highest number of a source partition so far.
	lastPartition uint32
	// seek is sdk.Start.Seek, and resumedAt the serial of the position at which the source was opened.
	seek, resumedAt uint64
	event           []byte // scratch space
}

// trackedSource is a table that the stream reads. Columns is nil unless it feeds a SQL table.
type trackedSource struct {
	descriptor.CapturedTable
	// quotedName is in UTF-8, and index is its place in snapshots.tables.
	quotedName string
	index      int
	// plan is nil if the table has not been valid in this session, or an ingestor has read it in an earlier one.
	plan *tablePlan
	// problem is the reason why the table is suspended, or is empty.
	problem string
	// truncated means that the stream has shown a TRUNCATE since the last check of the catalog.
	truncated bool
	written   writtenKeys
	// newPartitions has the OIDs of the partitions that plan lacks, and from which the table has taken changes.
	newPartitions []uint32
	// newLabels likewise has the enum labels that plan lacks.
	newLabels map[columnLabel]bool

	// state covers the chunks that have joined the stream, and ahead also the waiting ones.
	state tableState
	ahead capture.Cursor
	// caughtUp means that the stream has passed the barrier of the current snapshot.
	caughtUp bool
	// partition stores the state, and leftovers has the chunks that an earlier session has not finished.
	partition uint32
	leftovers []storedChunk

	// rereads has the keys whose rows must be read outside the scan, oldest first. The first issued of them
	// are in waiting chunks. lastReread has the latest place of each key, counting the served ones.
	rereads                     []reread
	issued, served, rereadLimit int
	lastReread                  map[pgoutput.Key]int
}

// scanning reports whether some table's snapshot is incomplete. s may be nil.
func (s *snapshots) scanning() bool {
	return s != nil && slices.ContainsFunc(s.tables, (*trackedSource).scanning)
}

func (t *trackedSource) scanning() bool { return !t.state.Done && t.problem == "" }

// planTables validates tables against the catalog. An invalid table is a definitive error for an ingestor,
// whereas a SQL table gets a plan with a problem, unless it must wait. It must be called within lookups.use.
func (s *snapshots) planTables(ctx context.Context, tables ...*trackedSource) ([]*tablePlan, error) {
	described, err := s.lookups.describeTables(ctx, tables...)
	if err != nil {
		return nil, err
	}
	var plans []*tablePlan
	for i, t := range tables {
		plan := t.planTable(described[i], s.lookups.publication, s.lookups.config.User)
		if plan.problem != "" && (!s.keyed || t.mustWait(plan)) {
			return nil, sdk.Definitive(errors.New(plan.problem))
		}
		plans = append(plans, plan)
	}
	return plans, nil
}

// start adds the entries with which a session begins.
func (s *snapshots) start() {
	if s.keyed {
		event, n := capture.Control(0, descriptor.OpResume, s.resumedAt)
		for _, t := range s.tables {
			n.Loading[t.index+1] = t.Snapshot && t.scanning()
		}
		s.stream.add(capture.Entry{Position: s.stream.last, Notice: n}, event, nil)
	}
	for _, t := range s.tables {
		if plan := t.plan; plan != nil {
			t.plan = nil // it has yet to be adopted
			s.restartLostScan(t)
			s.adopt(t, plan)
		}
	}
	s.scheduleCheck()
	s.nextAttempt = osclock.After(0)
}

func (s *snapshots) scheduleCheck() {
	s.nextCheck = osclock.After(checkInterval * time.Duration(1+len(s.tables)/tablesPerCheckInterval))
}

// discard drops the waiting chunks, which are then read again.
func (s *snapshots) discard() {
	for _, c := range s.waiting {
		c.table.ahead, c.table.issued = c.table.state.Cursor, 0
	}
	s.waiting = nil
}

// step does what is due. It must be called between transactions.
func (s *snapshots) step() error {
	for len(s.waiting) > 0 && s.waiting[0].horizon <= s.stream.ahead.lsn && s.stream.err == nil {
		c := s.waiting[0]
		s.waiting = slices.Delete(s.waiting, 0, 1)
		s.emit(c)
		c.Release()
	}
	s.finishKeylessScan()
	s.endHold()
	for _, n := range s.warnings {
		s.addNotice(n)
	}
	s.warnings = nil
	if !s.due || s.stream.err != nil {
		return s.stream.err
	}
	s.due = false
	if s.nextAttempt.Left() > 0 {
		return nil
	}
	if err := s.stream.flush(); err != nil {
		return err
	}
	err := s.checkCatalog()
	if err == nil {
		err = s.readNext()
	}
	switch {
	case sqlState(err) == lockNotAvailable:
		s.postpone("another session has locked the table")
	case s.keyed && isCatalogError(err): // the next check adopts the new definition, or suspends the table
		s.checkDue = true
		s.postpone(cause(err))
	case err != nil:
		return fmt.Errorf("reading existing rows: %s", cause(err))
	}
	return nil
}

// isCatalogError reports whether a query failed for lack of a schema, table, column or privilege.
func isCatalogError(err error) bool {
	code := sqlState(err)
	return strings.HasPrefix(code, "42") || code == "3F000"
}

func (s *snapshots) postpone(reason string) {
	s.obstacle.Store(&reason)
	s.nextAttempt = osclock.After(retryInterval)
}

// checkCatalog adopts the current definitions of the tables, and prunes s.unseen, if either is due.
func (s *snapshots) checkCatalog() error {
	if !s.checkDue && len(s.unseen) < maxUnseen && (!s.keyed || s.nextCheck.Left() > 0) {
		return nil
	}
	s.scheduleCheck()
	tables := s.activeTables()
	var plans []*tablePlan
	err := s.lookups.use(s.stream.ctx, func(ctx context.Context) error {
		rows, err := s.lookups.query(ctx, "SELECT txid_current_snapshot()")
		for _, row := range rows {
			s.forgetVisible(parseVisibility(row[0]))
		}
		if err == nil {
			plans, err = s.planTables(ctx, tables...)
		}
		return err
	})
	s.checkDue = err != nil
	for i := 0; i < len(tables) && err == nil; i++ {
		s.adopt(tables[i], plans[i])
	}
	// Only now does the stream also reflect the changes that the log does not show.
	awaitsRows := slices.ContainsFunc(s.tables, func(t *trackedSource) bool { return len(t.rereads) > 0 })
	if err == nil && s.keyed && !awaitsRows {
		s.stream.chunk.LogPosition = s.stream.ahead.lsn
	}
	return err
}

// activeTables returns the tables that may still have to be read.
func (s *snapshots) activeTables() []*trackedSource {
	return slices.DeleteFunc(slices.Clone(s.tables), func(t *trackedSource) bool { return !s.keyed && t.state.Done })
}

// readNext reads some rereads of each table, and a chunk of one whose scan has not ended.
func (s *snapshots) readNext() error {
	for _, t := range s.tables {
		var keys []pgoutput.Key
		for _, r := range t.rereads[t.issued:min(len(t.rereads), t.issued+min(max(t.rereadLimit, 1), maxRereads))] {
			keys = append(keys, r.key)
		}
		if len(keys) == 0 {
			continue
		}
		if err := s.read(t, keys); err != nil {
			return err
		}
	}
	if s.keyless != nil {
		return s.readKeylessPage()
	}
	if t := s.nextToScan(); t != nil {
		return s.read(t, nil)
	}
	return nil
}

// read adds a waiting chunk if there is room for one.
func (s *snapshots) read(t *trackedSource, keys []pgoutput.Key) error {
	size := 0
	for _, c := range s.waiting {
		size += c.Bytes
	}
	if len(s.waiting) >= maxWaitingChunks || size >= maxWaitingBytes {
		return nil
	}
	var c *snapshotChunk
	err := s.lookups.use(s.stream.ctx, func(ctx context.Context) (err error) {
		c, err = s.readChunk(ctx, t, keys)
		return err
	})
	awaited := s.awaitedTransaction(t)
	switch {
	case err != nil:
		return err
	case c == nil && awaited != 0 && s.failures >= quickRetries:
		s.postpone(fmt.Sprintf("transaction %d has not ended; see backend_xid in pg_stat_activity", awaited))
		return nil
	case c == nil:
		s.failures++
	case t.Keyless:
		s.beginKeylessScan(c)
	default:
		s.waiting, s.failures = append(s.waiting, c), 0
		s.obstacle.Store(nil)
		t.issued += c.rereads
		if c.rereads == 0 {
			t.ahead = c.cursor
		}
	}
	capture.Signal(s.stream.keepaliveWanted)
	return nil
}

// emit adds the rows of a chunk to the stream, and then a checkpoint.
func (s *snapshots) emit(c *snapshotChunk) {
	t := c.table
	if c.barrier {
		t.ahead, t.caughtUp = t.state.Cursor, true
		s.addControl(t.index+1, descriptor.OpBeginSnapshot, 0)
		capture.Signal(s.stream.keepaliveWanted)
		return
	}
	c.Rows = slices.DeleteFunc(c.Rows, func(row []capture.Field) bool { return row == nil })
	if c.rereads == 0 {
		t.state.Cursor = c.cursor
	}
	if !s.keyed {
		t.state.Done = c.cursor.Ended
		s.emitPartition(c)
		return
	}
	layout := s.layoutOf(t, c.definition)
	for i, row := range c.Rows {
		s.encodeChange(layout, descriptor.OpRead, 0, row, "")
		s.addRow(c, i, nil, s.checkValues(layout, descriptor.OpRead, row))
	}
	t.finishRereads(c.rereads)
	// A session that finds the snapshot done would not repeat the rereads for changed keys.
	if !t.state.Done && t.state.Cursor.Ended && (t.WholeRows || len(t.rereads) == 0) {
		t.state.Done = true
		s.addControl(t.index+1, descriptor.OpEndSnapshot, 0)
	}
	s.checkpoint(t, nil)
}

// addRow adds s.event, row i of a chunk. partition is nil for that of the stream.
func (s *snapshots) addRow(c *snapshotChunk, i int, partition *capture.PagePartition, problem string) {
	in := s.stream
	e := capture.Entry{
		Position: in.last, Transaction: pgoutput.Transaction{LSN: in.ahead.lsn, Time: c.time}, Number: uint64(i + 1),
		ReadFrom: &c.table.CapturedTable, Partition: partition,
	}
	s.addEvent(c.table, e, problem)
	if in.err == nil && len(in.chunk.Text) >= chunkBytes {
		in.err = in.flush()
	}
}

// addEvent adds s.event, or a failed row if there is a problem.
func (s *snapshots) addEvent(t *trackedSource, e capture.Entry, problem string) {
	event, note := s.stream.validate(e, s.event, nil)
	if problem != "" {
		event, note = nil, failureNote(e, problem)
	}
	if event == nil && s.keyed && len(s.tables) > 1 {
		note = fmt.Append(note, descriptor.ErrorTable, t.index+1)
	}
	s.stream.add(e, event, note)
}

// addNotice adds an entry without a change. An ingestor is loading until the checkpoint of its last chunk.
func (s *snapshots) addNotice(n *capture.Notice) {
	if !s.keyed {
		n.Loading = map[int]bool{0: s.scanning() || n.Checkpoint == nil && len(n.Announced) > 0}
	}
	s.stream.add(capture.Entry{Position: s.stream.last, Notice: n}, nil, nil)
}

// checkpoint stores the state of a table, and retires partitions, once the entries so far are acknowledged.
func (s *snapshots) checkpoint(t *trackedSource, retired []uint32) {
	c := &capture.Checkpoint{Table: t.index, Progress: t.progress(), State: t.storedState(), Retired: retired}
	s.addNotice(&capture.Notice{Checkpoint: c})
}

func (t *trackedSource) progress() descriptor.SnapshotProgress {
	var estimate uint64
	if t.plan != nil {
		estimate = uint64(t.plan.Estimate)
	}
	return t.state.Cursor.Progress(&t.CapturedTable, t.problem, t.state.Done, estimate)
}
