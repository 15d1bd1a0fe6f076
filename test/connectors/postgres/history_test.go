// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// The source has a server of its own, which the steps share.
func TestMirrorRepairsALostHistory(t *testing.T) {
	t.Parallel()
	server := servers.Postgres(t).Another(t)
	source := &capture{database: &database{Server: server, t: t, schema: "public"}}
	source.url = source.login("app", rolePassword, "postgres")
	source.query(`CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE PUBLICATION p FOR ALL TABLES;
CREATE ROLE app LOGIN REPLICATION PASSWORD 'p@ss/w0rd'; GRANT SELECT ON t TO app; CREATE TABLE batch (id int);
SELECT FROM pg_create_logical_replication_slot('events', 'pgoutput')`)
	m := &mirrored{Workspace: nodes.NewWorkspace(t), t: t, source: source, target: targetDatabase(t)}
	m.Serve()
	m.Apply(m.program(createMirror + `CREATE SCHEMA event (text STRING); CREATE RELAY events SCHEMA event UNBRANCHED;
CREATE INGESTOR feed FROM POSTGRES db SLOT 'events' PUBLICATION p DECODE TEXT TO events;
CREATE EMITTER save FROM events TO FILE 'out' ENCODE TEXT; START;`))
	awaitEvent := func(id string) {
		nodes.Eventually(t, "the event of row "+id, func() bool {
			text, _ := os.ReadFile(m.Path("out")) // it may not exist yet
			return strings.Contains(string(text), `{"id":`+id+"}")
		})
	}
	awaitRepair := func(cause string) {
		m.awaitCopy("t", "TABLE t")
		m.AwaitResponse("d", "DESCRIBE TABLE shop_t", cause)
		nodes.Eventually(t, "the mark is cleared", func() bool {
			return !strings.Contains(m.Exec("d", "DESCRIBE TABLE shop_t"), "incomplete:")
		})
	}
	m.awaitCopy("t", "TABLE t")
	source.query("INSERT INTO t VALUES (2)")
	source.awaitConfirmed()

	// A crash also moves the slots back, but is no gap.
	const otherWrites = "SELECT pg_logical_emit_message(true, 'other', repeat('x', 500000));"
	restore := server.SnapshotDisk(t)
	source.query(otherWrites + "INSERT INTO t VALUES (3); DELETE FROM t WHERE id = 1")
	m.awaitCopy("t", "TABLE t")
	awaitEvent("3")
	nodes.Equal(t, strings.Contains(m.Node.Log(), "there is a gap in the input"), false)

	// After the restore, row 4 lies before the stored position, and row 5 after it.
	m.Exec("d", "STOP")
	restore()
	source.query("INSERT INTO t VALUES (4);" + strings.Repeat(otherWrites, 4) + "INSERT INTO t VALUES (5)")
	m.Exec("d", "START")
	awaitRepair("log differs from what was read")
	awaitEvent("4")

	m.Node.Stop()
	source.query("DELETE FROM t WHERE id = 2; ALTER SYSTEM SET max_slot_wal_keep_size = 0; SELECT pg_reload_conf()")
	nodes.Eventually(t, "the slot is invalidated", func() bool {
		source.query(otherWrites + "SELECT pg_switch_wal(); CHECKPOINT")
		return source.query(source.slot("wal_status")) == "lost"
	})
	m.Serve()
	awaitRepair("had invalidated the slot")

	// The snapshot for a new column does not wait for a writer of another table. On the shared server,
	// that transaction would keep other tests from creating their slots.
	source.hold("INSERT INTO batch VALUES (1);")
	source.query("ALTER TABLE t ADD n int DEFAULT 7; INSERT INTO t VALUES (6)")
	m.awaitCopy("t", "TABLE t")
}
