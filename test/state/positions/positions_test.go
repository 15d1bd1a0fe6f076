// SPDX-License-Identifier: Apache-2.0

package positions

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

// program writes each row to all.ndjson, and the sum of each pair of rows to sums.ndjson.
const program = `CREATE DOMAIN d;
USE d;
CREATE SCHEMA numbered (n I64);
CREATE RELAY numbers SCHEMA numbered UNBRANCHED;
CREATE RELAY sums SCHEMA numbered UNBRANCHED;
CREATE INGESTOR feed FROM FILE '%s' FOLLOW DECODE JSON TO numbers;
CREATE WINDOW PROCESSOR pairs FROM numbers WIDTH 2 MESSAGES STEP 2 MESSAGES TO sums SET n = SUM(input.n);
CREATE EMITTER copy FROM numbers TO FILE 'all.ndjson' ENCODE JSON;
CREATE EMITTER drain FROM sums TO FILE 'sums.ndjson' ENCODE JSON;
START;`

// start returns a workspace whose ingestor has read the numbers 1 to 3 through a path or glob.
func start(t *testing.T, path string) *nodes.Workspace {
	w := nodes.NewWorkspace(t)
	w.Append("in.ndjson", `{"n":1}`, `{"n":2}`, `{"n":3}`)
	w.Serve()
	w.Apply(fmt.Sprintf(program, path))
	w.ExpectRows("all.ndjson", "1 2 3", "n")
	return w
}

func expectCounting(t *testing.T, w *nodes.Workspace, want string) {
	t.Helper()
	nodes.Contains(t, w.Exec("d", "DESCRIBE WINDOW PROCESSOR pairs"), want)
}

// restore replaces the domain with a backup of it, and returns the report.
func restore(t *testing.T, w *nodes.Workspace, flags ...string) string {
	t.Helper()
	w.Nervix("backup", "domain", "d", "--output", "d.tar").Must(t)
	w.Exec("d", "STOP")
	w.Exec("d", "DROP DOMAIN d")
	return w.Nervix(append([]string{"restore", "domain", "d", "--input", "d.tar", "--resume"}, flags...)...).Must(t)
}

func TestResetReadsFilesAgain(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		path    string
		stopped bool
	}{{"in.ndjson", false}, {"in*.ndjson", false}, {"in.ndjson", true}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			t.Parallel()
			w := start(t, c.path)
			expectCounting(t, w, "counting: exact")
			if c.stopped {
				w.Exec("d", "STOP")
			}
			nodes.Contains(t, w.Exec("d", "RESET INGESTOR feed"), "pairs may count rows again")
			if c.stopped {
				w.Exec("d", "START")
			}
			w.ExpectRows("sums.ndjson", "3 4 5", "n")

			// The reset happens once, and its effect on the window is reported as long as the state lasts.
			w.Node.Stop()
			w.Serve()
			restore(t, w)
			w.Append("in.ndjson", `{"n":4}`)
			w.ExpectRows("all.ndjson", "1 2 3 1 2 3 4", "n")
			expectCounting(t, w, "ingestor feed was reset")
			w.Exec("d", "STOP")
			w.Exec("d", "START AT NOW")
			expectCounting(t, w, "counting: exact")
		})
	}
}

func TestResetNamesAViewOnce(t *testing.T) {
	t.Parallel()
	w := start(t, "in.ndjson")
	w.Exec("d", `CREATE VIEW sizes AS SELECT size, COUNT(*) AS groups_of_size
  FROM (SELECT n, COUNT(*) AS size FROM numbers GROUP BY n) GROUP BY size`)
	reply := w.Exec("d", "RESET INGESTOR feed")
	if strings.Count(reply, "sizes may count rows again") != 1 {
		t.Errorf("the reply should name the view once: %s", reply)
	}
}

func TestResetIsRejectedForASourceWithoutALog(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	s := w.Serve().Dial()
	s.CreateDomain("d")
	s.Script(`CREATE SCHEMA numbered (n I64); CREATE RELAY numbers SCHEMA numbered UNBRANCHED;
CREATE CLIENT db TYPE POSTGRES CONFIG {'addr' = 'postgres://app@localhost/shop?sslmode=disable'};
CREATE INGESTOR feed FROM POSTGRES db SLOT 's' PUBLICATION 'p' DECODE JSON TO numbers`)
	nodes.Contains(t, s.Refused("RESET INGESTOR feed"), "does not keep the records")
}

func TestRestoreReportsMissingPositions(t *testing.T) {
	t.Parallel()
	w := start(t, "in.ndjson")
	if report := restore(t, w); strings.Contains(report, "warning") {
		t.Errorf("a complete restore warns:\n%s", report)
	}
	expectCounting(t, w, "counting: exact")

	nodes.Contains(t, restore(t, w, "--without-source-offsets"), "warning: ingestor feed in domain d is restored without")
	w.ExpectRows("sums.ndjson", "3 4 5", "n")
	expectCounting(t, w, "ingestor feed was restored without its positions")

	restore(t, w, "--without-state")
	expectCounting(t, w, "counting: exact")
}
