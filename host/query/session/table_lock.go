// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"sync"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/query/write"
	"github.com/nervix-go/nervix/host/registry"
)

// lockRenewalInterval leaves time for a failed renewal before writers take the holder for failed.
const lockRenewalInterval = abandonedFenceAge / 6

// A tableLock is a result of lockTable.
type tableLock struct {
	table *ast.CreateTable
	// stopRenewal returns once the goroutine has ended.
	stopRenewal func()
}

// lockTable makes the commits of other sessions to a table wait until the queued definitions are committed or
// reverted. Some must be queued. A snapshot that is taken afterwards has all earlier commits.
//
// The lock is an early fence, which a goroutine renews to show that the session is alive. Correctness does not
// depend on it. ROLLBACK TO releases it for a moment, because that queues the definitions again. A write
// in between conflicts with the fence of the COMMIT.
func (s *session) lockTable(ctx context.Context, d *registry.Domain, table *ast.CreateTable) error {
	if ast.BelongsToSession(string(table.DefName())) { // nobody else can write to it
		return nil
	}
	reads := write.Reads{write.ReadAt(d, table, writelog.AnyEpoch)}
	fence, err := new(write.Transaction).NewFence(d, s.txn.definitions, reads)
	if err != nil {
		return err
	}
	if err := s.commitWrites(s.reportingWaits(ctx), new(write.Transaction), fence); err != nil {
		return err
	}

	held, stop := context.WithCancel(context.Background())
	var renewal sync.WaitGroup
	renewal.Go(func() {
		for range osclock.Ticks(held, lockRenewalInterval) {
			s.config.Activity.RecordFence(fence.Holder(), fenceRecordLifetime)
			_ = new(write.Transaction).Commit(held, s.config.WriteLog, fence) // the next attempt may succeed
		}
	})
	stopRenewal := func() {
		stop()
		renewal.Wait()
	}
	s.txn.tableLocks = append(s.txn.tableLocks, tableLock{table, stopRenewal})
	return nil
}

// releaseAbortedTableLocks lets writers continue when the transaction has failed. As in PostgreSQL, it keeps
// the locks from before the newest savepoint, because ROLLBACK TO and COMMIT can follow.
func (s *session) releaseAbortedTableLocks() {
	t := &s.txn
	if len(t.savepoints) == 0 {
		if len(t.tableLocks) > 0 {
			s.revertDefinitions()
		}
		return
	}
	newest := t.savepoints[len(t.savepoints)-1]
	if len(t.tableLocks) <= len(newest.tableLocks) {
		return
	}
	ctx, cancel := osclock.WithTimeout(context.Background(), revertTimeout)
	defer cancel()
	_, _ = s.rollbackTo(ctx, newest.name) // a failure removes the savepoints, which the client's ROLLBACK TO reports
	t.failed = true
}

// restoreTableLocks takes the locks of a savepoint again if its definitions were queued again. If that fails, the
// writers of the table do not wait, and may fail the COMMIT.
func (s *session) restoreTableLocks(ctx context.Context, p *savepoint) {
	if len(p.tableLocks) == 0 || len(s.txn.tableLocks) > 0 {
		return
	}
	at, err := s.currentRevision(ctx, ident.RightWrite)
	for i := 0; i < len(p.tableLocks) && err == nil; i++ {
		if table := write.SameTable(at.graph, p.tableLocks[i].table); table != nil {
			err = s.lockTable(ctx, at.domain, table)
		}
	}
}

// stopRenewingLocks follows the end of the control plane's transaction, which holds the locks.
func (t *transaction) stopRenewingLocks() {
	for _, lock := range t.tableLocks {
		lock.stopRenewal()
	}
	t.tableLocks = nil
}
