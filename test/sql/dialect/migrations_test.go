// SPDX-License-Identifier: Apache-2.0

package dialect

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

func TestMigrationsAreIsolated(t *testing.T) {
	node := nodes.NewWorkspace(t).Serve("--default-dialect=postgres")
	for name, test := range map[string]func(t *testing.T, first, second *pgclient.Conn){
		"constraints": testUncommittedConstraints,
		"conflicts":   testCommitKeepsOtherChanges,
		"inputs":      testQueuedStatementsKeepTheirInputs,
		"compatible":  testCompatibleChangesCommit,
		"retried":     testRetryAfterSavepoint,
		"temporary":   testTemporaryViewsOfOthers,
		"sequences":   testSequencesOutlastMigrations,
		"races":       testSequencesDuringCommits,
	} {
		t.Run(name, func(t *testing.T) {
			first := pgclient.CreateDatabase(t, node, name)
			test(t, first, pgclient.Connect(t, pgclient.URL(node, name)))
		})
	}
}

func TestNativeCommitKeepsOtherChanges(t *testing.T) {
	node, other, _ := twoSessions(t)
	other.Run("CREATE TABLE t (n int); CREATE TABLE versions (n int); CREATE VIEW v AS SELECT n FROM t")
	native := node.DialDomain("shop")
	for i, writes := range []bool{false, true} {
		native.Do("BEGIN; CREATE OR REPLACE VIEW v AS SELECT n FROM t WHERE n < 0")
		kept := fmt.Sprint("n > ", i)
		other.Run("CREATE OR REPLACE VIEW v AS SELECT n FROM t WHERE " + kept)
		if writes {
			native.Do("INSERT INTO versions VALUES (1)")
		}
		nodes.Contains(t, native.Refused("COMMIT"), "another transaction has changed VIEW v")
		nodes.Contains(t, other.Run("SHOW CREATE VIEW v"), kept)
	}
	other.Expect("SELECT count(*) FROM versions", "0")
}

func testUncommittedConstraints(t *testing.T, first, second *pgclient.Conn) {
	first.Run("CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 10 CONSTRAINT low CHECK (n >= 0))")
	second.Run("PREPARE add (int) AS INSERT INTO t (id) VALUES ($1) RETURNING n")
	first.Run(`BEGIN; SAVEPOINT before; ALTER TABLE t DROP CONSTRAINT low, ADD CHECK (n >= -9), ALTER n SET DEFAULT 99`)
	first.Expect("INSERT INTO t (id) VALUES (1) RETURNING n", "99")
	second.Expect("BEGIN; EXECUTE add (2)", "10") // a commit would wait for the migration
	second.ExpectError("INSERT INTO t VALUES (3, -5)", "23514")
	second.Run("ROLLBACK")
	first.Expect("ROLLBACK TO before; INSERT INTO t (id) VALUES (4) RETURNING n", "10")
	first.ExpectError("INSERT INTO t VALUES (5, -5)", "23514")
	first.Run("ROLLBACK")

	first.Run("CREATE TEMP TABLE own (id int, n int DEFAULT 1)")
	second.Run("CREATE TEMP TABLE own (id int, n int DEFAULT 2)")
	first.Expect("INSERT INTO own (id) VALUES (1) RETURNING n", "1")
	second.Expect("INSERT INTO own (id) VALUES (1) RETURNING n", "2")
}

func testCommitKeepsOtherChanges(t *testing.T, first, second *pgclient.Conn) {
	first.Run(`CREATE TABLE t (id int PRIMARY KEY, n int); CREATE TABLE versions (n int); CREATE INDEX old ON t (n);
		CREATE VIEW v AS SELECT * FROM t; CREATE SCHEMA crm`)
	const copies = "ALTER TABLE t ALTER n TYPE int"
	const definitions = "LIST TABLES WITH DEFINITIONS; LIST VIEWS WITH DEFINITIONS; LIST INDEXES; LIST EMITTERS"
	for _, c := range []struct{ open, meanwhile, state string }{
		{"ALTER TABLE t ADD c int DEFAULT 1", "CREATE OR REPLACE VIEW v AS SELECT * FROM t WHERE n > 0", "40001"},
		{"ALTER TABLE t ADD c int DEFAULT 1", "CREATE VIEW w AS SELECT * FROM t", "40001"},
		{"ALTER TABLE t ADD c int DEFAULT 1", "DROP VIEW w", "40001"},
		{copies, "DROP INDEX old", "40001"},
		{copies + "; INSERT INTO versions VALUES (1)", "CREATE INDEX new ON t (n)", "40001"},
		{copies, "COMMENT ON COLUMN t.n IS 'count'", "40001"},
		{copies, "CREATE EMITTER e FROM t TO FILE 't.ndjson' ENCODE JSON", "40001"},
		{"CREATE OR REPLACE VIEW v AS SELECT * FROM t", "COMMENT ON VIEW v IS 'all'", "40001"},
		{"DROP VIEW IF EXISTS w", "CREATE VIEW w AS SELECT n FROM t", "40001"},
		{"DROP VIEW w CASCADE", "CREATE VIEW x AS SELECT n FROM w", "40001"},
		{"DROP SCHEMA crm CASCADE", "CREATE TABLE crm.t (n int)", "40001"},
		{"DROP TABLE crm.t", "DROP TABLE crm.t; CREATE TABLE crm.t (n int)", "40001"},
		{"DROP VIEW w CASCADE", "DROP VIEW x; DROP EMITTER e", ""},
		{copies, "CREATE INDEX ON versions (n)", ""},
		{"SAVEPOINT s; " + copies + "; ROLLBACK TO s; CREATE TABLE u (n int)", "DROP INDEX new", ""},
	} {
		first.Run("BEGIN; " + c.open)
		second.Run(c.meanwhile)
		want := withoutStaged(second.Run(definitions))
		_, err := first.Try("COMMIT")
		if pgclient.State(err) != c.state {
			t.Fatalf("%s, while another runs %s: got %v, want the state %q", c.open, c.meanwhile, err, c.state)
		}
		if err != nil {
			nodes.Equal(t, withoutStaged(second.Run(definitions)), want)
		}
	}
	second.Expect("SELECT count(*) FROM versions", "0")

	// A statement that the conflict makes invalid also gets the state after which clients retry.
	first.Run("BEGIN; ALTER TABLE u RENAME n TO m")
	second.Run("CREATE VIEW y AS SELECT n FROM u")
	first.ExpectError("INSERT INTO u VALUES (1)", "40001")
}

// overlap creates the tables t and u and the views v and w in a new schema. It then runs a statement
// of the second session inside a transaction of the first, and returns the SQLSTATE of the commit.
func overlap(first, second *pgclient.Conn, schema int, open, meanwhile string) string {
	path := fmt.Sprint("SET search_path = s", schema)
	first.Run(fmt.Sprint("CREATE SCHEMA s", schema))
	first.Run(path)
	second.Run(path)
	first.Run(`CREATE TABLE t (a int, b int); CREATE TABLE u (n int);
		CREATE VIEW v AS SELECT n FROM u; CREATE VIEW w AS SELECT n FROM v`)
	first.Run("BEGIN; " + open)
	second.Run(meanwhile)
	_, err := first.Try("COMMIT")
	return pgclient.State(err)
}

func testQueuedStatementsKeepTheirInputs(t *testing.T, first, second *pgclient.Conn) {
	const readsTable = "CREATE OR REPLACE VIEW v AS SELECT a AS n FROM t"
	const replacesTable = "ALTER TABLE t RENAME TO old; CREATE TABLE t (a int, b int)"
	for i, c := range []struct{ open, meanwhile string }{
		{"DROP TABLE t CASCADE", readsTable},
		{readsTable + "; DROP TABLE t CASCADE", "CREATE VIEW x AS SELECT n FROM w"},
		{"CREATE VIEW x AS SELECT a FROM t", replacesTable},
		{"CREATE INDEX ON t (a)", replacesTable},
		{"ALTER TABLE t ADD c int", replacesTable},
		{"COMMENT ON TABLE t IS 'first'", replacesTable},
		{"CREATE VIEW x AS SELECT t.* FROM t", "ALTER TABLE t ADD c int"},
		{"CREATE VIEW x AS SELECT * FROM v", "CREATE OR REPLACE VIEW v AS SELECT n, 1 AS m FROM u"},
		{"CREATE VIEW x AS SELECT n FROM u WHERE EXISTS (SELECT 1 FROM t WHERE a = n)", "ALTER TABLE t ADD n int"},
		{"COMMENT ON COLUMN t.a IS 'first'", "COMMENT ON COLUMN t.a IS 'second'"},
	} {
		if state := overlap(first, second, i, c.open, c.meanwhile); state != "40001" {
			t.Errorf("%s, while another runs %s: got the state %q", c.open, c.meanwhile, state)
		}
	}
}

func testCompatibleChangesCommit(t *testing.T, first, second *pgclient.Conn) {
	const addsColumn = "ALTER TABLE t ADD c int"
	columnsOf := func(relation string) string {
		return "SELECT count(*) FROM pg_attribute WHERE attnum > 0 AND attrelid = '" + relation + "'::regclass"
	}
	for i, c := range []struct{ open, meanwhile, query, want string }{
		{
			"COMMENT ON COLUMN t.a IS 'x'", "COMMENT ON COLUMN t.b IS 'y'",
			"SELECT col_description('t'::regclass, 1) || col_description('t'::regclass, 2)", "xy",
		},
		{"COMMENT ON TABLE t IS 'x'", addsColumn, columnsOf("t"), "3"},
		{addsColumn, "CREATE INDEX kept ON t (a)", "SELECT count(*) FROM pg_indexes WHERE indexname = 'kept'", "1"},
		{addsColumn, "CREATE VIEW x AS SELECT * FROM t", columnsOf("x"), "2"},
		{"CREATE VIEW x AS SELECT a, count(*) FROM t GROUP BY a", addsColumn, columnsOf("x"), "2"},
	} {
		if state := overlap(first, second, i, c.open, c.meanwhile); state != "" {
			t.Fatalf("%s, while another runs %s: got the state %q", c.open, c.meanwhile, state)
		}
		second.Expect(c.query, c.want)
	}
}

func testRetryAfterSavepoint(_ *testing.T, first, second *pgclient.Conn) {
	const copies = "ALTER TABLE t ALTER n TYPE bigint"
	first.Run("CREATE TABLE t (n int); CREATE TABLE u (n int); INSERT INTO t VALUES (1)")
	first.Run("BEGIN; SAVEPOINT s; " + copies + "; ROLLBACK TO s")
	second.Run("UPDATE t SET n = 2")
	first.Expect(copies+"; COMMIT; SELECT n FROM t", "2")

	// A copy from before the savepoint would lack the write.
	first.Run("BEGIN; INSERT INTO u SELECT n FROM t; SAVEPOINT s; " + copies + "; ROLLBACK TO s")
	second.Run("UPDATE t SET n = 3")
	first.Run(copies + "; DROP TABLE t")
	first.ExpectError("COMMIT", "40001")
}

func testTemporaryViewsOfOthers(_ *testing.T, first, second *pgclient.Conn) {
	first.Run("CREATE TABLE t (a int); INSERT INTO t VALUES (1)")
	for i, column := range []string{"b int", "c int DEFAULT 3", "d serial"} {
		first.Run(fmt.Sprintf("CREATE TEMP VIEW v%d AS SELECT * FROM t", i))
		want := first.Run(fmt.Sprint("SELECT * FROM v", i))
		second.Run("ALTER TABLE t ADD " + column)
		first.Expect(fmt.Sprint("SELECT * FROM v", i), want)
	}
}

// withoutStaged returns the words of the lines of a report that are not about staged tables.
func withoutStaged(report string) string {
	var words []string
	for line := range strings.Lines(report) {
		if !strings.Contains(line, "pg_staged_") {
			words = append(words, strings.Fields(line)...)
		}
	}
	return strings.Join(words, " ")
}

func testSequencesOutlastMigrations(t *testing.T, first, second *pgclient.Conn) {
	const next, current = "SELECT nextval('t_id_seq')", "SELECT currval('t_id_seq')"
	first.Run("CREATE TABLE t (id serial, n int)")
	first.Expect("BEGIN; ALTER TABLE t ALTER n TYPE bigint; "+next, "1")
	second.Expect(next, "2")
	first.Expect("ALTER TABLE t ADD CHECK (n > 0); INSERT INTO t (n) VALUES (1) RETURNING id", "3")
	second.Run("SELECT setval('t_id_seq', 100)")
	first.Expect("COMMIT; "+current, "3")
	second.Expect(next, "101")

	first.Expect("BEGIN; ALTER TABLE t ALTER n TYPE int; "+next, "102")
	first.Expect("ROLLBACK; "+current, "102")
	first.Expect("BEGIN; ALTER TABLE t ALTER id RESTART WITH 500; "+next, "500")
	second.Expect(next, "103")
	first.Expect("ALTER TABLE t ALTER n TYPE int; COMMIT; "+next, "501")
	first.Expect("BEGIN; TRUNCATE t RESTART IDENTITY; ALTER TABLE t ALTER n TYPE bigint; "+next, "1")
	second.Expect(next, "502")
	first.Expect("COMMIT; "+next, "2")
}

// testSequencesDuringCommits takes values while the table is replaced again and again.
func testSequencesDuringCommits(t *testing.T, first, second *pgclient.Conn) {
	first.Run("CREATE TABLE t (id serial, n int)")
	done := make(chan struct{})
	var migrations sync.WaitGroup
	defer migrations.Wait()
	migrations.Go(func() {
		defer close(done)
		for i := range soak.Count(5, 200) {
			if _, err := first.Try(fmt.Sprint("ALTER TABLE t ALTER n TYPE int USING ", i)); err != nil {
				t.Error(err)
			}
		}
	})
	for last := 0; ; {
		value := nodes.Must(strconv.Atoi(second.Run("SELECT nextval('t_id_seq')")))
		if value <= last {
			t.Fatalf("the sequence returns %d after %d", value, last)
		}
		last = value
		select {
		case <-done:
			return
		default:
		}
	}
}
