// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/nervix-go/nervix/test/clients/api/apitest"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

const historyProgram = `CREATE DOMAIN shop; USE shop;
CREATE TABLE sales (a BIGINT, b BIGINT) FROM FILE 'in' FOLLOW DECODE JSON;
CREATE VIEW totals AS SELECT a, COUNT(*) AS n FROM sales GROUP BY a;
CREATE RELAY firsts SCHEMA sales UNBRANCHED WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE DEDUPLICATOR once FROM sales DEDUPLICATE ON a MAX TIME 1h TO firsts;
START;
CREATE DOMAIN private; USE private; START;
CREATE DOMAIN batch; USE batch;
CREATE TABLE sales (a BIGINT, b BIGINT) FROM FILE 'in' DECODE JSON;
CREATE EMITTER writer FROM sales TO FILE 'out' ENCODE JSON;
START;
CREATE DOMAIN wrong; USE wrong;
CREATE TABLE sales (a BOOLEAN) FROM FILE 'in' FOLLOW DECODE JSON;
CREATE EMITTER writer FROM sales TO FILE 'none' ENCODE JSON;
START;`

func TestHistory(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in", `{"a":1,"b":2}`)
	c := apitest.Admin(t, w.Serve())
	w.Apply(historyProgram)
	w.AwaitResponse("shop", "LIST DOMAINS", `batch pace=UNPACED status=RUNNING start_version=1
  health=finished
private pace=UNPACED status=RUNNING start_version=1
  health=starved reason=no source is being read
shop pace=UNPACED status=RUNNING start_version=1
  health=healthy
wrong pace=UNPACED status=RUNNING start_version=1
  health=starved reason=TABLE sales: every row has failed`)
	nodes.Equal(t, c.Get("/domains/batch/traffic").Get("nodes.emitter/writer.written.total"), "1")

	hasRows := func() bool {
		history := c.Get("/domains/shop/history?step=60&object=view/totals").Want(200, "")
		return strings.ContainsAny(history.Get("objects.view/totals.rows_out"), "123456789")
	}
	nodes.Poll(t, "rows are recorded", func() bool {
		w.Append("in", `{"a":1,"b":2}`)
		return hasRows()
	})
	awaitEvents := func(want ...string) {
		t.Helper()
		for _, text := range want {
			nodes.Poll(t, "there is the event "+text, func() bool { return strings.Contains(eventLines(c), text) })
		}
	}
	w.Apply(strings.NewReplacer("ON a", "ON b", "SELECT a", "SELECT b", "BY a", "BY b").Replace(historyProgram))
	nodes.NoError(t, syscall.Kill(w.Node.Children()[0], syscall.SIGKILL))
	awaitEvents("reset deduplicator/once", "reset view/totals", "changed VIEW totals", "the file connector restarted")
	c.Run("shop", "STOP; START")

	awaitEvents("reset relay/firsts")
	w.Node.Stop()
	c = apitest.Admin(t, w.Serve())
	awaitEvents("restart n1 restarted", "reset relay/firsts")
	nodes.Equal(t, hasRows(), true)
	nodes.Equal(t, strings.Contains(eventLines(c), "__"), false)
	for _, step := range []string{"0", "1", "35", "7200", "-5", "x"} {
		c.Get("/nodes/n1/history?step="+step).Want(400, "api.invalid")
	}
	c.Get("/nodes/n9/history").Want(404, "cluster.node_unknown")

	c.Run("", "CREATE USER clerk WITH PASSWORD 'hush-hush' RESTRICTED")
	clerk := apitest.Anonymous(t, w.Node).Login("clerk", "hush-hush")
	for _, path := range []string{"/events", "/nodes", "/nodes/n1/history", "/domains/shop/history"} {
		c.Get(path).Want(200, "")
		clerk.Get(path).Want(403, "user.denied")
	}
	c.Run("shop", "STOP; DROP DOMAIN shop; CREATE DOMAIN shop; GRANT READ ON DOMAIN shop TO clerk")
	nodes.Equal(t, hasRows(), false)
	if seen := clerk.Get("/events").Want(200, "").String(); strings.Contains(seen, "private") || strings.Contains(seen, "totals") {
		t.Errorf("the clerk sees events of other domains: %s", seen)
	}
}

func TestASourceWithoutFilesIsStarved(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ path, clause string }{
		"file":     {"logs/a.json", ""},
		"glob":     {"./logs/*.json", ""},
		"subtasks": {"logs/*.json", "PARALLELISM 3"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := nodes.NewWorkspace(t)
			nodes.WriteFile(t, w.Path("logs/other"), nil)
			isGlob := strings.Contains(c.path, "*")
			if !isGlob { // START needs the file
				w.Write("logs/a.json", "")
			}
			w.Serve()
			w.Apply(fmt.Sprintf(`CREATE DOMAIN d; USE d;
				CREATE TABLE logs %s (a BIGINT) FROM FILE '%s' FOLLOW DECODE JSON;
				CREATE VIEW total AS SELECT SUM(a) AS a FROM logs; START;`, c.clause, c.path))
			if isGlob {
				w.AwaitResponse("d", "LIST DOMAINS", "no file matches")
				nodes.NoError(t, os.Symlink("gone", w.Path("logs/b.json")))
				w.Write("logs/a.json", "")
				w.AwaitResponse("d", "DESCRIBE TABLE logs", "symbolic link")
			}
			w.AwaitResponse("d", "LIST DOMAINS", "health=healthy")
			w.Append("logs/a.json", `{"a":7001}`)
			w.AwaitResponse("d", "SELECT * FROM total", "7001")
			nodes.NoError(t, os.RemoveAll(w.Path("logs")))
			w.AwaitResponse("d", "LIST DOMAINS", "health=starved reason=TABLE logs: ")
		})
	}
}

// eventLines returns the kind, the node or object, and the message of each event.
func eventLines(c apitest.Client) (text string) {
	for _, event := range c.Get("/events").Want(200, "").At("events").List() {
		for _, member := range []string{"kind", "node", "object", "message"} {
			if value, ok := event.At(member).V.(string); ok {
				text += value + " "
			}
		}
		text += "\n"
	}
	return text
}

func TestAPipelineWhoseRowsBeginToFailIsStarved(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	const good = `{"a":1}`
	w.Append("in", good)
	s := w.Serve().Dial()
	w.Apply(`CREATE DOMAIN d; USE d;
		CREATE TABLE t (a BIGINT NOT NULL) FROM FILE 'in' FOLLOW DECODE JSON;
		CREATE VIEW total AS SELECT SUM(CAST(a AS TINYINT) * 0) + COUNT(*) AS n FROM t; START;`)
	w.AwaitResponse("d", "SELECT * FROM total", `"n":1`)
	for bad, operator := range map[string]string{`{"renamed":1}`: "TABLE t", `{"a":1000}`: "VIEW total"} {
		nodes.Poll(t, operator+" is starved", func() bool {
			w.Append("in", bad)
			return strings.Contains(s.Do("LIST DOMAINS").Data, operator+": its recent rows have failed")
		})
		w.Append("in", good)
		w.AwaitResponse("d", "LIST DOMAINS", "health=healthy")
	}
}
