// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"cmp"
	"context"
	"iter"
	"strings"

	protocol "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// keylessScan is the snapshot of a table without a key, whose steps package capture describes.
//
// MariaDB reports the place in its log at which a transaction begins. MySQL does that only under a
// lock, so the scan starts again if the table has a commit between the two bounds that it can read.
type keylessScan struct {
	table   *table
	session *session
	unwatch func() bool
	// The query sees no transaction after horizon. It sees all others if seen is nil, and otherwise
	// at least those of seen.
	horizon logPlace
	seen    protocol.GTIDSet
	// resumeAt is the place that the stream must reach before the next page.
	resumeAt logPlace

	// The fields below are nil until the stream has reached horizon. err is set when nextRow has ended.
	deletes  capture.DeferredDeletes
	nextRow  func() ([][]byte, bool)
	stopRows func()
	err      error
}

// reads reports whether k, which may be nil, is the scan of a table.
func (k *keylessScan) reads(t *table) bool { return k != nil && k.table == t }

// advanceKeylessScan begins the scan of a table, or reads its next page.
func (s *stream) advanceKeylessScan(t *table) (err error) {
	if s.keyless == nil {
		err = s.beginKeylessScan(t)
	} else {
		err = s.readKeylessPage()
	}
	if err != nil {
		s.closeKeylessScan()
	}
	return err
}

func (s *stream) beginKeylessScan(t *table) error {
	c, err := s.connect(s.ctx)
	if err != nil {
		return err
	}
	k := &keylessScan{table: t, session: c, unwatch: context.AfterFunc(s.ctx, c.close)}
	s.keyless = k
	k.seen, k.horizon, err = c.beginSnapshot()
	k.resumeAt = k.horizon
	return err
}

// beginSnapshot starts a transaction without a time limit, and returns those fields of keylessScan.
func (s *session) beginSnapshot() (seen protocol.GTIDSet, horizon logPlace, err error) {
	const begin = "START TRANSACTION WITH CONSISTENT SNAPSHOT"
	if err := s.exec("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ"); err != nil {
		return nil, horizon, err
	}
	if s.mariaDB {
		if err := cmp.Or(s.exec("SET max_statement_time = 0"), s.exec(begin)); err != nil {
			return nil, horizon, err
		}
		file, offset, err := s.visibleEnd()
		return nil, placeIn(file, offset), err
	}
	err = s.exec("SET max_execution_time = 0")
	if err == nil {
		seen, err = s.visibleGTIDs()
	}
	if err == nil {
		err = s.exec(begin)
	}
	if err == nil {
		horizon, err = s.logEnd()
	}
	return seen, horizon, err
}

// confirmKeylessScan begins the snapshot, unless that is done. The stream must have reached the horizon.
func (s *stream) confirmKeylessScan() {
	k, t := s.keyless, s.keyless.table
	if k.deletes != nil {
		return
	}
	expressions, _ := t.plan.selectList()
	sql := "SELECT " + strings.Join(expressions, ", ") + t.plan.scanClauses(capture.Cursor{})
	k.nextRow, k.stopRows = iter.Pull(func(yield func([][]byte) bool) {
		k.err = k.session.eachRow(sql, len(expressions), func(values [][]byte) error {
			if !yield(values) {
				return context.Canceled
			}
			return nil
		})
	})
	k.deletes = capture.DeferredDeletes{}
	t.state.Cursor = capture.Cursor{}
	s.addControl(t, descriptor.OpBeginSnapshot, 0)
}

// closeKeylessScan ends the scan, if there is one. An unfinished one starts again later.
func (s *stream) closeKeylessScan() {
	k := s.keyless
	if k == nil {
		return
	}
	s.keyless = nil
	k.unwatch()
	k.session.close()
	if k.stopRows != nil {
		k.stopRows()
	}
}

// readKeylessPage adds the next rows of the scan to the stream, and then gives the log a turn.
func (s *stream) readKeylessPage() error {
	k, t := s.keyless, s.keyless.table
	e := capture.Entry{Transaction: capture.Transaction{Time: osclock.UTC().NS()}, ReadFrom: &t.CapturedTable}
	change := capture.KeylessChange{Op: descriptor.OpRead}
	for range capture.MaxPageRows {
		values, ok := k.nextRow()
		if !ok {
			return s.finishKeylessScan(e)
		}
		t.state.Cursor.Rows++
		change.Tuple = capture.AppendFields(change.Tuple[:0], values)
		change.Hash, _ = capture.HashRow(t.plan.distinct, change.Tuple) // a query omits no value
		if !k.deletes.Absorb(change) {
			s.addKeyless(t, e, change)
		}
		if err := s.flushIfFull(); err != nil {
			return err
		}
	}
	s.checkpoint(t)
	return s.query(func(side *session) (err error) {
		k.resumeAt, err = side.logEnd()
		return err
	})
}

// finishKeylessScan ends the snapshot after its last row, unless its query has failed.
func (s *stream) finishKeylessScan(e capture.Entry) error {
	k, t := s.keyless, s.keyless.table
	if k.err != nil {
		return k.err
	}
	s.closeKeylessScan()
	for change := range k.deletes.Remaining() {
		s.addKeyless(t, e, change)
		if err := s.flushIfFull(); err != nil {
			return err
		}
	}
	t.state.Done = true
	s.addControl(t, descriptor.OpEndSnapshot, 0)
	s.checkpoint(t)
	return nil
}

func (s *stream) addKeyless(t *table, e capture.Entry, c capture.KeylessChange) {
	c.Table = t.index + 1
	s.event = c.Encode(s.event, t.plan.columns, s.maxPayload)
	s.add(e, s.event, nil)
}

// addKeylessChanges replaces one whole row with another. Either may be empty.
func (s *stream) addKeylessChanges(t *table, e capture.Entry, number uint64, before, after []capture.Field) {
	var deletes capture.DeferredDeletes
	switch k := s.keyless; {
	case t.state.Done:
	case !k.reads(t):
		return
	case k.deletes != nil:
		deletes = k.deletes
	case !k.horizon.before(s.place) && (k.seen == nil || k.seen.Contain(s.gtids)): // the query sees it
		return
	default:
		s.closeKeylessScan()
		t.retryAt = osclock.After(stepInterval)
		s.obstacle.Store(new("table " + t.Source + " has no key, so its snapshot needs a moment without a commit " +
			"to it; if this persists, pause its writers or add a primary key"))
		s.queue.RequestReport()
		return
	}
	changes, _ := capture.KeylessChanges(t.plan.distinct, before, after, number)
	for _, change := range changes {
		if !deletes.Absorb(change) {
			s.addKeyless(t, e, change)
		}
	}
	if deletes.Overflowed() {
		s.closeKeylessScan()
	}
}
