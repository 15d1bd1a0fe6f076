// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"fmt"
	"io"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// emitterLock returns the key of the advisory lock that the sink holds while its table is locked.
func (db *database) emitterLock() string {
	db.t.Helper()
	var key string
	nodes.Eventually(db.t, "the sink holds its lock and waits for the table", func() bool {
		key = db.query(`SELECT classid::bigint << 32 | objid::bigint FROM pg_locks JOIN pg_stat_activity USING (pid)
WHERE locktype = 'advisory' AND wait_event = 'relation' AND application_name = '` + db.schema + "'")
		return key != ""
	})
	return key
}

// The owner freezes inside a transaction that is about to write old values.
func TestFailoverHasNoLateOverwrite(t *testing.T) {
	db := newDatabase(t, "CREATE TABLE t (k int PRIMARY KEY, n int);")
	c := nodes.StartCluster(t, 3, nodes.Options{})
	in := newInput(t, c.Root)
	c.Leader().Dial().Do(program(addr(db.url), numbered, "FOLLOW", "'t' ON CONFLICT ('k') DO UPDATE"))
	latest := func() string { return fmt.Sprintf("%d|%d", in.rows-9, in.rows) }
	const bounds = "SELECT min(n), max(n) FROM t"
	in.feed(10)
	db.await(bounds, latest())

	release := db.hold("LOCK t;")
	in.feed(10)
	key := db.emitterLock()
	var frozen []int
	var owner *nodes.Node
	for _, n := range c.Nodes {
		if pids := n.Drivers(); len(pids) > 0 {
			owner, frozen = n, append(pids, n.PID())
		}
	}
	nodes.SignalAll(frozen, syscall.SIGSTOP)
	defer nodes.SignalAll(frozen, syscall.SIGCONT)
	release()
	in.feed(10)
	db.await(bounds, latest())

	release = db.hold("LOCK t;")
	in.feed(10)
	if successor := db.emitterLock(); successor != key {
		t.Errorf("the successor takes the lock %s, and its predecessor took %s", successor, key)
	}
	release()
	db.await(bounds, latest())

	nodes.SignalAll(frozen, syscall.SIGCONT)
	owner.AwaitLog(t, "the domain ends on this node")
	db.await(db.sessions("true"), "1")
	db.await(bounds, latest()) // a redelivery ends here too, but a late overwrite would stay
}

// A predecessor with MODE EXACTLY ONCE may be idle for minutes, so its successor has to end it.
func TestIdleLockHolderIsEvicted(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, `CREATE TABLE t (n int, k int,
  timeout text DEFAULT current_setting('idle_in_transaction_session_timeout'));`)
	release := db.hold("LOCK t;")
	p := start(t, addr(db.url), "", "'t' MODE EXACTLY ONCE")
	p.feed(1)
	key := db.emitterLock()
	release()
	db.await("SELECT timeout FROM t", "150s")

	ctx := context.Background()
	idle := nodes.Must(pgconn.Connect(ctx, db.url))
	defer idle.Close(ctx)
	nodes.Must(idle.Exec(ctx, "BEGIN; SELECT pg_advisory_xact_lock("+key+")").ReadAll())
	p.feed(1)
	db.await(counts, "2|2")
}

// A predecessor that stalls inside a COPY is not idle, so the server's timeout does not end it.
func TestStalledLockHolderIsWaitedForAndEvicted(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, "CREATE TABLE t (n int, k int, at timestamptz DEFAULT clock_timestamp());")
	release := db.hold("LOCK t;")
	p := start(t, addr(db.url), "", "'t'")
	p.feed(1)
	key := db.emitterLock()
	release()
	db.await(counts, "1|1")

	ctx := context.Background()
	stalled, err := pgconn.Connect(ctx, db.url)
	if err != nil {
		t.Fatal(err)
	}
	defer stalled.Close(ctx)
	results, err := stalled.Exec(ctx, "BEGIN; SELECT clock_timestamp() FROM pg_advisory_xact_lock("+key+")").ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	data, more := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		_, err := stalled.CopyFrom(ctx, data, "COPY t FROM STDIN")
		ended <- err
	}()
	defer func() {
		_ = more.Close()
		<-ended
	}()
	p.feed(1)
	db.await(counts, "2|2")
	db.want(fmt.Sprintf("SELECT at > timestamptz '%s' + interval '5s' FROM t WHERE n = 2", results[1].Rows[0][0]), "t")
}
