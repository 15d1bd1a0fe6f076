// SPDX-License-Identifier: Apache-2.0

package pgwire

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/require"
)

// awaitRows repeats a query until it has a result.
func awaitRows(t *testing.T, c *pgclient.Conn, sql, want string) {
	t.Helper()
	var last string
	nodes.Eventually(t, sql, func() bool {
		got := c.Run(sql)
		if got != last {
			t.Log(got)
		}
		last = got
		return got == want
	})
}

func TestSystemRelationsCoverTheCluster(t *testing.T) {
	cluster := nodes.StartCluster(t, 2, nodes.Options{})
	local := pgclient.CreateDatabase(t, cluster.Node("n1"), "shop")
	local.Run("CREATE TABLE t (id BIGINT PRIMARY KEY); INSERT INTO t VALUES (1), (2)")
	remote := pgclient.Connect(t, pgclient.URL(cluster.Node("n2"), "shop"))
	for _, c := range []*pgclient.Conn{local, remote} {
		awaitRows(t, c, "SELECT name, rows FROM nervix.relations", "t|2")
	}

	const endless = "SELECT max(n) FROM range(1000000000000) r(n)"
	native := cluster.Node("n2").DialDomain("shop")
	onPostgres := func() string {
		_, err := remote.Try(endless)
		return pgclient.State(err)
	}
	asCommand := func() string {
		out, err := native.Try(endless)
		return fmt.Sprintf("%v %#v", err, out.Diagnostics)
	}
	asStream := func() string {
		result, err := native.Query(t.Context(), "shop", endless)
		if err == nil {
			defer result.Close()
			_, err = result.Next(t.Context())
		}
		return client.Code(err)
	}
	for _, c := range []struct {
		run            func() string
		function, want string
	}{
		{onPostgres, "pg_cancel_backend", "57014"},
		{asCommand, "pg_cancel_backend", "query.cancelled"},
		{asStream, "pg_terminate_backend", "query.cancelled"},
		{onPostgres, "pg_terminate_backend", "57P01"},
	} {
		ended := make(chan string, 1)
		go func() { ended <- c.run() }()
		const running = " FROM pg_stat_activity WHERE state = 'active' AND query LIKE 'SELECT max%'"
		awaitRows(t, local, "SELECT node, "+c.function+"(pid)"+running, "n2|t")
		nodes.Contains(t, <-ended, c.want)
		awaitRows(t, local, "SELECT count(*)"+running, "0")
	}
	awaitRows(t, local, "SELECT node FROM pg_stat_activity", "n1")
}

func TestStatusOfSourcesAndSinks(t *testing.T) {
	var healthy atomic.Bool
	sink := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !healthy.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(sink.Close)
	n := nodes.Start(t, nodes.Options{})
	c := pgclient.CreateDatabase(t, n, "shop")
	require.WriteFile(t, n.Root+"/in", `{"id":1}`+"\n"+`{"id":2}`+"\n"+`{"id":2}`+"\n")
	c.Run(`CREATE TABLE events (id BIGINT) FROM FILE 'in' FOLLOW DECODE JSON;
		CREATE TABLE keyed (id BIGINT PRIMARY KEY) FROM FILE 'in' FOLLOW DECODE JSON;
		CREATE TABLE unread (id BIGINT) FROM FILE 'in' FOLLOW DECODE JSON;
		CREATE CLIENT api TYPE HTTP CONFIG {'endpoint' = '` + sink.URL + `'};
		CREATE EMITTER hook FROM events TO HTTP api ENCODE JSON`)
	const source = "SELECT status, records, last_record_at > now() - interval '1 hour' FROM nervix.sources WHERE name = "
	awaitRows(t, c, source+"'keyed'", "running|3|t")
	awaitRows(t, c, "SELECT status, records FROM nervix.sources WHERE last_record_at IS NULL", "idle|0")

	const status = "SELECT name, status, detail IS NULL, lag_seconds > 0, pending FROM nervix.sinks"
	awaitRows(t, c, status, "hook|blocked|f|t|3")
	healthy.Store(true)
	awaitRows(t, c, status, "hook|running|t|f|0")
	awaitRows(t, c, source+"'events'", "running|3|t")

	c.Run("STOP")
	c.Expect("SELECT status, records FROM nervix.sources WHERE name = 'events'", "stopped|3")
	c.Expect("SELECT status, pending FROM nervix.sinks", "stopped|0")
	c.Expect("SELECT DISTINCT status, cpu_seconds IS NULL FROM nervix.relations", "stopped|t")
}
