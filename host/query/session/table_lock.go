// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"sync"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/query/write"
	"github.com/nervix-go/nervix/host/registry"
)

// lockRenewalInterval leaves time for a failed renewal before writers take the holder for failed.
const lockRenewalInterval = abandonedFenceAge / 6

// lockTable makes the commits of other sessions to a table wait until the queued definitions are committed or
// reverted. Some must be queued. A snapshot that is taken afterwards has all earlier commits.
//
// The lock is an early fence, which a goroutine renews to show that the session is alive. Correctness does not
// depend on it. It is lost if the definitions are queued again, as by ROLLBACK TO, and a write in between then
// conflicts with the fence of the COMMIT.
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
	s.txn.lockRenewals = append(s.txn.lockRenewals, func() {
		stop()
		renewal.Wait()
	})
	return nil
}

// releaseAbortedTableLocks lets writers continue when the transaction has failed and can only roll back. With a
// savepoint it may still commit, so it keeps its locks.
func (s *session) releaseAbortedTableLocks() {
	if len(s.txn.lockRenewals) > 0 && len(s.txn.savepoints) == 0 {
		s.revertDefinitions()
	}
}

// stopRenewingLocks follows the end of the control plane's transaction, which holds the locks.
func (t *transaction) stopRenewingLocks() {
	for _, stop := range t.lockRenewals {
		stop()
	}
	t.lockRenewals = nil
}
