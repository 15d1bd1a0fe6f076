// SPDX-License-Identifier: Apache-2.0

package changes

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

const beginRepeatable = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM ids"

// The readers that need every commit must learn that their queue has overflowed, even if its commits
// cancel each other.
func TestReadersOfMergedCommits(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.Write("guests/g.wasm", string(nodes.ReadFile(t, "../../../wasm/guest/testdata/c_passthrough.wasm")))
	f.Exec("d", "CREATE RESOURCE guests; UPLOAD RESOURCE guests VERSION 'guests'")
	f.Script(
		`CREATE FUNCTION f RETURNS TABLE (op VARCHAR NOT NULL, n BIGINT)
			LANGUAGE WASM USING RESOURCE guests VERSION LATEST FILE 'g.wasm'`,
		"CREATE TABLE ids (id BIGINT)",
		"CREATE TABLE other (id BIGINT)",
		"CREATE VIEW pairs AS SELECT sum((a.id + b.id >= 0)::INT)::BIGINT AS n FROM ids a, ids b",
		"CREATE MATERIALIZED VIEW audit AS FROM f(CHANGES(pairs))",
		"CREATE MATERIALIZED VIEW direct AS FROM f(CHANGES((FROM ids WHERE id = 2000)))",
		"SELECT count(*) FROM audit, direct",
		"INSERT INTO ids VALUES (0)",
	)
	connect := func(script string) *pgclient.Conn {
		conn := pgclient.Connect(t, pgclient.URL(f.Node, "d"))
		conn.Run(script)
		return conn
	}
	marked := func(view string) bool { return strings.Contains(f.Do("DESCRIBE VIEW "+view).Text, "\nincomplete: ") }
	const subscribe = "BEGIN; DECLARE c CURSOR FOR SUBSCRIBE pairs; FETCH 2 c"
	strict, stale := connect(subscribe), connect("SET consistency = stale; "+subscribe)
	reader := connect("SELECT 1")

	f.Do("INSERT INTO ids SELECT i FROM range(1, 1300) r(i)")
	reader.Run(beginRepeatable)
	f.Script("INSERT INTO other VALUES (1)", "INSERT INTO other VALUES (2)")
	nodes.Contains(t, reader.Run("SELECT n FROM pairs"), "1690000")
	reader.Run("COMMIT")
	nodes.Contains(t, strict.Run("FETCH 2 c"), "1690000")
	stale.Run("FETCH 2 c")
	nodes.Contains(t, f.view("audit"), "1690000")
	nodes.Equal(t, marked("audit"), false)

	f.Do("INSERT INTO ids SELECT i FROM range(2000, 60000) r(i)")
	reader.Run(beginRepeatable)
	f.Do("DELETE FROM ids WHERE id >= 2000")
	for range epoch.MaxQueuedTargets / 2 {
		f.Script("INSERT INTO ids VALUES (-5)", "DELETE FROM ids WHERE id = -5")
	}
	reader.ExpectError("SELECT n FROM pairs", "40001")
	strict.ExpectError("FETCH 2 c", "53200")
	f.Do("INSERT INTO ids VALUES (1300)")
	// The view can catch up before the last of those commits, so results with and without -5 may come first.
	for change := stale.Run("FETCH 2 c"); !strings.Contains(change, "|1692601\n"); change = stale.Run("FETCH 2 c") {
		if !strings.Contains(change, "|1692590\n") && !strings.Contains(change, "|1690000\n") {
			t.Fatalf("no commit has this result: %s", change)
		}
	}
	nodes.Equal(t, marked("audit"), true)
	nodes.Equal(t, f.view("(SELECT count(*) AS n FROM direct)"), "n=2")
	nodes.Equal(t, marked("direct"), false)
}

// A restart, or a new reader of the view, merges the commits that were queued, although no other follows.
func TestQueuedCommitsMergeInAChange(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.Write("guests/g.wasm", string(nodes.ReadFile(t, "../../../wasm/guest/testdata/c_passthrough.wasm")))
	f.Exec("d", "CREATE RESOURCE guests; UPLOAD RESOURCE guests VERSION 'guests'")
	const pairs = "SELECT sum((a.id + b.id >= 0)::INT)::BIGINT AS n FROM ids a, ids b"
	f.Script(
		`CREATE FUNCTION f RETURNS TABLE (op VARCHAR NOT NULL, n BIGINT)
			LANGUAGE WASM USING RESOURCE guests VERSION LATEST FILE 'g.wasm'`,
		"CREATE TABLE ids (id BIGINT)",
		"CREATE VIEW pairs AS "+pairs,
		"CREATE MATERIALIZED VIEW audit AS FROM f(CHANGES(("+pairs+")))",
		"INSERT INTO ids VALUES (0)",
		"SELECT count(*) FROM audit",
	)
	subscriber := pgclient.Connect(t, pgclient.URL(f.Node, "d"))
	subscriber.Run("BEGIN; DECLARE c CURSOR FOR SUBSCRIBE pairs; FETCH 2 c")

	f.Script(
		"INSERT INTO ids SELECT i FROM range(1, 60000) r(i)",
		"DELETE FROM ids WHERE id > 1",
		"CREATE VIEW total AS SELECT count(*) AS n FROM pairs, audit",
	)
	nodes.Equal(t, f.view("pairs"), "n=4")
	subscriber.ExpectError("FETCH 2 c", "53200")
	f.view("audit")
	nodes.Contains(t, f.Do("DESCRIBE VIEW audit").Text, "\nincomplete: ")
}

// Each view counts the negative IDs, in a way that makes it lag.
func TestSubscriberOfALaggingViewGetsEachCommit(t *testing.T) {
	t.Parallel()
	const ranked = "(SELECT id, rank() OVER (ORDER BY id) - 1 AS n FROM ids)"
	const negative = "(SELECT count(*) AS n FROM ids WHERE id < 0)"
	f := start(t)
	for _, c := range []struct {
		rows  int
		query string
	}{
		{12000, "SELECT n FROM " + ranked + " WHERE id = 0"},
		{12000, "SELECT 2 * r.n - c.n AS n FROM " + ranked + " r, " + negative + " c WHERE r.id = 0"},
		{2000, "SELECT sum((a.id < 0 AND b.id = 0)::INT) AS n FROM ids a, ids b"},
		{100, "SELECT sum((levenshtein(repeat(id::TEXT, 600), repeat('x', 1000)) * id < 0)::INT) AS n FROM ids"},
	} {
		f.Script("CREATE TABLE ids (id BIGINT PRIMARY KEY)", "INSERT INTO ids VALUES (0)", "CREATE VIEW v AS "+c.query)
		subscriber := pgclient.Connect(t, pgclient.URL(f.Node, "d"))
		subscriber.Run("BEGIN; DECLARE c CURSOR FOR SUBSCRIBE v; FETCH 1 c")
		f.Do(fmt.Sprintf("INSERT INTO ids SELECT i FROM range(1, %d) r(i)", c.rows))
		for id := range 4 {
			f.Do(fmt.Sprintf("INSERT INTO ids VALUES (%d)", -1-id))
		}
		f.Do("DELETE FROM ids WHERE id = -4")
		nodes.Equal(t, f.view("v"), "n=3")
		nodes.Equal(t, fetchValues(subscriber, 5), "1 2 3 4 3")
		f.Do("DROP TABLE ids CASCADE")
	}
}

// A slow function makes v lag. Meanwhile other views come and go, and a ranking that v reads begins to lag too.
func TestSubscriberGetsEachCommitWhileMoreFallsBehind(t *testing.T) {
	t.Parallel()
	const slow = "sum((levenshtein(repeat(s.id::TEXT, 600), repeat('x', 1000)) < 0)::INT)"
	f := start(t)
	for _, query := range []string{
		"SELECT r.n + s.n AS n FROM ranked r, (SELECT " + slow + " AS n FROM slow s) s WHERE r.id = 0",
		"SELECT max(r.n) + " + slow + " AS n FROM ranked r JOIN slow s ON r.id = s.id",
	} {
		f.Script("CREATE TABLE ids (id BIGINT PRIMARY KEY)", "INSERT INTO ids SELECT i FROM range(12000) r(i)",
			"CREATE TABLE slow (id BIGINT PRIMARY KEY)", "INSERT INTO slow VALUES (0)",
			"CREATE VIEW ranked AS SELECT id, rank() OVER (ORDER BY id) - 1 - id AS n FROM ids",
			"CREATE VIEW v AS "+query)
		subscriber := pgclient.Connect(t, pgclient.URL(f.Node, "d"))
		subscriber.Run("BEGIN; DECLARE c CURSOR FOR SUBSCRIBE v; FETCH 1 c")
		f.Script(
			"INSERT INTO slow SELECT i FROM range(1, 100) r(i)",
			"INSERT INTO ids VALUES (-1)",
			"INSERT INTO ids VALUES (-2)",
			"CREATE VIEW total AS SELECT count(*) AS n FROM ids",
			"INSERT INTO ids VALUES (-3)",
			"DROP VIEW total",
			"DELETE FROM ids WHERE id = -3",
		)
		nodes.Equal(t, f.view("v"), "n=2")
		nodes.Equal(t, fetchValues(subscriber, 4), "1 2 3 2")
		f.Script("DROP TABLE ids CASCADE", "DROP TABLE slow")
	}
}

// fetchValues returns the next new values of the cursor c, which subscribes to a view with one column.
func fetchValues(subscriber *pgclient.Conn, count int) string {
	var values []string
	for len(values) < count {
		row := strings.Split(subscriber.Run("FETCH 1 c"), "|")
		if op := row[1]; op == "insert" || op == "update" {
			values = append(values, row[2])
		}
	}
	return strings.Join(values, " ")
}
