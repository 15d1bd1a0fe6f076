// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// The other tests give one role all privileges of the manual. Here each use has only its own.
func TestLeastPrivileges(t *testing.T) {
	t.Parallel()
	r := newReplica(t, `CREATE TABLE t (k int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1), (2, 2);
CREATE TABLE appended (n int, k int); CREATE TABLE once (LIKE appended); CREATE TABLE upserted (n int, k int PRIMARY KEY);
CREATE TABLE t_copy (LIKE t INCLUDING ALL); CREATE TABLE nervix_commits (emitter text PRIMARY KEY, token bytea NOT NULL)`, "t")
	r.url = r.as(rolePassword)
	r.query(strings.ReplaceAll(`ALTER ROLE $ROLE REPLICATION; GRANT SELECT ON t TO $ROLE;
GRANT INSERT ON appended, once TO $ROLE; GRANT SELECT, INSERT, UPDATE ON upserted, nervix_commits TO $ROLE;
GRANT SELECT, INSERT, UPDATE, DELETE ON t_copy TO $ROLE`, "$ROLE", r.schema))
	nodes.WriteFile(t, r.Node.Root+"/in", []byte(`{"n":1,"k":1}`+"\n"+`{"n":2,"k":1}`+"\n"))
	r.apply(`CREATE TABLE t (LIKE SOURCE) FROM $SLOT SNAPSHOT TABLE 't';
CREATE TABLE items (n INT, k INT) FROM FILE 'in' FOLLOW DECODE JSON;
CREATE EMITTER copier FROM t $INTO 't_copy';
CREATE EMITTER appender FROM items $INTO 'appended';
CREATE EMITTER upserter FROM items $INTO 'upserted' ON CONFLICT ('k') DO UPDATE;
CREATE EMITTER committer FROM items $INTO 'once' MODE EXACTLY ONCE; START;`)
	r.awaitEqual("t_copy", "TABLE t")
	r.query("UPDATE t SET v = 3; DELETE FROM t WHERE k = 1")
	r.awaitEqual("t_copy", "TABLE t")
	r.awaitEqual("appended", "VALUES (1, 1), (2, 1)")
	r.awaitEqual("once", "VALUES (1, 1), (2, 1)")
	r.awaitEqual("upserted", "VALUES (2, 1)")
}

// Without a policy for it, a DELETE succeeds and removes nothing.
func TestDeleteThatRowSecurityIgnoresStaysPending(t *testing.T) {
	t.Parallel()
	setup := `CREATE TABLE t (k int PRIMARY KEY, team int); INSERT INTO t VALUES (1, NULL);
CREATE TABLE t_copy (LIKE t INCLUDING ALL); CREATE TABLE teams (team int UNIQUE, n int); CREATE TABLE total (n int);`
	const policies = `ALTER TABLE %[1]s ENABLE ROW LEVEL SECURITY; CREATE POLICY s ON %[1]s FOR SELECT USING (true);
CREATE POLICY i ON %[1]s FOR INSERT WITH CHECK (true); CREATE POLICY u ON %[1]s FOR UPDATE USING (true);`
	targets := []string{"t_copy", "teams", "total"}
	for _, table := range targets {
		setup += fmt.Sprintf(policies, table)
	}
	r := newReplica(t, setup, "t")
	r.apply(`CREATE TABLE t (k INT PRIMARY KEY, team INT) FROM $SLOT SNAPSHOT TABLE 't';
CREATE VIEW teams AS SELECT team, count(*) AS n FROM t GROUP BY team;
CREATE VIEW total AS SELECT count(*) AS n FROM t;
CREATE EMITTER by_key FROM t $INTO 't_copy';
CREATE EMITTER by_null FROM teams $INTO 'teams';
CREATE EMITTER only_row FROM total $INTO 'total'; START;`)
	r.await("SELECT (SELECT count(*) FROM t_copy), (SELECT count(*) FROM teams), (SELECT count(*) FROM total)", "1|1|1")

	r.query("DELETE FROM t; INSERT INTO t VALUES (2, 2), (3, 2)")
	r.awaitPending(1, "by_key", "by_null", "only_row")
	for _, table := range targets {
		r.query("CREATE POLICY d ON " + table + " FOR DELETE USING (true)")
	}
	r.awaitEqual("t_copy", "TABLE t")
	r.awaitEqual("teams", "VALUES (2, 2)")
	r.awaitEqual("total", "VALUES (2)")
}

// Policies come and go while the emitters run. No change that they hide may pass for written.
func TestChangesThatRowSecurityHides(t *testing.T) {
	t.Parallel()
	r := newReplica(t, `CREATE TABLE t (k int PRIMARY KEY, team int); INSERT INTO t VALUES (1, NULL), (2, NULL), (3, NULL);
CREATE TABLE hidden (LIKE t INCLUDING ALL); CREATE TABLE audited (LIKE t INCLUDING ALL);
CREATE TABLE viewed (LIKE t INCLUDING ALL); CREATE VIEW inner_view WITH (security_invoker) AS TABLE viewed;
CREATE VIEW invoker WITH (security_invoker) AS TABLE inner_view;
CREATE TABLE tenant (LIKE t INCLUDING ALL);
CREATE TABLE frozen (team int UNIQUE, n int); CREATE TABLE unseen (LIKE frozen INCLUDING ALL); CREATE TABLE total (n int);
CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN OLD; END';
CREATE TRIGGER audit BEFORE DELETE ON audited FOR EACH ROW EXECUTE FUNCTION pass()`, "t")
	r.apply(`CREATE TABLE t (k INT PRIMARY KEY, team INT) FROM $SLOT SNAPSHOT TABLE 't';
CREATE VIEW teams AS SELECT team, count(*) AS n FROM t GROUP BY team;
CREATE VIEW counted AS SELECT count(*) AS n FROM t;
CREATE EMITTER hidden FROM t $INTO 'hidden';
CREATE EMITTER audited FROM t $INTO 'audited';
CREATE EMITTER viewed FROM t $INTO 'invoker';
CREATE EMITTER tenant FROM t $INTO 'tenant';
CREATE EMITTER frozen FROM teams $INTO 'frozen';
CREATE EMITTER unseen FROM teams $INTO 'unseen';
CREATE EMITTER total FROM counted $INTO 'total'; START;`)
	copies := map[string]string{
		"hidden": "TABLE t", "audited": "TABLE t", "viewed": "TABLE t", "tenant": "TABLE t",
		"frozen": "SELECT NULL::int, count(*) FROM t", "unseen": "SELECT NULL::int, count(*) FROM t",
		"total": "SELECT count(*) FROM t",
	}
	for table, want := range copies {
		r.awaitEqual(table, want)
		r.query("ALTER TABLE " + table + " ENABLE ROW LEVEL SECURITY; CREATE POLICY i ON " + table + " FOR INSERT WITH CHECK (true)")
	}
	r.query(`CREATE POLICY p ON hidden USING (k > 1); CREATE POLICY p ON viewed USING (k > 1);
CREATE POLICY p ON tenant USING (k > 0);
CREATE POLICY p ON audited FOR SELECT USING (true); CREATE POLICY p ON frozen FOR SELECT USING (true);
DELETE FROM t WHERE k = 1`)

	// The delete of a hidden row cannot be told from a repeated one, so it marks the emitter.
	r.AwaitResponse("d", "DESCRIBE EMITTER hidden", "a delete has found no row")
	r.AwaitResponse("d", "DESCRIBE EMITTER viewed", "a delete has found no row")
	r.AwaitResponse("d", "DESCRIBE EMITTER audited", "row security may ignore deletes")
	r.awaitEqual("tenant", "TABLE t")
	r.AwaitResponse("d", "DESCRIBE EMITTER tenant", "row security may hide rows")
	if text := r.do("DESCRIBE EMITTER tenant"); strings.Contains(text, "found no row") {
		t.Error(text)
	}

	// An update that is ignored, or that would add a second row, stays pending.
	r.awaitPending(1, "frozen", "unseen", "total")
	for _, table := range []string{"frozen", "unseen", "total"} {
		r.query("CREATE POLICY everything ON " + table + " USING (true)")
		r.awaitEqual(table, copies[table])
	}
	if text := r.do("DESCRIBE EMITTER unseen"); strings.Contains(text, "sink warnings") {
		t.Error(text)
	}
}

func TestCascadesCannotBeCheckedWithoutCounters(t *testing.T) {
	t.Parallel()
	r := newReplica(t, `CREATE TABLE t (k int PRIMARY KEY, up int); INSERT INTO t VALUES (1, NULL);
CREATE TABLE t_copy (k int PRIMARY KEY, up int REFERENCES t_copy ON DELETE CASCADE)`, "t")
	r.query("ALTER ROLE " + r.role + " SET track_counts = off")
	r.apply(`CREATE TABLE t (k INT PRIMARY KEY, up INT) FROM $SLOT SNAPSHOT TABLE 't';
CREATE EMITTER copier FROM t $INTO 't_copy'; START;`)
	r.AwaitResponse("d", "DESCRIBE EMITTER copier", "track_counts is off")
	r.query("ALTER ROLE " + r.role + " RESET track_counts")
	r.awaitEqual("t_copy", "TABLE t")
}

// Row security hides the target's old rows, and the size of the source's retained log may not be read.
func TestMirrorWithDeniedChecks(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, "CREATE TABLE a (k int PRIMARY KEY); REVOKE EXECUTE ON FUNCTION pg_last_wal_replay_lsn FROM PUBLIC")
	m.target.query(`CREATE TABLE a (k int PRIMARY KEY); INSERT INTO a VALUES (-1);
ALTER TABLE a ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON a USING (k > 0)`)
	m.Serve()
	m.Apply(m.program(createMirror + "START;"))
	m.source.query("INSERT INTO a VALUES (1)")
	m.AwaitResponse("d", "DESCRIBE EMITTER shop_a", "incomplete")
	m.source.query("CREATE TABLE b (k int PRIMARY KEY); INSERT INTO b VALUES (1)")
	m.awaitCopy("b", "TABLE b")

	// Only the owner may alter the copy, so its column keeps its type.
	m.source.query("ALTER TABLE a ALTER k TYPE bigint; INSERT INTO a VALUES (2)")
	m.AwaitResponse("d", "DESCRIBE EMITTER shop_a", "has a former type")
}
