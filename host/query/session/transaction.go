// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/activity"
	"github.com/nervix-go/nervix/host/query/ddl"
	"github.com/nervix-go/nervix/host/query/write"
	"github.com/nervix-go/nervix/host/registry"
)

// MaxSavepoints is the number of savepoints that a transaction can hold.
const MaxSavepoints = 10_000

const (
	// savepointBytes is about the memory of a savepoint without its settings, and without its changes,
	// which package write counts.
	savepointBytes = 512
	// uncountedSavepointBytes is what the savepoints of a transaction can take without an account.
	uncountedSavepointBytes = 8 << 10
)

// A transaction has the uncommitted work of a session. There always is one: without BEGIN it is implicit,
// and ends with the next Sync.
//
// The buffered writes name only committed tables, so the queued definitions can always be committed after
// them. If session.usesDraft, a write is redirected to such a table. Otherwise it commits the queued
// definitions first, unless it is independent of them.
type transaction struct {
	explicit, failed bool
	// hasRead means that the isolation level has been used.
	hasRead bool
	// now is the result of now(), once hasTime is set.
	now     vtime.Logical
	hasTime bool
	// settings and declared are those of the session at the start.
	settings *settings
	declared int

	// snapshot is nil unless the isolation level keeps one. revision has the definitions that belong to it.
	snapshot *sharedSnapshot
	revision revision
	// locked has the epochs at which a starting query has executed FOR UPDATE.
	locked  *sharedSnapshot
	writes  write.Transaction
	reads   write.Reads
	permits writePermits
	audited pendingEvents
	// replicated is set in the session of one statement of a native transaction that has not written.
	replicated bool
	// definitions is the transaction of the control plane, or zero. queued has its statements.
	definitions ident.Reference
	queued      []string
	savepoints  []savepoint
	// savepointMemory is the account of that list, once it is long.
	savepointMemory *memaccount.Account
	// definer is the role that owns that transaction.
	definer ident.Name
	// preconditions must hold when the queued definitions are committed.
	preconditions []planner.Precondition
	// draft is nil, or has the effect of queued[:drafted].
	draft   *ddl.Draft
	drafted int
	// observed is the length of queued when a query or write last used the draft.
	observed int
	// viewChecks counts the statements that have read uncommitted views; see maxViewChecks.
	viewChecks int
	// queueClass is that of queued[:classified].
	queueClass queueClass
	classified int
	// redefined has a read for each change of a table in place. Its epoch is that of the scan, if there was one.
	redefined write.Reads
	// tableLocks has those that the queued definitions hold, oldest first.
	tableLocks []tableLock
	// owner lists a native transaction as a session while it has staged tables, so that CleanUp keeps them.
	owner *activity.Session
	// staged counts the tables that the transaction has tried to stage, and so may leave behind.
	staged int
	// hasMarker is set once COMMIT has created the commit marker.
	hasMarker bool
	// mustFinish suspends lock_timeout. It is set once COMMIT has made the writes visible, and during a rollback.
	mustFinish bool
	// writeSavepoint is session.lastSavepoint at the last write that has not been undone.
	writeSavepoint int
	// original is the graph before the first early commit of definitions, or nil.
	original *model.Graph
	// early has the commits that a rollback must reverse, and afterEarly is the domain after the last one.
	early      []earlyCommit
	afterEarly *registry.Domain
	// retained becomes earlyCommit.retained of the commit in progress.
	retained []ident.Name
	// hasQueried is set once a query has read stored rows. outdatedReads is the graph of a snapshot that was
	// released after that. A write to one of its tables could overwrite a change that the client has not seen.
	hasQueried    bool
	outdatedReads *model.Graph
}

// A savepoint has what ROLLBACK TO restores.
type savepoint struct {
	name             string
	settings         *settings
	writes           write.Transaction
	queued, declared int
	reads, redefined write.Reads
	tableLocks       []tableLock
	// preconditions is the length of that list.
	preconditions  int
	audited        int // the length of pendingEvents.events
	number         int
	writeSavepoint int
	// early counts the early commits whose statements all precede the savepoint. requeued has those of the
	// next one that do.
	early    int
	requeued []string
	// totalBytes is the memory of this savepoint and the earlier ones.
	totalBytes int64
}

func (t *transaction) hasWrites() bool { return !t.writes.Empty() }

// writeCall adds to a call what package write needs of the session.
func (s *session) writeCall(call query.Call) query.Call {
	call.Drawn, call.SpillBytes = s.noteDrawn, s.config.SpillBytes
	return call
}

func (s *session) begin(modes []assignment) error {
	if s.txn.explicit {
		s.notice(fault.TransactionActive, "a transaction is already open")
	}
	if err := s.assign(modes...); err != nil {
		return err
	}
	if s.settings.isolation == serializable && !s.settings.readOnly {
		return errSerializable()
	}
	if d := s.config.Control.State().Domains[s.domain]; d == nil || d.Pace != registry.Paced {
		s.fixTime(nil)
	}
	s.txn.explicit = true
	return nil
}

func errSerializable() error {
	return query.NewError(fault.SQLUnsupported, "a SERIALIZABLE transaction must be READ ONLY",
		"add READ ONLY, or write under REPEATABLE READ")
}

// checkWritable fails if the modes of the transaction forbid changes.
func (s *session) checkWritable() error {
	switch {
	case s.settings.readOnly:
		return query.NewError(fault.TransactionReadOnly, "a read-only transaction cannot change anything",
			fault.Lookup(fault.TransactionReadOnly).Hint)
	case s.settings.isolation == serializable:
		return errSerializable()
	}
	return nil
}

// end executes COMMIT or ROLLBACK, and returns which of them happened.
func (s *session) end(ctx context.Context, c *command) (tag string, err error) {
	if !s.txn.explicit {
		if c.chain {
			return "", errNoTransaction(c.tag + " AND CHAIN")
		}
		s.notice(fault.TransactionNone, "no transaction is open")
	}
	ended := s.settings
	if c.verb == verbCommit && !s.txn.failed {
		tag, err = "COMMIT", s.commit(ctx)
	} else {
		tag = "ROLLBACK"
		s.rollback()
	}
	if c.chain && err == nil {
		s.txn.explicit = true
		s.useSettings(newSettings(s.settings.login, s.settings.session, ended.modes()))
	}
	return tag, err
}

// commit ends the transaction. After an error, whatever was not committed is rolled back.
func (s *session) commit(ctx context.Context) error {
	if err := s.locks.Check(); err != nil {
		s.rollback()
		return err
	}
	if err := s.commitChanges(ctx); err != nil {
		if code := codeOf(err); code == fault.WriteUncertain || code == fault.ControlUncertain {
			s.txn.early = nil // what may have been committed needs them
		}
		s.txn.audited.commitError = codeOf(err)
		err = s.txn.permits.shield.hideError(err)
		s.rollback()
		return err
	}
	s.finalizeEarlyCommits()
	if len(s.settings.local) > 0 {
		s.useSettings(newSettings(s.settings.login, s.settings.session, nil))
	}
	for name, c := range s.cursors {
		if !c.hold {
			s.closeCursor(name)
		}
	}
	s.startNext()
	return nil
}

// commitChanges commits the writes and then the definitions, which is the order of their statements. So a
// transaction that fills a table and then replaces another with it drops nothing if the writes fail. The
// fence, which is committed with the writes, keeps other writers out of the replaced table in between.
func (s *session) commitChanges(ctx context.Context) error {
	t := &s.txn
	if err := s.checkPreconditions(); err != nil {
		return err
	}
	visible := t.writes.HasVisibleWrites()
	if t.hasWrites() {
		if err := t.permits.check(ctx, s); err != nil {
			return err
		}
		if visible && !t.definitions.IsZero() && len(t.queued) > 0 && s.usesDraft() {
			return s.commitWithMarker(ctx)
		}
		if err := s.checkDefinitions(ctx); err != nil {
			return err
		}
	}
	if err := s.commitFencedWrites(ctx); err != nil {
		return err
	}
	err := s.commitDefinitions(ctx)
	if err != nil && visible {
		return afterCommit(err)
	}
	return err
}

// commitFencedWrites commits the writes with the fence for the queued definitions.
func (s *session) commitFencedWrites(ctx context.Context) error {
	t := &s.txn
	t.writes.BackdateTruncations(t.reads)
	for copied, original := range t.writes.CopiedSequences {
		if last, known := s.drawn[original]; known {
			s.setCurrval(copied, last)
		}
		if slices.Contains(s.lastDrawn, original) {
			s.lastDrawn = append(s.lastDrawn, copied)
		}
	}
	fence, err := s.fenceFor(t.definitions, parseQueued(t.queued))
	if err != nil {
		return err
	}
	visible := t.writes.HasVisibleWrites()
	err = s.commitWrites(ctx, &t.writes, fence)
	t.mustFinish = visible && err == nil
	return err
}

// rollback ends the transaction. If some of its definitions stay in effect, that is only a warning,
// because drivers roll back in their error handlers and do not expect that to fail.
func (s *session) rollback() {
	s.txn.mustFinish = true
	s.revertDefinitions()
	s.useSettings(s.txn.settings)
	s.closeCursors(s.txn.declared)
	s.txn.writes.Discard()
	s.txn.writes = write.Transaction{}
	if err := s.undoEarlyCommits(0); err != nil {
		s.notice(codeOf(err), query.Diagnose(err)[0].Message)
		s.txn.audited.partial = true
	}
	s.txn.audited.rollBack(s.config.Audit, 0)
	s.startNext()
}

// startNext replaces a transaction that has ended.
func (s *session) startNext() {
	s.txn.stopRenewingLocks()
	s.txn.snapshot.release()
	s.txn.writes.Discard()
	s.txn.savepointMemory.Close()
	if s.txn.staged > 0 {
		s.dropOwned(ast.StagingPrefix)
	}
	if s.txn.owner != nil {
		s.txn.owner.Close()
		s.ownerTag = ""
	}
	s.locks.EndTransaction(0)
	s.txn = transaction{settings: s.settings, declared: s.declared}
}

func errNoTransaction(what string) error {
	return query.NewError(fault.TransactionNone, what+" needs a transaction", "start one with BEGIN")
}

func errInTransaction(what string) error {
	return query.NewError(fault.TransactionActive, what+" cannot run in a transaction",
		"COMMIT first, and switch your driver to autocommit")
}

func (s *session) addSavepoint(ctx context.Context, name string) error {
	t := &s.txn
	switch {
	case !t.explicit:
		return errNoTransaction("SAVEPOINT")
	case len(t.savepoints) == MaxSavepoints:
		return query.NewError(fault.QueryLimit, fmt.Sprintf("the transaction has %d savepoints", MaxSavepoints),
			"RELEASE those that are no longer needed")
	}
	// Each savepoint keeps the settings of its time.
	earlier := savepoint{settings: defaultSettings}
	if len(t.savepoints) > 0 {
		earlier = t.savepoints[len(t.savepoints)-1]
	}
	totalBytes := earlier.totalBytes + savepointBytes + s.settings.bytesBeyond(earlier.settings)
	if totalBytes > uncountedSavepointBytes {
		if t.savepointMemory == nil {
			t.savepointMemory = memaccount.FromContext(ctx).Session().Open()
		}
		if err := t.savepointMemory.Resize(ctx, totalBytes); err != nil {
			return err
		}
	}
	s.lastSavepoint++
	t.savepoints = append(t.savepoints, savepoint{
		name: name, settings: s.settings, writes: t.writes.Savepoint(), queued: len(t.queued), declared: s.declared,
		number: s.lastSavepoint, writeSavepoint: t.writeSavepoint, early: len(t.early),
		preconditions: len(t.preconditions), audited: len(t.audited.events), totalBytes: totalBytes,
		reads: t.reads, redefined: slices.Clip(t.redefined), tableLocks: slices.Clip(t.tableLocks),
	})
	return nil
}

// LastSavepoint implements query.Session.
func (s *session) LastSavepoint() int { return s.lastSavepoint }

// findSavepoint returns the index of the newest savepoint with a name.
func (t *transaction) findSavepoint(name string) (int, error) {
	if !t.explicit {
		return 0, errNoTransaction("a savepoint")
	}
	for i, p := range slices.Backward(t.savepoints) {
		if p.name == name {
			return i, nil
		}
	}
	return 0, query.NewError(fault.SavepointUnknown, fmt.Sprintf("there is no savepoint %q", name), "")
}

func (t *transaction) releaseSavepoint(name string) error {
	i, err := t.findSavepoint(name)
	if err == nil {
		t.keepSavepoints(i)
	}
	return err
}

// keepSavepoints releases all but the n oldest savepoints.
func (t *transaction) keepSavepoints(n int) {
	for _, p := range t.savepoints[n:] {
		t.writes.ReleaseSavepoint(p.writes)
	}
	var keptBytes int64
	if n > 0 {
		keptBytes = t.savepoints[n-1].totalBytes
	}
	t.savepointMemory.Release(t.savepointMemory.Held() - keptBytes)
	t.savepoints = slices.Delete(t.savepoints, n, len(t.savepoints))
}

// rollbackTo restores a savepoint, and returns its number.
func (s *session) rollbackTo(ctx context.Context, name string) (int, error) {
	t := &s.txn
	i, err := t.findSavepoint(name)
	if err != nil {
		return 0, err
	}
	p := t.savepoints[i]
	t.keepSavepoints(i + 1)
	defer t.audited.rollBack(s.config.Audit, p.audited)
	t.writes.RollBackTo(p.writes)
	t.writeSavepoint, t.preconditions = p.writeSavepoint, t.preconditions[:p.preconditions]
	t.reads, t.redefined = t.reads.WithCopiesOf(p.reads), p.redefined
	s.useSettings(p.settings)
	s.closeCursors(p.declared)
	if err := s.restoreDefinitions(ctx, &t.savepoints[i]); err != nil {
		t.keepSavepoints(0) // their definitions are lost
		return 0, err
	}
	s.restoreTableLocks(ctx, &p)
	s.locks.EndTransaction(p.number)
	t.failed = false
	return p.number, nil
}

// restoreDefinitions returns to the definitions of the newest savepoint.
func (s *session) restoreDefinitions(ctx context.Context, p *savepoint) error {
	t := &s.txn
	if p.early >= len(t.early) {
		return s.requeue(ctx, t.queued[:p.queued])
	}
	s.revertDefinitions()
	if err := s.undoEarlyCommits(p.early); err != nil {
		t.audited.partial = true
		if len(p.requeued) > 0 { // some of them may still be in effect, and must not run twice
			return err
		}
		s.notice(codeOf(err), query.Diagnose(err)[0].Message)
	}

	// The first reversed commit may have had statements from before this savepoint, and before older ones.
	kept := p.requeued
	for i := range t.savepoints {
		if other := &t.savepoints[i]; other.early == p.early {
			other.queued, other.requeued = len(other.requeued), nil
		}
	}
	changes := relationChanges{touched: map[ident.Name]bool{}}
	for _, r := range t.reads {
		changes.touched[r.Name()] = true
	}
	if err := s.followDefinitions(ctx, changes); err != nil {
		return err
	}
	return s.requeue(ctx, kept)
}
