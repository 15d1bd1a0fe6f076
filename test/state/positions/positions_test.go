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

type world struct {
	*nodes.Workspace
	t *testing.T
}

// start returns a world whose ingestor has read the numbers 1 to 3 through a path or glob.
func start(t *testing.T, path string) world {
	w := world{nodes.NewWorkspace(t), t}
	w.Append("in.ndjson", `{"n":1}`, `{"n":2}`, `{"n":3}`)
	w.Serve()
	w.Apply(fmt.Sprintf(program, path))
	w.expect("all.ndjson", "1 2 3")
	return w
}

func (w world) do(statement string) string {
	w.t.Helper()
	return w.Exec("d", statement)
}

func (w world) expect(file, want string) {
	w.t.Helper()
	w.AwaitRows(file, len(strings.Fields(want)))
	if got := w.Fields(file, "n"); got != want {
		w.t.Fatalf("%s has %s, want %s", file, got, want)
	}
}

func (w world) expectCounting(want string) {
	w.t.Helper()
	nodes.Contains(w.t, w.do("DESCRIBE WINDOW PROCESSOR pairs"), want)
}

// restore replaces the domain with a backup of it, and returns the report.
func (w world) restore(flags ...string) string {
	w.t.Helper()
	w.Nervix("backup", "domain", "d", "--output", "d.tar").Must(w.t)
	w.do("STOP")
	w.do("DROP DOMAIN d")
	return w.Nervix(append([]string{"restore", "domain", "d", "--input", "d.tar", "--resume"}, flags...)...).Must(w.t)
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
			w.expectCounting("counting: exact")
			if c.stopped {
				w.do("STOP")
			}
			nodes.Contains(t, w.do("RESET INGESTOR feed"), "pairs may count rows again")
			if c.stopped {
				w.do("START")
			}
			w.expect("sums.ndjson", "3 4 5")

			// The reset happens once, and its effect on the window is reported as long as the state lasts.
			w.Node.Stop()
			w.Serve()
			w.restore()
			w.Append("in.ndjson", `{"n":4}`)
			w.expect("all.ndjson", "1 2 3 1 2 3 4")
			w.expectCounting("ingestor feed was reset")
			w.do("STOP")
			w.do("START AT NOW")
			w.expectCounting("counting: exact")
		})
	}
}

func TestResetIsRejectedForASourceWithoutALog(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	s := w.Serve().Dial()
	s.Do("CREATE DOMAIN d")
	s.Use("d")
	s.Script(`CREATE SCHEMA numbered (n I64); CREATE RELAY numbers SCHEMA numbered UNBRANCHED;
CREATE CLIENT db TYPE POSTGRES CONFIG {'addr' = 'postgres://app@localhost/shop?sslmode=disable'};
CREATE INGESTOR feed FROM POSTGRES db SLOT 's' PUBLICATION 'p' DECODE JSON TO numbers`)
	nodes.Contains(t, s.Refused("RESET INGESTOR feed"), "does not keep the records")
}

func TestRestoreReportsMissingPositions(t *testing.T) {
	t.Parallel()
	w := start(t, "in.ndjson")
	if report := w.restore(); strings.Contains(report, "warning") {
		t.Errorf("a complete restore warns:\n%s", report)
	}
	w.expectCounting("counting: exact")

	nodes.Contains(t, w.restore("--without-source-offsets"), "warning: ingestor feed in domain d is restored without")
	w.expect("sums.ndjson", "3 4 5")
	w.expectCounting("ingestor feed was restored without its positions")

	w.restore("--without-state")
	w.expectCounting("counting: exact")
}
