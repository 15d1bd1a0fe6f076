// SPDX-License-Identifier: Apache-2.0

package changes

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

const (
	byGroup       = "SELECT g, SUM(v) AS n FROM t GROUP BY g"
	createBlocked = "CREATE EMITTER blocked FROM totals TO FILE files PATH 'dir/out' MODE EXACTLY ONCE ENCODE JSON"

	redirectBlocked = "ALTER EMITTER blocked SET TO FILE files PATH 'moved' MODE EXACTLY ONCE ENCODE JSON"
)

// blockSinks creates the client files, and keeps emitters from writing below dir until repair is called.
func (f *fixture) blockSinks() (repair func()) {
	f.Write("dir", "")
	f.Do("CREATE CLIENT files TYPE FILE CONFIG {'root' = '.'}")
	return func() { nodes.NoError(f.t, os.Remove(f.Path("dir"))) }
}

// startBlocked is start with the emitter blocked, which has queued all rows.
func startBlocked(t *testing.T) (f *fixture, repair func()) {
	f = start(t)
	repair = f.blockSinks()
	f.Do(createBlocked)
	f.AwaitDescribed("EMITTER blocked", "queued rows: 3")
	return f, repair
}

func (f *fixture) awaitNoRetired() {
	f.t.Helper()
	nodes.Eventually(f.t, "no emitter is retired", func() bool {
		return !strings.Contains(f.Do("LIST EMITTERS").Text, "retired")
	})
}

func TestDroppedEmitterOutlivesAllThatItUsed(t *testing.T) {
	t.Parallel()
	f, repair := startBlocked(t)
	nodes.Contains(t, f.Do("DROP EMITTER blocked").Text, "DROP EMITTER blocked__retired discards")
	nodes.Contains(t, f.Do("LIST EMITTERS").Text, "blocked__retired (retired)")
	nodes.Contains(t, f.Refused("ALTER EMITTER blocked__retired RENAME TO other"), "is retired")
	f.Apply(program(table, sums), "--prune") // drops the client
	f.Do("DROP TABLE t CASCADE")
	nodes.Equal(t, strings.Contains(f.Nervix("export").Must(t), "retired"), false)

	f.Nervix("backup", "domain", "d", "--output", "archive").Must(t)
	f.Script("STOP", "DROP DOMAIN d")
	f.Nervix("restore", "domain", "d", "--input", "archive").Must(t)
	f.Session = f.Node.DialDomain("d")
	nodes.Contains(t, f.Do("DESCRIBE EMITTER blocked__retired").Text, "queued rows: 3", "was=blocked")

	repair()
	f.Do("START")
	f.awaitNoRetired()
	f.ExpectUnordered("dir/out", "1 2 3", "k")
}

func TestNewEmitterWaitsForTheQueueOfADroppedOne(t *testing.T) {
	t.Parallel()
	f, repair := startBlocked(t)
	f.Script("BEGIN", "DROP EMITTER blocked", "STOP", createBlocked, "START")
	nodes.Contains(t, f.Do("COMMIT").Text, "EMITTER blocked waits until blocked__retired")
	f.Append("in1", record(1, 1))
	f.expect("k=1 n=2, k=2 n=20, k=3 n=30")
	nodes.Contains(t, f.Do("DESCRIBE EMITTER blocked").Text, "WAITING", "blocked__retired")

	repair()
	f.awaitNoRetired()
	f.awaitEqual(func() []string { return []string{f.view("totals"), f.sink("dir/out")} })
}

func TestDroppingADatabaseWarnsOfItsQueues(t *testing.T) {
	t.Parallel()
	f, _ := startBlocked(t)
	text := f.Do("DROP DATABASE d").Text
	nodes.Contains(t, text, "the unwritten rows of EMITTER blocked are discarded (rows: 3)")
	nodes.Equal(t, strings.Count(text, "unwritten"), 1)
}

func TestDiscardingTheDeletesOfAnOldKeyMarksTheSuccessor(t *testing.T) {
	t.Parallel()
	f, repair := startBlocked(t)
	f.replace(byGroup)
	f.expect("g=g0 n=30, g=g1 n=1, g=g2 n=20")
	f.awaitSettled()
	nodes.Contains(t, f.Do("DROP EMITTER blocked__retired").Text, "is discarded")
	nodes.Contains(t, f.Do("DESCRIBE EMITTER blocked").Text, "before its view got another key")

	repair()
	f.ExpectUnordered("dir/out", "g0 g1 g2", "g")
}

func TestNewClientOfTheSuccessorRepairsARetiredEmitter(t *testing.T) {
	t.Parallel()
	f, _ := startBlocked(t)
	f.replace(byGroup)
	f.Write("other/dir/out", "")
	f.Script("CREATE CLIENT other TYPE FILE CONFIG {'root' = 'other'}", "ALTER EMITTER blocked SET CLIENT other")
	f.awaitNoRetired()
	f.awaitEqual(func() []string { return []string{f.view("totals"), f.sink("other/dir/out")} })
}

func TestRedirectedSuccessorDoesNotWaitForOldChanges(t *testing.T) {
	t.Parallel()
	f, _ := startBlocked(t)
	nodes.Contains(t, f.Do("CREATE OR REPLACE VIEW totals AS "+byGroup).Text, "blocked__retired remains")
	f.awaitSettled()
	nodes.Contains(t, f.Do(redirectBlocked).Text, "the queue of blocked__retired is discarded")
	f.awaitNoRetired()
	f.ExpectUnordered("moved", "g0 g1 g2", "g")
	nodes.Equal(t, strings.Contains(f.Do("DESCRIBE EMITTER blocked").Text, "incomplete"), false)
}

func TestRetiredRowsFollowACorrectedDestination(t *testing.T) {
	t.Parallel()
	const widen = "CREATE OR REPLACE MATERIALIZED VIEW copied ACCEPT LOSS AS SELECT k, 1 AS one FROM t WHERE k > 3"
	for name, change := range map[string][]string{
		"together": {"BEGIN", widen, redirectBlocked, "COMMIT"},
		"later":    {widen, redirectBlocked},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := start(t)
			f.blockSinks()
			f.Script("BEGIN", "CREATE MATERIALIZED VIEW copied AS SELECT k FROM t",
				strings.Replace(createBlocked, "totals", "copied", 1),
				"CREATE EMITTER copier FROM copied TO FILE 'copy' ENCODE JSON", "COMMIT")
			f.AwaitDescribed("EMITTER blocked", "queued rows: 3")
			f.Script(change...)
			f.Append("in1", record(4, 1))
			f.awaitNoRetired()
			f.ExpectUnordered("moved", "1 2 3 4", "k")
		})
	}
}

func TestNewQueryWarnsOfRowsInFlight(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.blockSinks()
	f.Append("events", `{"k":1}`)
	f.Script("BEGIN", "CREATE TABLE events (k BIGINT) FROM FILE 'events' FOLLOW DECODE JSON",
		"CREATE VIEW plain AS SELECT k FROM events", strings.Replace(createBlocked, "totals", "plain", 1),
		"CREATE EMITTER copier FROM plain TO FILE 'copy' ENCODE JSON", "COMMIT")
	f.ExpectUnordered("copy", "1", "k")
	f.AwaitDescribed("EMITTER blocked", "status: ERROR")
	nodes.Contains(t, f.Do("CREATE OR REPLACE VIEW plain ACCEPT LOSS AS SELECT k FROM events WHERE k > 1").Text,
		"EMITTER blocked has not confirmed the rows in flight")
}

func TestQueuedRowsOutliveANewColumn(t *testing.T) {
	t.Parallel()
	const wider = "MATERIALIZED VIEW %s AS SELECT k, k * 2 AS twice, 1 AS one FROM t WHERE k > 3"
	replace := []string{"CREATE OR REPLACE " + fmt.Sprintf(wider, "copied ACCEPT LOSS")}
	emitter := func(view, mode string) string {
		return "CREATE EMITTER blocked FROM " + view + " TO FILE files PATH 'dir/out' " + mode + " ENCODE JSON"
	}
	const once = "MODE EXACTLY ONCE"
	for name, c := range map[string]struct {
		mode   string
		change []string
	}{
		"at least once": {"", replace},
		"exactly once":  {once, replace},
		"another input": {once, []string{
			"CREATE " + fmt.Sprintf(wider, "other"), "DROP EMITTER blocked", emitter("other", once),
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := start(t)
			repair := f.blockSinks()
			f.Script("BEGIN", "CREATE MATERIALIZED VIEW copied AS SELECT k FROM t", emitter("copied", c.mode),
				"CREATE EMITTER copier FROM copied TO FILE 'copy' ENCODE JSON", "COMMIT")
			f.AwaitDescribed("EMITTER blocked", "queued rows: 3")
			f.Do("BEGIN")
			f.Script(c.change...)
			nodes.Contains(t, f.Do("COMMIT").Text, "blocked__retired remains")
			f.Append("in1", record(4, 1))

			repair()
			f.awaitNoRetired()
			f.ExpectUnordered("dir/out", "1 2 3 4", "k")
		})
	}
}

func TestRunPrunesTheQueueOfARemovedEmitter(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in", `{"k":1}`)
	sink := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer sink.Close()
	run := func(emitter string) nodes.Finished {
		w.Write("p.sql", `CREATE DOMAIN d; USE d; CREATE TABLE t (k BIGINT) FROM FILE 'in' DECODE JSON;
			CREATE VIEW v AS SELECT k, count(*) AS n FROM t GROUP BY k;
			CREATE CLIENT api TYPE HTTP CONFIG {'endpoint' = '`+sink.URL+`'};`+emitter+"START;")
		return nodes.Run(t, w.Dir, "run", "p.sql", "--data", "state", "--prune", "--drain-timeout", "8s")
	}
	nodes.Contains(t, run("CREATE EMITTER e FROM v TO HTTP api ENCODE JSON;").Stderr, "503")
	pruned := run("")
	pruned.Must(t)
	nodes.Contains(t, pruned.Stderr, "its queue is discarded")
}
