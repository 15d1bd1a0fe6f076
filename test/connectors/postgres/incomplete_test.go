// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestSnapshotClearsOnlyEarlierLosses(t *testing.T) {
	t.Parallel()
	r := newReplica(t, `CREATE TABLE a (k int PRIMARY KEY); INSERT INTO a VALUES (1);
CREATE TABLE b (k int PRIMARY KEY, n int, day date); INSERT INTO b VALUES (1, 1, '9999-12-31'), (2, NULL, NULL)`, "a, b")
	r.apply(`CREATE TABLE a (k INT PRIMARY KEY) FROM $SLOT SNAPSHOT TABLE 'a';
CREATE TABLE b (k INT PRIMARY KEY, n INT NOT NULL, day DATE) FROM $SLOT SNAPSHOT TABLE 'b';
CREATE VIEW total AS SELECT SUM(n) AS n FROM b; START;`)
	r.AwaitResponse("d", "DESCRIBE VIEW total", "incomplete: 1 skipped row, 1 nulled value; first cause, in TABLE b")
	nodes.Equal(t, strings.Contains(r.do("DESCRIBE TABLE a"), "incomplete"), false)

	// The second snapshot repairs the row, and finds the date again.
	r.query("UPDATE b SET n = 2 WHERE k = 2")
	r.do("RESET INGESTOR a")
	r.AwaitResponse("d", "DESCRIBE VIEW total", "incomplete: 1 nulled value;")

	// A lost slot is a gap, which the snapshot after it repairs too.
	r.Node.Kill()
	r.dropSlot()
	r.query("UPDATE b SET n = 5, day = NULL")
	r.Serve()
	r.AwaitResponse("d", "SELECT n FROM total", "10")
	nodes.Eventually(t, "no mark is left", func() bool { return !strings.Contains(r.do("DESCRIBE DOMAIN"), "incomplete") })
}
