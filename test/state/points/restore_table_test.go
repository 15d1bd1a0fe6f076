// SPDX-License-Identifier: Apache-2.0

package points

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

var takenPoint = regexp.MustCompile(`restore point '(auto-\d+)' was taken`)

// pointBefore runs statements in the database d, and returns the point that their notice names, or "".
func pointBefore(t *testing.T, n *nodes.Node, sql string) string {
	t.Helper()
	if match := takenPoint.FindStringSubmatch(noticesOf(t, n, "d", sql)); match != nil {
		return match[1]
	}
	return ""
}

// restoreTable returns the number of rows that RESTORE TABLE has changed.
func restoreTable(t *testing.T, c *pgclient.Conn, table, point string) int64 {
	t.Helper()
	tag, err := c.Exec(t.Context(), "RESTORE TABLE "+table+" FROM RESTORE POINT '"+point+"'")
	if err != nil {
		t.Fatal(err)
	}
	return tag.RowsAffected()
}

func TestRestoreTableWritesTheDifferences(t *testing.T) {
	t.Parallel()
	inBothDialects(t, nodes.Start(t, nodes.Options{}), func(t *testing.T, c *pgclient.Conn, _ string) {
		c.Run(`CREATE TABLE keyed (id BIGINT GENERATED ALWAYS AS IDENTITY PRIMARY KEY, code TEXT UNIQUE, x DOUBLE PRECISION);
			CREATE TABLE bag (s TEXT, x DOUBLE PRECISION); CREATE VIEW counts AS SELECT s, count(*) AS n FROM bag GROUP BY s`)
		c.Run(`INSERT INTO keyed (code, x) VALUES ('a', 1), ('b', 2), (NULL, 'NaN'), ('d', NULL), ('e', 5), ('f', 6);
			DELETE FROM keyed WHERE id = 6;
			INSERT INTO bag VALUES ('a', 1), ('a', 1), ('a', 1), (NULL, NULL), (NULL, NULL), ('n', 'NaN'), ('z', 0)`)
		const keyed, bag = "SELECT * FROM keyed ORDER BY id", "SELECT * FROM bag ORDER BY s; SELECT * FROM counts ORDER BY s"
		keyedRows, bagRows := c.Run(keyed), c.Run(bag)
		c.Run("CREATE RESTORE POINT 'p'")

		// Two rows swap their unique values, and a new one takes that of a deleted row.
		c.Run(`UPDATE keyed SET code = CASE code WHEN 'a' THEN 'b' ELSE 'a' END WHERE id <= 2;
			DELETE FROM keyed WHERE id = 5; INSERT INTO keyed (code) VALUES ('e')`)
		nodes.Equal(t, restoreTable(t, c, "keyed", "p"), 4)
		c.Expect(keyed, keyedRows)
		c.Expect("INSERT INTO keyed (code) VALUES ('g') RETURNING id", "8")
		c.Run("TRUNCATE keyed RESTART IDENTITY")
		nodes.Equal(t, restoreTable(t, c, "keyed", "p"), 5)
		c.Expect("INSERT INTO keyed (code) VALUES ('g') RETURNING id", "7")
		restoreTable(t, c, "keyed", c.Run("SELECT name FROM nervix.restore_points WHERE reason = 'before TRUNCATE keyed'"))
		c.Expect("INSERT INTO keyed (code) VALUES ('h') RETURNING id", "9")

		c.Run("DELETE FROM bag WHERE s = 'a'; INSERT INTO bag VALUES ('a', 1), (NULL, NULL), ('n', 'NaN'), ('new', 2)")
		changed := c.Run(bag)
		c.Expect("BEGIN; RESTORE TABLE bag FROM RESTORE POINT 'p'; SELECT count(*) FROM bag; ROLLBACK", "7")
		c.Expect(bag, changed)
		nodes.Equal(t, restoreTable(t, c, "bag", "p"), 5)
		c.Expect(bag, bagRows)

		// The restore has a point of its own.
		restoreTable(t, c, "bag", c.Run("SELECT name FROM nervix.restore_points WHERE reason = 'before RESTORE TABLE bag'"))
		c.Expect(bag, changed)

		const copyHint = "AS other FROM RESTORE POINT 'p'"
		expectFailure(t, c, "RESTORE TABLE counts FROM RESTORE POINT 'p'", "RESTORE VIEW")
		c.Run("ALTER TABLE keyed ADD COLUMN note TEXT")
		expectFailure(t, c, "RESTORE TABLE keyed FROM RESTORE POINT 'p'", "gained the column `note`", copyHint)
		c.Run("DROP TABLE keyed")
		expectFailure(t, c, "RESTORE TABLE keyed FROM RESTORE POINT 'p'", "does not exist", copyHint)

		// The constraints are those of today.
		c.Run("DROP TABLE bag CASCADE")
		for columns, state := range map[string]string{
			"s TEXT NOT NULL, x DOUBLE PRECISION":         "23502",
			"s TEXT UNIQUE, x DOUBLE PRECISION":           "23505",
			"s TEXT PRIMARY KEY, x DOUBLE PRECISION":      "23505",
			"s TEXT CHECK (s <> 'z'), x DOUBLE PRECISION": "23514",
		} {
			c.Run("CREATE TABLE bag (" + columns + ")")
			c.ExpectError("RESTORE TABLE bag FROM RESTORE POINT 'p'", state)
			c.Run("DROP TABLE bag")
		}
	})
}

func TestRestoreTableAfterRandomWrites(t *testing.T) {
	t.Parallel()
	c := pgclient.CreateDatabase(t, nodes.Start(t, nodes.Options{}), "d")
	c.Run("CREATE TABLE keyed (id BIGINT PRIMARY KEY, u BIGINT UNIQUE, s TEXT); CREATE TABLE bag (n BIGINT, s TEXT)")
	const rows = "SELECT * FROM keyed ORDER BY id; SELECT * FROM bag ORDER BY n, s"
	random := rand.New(rand.NewPCG(1, 2))
	var want []string
	for round := range 8 {
		a, b := random.IntN(40), 2+random.IntN(4)
		c.Run(fmt.Sprintf(`DELETE FROM keyed WHERE id %% %[2]d = 0; UPDATE keyed SET u = 40 - u;
			INSERT INTO keyed SELECT i, (i + %[1]d) %% 40, 'r%[3]d' FROM generate_series(1, 30) g(i) ON CONFLICT DO NOTHING;
			DELETE FROM bag WHERE n %% %[2]d = 0; INSERT INTO bag SELECT (i * %[1]d) %% 7, nullif(i %% 2, 0) FROM generate_series(1, 20) g(i)`,
			a, b, round))
		want = append(want, c.Run(rows))
		c.Run("CREATE RESTORE POINT '" + strconv.Itoa(round) + "'")
	}
	for _, round := range random.Perm(len(want)) {
		// The restores also see the earlier writes of their transaction.
		c.Run(fmt.Sprintf(`BEGIN; UPDATE keyed SET u = u + 1; INSERT INTO bag VALUES (1, '1'), (99, NULL);
			RESTORE TABLE keyed FROM RESTORE POINT '%[1]d'; RESTORE TABLE bag FROM RESTORE POINT '%[1]d'; COMMIT`, round))
		c.Expect(rows, want[round])
	}
}

func TestPointsBeforeLargeWrites(t *testing.T) {
	t.Parallel()
	n := nodes.Start(t, nodes.Options{})
	n.Dial().Do("CREATE DATABASE d DIALECT postgres")
	c := pgclient.Connect(t, pgclient.URL(n, "d"))
	c.Run("CREATE TABLE t (id BIGINT PRIMARY KEY, n BIGINT); CREATE TABLE small (id BIGINT PRIMARY KEY)")
	c.Run("INSERT INTO t SELECT i, 0 FROM generate_series(1, 2000) g(i); INSERT INTO small SELECT generate_series(1, 999)")
	for _, sql := range []string{
		"UPDATE t SET n = 0 WHERE id <= 1000", "DELETE FROM small", "TRUNCATE small",
		"BEGIN; TRUNCATE t; ROLLBACK", "BEGIN; SELECT id FROM t FOR UPDATE; COMMIT",
		"BEGIN; UPDATE t SET n = 0 WHERE id <= 600; UPDATE t SET n = 0 WHERE id <= 600; COMMIT",
		"CREATE TEMP TABLE scratch (id INT); INSERT INTO scratch VALUES (1); COMMIT; TRUNCATE scratch",
	} {
		if point := pointBefore(t, n, sql); point != "" {
			t.Errorf("%s has taken %s", sql, point)
		}
	}

	const sum = "SELECT count(*), sum(n) FROM t"
	for _, sql := range []string{
		"UPDATE t SET n = n + 1 WHERE id <= 1001",
		"BEGIN; UPDATE t SET n = n + 1 WHERE id <= 600; DELETE FROM t WHERE id > 1400; COMMIT",
		"INSERT INTO t SELECT id, 5 FROM t ON CONFLICT (id) DO UPDATE SET n = excluded.n",
		"TRUNCATE t, small",
	} {
		before := c.Run(sum)
		point := pointBefore(t, n, sql)
		c.Expect(sum+" AT RESTORE POINT '"+point+"'", before)
		c.Expect("SELECT relations::text LIKE '%small%' FROM nervix.restore_points WHERE name = '"+point+"'", "f")
	}

	// Native clients get the notice beside the text, which programs compare.
	native := n.DialDomain("d")
	native.Do("INSERT INTO t VALUES (1, 1)")
	out := native.Do("TRUNCATE t")
	nodes.Equal(t, out.Text, "TRUNCATE TABLE")
	nodes.Contains(t, fmt.Sprint(out.Warnings), "was taken")

	// A job that keeps rewriting the table gets a limited number.
	for range 8 {
		c.Run("INSERT INTO t VALUES (1, 1)")
		c.Run("TRUNCATE t")
	}
	c.Run("INSERT INTO t VALUES (1, 1)")
	nodes.Contains(t, noticesOf(t, n, "d", "TRUNCATE t"), "no restore point was taken of TABLE t", "overwritten too often")
	c.Expect("SELECT count(*) FROM nervix.restore_points WHERE reason LIKE 'before %'", "10")
}

func TestLostConflictsLeaveNoPoints(t *testing.T) {
	t.Parallel()
	cluster := nodes.StartCluster(t, 3, nodes.Options{})
	n := cluster.Others(cluster.Leader())[0]
	n.Dial().Do("CREATE DATABASE d DIALECT postgres")
	c, other := pgclient.Connect(t, pgclient.URL(n, "d")), pgclient.Connect(t, pgclient.URL(n, "d"))
	c.Run("CREATE TABLE t (id BIGINT PRIMARY KEY, n BIGINT)")
	c.Run("INSERT INTO t SELECT i, 1 FROM generate_series(1, 2000) g(i)")
	for range 11 { // more than a table gets in an hour
		c.Run("BEGIN; UPDATE t SET n = 0")
		other.Run("UPDATE t SET n = n + 1 WHERE id = 1")
		c.ExpectError("COMMIT", "40001")
	}
	point := pointBefore(t, n, "UPDATE t SET n = 0")
	c.Expect("SELECT sum(n) FROM t AT RESTORE POINT '"+point+"'", "2011")
	c.Expect("SELECT name FROM nervix.restore_points WHERE reason LIKE 'before %'", point)
}

func TestSubscribersAndSinksFollowRestoreTable(t *testing.T) {
	t.Parallel()
	s := openShop(t, "CREATE TABLE sales (id BIGINT PRIMARY KEY, customer VARCHAR, amount BIGINT);"+totalsView+totalsSaver)
	s.sql.Run("INSERT INTO sales VALUES (1, 'ann', 10), (2, 'bob', 5), (3, 'cat', 7)")
	s.sql.Run("CREATE RESTORE POINT 'p'")
	s.sql.Run("UPDATE sales SET amount = 0 WHERE id = 2; DELETE FROM sales WHERE id = 3; INSERT INTO sales VALUES (4, 'dan', 1)")
	s.awaitSink("ann|10 bob|0 dan|1")
	subscriber := pgclient.Connect(t, pgclient.URL(s.Workspace.Node, "shop"))
	subscriber.Run("BEGIN; DECLARE c CURSOR FOR SUBSCRIBE sales")
	for range 4 { // the rows and their commit
		subscriber.Run("FETCH 1 c")
	}

	nodes.Equal(t, restoreTable(t, s.sql, "sales", "p"), 3)

	// The subscriber gets the differences in one commit, and nothing for the row that has stayed.
	var changes []string
	for !slices.Contains(changes, "commit|NULL|NULL|NULL") {
		_, change, _ := strings.Cut(subscriber.Run("FETCH 1 c"), "|") // without the epoch
		changes = append(changes, change)
	}
	slices.Sort(changes)
	nodes.Equal(t, strings.Join(changes, " "), "commit|NULL|NULL|NULL delete|4|dan|1 insert|3|cat|7 update|2|bob|5")
	s.awaitSink("ann|10 bob|5 cat|7")
}
