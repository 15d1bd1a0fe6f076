// SPDX-License-Identifier: Apache-2.0

package dialect

import (
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// twoSessions returns a node, and two connections to a database of PostgreSQL's dialect on it.
func twoSessions(t *testing.T) (node *nodes.Node, first, second *pgclient.Conn) {
	node = nodes.NewWorkspace(t).Serve("--default-dialect=postgres")
	first = pgclient.CreateDatabase(t, node, "shop")
	return node, first, pgclient.Connect(t, pgclient.URL(node, "shop"))
}

// listAllTables also shows an administrator the temporary and staged ones.
const listAllTables = "LIST TABLES WITH DEFINITIONS"

// awaitCleanUp waits until the database has no temporary or staged table.
func awaitCleanUp(t *testing.T, conn *pgclient.Conn) {
	t.Helper()
	nodes.Eventually(t, "the cleanup", func() bool { return !strings.Contains(conn.Run(listAllTables), "pg_") })
}

func TestConcurrentTransactions(t *testing.T) {
	_, first, second := twoSessions(t)
	first.Run("CREATE TABLE t (id serial PRIMARY KEY, name text UNIQUE, n int)")
	first.Run("INSERT INTO t (name) VALUES ('a'), ('b')")
	const lock = "SELECT * FROM t WHERE id = 1 FOR UPDATE"
	for _, c := range []struct{ open, meanwhile, state string }{
		{"INSERT INTO t (name) VALUES ('c')", "INSERT INTO t (name) VALUES ('c')", "40001"},
		{"INSERT INTO t (name) VALUES ('d')", "UPDATE t SET name = 'd' WHERE id = 2", "40001"},
		{"INSERT INTO t (name) VALUES ('e'), (NULL)", "INSERT INTO t (name) VALUES ('f'), (NULL)", ""},
		{lock, "UPDATE t SET n = 1 WHERE id = 1", "40001"},
		{lock, "BEGIN; " + lock + "; COMMIT", "40001"},
		{lock, "UPDATE t SET n = 2 WHERE id = 2", ""},
		{"ALTER TABLE t ADD seen boolean NOT NULL DEFAULT false", "INSERT INTO t (n) VALUES (4)", ""},
		{"ALTER TABLE t ALTER n TYPE bigint", "SELECT * FROM t", ""},
	} {
		first.Run("BEGIN; " + c.open)
		second.Run(c.meanwhile)
		if _, err := first.Try("COMMIT"); pgclient.State(err) != c.state {
			t.Errorf("%s, while another runs %s: got %v, want the state %q", c.open, c.meanwhile, err, c.state)
		}
	}
	second.Expect("SELECT string_agg(name, '' ORDER BY name), sum(n) FROM t", "acdef|7")

	const create = "CREATE TABLE IF NOT EXISTS raced (n int); INSERT INTO raced VALUES "
	first.Run("BEGIN; " + create + "(1)")
	second.Run(create + "(2)")
	_, _ = first.Try("COMMIT") // it fails
	second.Expect("SELECT n FROM raced", "2")

	first.Run("BEGIN; CREATE TABLE fresh AS SELECT 1 AS n; CREATE TEMP TABLE own (n int); DROP TABLE t")
	second.Expect("SELECT tablename FROM pg_tables WHERE tablename IN ('fresh', 'own', 't')", "t")
	first.Run("COMMIT")
	second.Expect("SELECT tablename FROM pg_tables WHERE tablename IN ('fresh', 'own', 't')", "fresh")
	nodes.NoError(t, first.Close(t.Context()))
	awaitCleanUp(t, second)
}

func TestTemporaryTablesArePrivate(t *testing.T) {
	w := nodes.NewWorkspace(t)
	node := w.Serve("--default-dialect=postgres")
	owner, other := pgclient.CreateDatabase(t, node, "shop"), pgclient.Connect(t, pgclient.URL(node, "shop"))
	owner.Run("CREATE TEMP TABLE own AS SELECT 1 AS n")
	name := owner.Run("SELECT pg_my_temp_schema()::regnamespace") + ".own"
	for _, sql := range []string{
		"SELECT * FROM @", "INSERT INTO @ VALUES (2)", "DELETE FROM @", "TRUNCATE @", "SUBSCRIBE @", "ALTER TABLE @ RENAME n TO m",
		"CREATE VIEW v AS SELECT * FROM @", "CREATE TEMP VIEW v AS SELECT * FROM @", "ALTER TABLE @ RENAME TO public.mine",
		"EXPLAIN ANALYZE SELECT * FROM @",
	} {
		if _, err := other.Try(strings.ReplaceAll(sql, "@", name)); pgclient.State(err) != "0A000" {
			t.Errorf("%s: got %v, want the state 0A000", sql, err)
		}
	}
	owner.Expect("SELECT n FROM "+name, "1")
}

// The node is killed at several points of a commit, which a second session observes.
func TestKillLeavesAllOrNothing(t *testing.T) {
	node, conn, observer := twoSessions(t)
	conn.Run("CREATE TABLE versions (id serial, n int); CREATE TABLE data AS SELECT 0 AS n")
	conn.Run("INSERT INTO versions (n) VALUES (0)")
	const newest = "SELECT max(n) FROM versions"
	for round := range soak.Count(3, 30) {
		version := strconv.Itoa(round + 1)
		conn.Run("BEGIN; DROP TABLE data; CREATE TABLE data AS SELECT " + version + " AS n")
		conn.Run("INSERT INTO versions (n) VALUES (" + version + ")")
		var commit sync.WaitGroup
		commit.Go(func() { _, _ = conn.Try("COMMIT") }) // the kill interrupts it
		hasRows := func() bool { return observer.Run(newest) == version }
		reached := []func() bool{
			func() bool { return true },
			func() bool { return strings.Contains(observer.Run(listAllTables), "pg_commit_") || hasRows() },
			hasRows,
		}[round%3]
		nodes.Eventually(t, "the step of the commit", func() bool {
			for range 200 { // a pause would miss the step
				if reached() {
					return true
				}
			}
			return false
		})
		node.Kill()
		commit.Wait()

		node = node.Restart()
		conn, observer = pgclient.Connect(t, pgclient.URL(node, "shop")), pgclient.Connect(t, pgclient.URL(node, "shop"))
		awaitCleanUp(t, conn)
		conn.Expect("SELECT n FROM data", conn.Run(newest))
	}
	conn.Expect("SELECT count(*) FROM versions WHERE id <> n + 1", "0")
}

// The test sets up what a session leaves behind if it fails between its two commits.
func TestRecoveryFollowsTheMarker(t *testing.T) {
	w := nodes.NewWorkspace(t)
	node := w.Serve("--default-dialect=postgres")
	for name, c := range map[string]struct{ markerKey, meanwhile, want string }{
		"committed": {"1", "SELECT 1", "moved"},
		"undecided": {"2", "SELECT 1", ""},
		"restarted": {"1", "STOP; CREATE TABLE other (n int); START", "moved,other"},
	} {
		observer := pgclient.CreateDatabase(t, node, name)
		owner, queuer := pgclient.Connect(t, pgclient.URL(node, name)), pgclient.Connect(t, pgclient.URL(node, name))
		owner.Run("CREATE TEMP TABLE own (n int)")
		prefix := strings.Replace(owner.Run("SELECT pg_my_temp_schema()::regnamespace"), "temp", "staged", 1)

		w.Exec(name, "CREATE TABLE "+prefix+"_1.t (n int)")
		queuer.Run("BEGIN; ALTER TABLE " + prefix + "_1.t RENAME TO public.moved")
		id := regexp.MustCompile(`[0-9a-f-]{36}`).FindString(queuer.Run("DESCRIBE TRANSACTION FORMAT JSON"))
		marker := prefix + `_2."pg_commit_` + id + `"`
		w.Exec(name, "CREATE TABLE "+marker+" (id int PRIMARY KEY, committed boolean)")
		owner.Run("INSERT INTO " + marker + " VALUES (" + c.markerKey + ", true)")
		queuer.Run("DROP TABLE " + marker)

		// Until the transaction has ended, neither a conflicting definition nor a query of its table returns.
		observer.Run("SET statement_timeout = 200")
		for _, sql := range []string{"CREATE TABLE moved (other int)", "SELECT * FROM moved"} {
			_, err := observer.Try(sql)
			if state := pgclient.State(err); state != "40003" { // the timeout can interrupt an attempt
				nodes.Equal(t, state, "57014")
			}
		}
		observer.Run("RESET statement_timeout")
		for sql := range strings.SplitSeq(c.meanwhile, ";") {
			observer.Run(sql)
		}

		nodes.NoError(t, owner.Close(t.Context()))
		awaitCleanUp(t, observer)
		tables := observer.Run("SELECT left(tablename, 9) FROM pg_tables WHERE schemaname = 'public' ORDER BY 1")
		nodes.Equal(t, strings.ReplaceAll(tables, "\n", ","), c.want)
	}
}

func TestSearchPathStartsWithTheSchemaOfTheUser(t *testing.T) {
	node, conn, _ := twoSessions(t)
	user := node.Credentials().User
	conn.Run(`CREATE SCHEMA "` + user + `"; CREATE TABLE t (n int)`)
	conn.Expect("SELECT schemaname FROM pg_tables WHERE tablename = 't'", user)
}
