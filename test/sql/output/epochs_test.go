// SPDX-License-Identifier: Apache-2.0

package output

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// startSink returns the URL of a server that fails all requests until reachable is set.
func startSink(t *testing.T, reachable *atomic.Bool) string {
	sink := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if !reachable.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(sink.Close)
	return sink.URL
}

// An unreachable sink stops no other emitter, subscriber, query or view of its table.
func TestUnreachableSink(t *testing.T) {
	t.Parallel()
	var reachable atomic.Bool
	w := nodes.NewWorkspace(t)
	w.Write("in", "")
	w.Serve()
	w.Apply(`CREATE DOMAIN d; USE d;
		CREATE TABLE t (k BIGINT PRIMARY KEY, n BIGINT) FROM FILE 'in' FOLLOW DECODE JSON;
		CREATE VIEW v AS SELECT k, 10 * sum(n) AS total FROM t GROUP BY k;
		CREATE CLIENT api TYPE HTTP CONFIG {'endpoint' = '` + startSink(t, &reachable) + `'};
		CREATE EMITTER failing FROM t TO HTTP api ENCODE JSON;
		CREATE EMITTER beside FROM t TO FILE 'beside' ENCODE JSON;
		CREATE EMITTER behind FROM v TO FILE 'behind' ENCODE JSON;
		START;`)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	subscription := nodes.Must(w.Node.Dial().Client.Subscribe(ctx, "d", "CREATE SUBSCRIPTION s TO t"))

	for n := 1; n <= 4; n++ {
		w.Append("in", fmt.Sprintf(`{"k":1,"n":%d}`, n))
		w.AwaitRows("beside", n)
		w.AwaitRows("behind", n)
		nodes.Contains(t, w.Exec("d", "SELECT n FROM t"), fmt.Sprintf(`{"n":%d}`, n))
	}
	w.ExpectRows("behind", "10 20 30 40", "total")
	w.ExpectRows("beside", "insert,1 update,2 update,3 update,4", "_op", "n")
	w.AwaitResponse("d", "DESCRIBE EMITTER failing", "queued rows: 2") // the one in flight, and the others merged
	for n, op := range []string{"insert", "update", "update", "update"} {
		want := fmt.Sprintf(`{"_op":%q,"k":1,"n":%d}`, op, n+1)
		rows := nodes.Must(subscription.Next(ctx))
		nodes.Equal(t, string(rows.AppendJSON(nil, 0)), want)
		rows.Release()
	}

	reachable.Store(true)
	w.AwaitResponse("d", "DESCRIBE EMITTER failing", "published: 2")
}

// Backpressure from the sink of one view would reach the source, and so stop the other view.
func TestWindowsAreQueuedBesideAnotherView(t *testing.T) {
	t.Parallel()
	var reachable atomic.Bool
	w := nodes.NewWorkspace(t)
	w.Write("in", "")
	w.Serve()
	w.Apply(`CREATE DOMAIN d; USE d;
		CREATE TABLE t (n BIGINT, ts TIMESTAMP AS epoch_ms(n * 1000), WATERMARK FOR ts AS ts)
		  FROM FILE 'in' FOLLOW DECODE JSON;
		CREATE VIEW v AS SELECT max(n) AS n FROM TUMBLE(t, ts, INTERVAL 1 SECOND) GROUP BY window_start, window_end;
		CREATE VIEW other AS SELECT count(*) AS n FROM t;
		CREATE CLIENT api TYPE HTTP CONFIG {'endpoint' = '` + startSink(t, &reachable) + `'};
		CREATE EMITTER failing FROM v TO HTTP api ENCODE JSON;
		START;`)
	for _, row := range []string{`{"n":1}`, `{"n":3}`, `{"n":5}`} {
		w.Append("in", row)
	}
	w.AwaitResponse("d", "DESCRIBE EMITTER failing", "queued rows: 2")
	reachable.Store(true)
	w.AwaitResponse("d", "DESCRIBE EMITTER failing", "published: 2")
}

// The changes fill the outbox and the relay of a table whose sink accepts nothing.
func TestFullOutboxDoesNotDelayInput(t *testing.T) {
	t.Parallel()
	const keys = 2500
	w := nodes.NewWorkspace(t)
	w.Write("in", "")
	w.Serve()
	w.Apply(`CREATE DOMAIN d; USE d;
		CREATE TABLE t (n BIGINT NOT NULL) FROM FILE 'in' FOLLOW DECODE JSON;
		CREATE VIEW v AS SELECT k, count(*) AS n, repeat('x', 16000 + count(*)) AS text
		  FROM (SELECT unnest(range(n)) AS k FROM t) GROUP BY k;
		CREATE CLIENT api TYPE HTTP CONFIG {'endpoint' = '` + startSink(t, new(atomic.Bool)) + `'};
		CREATE EMITTER e FROM v TO HTTP api ENCODE JSON;
		START;`)
	for i, changed := range []int{keys, 50, 50} {
		w.Append("in", fmt.Sprintf(`{"n":%d}`, changed))
		w.AwaitResponse("d", "SELECT n FROM v WHERE k = 0", fmt.Sprintf(`{"n":%d}`, i+1))
	}
}

// A lock keeps the snapshot of a table from finishing.
func TestQueriesWaitForALoadingView(t *testing.T) {
	t.Parallel()
	server := servers.Postgres(t)
	db := nodes.Must(pgx.Connect(t.Context(), server.URL))
	defer db.Close(context.Background())
	nodes.Must(db.Exec(t.Context(), `CREATE TABLE locked (id int PRIMARY KEY); INSERT INTO locked VALUES (7);
		CREATE PUBLICATION locked FOR TABLE locked`))
	nodes.Must(db.Exec(t.Context(), "SELECT pg_create_logical_replication_slot('locked', 'pgoutput')"))
	w := nodes.NewWorkspace(t)
	w.Serve()
	w.Apply(`CREATE DOMAIN d; USE d;
		CREATE CLIENT db TYPE POSTGRES CONFIG {'addr' = '` + server.URL + `'};
		CREATE TABLE t (id INT PRIMARY KEY) FROM POSTGRES db SLOT 'locked' PUBLICATION 'locked' SNAPSHOT TABLE 'locked';
		STOP;`)
	nodes.Must(db.Exec(t.Context(), "BEGIN; LOCK TABLE locked"))
	w.Exec("d", "START")
	w.AwaitResponse("d", "DESCRIBE TABLE t", "consistency: loading")

	waiting, result := w.Node.DialDomain("d"), make(chan string, 1)
	nodes.Equal(t, waiting.Do("SET consistency = eventual").Text, "consistency is eventual") // clients rely on it
	waiting.Do("SET consistency TO DEFAULT")
	go func() {
		out, err := waiting.Try("SELECT * FROM t")
		result <- fmt.Sprint(out.Text, out.Diagnostics, err)
	}()
	current := w.Exec("d", "SET consistency = 'eventual'; SELECT * FROM t")
	nodes.Equal(t, strings.Contains(current, `"id"`), false)
	nodes.Must(db.Exec(t.Context(), "COMMIT"))
	nodes.Contains(t, <-result, `{"id":7}`)
}
