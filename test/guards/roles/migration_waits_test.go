// SPDX-License-Identifier: Apache-2.0

package roles

import (
	"fmt"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

const lockTimedOut = "55P03"

// TestLockTimeoutCoversADrain changes a schema, which pauses the whole database. The pause cannot finish, because
// an emitter holds a row for which no consumer is connected.
func TestLockTimeoutCoversADrain(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Write("in", `{"n":1}`+"\n")
	node := w.Serve()
	defer node.Kill() // a shutdown would wait for a consumer
	migrator := createDatabase(t, node, "shop", "postgres")
	w.Exec("shop", `CREATE TABLE t (id bigint PRIMARY KEY); CREATE SCHEMA unused (n I64);
		CREATE RELAY empty SCHEMA unused UNBRANCHED; CREATE SCHEMA item (n I64);
		CREATE RELAY items SCHEMA item UNBRANCHED; CREATE EMITTER copier FROM items TO FILE 'out' ENCODE JSON;
		CREATE EMITTER unread FROM items TO CLIENT SCHEMA item;
		CREATE INGESTOR feed FROM FILE 'in' FOLLOW DECODE JSON TO items ON MESSAGE ERROR LOG;`)
	w.AwaitResponse("shop", "DESCRIBE EMITTER copier", "published: 1")
	const migration = "ALTER SCHEMA unused ADD FIELD note STRING OPTIONAL"

	// The migration gives up by itself: alone, in a transaction, and on the native port.
	migrator.Run("SET lock_timeout = 10")
	migrator.ExpectError(migration, lockTimedOut)
	migrator.ExpectError("BEGIN; CREATE TABLE u (id bigint); "+migration+"; COMMIT", lockTimedOut)
	migrator.ExpectError("SELECT * FROM u", "42P01")
	native := node.Dial()
	native.Use("shop")
	native.Do("SET lock_timeout = 10")
	nodes.Contains(t, native.Refused(migration), "lock.timeout", "to drain")

	// Without a timeout it keeps others waiting, until they give up.
	migrator.Run("RESET lock_timeout")
	other := pgclient.Connect(t, pgclient.URL(node, "shop"))
	other.Run("SET lock_timeout = 300")
	ended := start(migrator, migration)
	inserted := 0
	nodes.Eventually(t, "a write times out", func() bool {
		_, err := other.Try(fmt.Sprintf("INSERT INTO t VALUES (%d)", inserted))
		if err == nil {
			inserted++
		}
		return pgclient.State(err) == lockTimedOut
	})
	for _, sql := range []string{
		"BEGIN; INSERT INTO t VALUES (-1); COMMIT", "CREATE TABLE u (id bigint)",
		"ALTER TABLE t ALTER id TYPE int", "CREATE TABLE u AS SELECT * FROM t",
	} {
		other.ExpectError(sql, lockTimedOut)
	}
	nodes.Contains(t, native.Refused("INSERT INTO t VALUES (-2)"), "lock.timeout")

	// None of those writes is applied later.
	node.Kill()
	<-ended
	restarted := nodes.Start(t, node.Options)
	defer restarted.Kill()
	pgclient.Connect(t, pgclient.URL(restarted, "shop")).Expect("SELECT count(*) FROM t", fmt.Sprint(inserted))
}

// TestDeadlockOfMigrations has two transactions that would wait for each other. One copies a table, which keeps writers out
// until its definitions are committed. The other writes to that table, and keeps definitions out until its writes are.
func TestDeadlockOfMigrations(t *testing.T) {
	t.Parallel()
	node := nodes.Start(t, nodes.Options{})
	copier := createDatabase(t, node, "shop", "postgres")
	other := pgclient.Connect(t, pgclient.URL(node, "shop"))
	copier.Run("CREATE TABLE t (id int PRIMARY KEY, n int); CREATE TABLE second (n int)")
	copier.Run("BEGIN; ALTER TABLE t ALTER n TYPE bigint")
	other.ExpectError("BEGIN; INSERT INTO t VALUES (1); CREATE TABLE u (id int); COMMIT", "40P01")

	// A transaction that has locked one table does not wait for another.
	other.Run("BEGIN; ALTER TABLE second ALTER n SET NOT NULL")
	other.ExpectError("ALTER TABLE t ALTER n SET NOT NULL", "40P01")
	other.Run("ROLLBACK")
	copier.Run("COMMIT")
	copier.Expect("SELECT count(*) FROM t", "0")
	copier.Expect("SELECT count(*) FROM pg_tables WHERE tablename = 'u'", "0")
}
