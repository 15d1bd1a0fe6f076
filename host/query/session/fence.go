// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/write"
	"github.com/nervix-go/nervix/host/registry"
)

// abandonedFenceAge is how long the holder of a fence may take to renew it or to begin its COMMIT. After that a writer
// ends it, because its session has probably failed with its node.
const abandonedFenceAge = 30 * time.Second

// orphanCheckAge is the age of a fence at which a writer asks whether its session's node is still up. If not, the
// writer ends the holder without waiting for abandonedFenceAge.
const orphanCheckAge = 2 * time.Second

// fenceRecordLifetime covers the wait for other fences, and then the time until this one counts as abandoned.
const fenceRecordLifetime = busyWait + abandonedFenceAge

// fenceFor returns the fence for the tables that the transaction has read and that some statements replace,
// and for those that they redefine.
// holder is the transaction of the control plane in which those are queued.
func (s *session) fenceFor(holder ident.Reference, statements []ast.Statement) (write.Fence, error) {
	d := s.config.Control.State().Domains[s.domain]
	if d == nil || holder.IsZero() || len(s.txn.reads)+len(s.txn.redefined) == 0 {
		return write.Fence{}, nil // the commit of any definitions reports the first two
	}
	graph, err := s.graphOf(d)
	if err != nil {
		return write.Fence{}, err
	}
	// The two names differ if another session has dropped or renamed the table. The log rejects that.
	changes := changesOf(graph, statements)
	var replaced write.Reads
	for _, r := range s.txn.reads {
		if changes.replaced[r.Name()] != "" || changes.replaced[r.NameIn(graph)] != "" {
			replaced = append(replaced, r)
		}
	}
	for _, r := range s.txn.redefined {
		if changes.redefined[r.Name()] {
			replaced = append(replaced, r)
		}
	}
	return s.txn.writes.NewFence(d, holder, replaced)
}

// commitFence sets the fence for definitions that are committed without the writes.
func (s *session) commitFence(ctx context.Context, holder ident.Reference, statements []ast.Statement) error {
	fence, err := s.fenceFor(holder, statements)
	if err != nil {
		return err
	}
	return s.commitWrites(ctx, new(write.Transaction), fence)
}

// commitWrites commits writes, which may be empty, with a fence.
func (s *session) commitWrites(ctx context.Context, writes *write.Transaction, fence write.Fence) error {
	if !fence.Empty() {
		s.config.Activity.RecordFence(fence.Holder(), fenceRecordLifetime)
	}
	onlyFence := writes.Empty()
	err := writes.Commit(ctx, waitingLog{s}, fence)
	if err != nil && onlyFence && codeOf(err) == fault.WriteUncertain { // no row and no definition is in doubt
		return query.NewError(fault.QueryInterrupted,
			"the check for conflicting writes was interrupted, so nothing was committed", "run the transaction again")
	}
	return err
}

// waitingLog is a write.Log that waits at the fences of other transactions.
type waitingLog struct{ *session }

// Commit implements write.Log.
func (l waitingLog) Commit(ctx context.Context, d *registry.Domain, tx writelog.Transaction) (writelog.Outcome, error) {
	if len(tx.Tables) == 0 {
		tx.Fence = l.txn.definitions // a change of a sequence passes the fence of its own transaction
	}
	if !tx.Part.Abort { // that frees tables for other sessions
		tx.LockTimeout = l.lockTimeout()
	}
	wait := l.newLockWait()
	for {
		outcome, err := l.config.WriteLog.Commit(ctx, d, tx)
		if err != nil || outcome.Verdict != writelog.Fenced {
			return outcome, err
		}
		ended, err := l.awaitFence(ctx, &wait, outcome, tx.TableName(outcome))
		if err != nil {
			return writelog.Outcome{}, err
		}
		if ended == nil {
			continue
		}
		tx.EndedFences = append(tx.EndedFences, outcome.Fence)
		if newest := ended.Domains[d.Name]; newest != nil {
			tx.Model = newest.Model
		}
	}
}

// awaitFence returns a state in which the holder of the fence on a table has made all its changes. It returns nil
// and no error if the log must be asked whether the holder has renewed the fence.
func (s *session) awaitFence(
	ctx context.Context, wait *lockWait, fenced writelog.Outcome, table ident.Name,
) (*registry.State, error) {
	abandoned, deadline := osclock.After(abandonedFenceAge-fenced.FenceAge), osclock.After(busyWait)
	delay := osclock.Backoff{Min: time.Millisecond, Max: 50 * time.Millisecond}
	orphanCheck := osclock.After(orphanCheckAge - fenced.FenceAge)
	isOrphaned := func() bool {
		if orphanCheck.Left() > 0 {
			return false
		}
		orphanCheck = osclock.After(orphanCheckAge)
		return s.config.Activity.IsOrphanedFence(ctx, fenced.Fence)
	}
	for deadline.Left() > 0 {
		state := s.config.Control.State()
		holder, known := state.Transaction(fenced.Fence)
		ended, isOpen := known && holder.State.Finished(), known && holder.State == registry.TransactionOpen
		switch {
		case !known:
			// Either this node is behind, or the holder has ended long ago or in the cluster of a backup.
			if confirmed, err := s.config.Control.ConfirmedState(ctx); err == nil {
				_, known = confirmed.Transaction(fenced.Fence)
				state, ended = confirmed, !known
			}
		case isOpen && (fenced.FenceAge >= abandonedFenceAge || isOrphaned()):
			// The control plane orders this and the COMMIT. The next state shows which was first.
			_ = s.settle(ctx, holder)
			isOpen = false
		case isOpen && abandoned.Left() <= 0:
			return nil, nil
		}
		if ended && !s.replacementPending(state, table) {
			return state, nil
		}
		// The holder cannot commit before a transaction with a marker has ended. It may also wait for a lock of this
		// one, which would fail anyway if the holder commits.
		if s.txn.hasMarker || isOpen && len(s.txn.tableLocks) > 0 {
			message := "deadlock detected: another transaction is changing TABLE " + string(table) +
				", and may wait for the definitions of this one, so nothing was committed"
			return nil, query.NewError(fault.LockDeadlock, message, "run the transaction again")
		}
		if err := wait.pause(ctx, delay.Next(), "a migration of TABLE "+string(table)); err != nil {
			return nil, err
		}
	}
	return nil, query.NewError(fault.WriteConflict,
		"another transaction is still dropping or renaming TABLE "+string(table)+", so nothing was committed",
		"see SHOW TRANSACTIONS, and run the transaction again")
}

// replacementPending reports whether a committed change will drop, rename or redefine a table once its views are built.
func (s *session) replacementPending(state *registry.State, table ident.Name) bool {
	d := state.Domains[s.domain]
	if d == nil {
		return false
	}
	graph, err := s.graphOf(d)
	if err != nil {
		return true
	}
	for view := range graph.Catalog().OfKind(ident.KindView) {
		pending := generations.PendingOf(view)
		if pending == nil {
			continue
		}
		changes := changesOf(graph, parseQueued(pending.Statements))
		if changes.replaced[table] != "" || changes.redefined[table] {
			return true
		}
	}
	return false
}
