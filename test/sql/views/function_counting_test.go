// SPDX-License-Identifier: Apache-2.0

package views

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/require"
)

// The last digit of k selects how the guest behaves; see wasm/guest/c/tests/tally.c.
const (
	tallyFunction = `CREATE RESOURCE guests; UPLOAD RESOURCE guests VERSION 'guests';
CREATE FUNCTION tally RETURNS TABLE (id BIGINT, k BIGINT, n BIGINT)
  LANGUAGE WASM USING RESOURCE guests VERSION LATEST FILE 'tally.wasm';`
	tallying = "CREATE DOMAIN d; USE d;" + tallyFunction +
		"CREATE TABLE events (id BIGINT, k BIGINT) FROM FILE 'in' FOLLOW DECODE JSON;"
)

func tallyWorkspace(t *testing.T) *nodes.Workspace {
	w := nodes.NewWorkspace(t)
	w.Write("guests/tally.wasm", string(nodes.ReadFile(t, "../../../wasm/guest/testdata/tests/c_tally.wasm")))
	w.Write("in", "")
	return w
}

func event(id, key int) string { return fmt.Sprintf(`{"id":%d,"k":%d}`, id, key) }

// checkExactCounts feeds counting, holding and failing guests. In each round, it calls crash during their work.
func checkExactCounts(t *testing.T, w *nodes.Workspace, rounds iter.Seq[uint64], crash func()) {
	w.Apply(tallying + `CREATE VIEW numbered AS FROM tally(events PARTITION BY k);
		CREATE VIEW counted AS SELECT k, count(*) AS results, max(n) AS counter FROM numbered GROUP BY k;
		CREATE EMITTER e FROM numbered TO FILE 'out' MODE EXACTLY ONCE ENCODE JSON; START;`)
	total := 0
	for round := range rounds {
		for range 4 {
			var lines []string
			for range 300 {
				total++
				lines = append(lines, event(total, total%7*10+total%4))
			}
			w.Append("in", lines...)
			time.Sleep(time.Duration(20+round%7*15) * time.Millisecond) // varies the moment of the crash
		}
		crash()
	}

	const sums = "SELECT sum(results)::BIGINT AS results, sum(counter)::BIGINT AS counter FROM counted"
	w.AwaitResponse("d", sums, fmt.Sprintf(`"results":%d,"counter":%[1]d`, total))
	w.AwaitRows("out", total)
	for _, fields := range [][]string{{"id"}, {"k", "n"}} {
		values := strings.Fields(w.Fields("out", fields...))
		require.Equal(t, len(values), total)
		slices.Sort(values)
		require.Equal(t, len(slices.Compact(values)), total)
	}
	shows(t, w.Exec("d", "DESCRIBE VIEW counted"), "counting: exact", "consistency: transactional")
}

func TestGuestsCountOnceAcrossKills(t *testing.T) {
	t.Parallel()
	w := tallyWorkspace(t)
	w.Serve()
	checkExactCounts(t, w, soak.Seeds(4, 50), func() {
		w.Node.Kill()
		w.Serve()
	})
}

func TestGuestsCountOnceAcrossFailovers(t *testing.T) {
	t.Parallel()
	w := tallyWorkspace(t)
	c := nodes.StartCluster(t, 3, nodes.Options{Root: w.Dir, Flags: []string{"--failure-timeout=4s"}})
	w.Node = c.Nodes[0]
	checkExactCounts(t, w, soak.Seeds(1, 50), func() {
		c.AwaitReplicas()
		owner := c.Owner(w.Node.DialDomain("d"), "events")
		owner.Kill()
		w.Node = c.Others(owner)[0]
		s := w.Node.DialDomain("d")
		nodes.Eventually(t, "another node takes over", func() bool { return c.Owner(s, "events") != owner })
		c.Restart(owner)
	})
}

func TestGuestFailuresAreVisible(t *testing.T) {
	t.Parallel()
	w := tallyWorkspace(t)
	w.Append("in", event(1, 0), event(-2, 0), event(2, 0), event(-1, 10), event(3, 6), event(4, 6))
	w.Serve()
	const view = "VIEW v AS FROM tally(%s PARTITION BY k);"
	w.Apply(tallying + "CREATE MATERIALIZED " + fmt.Sprintf(view, "(FROM events WHERE id <> -1)") + `
		CREATE VIEW total AS SELECT count(*) FROM v;
		CREATE MATERIALIZED VIEW lenient ON MESSAGE ERROR SEND TO letters AS
		  FROM tally(events PARTITION BY k, due => CASE id WHEN 3 THEN DATE '9999-12-31' END); START;`)
	w.AwaitResponse("d", "SELECT count(*) AS results FROM v", `"results":2`)
	w.AwaitResponse("d", "FROM letters", "the id is invalid")
	w.AwaitResponse("d", "FROM letters", "field due")
	w.AwaitResponse("d", "FROM lenient", `"id":2,"k":0,"n":2`)
	w.AwaitResponse("d", "DESCRIBE VIEW total", "is blocked")
	w.AwaitResponse("d", "DESCRIBE VIEW v", "1 key(s) wait for a retry")
	shows(t, w.Exec("d", "DESCRIBE VIEW v"), "last guest error")

	// The guest of key 6 has saved a count that includes the row that it holds. It still counts once.
	w.Node.Kill()
	w.Serve()
	w.Append("in", event(5, 6))
	w.AwaitResponse("d", "FROM v", `"id":4,"k":6,"n":2`)

	// The rows that a guest keeps failing on do not block the change that corrects its input.
	w.Exec("d", "CREATE OR REPLACE MATERIALIZED "+fmt.Sprintf(view, "(FROM events WHERE id > 0)"))
	w.AwaitResponse("d", "FROM v", `"id":2,"k":0,"n":2`)
}

func TestReplayRaisesTheSameAlarmsAtAnyRate(t *testing.T) {
	t.Parallel()
	w := tallyWorkspace(t)
	var lines, want []string
	for minute := range 600 {
		switch minute % 60 {
		case 30:
			want = append(want, fmt.Sprintf(`{"n":%d}`, len(lines)))
		case 31:
		default:
			lines = append(lines, fmt.Sprintf(`{"k":7,"at":"2026-03-01T%02d:%02d:00Z"}`, minute/60, minute%60))
		}
	}
	w.Append("in", lines...)
	w.Append("in", `{"k":0,"at":"2026-03-01T10:30:00Z"}`) // the device is silent until the recording ends
	want = append(want, fmt.Sprintf(`{"n":%d}`, len(lines)))
	w.Write("p.sql", tallyFunction+`
		CREATE TABLE beats (k BIGINT, at TIMESTAMP, WATERMARK FOR at AS at) FROM FILE 'in' DECODE JSON;
		SELECT n FROM tally((SELECT k AS id, k FROM beats) PARTITION BY k) WHERE k > 0`)
	for _, rate := range []string{"20000", "1000000"} {
		done := nodes.Run(t, w.Dir, "sql", "-f", "p.sql", "--start-at", "2026-03-01", "--rate", rate)
		done.Must(t)
		require.Equal(t, done.Stdout, strings.Join(want, "\n")+"\n")
	}
}

func TestReplayOfTwoTablesWarnsOfTimeouts(t *testing.T) {
	t.Parallel()
	w := tallyWorkspace(t)
	w.Append("in", `{"k":7,"at":"2026-03-01T00:00:00Z"}`)
	const table = " (k BIGINT, at TIMESTAMP, WATERMARK FOR at AS at) FROM FILE 'in' DECODE JSON;"
	w.Write("p.sql", tallyFunction+"CREATE TABLE a"+table+"CREATE TABLE b"+table+
		"FROM tally((SELECT k AS id, k FROM a UNION ALL SELECT k, k FROM b) PARTITION BY k)")
	done := nodes.Run(t, w.Dir, "sql", "-f", "p.sql", "--start-at", "2026-03-01", "--rate", "1000")
	done.Must(t)
	nodes.Contains(t, done.Stderr, "do not come straight from one table")
}

func TestCaseWaitsForTimeouts(t *testing.T) {
	t.Parallel()
	w := tallyWorkspace(t)
	w.Write("p.sql", tallying+`CREATE VIEW v AS SELECT n FROM tally(events PARTITION BY k);
		CREATE EMITTER e FROM v TO FILE 'out' ENCODE JSON;`)
	w.Append("p.case", "case An alarm keeps its deadline", "feed events", "  "+event(1, 7),
		"advance 30s", "restart", "advance 89s", "expect e", "advance 1s", "expect e", `  {"n":1}`)
	nodes.Run(t, w.Dir, "test", "p.sql").Must(t)
}

func TestStopKeepsHeldRows(t *testing.T) {
	t.Parallel()
	w := tallyWorkspace(t)
	w.Append("in", event(1, 5), event(2, 5))
	w.Serve()
	w.Apply(tallying + `CREATE VIEW v AS FROM tally(events PARTITION BY k);
		CREATE EMITTER e FROM v TO FILE 'out' MODE EXACTLY ONCE ENCODE JSON; START;`)
	w.ExpectRows("out", "1,1", "id", "n")
	w.Exec("d", "STOP")
	require.Equal(t, w.Fields("out", "id", "n"), "1,1")
	w.Exec("d", "START")
	w.Append("in", event(3, 5))
	w.ExpectRows("out", "1,1 2,2", "id", "n")
}
