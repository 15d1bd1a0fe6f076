// SPDX-License-Identifier: Apache-2.0

package changes

import (
	"os"
	"regexp"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// expectLosses waits until the marks of some objects have a summary such as "1 skipped row", or "".
func (f *fixture) expectLosses(summary string, objects ...string) {
	f.t.Helper()
	counts := regexp.MustCompile(`\d+ (skipped rows?(, \d+ missed changes?)?|missed changes?)`)
	for _, object := range objects {
		f.awaitEqual(func() []string { return []string{summary, counts.FindString(f.Do("DESCRIBE " + object).Text)} })
	}
}

func TestMarkFollowsAnAddedAggregate(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.Do("CREATE VIEW grand AS SELECT SUM(n) AS n FROM totals")
	all := []string{"VIEW totals", "VIEW grand", "EMITTER saver"}
	f.Append("in2", record(2, 2))
	f.expect("k=1 n=1, k=2 n=22, k=3 n=30")
	nodes.NoError(t, os.Remove(f.Path("in1")))

	f.Do("CREATE OR REPLACE VIEW totals ACCEPT LOSS AS " + withMax)
	f.expectLosses("1 missed change", all...)
	f.replace(sums)
	f.expectLosses("", all...)

	// The remaining aggregate still gets the losses of its table, and they count once.
	f.Append("in2", "bad", record(2, 3))
	f.expectLosses("1 skipped row", all...)
	f.replace(withMax)
	f.expect("k=1 n=1, k=2 m=3 n=25, k=3 n=30")
	f.Node.Stop()
	f.serve()
	f.expectLosses("1 skipped row, 1 missed change", all...)
	f.Do("ALTER VIEW totals RENAME TO renamed")
	f.expectLosses("1 skipped row, 1 missed change", "VIEW renamed")
	f.Do("ALTER VIEW renamed RENAME TO totals")
	f.Do("ACKNOWLEDGE VIEW totals")
	f.expectLosses("", all...)
}

func TestSinkOfWindowsStaysMarked(t *testing.T) {
	t.Parallel()
	f := &fixture{Workspace: nodes.NewWorkspace(t), t: t}
	f.serve()
	f.Apply(`CREATE DOMAIN d; USE d; CREATE VHOST h 'localhost'; CREATE ENDPOINT e ON h PATH '/t' TYPE HTTP;
		CREATE TABLE t (v BIGINT, ts TIMESTAMP, WATERMARK FOR ts AS ts) FROM ENDPOINT e DECODE JSON;
		CREATE VIEW totals` + hourly("SUM(v) AS n") + ";" + emitter + "START;")
	f.Do("CREATE OR REPLACE VIEW totals ACCEPT LOSS" + hourly("SUM(v) AS n, COUNT(*) AS c"))
	f.expectLosses("1 missed change", "VIEW totals", "EMITTER saver")
	f.Do("CREATE OR REPLACE VIEW totals" + hourly("SUM(v) AS n"))
	f.expectLosses("", "VIEW totals")
	f.expectLosses("1 missed change", "EMITTER saver")
}

func TestRestoreWithoutPositionsMarksAKeptView(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.Do("DROP EMITTER saver")
	f.replace(withMax) // it now has an ingestor of its own
	nodes.Contains(t, f.replace(sums), "keep")
	f.Nervix("backup", "domain", "d", "--output", "d.tar").Must(t)
	f.Nervix("restore", "domain", "d", "--as", "copy", "-i", "d.tar", "--without-source-offsets").Must(t)
	nodes.Contains(t, f.Exec("copy", "DESCRIBE VIEW totals"), "restored without the positions")
}
