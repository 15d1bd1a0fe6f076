// SPDX-License-Identifier: Apache-2.0

package dialect

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// The forms of the drawn statements. Each # becomes a digit from 1 to 3, and each @ a new number.
var (
	migrationForms = []string{
		"ALTER TABLE t ADD c# int",
		"ALTER TABLE t ADD c# int DEFAULT # CHECK (n < 9#)",
		"ALTER TABLE t ADD c# int NOT NULL DEFAULT #",
		"ALTER TABLE t ALTER c# SET NOT NULL",
		"ALTER TABLE t ALTER c# DROP NOT NULL",
		"ALTER TABLE t DROP c#",
		"ALTER TABLE t RENAME c# TO c#",
		"ALTER TABLE t ALTER n SET DEFAULT #",
		"ALTER TABLE t DROP CONSTRAINT IF EXISTS low, ADD CONSTRAINT low CHECK (n > -#)",
		"ALTER TABLE t ALTER c# TYPE bigint",
		"CREATE OR REPLACE VIEW v# AS SELECT id, n FROM t WHERE n >= #",
		"DROP VIEW IF EXISTS v#",
		"CREATE INDEX i# ON t (n)",
		"DROP INDEX IF EXISTS i#",
		"COMMENT ON TABLE t IS '@'",
		"COMMENT ON COLUMN t.n IS '@'",
		"COMMENT ON VIEW v# IS '@'",
	}
	writeForms = []string{
		"INSERT INTO t (id) VALUES (-@) RETURNING n",
		"INSERT INTO t (id, n) VALUES (-@, -#)",
		"INSERT INTO versions VALUES (@)",
	}
	sequenceForms = []string{"SELECT nextval('t_id_seq')", "SELECT setval('t_id_seq', @000)"}
	// outsideForms run only outside the open transaction, because their effect depends on when they run.
	outsideForms = []string{
		"INSERT INTO t DEFAULT VALUES RETURNING id, n",
		"UPDATE t SET n = n + # WHERE id < 0",
		"CREATE VIEW whole AS SELECT * FROM t",
		"DROP VIEW whole",
		"EXECUTE add (-@)",
	}
)

// observations show all that the drawn statements can change.
var observations = []string{
	"SELECT * FROM t ORDER BY id",
	"SELECT * FROM versions ORDER BY 1",
	"SELECT * FROM v1 ORDER BY id", "SELECT * FROM v2 ORDER BY id", "SELECT * FROM v3 ORDER BY id",
	"SELECT * FROM whole ORDER BY id",
	"SELECT attname::text FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0 AND NOT attisdropped ORDER BY attnum",
	`SELECT relname::text, obj_description(oid, 'pg_class'), col_description(oid, 2) FROM pg_class
		WHERE relnamespace = 'public'::regnamespace ORDER BY 1`,
	"SELECT nextval('t_id_seq')",
}

// An interleaving runs a transaction in one session of ours, and single statements in another meanwhile.
//
// PostgreSQL would make more of those wait for its locks. So it gets them at once, and gets the transaction when that
// has committed here. This is the only order that fits what both sessions have seen. Changes of sequences
// are never rolled back, so it gets them at once from both sessions.
type interleaving struct {
	*rand.Rand
	pair
	t *testing.T
	// open is the session of the transaction.
	open *pgclient.Conn
	// numbers counts the replacements of @.
	numbers int
	// history has the statements so far, for the report of a failure.
	history []string
}

// A step is a statement of the open transaction.
type step struct {
	sql string
	got answer
	// undone means that a ROLLBACK TO has followed it.
	undone bool
}

func TestConcurrentMigrationsEqualPostgreSQL(t *testing.T) {
	p := newPair(t)
	x := &interleaving{pair: p, t: t, open: pgclient.Connect(t, p.ours.Config().ConnString())}
	commits, rounds := 0, 0
	for seed := range soak.Seeds(2, 40) {
		x.Rand, x.history = rand.New(rand.NewPCG(seed, 0)), []string{"-- seed " + strconv.FormatUint(seed, 10)}
		p.run(`DROP TABLE IF EXISTS t, versions CASCADE; CREATE TABLE versions (n int);
			CREATE TABLE t (id serial PRIMARY KEY, n int DEFAULT 1 CONSTRAINT low CHECK (n > -1), c1 int)`)
		p.run("CREATE VIEW v1 AS SELECT id, n FROM t; CREATE INDEX i1 ON t (n); INSERT INTO t (n) VALUES (1), (2), (3)")
		p.run("DEALLOCATE ALL; PREPARE add (int) AS INSERT INTO t (id) VALUES ($1) RETURNING n")
		for range 10 {
			rounds++
			if x.round() {
				commits++
			}
			for _, sql := range observations {
				x.compare(p.ours, sql)
			}
		}
	}
	t.Logf("%d of %d transactions have committed", commits, rounds)
	if commits < rounds/4 {
		t.Error("too few transactions commit to show anything")
	}
}

func (x *interleaving) draw(forms ...[]string) string {
	list := forms[x.IntN(len(forms))]
	var sql strings.Builder
	for _, r := range list[x.IntN(len(list))] {
		switch r {
		case '#':
			sql.WriteString(strconv.Itoa(1 + x.IntN(3)))
		case '@':
			x.numbers++
			sql.WriteString(strconv.Itoa(x.numbers))
		default:
			sql.WriteRune(r)
		}
	}
	return sql.String()
}

// round runs one transaction, and reports whether it has committed.
func (x *interleaving) round() bool {
	x.inTransaction("BEGIN")
	var steps []step
	// disturbed is set once the other session has changed rows or definitions.
	disturbed := false
	for range 1 + x.IntN(3) {
		s := step{sql: x.draw(migrationForms, migrationForms, writeForms), undone: x.IntN(5) == 0}
		x.inTransaction("SAVEPOINT s")
		s.got = x.inTransaction(s.sql)
		if s.undone || s.got.err != nil {
			x.inTransaction("ROLLBACK TO s")
		}
		steps = append(steps, s)

		switch x.IntN(5) {
		case 0:
			x.compare(x.ours, x.draw(sequenceForms))
		case 1:
			if !disturbed { // the transaction may be doomed, and then fails early
				x.compare(x.open, x.draw(sequenceForms))
			}
		case 2, 3:
			succeeded := x.compareUnlessLocked(x.draw(migrationForms, migrationForms, writeForms, outsideForms))
			disturbed = disturbed || succeeded
		}
	}
	if x.IntN(6) == 0 {
		x.inTransaction("ROLLBACK")
		return false
	}
	if err := x.inTransaction("COMMIT").err; err != nil {
		if !disturbed {
			x.fail("COMMIT fails without a conflict: %v", err)
		}
		return false
	}
	x.replay(steps, disturbed)
	return true
}

// replay runs the steps of a committed transaction on PostgreSQL.
func (x *interleaving) replay(steps []step, disturbed bool) {
	x.theirs.Run("BEGIN")
	for _, s := range steps {
		if disturbed && (s.undone || s.got.err != nil) { // its outcome belongs to an earlier state
			continue
		}
		x.theirs.Run("SAVEPOINT s")
		want := ask(x.t, x.theirs, s.sql)
		x.check(s.sql, s.got, want)
		if s.undone || want.err != nil {
			x.theirs.Run("ROLLBACK TO s")
		}
	}
	x.theirs.Run("COMMIT")
}

func (x *interleaving) inTransaction(sql string) answer {
	x.history = append(x.history, "first:  "+sql)
	return ask(x.t, x.open, sql)
}

// compare runs a statement in a session of ours and on PostgreSQL, and reports whether it has succeeded.
func (x *interleaving) compare(conn *pgclient.Conn, sql string) bool {
	switch {
	case conn == x.open:
		x.history = append(x.history, "first:  "+sql)
	case !slices.Contains(observations, sql) || slices.Contains(sequenceForms, sql):
		x.history = append(x.history, "second: "+sql)
	}
	got := ask(x.t, conn, sql)
	x.check(sql, got, ask(x.t, x.theirs, sql))
	return got.err == nil
}

// compareUnlessLocked is compare for a statement of the second session that may wait for the open transaction.
func (x *interleaving) compareUnlessLocked(sql string) bool {
	x.history = append(x.history, "second: "+sql)
	x.ours.Run("SET lock_timeout = 20")
	got := ask(x.t, x.ours, sql)
	x.ours.Run("RESET lock_timeout")
	if pgclient.State(got.err) == lockTimedOut {
		x.compare(x.ours, x.draw([]string{"SELECT setval('t_id_seq', @000)"})) // it may have taken a number
		return false
	}
	x.check(sql, got, ask(x.t, x.theirs, sql))
	return got.err == nil
}

func (x *interleaving) check(sql string, got, want answer) {
	if (got.err == nil) != (want.err == nil) || !slices.Equal(got.values, want.values) {
		x.fail("%s: got %v, want %v", sql, got, want)
	}
}

func (x *interleaving) fail(format string, arguments ...any) {
	x.t.Log(strings.Join(x.history, "\n"))
	x.t.Fatalf(format, arguments...)
}
