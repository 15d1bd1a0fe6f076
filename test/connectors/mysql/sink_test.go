// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func (f *fixture) awaitCopy(query, table string) {
	f.t.Helper()
	f.awaitRows(query, func() ([]map[string]any, error) { return f.Rows("SELECT * FROM " + table) })
}

func TestRejectedChangesStayPending(t *testing.T) {
	t.Parallel()
	onBoth(t, func(f *fixture) {
		f.Exec(`CREATE TABLE t (id varbinary(9) PRIMARY KEY, v varchar(20)); INSERT INTO t SELECT n, n FROM ` + numbers(200) + `;
			INSERT INTO t VALUES ('a', 1), ('A', 2), ('a ', 3), ('b', 'confidential'), ('c', NULL), ('d', 1000);
			CREATE TABLE copy (id varchar(9) PRIMARY KEY, v tinyint unsigned NOT NULL UNIQUE)`)
		f.follow("t", "id VARCHAR PRIMARY KEY, v VARCHAR")
		f.do("CREATE EMITTER e FROM t TO MYSQL writer INSERT TO TABLE 'copy'", "START")
		f.node.AwaitDescribed("EMITTER e", "could overwrite another row")
		f.Exec("DROP INDEX v ON copy")
		f.node.AwaitDescribed("EMITTER e", "use a binary collation") // tidb-binlog#1046
		f.Exec("ALTER TABLE copy MODIFY id varchar(9) COLLATE utf8mb4_bin")
		described := f.node.AwaitDescribed("EMITTER e", "pending changes: 4")
		f.awaitCopy("SELECT * FROM t WHERE id <= 'a'", "copy")
		nodes.Equal(f.t, strings.Contains(described+f.node.Node.Log(), "confidential"), false)
		f.Exec("DELETE FROM t WHERE id = 'a '; ALTER TABLE copy MODIFY v text")
		f.awaitCopy("SELECT * FROM t", "copy")
	})
}

func TestCopyOfInferredColumns(t *testing.T) {
	t.Parallel()
	onBoth(t, func(f *fixture) {
		f.Exec(`CREATE TABLE t (id int PRIMARY KEY, d decimal(9,3), e enum('a'), blank enum('a', ''));
			INSERT IGNORE INTO t VALUES (1, 1.234, 'unknown', '');
			CREATE TABLE copy (id int PRIMARY KEY, d decimal(5,1))`)
		f.follow("t", "LIKE SOURCE")
		f.do("CREATE EMITTER e FROM t TO MYSQL creator INSERT TO TABLE 'copy' CREATE IF MISSING", "START")
		f.node.AwaitDescribed("EMITTER e", "would round")
		f.Exec("ALTER TABLE copy MODIFY d decimal(9,3)")
		f.awaitCopy("SELECT id, d, NULL e, blank FROM t", "copy")
		f.node.AwaitDescribed("EMITTER e", "not a label")
	})
}

func TestViewsAreCreatedAndKeptCurrent(t *testing.T) {
	t.Parallel()
	onBoth(t, func(f *fixture) {
		f.startTable()
		views := []string{"SELECT j, count(*) AS c FROM t GROUP BY j", "SELECT count(*) AS c FROM t"}
		for i, query := range append(views, "SELECT id, CAST('NaN' AS DOUBLE) AS x, [id] AS l FROM t") {
			f.do(fmt.Sprintf("CREATE VIEW v%d AS %s", i, query),
				fmt.Sprintf("CREATE EMITTER e%d FROM v%[1]d TO MYSQL creator INSERT TO TABLE 'v%[1]d' CREATE IF MISSING", i))
		}
		for _, script := range []string{"UPDATE t SET j = NULL WHERE id < 3", "DELETE FROM t WHERE id = 0", "UPDATE t SET j = '1'"} {
			f.Exec(script)
			f.awaitCopy(views[0], "v0")
			f.awaitCopy(views[1], "v1")
		}
		f.awaitCopy("SELECT id, NULL x, concat('[', id, ']') l FROM t", "v2")
		f.node.AwaitDescribed("EMITTER e2", "NaN")

		f.Exec("DROP TABLE v1; DELETE FROM t WHERE id = 1")
		f.node.AwaitDescribed("EMITTER e1", "RESET INGESTOR")
	})
}

func TestDeleteDoesNotCascadeToAnotherCopy(t *testing.T) {
	t.Parallel()
	onBoth(t, func(f *fixture) {
		f.Exec(`CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b LIKE a; CREATE TABLE a2 LIKE a;
			CREATE TABLE b2 (id int PRIMARY KEY, FOREIGN KEY (id) REFERENCES a2 (id) ON DELETE CASCADE);
			INSERT INTO a VALUES (1), (2); INSERT INTO b VALUES (1)`)
		for _, name := range []string{"a", "b"} {
			f.follow(name, "id INT PRIMARY KEY")
			f.do(fmt.Sprintf("CREATE EMITTER %s2 FROM %[1]s TO MYSQL writer INSERT TO TABLE '%[1]s2'", name))
		}
		f.do("START")
		f.awaitCopy("SELECT * FROM b", "b2")
		f.Exec("DELETE FROM a")
		f.node.AwaitDescribed("EMITTER a2", "would cascade")
		f.awaitCopy("SELECT * FROM b", "b2")
		f.Exec("DELETE FROM b")
		f.awaitCopy("SELECT * FROM a", "a2")
	})
}

func TestUpdateOfANullKeyKeepsOtherColumns(t *testing.T) {
	t.Parallel()
	onBoth(t, func(f *fixture) {
		f.Exec(`CREATE TABLE t (id int PRIMARY KEY, k varchar(9)); INSERT INTO t VALUES (1, NULL), (2, '7');
			CREATE TABLE copy (k int UNIQUE, n int, note text)`)
		f.follow("t", "id INT PRIMARY KEY, k VARCHAR")
		f.do("CREATE VIEW v AS SELECT k, count(*) AS n FROM t GROUP BY k",
			"CREATE EMITTER e FROM v TO MYSQL writer INSERT TO TABLE 'copy'", "START")
		f.awaitCopy("SELECT k, count(*) n, NULL note FROM t GROUP BY k", "copy")
		f.Exec("UPDATE copy SET note = 'kept'; INSERT INTO t VALUES (3, NULL)")
		f.awaitCopy("SELECT k, count(*) n, 'kept' note FROM t GROUP BY k", "copy")
		f.node.AwaitDescribed("EMITTER e", "and gets text")
	})
}
