// SPDX-License-Identifier: Apache-2.0

package changes

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestSinksGetOnlyDifferences(t *testing.T) {
	t.Parallel()
	f := start(t)
	for _, step := range []struct{ query, plan, rows, changes string }{
		{sums + " HAVING SUM(v) > 5", "keep", "k=2 n=20, k=3 n=30", "delete k=1 n=1"},
		{
			"SELECT k, SUM(LEAST(v, 25)) AS n FROM t GROUP BY k", "rebuild",
			"k=1 n=1, k=2 n=20, k=3 n=25", "insert k=1 n=1, update k=3 n=25",
		},
		{
			"SELECT k, SUM(v) AS n, COUNT(*) AS c FROM t WHERE k < 3 GROUP BY k", "rebuild",
			"c=1 k=1 n=1, c=1 k=2 n=20", "delete c=0 k=3 n=25, update c=1 k=1 n=1, update c=1 k=2 n=20",
		},
		{
			"SELECT g, SUM(v) AS n FROM t WHERE k = 1 GROUP BY g", "rebuild",
			"g=g1 n=1", "delete c=1 k=1 n=1, delete c=1 k=2 n=20, insert g=g1 n=1",
		},
	} {
		sent := len(f.Rows("out"))
		nodes.Contains(t, f.replace(step.query), "VIEW totals replaced", "VIEW totals: "+step.plan, "ENTITY_PAUSE")
		nodes.Equal(t, f.view("totals"), step.rows)
		f.expect(step.rows)
		f.awaitSettled()
		nodes.Equal(t, f.changes(sent), step.changes)
	}
	nodes.Contains(t, f.describe(), "counting: exact", "consistency: transactional")
	nodes.Equal(t, strings.Contains(f.Do("DESCRIBE EMITTER saver").Text, "incomplete"), false)
}

func TestTransactionTakesEffectAtSwitch(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.Do("CREATE VIEW grand AS SELECT SUM(n) AS n FROM totals")
	f.Append("names", `{"id":2}`, `{"id":3}`)
	f.Exec("d", `BEGIN;
		CREATE TABLE names (id BIGINT) FROM FILE 'names' FOLLOW DECODE JSON;
		CREATE OR REPLACE VIEW totals AS SELECT k, SUM(v) AS n FROM t JOIN names ON k = id GROUP BY k;
		CREATE EMITTER second FROM totals TO FILE 'second' ENCODE JSON;
		CREATE EMITTER copier FROM names TO FILE 'copy' ENCODE JSON;
		COMMIT;`)
	f.expect("k=2 n=20, k=3 n=30")
	f.awaitSettled()
	f.ExpectUnordered("second", "insert insert", "_op")
	f.AwaitRows("copy", 2)
	nodes.Equal(t, f.view("grand"), "n=50")
	nodes.Contains(t, f.Do("DESCRIBE VIEW grand").Text, "generation: 1", "counting: exact")
	nodes.Contains(t, f.Refused("CREATE OR REPLACE VIEW totals AS SELECT k, MAX(v) AS m FROM t GROUP BY k"), "sql.name")
}

func TestMaterializedViewWithSinkAndReader(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.Script("BEGIN", "CREATE MATERIALIZED VIEW copied AS SELECT k FROM t", "CREATE VIEW counted AS SELECT COUNT(*) AS n FROM copied",
		"CREATE EMITTER copier FROM copied TO FILE 'copy' ENCODE JSON", "COMMIT")
	f.AwaitRows("copy", 3)
	nodes.Contains(t, f.Do("CREATE OR REPLACE MATERIALIZED VIEW copied AS SELECT k FROM t WHERE v > 1").Text, "it repeats")
	f.ExpectUnordered("copy", "1 2 2 3 3", "k")
	f.awaitEqual(func() []string { return []string{"n=2", f.view("counted")} })
}

func TestPendingChangeIsDurableAndCancelled(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.Do("STOP")
	nodes.Contains(t, f.replace("SELECT k, SUM(-v) AS n FROM t GROUP BY k"), "takes effect once")
	nodes.Contains(t, f.describe(), "pending: generation=2 plan=rebuild", "the domain is stopped")
	nodes.Equal(t, f.view("totals"), "k=1 n=1, k=2 n=20, k=3 n=30")
	nodes.Contains(t, f.Apply(program(table, sums)), "its pending change is cancelled")
	nodes.Contains(t, f.describe(), "generation: 1", "abandoned: a newer change")

	f.Do("STOP")
	f.replace("SELECT k, SUM(v * 3) AS n FROM t GROUP BY k")
	f.replace("SELECT k, SUM(v * 2) AS n FROM t WHERE k > 1 GROUP BY k")
	f.Do("CREATE VIEW unrelated AS SELECT COUNT(*) AS n FROM t")
	f.Node.Kill()
	f.serve()
	f.Do("START")
	f.expect("k=2 n=40, k=3 n=60")
	nodes.Equal(t, f.changes(3), "delete k=1 n=1, update k=2 n=40, update k=3 n=60")
}

func TestRunWithDataCorrectsSink(t *testing.T) {
	t.Parallel()
	f := &fixture{Workspace: nodes.NewWorkspace(t), t: t}
	run := func(query, want string) {
		t.Helper()
		result := f.Run(strings.Replace(program(table, query), " FOLLOW", "", 1), "--data", "data")
		result.Must(t)
		nodes.Equal(t, strings.Contains(result.Stdout+result.Stderr, "keeps the old rows"), false)
		nodes.Equal(t, f.sink("out"), want)
	}
	f.Append("in1", record(1, 1), record(2, 20))
	run(sums, "k=1 n=1, k=2 n=20")
	run("SELECT k, SUM(v) AS n FROM t WHERE k > 1 GROUP BY k", "k=2 n=20")
	nodes.Equal(t, f.changes(2), "delete k=1 n=1")
	run("SELECT g, SUM(v) AS n FROM t GROUP BY g", "g=g1 n=1, g=g2 n=20")
	f.Append("in2", record(2, 2))
	nodes.NoError(t, os.Remove(f.Path("in1")))
	run("SELECT g, SUM(v) AS n, MAX(v) AS m FROM t GROUP BY g", "g=g1 n=1, g=g2 m=2 n=22")
}

func TestNewDestinationGetsTheSnapshot(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.Do("CREATE MATERIALIZED VIEW copied AS SELECT k FROM t")
	const create = "CREATE EMITTER copier FROM copied WITH SNAPSHOT TO FILE "
	f.Do(create + "'first' ENCODE JSON")
	f.ExpectUnordered("first", "1 2 3", "k")
	f.Script("BEGIN", "DROP EMITTER copier", create+"'second' ENCODE JSON", "COMMIT")
	f.ExpectUnordered("second", "1 2 3", "k")
}

func TestNewColumnsNeedAnotherCSVFile(t *testing.T) {
	t.Parallel()
	f := start(t)
	const create = "CREATE EMITTER sheet FROM totals TO FILE "
	f.Do(create + "'first.csv' ENCODE CSV")
	f.replace(sums + " HAVING SUM(v) > 1")
	const change = "CREATE OR REPLACE VIEW totals AS " + withMax
	nodes.Contains(t, f.Refused(change), "EMITTER sheet", "another file")
	f.Script("BEGIN", change, "DROP EMITTER sheet", create+"'second.csv' ENCODE CSV", "COMMIT")
	nodes.Poll(t, "the new file has the rows", func() bool { return strings.Contains(f.Read("second.csv"), "3,30,30") })
}

func TestRevertWhileASinkFails(t *testing.T) {
	t.Parallel()
	var healthy atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !healthy.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()
	f := start(t)
	f.Script("CREATE CLIENT api TYPE HTTP CONFIG {'endpoint' = '"+server.URL+"'}", "STOP",
		"CREATE EMITTER failing FROM totals TO HTTP api ENCODE JSON")
	f.replace("SELECT k, SUM(-v) AS n FROM t GROUP BY k")
	f.Do("START")
	f.AwaitDescribed("EMITTER failing", "503")

	f.replace(sums) // the first change does not wait for the sink, so it may have switched already
	nodes.Equal(t, f.view("totals"), "k=1 n=1, k=2 n=20, k=3 n=30")
	healthy.Store(true)
	f.Append("in1", record(1, 1))
	f.expect("k=1 n=2, k=2 n=20, k=3 n=30")
}

func TestSpilledViewSendsOnlyDifferences(t *testing.T) {
	t.Parallel()
	soak.Only(t, "a view that exceeds its memory")
	const rows = 200_000
	var records []string
	for i := range rows {
		records = append(records, record(i*7919%rows, 1))
	}
	f := &fixture{Workspace: nodes.NewWorkspace(t), t: t}
	f.Append("in1", records...)
	f.Session = f.Serve("--state-memory=16MiB").DialDomain("d")
	f.Apply(program(table, sums))
	await := func(changes int) {
		nodes.Poll(t, "the changes are written", func() bool { return strings.Count(f.Read("out"), "\n") >= changes })
	}
	await(rows)
	f.replace(sums + " HAVING k <> 77")
	await(rows + 1)
	f.awaitSettled()
	nodes.Equal(t, f.changes(rows), "delete k=77 n=1")
}
