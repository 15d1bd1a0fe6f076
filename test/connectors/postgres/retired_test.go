// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestCorrectedEmitterReplacesARetiredOne(t *testing.T) {
	t.Parallel()
	r := newReplica(t, `CREATE TABLE t (k int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 2);
CREATE TABLE copy (LIKE t INCLUDING ALL)`, "t")
	r.apply(`CREATE TABLE t (k INT PRIMARY KEY, n INT) FROM $SLOT SNAPSHOT TABLE 't';
CREATE EMITTER e FROM t $INTO 'copy' VALUES {'k' = input.k, 'misspelled' = input.n}; START;`)
	r.AwaitResponse("d", "DESCRIBE EMITTER e", "queued rows: 2")
	r.do("DROP EMITTER e")
	r.apply(`CREATE TABLE t (k INT PRIMARY KEY, n INT) FROM $SLOT SNAPSHOT TABLE 't';
CREATE EMITTER e FROM t $INTO 'copy'; START;`)
	r.awaitEqual("copy", "TABLE t")
	r.AwaitResponse("d", "DESCRIBE EMITTER e", "whose deletes were discarded")
}

func TestRejectedDeleteOfAnOldKeyDoesNotBlockTheNewOne(t *testing.T) {
	t.Parallel()
	r := newReplica(t, `CREATE TABLE t (k int PRIMARY KEY, j int); INSERT INTO t VALUES (1, 11), (2, 12);
CREATE TABLE copy (k int UNIQUE, j int UNIQUE); CREATE TABLE child (k int REFERENCES copy (k))`, "t")
	r.apply(`CREATE TABLE t (k INT PRIMARY KEY, j INT NOT NULL) FROM $SLOT SNAPSHOT TABLE 't';
CREATE VIEW v AS SELECT k, max(j) AS j FROM t GROUP BY k; CREATE EMITTER e FROM v $INTO 'copy'; START;`)
	r.awaitEqual("copy", "TABLE t")
	r.query("INSERT INTO child VALUES (2)")
	r.do("CREATE OR REPLACE VIEW v AS SELECT max(k) AS k, j FROM t GROUP BY j")
	r.AwaitResponse("d", "DESCRIBE EMITTER e", "before its view got another key")
	r.awaitEqual("copy", "TABLE t")
}

func TestRetiredEmitterFinishesAfterARejectedRow(t *testing.T) {
	t.Parallel()
	r := newReplica(t, `CREATE TABLE t (k int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 2);
CREATE TABLE copy (k int PRIMARY KEY CONSTRAINT small CHECK (k < 2))`, "t")
	r.apply(`CREATE TABLE t (k INT PRIMARY KEY, n INT) FROM $SLOT SNAPSHOT TABLE 't';
CREATE EMITTER e FROM t $INTO 'copy'; START;`)
	r.AwaitResponse("d", "DESCRIBE EMITTER e", "queued rows: 2")
	r.do("DROP EMITTER e")
	r.query("ALTER TABLE copy ADD n int")
	r.AwaitResponse("d", "DESCRIBE EMITTER e__retired", "pending changes: 1")
	r.query("ALTER TABLE copy DROP CONSTRAINT small")
	r.awaitEqual("copy", "TABLE t")
	nodes.Eventually(t, "the retired emitter is gone", func() bool {
		return !strings.Contains(r.Exec("d", "LIST EMITTERS"), "retired")
	})
}

// hangingCommit makes a commit with the key 3 in the table copy hang until the table gate is emptied, because COMMIT
// evaluates the query of a cursor WITH HOLD.
const hangingCommit = `CREATE TABLE gate AS SELECT 1; CREATE SEQUENCE commits;
CREATE FUNCTION hang() RETURNS int LANGUAGE plpgsql AS 'BEGIN PERFORM nextval(''commits'');
WHILE EXISTS (TABLE gate) LOOP PERFORM pg_sleep(0.1); END LOOP; RETURN NULL; END';
CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN
EXECUTE format(''DECLARE %I CURSOR WITH HOLD FOR SELECT hang()'', random()); RETURN NULL; END';
CREATE TRIGGER hold AFTER INSERT ON copy FOR EACH ROW WHEN (new.k = 3) EXECUTE FUNCTION hold()`

// interruptCommit returns a replica whose exactly-once emitter e has a pending change for the key 1. Its next commit
// is a hangingCommit.
func interruptCommit(t *testing.T) *replica {
	r := newReplica(t, `CREATE TABLE t (k int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 99), (2, 2);
CREATE TABLE copy (k int PRIMARY KEY, n int CONSTRAINT small CHECK (n < 99));`+hangingCommit, "t")
	t.Cleanup(func() { r.query("DELETE FROM gate") })
	r.apply(`CREATE TABLE t (k INT PRIMARY KEY, n INT) FROM $SLOT SNAPSHOT TABLE 't';
CREATE VIEW v AS SELECT k, max(n) AS n FROM t GROUP BY k;
CREATE EMITTER e FROM v $INTO 'copy' MODE EXACTLY ONCE; START;`)
	r.AwaitResponse("d", "DESCRIBE EMITTER e", "pending changes: 1")
	r.query("INSERT INTO t VALUES (3, 3)")
	r.await("SELECT is_called::int FROM commits", "1")
	return r
}

const rescaleCopy = "BEGIN; ALTER VIEW v SET PARALLELISM 2; ALTER EMITTER e SET PARALLELISM 2; COMMIT"

func TestPendingChangeSurvivesARescaleInDoubt(t *testing.T) {
	t.Parallel()
	r := interruptCommit(t)
	r.do(rescaleCopy)
	r.query("DELETE FROM gate; DELETE FROM t WHERE k = 2")
	r.AwaitResponse("d", "DESCRIBE EMITTER e", "pending changes: 1")
	r.query("ALTER TABLE copy DROP CONSTRAINT small")
	r.awaitEqual("copy", "TABLE t")
}

func TestRenamedTargetIsMarkedForADiscardedQueue(t *testing.T) {
	t.Parallel()
	r := interruptCommit(t)
	r.do("CREATE OR REPLACE VIEW v AS SELECT k, n, count(*) AS c FROM t GROUP BY k, n")
	r.AwaitResponse("d", "LIST EMITTERS", "e__retired")
	r.do("ALTER EMITTER e SET $INTO 'renamed' MODE EXACTLY ONCE;")
	r.AwaitResponse("d", "DESCRIBE EMITTER e", "whose deletes were discarded with EMITTER e__retired")
}

// The source waits for this sink, so the rows of the commit in doubt are in no queue.
func TestRescaleInDoubtWithoutAQueue(t *testing.T) {
	t.Parallel()
	const rescale = "BEGIN; ALTER BRANCH b SET PARALLELISM %d; ALTER EMITTER e SET PARALLELISM %[1]d; COMMIT"
	r := newReplica(t, "CREATE TABLE t (k int PRIMARY KEY); CREATE TABLE copy (k int);"+hangingCommit, "t")
	t.Cleanup(func() { r.query("DELETE FROM gate") })
	feed := func(from, to int) {
		for k := from; k <= to; k++ {
			r.Append("in", fmt.Sprintf(`{"k":%d}`, k))
		}
	}
	feed(1, 50)
	r.apply(`CREATE SCHEMA s (k I32); CREATE BRANCH b PARALLELISM 3 SCHEMA s TTL 1d;
CREATE RELAY keyed SCHEMA s BRANCHED BY b; CREATE INGESTOR i FROM FILE 'in' FOLLOW DECODE JSON TO keyed;
CREATE EMITTER e PARALLELISM 3 FROM keyed $INTO 'copy' MODE EXACTLY ONCE; START;`)
	r.await("SELECT is_called::int FROM commits", "1")
	for _, parallelism := range []int{1, 2} {
		r.do(fmt.Sprintf(rescale, parallelism))
	}
	r.query("DELETE FROM gate")
	feed(51, 100)
	r.awaitEqual("copy", "SELECT generate_series(1, 100)")
	r.AwaitResponse("d", "DESCRIBE EMITTER e", "delivery: exactly once")
}

func TestStoppedRescaleInDoubt(t *testing.T) {
	t.Parallel()
	r := interruptCommit(t)
	r.do("STOP")
	r.do(rescaleCopy)
	r.query("DELETE FROM gate")
	r.query("ALTER TABLE copy DROP CONSTRAINT small")
	r.do("START KEEP STATE")
	r.awaitEqual("copy", "TABLE t")
	r.AwaitResponse("d", "DESCRIBE EMITTER e", "delivery: exactly once")
}

func TestRenamedTargetGetsQueuedDeletes(t *testing.T) {
	t.Parallel()
	r := newCopiedView(t)
	r.query("ALTER TABLE copy RENAME TO renamed; DELETE FROM t WHERE k = 1; UPDATE t SET n = 3")
	r.AwaitResponse("d", "DESCRIBE EMITTER e", "queued rows: 2")
	r.do("ALTER EMITTER e SET $INTO 'renamed'")
	r.awaitEqual("renamed", "TABLE t")
}

// However the next emitter names the table, the old queue neither overwrites its rows nor is lost unnoticed.
func TestLaterWritersOfAQueuedTable(t *testing.T) {
	t.Parallel()
	const (
		recreate  = "DROP EMITTER e; CREATE EMITTER e FROM v $INTO 'copy';"
		newView   = "CREATE OR REPLACE VIEW v AS SELECT k, min(n) AS n FROM t GROUP BY k;"
		otherSink = "CREATE EMITTER f FROM v TO POSTGRES other INSERT TO TABLE 'copy';"
	)
	for name, c := range map[string]struct{ change, mark string }{
		"recreated twice":    {change: recreate + recreate},
		"qualified":          {change: "DROP EMITTER e; CREATE EMITTER f FROM v $INTO '$SCHEMA.copy'"},
		"altered":            {change: "ALTER EMITTER e SET $INTO '$SCHEMA.copy'"},
		"other client":       {"DROP EMITTER e;" + newView + otherSink, "whose deletes were discarded"},
		"in one transaction": {"BEGIN; DROP EMITTER e;" + newView + otherSink + "COMMIT", "may keep rows"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newCopiedView(t)
			r.query("ALTER TABLE copy RENAME TO away; DELETE FROM t WHERE k = 1; UPDATE t SET n = 3")
			r.AwaitResponse("d", "DESCRIBE EMITTER e", "queued rows: 2")
			r.do(strings.ReplaceAll(c.change, "$SCHEMA", r.schema))
			r.query("UPDATE t SET n = 4")
			awaitRetired := func() {
				nodes.Eventually(t, "no emitter is retired", func() bool { return !strings.Contains(r.do("LIST EMITTERS"), "retired") })
			}
			if c.mark != "" {
				awaitRetired()
				r.AwaitResponse("d", "DESCRIBE EMITTER f", c.mark)
				r.query("DELETE FROM away WHERE k = 1")
			}
			r.query("ALTER TABLE away RENAME TO copy")
			awaitRetired()
			r.awaitEqual("copy", "TABLE t")
		})
	}
}

func TestDeleteBetweenDropAndCreateMarksTheNewEmitter(t *testing.T) {
	t.Parallel()
	r := newCopiedView(t)
	r.query("ALTER TABLE copy RENAME TO away; UPDATE t SET n = 3")
	r.AwaitResponse("d", "DESCRIBE EMITTER e", "queued rows: 2")
	r.do("DROP EMITTER e")
	r.query("DELETE FROM t WHERE k = 1")
	r.do("CREATE EMITTER e FROM v $INTO 'copy'")
	nodes.Contains(t, r.do("DESCRIBE EMITTER e"), "deleted between the drop of EMITTER e")
}

func TestQueueIsKeptBesideACopyInAnotherDatabase(t *testing.T) {
	t.Parallel()
	r, second := newCopiedView(t), newDatabase(t, "CREATE TABLE copy (k int PRIMARY KEY, n int)")
	r.do("CREATE CLIENT db2 TYPE POSTGRES CONFIG {" + addr(second.url) + "};" +
		"CREATE EMITTER g FROM v TO POSTGRES db2 INSERT TO TABLE 'copy'")
	r.query("ALTER TABLE copy RENAME TO away; DELETE FROM t WHERE k = 1; UPDATE t SET n = 3")
	r.AwaitResponse("d", "DESCRIBE EMITTER e", "queued rows: 2")
	r.do("DROP EMITTER e; CREATE EMITTER e FROM v $INTO 'copy'")
	r.query("UPDATE t SET n = 4")
	second.await("SELECT sum(n) FROM copy", "4")
	r.query("ALTER TABLE away RENAME TO copy")
	r.awaitEqual("copy", "TABLE t")
	r.AwaitResponse("d", "DESCRIBE EMITTER g", "wrote to the same server")
}

func TestEmitterThatIsReplacedWithItsViewIsMarked(t *testing.T) {
	t.Parallel()
	r := newCopiedView(t)
	r.do(`BEGIN; DROP EMITTER e; CREATE OR REPLACE VIEW v AS SELECT k + 5 AS k, max(n) AS n FROM t GROUP BY 1;
CREATE EMITTER f FROM v TO POSTGRES other INSERT TO TABLE 'copy'; COMMIT`)
	r.AwaitResponse("d", "DESCRIBE EMITTER f", "may keep rows")
}

// newCopiedView writes a view v to the table copy. The client other differs only in its application_name.
func newCopiedView(t *testing.T) *replica {
	r := newReplica(t, `CREATE TABLE t (k int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 2);
CREATE TABLE copy (LIKE t INCLUDING ALL)`, "t")
	r.apply("CREATE CLIENT other TYPE POSTGRES CONFIG {" + addr(r.url+"_other") + `};
CREATE TABLE t (k INT PRIMARY KEY, n INT) FROM $SLOT SNAPSHOT TABLE 't';
CREATE VIEW v AS SELECT k, max(n) AS n FROM t GROUP BY k; CREATE EMITTER e FROM v $INTO 'copy'; START;`)
	r.awaitEqual("copy", "TABLE t")
	return r
}
