// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

const (
	shortRows = "CREATE TABLE t (k BIGINT, s VARCHAR) FROM FILE 'in' FOLLOW DECODE JSON"
	allRows   = "CREATE MATERIALIZED VIEW v AS SELECT * FROM t"
	// endless takes minutes for one row.
	endless = "regexp_like(repeat(s, 4000000), '(a|b|ab){1,900}[cd]')"
)

func awaitRow(t *testing.T, session *nodes.Session, query string) {
	t.Helper()
	nodes.Eventually(t, query+" has a row", func() bool { return session.Do(query).Text != "" })
}

func TestLargeValuesInQueriesAndViews(t *testing.T) {
	skipWithoutMemoryCap(t)
	if testing.Short() {
		t.Skip("computes gigabytes of text")
	}
	t.Parallel()
	s := newServer(t)
	s.Append("in", numbered(40, `{"k":#,"s":"ab"}`, "\n"))
	session := s.domain(t, "d")
	session.Script(shortRows, allRows,
		"CREATE VIEW skipped AS SELECT k, max(repeat(s, 30000000)) AS m FROM t WHERE k < 3 GROUP BY k",
		"CREATE VIEW wide AS SELECT repeat(s, 2000000 + k) AS w FROM t",
		"CREATE VIEW total AS SELECT sum(length(w)) AS n FROM wide", "START")
	awaitRow(t, session, "SELECT * FROM total WHERE n = 160001560")
	awaitRow(t, session, "SELECT * FROM v WHERE k = 39")

	// If statements wait for each other's memory, one of them fails. It must then work alone.
	var queries sync.WaitGroup
	var running sync.RWMutex
	for query, want := range map[string]string{
		"SELECT " + numbered(12, "repeat(s, 200000#) AS c#", ", ") + " FROM v": "would grow by more than 5 MiB",
		"SELECT k FROM v ORDER BY repeat(s, 30000000)":                         "would grow by more than 5 MiB",
		"SELECT length(upper(repeat(s, 30000000))) FROM v":                     "more than 80 MiB of text",
		"SELECT length(repeat(s, 30000000 + k)) FROM v WHERE k = 1":            "60000002",
		"SELECT repeat(s, 2400000) FROM v WHERE k < 2":                         "omitted: 2",
		"SELECT repeat(s, 500000) FROM v":                                      `"omitted":37`,
	} {
		for range 3 {
			reader := s.Node.DialDomain("d")
			queries.Go(func() {
				running.RLock()
				out, err := reader.Try(query)
				running.RUnlock()
				if len(out.Diagnostics) > 0 && out.Diagnostics[0].Code == "query.memory" {
					running.Lock()
					out, err = reader.Try(query)
					running.Unlock()
				}
				if got := fmt.Sprint(out.Text, out.Data, out.Diagnostics, err); !strings.Contains(got, want) {
					t.Errorf("%.60s: got %.300s, want %s", query, got, want)
				}
			})
		}
	}
	queries.Wait()
	s.requireHealthy(t)
}

func TestManyViewsWithLargeRowsStopTheirDomain(t *testing.T) {
	skipWithoutMemoryCap(t)
	if testing.Short() {
		t.Skip("fills the heap")
	}
	t.Parallel()
	s := newServer(t)
	s.Append("in", numbered(24, `{"k":#,"s":"ab"}`, "\n"))
	s.domain(t, "d").Script(shortRows,
		numbered(30, "CREATE VIEW v# AS SELECT k, max(repeat(s, 2500000 + #)) AS m FROM t GROUP BY k", "; "), "START")
	s.await(t, "the domain stops", func() bool { return strings.Contains(s.Node.Log(), "heap is nearly full") })
	s.requireHealthy(t)
}

// awaitComputing waits until the nodes have used more CPU time than anything but endless needs.
func awaitComputing(t *testing.T, pids ...int) {
	t.Helper()
	before := nodes.CPUTime(t, pids...)
	nodes.Eventually(t, "a node computes", func() bool { return nodes.CPUTime(t, pids...)-before > 500*time.Millisecond })
}

func awaitIdle(t *testing.T, pids ...int) {
	t.Helper()
	for _, pid := range pids {
		nodes.Eventually(t, "the node is idle", func() bool {
			before := nodes.CPUTime(t, pid)
			time.Sleep(400 * time.Millisecond)
			return nodes.CPUTime(t, pid)-before <= 20*time.Millisecond
		})
	}
}

func TestReadersStopWhenTheirClientLeaves(t *testing.T) {
	if testing.Short() || nodes.Race() {
		t.Skip("measures the CPU time of a cluster")
	}
	t.Parallel()
	w := nodes.NewWorkspace(t)
	cluster := nodes.StartCluster(t, 2, nodes.Options{Root: w.Dir})
	pids := []int{cluster.Nodes[0].PID(), cluster.Nodes[1].PID()}
	w.Append("in", `{"k":1,"s":"ab"}`)
	session := cluster.Nodes[0].DialFor(t)
	session.CreateDomain("d")
	session.Script(shortRows, allRows, "START")
	awaitRow(t, session, "SELECT * FROM v")

	// Each reader runs until ctx ends. One of the two nodes has to forward.
	const query = "SELECT k FROM v WHERE " + endless
	for name, read := range map[string]func(context.Context, *nodes.Node, *client.Client){
		"cancel": func(ctx context.Context, _ *nodes.Node, c *client.Client) {
			_, _ = c.Execute(ctx, client.Command{Domain: "d", Text: query})
		},
		"close": func(ctx context.Context, _ *nodes.Node, c *client.Client) {
			context.AfterFunc(ctx, func() { _ = c.Close() })
			_, _ = c.Execute(t.Context(), client.Command{Domain: "d", Text: query})
		},
		"HTTP": func(ctx context.Context, n *nodes.Node, _ *client.Client) {
			body := strings.NewReader(fmt.Sprintf(`{"domain":"d","text":%q}`, query))
			request := nodes.Must(http.NewRequestWithContext(ctx, "POST", "http://"+n.Console+"/api/v1/statements", body))
			request.Header.Set("Content-Type", "application/json")
			request.SetBasicAuth("admin", n.Credentials().Password)
			if response, err := new(http.Transport).RoundTrip(request); err == nil {
				_ = response.Body.Close()
			}
		},
		"subscription": func(ctx context.Context, _ *nodes.Node, c *client.Client) {
			defer nodes.Must(c.Subscribe(ctx, "d", "CREATE SUBSCRIPTION s TO t WHERE "+endless)).Close()
			w.Append("in", `{"k":2,"s":"ab"}`)
			<-ctx.Done()
		},
	} {
		for _, n := range cluster.Nodes {
			t.Run(name, func(t *testing.T) {
				ctx, leave := context.WithCancel(t.Context())
				c, stayed := n.DialFor(t).Client, make(chan bool, 1)
				go func() {
					read(ctx, n, c)
					stayed <- ctx.Err() != nil
				}()
				awaitComputing(t, pids...)
				leave()
				nodes.Equal(t, <-stayed, true)
				awaitIdle(t, pids...)
			})
		}
	}
}

func TestCostlyViewCanBeStoppedAndDropped(t *testing.T) {
	if testing.Short() || nodes.Race() {
		t.Skip("waits for two drains to time out")
	}
	t.Parallel()
	s := newServer(t)
	s.Append("in", numbered(3, `{"k":#,"s":"ab"}`, "\n"))
	session := s.domain(t, "d")
	session.Script(shortRows, "CREATE VIEW total AS SELECT count(*) AS n FROM t",
		"CREATE VIEW costly AS SELECT s, count(*) AS n FROM t GROUP BY s HAVING count(*) < 0 OR "+endless, "START")
	awaitComputing(t, s.Node.PID())
	s.requireHealthy(t)
	session.Do("STOP")
	awaitIdle(t, s.Node.PID())
	nodes.Contains(t, s.Node.Log(), "will be redelivered")

	// The interrupted rows were not skipped, so they occupy the view again. START may wait for them.
	starter := s.Node.DialDomain("d")
	var starting sync.WaitGroup
	defer starting.Wait()
	starting.Go(func() { _, _ = starter.Try("START") })
	awaitComputing(t, s.Node.PID())
	session.Do("DROP VIEW costly")
	awaitIdle(t, s.Node.PID())
	s.Append("in", `{"k":3,"s":"ab"}`)
	awaitRow(t, session, "SELECT * FROM total WHERE n = 4")
	nodes.Contains(t, s.Node.Log(), "a slow expression was interrupted")
}
