// SPDX-License-Identifier: Apache-2.0

package postgres

import (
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
