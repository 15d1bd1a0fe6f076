// SPDX-License-Identifier: Apache-2.0

// Package postgres is the PostgreSQL connector. Its source reads a logical replication slot, and its sink
// inserts the VALUES of an emitter into a table.
//
// The sink's result equals inserting the rows one by one, in order. Where the table allows it, many rows go
// into one COPY or INSERT, encoded straight from their Arrow columns. If such a statement fails because
// of its data, it is rolled back and bisected under savepoints until the bad row stands alone.
package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/connectors/database"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// openTimeout is shorter than the host's own, so that the error names the server.
	openTimeout = 8 * time.Second
	// planLifetime bounds how long a new trigger or constraint goes unnoticed. A change of a column's
	// type is noticed at once.
	planLifetime = 10 * time.Second
	// A transaction starts no further chunk after transactionTime, so that a slow table makes progress
	// before its attempt times out.
	transactionTime = time.Second
	// maxSavepoints stays below the 64 subtransactions that the server caches for each session.
	maxSavepoints = 60
	// maxRejections ends an attempt early, so that its answer fits into a frame.
	maxRejections = 1 << 13
)

// Connector returns the PostgreSQL connector.
func Connector() sdk.Connector {
	all := &pools{Disconnect: disconnect}
	sources := &database.Sources{Identify: identifySource}
	stalls, diverged := new(sync.Map), new(sync.Map)
	return sdk.Connector{
		Descriptor: bundled.Postgres(),
		Describe:   describeSource,
		Checksum:   checksumTable,
		Source:     func() sdk.Source { return &source{stalls: stalls, diverged: diverged} },
		Sink:       func() sdk.Sink { return &sink{pools: all, sources: sources} },
	}
}

// sink writes the rows of one emitter. After any failure that is not a row's, it has the host open a
// new sink, which reads the secrets and the table again.
type sink struct {
	pools   *pools
	sources *database.Sources
	guard   *database.LoopGuard
	pool    *database.Pool[*pgconn.PgConn]
	config  *pgconn.Config
	target  *target
	lease   interface{ Check() error } // an *sdk.Lease
	lockKey int64
	lockSQL string
	log     *slog.Logger

	warnings *sdk.Warnings
	// wanted is nil without CREATE IF MISSING.
	wanted      *descriptor.TargetTable
	alteration  *database.Alteration
	formerTypes *database.FormerTypes

	plan    *plan
	types   []uint32 // of the columns when plan was made
	expires osclock.Deadline
	writer  writer
	bulk    bulkLoader
	rows    []int32

	chunk chunkSizer
	// careful is set while rows are being rejected; chunks are then written under savepoints.
	careful bool
	// mayWriteJointly is set until writeJointly has seen the changes of the current attempt.
	mayWriteJointly bool

	// warnedOfPending is set from a warning about pending rows until none is left.
	warnedOfPending    bool
	nextPendingWarning osclock.Deadline

	// tokens is nil unless the emitter has MODE EXACTLY ONCE.
	tokens *tokenTable
	// staging is borrowed from the pool from the first Publish until CommitToken, and is otherwise nil.
	// Its open transaction holds the staged rows.
	staging    *pgconn.PgConn
	stagedRows int
}

func (s *sink) Open(ctx context.Context, r sdk.SinkRequest) (err error) {
	r, err = withColumnNames(r)
	if err != nil {
		return err
	}
	if s.config, err = configure(r.Client); err == nil {
		s.target, err = newTarget(r)
	}
	if err != nil {
		return sdk.Definitive(err)
	}
	s.lease, s.lockKey = r.Environment.Lease, lockKey(r.ID)
	s.lockSQL = lockQuery(s.lockKey, r.ExactlyOnce)
	s.log = r.Environment.Log
	if r.ExactlyOnce {
		s.tokens = newTokenTable(r)
	}
	s.pool = s.pools.Join(r.Pool)
	s.warnings, s.wanted = r.Warnings, r.Target
	s.guard = s.sources.NewGuard(r)
	s.formerTypes = database.NewFormerTypes(s.target.table, r.Warnings)
	s.alteration = s.newAlteration(r)
	ctx, cancel := osclock.WithTimeout(ctx, openTimeout)
	defer cancel()
	return database.RetryWhileInUse(ctx, func(ctx context.Context) error { return s.prepareTable(ctx, r) })
}

// prepareTable applies CREATE IF MISSING, and validates the table.
func (s *sink) prepareTable(ctx context.Context, r sdk.SinkRequest) error {
	if r.Target != nil { // the table must be created even if no row follows
		if err := s.pool.Reserve(ctx); err != nil {
			return s.failure(err)
		}
	} else if !s.pool.TryReserve() {
		return nil // a full pool is not a failure; the first transaction checks the table
	}
	err := s.pool.Use(ctx, s.connect, func(conn *pgconn.PgConn) error {
		if r.Target != nil {
			if err := s.checkLoop(ctx, conn); err != nil {
				return err
			}
			if err := database.Swap(ctx, swapper{conn, r.Target}, r); err != nil {
				return err
			}
			if err := createMissing(ctx, conn, r); err != nil {
				return err
			}
			if err := database.CopyDefinitions(ctx, swapper{conn, r.Target}, r); err != nil {
				return err
			}
		}
		if _, err := s.target.columns(ctx, conn); err != nil {
			return err
		}
		return s.showFirstWarnings(ctx, conn)
	})
	if err != nil {
		return s.failure(err)
	}
	return nil
}

// showFirstWarnings reports what the first transaction would, because that can come long after Open.
func (s *sink) showFirstWarnings(ctx context.Context, conn *pgconn.PgConn) error {
	if s.target.updating {
		security, err := s.target.readRowSecurity(ctx, conn)
		if err != nil {
			return err
		}
		s.warnOfHiddenRows(security)
	}
	if err := s.warnOfMoneyFormat(ctx, conn); err != nil {
		return err
	}
	if s.alteration == nil {
		return nil
	}
	_, err := s.outdatedColumns(ctx, conn)
	return err
}

func (s *sink) failure(err error) error {
	if errors.Is(err, sdk.ErrTokenMismatch) {
		return err
	}
	if sdk.IsTargetError(err) || errors.Is(err, database.ErrTableInUse) {
		return fmt.Errorf("PostgreSQL at %s: %w", address(s.config), err)
	}
	return fmt.Errorf("PostgreSQL at %s: %s", address(s.config), cause(err))
}

func (s *sink) Close() error {
	s.alteration.Close()
	if s.staging != nil {
		s.pool.Discard(s.staging)
	}
	if s.pool != nil {
		s.pool.Leave()
	}
	return nil
}

func (s *sink) Publish(ctx context.Context, p sdk.Payloads, a *sdk.Answers) error {
	if s.staging == nil { // ALTER TABLE would wait for that transaction
		if err := s.alteration.Wait(ctx); err != nil {
			return err
		}
	}
	defer s.writer.release()
	s.mayWriteJointly = s.target.updating && len(s.target.keyNames) > 0
	if s.tokens != nil {
		if err := s.stage(ctx, p, a); err != nil {
			return s.failure(err)
		}
		return nil
	}
	deadline := osclock.After(transactionTime)
	for next, rejections := 0, 0; next < p.Len() && rejections < maxRejections; {
		if err := s.pool.Reserve(ctx); err != nil {
			return s.failure(err)
		}
		t := transaction{sink: s, payloads: p, end: next}
		err := s.pool.Use(ctx, s.connect, func(conn *pgconn.PgConn) error {
			if err := s.checkLoop(ctx, conn); err != nil {
				return err
			}
			t.conn = conn
			return t.run(ctx)
		})
		if err != nil {
			return sdk.Reopen(s.failure(err))
		}
		rejected, _ := t.answer(next, a)
		rejections += rejected
		next = t.end
		// Other changes may be waiting behind a slow retry, and a restart of the emitter behind any attempt.
		if t.answeredAhead || s.target.updating && next > 0 && deadline.Left() <= 0 {
			break
		}
	}
	return nil
}

// transaction writes a prefix of the unanswered payloads.
type transaction struct {
	*sink
	conn     *pgconn.PgConn
	payloads sdk.Payloads
	// end is the first payload that is neither written nor rejected.
	end int
	// rejected holds reasons by payload. They count only after the commit, because a conflict may be
	// with a row of this transaction.
	rejected map[int]string
	// nulled has the answers for the payloads that are written without a value or with doubt, unless they
	// are rejected.
	nulled map[int]string
	// diagnosed holds the errors for which the table has been found not to be at fault. The value
	// is true if their rows are skipped rather than rejected.
	diagnosed map[errorKind]bool
	// mayHavePolicies means that the table has row security, or is a view.
	mayHavePolicies bool
	// hasPending means that nervix_pending may have rows of the table.
	hasPending bool
	// storedPending means that this transaction has added some.
	storedPending bool
	// skipped has the payloads that need no statement.
	skipped map[int]bool

	// writtenJointly has the payloads that writeJointly has written. answeredAhead is set if some lie
	// beyond end. Answers must ascend, so that ends the attempt.
	writtenJointly map[int32]bool
	answeredAhead  bool
	// dependenciesUnknown means that writeJointly failed on some value. It then gets another try with
	// the conflicting payloads: those that were rejected because of another row.
	dependenciesUnknown bool
	conflicting         []int32
}

// start begins the transaction and brings the plan up to date.
func (t *transaction) start(ctx context.Context) error {
	if t.target.probeSQL == "" { // Open found no free connection
		if _, err := t.target.columns(ctx, t.conn); err != nil {
			return err
		}
	}
	types, err := t.begin(ctx)
	if err != nil {
		return err
	}
	if t.plan == nil || !slices.Equal(types, t.types) || t.expires.Left() <= 0 {
		if t.tokens != nil {
			if err := requireAtomicCommits(ctx, t.conn, t.target.table); err != nil {
				return err
			}
		}
		t.plan, err = t.target.plan(ctx, t.conn)
		t.types, t.expires = types, osclock.After(planLifetime)
		if err == nil && t.formerTypes.Any() { // the user may have altered them
			_, err = t.outdatedColumns(ctx, t.conn)
		}
	}
	if err != nil {
		return err
	}
	t.warnings.Set("key", t.target.parsedKeyWarning(t.plan))
	return t.refreshRowSecurity(ctx)
}

// run writes the payloads up to the new t.end, and commits them unless the sink has tokens. It leaves
// t.end unchanged and returns nil if it had to roll back in order to start over with savepoints.
func (t *transaction) run(ctx context.Context) error {
	if inTransaction(t.conn) {
		t.careful = true // a rollback must not reach the rows that are already staged
	} else {
		began := osclock.Mono()
		if err := t.start(ctx); err != nil {
			return err
		}
		t.chunk.started(osclock.Mono().Sub(began))
	}
	if err := t.lockPending(ctx); err != nil {
		return err
	}
	t.writer.bind(t.plan, t.payloads)
	rows, end := t.candidates()
	hasSavepoint := t.careful
	left, err := t.write(ctx, rows)
	if err == nil && t.dependenciesUnknown {
		err = t.writeJointly(ctx, t.conflicting)
	}
	if err == nil {
		err = t.retryPending(ctx)
	}
	if len(left) > 0 {
		end = int(left[0])
	}
	if err == nil && t.storedPending {
		untried := func(row int32) bool { return int(row) >= end && !t.writtenJointly[row] }
		err = t.reportPending(ctx, slices.DeleteFunc(rows, untried))
	}
	switch {
	case rowError(err) && !hasSavepoint:
		t.careful = true
		return t.exec(ctx, "ROLLBACK")
	case err != nil:
	case t.tokens == nil:
		err = t.commit(ctx)
	case hasSavepoint:
		err = t.exec(ctx, "RELEASE chunk") // each nested savepoint would hold a lock
	}
	if err != nil {
		return err
	}
	t.end = end
	return nil
}

func inTransaction(conn *pgconn.PgConn) bool { return conn.TxStatus() != 'I' }

func (t *transaction) reject(row int, reason string) {
	if t.rejected == nil {
		t.rejected = map[int]string{}
	}
	if t.rejected[row] == "" {
		t.rejected[row] = reason
	}
}

// candidates rejects the payloads that cannot be encoded and returns the other unanswered ones
// before end.
func (t *transaction) candidates() (rows []int32, end int) {
	for i := range t.plan.columns {
		t.validateValue(i)
	}
	t.rows = t.rows[:0]
	nulled := 0
	for end = t.end; end < t.payloads.Len() && end-t.end-len(t.rows)+nulled < maxRejections; end++ {
		if t.nulled != nil && t.nulled[end] != "" {
			nulled++
		}
		if (t.rejected == nil || t.rejected[end] == "") && (t.skipped == nil || !t.skipped[end]) {
			t.rows = append(t.rows, int32(end))
		}
	}
	return t.rows, end
}

// write inserts or rejects a prefix of rows, chunk by chunk, and returns the rest.
//
// A failed chunk is bisected. The chunk size halves with each failure and doubles with each quick
// success, so it follows the distance between bad rows, and the rows sent stay proportional to the rows.
func (t *transaction) write(ctx context.Context, rows []int32) (left []int32, err error) {
	if t.careful {
		if err := t.exec(ctx, "SAVEPOINT chunk"); err != nil {
			return nil, err
		}
	}
	deadline, savepoints, failed := osclock.After(transactionTime), 0, false
	suspects := 0 // rows[:suspects] contains a row that fails
	for total := len(rows); len(rows) > 0 && (len(rows) == total || deadline.Left() > 0 && savepoints < maxSavepoints); {
		n := min(t.chunk.size(), len(rows))
		if suspects > 0 {
			n = (suspects + 1) / 2
		}
		began := osclock.Mono()
		err := t.writeChunk(ctx, rows[:n])
		if t.needsReinsert(err, rows[:n]) {
			failed = true
			err = t.reinsertChunk(ctx, rows[:n])
		}
		switch {
		case suspects > 0:
		case err == nil:
			t.chunk.written(n, osclock.Mono().Sub(began))
		default:
			t.chunk.failed(n)
		}
		done := n
		switch {
		case err == nil && !t.careful:
		case err == nil:
			savepoints, err = savepoints+1, t.exec(ctx, "RELEASE chunk; SAVEPOINT chunk")
		case !t.careful || !rowError(err):
			return nil, err
		case t.mayWriteJointly:
			t.mayWriteJointly, failed = false, true
			err = t.exec(ctx, "ROLLBACK TO chunk")
			if err == nil {
				err = t.writeJointly(ctx, rows)
			}
			rows = slices.DeleteFunc(slices.Clone(rows), func(row int32) bool { return t.writtenJointly[row] })
			done, total = 0, len(rows)
			deadline = osclock.After(transactionTime)
		default:
			suspects, failed = n, true
			if n == 1 {
				err = t.rejectOrFail(ctx, int(rows[0]), err)
			} else {
				done, err = 0, t.exec(ctx, "ROLLBACK TO chunk")
			}
		}
		if err != nil {
			return nil, err
		}
		rows, suspects = rows[done:], max(suspects-done, 0)
	}
	t.careful = failed
	return rows, nil
}

// answerTo returns "" for a payload that was written as it is.
func (t *transaction) answerTo(row int) string { return cmp.Or(t.rejected[row], t.nulled[row]) }

// answer reports the payloads [from, t.end) and those that were written jointly. It returns the number
// of rejections, and of the payloads that the transaction has stored in either table.
func (t *transaction) answer(from int, a *sdk.Answers) (rejections, stored int) {
	p := t.payloads
	report := func(first, end int) {
		reason := t.answerTo(first)
		if reason == "" {
			a.Delivered(p.ID(first), p.ID(end-1))
		} else {
			a.Rejected(p.ID(first), p.ID(end-1), reason)
			rejections++
		}
		if t.rejected[first] == "" || reason == descriptor.Deferred {
			stored += end - first
		}
	}
	// Consecutive payloads that were stored in the same table share an answer.
	for row := from + 1; row < t.end && len(t.rejected)+len(t.nulled) > 0; row++ {
		if reason := t.answerTo(row); reason != t.answerTo(from) || reason != "" && reason != descriptor.Deferred {
			report(from, row)
			from = row
		}
	}
	if from < t.end {
		report(from, t.end)
	}
	for row := t.end; row < p.Len() && t.writtenJointly != nil; row++ {
		if t.writtenJointly[int32(row)] {
			report(row, row+1)
			t.answeredAhead = true
		}
	}
	return rejections, stored
}
