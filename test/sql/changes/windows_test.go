// SPDX-License-Identifier: Apache-2.0

package changes

import (
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// timedProgram has the stored view totals over a table with some further clauses of its WATERMARK.
func timedProgram(clauses, columns string) string {
	return "CREATE DOMAIN d; USE d; CREATE TABLE t (v BIGINT, ts TIMESTAMP, WATERMARK FOR ts AS ts " + clauses +
		") FROM FILE 'in*' FOLLOW DECODE JSON; CREATE MATERIALIZED VIEW totals" + hourly(columns) + "; START;"
}

func hourly(columns string) string {
	return " AS SELECT window_start AS _start, " + columns + " FROM TUMBLE(t, ts, INTERVAL '1' HOUR) GROUP BY window_start"
}

func TestRebuildKeepsWindowsThatTheClockHasClosed(t *testing.T) {
	t.Parallel()
	f := &fixture{Workspace: nodes.NewWorkspace(t), t: t}
	f.Append("in1", `{"v":5,"ts":"2026-01-01T01:59:59.9Z"}`)
	f.Append("in2", `{"v":2,"ts":"2026-01-01T01:00:00Z"}`)
	f.serve()
	f.Apply(timedProgram("IDLE TIMEOUT INTERVAL '1' SECOND", "COUNT(*) AS n"))
	f.awaitEqual(func() []string { return []string{"n=2", f.view("totals")} })
	f.Apply(timedProgram("IDLE TIMEOUT INTERVAL '1' HOUR", "COUNT(*) AS n")) // the clock cannot close it again

	const replace = "CREATE OR REPLACE MATERIALIZED VIEW totals"
	f.Do(replace + hourly("SUM(v) AS n"))
	nodes.Equal(t, f.view("totals"), "n=7")
	f.Script(emitter, replace+hourly("MAX(v) AS n"))
	nodes.Equal(t, f.view("totals"), "n=5")
	f.Script("STOP", replace+" ACCEPT LOSS"+hourly("MIN(v) AS n"), "START")
	nodes.Equal(t, f.view("totals"), "n=2")
}

func TestStoredWindowsGainAnAggregateWithoutRecords(t *testing.T) {
	t.Parallel()
	f := &fixture{Workspace: nodes.NewWorkspace(t), t: t}
	f.Append("in1", `{"v":5,"ts":"2026-01-01T01:00:00Z"}`, `{"v":6,"ts":"2026-01-01T02:00:00Z"}`)
	f.serve()
	f.Apply(timedProgram("", "SUM(v) AS n"))
	f.awaitEqual(func() []string { return []string{"n=5", f.view("totals")} })
	nodes.NoError(t, os.Remove(f.Path("in1")))

	f.Do("CREATE OR REPLACE MATERIALIZED VIEW totals ACCEPT LOSS" + hourly("SUM(v) AS n, COUNT(*) AS c"))
	nodes.Equal(t, f.view("totals"), "c=0 n=5")
	f.Append("in2", `{"v":1,"ts":"2026-01-01T02:00:00Z"}`, `{"v":1,"ts":"2026-01-01T03:00:00Z"}`)
	f.awaitEqual(func() []string { return []string{"c=0 n=5, c=1 n=7", f.view("totals")} })

	// The view is incomplete for as long as its query has that aggregate.
	f.Do("CREATE OR REPLACE MATERIALIZED VIEW totals" + hourly("SUM(v) AS n, 1 + COUNT(*) AS c"))
	f.expectLosses("1 missed change", "VIEW totals")
	f.Do("CREATE OR REPLACE MATERIALIZED VIEW totals" + hourly("SUM(v) AS n"))
	f.awaitEqual(func() []string { return []string{"n=5, n=7", f.view("totals")} })
	nodes.Equal(t, strings.Contains(f.describe(), "incomplete"), false)
}
