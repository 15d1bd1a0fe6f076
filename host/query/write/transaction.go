// SPDX-License-Identifier: Apache-2.0

package write

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/exec"
	"github.com/nervix-go/nervix/host/registry"
)

// A Log commits transactions.
type Log interface {
	// Commit returns once readers see the epoch of the outcome, whose verdict is Accepted, Conflict,
	// TableChanged or Staged. After an error other than fault.WriteUncertain, nothing is committed.
	Commit(ctx context.Context, d *registry.Domain, tx writelog.Transaction) (writelog.Outcome, error)
}

// A Transaction buffers the writes of a session to one domain. The zero value is empty. It must end
// with Commit or Discard. Its memory counts for the session of the account in the context of its first write.
// It is not safe for concurrent use.
type Transaction struct {
	// domain is the revision that the last write has read.
	domain *registry.Domain
	// buffers has one element for each table. It is replaced, never modified.
	buffers []buffer
	// file is nil before the first write.
	file *spillFile
	// bytes and rows measure all changes, including those that later ones have replaced.
	bytes int
	rows  int64
	large largeRows
	// newRows counts the rows with a provisional hidden key.
	newRows int64
	// restarted has the sequences of TRUNCATE .. RESTART IDENTITY. It is replaced, never modified.
	restarted []writelog.SequenceChange
	// copies has the sequences of the tables that replace others. It is replaced, never modified.
	copies []sequenceCopy
}

// Empty reports whether there is nothing to commit.
func (tx *Transaction) Empty() bool { return len(tx.buffers) == 0 }

// Discard empties the transaction, and frees its temporary file.
func (tx *Transaction) Discard() {
	tx.file.release()
	*tx = Transaction{}
}

// Savepoint returns a copy that later writes do not affect. It keeps its changes in memory until it is passed
// to ReleaseSavepoint, or the transaction ends.
func (tx *Transaction) Savepoint() Transaction {
	addUsers(1, tx.buffers...)
	return *tx
}

// ReleaseSavepoint frees the changes that only a savepoint has.
func (tx *Transaction) ReleaseSavepoint(savepoint Transaction) {
	addUsers(-1, savepoint.buffers...)
	if tx.file != nil {
		tx.file.trim()
	}
}

// RollBackTo undoes the writes since a savepoint, which stays valid.
func (tx *Transaction) RollBackTo(savepoint Transaction) {
	if savepoint.file == nil {
		tx.Discard()
	}
	undone := *tx
	*tx = savepoint.Savepoint()
	tx.ReleaseSavepoint(undone)
}

// Retain keeps the overlays of a transaction that is not empty readable until release is called.
func (tx *Transaction) Retain() (release func()) {
	file, buffers := tx.file, tx.buffers
	file.others.Add(1)
	addUsers(1, buffers...)
	return func() {
		addUsers(-1, buffers...)
		file.release()
	}
}

// Execute evaluates a statement and buffers its changes. After an error the transaction is unchanged.
// snapshot must pin s.Relations, and must not be an overlay. The result does not depend on it.
func (tx *Transaction) Execute(
	ctx context.Context, s *Statement, snapshot query.Snapshot, call query.Call,
) (query.Result, error) {
	input, err := s.start(ctx, call)
	if err != nil {
		return query.Result{}, err
	}
	return tx.execute(ctx, s, snapshot, call, input)
}

// start checks a call, and reads all input of a COPY, so that it can be evaluated more than once.
func (s *Statement) start(ctx context.Context, call query.Call) (*batchList, error) {
	switch {
	case s.domain.Status != registry.Running:
		return nil, query.NewError(fault.DomainStopped, "domain "+string(s.domain.Name)+" is stopped",
			"tables change only while their domain runs; START it first")
	case len(call.Arguments) < len(s.parameters):
		return nil, query.NewError(fault.QueryParameter, fmt.Sprintf("there is no value for $%d", len(s.parameters)), "")
	case s.command != copyCommand:
		return nil, nil
	case call.Input == nil:
		return nil, query.NewError(fault.SQLUnsupported, "this client sends no rows for COPY", "use INSERT")
	}
	return call.Input.(*KeptInput).read(ctx, s.copyFields, call)
}

func (tx *Transaction) execute(
	ctx context.Context, s *Statement, snapshot query.Snapshot, call query.Call, input *batchList,
) (query.Result, error) {
	overlaid, err := tx.Overlay(s.domain, s.graph, snapshot, s.relations)
	if err != nil {
		return query.Result{}, err
	}
	for _, t := range s.targets {
		if snapshot.Epoch(t.name()) == 0 {
			return query.Result{}, query.NewError(fault.QueryInterrupted, t.String()+" has no epoch to write to yet",
				"DESCRIBE TABLE names what delays it")
		}
	}
	tx.domain = s.domain
	if tx.file == nil {
		tx.file = newSpillFile(ctx, call.SpillBytes)
	}
	defer tx.file.endStatement()
	if s.command == truncateCommand {
		for _, t := range s.targets {
			tx.store(buffer{table: t, truncated: cmp.Or(tx.bufferOf(t).truncated, snapshot.Epoch(t.name()))})
			if s.restartsIdentity {
				tx.restartSequences(t)
			}
		}
		return query.Result{Command: s.command}, nil
	}

	t := s.targets[0]
	x := &execution{
		Statement: s, ctx: exec.WithStatementTime(ctx), snapshot: overlaid, arguments: call.Arguments, table: t,
		epoch: snapshot.Epoch(t.name()), earlier: tx.bufferOf(t), earlierBytes: tx.bytes, newRows: tx.newRows,
		file: tx.file, earlierRows: tx.rows, removed: newLayer(tx.file), written: newLayer(tx.file),
		moved: newRowList(t.fields, tx.file), returned: newRowList(t.fields, tx.file),
		returnedLimit: cmp.Or(call.MaxReturnedBytes, maxReturnedBytes),
		transaction:   tx, committed: snapshot, displaced: newLayer(tx.file), drawn: call.Drawn, large: tx.large,
	}
	result, err := x.run(input)
	if err != nil || result.Affected == 0 {
		return result, err
	}
	b := x.earlier.with(x.removed).with(x.written)
	if err := tx.file.failure(); err != nil {
		closeRows(result)
		return query.Result{}, err
	}
	b.overwritten += x.overwritten
	b.locked, b.restored = b.locked || s.onlyLocks, b.restored || s.command == restoreCommand
	tx.store(b)
	tx.bytes, tx.newRows = x.size(), x.newRows
	tx.rows += result.Affected
	tx.large = x.large
	return result, nil
}

// bufferOf returns the writes to a table so far.
func (tx *Transaction) bufferOf(t *table) buffer {
	for _, b := range tx.buffers {
		if b.table.ID == t.ID {
			return b
		}
	}
	return buffer{table: t}
}

func (tx *Transaction) store(b buffer) {
	others := slices.DeleteFunc(slices.Clone(tx.buffers), func(old buffer) bool { return old.table.ID == b.table.ID })
	tx.replaceBuffers(append(others, b))
}

func (tx *Transaction) replaceBuffers(buffers []buffer) {
	addUsers(1, buffers...)
	addUsers(-1, tx.buffers...)
	tx.buffers = buffers
}

// current returns the definition that a written table has in a later revision, or nil if it is dropped.
func (tx *Transaction) current(d *registry.Domain, graph *model.Graph, t *table) *ast.CreateTable {
	if !sameLog(d, tx.domain) {
		return nil
	}
	return SameTable(graph, t.definition)
}

// sameLog reports whether two revisions have the same write log. The second must have one.
func sameLog(a, b *registry.Domain) bool {
	key := registry.Key{Kind: ident.KindExpander, Name: ast.WriteLogName}
	log := a.Definitions.At(key)
	return a.Name == b.Name && log != nil && log.Created == b.Definitions.At(key).Created
}

// FollowDefinitions adapts the buffered writes after the session itself has changed definitions: they
// follow renames and added columns, and vanish with their table. Any other such change fails the transaction.
func (tx *Transaction) FollowDefinitions(d *registry.Domain, graph *model.Graph) error {
	if tx.file != nil {
		defer tx.file.endStatement()
	}
	var buffers []buffer
	for _, b := range tx.buffers {
		def := tx.current(d, graph, b.table)
		if def == nil {
			continue
		}
		if def.Revision() != b.table.Revision {
			return errTableChanged(b.table.name())
		}
		converted, err := b.convert(findTable(graph, def.DefName()))
		if err != nil {
			return err
		}
		buffers = append(buffers, converted)
	}
	tx.replaceBuffers(buffers)
	tx.detachSequences(func(sequenceCopy) bool { return true }) // their fence has been committed
	return nil
}

// Commit makes the writes and the fence durable, and returns once every later query sees the writes. It
// empties the transaction in any case. After an error other than fault.WriteUncertain, nothing is committed.
func (tx *Transaction) Commit(ctx context.Context, log Log, fence Fence) error {
	_, settlePoint := tx.keepOverwritten(ctx, log)
	conflict, err := tx.commit(ctx, log, writelog.Transaction{}, fence)
	settlePoint(conflict)
	tx.Discard()
	return err
}

// commit adds the writes and the fence to a request and sends it. conflict reports whether err is a lost
// conflict.
func (tx *Transaction) commit(
	ctx context.Context, log Log, request writelog.Transaction, fence Fence,
) (conflict bool, _ error) {
	request.Sequences = tx.restarted
	d := tx.domain
	if tx.Empty() {
		if fence.Empty() {
			return false, nil
		}
		d = fence.reads[0].domain
	}
	for _, b := range tx.buffers {
		request.Tables = append(request.Tables,
			writelog.TableWrites{Table: b.table.LoggedTable, Name: b.table.name(), Truncated: b.truncated})
	}
	if err := fence.addTo(&request, d); err != nil {
		return false, err
	}
	outcome, err := tx.send(ctx, log, d, request)
	if err != nil || outcome.Verdict == writelog.Accepted {
		return false, err
	}
	rejected := request.Tables[outcome.Table]
	if outcome.Verdict == writelog.TableChanged {
		return false, errTableChanged(rejected.Name)
	}
	return true, errConflict(rejected, outcome)
}

// errConflict explains the verdict writelog.Conflict on a table.
func errConflict(w writelog.TableWrites, outcome writelog.Outcome) error {
	table := "TABLE " + string(w.Name)
	message := "another transaction has changed rows of " + table + " since this one read them"
	switch {
	case outcome.Forgotten:
		message = "the writes to " + table + " can no longer be checked for conflicts, " +
			"because the write log has restarted, or too much was written since the transaction began"
	case w.Copied != 0:
		message = table + " cannot be dropped or renamed, because another transaction has written to it " +
			"since this one read it"
	}
	return query.NewError(fault.WriteConflict, message, "run the transaction again")
}

const (
	// reserveAfter is how long a statement loses conflicts before it reserves its tables.
	reserveAfter = 250 * time.Millisecond
	// reserveMargin is added to twice the duration of its last attempt.
	reserveMargin = time.Second
)

// Autocommit executes and commits a statement that is alone in its transaction. After a conflict it
// evaluates the statement again at a newer epoch, until it succeeds, ctx ends, or it turns out to take
// longer than other writers can be made to wait.
func Autocommit(ctx context.Context, s *Statement, store query.Store, log Log, call query.Call) (query.Result, error) {
	input, err := s.start(ctx, call)
	if err != nil {
		return query.Result{}, err
	}
	var retry uint64
	var tx Transaction
	defer tx.Discard()
	for began := osclock.Mono(); ; {
		attemptAt := osclock.Mono()
		snapshot, err := store.Snapshot(ctx, s.domain, s.relations, query.ReadOptions{})
		if err != nil {
			return query.Result{}, err
		}
		tx.Discard()
		result, err := tx.execute(ctx, s, snapshot, call, input)
		snapshot.Release()
		if tx.Empty() { // the statement has failed, or changes no row
			if retry != 0 {
				releaseReservation(ctx, log, s.domain, retry)
			}
			return result, err
		}

		// A statement that keeps losing takes a nonzero ID. If it loses again, the log reserves its
		// tables under that ID, for long enough to evaluate it once more. One that takes a restore point
		// for each attempt does not wait for that.
		kept, settlePoint := tx.keepOverwritten(ctx, log)
		now := osclock.Mono()
		outlastsReservation := retry != 0 && now.Sub(attemptAt) > writelog.MaxReservation
		if retry == 0 && (kept || now.Sub(began) >= reserveAfter) {
			retry = rand.Uint64() | 1
		}
		request := writelog.Transaction{Retry: retry, Reserve: 2*now.Sub(attemptAt) + reserveMargin}
		if outlastsReservation { // another attempt would lose too
			request.Reserve = 0
		}
		conflict, err := tx.commit(ctx, log, request, Fence{})
		settlePoint(conflict)
		if err == nil {
			return result, nil
		}
		closeRows(result)
		if !conflict || outlastsReservation {
			return query.Result{}, err
		}
	}
}

// releaseReservation lets other writers continue after a statement has ended without a commit.
func releaseReservation(ctx context.Context, log Log, d *registry.Domain, retry uint64) {
	ctx, cancel := osclock.WithTimeout(context.WithoutCancel(ctx), reserveMargin)
	defer cancel()
	_, _ = log.Commit(ctx, d, writelog.Transaction{Retry: retry}) // otherwise it expires
}

func errTableChanged(name ident.Name) error {
	return query.NewError(fault.QueryInterrupted, "TABLE "+string(name)+" was altered or dropped during the transaction",
		"run the transaction again")
}
