// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"bytes"
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// tokenTable accesses one emitter's row in nervix_commits.
type tokenTable struct {
	name    string // quoted, and with the same schema qualifier as the emitter's table
	emitter []byte
	// known is the token that this sink last read or committed.
	known []byte
}

// allBinary selects the binary format for all parameters or results of a statement.
var allBinary = []int16{1}

func newTokenTable(r sdk.SinkRequest) *tokenTable {
	path := descriptor.SplitTableName(r.Options["table"])
	path[len(path)-1] = "nervix_commits"
	return &tokenTable{name: quoteAll(path, "."), emitter: []byte(r.ID)}
}

// read returns the stored token, or nil if there is none.
func (t *tokenTable) read(ctx context.Context, conn *pgconn.PgConn) ([]byte, error) {
	sql := "SELECT token FROM " + t.name + " WHERE emitter = $1"
	result := conn.ExecParams(ctx, sql, [][]byte{t.emitter}, nil, nil, allBinary).Read()
	if len(result.Rows) == 0 {
		return nil, result.Err
	}
	return result.Rows[0][0], result.Err
}

// readOrCreate is like read, but creates a missing table. It must run outside a transaction.
func (t *tokenTable) readOrCreate(ctx context.Context, conn *pgconn.PgConn) ([]byte, error) {
	const undefinedTable = "42P01"
	token, err := t.read(ctx, conn)
	if sqlState(err) != undefinedTable {
		return token, err
	}
	create := "CREATE TABLE " + t.name + " (emitter text PRIMARY KEY, token bytea NOT NULL)"
	createErr := conn.Exec(ctx, create).Close()
	token, err = t.read(ctx, conn) // also succeeds if another emitter created the table first
	if sqlState(err) == undefinedTable && createErr != nil {
		return nil, fmt.Errorf("cannot create the table for MODE EXACTLY ONCE: %s; run %s, "+
			"and grant SELECT, INSERT and UPDATE on it", cause(createErr), create)
	}
	return token, err
}

// swap replaces previous with next in the open transaction, or returns sdk.ErrTokenMismatch. A competing
// transaction waits for the row's lock, and then evaluates its condition against the new token.
func (t *tokenTable) swap(ctx context.Context, conn *pgconn.PgConn, previous, next []byte) error {
	sql := "INSERT INTO " + t.name + " (emitter, token) VALUES ($1, $2) ON CONFLICT (emitter) DO NOTHING"
	parameters := [][]byte{t.emitter, next}
	if len(previous) > 0 {
		sql = "UPDATE " + t.name + " SET token = $2 WHERE emitter = $1 AND token = $3"
		parameters = append(parameters, previous)
	}
	result := conn.ExecParams(ctx, sql, parameters, nil, allBinary, nil).Read()
	if result.Err == nil && result.CommandTag.RowsAffected() != 1 {
		return sdk.ErrTokenMismatch
	}
	return result.Err
}

// unsafeTablesQuery finds an unlogged or foreign table among $1 and its partitions.
const unsafeTablesQuery = `
SELECT oid::regclass::text, relkind FROM pg_catalog.pg_class
WHERE (relpersistence = 'u' OR relkind = 'f') AND oid IN (
  SELECT pg_catalog.to_regclass($1) UNION SELECT relid FROM pg_catalog.pg_partition_tree(pg_catalog.to_regclass($1)))
LIMIT 1`

// requireAtomicCommits fails if a crash of the server could separate the rows of a table from their token.
func requireAtomicCommits(ctx context.Context, conn *pgconn.PgConn, table string) error {
	result := conn.ExecParams(ctx, unsafeTablesQuery, [][]byte{[]byte(table)}, nil, nil, nil).Read()
	if len(result.Rows) == 0 {
		return result.Err
	}
	name, kind := result.Rows[0][0], string(result.Rows[0][1])
	if kind == "f" {
		return fmt.Errorf("%s is a foreign table, which commits separately from the token of MODE EXACTLY ONCE; "+
			"connect to its server directly, or use MODE ACK", name)
	}
	return fmt.Errorf("%s is unlogged, so a crash of the server would erase rows that MODE EXACTLY ONCE has "+
		"committed; run ALTER TABLE %[1]s SET LOGGED, or use MODE ACK", name)
}

// Token implements sdk.Committer.
func (s *sink) Token(ctx context.Context, _ []byte) ([]byte, error) {
	ctx, cancel := osclock.WithTimeout(ctx, openTimeout)
	defer cancel()
	if err := s.pool.Reserve(ctx); err != nil {
		return nil, s.failure(err)
	}
	err := s.pool.Use(ctx, s.connect, func(conn *pgconn.PgConn) (err error) {
		if err := requireAtomicCommits(ctx, conn, s.target.table); err != nil {
			return err
		}
		s.tokens.known, err = s.tokens.readOrCreate(ctx, conn)
		return err
	})
	if err != nil {
		return nil, s.failure(err)
	}
	return s.tokens.known, nil
}

// borrowStaging sets s.staging if it is nil.
func (s *sink) borrowStaging(ctx context.Context) (err error) {
	if s.staging != nil {
		return nil
	}
	if err := s.pool.Reserve(ctx); err != nil {
		return err
	}
	s.staging, err = s.pool.Borrow(ctx, s.connect)
	return err
}

func (s *sink) releaseStaging() {
	s.pool.Release(s.staging)
	s.staging, s.stagedRows = nil, 0
}

// stage writes a prefix of the payloads and leaves the transaction open. It returns after about
// transactionTime, because an attempt that timed out would lose all staged rows.
func (s *sink) stage(ctx context.Context, p sdk.Payloads, a *sdk.Answers) error {
	if err := s.borrowStaging(ctx); err != nil {
		return err
	}
	deadline := osclock.After(transactionTime)
	for next, rejections := 0, 0; next < p.Len() && rejections < maxRejections && deadline.Left() > 0; {
		t := transaction{sink: s, conn: s.staging, payloads: p, end: next}
		if err := t.run(ctx); err != nil {
			return err
		}
		// A former owner's commit may have arrived since Token. Its rows would make these ones
		// duplicate keys, which must not be reported as rejected.
		if len(t.rejected) > 0 {
			token, err := s.tokens.read(ctx, s.staging)
			if err != nil {
				return err
			}
			if !bytes.Equal(token, s.tokens.known) {
				return sdk.ErrTokenMismatch
			}
		}
		rejected, stored := t.answer(next, a)
		rejections += rejected
		s.stagedRows += stored
		next = t.end
		if t.answeredAhead {
			break
		}
	}
	if s.stagedRows > 0 {
		return nil
	}
	// No commit has to follow, so the transaction must not keep its locks.
	if err := s.staging.Exec(ctx, "ROLLBACK").Close(); err != nil {
		return err
	}
	s.releaseStaging()
	return nil
}

// CommitToken implements sdk.Committer.
func (s *sink) CommitToken(ctx context.Context, previous, next []byte) error {
	if err := s.commitStaged(ctx, previous, next); err != nil {
		return s.failure(err)
	}
	s.tokens.known = next
	s.releaseStaging()
	return nil
}

func (s *sink) commitStaged(ctx context.Context, previous, next []byte) error {
	if err := s.borrowStaging(ctx); err != nil {
		return err
	}
	t := transaction{sink: s, conn: s.staging}
	if s.stagedRows == 0 {
		if err := t.start(ctx); err != nil {
			return err
		}
	}
	if err := s.tokens.swap(ctx, t.conn, previous, next); err != nil {
		return err
	}
	return t.commit(ctx)
}
