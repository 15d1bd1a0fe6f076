// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestSnapshotClearsOnlyEarlierLosses(t *testing.T) {
	t.Parallel()
	r := newReplica(t, `CREATE TABLE a (k int PRIMARY KEY); INSERT INTO a VALUES (1);
CREATE TABLE b (k int PRIMARY KEY, n int, day date); INSERT INTO b VALUES (1, 1, 'infinity'), (2, NULL, NULL)`, "a, b")
	r.apply(`CREATE TABLE a (k INT PRIMARY KEY) FROM $SLOT SNAPSHOT TABLE 'a';
CREATE TABLE b (k INT PRIMARY KEY, n INT NOT NULL, day DATE) FROM $SLOT SNAPSHOT TABLE 'b';
CREATE VIEW total AS SELECT SUM(n) AS n FROM b; START;`)
	r.AwaitResponse("d", "DESCRIBE VIEW total", "incomplete: 1 skipped row, 1 nulled value; first cause, in TABLE b")
	nodes.Equal(t, strings.Contains(r.do("DESCRIBE TABLE a"), "incomplete"), false)

	// The second snapshot repairs the row, and finds the date again.
	r.query("UPDATE b SET n = 2 WHERE k = 2")
	r.do("RESET INGESTOR a")
	r.AwaitResponse("d", "DESCRIBE VIEW total", "incomplete: 1 nulled value;")

	// A lost slot is a gap, which the snapshot after it repairs too.
	r.Node.Kill()
	r.dropSlot()
	r.query("UPDATE b SET n = 5, day = NULL")
	r.Serve()
	r.AwaitResponse("d", "SELECT n FROM total", "10")
	nodes.Eventually(t, "no mark is left", func() bool { return !strings.Contains(r.do("DESCRIBE DOMAIN"), "incomplete") })
}

func TestRepairsBesideADroppedTable(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	tables := []string{"a", "b", "c"}
	r := newReplica(t, forEachTable(tables, "CREATE TABLE $T (k int PRIMARY KEY, v text); INSERT INTO $T VALUES (1, 'x')"),
		"a, b, c")
	r.copyTables(tables)
	r.do("CREATE VIEW total AS SELECT SUM(k) AS n FROM b")
	r.query("DROP TABLE c; ALTER TABLE b ALTER v TYPE text USING upper(v)")
	r.awaitCopies(tables[:2])
	nodes.Contains(t, r.do("DESCRIBE VIEW total"), "counting: exact")

	r.query("TRUNCATE b_copy")
	r.do("RESET INGESTOR b")
	r.awaitCopies(tables[:2])
	r.AwaitResponse("d", "DESCRIBE TABLE c", "does not exist")
	nodes.Eventually(t, "the copy is not marked", func() bool {
		return !strings.Contains(r.do("DESCRIBE EMITTER b_copier"), "incomplete")
	})
}

func TestTableWithoutSnapshotWaitsForARenamedColumn(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	r := newReplica(t, "CREATE TABLE t (k int PRIMARY KEY, v text); CREATE TABLE copy (LIKE t INCLUDING ALL)", "t")
	r.createSlot()
	r.apply(strings.Replace(copyOfT, "SNAPSHOT ", "", 1))
	r.query("INSERT INTO t VALUES (1, 'a'), (2, 'b')")
	r.awaitEqual("copy", "TABLE t")
	r.query("ALTER TABLE t RENAME v TO w; UPDATE t SET w = 'c'")
	r.AwaitResponse("d", "DESCRIBE TABLE t", "was renamed to")
	r.restart()
	r.query("DELETE FROM t WHERE k = 1; ALTER TABLE t RENAME w TO v")
	r.awaitEqual("copy", "TABLE t")
	nodes.Equal(t, strings.Contains(r.do("DESCRIBE TABLE t"), "incomplete"), false)
}

func TestOversizedValueBecomesNull(t *testing.T) {
	if testing.Short() {
		t.Skip("it sends values above the payload limit")
	}
	t.Parallel()
	const huge = "repeat('0123456789', 6800000)"
	r := newReplica(t, `CREATE TABLE t (v text, unread text, k int PRIMARY KEY); CREATE TABLE copy (LIKE t INCLUDING ALL);
INSERT INTO t VALUES (`+huge+", NULL, 1)", "t")
	r.apply(copyOfT)
	r.await("SELECT k FROM copy", "1")
	r.query("INSERT INTO t VALUES (" + huge + ", NULL, 2), ('kept', " + huge + ", 3)")
	r.await("SELECT k, coalesce(v, 'null') FROM copy ORDER BY k", "1|null\n2|null\n3|kept")
	r.AwaitResponse("d", "DESCRIBE TABLE t", "incomplete: 2 nulled values")
	nodes.Contains(t, r.do("DESCRIBE TABLE t"), "longer than the payload limit")
}

func TestResetKeepsTheRowsOfANeighbourWithoutSnapshot(t *testing.T) {
	t.Parallel()
	r := newReplica(t, "CREATE TABLE a (k int PRIMARY KEY); CREATE TABLE b (k int PRIMARY KEY)", "a, b")
	r.createSlot()
	r.apply(`CREATE TABLE a (k INT PRIMARY KEY) FROM $SLOT TABLE 'a';
CREATE TABLE b (k INT PRIMARY KEY) FROM $SLOT SNAPSHOT TABLE 'b'; START;`)
	r.query("INSERT INTO a VALUES (41)")
	r.awaitConfirmed()
	r.do("RESET INGESTOR b")
	r.query("INSERT INTO a VALUES (42)")
	r.AwaitResponse("d", "SELECT k FROM a", "42")
	nodes.Contains(t, r.do("SELECT k FROM a"), "41")
}

func TestStartAtNowMarksTheCopy(t *testing.T) {
	t.Parallel()
	r := newReplica(t, `CREATE TABLE t (k int PRIMARY KEY, v text); CREATE TABLE copy (LIKE t INCLUDING ALL);
INSERT INTO t VALUES (1, 'a'), (2, 'b')`, "t")
	r.apply(strings.Replace(copyOfT, "START", "START AT NOW", 1))
	r.awaitEqual("copy", "TABLE t")
	nodes.Equal(t, strings.Contains(r.do("DESCRIBE DOMAIN"), "incomplete"), false)

	r.do("STOP")
	r.query("DELETE FROM t WHERE k = 1; UPDATE t SET v = 'c'")
	r.do("START AT NOW")
	r.await("SELECT v FROM copy WHERE k = 2", "c")
	r.restart()
	r.AwaitResponse("d", "DESCRIBE EMITTER copier", "the sink may keep rows from before START AT NOW")
}

// The catalog is the same before and after the life of such a partition.
func TestShortLivedPartitionLeavesNoRows(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for _, viaRoot := range []string{"true", "false"} {
		t.Run(viaRoot, func(t *testing.T) {
			r := newReplica(t, `CREATE TABLE t (k int PRIMARY KEY, v text) PARTITION BY RANGE (k);
CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (10); INSERT INTO t VALUES (1, '');
CREATE TABLE copy (k int PRIMARY KEY, v text)`, "t WITH (publish_via_partition_root = "+viaRoot+")")
			r.apply(copyOfT)
			r.awaitEqual("copy", "TABLE t")
			for _, stopped := range []bool{false, true} {
				if stopped {
					r.do("STOP")
				}
				r.query("CREATE TABLE high PARTITION OF t FOR VALUES FROM (10) TO (20); INSERT INTO t VALUES (11, '')")
				if !stopped {
					r.await("SELECT count(*) FROM copy", "2")
				}
				r.query("DROP TABLE high; UPDATE t SET v = v || 'x'")
				if stopped {
					r.do("START")
				}
				r.awaitEqual("copy", "TABLE t")
			}
		})
	}
}

func TestNewLabelThatIsRenamed(t *testing.T) {
	t.Parallel()
	r := newReplica(t, `CREATE TYPE state AS ENUM ('open'); CREATE TABLE t (k int PRIMARY KEY, v state);
INSERT INTO t VALUES (1, 'open'); CREATE TABLE copy (k int PRIMARY KEY, v text)`, "t")
	r.apply(copyOfT)
	r.awaitEqual("copy", "TABLE t")
	r.do("STOP")
	r.query("ALTER TYPE state ADD VALUE 'payed'")
	r.query("INSERT INTO t VALUES (2, 'payed')")
	r.query("ALTER TYPE state RENAME VALUE 'payed' TO 'paid'")
	r.do("START")
	r.awaitEqual("copy", "TABLE t")
}

func TestDateKeyWithATimeOfDayIsMarked(t *testing.T) {
	t.Parallel()
	r := newReplica(t, `CREATE TABLE days (k timestamptz PRIMARY KEY); INSERT INTO days VALUES ('2026-01-01 00:00Z');
CREATE TABLE hours (k timestamp PRIMARY KEY); INSERT INTO hours VALUES ('2026-01-01 10:00'), ('2026-01-01 11:00')`,
		"days, hours")
	r.apply(`CREATE TABLE days (k DATE PRIMARY KEY) FROM $SLOT SNAPSHOT TABLE 'days';
CREATE TABLE hours (k DATE PRIMARY KEY) FROM $SLOT SNAPSHOT TABLE 'hours'; START;`)
	const cause = "incomplete: 1 missed change; first cause: column k of "
	r.AwaitResponse("d", "DESCRIBE TABLE hours", cause)
	r.query("INSERT INTO days VALUES ('2026-01-02 00:00Z')")
	r.AwaitResponse("d", "SELECT k FROM days", "2026-01-02")
	nodes.Equal(t, strings.Contains(r.do("DESCRIBE TABLE days"), "incomplete"), false)

	r.query("INSERT INTO days VALUES ('2026-01-02 00:00:00.5Z')")
	r.AwaitResponse("d", "DESCRIBE TABLE days", cause)
	r.restart()
	r.AwaitResponse("d", "DESCRIBE TABLE hours", cause) // its snapshot is no repair
}
