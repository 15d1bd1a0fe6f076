// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/connectors/postgres/pgoutput"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// keylessScan is the snapshot of a table without a key, whose steps package capture describes.
type keylessScan struct {
	// start has the table, and the visibility and horizon of the query.
	start *snapshotChunk
	// side has the transaction with the cursor, until ended is set.
	side    lookups
	ended   bool
	layout  *tupleLayout
	deletes capture.DeferredDeletes
}

// reads reports whether k, which may be nil, is the scan of a table.
func (k *keylessScan) reads(t *trackedSource) bool { return k != nil && k.start.table == t }

// checkLogsWholeRows returns the problem of a table without a key, or "". Unless an index is its
// replica identity, the server logs whole old rows or rejects updates and deletes.
func (p *tablePlan) checkLogsWholeRows() (problem string) {
	if len(p.Keys) > 0 && p.Keys[0].Identity {
		return capture.AwaitsRefresh("a new key")
	}
	for _, leaf := range p.Leaves {
		if len(leaf.Identity) > 0 {
			return fmt.Sprintf("has no key, and a partition that logs only its own; run ALTER TABLE %s REPLICA IDENTITY FULL",
				leaf.Name)
		}
	}
	return ""
}

// declareCursor begins the query for all rows. Backpressure may delay it for any time.
func (p *tablePlan) declareCursor(ctx context.Context, conn *pgconn.PgConn) error {
	query, _ := p.selectRows("", nil, 0)
	return conn.Exec(ctx, disableLocalTimeouts+"; DECLARE keyless NO SCROLL CURSOR FOR "+query).Close()
}

// beginKeylessScan takes over the connection on which readChunk has declared a cursor.
func (s *snapshots) beginKeylessScan(start *snapshotChunk) {
	t := start.table
	s.keyless = &keylessScan{
		start: start, side: s.lookups, layout: s.layoutOf(t, t.plan.definition), deletes: capture.DeferredDeletes{},
	}
	s.lookups.conn = nil
	s.failures = 0
	s.obstacle.Store(nil)
	t.state.Cursor, t.caughtUp = capture.Cursor{}, true
	s.addControl(t.index+1, descriptor.OpBeginSnapshot, 0)
}

// closeKeylessScan ends the scan, if there is one. An unfinished one starts again later.
func (s *snapshots) closeKeylessScan() {
	if s.keyless != nil {
		s.keyless.side.close()
		s.keyless = nil
	}
}

// readKeylessPage adds the next rows of the scan to the stream.
func (s *snapshots) readKeylessPage() error {
	k, t := s.keyless, s.keyless.start.table
	if k.ended {
		return nil
	}
	result := k.side.conn.ExecParams(s.stream.ctx, fmt.Sprintf("FETCH %d FROM keyless", capture.MaxPageRows), nil, nil, nil, nil)
	change, rows := capture.KeylessChange{Op: descriptor.OpRead}, 0
	for ; result.NextRow(); rows++ {
		change.Tuple = capture.AppendFields(change.Tuple[:0], result.Values())
		change.Hash, _ = capture.HashRow(k.layout.hashed, change.Tuple) // a query omits no value
		if !k.deletes.Absorb(change) {
			s.addRow(k.start, rows, nil, s.encodeKeyless(k.layout, change))
		}
	}
	if _, err := result.Close(); err != nil {
		s.closeKeylessScan()
		return err
	}
	k.ended = rows < capture.MaxPageRows
	if k.ended {
		k.side.close()
	}
	t.state.Cursor.Rows += uint64(rows)
	s.checkpoint(t, nil)
	capture.Signal(s.stream.keepaliveWanted)
	return nil
}

// finishKeylessScan ends the snapshot once it has all rows, and the stream has passed the changes
// that its query saw.
func (s *snapshots) finishKeylessScan() {
	k := s.keyless
	if k == nil || !k.ended || s.stream.ahead.lsn < k.start.horizon {
		return
	}
	for change := range k.deletes.Remaining() {
		s.addRow(k.start, 0, nil, s.encodeKeyless(k.layout, change))
	}
	// The rereads of another table can make the next session repeat the dropped changes. This number
	// makes the table ignore them.
	fence := capture.KeylessChange{Op: descriptor.OpDelete, Number: 2*s.stream.last.Sequence + 1}
	s.addRow(k.start, 0, nil, s.encodeKeyless(k.layout, fence))

	t := k.start.table
	t.state.Done = true
	s.addControl(t.index+1, descriptor.OpEndSnapshot, 0)
	s.checkpoint(t, nil)
	s.closeKeylessScan()
	capture.Signal(s.stream.keepaliveWanted)
}

// encodeKeyless sets s.event, and returns the result of checkValues.
func (s *snapshots) encodeKeyless(l *tupleLayout, c capture.KeylessChange) (problem string) {
	c.Table = l.table.index + 1
	s.event = c.Encode(s.event, l.columns, s.stream.maxPayload)
	return s.checkValues(l, c.Op, c.Tuple)
}

// addKeylessChanges is addChanges for a table without a key.
func (s *snapshots) addKeylessChanges(l *tupleLayout, c *pgoutput.Change, e capture.Entry, number uint64) (exact bool) {
	var deletes capture.DeferredDeletes
	if !l.table.state.Done {
		if !s.keyless.reads(l.table) || s.keyless.start.visibility.sees(e.Transaction.XID) {
			return true
		}
		deletes = s.keyless.deletes
	}
	if c.Op == "truncate" {
		return l.table.state.Done && s.addChanges(l, c, e, number, "", "")
	}
	if l.incomplete || l.redefined || c.Op != "insert" && (len(c.Old) == 0 || logsOnlyKey(c.Table)) {
		return false
	}

	changes, whole := capture.KeylessChanges(l.hashed, c.Old, c.Row, number)
	for _, change := range changes {
		if !deletes.Absorb(change) {
			s.addEvent(l.table, e, s.encodeKeyless(l, change))
			s.stream.held = true
		}
	}
	s.noteLabels(l, c.Row)
	if deletes.Overflowed() {
		s.closeKeylessScan()
	}
	return whole
}
