// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

const gapWarning = "there is a gap in the input"

func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for several checks of the catalog")
	}
}

// forEachTable repeats statements for each table, whose name replaces $T.
func forEachTable(tables []string, statements string) (all string) {
	for _, table := range tables {
		all += strings.ReplaceAll(statements, "$T", table) + ";\n"
	}
	return all
}

// copyTables starts a pipeline that copies the columns k and v of each table to one with the suffix _copy.
func (r *replica) copyTables(tables []string) {
	r.query(forEachTable(tables, "CREATE TABLE $T_copy (k int PRIMARY KEY, v text); GRANT ALL ON $T_copy TO PUBLIC"))
	r.apply(forEachTable(tables, `CREATE TABLE $T (k INTEGER PRIMARY KEY, v VARCHAR) FROM $SLOT SNAPSHOT TABLE '$T';
CREATE EMITTER $T_copier FROM $T $INTO '$T_copy'`) + "START;")
	r.awaitCopies(tables)
}

func (r *replica) awaitCopies(tables []string) {
	r.t.Helper()
	for _, table := range tables {
		r.awaitEqual(table+"_copy", "SELECT k, v FROM "+table)
		r.AwaitResponse("d", "DESCRIBE TABLE "+table, "snapshot: complete")
	}
}

func TestAnyUniqueKey(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	tables := []string{"deferred", "deferred_second", "whole", "indexed", "second_key", "covered"}
	r := newReplica(t, forEachTable(tables, `CREATE TABLE $T (id int NOT NULL, k int NOT NULL, v text);
ALTER TABLE $T ALTER v SET STORAGE EXTERNAL;
INSERT INTO $T SELECT -i, i, CASE WHEN i < 9 THEN `+large+` END FROM generate_series(1, 150) i`)+`
ALTER TABLE deferred ADD PRIMARY KEY (k) DEFERRABLE, REPLICA IDENTITY FULL;
ALTER TABLE deferred_second ADD PRIMARY KEY (id), ADD UNIQUE (k) DEFERRABLE;
ALTER TABLE whole ADD PRIMARY KEY (id), ADD UNIQUE (k), REPLICA IDENTITY FULL;
CREATE UNIQUE INDEX by_k ON indexed (k); ALTER TABLE indexed REPLICA IDENTITY USING INDEX by_k;
ALTER TABLE second_key ADD PRIMARY KEY (id), ADD UNIQUE (k);
ALTER TABLE covered ADD PRIMARY KEY (id, k), ADD UNIQUE (k)`, strings.Join(tables, ", "))
	r.copyTables(tables)
	r.query(forEachTable(tables[:2], "UPDATE $T SET k = k + 1; UPDATE $T SET k = 5 - k WHERE k IN (2, 3)"))
	r.query(forEachTable(tables, `UPDATE $T SET k = -k WHERE k % 2 = 0; UPDATE $T SET id = -id WHERE k % 3 = 0;
UPDATE $T SET id = id + 1000, k = k + 1000 WHERE k % 5 = 0; INSERT INTO $T VALUES (0, 2, 'new')`))
	r.restart()
	r.query(forEachTable(tables, "DELETE FROM $T WHERE abs(k) BETWEEN 6 AND 40"))
	r.awaitCopies(tables)
	nodes.Equal(t, strings.Count(r.Node.Log(), gapWarning), 0)

	// Row 3 passes through the key of row 2. The others change while the log does not identify them.
	r.query("BEGIN; SET CONSTRAINTS ALL DEFERRED;" + forEachTable(tables[:2],
		"UPDATE $T SET k = 2 WHERE k = 3; UPDATE $T SET k = 3 WHERE k = 2 AND id <> 0") + `COMMIT;
BEGIN; ALTER TABLE whole REPLICA IDENTITY DEFAULT; UPDATE whole SET k = 7 WHERE k = 1;
  ALTER TABLE whole REPLICA IDENTITY FULL; COMMIT;
BEGIN; ALTER TABLE second_key DROP CONSTRAINT second_key_k_key; INSERT INTO second_key VALUES (5000, 1);
  DELETE FROM second_key WHERE id = 5000; ALTER TABLE second_key ADD UNIQUE (k); COMMIT;
ALTER TABLE covered DROP CONSTRAINT covered_pkey, ADD PRIMARY KEY (id); DELETE FROM covered WHERE k = 1;` +
		forEachTable(tables, "INSERT INTO $T VALUES (6000, 6000)"))
	r.awaitCopies(tables)
	r.Node.AwaitLog(t, "does not identify a changed row of table whole")
	r.Node.AwaitLog(t, "table second_key, its key or its replica identity was replaced")
}

func TestUnreadableTablesAreSuspended(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	tables := []string{"dropped", "renamed", "altered", "revoked", "duplicated", "healthy"}
	r := newReplica(t, forEachTable(tables, `CREATE TABLE $T (k int PRIMARY KEY, v text, secret text);
INSERT INTO $T VALUES (1, 'a'), (2, 'b'); GRANT SELECT (k, v) ON $T TO PUBLIC`), strings.Join(tables, ", "))
	r.url = r.as(rolePassword)
	r.query("ALTER ROLE " + r.schema + " REPLICATION")
	r.copyTables(tables)
	r.query(`DROP TABLE dropped; ALTER TABLE renamed RENAME TO away; DELETE FROM away WHERE k = 1;
ALTER TABLE altered RENAME v TO w; UPDATE altered SET w = 'c'; REVOKE SELECT (v) ON revoked FROM PUBLIC;
ALTER TABLE duplicated DROP CONSTRAINT duplicated_pkey, REPLICA IDENTITY FULL; INSERT INTO duplicated VALUES (1, 'x')`)
	for round, interrupt := range []func(){func() {}, r.restart, func() { r.do("STOP; START") }} {
		interrupt()
		for i, cause := range []string{"dropped does not", "renamed does not", "was renamed to", "SELECT (", "no unique key"} {
			r.AwaitResponse("d", "DESCRIBE TABLE "+tables[i], cause)
		}
		r.query(forEachTable([]string{"healthy", "revoked"}, fmt.Sprintf("INSERT INTO $T VALUES (%d)", 10+round)))
		r.awaitCopies([]string{"healthy"})
		r.awaitConfirmed()
	}
	r.want("TABLE altered_copy ORDER BY k", "1|a\n2|b")
	r.query(`CREATE TABLE dropped (k int PRIMARY KEY, v text); INSERT INTO dropped VALUES (3, 'c');
GRANT SELECT ON dropped, revoked TO PUBLIC; ALTER TABLE away RENAME TO renamed; ALTER TABLE altered RENAME w TO v;
DELETE FROM duplicated WHERE v = 'x'; ALTER TABLE duplicated ADD UNIQUE (k);
ALTER PUBLICATION ` + r.schema + " ADD TABLE dropped")
	r.awaitCopies(tables)
}

func TestGapsWithoutASnapshot(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	r := newReplica(t, "CREATE TABLE t (k int PRIMARY KEY, v text); CREATE TABLE copy (LIKE t INCLUDING ALL)", "t")
	r.createSlot()
	r.apply(strings.Replace(copyOfT, "SNAPSHOT ", "", 1))
	for i, c := range []struct {
		change string
		gaps   int
	}{
		{"TRUNCATE t; VACUUM FULL t; REINDEX TABLE t; ALTER TABLE t REPLICA IDENTITY FULL", 0},
		{"ALTER TABLE t DROP CONSTRAINT t_pkey; UPDATE t SET k = k + 1; ALTER TABLE t ADD PRIMARY KEY (k)", 1},
		{"ALTER TABLE t ALTER v TYPE text USING lower(v)", 2},
	} {
		r.awaitConfirmed()
		r.do("STOP")
		r.query(fmt.Sprintf("%s; INSERT INTO t VALUES (%d1, 'a'), (%[2]d2, 'b')", c.change, i))
		r.do("START")
		r.awaitEqual("copy", "TABLE t")
		nodes.Equal(t, strings.Count(r.Node.Log(), gapWarning), c.gaps)
	}
}

// The test is not parallel, because its transaction would delay the slots of the others.
func TestSlotCreationOutlastsTheAttemptToOpen(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for an attempt to time out")
	}
	r := newReplica(t, "CREATE TABLE t (k int PRIMARY KEY, v text); CREATE TABLE copy (LIKE t INCLUDING ALL)", "t")
	release := r.hold("INSERT INTO t VALUES (1);")
	r.apply(copyOfT)
	r.AwaitResponse("d", "DESCRIBE TABLE t", "running transactions to end")
	r.await(r.sessions("state = 'active' AND query LIKE '%create_logical%' AND now() - query_start > '9 s'"), "1")
	release()
	r.AwaitResponse("d", "DESCRIBE TABLE t", "snapshot: complete")
}
