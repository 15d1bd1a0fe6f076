// SPDX-License-Identifier: Apache-2.0

package consistency

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// startSink defines the client api, whose server fails all requests until reachable is set.
func startSink(t *testing.T) (definition string, reachable *atomic.Bool) {
	reachable = new(atomic.Bool)
	sink := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if !reachable.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(sink.Close)
	return "CREATE CLIENT api TYPE HTTP CONFIG {'endpoint' = '" + sink.URL + "'};", reachable
}

const notesFile = "CREATE TABLE transfers (id BIGINT, note VARCHAR) FROM FILE 'in' FOLLOW DECODE JSON;"

// A sink that is down stops at most the sources that it gets rows from.
func TestSinkOfAppendOnlyRowsIsUnreachable(t *testing.T) {
	t.Parallel()
	const emitter = "CREATE EMITTER failing FROM copied TO HTTP api ENCODE JSON;"
	for name, readers := range map[string]string{
		"table": strings.Replace(emitter, "copied", "transfers", 1),
		"view":  "CREATE VIEW copied AS SELECT id + 1 AS id, note FROM transfers;" + emitter,
		// A single batch fills the outbox. An emitter with two inputs has no queue.
		"materialized": "CREATE MATERIALIZED VIEW copied AS SELECT id, repeat(note, 4) AS note FROM transfers;" +
			"CREATE RELAY unused SCHEMA copied UNBRANCHED;" +
			strings.Replace(emitter, "copied", "copied, unused", 1),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := nodes.NewWorkspace(t)
			w.Write("in", "")
			client, reachable := startSink(t)
			c := startCounts(t, w, notesFile+client+readers)

			// The views of the table continue at first, although the relay is full.
			const small, large = 12, 60
			for n := 1; n <= small; n++ {
				w.Append("in", "{}")
				c.await("counted", n)
			}
			w.Append("in", strings.Fields(strings.Repeat(`{"note":"`+strings.Repeat("x", 100_000)+`"} `, large))...)
			c.AwaitDescribed("VIEW summed", "held back: TABLE transfers is under backpressure from ")
			w.Append("ticks", "{}")
			c.await("ticked", 2) // its epoch has all rows that were in flight
			counted := c.count("counted")
			w.Append("in", "{}")
			w.Append("ticks", "{}")
			c.await("summed", counted+3)
			c.AwaitDescribed("VIEW ticked", "detail: -")

			// A view that replays the table does not depend on the sink.
			c.Do("CREATE VIEW replayed AS SELECT COUNT(*) AS n FROM transfers")
			nodes.Equal(t, c.count("replayed"), small+large+1)
			nodes.Equal(t, c.count("counted"), counted)

			// The redelivered rows pass the sink too.
			c.restart()
			w.Append("ticks", "{}")
			c.await("ticked", 4)

			reachable.Store(true)
			c.await("summed", small+large+5)
			c.AwaitDescribed("VIEW summed", "detail: -")
		})
	}
}

// The table cannot follow its replay, which continues without it.
func TestSinkFillsTheWindowOfAReplayedTable(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in", "{}")
	client, reachable := startSink(t)
	reachable.Store(true)
	c := startCounts(t, w, client+strings.Replace(notesFile, "DECODE", "MODE ACK PARALLEL MAX 4 DECODE", 1)+
		"CREATE EMITTER failing FROM transfers TO HTTP api ENCODE JSON")
	c.await("counted", 1)
	c.createAudit("")
	c.await("audit", 1)
	c.Do("CREATE VIEW replayed AS SELECT COUNT(*) AS n FROM transfers")
	c.await("replayed", 1)

	reachable.Store(false)
	for n := range 9 {
		w.Append("in", fmt.Sprintf(`{"id":%d}`, n))
	}
	c.await("replayed", 10)
	w.Append("ticks", "{}")
	c.await("ticked", 2)
	nodes.Equal(t, rowsOf(c.Do("SELECT * FROM audit"))[0].Balance, 0)

	reachable.Store(true)
	c.await("audit", 10)
	c.checkAudit()
}

// The failing emitter keeps the rest of a pass from the atomic one, also while a change drains both.
func TestChangeSplitsNoDelayedPass(t *testing.T) {
	soak.Only(t, "outlasts the waits of a change")
	t.Parallel()
	const rows = 2000
	w := nodes.NewWorkspace(t)
	w.Write("in", "")
	client, reachable := startSink(t)
	c := startCounts(t, w, notesFile+client+`
		CREATE VIEW wide PARALLELISM 8 AS SELECT k, COUNT(*) AS n
		  FROM (SELECT unnest(range(id)) AS k FROM transfers) GROUP BY k;
		CREATE EMITTER whole FROM wide TO FILE 'whole' MODE EXACTLY ONCE ENCODE JSON;
		CREATE EMITTER failing FROM wide TO HTTP api ENCODE JSON`)
	w.Append("in", fmt.Sprintf(`{"id":%d}`, rows))
	c.AwaitDescribed("VIEW wide", "EMITTER failing cannot write")
	defer time.AfterFunc(25*time.Second, func() { reachable.Store(true) }).Stop()
	c.Do("CREATE EMITTER other FROM wide TO FILE 'other' ENCODE JSON")
	w.AwaitRows("whole", rows)
	c.AwaitDescribed("VIEW wide", "split passes: 0")
}
