// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestAlterDoesNotBlockReadersOfTheTarget(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, `CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)`)
	m.Serve()
	m.Apply(m.program(createMirror + "START;"))
	m.awaitCopy("t", "TABLE t")

	endReport := m.target.hold("TABLE t;")
	m.source.query("ALTER TABLE t ADD note text DEFAULT 'x'")
	nodes.Eventually(t, "the sink waits, and readers do not", func() bool {
		m.target.query("SET lock_timeout = '5s'; TABLE t; SELECT pg_sleep(0.3)")
		return strings.Contains(m.Exec("d", "DESCRIBE MIRROR shop"), "no other transaction uses the table")
	})
	endReport()
	m.awaitCopy("t", "TABLE t")
}

func TestRefusedAlterIsRepaired(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, `CREATE TABLE t (id int PRIMARY KEY, doc varchar(3), viewed varchar(3));
INSERT INTO t VALUES (1, 'bad', 'a')`)
	m.Serve()
	m.Apply(m.program(createMirror + "START;"))
	m.awaitCopy("t", "TABLE t")
	m.target.query("CREATE VIEW v AS SELECT viewed FROM t; COMMENT ON COLUMN t.doc IS 'it''s mine'")

	// The old row does not fit the new type of doc, nor does the new row fit the old type.
	m.source.query("ALTER TABLE t ALTER doc TYPE jsonb USING to_jsonb(doc), ALTER viewed TYPE text")
	m.awaitCopy("t", "TABLE t")
	m.Exec("d", "STOP; START")
	m.source.query("UPDATE t SET viewed = 'longer'")
	m.AwaitResponse("d", "DESCRIBE EMITTER shop_t", "used by a view")
	m.target.query("DROP VIEW v")
	m.awaitCopy("t", "TABLE t")
	m.target.want("SELECT pg_typeof(doc), col_description(tableoid, 2) FROM t", "jsonb|it's mine")
}
