// SPDX-License-Identifier: Apache-2.0

package writes

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

func TestDropParallelViewWithAFailingAndAWorkingSink(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Write("file", "")
	cluster := nodes.StartCluster(t, 3, nodes.Options{Root: w.Dir})
	c := pgclient.CreateDatabase(t, cluster.Leader(), "shop")
	c.Run(`CREATE TABLE t (n BIGINT);
		CREATE VIEW v PARALLELISM 3 AS SELECT n, count(*) AS copies FROM t GROUP BY n;
		CREATE VIEW total AS SELECT sum(copies) AS n FROM v;
		CREATE EMITTER spare FROM v TO FILE 'spare' ENCODE JSON;
		CREATE EMITTER working FROM v TO FILE 'out' ENCODE JSON;
		CREATE EMITTER failing FROM v TO FILE 'file/out' ENCODE JSON`)
	c.Run("INSERT INTO t SELECT * FROM generate_series(1, 50000)")
	nodes.Eventually(t, "the sink fails", func() bool {
		return strings.Contains(c.Run("DESCRIBE EMITTER failing"), "not a directory")
	})
	c.Run("CREATE OR REPLACE VIEW total AS SELECT max(n) AS n FROM v")
	c.Expect("SELECT n FROM total", "50000")
	c.Run("DROP EMITTER spare")
	c.Run("DROP VIEW v CASCADE")
	c.Run("INSERT INTO t VALUES (0)")
	c.Expect("SELECT count(*) FROM t", "50001")
}
